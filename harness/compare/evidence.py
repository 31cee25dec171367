"""Reads from a run's history what the clients of each side saw, and what its faults put to the test."""

import math
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import islice

from splitbrain.harness.basics.units import quantile
from splitbrain.harness.contracts.nemesis import PRIMARIES
from splitbrain.harness.contracts.system import Layout
from splitbrain.harness.documents.comparison import (
    Lane,
    Percentiles,
    Picture,
    PictureSide,
    RegionFigures,
    Served,
    Share,
)
from splitbrain.harness.history.answers import NO_NODE, client_answers
from splitbrain.harness.history.events import PROBING, markers
from splitbrain.harness.history.faults import Effect, FaultSpan, Status, fault_spans, load_end_ns
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import READ, WITH_STEPS, WRITE, Type
from splitbrain.harness.plans.experiment import Experiment
from splitbrain.harness.verdicts import attempts, judge
from splitbrain.harness.verdicts.attempts import TXN, effect_of_kind, subject_in
from splitbrain.harness.verdicts.failovers import PRIMARY, failovers
from splitbrain.harness.verdicts.partition_sides import Side, regime_at, regimes
from splitbrain.harness.verdicts.rule import Planned

# What the clients of each region and side saw: latency without faults, and the share served during faults.

ASKED_MIN = 10
"""The fewest requests that show a failure to serve. Fewer may all have met one election or one conflict."""

_STRANDED_MIN = 5
"""The refusals of one key that no election explains if other keys work. A cut has only about nine for each DNS name."""

SERVED, TURNED_AWAY = "served", "turned away"
"""The lanes that every picture has."""


def load_span_ns(history: History) -> tuple[int, int]:
    """Returns the beginning and the end of the load. Probes may precede it, until the system works."""
    events = zip(history.column("time"), history.column("process"), strict=True)
    return next((time for time, process in events if process >= 0 and process not in PROBING), 0), load_end_ns(history)


class Requests:
    """The requests of a run's load. With fixed arrivals, each stands for the same amount of time.

    A request is *calm* if it was sent before the first fault. In a control run, all are.
    """

    def __init__(self, history: History) -> None:
        self._history = history
        self._answers = client_answers(history)
        self._faults = [fault for fault in fault_spans(history) if fault.status is not Status.SKIPPED]
        self._start_ns, self._end_ns = load_span_ns(history)
        self._first_fault_ns = min((fault.injected_at_ns for fault in self._faults), default=math.inf)
        self._calm = self._answers.between(self._start_ns, int(min(self._first_fault_ns, self._end_ns)))

    @cached_property
    def _calm_latencies_ns(self) -> dict[int, int]:
        """The latency of each calm request that succeeded before the first fault."""
        answers = self._answers
        return {
            row: answers.completed_ns[row] - answers.invoked_ns[row]
            for row in self._calm
            if answers.outcome[row] == Type.OK and answers.completed_ns[row] <= self._first_fault_ns
        }

    def calm_latency(self) -> dict[str, float | None]:
        """Returns the percentiles of all operations that succeeded without a fault, whatever their kind."""
        if not self._calm_latencies_ns:
            return {"p50": None, "p99": None}
        percentiles = _percentiles(sorted(self._calm_latencies_ns.values()))
        return {"p50": percentiles["p50"], "p99": percentiles["p99"]}

    def latencies(self, nodes: Collection[str] | None = None) -> dict[str, Percentiles]:
        """Returns the latencies of the operations that succeeded without a fault, on the given nodes or on all."""
        latencies_ns = self._calm_latencies_ns
        taken_ns = defaultdict(list)
        for row in latencies_ns if nodes is None else self._on(nodes, latencies_ns):
            taken_ns[self._name(row)].append(latencies_ns[row])
        return {f: _percentiles(sorted(taken_ns[f])) for f in sorted(taken_ns, key=operation_order)}

    def served(self) -> dict[str, Served]:
        """Returns the field `served` of a target's figures, which counts the requests of all clients."""
        during_faults = self.outcomes([fault for fault in self._faults if fault.applied])
        return {"calm": self._served_when_calm(self._calm), "during_faults": self._counted(during_faults)}

    def never_served(self) -> list[str]:
        """Returns the kinds of operation of which none was served, although enough were sent without a fault."""
        answers = self._answers
        load = answers.between(self._start_ns, self._end_ns)
        counts = self._counted({row: bool(answers.served[row]) for row in load})
        calm = self._served_when_calm(self._calm)["by_f"]
        return [f for f, of_f in calm.items() if of_f["asked"] >= ASKED_MIN and not counts["by_f"][f]["served"]]

    def by_region(self, layout: Layout) -> dict[str, RegionFigures]:
        """Returns the field `regions` of a target's figures."""
        everyone = {node for nodes in layout.regions.values() for node in nodes}
        applied = [fault for fault in self._faults if fault.applied]
        return {
            region: {
                "nodes": list(nodes),
                "round_trip_ms": {
                    other: round(seconds * 1000, 3)
                    for (origin, other), seconds in layout.round_trips_s.items()
                    if origin == region
                },
                "latency_ms": self.latencies(nodes),
                "calm": self._served_when_calm(self._on(nodes, self._calm)),
                "during_faults": self._served(nodes, applied),
                "cut_off": self._served(nodes, [fault for fault in applied if _cuts_off(fault, nodes, everyone)]),
            }
            for region, nodes in layout.regions.items()
        }

    def on_side(self, side: str, nodes: Sequence[str]) -> Served:
        """Counts the requests on the majority or minority side of the partitions. `nodes` is the whole cluster."""
        return self._counted(self._outcomes_on(side, nodes))

    def kinds_on_side(self, side: str, nodes: Sequence[str], *, has_flows: bool) -> dict[str, Share]:
        """Counts the same requests by kind. Unlike `by_f`, it separates flows, and transactions that only read."""
        by_kind = defaultdict(list)
        for row, was_served in self._outcomes_on(side, nodes).items():
            by_kind[self._kind(row, has_flows=has_flows)].append(was_served)
        return {kind: _share(by_kind[kind]) for kind in sorted(by_kind, key=operation_order)}

    def stranded_keys(self, nodes: Sequence[str]) -> int:
        """Counts the keys of which the majority served no write during the partitions, while it served other writes."""
        outcomes = self._outcomes_on(Side.MAJORITY, nodes)
        writes = [row for row in outcomes if is_write(self._kind(row, has_flows=False))]
        served = [row for row in writes if outcomes[row]]
        asked = Counter(self._answers.key[row] for row in writes if served and row > served[0])
        working = {self._answers.key[row] for row in served}
        return sum(count >= _STRANDED_MIN for key, count in asked.items() if key not in working)

    def _kind(self, row: int, *, has_flows: bool) -> str:
        answers = self._answers
        kind, _ = subject_in(self._history, row)
        if has_flows and answers.key[row] >= 0:
            flow, _, _ = answers.keys[answers.key[row]].partition("/")
            return f"{flow}/{kind}"
        return kind

    def _name(self, row: int) -> str:
        """Returns the kind of a request, except that all transactions have one name."""
        f = self._answers.fs[self._answers.f[row]]
        return f if f == TXN else subject_in(self._history, row)[0]

    def _outcomes_on(self, side: str, nodes: Sequence[str]) -> dict[int, bool]:
        answers, timeline = self._answers, regimes(self._faults, nodes)

        def is_on_side(row: int) -> bool:
            sides = regime_at(timeline, answers.invoked_ns[row]).sides
            return answers.node[row] != NO_NODE and sides.get(answers.nodes[answers.node[row]]) == side

        served = self.outcomes([fault for fault in self._faults if fault.applied and fault.has(Effect.CUTS)])
        return {row: was_served for row, was_served in served.items() if is_on_side(row)}

    def _served_when_calm(self, rows: Iterable[int]) -> Served:
        return self._counted({row: bool(self._answers.served[row]) for row in rows})

    def _served(self, nodes: Collection[str], faults: Sequence[FaultSpan]) -> Served:
        served = self.outcomes(faults)
        return self._counted({row: served[row] for row in self._on(nodes, served)})

    def outcomes(self, faults: Sequence[FaultSpan]) -> dict[int, bool]:
        """Returns whether each request that was sent during one of the faults was served before that fault ended.

        The last moments of a fault are left out, because even a request that is being served cannot finish in them.
        """
        answers = self._answers
        served: dict[int, bool] = {}
        for fault in faults:
            end_ns = min(fault.end_ns, self._end_ns)
            rows = answers.between(fault.start_ns, end_ns)
            in_time = {row for row in rows if answers.served[row] and answers.completed_ns[row] <= end_ns}
            margin_ns = min(max(self._calm_wait_ns, self._wait_ns(in_time)), (end_ns - fault.start_ns) // 2)
            for row in answers.between(fault.start_ns, end_ns - margin_ns):
                served[row] = served.get(row, False) or row in in_time
        return served

    @cached_property
    def _calm_wait_ns(self) -> int:
        return self._wait_ns(row for row in self._calm if self._answers.served[row])

    def _wait_ns(self, rows: Iterable[int]) -> int:
        """Returns the time within which nearly all the given requests were answered."""
        waits = sorted(self._answers.completed_ns[row] - self._answers.invoked_ns[row] for row in rows)
        return round(_percentiles(waits)["p99"] * 1e6) if waits else 0

    def _counted(self, served: Mapping[int, bool]) -> Served:
        by_f = defaultdict(list)
        for row, was_served in served.items():
            by_f[self._name(row)].append(was_served)
        return with_total({f: _share(by_f[f]) for f in sorted(by_f, key=operation_order)})

    def _on(self, nodes: Collection[str], rows: Iterable[int]) -> list[int]:
        codes = {code for code, node in enumerate(self._answers.nodes) if node in nodes}
        return [row for row in rows if self._answers.node[row] in codes]


def with_total(by_f: dict[str, Share]) -> Served:
    asked = sum(counts["asked"] for counts in by_f.values())
    served = sum(counts["served"] for counts in by_f.values())
    return {"asked": asked, "served": served, "share": round(served / asked, 6) if asked else None, "by_f": by_f}


def is_write(kind: str) -> bool:
    """Returns whether a kind of operation, which may begin with its flow, is known to include writes."""
    kind = kind.rpartition("/")[2]
    return kind in WITH_STEPS or effect_of_kind(kind) is WRITE


def operation_order(f: str) -> tuple[bool, bool, str]:
    """Returns the sort key that puts reads first, and plain writes second."""
    return effect_of_kind(f) is not READ, f != "write", f


def _cuts_off(fault: FaultSpan, nodes: Collection[str], everyone: Collection[str]) -> bool:
    """Returns whether the fault leaves the nodes no working link to another region. A link needs both directions."""
    drops = fault.resolved.get("drops", {})
    others = [other for other in everyone if other not in nodes]
    links = [(node, other) for node in nodes for other in others]
    return bool(links) and all(other in drops.get(node, ()) or node in drops.get(other, ()) for node, other in links)


def _share(served: Sequence[bool]) -> Share:
    return {"asked": len(served), "served": sum(served), "share": round(sum(served) / len(served), 6)}


def _percentiles(ranked_ns: Sequence[int]) -> Percentiles:
    return {"p50": round(quantile(ranked_ns, 0.5) / 1e6, 3), "p99": round(quantile(ranked_ns, 0.99) / 1e6, 3)}


# What a run's faults put to the test, and whether the target kept working.


def cuts_of(history: History) -> list[FaultSpan]:
    """Returns the partitions whose effect was confirmed."""
    return [fault for fault in fault_spans(history) if fault.applied and fault.has(Effect.CUTS)]


def cut_off_by(cut: FaultSpan, nodes: Sequence[str]) -> list[str]:
    """Returns the nodes that a partition separated from the majority. Of equal halves, it returns the one aimed at."""
    minority = [
        node for node, side in regime_at(regimes([cut], nodes), cut.start_ns).sides.items() if side is Side.MINORITY
    ]
    aimed_at = cut.draw.get(PRIMARIES) or cut.draw.get("targets")
    is_even = len(minority) == len(nodes) and isinstance(aimed_at, list)
    return [node for node in minority if not is_even or node in (aimed_at or ())]


def primaries_at(history: History, time_ns: int) -> list[str] | None:
    """Returns the primaries that the target had reported by a time, or None if it never reported any."""
    first_report = next(iter(markers(history, PRIMARY)), None)
    if first_report is None:
        return None
    primaries: list[str] = list(first_report.value.get("primaries", ()))
    for change in failovers(history) or ():
        if change.time_ns <= time_ns:
            primaries = [change.successor if node == change.former else node for node in primaries]
    return primaries


def unrestarted(experiment: Experiment, history: History) -> dict[str, list[str]]:
    """Returns the nodes that each kind of restart missed once there was data to lose. Each may have the only copy."""
    restarts = [fault for fault in fault_spans(history) if fault.applied and fault.has(Effect.RESTARTS)]
    if not restarts:
        return {}
    requests = attempts.of_rows(history, range(len(client_answers(history))))
    writes = list(islice((request for request in requests if request.is_ok and is_write(request.kind)), ASKED_MIN))
    nodes = experiment.system.nodes
    missed = {fault.family: {node.name for node in nodes if not node.is_spared(fault.family)} for fault in restarts}
    for fault in restarts:
        if sum(write.completed_ns < fault.injected_at_ns for write in writes) >= ASKED_MIN:
            missed[fault.family] -= {node for node, seen in fault.nodes.items() if seen.status is Status.APPLIED}
    return {family: sorted(names) for family, names in missed.items()}


def outage(history: History, requests: Requests) -> str:
    """Describes the service that never worked, or did not work again. It does not depend on the target's claims."""
    if never := requests.never_served():
        return f"no {' and no '.join(never)} was served"
    tested = judge.run_evidence(history, (), Planned())
    if tested.is_outage or max(tested.uncommitted_updates, tested.unserved_reads) >= ASKED_MIN:
        return replace(tested, errors={}).missing()  # the run's report has the error messages
    return ""


# The picture of one cut: who was served, who was turned away, and what went wrong.

_PICTURE_WIDTH = 300
"""A position is about a pixel, and has at most one mark."""


@dataclass(frozen=True, slots=True)
class Harmed:
    """The invocations that suffered one kind of harm."""

    events: Collection[int]
    is_exact: bool = True


def picture(history: History, nodes: Sequence[str], harms: Mapping[str, Harmed]) -> Picture | None:
    """Draws the first cut and the load around it, up to other faults. Returns None if no client was cut off."""
    answers, cuts = client_answers(history), cuts_of(history)
    if not cuts or not answers:
        return None
    cut, faults = cuts[0], [fault for fault in fault_spans(history) if fault.status is not Status.SKIPPED]
    start_ns = max([load_span_ns(history)[0], *(fault.end_ns for fault in faults if fault.end_ns < cut.start_ns)])
    end_ns = min([load_end_ns(history), *(fault.injected_at_ns for fault in faults if fault.start_ns > cut.end_ns)])
    cut_off = cut_off_by(cut, nodes)

    def position(time_ns: int) -> int:
        return round(_PICTURE_WIDTH * (min(max(time_ns, start_ns), end_ns) - start_ns) / max(end_ns - start_ns, 1))

    def lane(rows: Sequence[int], among: int, *, is_exact: bool = True) -> Lane:
        marks = sorted({position(answers.invoked_ns[row]) for row in rows})
        return {"count": len(rows), "among": among, "is_exact": is_exact, "marks": marks}

    def side(members: list[str]) -> PictureSide:
        codes = {code for code, node in enumerate(answers.nodes) if node in members}
        sent = [row for row in answers.between(start_ns, end_ns) if answers.node[row] in codes]
        lanes = {
            SERVED: lane([row for row in sent if answers.served[row]], len(sent)),
            TURNED_AWAY: lane([row for row in sent if not answers.served[row]], len(sent)),
        }
        for name, harm in harms.items():
            rows = [row for row in sent if answers.index[row] in harm.events]
            lanes[name] = lane(rows, len(sent), is_exact=harm.is_exact)
        return {"nodes": members, "is_cut_off": members is cut_off, "lanes": lanes}

    sides = [side(cut_off), side([node for node in nodes if node not in cut_off])]
    if not sides[0]["lanes"][SERVED]["among"]:
        return None
    return {
        "width": _PICTURE_WIDTH,
        "cut": [position(cut.start_ns), position(cut.end_ns)],
        "cut_s": round((min(cut.end_ns, end_ns) - cut.start_ns) / 1e9, 3),
        "sides": [one for one in sides if one["lanes"][SERVED]["among"]],
    }
