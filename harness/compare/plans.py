"""The plans that a comparison makes itself: the default one, and those of the extra runs.

How and when the primary is cut off comes from the campaign's situation `PRIMARY_CUT_OFF`.
"""

from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import cycle, islice, zip_longest
from typing import Any

from splitbrain.harness.basics.errors import Unsupported, UsageError
from splitbrain.harness.basics.json_types import JsonObject
from splitbrain.harness.basics.randomness import Streams
from splitbrain.harness.compare import evidence
from splitbrain.harness.compare.contenders import (
    has_known_timers,
    has_own_regions,
    judged_on_something,
    region_for_each_node,
    usual_recovery_s,
)
from splitbrain.harness.compare.rules import rule_of, shows_losses
from splitbrain.harness.contracts.checker import NO_CLAIM, Claim, Expectation
from splitbrain.harness.contracts.workload import Workload, effect_in_mix
from splitbrain.harness.documents.comparison import RunFigures, Targets
from splitbrain.harness.gate import series
from splitbrain.harness.gate.plans import Stated
from splitbrain.harness.history.operation import READ
from splitbrain.harness.impact.isolation import Reading, level_in_words, model_after, requested_by
from splitbrain.harness.impact.losses import LOST_WRITES
from splitbrain.harness.plans import capacity
from splitbrain.harness.plans.experiment import Experiment, resolve
from splitbrain.harness.plans.factories import cluster_class, make, offer_of
from splitbrain.harness.plans.loads import clients_needed, failover_wait_s
from splitbrain.harness.plans.nemesis_options import SPARE
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.plans.script import ENTRIES_MAX, FAILOVER, Entry
from splitbrain.harness.running.admission import admit
from splitbrain.harness.search import overload
from splitbrain.harness.search.catalogue import OF_A_GROUP
from splitbrain.harness.search.drafts import drafts
from splitbrain.harness.search.plans import RECOVERY_S, plan_of
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.schedule import fault
from splitbrain.harness.search.scripts import failover_warm_up_s
from splitbrain.harness.search.situations import PRIMARY_CUT_OFF
from splitbrain.harness.search.space import CLIENTS, Bounds, SearchSpace, menu
from splitbrain.harness.search.survey import Tour
from splitbrain.harness.verdicts.models import TRANSACTIONAL

TIME_S_MIN = 1.0
"""A shorter load leaves each of the default cuts hardly any request."""

_REQUESTS_PER_CUT = 180
"""Enough requests that a new leader serves dozens of writes, even if it takes over only for the last third."""

_NODE_REQUESTS_PER_CUT = 30
"""In a large cluster, a node that is cut off must still get several reads and writes of each key."""

_SET_RATE_SHARE = 5 / 8
"""Four of five requests of `set` are writes, so this share of the rate sends as many writes as an even mix."""

_RECOVERIES_PER_CUT = 3
"""The length of a partition in recovery times: one to notice it, one to fail over, and one with two leaders."""

_CALM_SHARE_MAX = 0.25
"""A short load spends at most this share of its time before the first cut, so that the cuts still get over half."""

_BRIEF_CUT_S, _BRIEF_CUTS = 0.4, 6
"""A cached copy is most likely to be served stale as a cut begins, so many beginnings show more than long cuts."""

_BRIEF_NODE_RATE = 30
"""With these requests a second, a node that is cut off reads each key about five times during a brief cut."""

_BRIEF_READS_PER_WRITE = 4
"""Every write invalidates all cached copies, so a node has one only if reads are more frequent."""

_RECOVERIES_OF_FAILOVERS = 8
"""The duration of a run of quick failovers in recovery times, with which it costs about as much as the other runs."""

_CLIENTS_PER_NODE = 4
"""A sustained load needs few clients, because stand-ins replace those that hang. Each repeats all final reads."""

_CAPACITY_SHARE = 0.5
"""The default load uses at most this share of a node's capacity, so that it measures no overload."""

_OF_OWN_FAULTS = ("nemeses", "script", "faults", "branch", "stop_on_violation", "await_recovery")
"""The fields of the user's plan that an extra run resets, because they describe the plan's own faults."""

_OF_THE_SYSTEM = frozenset({"nodes", "first_node", "names", "packages", "budget", "watchdog", "reuse_disks", "regions"})
"""The fields that the search for failovers takes from the contender, besides the target and the cluster."""

_Victims = Sequence[JsonObject]
"""The options that select the nodes of each partition, in turn."""


@dataclass(frozen=True, slots=True)
class _Pace:
    """The lengths of the cuts and of the pauses around them. `lead_s` lengthens the pause before the first cut."""

    cut_s: float
    pause_s: float
    lead_s: float = 0

    @classmethod
    def of(cls, recovery_s: float) -> _Pace:
        return cls(_RECOVERIES_PER_CUT * recovery_s, recovery_s)

    def starting_at(self, first_cut_s: float) -> _Pace:
        """Returns the pace with a first cut that is not earlier than the given time."""
        return replace(self, lead_s=max(first_cut_s - self.pause_s, self.lead_s))

    def time_s(self, cuts: int) -> float:
        return round(self.lead_s + self.pause_s + cuts * (self.cut_s + self.pause_s), 3)

    def fitted(self, time_s: float, cuts: int) -> _Pace:
        """Scales the cuts to a duration. The first pause shrinks last: only it shows the latency without faults."""
        scaled_pause_s = self.pause_s * time_s / self.time_s(cuts)
        calm_s = max(scaled_pause_s, min(self.lead_s + self.pause_s, _CALM_SHARE_MAX * time_s))
        scale = (time_s - calm_s) / (cuts * (self.cut_s + self.pause_s))
        pause_s = scale * self.pause_s
        return _Pace(scale * self.cut_s, pause_s, lead_s=calm_s - pause_s)


def by_default(plans: Sequence[Plan], stated: Collection[str]) -> list[Plan]:
    """Gives plans that say nothing about faults a contended load, and cuts that are the same for all contenders.

    `stated` names the fields that the user has set; they and the workload's options are kept. A contender that cannot
    be cut gets only the load. If none can, or the load is too short, the plans stay as they are.
    """
    contenders = [resolve(judged_on_something(plan)) for plan in plans]
    cuttable = [contender for contender in contenders if not obstacle(contender)]
    if not cuttable or plans[0].time < TIME_S_MIN:
        return list(plans)
    recovery_s = max(map(usual_recovery_s, cuttable))
    pace, cuts = _Pace.of(recovery_s), max(len(_victims(contender, with_followers=True)) for contender in cuttable)
    pace = pace.starting_at(max(map(forming_s, cuttable)))
    rate = max(_rate(contender, pace) for contender in cuttable)
    capacities = [limit for contender in contenders for limit in capacity.of_nodes(contender.system).values()]
    rate = min([rate, *(_CAPACITY_SHARE * limit for limit in capacities)])
    if "time" in stated:
        cuts = min(max(cuts, round(plans[0].time / (pace.cut_s + pace.pause_s))), ENTRIES_MAX)
        pace = pace.fitted(plans[0].time, cuts)
    timing = {"time": pace.time_s(cuts), "timeout": recovery_s}
    completed = []
    for plan, contender in zip(plans, contenders, strict=True):
        fields: dict[str, Any] = {}
        if not obstacle(contender):
            victims = _repeated(_victims(contender, with_followers=True), cuts)
            fields = _cutting(contender, pace, victims, is_held=not has_known_timers(contender))
        fields |= {name: getattr(plan, name) if name in stated else value for name, value in timing.items()}
        load = _contended_options(contender.workload, rate)
        unstated = {option: value for option, value in load.items() if option not in plan.workload.options}
        completed.append(with_options(plan.model_copy(update=fields), unstated))
    return completed


def obstacle(contender: Experiment) -> str:
    """Returns the reason why a contender's nodes cannot be cut off from each other, if there is one."""
    if not contender.load.has_clients:
        return "this load does not send its requests to chosen nodes"
    if len(contender.system.serving) < 2:
        return "a test needs clients on both sides of a partition, and only one node serves clients"
    trial = _cutting(contender, _Pace.of(RECOVERY_S), _victims(contender)) | {"expect": [NO_CLAIM]}
    try:
        admit(resolve(_without_own_faults(contender.plan).model_copy(update=trial)))
    except UsageError as problem:
        return str(problem)
    return ""


def loss_workload(contender: Experiment) -> PluginSpec | None:
    """Returns a workload that shows lost writes, if the plan's own can hide them and the target offers one."""
    if shows_losses(contender.workload):
        return None
    offered = offer_of(contender.plan.target).workloads
    is_transactional = "serializable" in contender.workload.expectations
    names = ["append", "set"] if is_transactional else ["set", "append"]
    if rule_of(contender.workload).is_invariant:
        names.remove("append")  # its checkers do not tell a loss from a stale read, which an invariant may allow
    return next((PluginSpec(name=name) for name in names if name in offered), None)


def has_full_cuts(contender: Experiment) -> bool:
    """Returns whether the plan's own cuts last as long as those of `each_node_cut`."""
    cut_s = _Pace.of(usual_recovery_s(contender)).cut_s
    return bool(contender.plan.script) and all(entry.lasts >= cut_s for entry in contender.plan.script)


def fails_over_quickly(contender: Experiment, runs: Sequence[RunFigures]) -> bool:
    """Returns whether every outage of writes was shorter than a cut, as the plan of `failovers` assumes."""
    return all((run["outage_s"] or 0) < _Pace.of(usual_recovery_s(contender)).cut_s for run in runs)


def primary_cut_off(contender: Experiment, workload: PluginSpec) -> Plan:
    """Returns the campaign's plan for a primary that is cut off, with the contender's system. Raises `UsageError`."""
    plan = _extra_plan(contender, workload, rate=1)
    tour = Tour(_space(contender, workload), workload.name, families=None)
    of_campaign = tour.plan(PRIMARY_CUT_OFF, Profile(), turn=0)
    taken = {*tour.fields(PRIMARY_CUT_OFF, Profile()), "regions", "arrivals"} - {"cluster", "nodes"}
    if usual_recovery_s(contender) > RECOVERY_S:  # the user or the distances call for more patient clients
        taken -= {"timeout", "settle"}
    script = [
        Entry.of(
            cut.family, {**cut.options, **_spared(contender.plan)}, at_s=cut.at, lasts_s=cut.lasts, until=cut.until
        )
        for cut in of_campaign.script
    ]
    return plan.model_copy(update={name: getattr(of_campaign, name) for name in taken} | {"script": script})


def contended_failover(contender: Experiment) -> Plan:
    """Returns the cut of `primary_cut_off` under the contender's own workload, with clients on both sides."""
    workload = contender.plan.workload
    plan = _extra_plan(contender, workload, _rate(contender, _Pace(PRIMARY_CUT_OFF.lasts_s, 0)))
    situation = primary_cut_off(contender, workload)
    return plan.model_copy(update={name: getattr(situation, name) for name in ("script", "time", "infer_leader")})


def each_node_cut(contender: Experiment, workload: PluginSpec, *, is_long: bool, with_followers: bool = False) -> Plan:
    """Returns the plan that cuts off the leader, and then each node. Raises `UsageError` if there can be none.

    If the plan `is_long`, every cut lasts for the time to recover. Otherwise, the leader's cut waits for a failover,
    unless the timers are known.
    """
    pace = _Pace.of(usual_recovery_s(contender))
    if is_long:
        cut_s = pace.cut_s + failover_wait_s(contender.plan, contender.target)
        pace = _Pace(cut_s, pace.pause_s, lead_s=cut_s / 2)  # at so low a rate, the pauses may lack a kind of request
    rate = _rate(contender, pace) * (_SET_RATE_SHARE if workload.name == "set" else 1)
    plan = _extra_plan(contender, workload, round(rate, 1))
    victims = _victims(contender, with_followers=with_followers)
    is_held = not (is_long or has_known_timers(contender))
    return plan.model_copy(update=_cutting(contender, pace.starting_at(forming_s(contender)), victims, is_held=is_held))


def brief_cuts(contender: Experiment) -> Plan | None:
    """Returns the plan that reads contended keys again and again across brief cuts, if the workload has reads."""
    mix = _mix(contender.workload, _BRIEF_READS_PER_WRITE)
    if mix is None:
        return None
    cut_s = max(_BRIEF_CUT_S, 2 * contender.layout.longest_round_trip_s)  # a write must finish during the cut
    victims = _repeated(_victims(contender), _BRIEF_CUTS)
    rate = _BRIEF_NODE_RATE * len(contender.system.serving)
    plan = with_options(_extra_plan(contender, contender.plan.workload, rate), {"mix": mix})
    calm_s = contender.plan.timeout  # without it, a slow store might serve no write in the whole run
    return plan.model_copy(update=_cutting(contender, _Pace(cut_s, cut_s, lead_s=calm_s), victims))


def failovers(contender: Experiment) -> Plan:
    """Returns a plan of the search's schedule `failover`.

    A leader that soon notices its isolation is wrong only for a moment, which a few long partitions mostly miss.
    """
    [schedule] = [schedule for schedule in OF_A_GROUP if schedule.name == "failover"]
    recovery_s = usual_recovery_s(contender)
    plan = _extra_plan(contender, contender.plan.workload, _rate(contender, _Pace(recovery_s, recovery_s)))
    settings = {
        "time": _RECOVERIES_OF_FAILOVERS * recovery_s,
        "arrivals": "sustained",
        "concurrency": min(plan.concurrency, _CLIENTS_PER_NODE * len(contender.system.serving)),
    }
    plan = plan.model_copy(update={**settings, "nemeses": [fault("partition", **_spared(contender.plan))]})
    fields = _OF_THE_SYSTEM.union(settings, ("expect", "timeout", "patience", "extend", "capacity"))
    stated = Stated(plan, fields, Expectation.parse(rule_of(contender.workload).checkers[0]))
    space = series.space_of(stated)
    [draft] = drafts(space, schedule, Streams(plan.seed).stream("extra"))
    chosen = plan_of(space, Profile(), draft, plan.seed, 0)
    return stated.imposed_on(chosen).model_copy(update={"workload": plan.workload})


def _space(contender: Experiment, workload: PluginSpec) -> SearchSpace:
    """Returns the search space that a campaign would have for a contender under partitions, whatever it claims."""
    plan = contender.plan
    regions = plan.regions if has_own_regions(contender) else {}
    bounds = Bounds(plan.cluster.name, (workload.name,), nodes=len(plan.node_names), regions=regions)
    claim = Claim("measured", Expectation.parse(NO_CLAIM), workload.name, frozenset({PRIMARY_CUT_OFF.family}))
    return replace(menu(plan.target, bounds, only=claim, cluster=plan.cluster), trials=offer_of(plan.target).trials)


def forming_s(contender: Experiment) -> float:
    """Returns the time that a cluster needs before it can fail over. It may serve requests earlier."""
    return 0 if has_known_timers(contender) else failover_warm_up_s(_space(contender, contender.plan.workload))


def _extra_plan(contender: Experiment, workload: PluginSpec, rate: float) -> Plan:
    """Returns the contender with a contended load, and without faults. Raises `UsageError`."""
    if reason := obstacle(contender):
        raise Unsupported(reason)
    made: Workload = make("workloads", workload, concurrency=min(CLIENTS, contender.plan.concurrency))
    checkers = rule_of(made).checkers
    if not checkers:
        raise Unsupported(f"no checker of the workload {workload.name} judges data")
    nodes = len(contender.system.serving)
    settings = {
        "expect": _steering_claims(made, checkers),
        "workload": workload,
        "regions": contender.plan.regions or region_for_each_node(contender),
        "timeout": usual_recovery_s(contender),
        "extend": 0.0,
        "value_size": 0,
    }
    if capacity.of_nodes(contender.system):
        settings["capacity"] = {}  # the rate is chosen to test consistency, and may exceed it
    plan = _without_own_faults(contender.plan).model_copy(update=settings)
    with_fewest_clients = plan.model_copy(update={"concurrency": nodes})
    clients = clients_needed(with_fewest_clients, rate, contender.layout, nodes, are_free=False)
    plan = _if_valid(plan.model_copy(update={"concurrency": clients}), plan)
    return with_options(plan, _contended_options(made, rate))


def _steering_claims(workload: Workload, checkers: Sequence[str]) -> list[str]:
    """Returns the claims of an extra run, which decide how it ends. The rule's `checkers` judge it in any case.

    Only under a claim about lost writes does the load leave a key alone until a missed write is shown to be late.
    """
    if "converges" not in workload.expectations:
        return list(checkers)
    return ["converges", LOST_WRITES] if LOST_WRITES in checkers else ["converges"]


def _without_own_faults(plan: Plan) -> Plan:
    return plan.model_copy(update={name: Plan.model_fields[name].default for name in _OF_OWN_FAULTS})


def _cutting(contender: Experiment, pace: _Pace, victims: _Victims, *, is_held: bool = False) -> dict[str, Any]:
    """Returns the fields of a plan that cuts off one group of nodes after the other.

    If the first cut `is_held`, it waits for a failover.
    """
    plan = contender.plan
    script = [
        Entry.of(
            "partition",
            {**options, **_spared(plan)},
            at_s=pace.time_s(earlier),
            lasts_s=round(pace.cut_s, 3),
            until=FAILOVER if is_held and not earlier else None,
        )
        for earlier, options in enumerate(victims)
    ]
    return {
        "script": script,
        "time": pace.time_s(len(victims)),
        "regions": plan.regions or region_for_each_node(contender),
        "infer_leader": plan.infer_leader or plan.cluster.name == "sim",
    }


def _repeated(victims: _Victims, cuts_min: int) -> _Victims:
    return list(islice(cycle(victims), max(cuts_min, len(victims))))


def _victims(contender: Experiment, *, with_followers: bool = False) -> _Victims:
    """Returns the leader, and then groups that each leave a majority of every role. A target need not report a leader.

    A group stays within one of the user's regions, so that a region which is a minority is cut off as a whole.
    Failovers can move the leader into each next group, and a leader that is cut off may go on serving. A test of
    availability therefore needs `with_followers`, which cuts off the first group again after it has lost the leader.
    """
    has_regions = has_own_regions(contender)
    of_roles = []
    for nodes in evidence.replicated(contender.system):
        size = max((len(nodes) - 1) // 2, 1)
        regions = contender.layout.regions.values() if has_regions else [nodes]
        places = [[node for node in nodes if node in region] for region in regions]
        of_roles.append([place[first : first + size] for place in places for first in range(0, len(place), size)])
    groups = [{"targets": [node for nodes in turn for node in nodes or ()]} for turn in zip_longest(*of_roles)]
    return [PRIMARY_CUT_OFF.forms[0], *(groups[:1] if with_followers else ()), *groups]


def _spared(plan: Plan) -> dict[str, list[str]]:
    """Returns the option that spares every node which one of the plan's faults spares."""
    names = []
    for options in [nemesis.options for nemesis in plan.nemeses] + [entry.options for entry in plan.script]:
        spared = options.get(SPARE) or []
        names += spared if isinstance(spared, list) else [spared]
    return {SPARE: names} if names else {}


def _rate(contender: Experiment, pace: _Pace) -> float:
    return round(max(_REQUESTS_PER_CUT, len(contender.system.serving) * _NODE_REQUESTS_PER_CUT) / pace.cut_s, 1)


def _contended_options(workload: Workload, rate: float) -> dict[str, Any]:
    """Returns the options of a load on few keys. It has as many reads as writes, if it had none or mostly reads."""
    options: dict[str, Any] = {"rate": rate, **dict.fromkeys(evidence.KEY_OPTIONS, evidence.CONTENDED_KEYS)}
    own, even = workload.mix or {}, _mix(workload, 1)
    reads = sum(weight for f, weight in own.items() if effect_in_mix(workload, f) is READ)
    if even and not 0 < reads <= sum(own.values()) / 2:
        options["mix"] = even
    return options


def _mix(workload: Workload, reads_per_write: int) -> Mapping[str, Any] | None:
    """Returns the workload's mix with another share of reads, or None if it has no such mix."""
    mix = workload.mix or {}
    read = next((f for f in mix if effect_in_mix(workload, f) is READ), None)
    writes = {f: weight for f, weight in mix.items() if f != read}
    if read is None or not writes:
        return None
    writes = {f: weight for f, weight in writes.items() if weight} or {next(iter(writes)): 1}
    return {read: reads_per_write * sum(writes.values()), **writes}


def with_options(plan: Plan, options: Mapping[str, Any]) -> Plan:
    """Sets those options of the workload that it and the target accept."""
    for option, value in options.items():
        workload = PluginSpec(name=plan.workload.name, options=plan.workload.options | {option: value})
        plan = _if_valid(plan.model_copy(update={"workload": workload}), plan)
    return plan


def _if_valid(wanted: Plan, fallback: Plan) -> Plan:
    with suppress(UsageError):
        resolve(judged_on_something(wanted))
        return wanted
    return fallback


# The load and the rows that tell the isolation levels of transactional databases apart.

_NOT_TESTED = "not tested"


def with_contention(written: Sequence[Plan], completed: Sequence[Plan], stated: Collection[str]) -> list[Plan]:
    """Makes the transactions conflict if the contenders request different levels. What the user has `written` stays."""
    levels = {requested_by(make("targets", plan.target)) for plan in written} - {None}
    if len(levels) < 2:
        return list(completed)
    is_calm = not any(plan.families for plan in completed)
    return [_contended_plan(*plans, stated, is_calm=is_calm) for plans in zip(written, completed, strict=True)]


def _contended_plan(written: Plan, plan: Plan, stated: Collection[str], *, is_calm: bool) -> Plan:
    """Faults need a longer load, which is affordable only at its usual rate."""
    workload = make("workloads", plan.workload, concurrency=plan.concurrency)
    if workload.model not in TRANSACTIONAL:
        return plan
    load = overload.contended_loads(workload)[0] | (
        {"rate": overload.contended_rate_on(plan.cluster.name)} if is_calm else {}
    )
    options = plan.workload.options | load | written.workload.options
    fields: dict[str, object] = {"workload": PluginSpec(name=plan.workload.name, options=options)}
    times = {"time": overload.TIME_S, "timeout": overload.CONTENDED_TIMEOUT_S} if is_calm else {}
    fields |= {name: seconds for name, seconds in times.items() if name not in stated}
    is_simulated = cluster_class(plan.cluster, make("targets", plan.target)).is_supervised
    if is_simulated and plan.cluster.options.keys().isdisjoint(overload.CONTENDED_LATENCY):
        fields["cluster"] = PluginSpec(
            name=plan.cluster.name, options=plan.cluster.options | overload.CONTENDED_LATENCY
        )
    return plan.model_copy(update=fields)


def isolation_rows(targets: Targets) -> list[list[str]]:
    """Returns rows with a heading and a cell for each target, or none unless a run has checked transactions."""
    readings = [Reading.from_json(column.get("isolation")) for column in targets.values()]
    if not any(reading and (reading.is_tested or reading.anomalies) for reading in readings):
        return []
    columns = [("isolation requested", "isolation not refuted", "anomalies"), *map(_cells, readings)]
    return [list(row) for row in zip(*columns, strict=True)]


def _cells(reading: Reading | None) -> tuple[str, str, str]:
    if reading is None:
        return "none", _NOT_TESTED, _NOT_TESTED
    anomalies = ", ".join(reading.anomalies)
    if not reading.is_tested:
        return level_in_words(reading.requested), _NOT_TESTED, anomalies or _NOT_TESTED
    return (
        level_in_words(reading.requested),
        level_in_words(model_after(reading.refuted) or "none"),
        anomalies or "none",
    )
