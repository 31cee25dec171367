"""Derives plans from a plan: with the faults of a run as a script, or with another load, times and conditions.

A change to the system under test changes every later event of a run, so one seed says nothing about a fix. The share
of a failing plan's variations that fail does.
"""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from random import Random
from typing import Any

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.options import options_of
from splitbrain.harness.basics.randomness import Streams
from splitbrain.harness.contracts.abilities import CLIENTS
from splitbrain.harness.contracts.aimed_faults import AT_REQUEST, NODES, OF_A_HIT, TRIGGER, power_loss_survivors
from splitbrain.harness.contracts.nemesis import (
    COMMAND,
    ELECTION,
    FOLLOWERS,
    LED,
    OPERATED,
    PRIMARIES,
    ROLES,
    ROTATION,
    clients_of,
    planned_faults,
)
from splitbrain.harness.contracts.system import System
from splitbrain.harness.history.faults import FaultDocument, Status, family_of, installed_description
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.nemeses import draw_to_record, has_lone_crashes, with_short_crashes
from splitbrain.harness.plans.nemesis_options import LASTS, SPARE
from splitbrain.harness.plans.operations import named_keys, on_clock
from splitbrain.harness.plans.plan import FaultTime, Plan, PluginSpec
from splitbrain.harness.plans.script import ENTRIES_MAX, TURNS, Entry, by_id, number_of, with_ids, within_load

_STRETCH_MAX = 1.25
"""Schedules are only stretched, because a fault often has to outlast a timeout."""

_DELAY_S_MAX = 1.0
"""Schedules are delayed by up to this time, so that they meet the system's periodic work in another phase."""

_SCRIPTABLE = (None, ELECTION, COMMAND)
"""The values of `when` that only delay a fault. The others select a schedule that reacts to the system."""


def with_faults(plan: Plan, ids: Sequence[str]) -> Plan:
    """Returns a copy of a plan that injects only the given faults.

    The other entries of a scripted family remain, because the random parameters of a fault may depend on them.
    """
    if has_lone_crashes(plan):  # one kind of crash would have other times without the other
        plan = with_short_crashes(plan, resolve(plan).target)
    families = {family_of(id) for id in ids}
    nemeses = [part for part in plan.nemeses if part.name in families]
    script = [entry for entry in plan.script if entry.family in families]
    return plan.model_copy(update={"nemeses": nemeses, "script": script, "faults": list(ids)})


def with_timed_faults(plan: Plan, spans: Sequence[FaultDocument]) -> Plan:
    """Returns a plan whose script repeats the faults of a run of `plan`. `spans` is that run's faults.jsonl.

    Faults whose schedule reacts to the system, such as a series of failovers, keep that schedule.
    """
    experiment = resolve(with_single_hits(plan, spans))
    plan, system = experiment.plan, experiment.system
    spans = _on_plan_clock(planned_faults(spans), plan)
    injected = [span for span in spans if span["status"] != Status.SKIPPED.value]
    planned = plan.timed_faults
    reacting = {span["family"] for span in spans if _when(span) not in _SCRIPTABLE and span["id"] not in planned}
    if plan.await_failovers:  # which faults wait depends on the system too
        reacting = {span["family"] for span in spans if span["id"] not in planned}
    is_extended = plan.extend and not plan.await_failovers
    end_s = max([plan.time, *((span["end_ns"] or span["start_ns"]) / 1e9 for span in injected if is_extended)])
    times = {span["id"]: planned.get(span["id"]) or _time_of(span, end_s) for span in injected}
    script = {
        span["id"]: entry_of(span, plan, system, times[span["id"]].at, times[span["id"]].lasts)
        for span in sorted(injected, key=lambda span: times[span["id"]].at)
        if span["family"] not in reacting
    }
    families = reacting.intersection(span["family"] for span in injected)
    nemeses = [_within_roles(part, injected, system) for part in plan.nemeses if part.name in families]
    fields: dict[str, object] = {
        "nemeses": nemeses,
        "script": with_ids(script),
        "faults": list(times) if nemeses else [],
        "time": round(end_s, 3),
        "warm_up": plan.warm_up if nemeses else 0.0,
    }
    return within_load(plan.model_copy(update=fields))


def variation(plan: Plan, number: int) -> Plan:
    """Returns the variation of a plan with the given number, which is also its load seed."""
    random = Streams(number).stream("variation")
    stretch, delay_s = random.uniform(1, _STRETCH_MAX), random.uniform(0, _DELAY_S_MAX)

    if plan.operations is not None:
        plan = _with_rotated_keys(plan, number).model_copy(update={"load_seed": number, "branch": None})
        return within_load(on_clock(plan, lambda time_s: time_s * stretch + delay_s))

    def moved(fault: Entry) -> dict[str, float]:
        return {"at": round(fault.at * stretch + delay_s, 3), "lasts": round(fault.lasts * stretch, 3)}

    varied = {
        "load_seed": number,
        "script": [entry.model_copy(update=moved(entry)) for entry in plan.script],
        "time": round(plan.time * stretch + delay_s, 3),
        "branch": None,
    }
    return within_load(plan.model_copy(update=varied))


def rotated_keys(plan: Plan) -> int:
    """Returns the number of consecutive variations that put the plan's operations on each key once, or else 0."""
    keys = plan.workload.options.get("keys")
    named = named_keys(plan.operations or ())
    return keys if isinstance(keys, int) and named and all(key in range(keys) for key in named) else 0


def _with_rotated_keys(plan: Plan, places: int) -> Plan:
    if not (keys := rotated_keys(plan)):
        return plan
    steps = [step.with_keys(lambda key: (key + places) % keys) for step in plan.operations or ()]
    return plan.model_copy(update={"operations": steps})


def _on_plan_clock(spans: Sequence[FaultDocument], plan: Plan) -> list[FaultDocument]:
    """Returns the faults with times that omit the waits for failovers, as those of a plan do."""
    held = {id: round(entry.lasts * 1e9) for id, entry in by_id(plan.script).items() if entry.until}
    waits = [(span["start_ns"], span["end_ns"] - held[span["id"]]) for span in spans if span["id"] in held]

    def planned_ns(time_ns: int) -> int:
        return time_ns - sum(max(min(time_ns, end_ns) - start_ns, 0) for start_ns, end_ns in waits)

    def planned(span: FaultDocument) -> FaultDocument:
        return {
            **span,
            "injected_at_ns": planned_ns(span["injected_at_ns"]),
            "start_ns": planned_ns(span["start_ns"]),
            "end_ns": planned_ns(span["end_ns"]),
        }

    return list(map(planned, spans) if waits else spans)


def _when(span: FaultDocument) -> object:
    return (span.get("draw") or {}).get("when")


def _time_of(span: FaultDocument, end_s: float) -> FaultTime:
    """Returns when a fault was due, which may be before it found its moment, and how long it then lasted."""
    due_s = span.get("injected_at_ns", span["start_ns"]) / 1e9
    lasts_s = (span["end_ns"] or end_s * 1e9) / 1e9 - span["start_ns"] / 1e9
    return FaultTime(at=round(due_s, 3), lasts=round(max(lasts_s, 0), 3))


def _within_roles(nemesis: PluginSpec, spans: Sequence[FaultDocument], system: System) -> PluginSpec:
    """Keeps a rotation on the role that it visited. It would otherwise move to whichever role is the largest."""
    if nemesis.options.get("when") != ROTATION or len(system.roles) == 1:
        return nemesis
    hit = (node for span in spans if span["family"] == nemesis.name for node in span["nodes"])
    roles = list(dict.fromkeys(system.node(node).role for node in hit))
    return nemesis.model_copy(update={"options": nemesis.options | {ROLES: roles}})


# Describes the faults of a run as the entries of a script, which name the nodes that they hit.
#
# A seed selects nodes by their position, so it hits another service once the services are reordered or one is added.

Span = Mapping[str, Any]
"""An entry of faults.jsonl."""

_Drops = Mapping[str, Sequence[str]]


def entry_of(span: Span, plan: Plan, system: System, at_s: float, lasts_s: float) -> Entry:
    """Returns the entry that repeats a fault of a run of `plan`."""
    if is_hit(span):
        return _entry_of_hit(span, plan)
    family, options = span["family"], _options_of(span["id"], span["family"], plan)
    if LASTS in options and LASTS not in _accepted(family):  # the entry has its own duration
        del options[LASTS]
    draw = draw_to_record(span.get("draw") or {})
    if naming := _naming(span, options, system):
        leaders = naming.pop(PRIMARIES, None)
        draw |= {PRIMARIES: leaders} if leaders else {}
        options = {name: value for name, value in (options | naming).items() if value is not None}
    entry = by_id(plan.script).get(span["id"])
    return Entry.of(family, options, at_s=at_s, lasts_s=lasts_s, until=entry and entry.until, draw=draw or None)


def _options_of(id: str, family: str, plan: Plan) -> dict[str, Any]:
    """Returns all the options that a fault has in a plan."""
    options = next((dict(part.options) for part in plan.nemeses if part.name == family), {})
    if turns := options.pop(TURNS, None):
        options |= turns[(number_of(id) - 1) % len(turns)]
    entry = by_id(plan.script).get(id)
    return options | entry.options if entry else options


def _accepted(family: str) -> set[str]:
    return {option.name for option in options_of(plugins.load("nemeses", family))}


def _naming(span: Span, options: Mapping[str, Any], system: System) -> dict[str, Any]:
    """Returns the options that select the nodes of a fault again. None removes an option."""
    draw, resolved = span.get("draw") or {}, span.get("resolved") or {}
    accepted = _accepted(span["family"])
    if {"callers", "callees"} <= accepted:
        return _dependency(resolved)
    if "targets" not in accepted or draw.get("targets") == OPERATED:
        return {}
    only_targets = {"grudges": None} if "grudges" in accepted else {}
    if draw.get("targets") == "all" or isinstance(draw.get("targets"), list):
        return {"targets": draw["targets"]} | only_targets
    exposed = _exposed(span["family"], options, system)
    if "grudges" in accepted and not clients_of(resolved):  # with the clients, the two sides are not alike
        return _partition(draw, resolved.get("drops") or {}, options, exposed, system)
    hit = list(resolved.get("nodes") or ())
    if not hit or not set(hit) <= set(exposed):  # such as an operator command, which names its own node
        return {}
    return _targets(draw.get("targets"), hit, system)


def _dependency(resolved: Mapping[str, Any]) -> dict[str, Any]:
    if "caller" in resolved:
        return {"callers": [resolved["caller"]], "callees": [resolved["callee"]]}
    return {end: resolved[end].split(", ") for end in ("callers", "callees") if end in resolved}


def _exposed(family: str, options: Mapping[str, Any], system: System) -> list[str]:
    """Returns the nodes that a fault with these options may name."""
    kinds = (family, *installed_description(family).like)
    spared = system.select(_listed(options.get(SPARE)))
    wanted = system.select(_listed(options.get(ROLES))) or system.names
    allowed = (node.name for node in system.nodes if not any(map(node.is_spared, kinds)))
    return [name for name in allowed if name in wanted and name not in spared]


def _listed(names: Any) -> list[str]:
    return names if isinstance(names, list) else [names] if names else []


def _targets(group: Any, hit: list[str], system: System) -> dict[str, Any]:
    """Names the nodes. A fault on the leader of several replicas follows that leader, which changes from run to run.

    The nodes that counted as the leaders are recorded too, for a system that reports none.
    """
    roles = list(dict.fromkeys(system.node(node).role for node in hit))
    others = [node for role in roles for node in system.roles.get(role, ()) if node not in hit]
    if group not in LED or not others:
        return {"targets": hit}
    within = {ROLES: roles} if len(system.roles) > 1 else {}
    return {"targets": group, PRIMARIES: others if group == FOLLOWERS else hit} | within


def _partition(
    draw: Mapping[str, Any], drops: _Drops, options: Mapping[str, Any], exposed: Sequence[str], system: System
) -> dict[str, Any]:
    """Names the nodes that were cut off, so that a new service is cut off from them too, or else lists the links."""
    if not drops:
        return {}
    group = draw.get("targets") or draw.get("grudge")
    is_among_all = "targets" in draw or not options.get(ROLES)  # otherwise the other roles stay connected to both sides
    sides = [side for side in _two_sides(drops) if set(side) <= set(exposed)] if is_among_all else []
    if not sides:
        return {"targets": None, "grudges": [dict(drops)]}
    # Isolating the followers cuts the same links as isolating their leader, and the leader's side is the smaller one.
    return _targets(PRIMARIES if group == FOLLOWERS else group, sides[0], system) | {"grudges": None}


def _two_sides(drops: _Drops) -> list[list[str]]:
    """Returns the sides of a partition that splits its nodes in two, the smaller first. Other shapes have none."""
    far = list(next(iter(drops.values())))
    near = [node for node in drops if node not in far]
    split = dict.fromkeys(near, frozenset(far)) | dict.fromkeys(far, frozenset(near))
    is_split = split == {node: frozenset(senders) for node, senders in drops.items()}
    return sorted([near, far], key=len) if is_split else []


# Writes the hits of a sweep as entries of a script, so that each can be kept or removed by itself.
#
# A sweep chooses its hits as the requests pass. Without one of them, it would choose other ones afterwards. An entry
# instead names the kind of request and the behaviour, or the crash point, and hits the first such one from its time on.

_KEPT_OPTIONS = ("max_delay", "roles", "spare")
"""The options of a sweep that still matter for one of its hits."""


def is_hit(span: Span) -> bool:
    return _timing_of_hit(span) in (AT_REQUEST, TRIGGER)


def with_single_hits(plan: Plan, spans: Sequence[Span]) -> Plan:
    """Returns a plan whose script has the hits of a run of `plan` in place of its sweeps.

    Returns `plan` if the run had no sweep, or more hits than a script can hold. Those of a test do not count.
    """
    written = by_id(plan.script)
    # An entry with a trigger is a single hit already.
    spans = [span for span in planned_faults(spans) if _timing_of_hit(span) != TRIGGER or span["id"] not in written]
    families = {span["family"] for span in spans if is_hit(span)}
    hits = {span["id"]: _entry_of_hit(span, plan) for span in spans if is_hit(span) and _was_hit(span)}
    others = {id: entry for id, entry in written.items() if entry.family not in families}
    if not families or len(others) + len(hits) > ENTRIES_MAX:
        return plan
    script = dict(sorted((others | hits).items(), key=lambda item: item[1].at))
    listed = [id for id in plan.faults if family_of(id) not in families]
    fields = {
        "nemeses": [part for part in plan.nemeses if part.name not in families],
        "script": with_ids(script),
        "faults": [*listed, *hits] if plan.faults else [],
    }
    return plan.model_copy(update=fields)


def _entry_of_hit(span: Span, plan: Plan) -> Entry:
    """Returns the entry that repeats a hit of a run of `plan`."""
    family, hit = span["family"], span["resolved"]
    options = next((dict(part.options) for part in plan.nemeses if part.name == family), {})
    entry = by_id(plan.script).get(span["id"])
    options |= entry.options if entry else {}
    if _timing_of_hit(span) == TRIGGER:
        return _triggered_entry(span, options, entry)
    single = {
        "callers": _end(hit["caller"], hit["caller_role"], options.get("callers")),
        "callees": _end(hit["callee"], hit["callee_role"], options.get("callees")),
        "request": hit["request"],
        "containing": options.get("containing"),
        "behaviours": hit["behaviour"],
    } | {name: options.get(name) for name in _KEPT_OPTIONS}
    given = {name: value for name, value in single.items() if value}
    if entry and _is_single(options):
        return Entry.of(family, given, at_s=entry.at, lasts_s=entry.lasts)
    return Entry.of(family, given, at_s=_at_s(span), lasts_s=_lasts_s(span))


def _triggered_entry(span: Span, options: Mapping[str, Any], written: Entry | None) -> Entry:
    draw, point = span["draw"], span["resolved"].get("point")
    awaited = (
        {"point": point} if point else {name: value for name, value in options[TRIGGER].items() if name != "tried"}
    )
    if power_loss_survivors(outcome := span["resolved"].get("outcome", "")):
        awaited["outcome"] = outcome
    kept = {name: value for name, value in options.items() if name not in ("interval", LASTS)}
    return Entry.of(
        span["family"],
        kept | {TRIGGER: awaited | {"nodes": [draw["trigger_node"]]}},
        at_s=written.at if written else _at_s(span),
        lasts_s=draw["lasts_s"],
        draw={name: value for name, value in draw_to_record(draw).items() if name not in OF_A_HIT},
    )


def grouped_by_hit(plan: Plan, ids: Sequence[str]) -> list[str]:
    """Orders faults so that the hits with one behaviour on one kind of request, or at one point, are adjacent.

    A search that removes half of the faults then keeps all attempts at the same cause, of which only some succeed.
    """
    script = by_id(plan.script)

    def cause(id: str) -> list[str]:
        options = script[id].options if id in script and _is_single(script[id].options) else {}
        return [str(options.get(name, "")) for name in ("behaviours", "callees", "callers", "request", TRIGGER)]

    return sorted(ids, key=cause)


def _timing_of_hit(span: Span) -> Any:
    return (span.get("draw") or {}).get("when")


def _was_hit(span: Span) -> bool:
    return span["status"] != Status.SKIPPED and ("request" in span["resolved"] or "trigger_node" in span["draw"])


def _is_single(options: Mapping[str, Any]) -> bool:
    return bool(options.get("request") or options.get("containing") or options.get(TRIGGER))


def _end(node: str, role: str, given: Any) -> Any:
    """Names one end of a dependency by its role, because another replica may send or get the request in another run."""
    names = [given] if isinstance(given, str) else list(given or ())
    if node == CLIENTS or (role != NODES and (not names or role in names)):
        return role
    return [name for name in names if name != CLIENTS]


def _at_s(span: Span) -> float:
    """Returns a time just before the request. Several requests of one kind are often sent within a millisecond."""
    return float(math.floor(span["draw"]["at_s"] * 1e6) / 1e6)


def _lasts_s(span: Span) -> float:
    held = [evidence["measured"]["held_ms"] for evidence in span["nodes"].values() if "held_ms" in evidence["measured"]]
    if held:
        return float(math.ceil(held[0]) / 1000)
    return float(round(max(span["end_ns"] - span["start_ns"], 0) / 1e9, 3))


# Swarm testing: each simulated run gets its own network latency, sync time and thread stalls.
#
# A defect often needs one condition to be extreme for a whole run, such as syncs that take longer than a round trip.
# Runs that all use the default conditions never meet it (Groce et al., "Swarm Testing", ISSTA 2012).

Options = Mapping[str, Any]


@dataclass(frozen=True, slots=True)
class Condition:
    """The possible values of one simulator setting, such as network latency.

    Every system must cope with the `ordinary` values. The `slow` values may violate a system's timing assumptions.
    """

    ordinary: Sequence[Options]
    slow: Sequence[Options] = ()


def _ms(what: str, least: float, most: float, **more: Any) -> Options:
    return {f"{what}_ms_min": least, f"{what}_ms_max": most, **more}


LATENCY = Condition(({}, _ms("latency", 0.05, 0.2)), (_ms("latency", 2, 10), _ms("latency", 1, 40)))
SYNC = Condition(({}, _ms("sync", 0.5, 2)), (_ms("sync", 2, 10), _ms("sync", 10, 40)))
STALLS = Condition(
    ({}, {"stall_reads": 0}, _ms("stall", 1, 5, stall_reads=100)),
    (_ms("stall", 20, 80, stall_reads=500), _ms("stall", 50, 300, stall_reads=3000)),
)
CONDITIONS = (LATENCY, SYNC, STALLS)


def cluster_options(cluster: type, random: Random, *, slow: bool, prefers: Sequence[Condition] = ()) -> dict[str, Any]:
    """Returns random latency, sync and stall options. Omits options that the class `cluster` does not accept.

    Slow values are used only if `slow` is true. The conditions in `prefers` are then always slow.
    """
    known = {option.name for option in options_of(cluster)}
    values = [
        (one.slow if one in prefers else [*one.ordinary, *one.slow]) if slow else one.ordinary for one in CONDITIONS
    ]
    drawn = [random.choice(one) for one in values]
    return {name: value for options in drawn if options.keys() <= known for name, value in options.items()}
