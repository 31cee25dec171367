"""The plans of a comparison's runs: the control, one cut of each side, and the extra runs that a label still needs.

By default, a minority of the nodes is in one city and the others in another. The runs of one seed differ only in their
cut. In the simulator, they therefore have the same primary when the cut begins, and one of the cuts hits it.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import cycle, islice, zip_longest
from typing import Any

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.compare.contenders import has_known_timers, judged_on_something, usual_recovery_s
from splitbrain.harness.compare.rules import needs_loss_workload
from splitbrain.harness.contracts.checker import NO_CLAIM
from splitbrain.harness.contracts.nemesis import ONE_PRIMARY
from splitbrain.harness.contracts.system import NodeService, System
from splitbrain.harness.contracts.workload import Workload, effect_in_mix
from splitbrain.harness.history.operation import READ
from splitbrain.harness.impact.isolation import requested_by
from splitbrain.harness.plans import capacity
from splitbrain.harness.plans.experiment import Experiment, resolve
from splitbrain.harness.plans.factories import cluster_class, make, offer_of
from splitbrain.harness.plans.loads import clients_needed, fixed_rate
from splitbrain.harness.plans.nemesis_options import SPARE
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.plans.regions import Region, Regions
from splitbrain.harness.plans.script import FAILOVER, Entry
from splitbrain.harness.running.admission import admit
from splitbrain.harness.search import overload
from splitbrain.harness.verdicts.models import TRANSACTIONAL

TIME_S_MIN = 1.0
"""A shorter load leaves the cut hardly any request."""

WITHOUT_FAULTS = "without faults"

OWN_FAULTS = "the plan's own faults need not cut off the primary"
_SHORT = "no cut lasted long enough for another node to take over"
_SPREAD = "the requests were spread over too many keys to conflict"
"""The reasons why a run can refute a rule, but not confirm it."""

_BRANCH, _HEAD_OFFICE, _ROUND_TRIP = "Hyderabad", "London", "120ms"

_RECOVERIES_PER_CUT = 3
"""The length of a cut in recovery times: one to notice it, one to fail over, and one with two leaders."""

_FORMING_S = 12.0
"""The time that a cluster with unknown timers gets before it must be able to fail over. It may serve earlier."""

_REQUESTS_PER_CUT = 180
"""Enough requests that a new leader serves dozens of writes, even if it takes over only for the last third."""

_NODE_REQUESTS_PER_CUT = 30
"""In a large cluster, a node that is cut off must still get several reads and writes of each key."""

_SESSIONS_PER_NODE = 2
"""With so few clients, each reads a key often enough to see it go back in time. Stand-ins replace those that hang."""

_BRIEF_CUT_S, _BRIEF_CUTS = 0.4, 6
"""Many beginnings of a cut show more stale copies than long cuts do."""

_BRIEF_NODE_RATE, _BRIEF_READS_PER_WRITE = 30, 4
"""A node then reads each key about five times during a brief cut, and has a copy, which every write invalidates."""

_CONTENDED_KEYS = 2
"""The fewest keys on which a store can reorder the writes of different keys, as causal consistency forbids."""

_KEY_OPTIONS = ("keys", "products")
"""The options with which workloads set their number of keys."""

_CAPACITY_SHARE = 0.5
"""The default load uses at most this share of a node's capacity, so that it measures no overload."""

_OF_OWN_FAULTS = ("nemeses", "script", "faults", "branch", "stop_on_violation", "await_recovery", "await_failovers")
"""The fields of the user's plan that describe its own faults."""


@dataclass(frozen=True, slots=True)
class Trial:
    """The plan of one run, and its faults in words. `gap` says why it cannot confirm a rule, if the plan shows that."""

    plan: Plan
    name: str
    gap: str = ""
    cuts_each_node: bool = False


@dataclass(frozen=True, slots=True)
class Entrant:
    """One target under one workload.

    Attributes:
        written: The plan as the user gave it.
        control: The load of the `trials` without faults.
        trials: The runs with faults that every seed has.
        obstacle: The reason why its nodes cannot be cut off from each other, if there is one.
        nodes: The nodes that the cuts of all sides cover.
    """

    written: Plan
    control: Trial
    trials: Sequence[Trial]
    obstacle: str
    nodes: Collection[str]


@dataclass(frozen=True, slots=True)
class _Pace:
    """The time before a cut, its length, and the time after it. `rate` gives it enough requests."""

    before_s: float
    cut_s: float
    after_s: float
    rate: float

    @classmethod
    def of(cls, contenders: Sequence[Experiment]) -> _Pace:
        """Returns the pace that suits the slowest of the contenders."""
        recovery_s = max(map(usual_recovery_s, contenders))
        forming_s = 0 if all(map(has_known_timers, contenders)) else _FORMING_S
        nodes = max(len(contender.system.serving) for contender in contenders)
        cut_s = _RECOVERIES_PER_CUT * recovery_s
        rate = round(max(_REQUESTS_PER_CUT, nodes * _NODE_REQUESTS_PER_CUT) / cut_s, 1)
        return cls(max(recovery_s, forming_s), cut_s, recovery_s, rate)

    def time_s(self, cuts: int = 1) -> float:
        return round(self.before_s + cuts * (self.cut_s + self.after_s), 3)

    def fitted(self, time_s: float) -> _Pace:
        scale = time_s / self.time_s()
        before_s, cut_s, after_s = (round(scale * part_s, 3) for part_s in (self.before_s, self.cut_s, self.after_s))
        return _Pace(before_s, cut_s, after_s, self.rate)


def entrants(written: Sequence[Plan], stated: Collection[str], *, has_own_faults: bool) -> list[Entrant]:
    """Plans the runs of the targets of one workload. `stated` names the fields that the user has set; they are kept."""
    contenders = list(map(_resolved, written))
    obstacles = list(map(obstacle, contenders))
    is_cut = not has_own_faults and not all(obstacles) and written[0].time >= TIME_S_MIN
    plans, pace = list(written), _Pace.of(contenders)
    if is_cut:
        limits = (limit for contender in contenders for limit in capacity.of_nodes(contender.system).values())
        pace = replace(pace, rate=min([pace.rate, *(_CAPACITY_SHARE * limit for limit in limits)]))
        pace = pace.fitted(written[0].time) if "time" in stated else pace
        timeout_s = written[0].timeout if "timeout" in stated else max(map(usual_recovery_s, contenders))
        plans = [_under_load(plan, pace, timeout_s, kept=plan.workload.options) for plan in written]
        plans = [plan if why else _in_two_cities(plan) for plan, why in zip(plans, obstacles, strict=True)]
    plans = _with_contention(written, plans, stated, is_calm=not is_cut and not written[0].families)
    if "concurrency" not in stated:
        plans = _with_spare_clients(plans)
    if is_cut:  # each client owns a name, so the fewest names are known only now
        plans = [_with_options(plan, {"names": plan.concurrency}, kept=plan.workload.options) for plan in plans]
    found = []
    for given, plan, why in zip(written, plans, obstacles, strict=True):
        contender = _resolved(plan)
        own = [Trial(plan, "", OWN_FAULTS)] if plan.families else []
        trials = list(_cuts(contender, pace)) if is_cut and not why else own
        nodes = [node for side in _sides(contender) for node in side]
        found.append(Entrant(given, Trial(_without_faults(plan), WITHOUT_FAULTS), trials, why, nodes))
    return found


def _cuts(contender: Experiment, pace: _Pace) -> Iterator[Trial]:
    """Yields a cut of each side. If the target's timers are unknown, one more holds the primary until a failover."""
    plan, is_timed = contender.plan, has_known_timers(contender)
    is_spread = any(_key_count(contender.workload, option) > _CONTENDED_KEYS for option in _KEY_OPTIONS)
    is_short = pace.cut_s < _Pace.of([contender]).cut_s
    gap = _SPREAD if is_spread else _SHORT if is_short else ""
    regions = {frozenset(nodes): name for name, nodes in contender.layout.regions.items()}
    for place, side in enumerate(_sides(contender)):
        is_city = frozenset(side) in regions and (not place or not regions[frozenset(side)].startswith(_HEAD_OFFICE))
        name = regions[frozenset(side)] if is_city else "+".join(side)
        yield Trial(_cutting(plan, pace, [side]), f"{name} cut off", gap if is_timed else _SHORT)
    if not is_timed:
        yield Trial(_cutting(plan, pace, [ONE_PRIMARY], held=1), "primary cut off until a failover", gap)


def extra_trial(entrant: Entrant, workload: PluginSpec, *, is_led: bool) -> Trial:
    """Returns one run that cuts off the primary if the target `is_led` by a known one, and then each side in turn.

    The cut of a known primary lasts until a failover.
    An unknown primary stays in office until a cut hits it, so this works on every cluster. Whatever the user's plan
    says, few clients contend for few keys, and the cuts are long enough. Raises `UsageError`.
    """
    is_own = workload == entrant.written.workload
    plan = _plain(entrant.written).model_copy(update={"workload": workload})
    if not is_own:
        plan = plan.model_copy(update={"expect": [], "skip": []})
    contender = _resolved(plan)
    pace = _Pace.of([contender])
    plan = _with_few_clients(_in_two_cities(_under_load(plan, pace, usual_recovery_s(contender), kept=())))
    sides = _sides(_resolved(plan)) if is_own or not is_led else []
    victims: Sequence[str | list[str]] = [ONE_PRIMARY, *sides] if is_led else [*sides]
    held = 1 if is_led else 0 if has_known_timers(contender) else len(sides)
    name = "each side cut off in turn" if sides else "primary cut off"
    return Trial(_cutting(plan, pace, victims, held=held, like=entrant.written), name, cuts_each_node=bool(sides))


def brief_trial(entrant: Entrant, *, is_answering: bool) -> Trial:
    """Returns one run of many reads across brief cuts. Some reads are stale, or go back in time, only as a cut begins.

    A target that `is_answering` while it is cut off needs no spare clients.
    """
    contender = _resolved(_plain(entrant.written))
    cut_s = max(_BRIEF_CUT_S, 2 * contender.layout.longest_round_trip_s)  # a write must finish during the cut
    plan, pace = _with_many_reads(contender, cut_s, cut_s)
    plan = _with_few_clients(plan) if is_answering else _with_spare_clients([plan])[0]
    victims = list(islice(cycle(_sides(contender)), _BRIEF_CUTS))
    return Trial(_cutting(plan, pace, victims, like=entrant.written), "brief cuts", _SHORT)


def takeover_trial(entrant: Entrant) -> Trial:
    """Returns one run of many reads across several failovers. A deposed primary may be stale for only a moment."""
    contender = _resolved(_plain(entrant.written))
    cut_s = usual_recovery_s(contender) / 2  # that time allows for several elections
    plan, pace = _with_many_reads(contender, cut_s, cut_s / 2)
    [plan] = _with_spare_clients([plan])
    return Trial(_cutting(plan, pace, [ONE_PRIMARY] * _BRIEF_CUTS, like=entrant.written), "repeated failovers", _SHORT)


def _with_many_reads(contender: Experiment, cut_s: float, after_s: float) -> tuple[Plan, _Pace]:
    pace = _Pace(_Pace.of([contender]).before_s, cut_s, after_s, _BRIEF_NODE_RATE * len(contender.system.serving))
    plan = _under_load(contender.plan, pace, usual_recovery_s(contender), kept=())
    return _with_options(plan, _mix(contender.workload, _BRIEF_READS_PER_WRITE), kept=()), pace


def _plain(plan: Plan) -> Plan:
    """Leaves out the plan's faults, and its capacity: the rate of an extra run is chosen to test the rule."""
    plain = _without_faults(plan).model_copy(update={"extend": 0.0, "value_size": 0})
    return plain.model_copy(update={"capacity": {}}) if capacity.of_nodes(_resolved(plain).system) else plain


def loss_workload(plan: Plan) -> PluginSpec | None:
    """Returns a workload that shows lost writes, if the plan's rule would survive one and the target offers it."""
    is_needed = needs_loss_workload(_resolved(plan).workload)
    return PluginSpec(name="set") if is_needed and offer_of(plan.target).can_run("set") else None


def obstacle(contender: Experiment) -> str:
    """Returns the reason why a contender's nodes cannot be cut off from each other, if there is one."""
    if not contender.load.has_clients:
        return "this load does not send its requests to chosen nodes"
    if len(contender.system.serving) < 2:
        return "a test needs clients on both sides of a partition, and only one node serves clients"
    trial = _cutting(_without_faults(contender.plan), _Pace.of([contender]), _sides(contender), like=contender.plan)
    try:
        admit(resolve(trial.model_copy(update={"expect": [NO_CLAIM]})))
    except UsageError as problem:
        return str(problem)
    return ""


# The sides of a cluster, and their cuts.


def _sides(contender: Experiment) -> list[list[str]]:
    """Divides the nodes into groups that each leave a majority of every role. None spans two regions.

    The smallest region comes first, so that the first cut separates it from the others, if it is a minority.
    """
    system = contender.system
    regions = sorted(contender.layout.regions.values(), key=len) or [system.names]
    sides = []
    for region in regions:
        of_roles = []
        for nodes in _replicated(system):
            size, here = max((len(nodes) - 1) // 2, 1), [node for node in nodes if node in region]
            of_roles.append([here[first : first + size] for first in range(0, len(here), size)])
        sides += [[node for nodes in turn for node in nodes or ()] for turn in zip_longest(*of_roles)]
    return sides + [[node] for node in system.serving if not any(node in side for side in sides)]


def _replicated(system: System) -> list[list[str]]:
    """Returns the nodes of each role that has several. If each node has its own role, they count as one."""
    roles = list(system.roles.values())
    return [nodes for nodes in roles if len(nodes) > 1] or [[nodes[0] for nodes in roles]]


def _in_two_cities(plan: Plan) -> Plan:
    """Puts the first side in the branch, unless the plan has regions or its cluster cannot delay packets.

    A program's client may connect to any node that its region can reach. Each of its further sides is therefore a
    region of the head office, so that a cut of that side cuts off its clients too.
    """
    if plan.regions:
        return plan
    contender = _resolved(plan)
    branch, *others = _sides(contender)
    apart = [] if isinstance(contender.target.service, NodeService) else others[1:]
    placed = {node for side in (branch, *apart) for node in side}
    offices = [[node for node in contender.system.names if node not in placed], *apart]
    regions: Regions = {_BRANCH: Region.model_validate({"nodes": branch})}
    for number, nodes in enumerate(offices, start=1):
        round_trips = {name: _ROUND_TRIP if name == _BRANCH else "0ms" for name in regions}
        name = _HEAD_OFFICE if number == 1 else f"{_HEAD_OFFICE}-{number}"
        regions[name] = Region.model_validate({"nodes": nodes, "round_trip": round_trips})
    in_cities = plan.model_copy(update={"regions": regions})
    with suppress(UsageError):
        admit(_resolved(in_cities))
        return in_cities
    return plan


def _cutting(
    plan: Plan, pace: _Pace, victims: Sequence[str | list[str]], *, held: int = 0, like: Plan | None = None
) -> Plan:
    """Cuts off one victim after the other. The first `held` cuts wait for a failover.

    They spare every node that a fault of the plan `like` spares.
    """
    script = [
        Entry.of(
            "partition",
            {"targets": victim, **_spared(like or plan)},
            at_s=pace.time_s(earlier),
            lasts_s=round(pace.cut_s, 3),
            until=FAILOVER if earlier < held else None,
        )
        for earlier, victim in enumerate(victims)
    ]
    return plan.model_copy(update={"script": script, "time": pace.time_s(len(victims))})


def _spared(plan: Plan) -> dict[str, list[str]]:
    names = []
    for options in [nemesis.options for nemesis in plan.nemeses] + [entry.options for entry in plan.script]:
        spared = options.get(SPARE) or []
        names += spared if isinstance(spared, list) else [spared]
    return {SPARE: names} if names else {}


def _without_faults(plan: Plan) -> Plan:
    return plan.model_copy(update={name: Plan.model_fields[name].default for name in _OF_OWN_FAULTS})


# The load, which is the same for all contenders.


def _under_load(plan: Plan, pace: _Pace, timeout_s: float, *, kept: Collection[str]) -> Plan:
    """Gives a plan the time of one cut, and a load on few keys. The workload's options in `kept` stay as they are."""
    options = {"rate": pace.rate, **dict.fromkeys(_KEY_OPTIONS, _CONTENDED_KEYS)}
    plan = plan.model_copy(update={"time": pace.time_s(), "timeout": timeout_s})
    return _with_options(plan, {**options, **_even_mix(_resolved(plan).workload)}, kept)


def _with_options(plan: Plan, options: Mapping[str, Any], kept: Collection[str]) -> Plan:
    """Sets those options of the workload that it and the target accept."""
    for option, value in options.items():
        workload = PluginSpec(name=plan.workload.name, options=plan.workload.options | {option: value})
        plan = plan if option in kept else _if_valid(plan.model_copy(update={"workload": workload}), plan)
    return plan


def _even_mix(workload: Workload) -> Mapping[str, Any]:
    """Returns the option for as many reads as writes, if the workload has no reads or mostly reads."""
    mix = workload.mix or {}
    reads = sum(weight for f, weight in mix.items() if effect_in_mix(workload, f) is READ)
    return {} if 0 < reads <= sum(mix.values()) / 2 else _mix(workload, 1)


def _mix(workload: Workload, reads_per_write: int) -> Mapping[str, Any]:
    """Returns the option for another share of reads, if the workload has both reads and writes."""
    mix = workload.mix or {}
    read = next((f for f in mix if effect_in_mix(workload, f) is READ), None)
    writes = {f: weight for f, weight in mix.items() if f != read}
    if read is None or not writes:
        return {}
    writes = {f: weight for f, weight in writes.items() if weight} or {next(iter(writes)): 1}
    return {"mix": {read: reads_per_write * sum(writes.values()), **writes}}


def _key_count(workload: object, option: str) -> int:
    count = getattr(workload, option, None)
    return count if isinstance(count, int) else 0


def _with_few_clients(plan: Plan) -> Plan:
    few = {"arrivals": "sustained", "concurrency": _SESSIONS_PER_NODE * len(_resolved(plan).system.serving)}
    return _if_valid(plan.model_copy(update=few), plan)


def _with_spare_clients(plans: Sequence[Plan]) -> list[Plan]:
    """Gives the plans so many clients that requests which hang do not keep another from being sent.

    Only the clients of simulated Python stores cost nothing while they wait; real servers limit their connections.
    """
    contenders = list(map(_resolved, plans))
    are_free = all(one.plan.cluster.name == "sim" and not one.cluster_class.is_supervised for one in contenders)

    def with_clients(plan: Plan, contender: Experiment) -> Plan:
        rate, nodes = fixed_rate(plan, contender.workload), len(contender.system.serving)
        if rate is None:
            return plan
        fewest = plan.model_copy(update={"concurrency": nodes})
        clients = clients_needed(fewest, rate, contender.layout, nodes, are_free=are_free)
        return _if_valid(plan.model_copy(update={"concurrency": clients}), plan)

    return list(map(with_clients, plans, contenders, strict=True))


def _resolved(plan: Plan) -> Experiment:
    return replace(resolve(judged_on_something(plan)), plan=plan)


def _if_valid(wanted: Plan, fallback: Plan) -> Plan:
    with suppress(UsageError):
        _resolved(wanted)
        return wanted
    return fallback


# The load that tells the isolation levels of transactional databases apart.


def _with_contention(
    written: Sequence[Plan], completed: Sequence[Plan], stated: Collection[str], *, is_calm: bool
) -> list[Plan]:
    """Makes the transactions conflict if the contenders request different levels. What the user has `written` stays."""
    levels = {requested_by(make("targets", plan.target)) for plan in written} - {None}
    if len(levels) < 2:
        return list(completed)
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
