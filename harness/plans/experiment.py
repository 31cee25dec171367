"""Creates the plugins that a plan names, and checks that they are compatible before anything starts.

All usage errors are detected at this stage: unknown names and options, faults that the cluster cannot inject, and
expectations that no checker supports. `resolve` depends only on the plan, so a stored run can also be judged on
another machine. Only the nemesis package `all` depends on the machine, and a stored plan never contains `all`.
`harness.running.admission` checks the current machine. Any later failure is caused by the harness or the target.
"""

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Any, cast

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.errors import Unsupported, UsageError
from splitbrain.harness.basics.randomness import BranchingStreams, Streams
from splitbrain.harness.basics.text import name_list
from splitbrain.harness.basics.units import duration_s
from splitbrain.harness.clusters.versions import TwoVersions
from splitbrain.harness.contracts.aimed_faults import is_sweep
from splitbrain.harness.contracts.checker import Budget, Claim, Expectation, checker_attributes
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.nemesis import IN_TEST, Nemesis
from splitbrain.harness.contracts.protocol import PROBE
from splitbrain.harness.contracts.system import Layout, System, system_of
from splitbrain.harness.contracts.target import Successor, Target
from splitbrain.harness.contracts.workload import LoadTraits, Workload, traits_of
from splitbrain.harness.history.faults import family_of, fault_spans
from splitbrain.harness.plans import capacity, loads, regions
from splitbrain.harness.plans import nemeses as planned_nemeses
from splitbrain.harness.plans.claims import claims_of, ideals_of, suitable_expectations
from splitbrain.harness.plans.factories import checker_factory, cluster_class, make, scenario_of, successor_of
from splitbrain.harness.plans.loads import Offer, time_to_recover_s
from splitbrain.harness.plans.migrations import Recording
from splitbrain.harness.plans.nemeses import expand_packages, with_short_crashes
from splitbrain.harness.plans.operations import check_steps
from splitbrain.harness.plans.plan import Plan, PluginSpec, about, call_factory
from splitbrain.harness.plans.script import by_id
from splitbrain.harness.plans.targets import Scenario
from splitbrain.harness.secrets.confidential import Confidential
from splitbrain.harness.secrets.restoring import masked_again, unmasked_history, unmasked_logs
from splitbrain.harness.verdicts import judge
from splitbrain.harness.verdicts.rule import Planned


@dataclass(frozen=True, slots=True)
class Experiment:
    """The plan and plugins of one run.

    `cluster(run_id)` creates the cluster object, but does not create the nodes yet. `streams` are the random streams
    for faults. `load_streams` are the random streams for everything else.
    """

    plan: Plan
    target: Target
    workload: Workload
    nemeses: Sequence[Nemesis]
    claims: Sequence[Claim]
    streams: Streams
    load_streams: Streams
    cluster: Callable[[str], Cluster]
    cluster_class: type[Cluster]
    inspect: Callable[[Cluster], Awaitable[None]] | None = None
    """A function that may examine the cluster when the load has ended. It is not called inside a supervisor."""
    message_log: Path | None = None
    """A file in which a simulation of real programs logs its messages, so that a failed run needs no replay."""
    prepared: Sequence[Nemesis] = ()
    """The nemeses that a test has announced. The plan does not schedule them."""
    successor: Successor | None = None
    """The next version of the target, if an upgrade is planned or announced."""
    scenario: Scenario | None = None
    """The pytest function that is the load, if any."""
    measures_models: bool = False
    """Whether the run's impact includes the workload's models. The plan should then state its `patience`, so that the
    run waits for slow replicas whatever it claims."""
    disk_log: Path | None = None
    """Like `message_log`, for the nodes' calls on their files."""
    awaits_every_node: bool = True
    """False only for a stored run that did not wait for a lagging node."""
    recording: Recording = field(default_factory=Recording)
    """How a stored run differs from a new one."""

    @property
    def load(self) -> type[LoadTraits]:
        return traits_of(self.workload)

    @property
    def offer(self) -> Offer:
        return Offer.of(self.plan.target, self.target)

    @property
    def may_have_faults(self) -> bool:
        return bool(self.nemeses) or self.load.injects_faults

    @property
    def needs(self) -> frozenset[str]:
        """The capabilities with which the cluster must be created. A simulated probe may count the nodes' syncs."""
        counts_syncs = self.plan.workload.name == PROBE and self.cluster_class.is_supervised
        of_probe = frozenset(["disk-slow"] if counts_syncs else [])
        return of_probe.union(*(nemesis.needs for nemesis in (*self.nemeses, *self.prepared)))

    @property
    def budget(self) -> Budget:
        return Budget(self.plan.budget.check, self.plan.budget.memory)

    @property
    def system(self) -> System:
        """The roles and capacities of the plan's nodes."""
        return capacity.applied(self.plan.capacity, system_of(self.target, self.plan.node_names))

    @property
    def layout(self) -> Layout:
        """The regions of the plan's nodes and of their clients."""
        return regions.layout_of(self.plan.regions, self.system, needs_round_trips=False)

    @property
    def planned(self) -> Planned:
        """The facts of the plan that the rule for a pass needs."""
        listed = self.plan.families if self.plan.faults else set(map(family_of, self.plan.timed_faults))
        scripted = [id for id in by_id(self.plan.script) if not self.plan.faults or id in self.plan.faults]
        return Planned(
            list(self.system.roles.values()),
            listed,
            marks_end=True,
            awaits_every_node=self.awaits_every_node,
            recorded_outage=self.recording.outage,
            scripted=[id for id in scripted if id not in self.recording.optional_faults],
            awaiting_failovers=[id for id, entry in by_id(self.plan.script).items() if entry.until],
            served_min=self.plan.served_min,
            may_overload=self.plan.arrivals == "fixed" or bool(capacity.of_nodes(self.system)),
            sweeping=[part.name for part in self.plan.nemeses if is_sweep(part.options) and part.name not in listed],
        )

    @property
    def confidential(self) -> Confidential:
        """The secrets that must not be stored."""
        return secrets_of(self.plan)

    def judge(self, history: Any, logs: Path | None = None, *, is_running: bool = False) -> list[judge.ClaimVerdict]:
        """Judges every claim of the experiment from the stored history and node logs, with their secrets restored.

        The history of a run that `is_running` is judged as if its latest final reads were the last, not as cut off.
        """
        masks = self.confidential.masks
        reads_logs = any(_may_read_logs(claim.expect.name) for claim in self.claims)
        own = self._own_families(history)
        with unmasked_logs(logs if reads_logs else None, masks) as original_logs:
            verdicts = judge.judge(
                unmasked_history(history, masks),
                self.claims,
                workload=self.workload,
                families=[*self.plan.families, *own],
                checkers=checker_factory,
                budget=self.budget,
                logs=original_logs or logs,
                planned=replace(self.planned, listed={*self.planned.listed, *own}, marks_end=not is_running),
            )
        return [masked_again(verdict, masks) for verdict in verdicts]

    def _own_families(self, history: Any) -> list[str]:
        """Returns the fault families that only the load injected. They must have taken effect, like the plan's."""
        by_load = (span for span in fault_spans(history) if self.load.injects_faults or span.draw.get(IN_TEST))
        injected = dict.fromkeys(span.family for span in by_load)
        return [family for family in injected if family not in self.plan.families]


def _may_read_logs(checker: str) -> bool:
    factory = checker_factory(checker) if checker in plugins.names("checkers") else None
    return not isinstance(factory, type) or checker_attributes(checker).with_logs is not None


def resolve(plan: Plan) -> Experiment:
    """Loads and creates every plugin of a plan.

    Raises `UsageError` for an invalid plan. The error's `fields` attribute names the invalid plan fields.
    """
    with about("target"):
        target: Target = make("targets", plan.target)
        scenario, offer = scenario_of(plan.target), Offer.of(plan.target, target)
    plan = offer.fitted(plan)
    if (names := list(target.node_names or ())) != list(plan.names):
        plan = plan.model_copy(update={"names": names})
    with about("cluster"):
        found = cluster_class(plan.cluster, target)
        found.check_options(plan.node_names, plan.cluster.options)
    _check_cluster(plan, target, offer.nodes_needed)
    with about("target"):
        system = system_of(target, plan.node_names)
    system = _with_capacities(plan, system, found)
    layout = _layout(plan, system, found)
    if layout:
        target = target.for_layout(layout, plan.target.options)
    with about("nemeses"):
        plan = expand_packages(plan, target, found, make)
    for fault in plan.faults:
        if family_of(fault) not in plan.families:
            raise UsageError(
                f"faults: {fault} does not match any nemesis of this plan; its nemeses are {name_list(plan.families)}"
            )
    keeps_clients = "concurrency" in plan.model_fields_set
    with about("workload"):
        plan, workload = _with_workload(plan, layout, system, found)
    with about("workload", "target"):
        offer.require(plan.workload.name, plan.target.name)
    if plan.value_size:
        with about("value_size", "workload"):
            loads.require_large_values(target, plan.workload.name)
    with about("statements"):
        loads.forms_of(plan, target)
    if plan.workload.name in target.workloads:
        with about("workload", "target"):
            target.meet(workload)
    with about("nemeses", "target"):
        created = list(
            planned_nemeses.nemeses_of(with_short_crashes(plan, target), system, layout, partial(make, "nemeses"))
        )
        made, nemeses = [plugin for plugin, _ in created], [nemesis for _, nemesis in created]
        for nemesis in nemeses:
            nemesis.meet(target)
        prepared = _prepared(scenario, target, workload)
        successor = None
        upgrades = next((one for one in (*made, *prepared) if one.meet_successor), None)
        if upgrades and upgrades.meet_successor:
            upgrades.meet_successor(successor := successor_of(plan, target, upgrades, partial(make, "targets")))
    with about("expect"):
        claims = [*claims_of(plan, target, nemeses), *ideals_of(plan)]
        judge.validate(
            claims, workload, checker_factory, partial(suitable_expectations, workload, target, plan.node_names)
        )
    with about("arrivals", "workload"):
        opened = loads.with_open_load(plan, workload, system, nemeses, claims, keeps_clients=keeps_clients)
    if opened is not plan:  # the workload depends on the number of clients
        return resolve(opened)
    if (resting := loads.with_resting_keys(plan, workload, claims)) is not plan:
        return resolve(resting)
    with about("operations"):
        check_steps(plan, workload, system.serving)
    load = (BranchingStreams if plan.branch else Streams)(plan.seed if plan.load_seed is None else plan.load_seed)

    def cluster(run_id: str) -> Cluster:
        def with_nodes(nodes: Sequence[str]) -> Any:
            created = call_factory(found, plan.cluster, nodes=nodes, streams=load, run_id=run_id)
            if created.delay_links and (delays := layout.delays_ms()):
                created.delay_links(delays)
            return created

        nodes = plan.node_names
        return cast(Cluster, TwoVersions(with_nodes, nodes, successor) if successor else with_nodes(nodes))

    return Experiment(
        plan,
        target,
        workload,
        nemeses,
        claims,
        Streams(plan.seed),
        load,
        cluster,
        found,
        prepared=prepared,
        successor=successor,
        scenario=scenario,
    )


def _prepared(scenario: Scenario | None, target: Target, workload: Workload) -> list[Nemesis]:
    """Creates the nemeses that a scenario announces, or the test commands if they are the load."""
    announced: Sequence[Any] = scenario.prepare if scenario else ()
    if not scenario and not traits_of(workload).has_clients:
        announced = target.announced_faults()
    try:
        parts = [PluginSpec.of(entry) for entry in announced]
    except ValueError as problem:
        raise UsageError(f"prepare: {problem}") from None
    nemeses = [make("nemeses", part) for part in parts]
    for nemesis in nemeses:
        nemesis.meet(target)
    return nemeses


def _with_capacities(plan: Plan, system: System, cluster: type[Cluster]) -> System:
    """Checks and applies the capacities of the plan, or else those of its target."""
    in_target = capacity.origins_in_targets.get(plan.target.name, capacity.Origin())
    origin = in_target if plan.capacity is None else plan._capacity_origin
    capacity.check_names(plan.capacity or {}, system, origin)
    system = capacity.applied(plan.capacity, system)
    capacity.check_cluster(system, cluster, plan.cluster.name, origin)
    return system


def _layout(plan: Plan, system: System, cluster: type[Cluster]) -> Layout:
    """Checks and returns the plan's layout. On a real network, the regions are only labels."""
    is_real = cluster.has_real_network
    layout = regions.layout_of(plan.regions, system, needs_round_trips=not is_real)
    if layout.delays_ms() and not is_real and cluster.delay_links is None:
        with about("cluster", "regions"):
            raise Unsupported(
                f"cluster {plan.cluster.name} cannot delay the links between regions: use the cluster `sim`"
            )
    return layout


def _with_workload(plan: Plan, layout: Layout, system: System, cluster: type[Cluster]) -> tuple[Plan, Workload]:
    """Creates the workload. Unless the plan sets the number of clients, every node and fixed arrivals get enough."""
    workload: Workload = make("workloads", plan.workload, concurrency=plan.concurrency)
    rate = loads.fixed_rate(plan, workload)
    if "concurrency" in plan.model_fields_set or not traits_of(workload).has_clients:
        return plan, workload
    if rate is not None:
        are_free = plan.cluster.name == "sim" and not cluster.is_supervised
        concurrency = loads.clients_needed(plan, rate, layout, len(system.serving), are_free=are_free)
    elif len(system.serving) > plan.concurrency:
        concurrency = len(system.serving)
    else:
        return plan, workload
    workload = make("workloads", plan.workload, concurrency=concurrency)
    return plan.model_copy(update={"concurrency": concurrency}), workload


def _check_cluster(plan: Plan, target: Target, needed: int | None) -> None:
    if needed and plan.nodes != needed:
        with about("nodes"):
            nodes = "one node" if needed == 1 else f"{needed} nodes"
            fix = (
                "its file sets the number of nodes, so leave out `nodes`" if plan.names else f"set `nodes` to {needed}"
            )
            if scenario_of(plan.target):
                fix = "leave out the number of nodes, which the target or the test's marker sets"
            raise UsageError(f"{plan.target.name} runs on {nodes}, not on {plan.nodes}: {fix}")
    if packages_of(plan, target) and plan.cluster.name in ("docker", "ssh"):
        with about("cluster", "target"):
            raise Unsupported(
                f"{plan.target.name} is a local download, which {plan.cluster.name} nodes cannot access: "
                "use the cluster `sim` or `process`"
            )


def packages_of(plan: Plan, target: Target) -> Sequence[Any]:
    """Returns the packages to download for a run.

    These are the plan's packages and the packages that the target needs.
    """
    return [*plan.packages, *getattr(getattr(target, "service", None), "downloads", ())]


def secrets_of(plan: Plan) -> Confidential:
    """Looks up the secrets that the options of a plan's plugins refer to."""
    parts = (plan.target, plan.cluster, plan.workload, *plan.nemeses)
    settings = [*(part.options for part in parts), *(entry.options for entry in plan.script)]
    confidential = Confidential.of([*settings, [part.name for part in parts], plan.node_names])
    return confidential.with_logins_of(plan.target.options)


def patience_s(experiment: Experiment) -> float:
    """Returns the time that a run allows. It is 0 if the plan turns the wait off."""
    return time_to_recover_s(experiment.plan, experiment.target)


def stated_bound_s(expect: Expectation) -> float | None:
    """Returns the time after the last heal by which a claim expects the nodes to agree, if it states one."""
    within = expect.options.get("within") if expect.name == _CONVERGES else None
    return None if within is None else duration_s(within)


_CONVERGES = "converges"
