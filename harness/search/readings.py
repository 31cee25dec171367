# mypy: disallow-any-explicit
"""The raw readings of a measuring run, and the profile that follows from the readings of several runs."""

from collections import Counter, defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import compress, dropwhile
from typing import Literal

from splitbrain.harness.basics.units import format_duration
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.clusters.sim.cluster import SimCluster
from splitbrain.harness.contracts.abilities import Dependency
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.nemesis import is_led
from splitbrain.harness.contracts.system import System
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.run_files import LinkDocument, MeasuringReport
from splitbrain.harness.history.answers import Answers, client_answers
from splitbrain.harness.history.events import PROBING, command_requests
from splitbrain.harness.history.faults import Effect, FaultSpan, family_of, fault_spans, phase_marks
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import WRITE, Type
from splitbrain.harness.impact.overload import Interval, Traffic
from splitbrain.harness.plans.experiment import Experiment
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.search.costs import (
    PERIOD_NS,
    PROGRAMS,
    PYTHON,
    Activity,
    Costs,
    Spent,
    Timing,
    corrected,
    costs_of,
    spent_by,
    timing_of,
)
from splitbrain.harness.search.profile import (
    Profile,
    RoleDependency,
    admitted_per_node,
    drain_rate,
    served_rate,
    services_of,
)
from splitbrain.harness.verdicts.failovers import Ending, Wait, failovers, waits

_TIMEOUT_S_MIN, _TIMEOUT_S_MAX = 0.05, 3600
"""The range of plausible timeouts. Shorter waits are polls."""

_POLL_S_MAX = 0.25
"""A shorter wait is probably one turn of a loop, unless a caller was seen to give up after it."""

_OUTLASTED = 1.5
"""A wait was only a poll if a call lasted this many times as long."""

_RECURRENCES = 3
"""The number of times that a timer must occur to count as fixed. Random timers never recur."""

_USUAL_ROUND_TRIP_S = 0.0022
"""The mean round trip of the simulator's default network, which measuring runs use."""

_OUTAGE_S_MIN = 0.5
"""Writes that resume sooner may merely have met a conflict, so they are no sign of a primary."""

_HANDSHAKE_NS = 250_000_000
"""The beginning of a load, whose requests may still belong to the start. A replica subscribes just after its setup."""

_LATENCIES_MIN = 10
"""The number of operations from which a latency is derived. Fewer may all be reads."""

_TIMERS_MAX = 4
_ITEMS_MAX = 200

_PERIODS_MAX = 3000
"""The number of periods in which the work of a Python store is counted. They outlast any measuring run."""


@dataclass(frozen=True, slots=True)
class Readings:
    """What one run showed. `links` and `disks` have the form of the supervisor's report, and are None if unknown."""

    system: System
    is_flawless: bool
    wall_s: float
    links: Sequence[LinkDocument] | None = None
    disks: Mapping[str, Mapping[str, int]] | None = None
    timers_s: Mapping[float, int] = field(default_factory=dict)
    durations_s: Mapping[str, float] = field(default_factory=dict)
    """Values for the fields of `Profile` that have the same names."""
    spent: Spent | None = None
    commands: Sequence[str] = ()
    has_clients: bool = True
    knows_primary: bool = False
    failover_wait: Wait | None = None
    busy_links: Collection[Dependency] = ()
    """The links, also of clients, that carried requests under the load and before any fault. Empty if unknown."""
    reads_wall_clock: bool = True
    has_cached_disks: bool = False
    can_reuse_disks: bool = False
    """Whether a trial has shown that other runs can do without this run's first start (see `measuring`)."""
    timed: Timing = field(default_factory=Timing)
    admitted_clients: int | None = None
    served_rate: float = 0
    drain_rate: float = 0
    with_workers: Collection[str] = ()


class Instruments:
    """An observer (`harness.batch.judged_run.Observer`) that takes the readings of one run."""

    def __init__(self, experiment: Experiment) -> None:
        self.experiment = replace(experiment, inspect=self._inspect, cluster=self._counted_cluster)
        self._make_cluster = experiment.cluster
        self._events: Sequence[int] = ()
        self._links: list[LinkDocument] | None = None
        self._timers_s: Mapping[float, int] = {}
        self._reads_wall_clock = True

    def _counted_cluster(self, run_id: str) -> Cluster:
        cluster = self._make_cluster(run_id)
        if isinstance(cluster, SimCluster):
            self._events = cluster.count_activity(PERIOD_NS, _PERIODS_MAX)
        return cluster

    async def _inspect(self, cluster: Cluster) -> None:
        network = cluster.network
        if network:
            self._links = [{"caller": caller, "callee": callee} for caller, callee in await network.dependencies()]
        self._timers_s = getattr(cluster, "timers_s", {})
        # The runtime of a real program reads the wall clock for its logs, whether or not the program depends on it.
        self._reads_wall_clock = not isinstance(cluster, SimCluster) or cluster.is_wall_clock_read

    def seen(self, outcome: Outcome) -> Readings | None:
        """Returns the readings, or None if the run recorded nothing."""
        if outcome.history is None or not len(outcome.history):
            return None
        file = outcome.folder.simulation
        report: MeasuringReport = reading.read(MeasuringReport, file) if file.exists() else {}
        return Readings(
            _without_commands(self.experiment.system),
            outcome.verdict is Verdict.PASS and _is_all_served(outcome.history),
            outcome.stats.get("wall_s", 0.0),
            report.get("dependencies", self._links),
            report.get("disks") or None,
            dict(self._timers_s),
            _durations_s(self.experiment, outcome.history) | _start_s(outcome),
            self._spent(outcome, outcome.history, report.get("activity")),
            list(self.experiment.target.operator_commands),
            self.experiment.load.has_clients,
            failovers(outcome.history) is not None,
            next(iter(waits(outcome.history)), None),
            _busy_links(outcome, outcome.history, report),
            self._reads_wall_clock,
            has_cached_disks=report.get("has_cached_disks", False),
            timed=_timed(outcome, outcome.history, report),
            admitted_clients=_admitted_clients(self.experiment, outcome.history),
            served_rate=served_rate(outcome.history) if self.experiment.load.has_clients else 0,
            drain_rate=drain_rate(outcome.history),
            with_workers=report.get("with_workers", ()),
        )

    def _spent(self, outcome: Outcome, history: History, calls: Sequence[int] | None) -> Spent | None:
        """Returns the costs of the run's phases, or None if no simulator counted its work."""
        epoch = outcome.folder.epoch()
        if epoch is None or not (calls or self._events):
            return None
        counts, prices = (calls, PROGRAMS) if calls else (self._events, PYTHON)
        activity = Activity(counts, prices, epoch.cluster_ns)
        return spent_by(self.experiment.plan, len(self.experiment.system.nodes), history, activity)


def _timed(outcome: Outcome, history: History, report: MeasuringReport) -> Timing:
    epoch = outcome.folder.epoch()
    if epoch is None or "cpu_samples" not in report:
        return Timing()
    return timing_of(history, [(int(ns) - epoch.cluster_ns, cpu_s) for ns, cpu_s in report["cpu_samples"]])


def _admitted_clients(experiment: Experiment, history: History) -> int | None:
    """Returns the limit that a run without faults has met. A fault shuts clients out too."""
    if experiment.nemeses or not experiment.load.has_clients:
        return None
    return admitted_per_node(history, experiment.plan.concurrency // len(experiment.system.serving))


def _without_commands(system: System) -> System:
    """Returns a system that a worker can send back. Commands refer to their target, which may not be picklable."""
    return replace(system, nodes=tuple(replace(node, health=None) for node in system.nodes), setup=())


def _is_all_served(history: History) -> bool:
    """Returns whether no operation is indeterminate, and each kind of operation was served."""
    answers = client_answers(history)
    return Type.INFO not in answers.outcome and len(set(compress(answers.f, answers.served))) == len(answers.fs)


def _busy_links(outcome: Outcome, history: History, report: MeasuringReport) -> list[Dependency]:
    """Returns the links with requests between the start of the load and the first fault, which causes reconnections."""
    traffic, epoch = Traffic.parsed(report.get("traffic", {})), outcome.folder.epoch()
    load = phase_marks(history).get("load")
    if traffic is None or epoch is None or load is None:
        return []
    traffic = traffic.model_copy(update={"origin_ns": traffic.origin_ns - epoch.utc_ns})
    end_ns = min((fault.injected_at_ns for fault in fault_spans(history)), default=history[len(history) - 1].time)
    undisturbed = Interval(max(load.time, _end_of_probes_ns(history)) + _HANDSHAKE_NS, end_ns)
    return [(calls.caller, calls.callee) for calls in traffic.dependencies if traffic.rate(calls.sent, undisturbed)]


def _end_of_probes_ns(history: History) -> int:
    """Returns when the load follows the probes, or 0 without probes. They meet work that a node does only once."""
    events = zip(history.column("process"), history.column("time"), strict=True)
    from_first_probe = dropwhile(lambda event: event[0] not in PROBING, events)
    return next((time_ns for process, time_ns in from_first_probe if process >= 0 and process not in PROBING), 0)


def _start_s(outcome: Outcome) -> dict[str, float]:
    """Returns the duration of the first start in a simulation, whose clock begins at 0."""
    epoch = outcome.folder.epoch()
    return {"start_s": epoch.cluster_ns / 1e9} if epoch and outcome.experiment.plan.cluster.name == "sim" else {}


def _durations_s(experiment: Experiment, history: History) -> dict[str, float]:
    if experiment.plan.failover_waits:
        return {}
    faults = [span for span in fault_spans(history) if span.applied]
    crashes = [span for span in faults if span.has(Effect.RESTARTS)]
    if not experiment.load.has_clients:
        found = _durations_of_commands(experiment, history, crashes)
    else:
        answers = client_answers(history)
        first_fault_ns = min((span.injected_at_ns for span in faults), default=history[len(history) - 1].time)
        found = {"latency_s": _latency_ns(answers, first_fault_ns), "restart_s": _restarts_ns(answers, crashes)}
    return {name: max(times_ns) / 1e9 for name, times_ns in found.items() if times_ns}


def _durations_of_commands(
    experiment: Experiment, history: History, crashes: Sequence[FaultSpan]
) -> dict[str, list[int]]:
    """Returns the times for which restarted nodes did not serve, and the length of a load that ended by itself."""
    served_ns = sorted(time_ns for time_ns, _, served in command_requests(history) if served)
    restarts_ns = []
    for crash in crashes:
        if crash.healed_at_ns:
            serves_ns = next((time_ns for time_ns in served_ns if time_ns >= crash.healed_at_ns), crash.healed_at_ns)
            restarts_ns.append(serves_ns - crash.end_ns)
    marks = phase_marks(history)
    if "heal" not in marks:
        return {"restart_s": restarts_ns}
    load_ns = marks["heal"].time - marks["load"].time
    has_ended_early = load_ns < (experiment.plan.time - 1) * 1e9
    return {"restart_s": restarts_ns, "load_s": [load_ns] if has_ended_early else []}


def _latency_ns(answers: Answers, until_ns: int) -> list[int]:
    """Returns the 95th percentile of the operations that were served before a time, unless they are too few."""
    served = (row for row in compress(range(len(answers)), answers.served) if answers.completed_ns[row] <= until_ns)
    latencies_ns = sorted(answers.completed_ns[row] - answers.invoked_ns[row] for row in served)
    return [latencies_ns[len(latencies_ns) * 95 // 100]] if len(latencies_ns) >= _LATENCIES_MIN else []


def _restarts_ns(answers: Answers, crashes: Sequence[FaultSpan]) -> list[int]:
    """Returns the time from each restart to the next successful write."""
    # The other nodes serve while a leader restarts, so the next write says nothing about that restart.
    restarts = (crash for crash in crashes if not is_led(crash.draw))
    writes_ns = ((crash.end_ns, _first_write_ns(answers, crash.end_ns)) for crash in restarts)
    return [written_ns - since_ns for since_ns, written_ns in writes_ns if written_ns is not None]


def _first_write_ns(answers: Answers, since_ns: int) -> int | None:
    """Returns the earliest completion of a successful write that began at `since_ns` or later."""
    writes = (row for row in answers.between(since_ns, None) if answers.effect[row] is WRITE)
    return min((answers.completed_ns[row] for row in writes if answers.outcome[row] == Type.OK), default=None)


def _failover(readings: Sequence[Readings], called_member: str) -> dict[str, object]:
    """Returns the fields of the profile that describe the failover."""
    run = next((run for run in readings if run.failover_wait), None)
    if run is None or (wait := run.failover_wait) is None:
        return {}
    is_brief = wait.ending is Ending.RESUMED and wait.seconds < _OUTAGE_S_MIN
    ending = Ending.SERVED if is_brief else wait.ending
    fault, time = family_of(wait.fault), format_duration(_rounded(wait.seconds))
    remedy = "if an operator promotes a standby, name that command with `promote`"
    if ending is Ending.TIME_UP:
        subject = "the primary never changed" if run.knows_primary else "no other node served writes"
        sentence = f"{subject} during a {fault} of {time}, so no failover was tested; {wait.problem[:500] or remedy}"
        return {"failover_ending": ending, "no_failover": sentence}
    if ending is Ending.SERVED and called_member:
        sentence = f"writes were still served during a {fault} of {called_member}, so no failover was tested"
        return {"failover_s": _rounded(wait.seconds), "failover_ending": ending, "no_failover": sentence}
    unconfirmed = f"writes resumed {time} after a {fault}, but the target reports no primary that could confirm one"
    unseen = f"no failover was seen: {unconfirmed}; set or correct `leader`"
    return {
        "failover_s": _rounded(wait.seconds),
        "failover_ending": ending,
        "no_failover": unseen if ending is Ending.RESUMED else "",
    }


def profile_of(readings: Sequence[Readings], first_seed: int) -> Profile:
    """Combines the readings of a target's measuring runs. The first run must begin with a plain load."""
    if not readings:
        return Profile(first_seed=first_seed)
    system = readings[0].system
    role = {node.name: node.role for node in system.nodes if not node.one_shot}
    links: dict[tuple[str, str], list[LinkDocument]] = defaultdict(list)
    for link in (link for one in readings for link in one.links or ()):
        if link["caller"] in role and link["callee"] in role:
            links[role[link["caller"]], role[link["callee"]]].append(link)
    groups = _groups(system, links) if readings[0].links is not None else None
    group_of = {member: group for group in groups or () for member in group}
    called_member = _called_member(readings[0], group_of)
    busy_links = {link for one in readings for link in one.busy_links}
    dependencies = [_dependency(*pair, links[pair], busy_links) for pair in sorted(links)]
    between_peers = [one for one in dependencies if one.callee in group_of.get(one.caller, ())]
    spared = {node.role for node in system.nodes if node.is_spared("partition")}
    timers: Counter[float] = sum((Counter(one.timers_s) for one in readings), Counter())
    fixed_s = {_rounded(s) for s, count in timers.items() if count >= _RECURRENCES and _is_plausible(s)}
    fixed_s |= {one.timeout_s for one in between_peers if one.timeout_s}
    names = {name for one in readings for name in one.durations_s}
    durations_s = {name: _rounded(max(one.durations_s.get(name, 0) for one in readings)) for name in names}
    if latencies_s := [run.durations_s["latency_s"] for run in readings if "latency_s" in run.durations_s]:
        durations_s["latency_s"] = _rounded(min(latencies_s))  # under contention, operations mostly wait for each other
    if "load_s" in readings[0].durations_s:
        durations_s["load_s"] = _rounded(readings[0].durations_s["load_s"])  # faults may hold a command up

    rates = [run.served_rate for run in readings] + [1 / latency_s for latency_s in latencies_s if latency_s]

    def roles_that(event: str) -> list[str]:
        disks = [(node, counts) for one in readings for node, counts in (one.disks or {}).items()]
        return sorted({role[node] for node, counts in disks if node in role and counts[event]})

    outer = [one for one in dependencies if one not in between_peers and one.caller not in spared]
    return Profile.model_validate(
        {
            **durations_s,
            **_failover(readings, called_member),
            "first_seed": first_seed,
            "services": services_of(system, has_clients=any(run.has_clients for run in readings))[:_ITEMS_MAX],
            "commands": readings[0].commands[:_ITEMS_MAX],
            "dependencies": outer[:_ITEMS_MAX],
            "called": sorted({callee for _, callee in links})[:_ITEMS_MAX],
            "start_calls": _start_calls(readings[0], group_of),
            "reusing_nodes": len(system.nodes) if readings[0].can_reuse_disks else 0,
            "groups": groups,
            "syncing": roles_that("syncs") if readings[0].disks else None,
            "renaming": roles_that("renames"),
            "writing": roles_that("changes"),
            "called_member": called_member,
            "with_workers": sorted({role[node] for run in readings for node in run.with_workers if node in role}),
            "reads_wall_clock": any(run.reads_wall_clock for run in readings),
            "timers_s": sorted(fixed_s)[-_TIMERS_MAX:],
            "run_cost_s": _rounded(readings[0].wall_s),
            "admitted_clients": min(filter(None, (run.admitted_clients for run in readings)), default=None),
            "served_rate": _highest(rates),
            "drain_rate": _highest([run.drain_rate for run in readings]),
            "costs": _costs(readings),
        }
    )


def _highest(rates: Sequence[float]) -> float | None:
    return float(f"{max(rates):.2g}") or None


def _costs(readings: Sequence[Readings]) -> Costs | None:
    counted = costs_of([run.spent for run in readings if run.spent])
    return counted and corrected(counted, [run.timed for run in readings])


def _start_calls(run: Readings, grouped: Collection[str]) -> int:
    """Returns an upper bound on the calls that a node makes in a row while it starts, as in a schema migration.

    The count includes the short load, so it is limited to the calls that fit into the start. The members of a group
    are left out: they call each other all the time, without waiting.
    """
    starting = {node.name for node in run.system.nodes if node.role not in grouped}
    calls: Counter[str] = Counter()
    for link in run.links or ():
        if link["caller"] in starting:
            calls[link["caller"]] += link.get("calls", 0)
    return min(max(calls.values(), default=0), round(run.durations_s.get("start_s", 0) / _USUAL_ROUND_TRIP_S))


def _called_member(run: Readings, grouped: Collection[str]) -> str:
    """Returns the member of a group that gets the most calls from outside any group. It takes the writes.

    Returns "" if the clients call a group themselves, or if the target reports its primary.
    """
    members = {node.name for node in run.system.nodes if node.role in grouped}
    if run.knows_primary or not members.isdisjoint(run.system.serving):
        return ""
    calls: Counter[str] = Counter()
    for link in run.links or ():
        if link["callee"] in members and link["caller"] not in members:
            calls[link["callee"]] += link.get("calls", 0)
    return max(+calls, key=calls.__getitem__, default="")


def _groups(system: System, links: Collection[tuple[str, str]]) -> list[tuple[str, ...]]:
    """Returns the replicated groups: roles whose nodes call their peers, and roles of one image that call each other.

    The only role of a system counts even without calls, because its nodes may use datagrams or standard input.
    """
    if len(system.roles) == 1:
        return [(role,) for role, nodes in system.roles.items() if len(nodes) > 1]
    image = {node.role: node.container.image if node.container else node.role for node in system.nodes}
    groups: dict[str, set[str]] = defaultdict(set)
    for caller, callee in links:
        if image[caller] == image[callee] and (callee, caller) in links:
            groups[image[caller]] |= {caller, callee}
    return sorted(tuple(sorted(group)) for group in groups.values())


def _dependency(
    caller: str, callee: str, links: Sequence[LinkDocument], busy_links: Collection[Dependency]
) -> RoleDependency:
    """Estimates a timeout from the best evidence: when callers gave up, how long they meant to wait, or their loops.

    An event loop waits only for its nearest timer, so its longest wait is only a guess: the timer may concern
    anything else.
    """

    def counted(name: Literal["timeouts_ms", "loop_timeouts_ms", "gave_up_ms"]) -> Counter[float]:
        counts: Counter[float] = Counter()
        for ms, count in (pair for link in links for pair in link.get(name, ())):
            counts[ms / 1000] += count
        return Counter({seconds: count for seconds, count in counts.items() if _is_plausible(seconds)})

    longest_s = max(link.get("longest_ms", 0) for link in links) / 1000
    usual = [seconds for seconds, _ in counted("timeouts_ms").most_common(1)]
    waits_s = [seconds for seconds in usual or counted("loop_timeouts_ms") if longest_s < _OUTLASTED * seconds]
    gave_up_s = [seconds for seconds, _ in counted("gave_up_ms").most_common(1)]
    is_deliberate = bool(usual) and usual[0] > _POLL_S_MAX
    is_busy = any((link["caller"], link["callee"]) in busy_links for link in links)
    return RoleDependency(
        caller=caller,
        callee=callee,
        timeout_s=max(gave_up_s or waits_s, default=None),
        is_unbounded=any(link.get("unbounded") for link in links),
        is_guess=bool(waits_s) and not (gave_up_s or is_deliberate),
        calls=sum(link.get("calls", 0) for link in links),
        is_quiet=bool(busy_links) and not is_busy,
    )


def _is_plausible(timeout_s: float) -> bool:
    return _TIMEOUT_S_MIN <= timeout_s <= _TIMEOUT_S_MAX


def _rounded(seconds: float) -> float:
    """Rounds to two significant digits, and to at least 1 ms."""
    return max(float(f"{seconds:.2g}"), 0.001)
