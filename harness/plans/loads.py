"""Plans the load of a run: its workload, rate, clients and keys, and the time to recover that follows it."""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from math import ceil
from typing import Any

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.errors import Unsupported, UsageError
from splitbrain.harness.basics.randomness import Streams
from splitbrain.harness.basics.text import did_you_mean, name_list
from splitbrain.harness.contracts.checker import Claim
from splitbrain.harness.contracts.nemesis import Nemesis
from splitbrain.harness.contracts.protocol import PROBE
from splitbrain.harness.contracts.system import Layout, NodeService, System
from splitbrain.harness.contracts.target import WORKLOAD, Target, Trial
from splitbrain.harness.contracts.workload import FORMER_NAMES, LOSS_WINDOW, Workload, traits_of
from splitbrain.harness.history.events import EXIT_CODES, FORMS, Form
from splitbrain.harness.history.faults import Effect, description_of
from splitbrain.harness.impact.losses import LOST_WRITES
from splitbrain.harness.plans import capacity
from splitbrain.harness.plans.plan import CONCURRENCY_MAX, Plan, PluginSpec
from splitbrain.harness.plans.targets import SCENARIO, Scenario

# The loads that a plan can run on its target, and what is claimed about them.

_NARROW, _WIDE = "read-write", "register"
_MIX = {"read": 1, "write": 1}
"""A client for `register` can run `read-write`, which is `register` with this mix."""


@dataclass(frozen=True, slots=True)
class Offer:
    """The fields are the target's attributes of the same names, unless a scenario replaces the target's own loads."""

    workloads: Sequence[str]
    claims: Sequence[Claim]
    nodes_needed: int | None
    trials: Sequence[Trial] = ()
    standalone: bool = False
    to_probe: Sequence[str] = ()
    refutable_claims: Sequence[Claim] = ()

    @classmethod
    def of(cls, spec: PluginSpec, target: Target) -> Offer:
        """Returns the offer of a target that was created from `spec`. Raises `PlanError`."""
        if SCENARIO not in spec.options:
            return cls(
                target.workloads,
                target.claims,
                target.nodes_needed,
                target.trials,
                target.standalone,
                target.to_probe,
                target.refutable_claims,
            )
        nodes = target.nodes_needed or Scenario.of(spec.options[SCENARIO]).nodes
        return cls([SCENARIO], _claims_of_scenario(target), nodes)

    def claims_for(self, workload: str, families: Sequence[str] = ()) -> list[Claim]:
        """Returns the claims that a run checks if its plan expects nothing."""
        declared = [claim for claim in self.claims if claim.speaks_for(workload, families)]
        return declared or [claim for claim in self.refutable_claims if claim.speaks_for(workload, families)]

    def named(self, workload: str) -> str:
        """Returns today's name of an offered workload."""
        if workload in self.workloads:
            return workload
        return next((name for name in self.workloads if FORMER_NAMES.get(name) == workload), workload)

    def needs_preparation(self, workload: str) -> bool:
        """Returns whether the target's options lack something that only a run on the system can find out."""
        return workload in self.to_probe or traits_of(workload).needs_preparation

    def can_run(self, workload: str) -> bool:
        return workload in self.workloads or (workload == _NARROW and _WIDE in self.workloads)

    def fitted(self, plan: Plan) -> Plan:
        """Returns the plan with an offered workload that sends the same requests as its own, if there is one."""
        name, options = self.named(plan.workload.name), plan.workload.options
        if name not in self.workloads and self.can_run(name):
            name, options = _WIDE, {"mix": _MIX} | options
        if name == plan.workload.name:
            return plan
        return plan.model_copy(update={"workload": PluginSpec(name=name, options=options)})

    def require(self, workload: str, target_name: str) -> None:
        """Raises `Unsupported` unless the workload is offered."""
        if workload not in self.workloads and not (workload == PROBE and self.to_probe):
            raise Unsupported(
                f"target {target_name!r} has no client for workload {workload!r}: "
                f"{did_you_mean(workload, self.workloads)}its workloads are {name_list(self.workloads)}"
            )


def _claims_of_scenario(target: Target) -> list[Claim]:
    """The test must pass under the faults that the target tolerates. What it claims under test commands applies too."""
    if target.may_have_commands:
        target.meet(plugins.load("workloads", SCENARIO)())
    promises = [claim for claim in target.claims if not claim.expect.negated]
    tolerated = {family for claim in promises for family in claim.nemeses}
    stated = [claim for claim in target.claims if claim.workload in (SCENARIO, WORKLOAD)]
    others = [replace(claim, workload=SCENARIO) for claim in stated if claim.expect.name != EXIT_CODES]
    return [Claim.of(EXIT_CODES, EXIT_CODES, workload=SCENARIO, nemeses=tolerated), *others]


# Gives a claim about lost writes a load of registers whose losses the final reads can show.
#
# A final read shows only the last write of its key. A load that uses all keys all the time overwrites what a fault has
# lost, so this one goes through many keys once, and leaves each alone afterwards.

REGISTERS = ("register", "read-write")
"""The workloads that overwrite their keys. The keys are numbered from 0."""

_KEYS_MAX = 200
"""Every client reads every key in each round of final reads. A load of 30 s then leaves a key every 0.15 s."""

_WRITES_PER_KEY_IN_TRANSACTIONS = 8
"""About one write in five is then the last of its key, and the shared final reads add under a tenth to the load."""


def checks_losses(claims: Sequence[Claim]) -> bool:
    return any(claim.expect.name in (LOST_WRITES, LOSS_WINDOW) for claim in claims)


def with_resting_keys(plan: Plan, workload: Any, claims: Sequence[Claim]) -> Plan:
    """Returns the plan with resting keys, if it checks lost writes of registers and does not choose its own keys."""
    if not checks_losses(claims) or not plan.workload.options.keys().isdisjoint(("keys", "writes_per_key")):
        return plan
    if plan.workload.name == "txn":
        return _with_options(plan, writes_per_key=_WRITES_PER_KEY_IN_TRANSACTIONS)
    if plan.workload.name not in REGISTERS:
        return plan
    # With this many keys, a round of final reads has as many requests as the load has writes.
    affordable = int(_planned_writes(plan, workload) / plan.concurrency)
    return going_through(plan, workload, keys=max(min(affordable, _KEYS_MAX), workload.keys))


def going_through(plan: Plan, workload: Any, *, keys: int) -> Plan:
    """Returns a plan whose `workload` of registers goes through this many keys once."""
    writes_per_key = max(ceil(_planned_writes(plan, workload) / keys), 1)
    return _with_options(plan, keys=keys, writes_per_key=writes_per_key)


def _with_options(plan: Plan, **options: int) -> Plan:
    workload = PluginSpec(name=plan.workload.name, options=plan.workload.options | options)
    return plan.model_copy(update={"workload": workload})


def _planned_writes(plan: Plan, workload: Any) -> float:
    share = (workload.mix["write"] + workload.mix["cas"]) / sum(workload.mix.values())
    return float(plan.time * workload.rate * share)


# The rate and the number of clients of a plan with fixed arrivals.

_ROUND_TRIPS = 4
"""The round trips for which a healthy request may wait: to a leader, two rounds of replication, and one to spare."""

_PATIENT_CLIENTS_MAX = 50
"""The most clients that are kept for requests that hang. Each holds a connection, and repeats the final reads."""

FREE_CLIENTS_MAX = 1000
"""The same limit for simulated Python stores. It is enough for the default rate with a timeout of 5 s."""


def fixed_rate(plan: Plan, workload: Workload) -> float | None:
    """Returns the requests per second of a plan with fixed arrivals, or None for any other plan. Raises `UsageError`.

    A load without clients sends its own requests, so it has no arrivals that could be fixed.
    """
    if plan.arrivals != "fixed" or not traits_of(workload).has_clients:
        return None
    rate = workload.rate or plan.workload.options.get("rate")
    if not isinstance(rate, int | float) or rate <= 0:
        raise UsageError(
            f"arrivals: `fixed` needs a rate, but the workload {plan.workload.name} states none: "
            "set its option `rate`, or remove `arrivals`"
        )
    return rate


def clients_needed(plan: Plan, rate: float, layout: Layout, nodes: int, *, are_free: bool) -> int:
    """Returns the default number of clients: so many that a request is unserved only if earlier ones hang.

    Each of the `nodes` that serve clients gets the same number, and thus the same share of the requests. `are_free`
    says that a waiting client costs the system nothing.
    """
    for_distance = rate * min(plan.timeout, _ROUND_TRIPS * layout.longest_round_trip_s) + 1
    for_timeouts = min(rate * plan.timeout + 1, FREE_CLIENTS_MAX if are_free else _PATIENT_CLIENTS_MAX)
    wanted = max(plan.concurrency, for_distance, for_timeouts)
    return min(math.ceil(wanted / nodes), CONCURRENCY_MAX // nodes) * nodes


# Decides whether a plan needs an open load: one that keeps its rate, however many requests hang.
#
# Clients that wait for their answers lower the load just when the system is slow, which hides an overload.

_SPARE_CLIENTS = 3
"""The further clients of each node. Arrivals are not quite even, neither in time nor among the nodes."""


def claims_share(claim: Claim) -> bool:
    """Returns whether a claim is about the share of the load that is served again after a fault."""
    return claim.expect.name == "recovers" and claim.expect.options.get("share") is not None


def with_open_load(
    plan: Plan,
    workload: Workload,
    system: System,
    nemeses: Sequence[Nemesis],
    claims: Sequence[Claim],
    *,
    keeps_clients: bool,
) -> Plan:
    """Returns the plan with the arrivals and the clients of an open load, if it needs one. Raises `UsageError`."""
    traits = traits_of(workload)
    surges = [nemesis.family for nemesis in nemeses if description_of(nemesis).has(Effect.SURGES)]
    is_needed = bool(surges) or any(map(claims_share, claims))
    if is_needed and "arrivals" not in plan.model_fields_set and traits.has_clients and workload.rate:
        plan = plan.model_copy(update={"arrivals": "fixed"})
    rate = fixed_rate(plan, workload)
    if surges and rate is None:
        raise UsageError(f"{surges[0]} raises the rate of a workload, so it needs clients and `arrivals: fixed`")
    if rate is None or keeps_clients or not (is_needed or capacity.of_nodes(system)):
        return plan
    peak_rate = rate * max((nemesis.load_factor for nemesis in nemeses), default=1)
    nodes = len(system.serving)
    per_node = (math.ceil(peak_rate * plan.timeout / nodes) + _SPARE_CLIENTS) * traits.clients_per_request
    concurrency = min(per_node, CONCURRENCY_MAX // nodes) * nodes
    return plan.model_copy(update={"concurrency": max(concurrency, plan.concurrency)})


# The time that a system gets after the last heal, before it is blamed for lost data or a lack of service.

_PATIENCE_S = 90.0
"""A minute is a common timeout, for example of Redis's replication and of nginx. A correct system whose peer vanished
at the last moment needs one such timeout to notice, and then time to reconnect and to catch up."""

_RECOVERIES = 10
"""A target gets at least this many times its declared recovery time to recover from all faults."""


def default_patience_s(declared_s: float | None, settle_s: float = 0) -> float:
    """Returns the time for a plan that states none. `declared_s` is the target's usual recovery time, if it has one."""
    return max(_PATIENCE_S, _RECOVERIES * (declared_s or 0), 2 * settle_s)


def time_to_recover_s(plan: Plan, target: Target) -> float:
    """Returns the time that a plan allows. It is 0 if the plan turns the wait off."""
    if plan.patience is None and not plan.recovery:
        return default_patience_s(target.recovery_s, plan.settle)
    return plan.patience or plan.recovery


def failover_wait_s(plan: Plan, target: Target) -> float:
    """Returns the longest time for which a fault with `until: failover` waits."""
    return time_to_recover_s(plan, target) or default_patience_s(target.recovery_s)


# Chooses the forms of a run's SQL statements.


def forms_offered_by(target: Target) -> list[Form]:
    return list(target.statement_forms)


def forms_of(plan: Plan, target: Target) -> list[Form]:
    """Returns the forms that a plan lists, or else those that its seed chooses. Raises `UsageError`.

    Each form is in half of the runs, because one form can hide the defect of another, as a lock hides a race. A fixed
    load gets none, because it measures the system's capacity.
    """
    offered = forms_offered_by(target)
    if plan.statements is None:
        random = Streams(plan.seed).stream("forms")
        chosen = [form for form in FORMS if random.choice((True, False))]
        return [] if plan.arrivals == "fixed" else [form for form in chosen if form in offered]
    if missing := [form for form in plan.statements if form not in offered]:
        why = f"it accepts {name_list(offered)}" if offered else "only the clients `postgresql` and `mysql` have forms"
        raise UsageError(f"statements: {plan.target.name} does not accept {name_list(missing)}; {why}")
    return [form for form in FORMS if form in plan.statements]


# Determines the workloads for which a target can store large values.

LARGE_VALUE_WORKLOADS = ("register", "read-write", "set", "queue", "log")
"""The workloads whose values can be large."""

_OF_PYTHON_STORES = ("register", "read-write", "set")


def large_value_workloads(target: Target) -> list[str]:
    """Returns the workloads whose clients pass payloads through. A target lists them in `large_values`."""
    is_python = isinstance(getattr(target, "service", None), NodeService)
    able = target.large_values or (_OF_PYTHON_STORES if is_python else ())
    return [name for name in target.workloads if name in able and name in LARGE_VALUE_WORKLOADS]


def require_large_values(target: Target, workload: str) -> None:
    """Raises `Unsupported` unless the target can store large values of the workload."""
    if workload not in (able := large_value_workloads(target)):
        instead = f"it can for {name_list(able)}" if able else "it stores only integers"
        raise Unsupported(f"value_size: {target.name} cannot store large values for workload {workload!r}; {instead}")
