"""Selects the claims that a run checks, and decides whether a checker suits the workload and the target."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.errors import HistoryError, UnknownName, UsageError
from splitbrain.harness.basics.options import OPERATION, options_of, spelled_options
from splitbrain.harness.basics.plugins import is_bundled, printed_checker_name
from splitbrain.harness.basics.text import known_spelling, name_list
from splitbrain.harness.basics.units import format_duration
from splitbrain.harness.contracts.abilities import CLOCK_RATE
from splitbrain.harness.contracts.checker import Budget, Claim, Expectation
from splitbrain.harness.contracts.nemesis import Nemesis
from splitbrain.harness.contracts.target import WORKLOAD, Target
from splitbrain.harness.contracts.workload import Workload, select_flow, separate_flow, traits_of
from splitbrain.harness.generators import clients
from splitbrain.harness.generators.simulation import perfect_info, simulate
from splitbrain.harness.history.events import ASSERTIONS, COMMAND, EXIT_CODES, HEALTHY, NO_CRASH, WORKS_AGAIN
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Type
from splitbrain.harness.impact.losses import LOST_WRITES, loss_checkers
from splitbrain.harness.impact.outage import OUTAGE
from splitbrain.harness.native import Recorder
from splitbrain.harness.plans.factories import checker_factory
from splitbrain.harness.plans.loads import Offer, time_to_recover_s
from splitbrain.harness.plans.plan import Plan

IDEAL = "ideal:"


def exceeds_claims(nemeses: Sequence[Nemesis]) -> bool:
    """Returns whether the faults change the rate of monotonic clocks, on which a target's claims may rely."""
    return any(CLOCK_RATE in nemesis.needs for nemesis in nemeses)


def families_to_cover(plan: Plan, nemeses: Sequence[Nemesis]) -> Sequence[str]:
    """Returns the fault families that a target's claim must cover. A failed disk call ends with a power loss."""
    cuts_power = any(nemesis.family == "disk" and "power-loss" in nemesis.needs for nemesis in nemeses)
    return [*plan.families, "power"] if cuts_power and "power" not in plan.families else plan.families


def claims_of(plan: Plan, target: Target, nemeses: Sequence[Nemesis] = ()) -> list[Claim]:
    """Returns the claims to check.

    If the plan has expectations, each expectation becomes a claim. Otherwise, returns the target's claims that cover
    the plan's workload and faults.
    """
    return [_with_default_bound(claim, plan, target) for claim in _selected(plan, target, nemeses)]


def ideals_of(plan: Plan) -> list[Claim]:
    """Returns a claim for each of the plan's `ideals`. Its ID begins with `IDEAL`."""
    named = () if plan.expect else zip(_claim_ids(plan.ideals), plan.ideals, strict=True)
    return [
        _spelled(Claim.of(IDEAL + id, raw, workload=plan.workload.name, nemeses=plan.families)) for id, raw in named
    ]


def _with_default_bound(claim: Claim, plan: Plan, target: Target) -> Claim:
    """Gives `works-again` the plan's time to recover, unless it states its own or the plan has no patience."""
    if claim.expect.name != WORKS_AGAIN or "within" in claim.expect.options or plan.patience == 0:
        return claim
    options = {**claim.expect.options, "within": format_duration(time_to_recover_s(plan, target))}
    return replace(claim, expect=replace(claim.expect, options=options))


def _selected(plan: Plan, target: Target, nemeses: Sequence[Nemesis]) -> list[Claim]:
    if plan.expect:
        named = zip(_claim_ids(plan.expect), plan.expect, strict=True)
        return [_spelled(Claim.of(id, raw, workload=plan.workload.name, nemeses=plan.families)) for id, raw in named]
    if exceeds_claims(nemeses):
        raise UsageError(
            f"the claims of {plan.target.name} do not cover a drift of monotonic clocks: "
            "specify an expectation, such as `expect: linearizable`"
        )
    offer = Offer.of(plan.target, target)
    families = families_to_cover(plan, nemeses)
    claims = offer.claims_for(plan.workload.name, families)
    ids = list(dict.fromkeys(claim.id for claim in (*offer.claims, *offer.refutable_claims)))
    skipped = [known_spelling(id, ids) for id in plan.skip]
    if strange := [id for id in skipped if id not in ids]:
        known = name_list(map(printed_checker_name, ids))
        raise UsageError(f"skip: {plan.target.name} has no claim {strange[0]!r}; its claims are {known}")
    claims = [_spelled(claim) for claim in claims if claim.id not in skipped]
    if plan.nodes == 1:  # no replicas are compared
        claims = [claim for claim in claims if claim.expect.name != "replicas-agree"] or claims
    if not claims and plan.workload.name not in offer.to_probe:  # the probe may reveal a claim
        raise UsageError(
            f"{plan.target.name} has no claim for workload {plan.workload.name!r} "
            f"(faults: {', '.join(families) or 'none'}): specify an expectation, such as `expect: linearizable`"
            + "".join(f"\n{reason}" for reason in target.claim_reasons)
        )
    return claims


def _spelled(claim: Claim) -> Claim:
    """Returns the claim with its options spelled as its checker declares them."""
    try:
        factory = checker_factory(claim.expect.name)
    except UnknownName:  # reported later, with the expectations of the workload
        return claim
    return replace(claim, expect=replace(claim.expect, options=spelled_options(factory, claim.expect.options)))


def _claim_ids(expect: Sequence[Any]) -> list[str]:
    """Returns an id for each expectation: its name, with a numeric suffix if the name occurs more than once."""
    names = [claim_id(raw) for raw in expect]
    before = [names[:place].count(name) for place, name in enumerate(names)]
    return [f"{name}-{count + 1}" if count else name for name, count in zip(names, before, strict=True)]


def claim_id(raw: Any) -> str:
    """Returns the default ID of a valid expectation, such as `availability` or `not-linearizable`."""
    if isinstance(raw, str):
        return raw
    [(name, inner)] = raw.items()
    return f"not-{claim_id(inner)}" if name == "not" else str(name)


# Decides whether a checker can judge the runs of a workload. In doubt, it can: a third party's checker always does.

_OF_ANY_LOAD = (NO_CRASH, HEALTHY, ASSERTIONS, "availability", "recovers", "stats", "log-files", "protocol")
"""The checkers that do not interpret the operations."""

_SETS = ("set", "broadcast", "cart")
_WITH_KEYS = (
    *("api", "catalog", "chat", "checkout", "commands", "counter", "dns", "exclusive-inserts", "fenced-lock"),
    *("lock", "orders", "queue", "scenario", "shop", "siblings", "timeline", "watch", *_SETS),
)

UNLISTED: Mapping[str, Sequence[str]] = {
    "cart": _SETS,
    "catches_up": ("fenced-lock",),
    "causal-reverse": _SETS,
    "contained": _WITH_KEYS,
    "converges": ("append", "fenced-lock", "txn"),
    "fresh-reads": _SETS,
    "loss-window": _SETS,
    "monotonic-writes": ("catalog", "dns"),
    "read-your-writes": ("dns",),
    "rw-register": ("long-fork",),
    "set-final": _SETS,
    "set-full": _SETS,
    "stale_reads": ("read-write", "register"),
    "writes-follow-reads": ("catalog", "dns"),
}
"""The bundled workloads that a bundled checker can judge, although their `expectations` omit it.

A cart is a set if its `mix` has no removals. A test compares this table with the verdicts on real histories.
"""

_REINTERPRETING = ("model", "of", "read", "flow")
"""The options with which a checker reads other operations than by default."""


def suitable_expectations(workload: Workload, target: Target, nodes: Sequence[str]) -> list[str]:
    """Returns the expectations to offer in place of one that is unknown or unsuitable."""
    usual = dict.fromkeys([*workload.expectations, OUTAGE, LOST_WRITES, NO_CRASH, WORKS_AGAIN])
    installed = plugins.names("checkers")
    return [
        name for name in usual if name in installed and not objection(Expectation(name, {}), workload, target, nodes)
    ]


def objection(expect: Expectation, workload: Workload, target: Target, nodes: Sequence[str]) -> str:
    """Returns the reason why no run could decide a valid expectation, or "". `workload` must be unused."""
    name, has_clients = expect.name, traits_of(workload).has_clients
    if reason := unknown_operation(expect, workload):
        return reason
    if name in _OF_ANY_LOAD or not is_bundled(checker_factory(name)):
        return ""
    if name == WORKS_AGAIN:
        return "" if has_clients else _objection_to_commands(workload, target, nodes)
    if name == EXIT_CODES:
        has_commands = target.command_suite(nodes).commands
        return "" if has_commands or not has_clients else "the target has no test commands"
    if name == OUTAGE:
        return "" if _may_write(workload) else "it has no clients that write"
    if name == LOST_WRITES and loss_checkers(workload) and "model" not in expect.options:
        return ""
    if name == "replicas-agree":
        is_readable = target.replica is not None or (has_clients and target.own_copies is not None)
        return "" if is_readable else "the target cannot read the local copy of a node"
    return _objection_to_operations(expect, workload)


def _may_write(workload: Workload) -> bool:
    """The effects of a plugin's operations show only in a run, whose outage is inconclusive if none is a write."""
    if is_bundled(workload.__class__):
        return "availability" in workload.expectations
    return traits_of(workload).has_clients


def _objection_to_commands(workload: Workload, target: Target, nodes: Sequence[str]) -> str:
    if workload.name != WORKLOAD or not target.may_have_commands:
        return "it has no clients whose operations could be tried again after the faults"
    commands = target.command_suite(nodes).commands
    if commands and all(command.kind in ("first", "singleton") or command.is_local for command in commands):
        return "no test command runs after the faults: add one that repeats, or one with `when: final`"
    return ""


def _objection_to_operations(expect: Expectation, workload: Workload) -> str:
    is_listed = expect.name in workload.expectations
    is_reinterpreted = traits_of(workload).has_clients and not expect.options.keys().isdisjoint(_REINTERPRETING)
    if is_listed and not is_reinterpreted:
        return ""
    if is_bundled(workload.__class__) and not is_reinterpreted and workload.name not in UNLISTED.get(expect.name, ()):
        return "the checker cannot judge its operations"
    return sample_rejection(expect, workload)


# Shows a checker the first operations of a workload, without a cluster.

_EVENTS = 200
"""Enough for every operation that has a tenth of a workload's mix, in a few milliseconds."""

_BUDGET = Budget(seconds=0.1)


def sample_rejection(expect: Expectation, workload: Workload) -> str:
    """Returns a reason if the checker rejects one of the workload's operations, or else ""."""
    try:
        history = _history(workload)
        flow, options = separate_flow({**workload.checker_options(expect.name), **expect.options}, workload)
        checker_factory(expect.name)(**options).check(select_flow(history, flow), budget=_BUDGET)
    except HistoryError as problem:
        return _reason(problem, history)
    except Exception:  # a generator or a checker may need real responses, so this says nothing about the claim
        return ""
    return ""


def _reason(problem: HistoryError, history: History) -> str:
    """Only the first operation of its kind counts. A later one may repeat a value because the others timed out."""
    if problem.event is None:
        return ""
    rejected = history[problem.event]
    first = next(op for op in history if op.f == rejected.f and op.type is rejected.type)
    is_foreign = problem.unknown_f or first.index == rejected.index
    return f"the checker cannot judge its operation {rejected.f!r}" if is_foreign else ""


def _history(workload: Workload) -> History:
    """Returns invocations that all time out. Unlike invented responses, they could occur in a real run."""
    generator, concurrency = clients(workload.generator()), getattr(workload, "concurrency", 10)
    recorder = Recorder()
    for op in simulate(generator, concurrency=concurrency, complete=perfect_info, events=_EVENTS):
        if op.type is Type.INVOKE and op.process is not None:
            invocation = recorder.invoke(op.time, op.process, op.f, op.key, op.value)
            recorder.complete(invocation, op.time, Type.INFO, op.value)
    return History(recorder.history())


# Checks the options that name a kind of operation, such as `of: cas`, against a bundled workload.

OPERATIONS: Mapping[str, Sequence[str]] = {
    "append": ("txn",),
    "bank": ("read", "transfer"),
    "broadcast": ("add", "read"),
    "cart": ("add", "read", "remove"),
    "catalog": ("read", "write"),
    "chat": ("read", "send"),
    "checkout": ("order", "read"),
    "commands": (COMMAND,),
    "counter": ("add", "read"),
    "dns": ("read", "write"),
    "echo": ("echo",),
    "exclusive-inserts": ("insert",),
    "fenced-lock": ("acquire", "read", "release", "write"),
    "lock": ("acquire", "release"),
    "log": ("assign", "commit", "committed", "poll", "send"),
    "long-fork": ("txn",),
    "orders": ("order", "read"),
    "queue": ("dequeue", "enqueue"),
    "read-write": ("read", "write"),
    "register": ("cas", "read", "write"),
    "replica-reads": ("read", "txn"),
    "set": ("add", "read"),
    "shop": ("order", "read", "write"),
    "siblings": ("read", "remove", "write"),
    "stream": ("abort", "consume", "poll", "resend", "send", "subscribe", "txn"),
    "timeline": ("post", "read"),
    "txn": ("txn",),
    "unique-ids": ("generate",),
    "watch": ("poll", "watch", "write"),
}
"""All operations of the bundled workloads that have a fixed set. A sample would miss those that follow a success."""


def unknown_operation(expect: Expectation, workload: Workload) -> str:
    """Returns a reason if an option names an operation that the workload never sends, or else ""."""
    if not (is_bundled(workload.__class__) and (known := OPERATIONS.get(workload.name))):
        return ""
    for option in options_of(checker_factory(expect.name)):
        named = expect.options.get(option.name)
        if option.kind is OPERATION and named not in (None, COMMAND, *known):  # final commands follow any workload
            return f"`{option.name}` is {named!r}, but its operations are {name_list(known)}"
    return ""
