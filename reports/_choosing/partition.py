"""What the clients on each side of one partition saw: who was answered, who read old data, and who lost a write."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from splitbrain.harness.batch._comparing.figure import Figure
from splitbrain.harness.batch._comparing.regions import Requests
from splitbrain.harness.contracts._data_effects import READ, WRITE, DataEffect
from splitbrain.harness.contracts._documents.comparison import RegionFigures, SeedFigures
from splitbrain.harness.contracts.faults import Effect, FaultSpan, Status, load_end_ns, spans
from splitbrain.harness.contracts.operation import Type
from splitbrain.harness.judging._stalls import WithoutStalls
from splitbrain.harness.judging.answers import NO_NODE, client_answers
from splitbrain.harness.judging.partition_sides import Side, regime_at, regimes
from splitbrain.reports._choosing import harm
from splitbrain.reports.data import RunData

WIDTH, MARGIN = 300, 45
"""The units of a lane, and those before and after the partition. A unit is about a pixel, and has at most one mark."""

_PARTITIONS_MAX = 20
"""The number of a run's first partitions from which one is chosen. Later ones mostly repeat them."""


@dataclass(frozen=True, slots=True)
class Lane:
    """The requests of one side with one outcome. `count` and `among` cover only the partition itself.

    `during` and `around` are the positions of the marks within the partition, and outside it.
    """

    count: Figure
    among: int
    during: Sequence[int]
    around: Sequence[int]


@dataclass(frozen=True, slots=True)
class Clients:
    """The clients of the nodes on one side. The lanes are `answered`, `unanswered`, `stale` and `lost`."""

    nodes: Sequence[str]
    lanes: Mapping[str, Lane]

    def regions(self, layout: Mapping[str, RegionFigures]) -> list[str]:
        """Returns the regions of which the side consists, or none if the cut runs through one."""
        inside = {name: region["nodes"] for name, region in layout.items() if set(region["nodes"]) & set(self.nodes)}
        return list(inside) if {node for nodes in inside.values() for node in nodes} == set(self.nodes) else []


@dataclass(frozen=True, slots=True)
class Partition:
    """One partition of one run. An even split has no majority side."""

    start_ns: int
    end_ns: int
    sides: Mapping[Side, Clients]

    @property
    def outcomes(self) -> set[str]:
        """The names of the lanes that have a request during the partition."""
        return {name for side in self.sides.values() for name, lane in side.lanes.items() if lane.count.value}


def partitions(run: RunData, figures: SeedFigures) -> dict[str, Partition]:
    """Returns the confirmed partitions that cut off a client, by the ID of the fault."""
    if not any(fault.applied and fault.description.has(Effect.CUTS) for fault in run.faults):
        return {}
    return dict(_Run(run, figures).partitions())


def most_telling(of_targets: Sequence[Mapping[str, Partition]]) -> str | None:
    """Chooses among the partitions that the most targets had the first one that shows the most kinds of outcome."""

    def worth(fault: str) -> tuple[int, int]:
        shared = [of_target[fault] for of_target in of_targets if fault in of_target]
        return len(shared), sum(len(partition.outcomes) for partition in shared)

    return max((fault for of_target in of_targets for fault in of_target), key=worth, default=None)


class _Run:
    def __init__(self, run: RunData, figures: SeedFigures) -> None:
        history = WithoutStalls(run.history).of_service
        self._answers = client_answers(history)
        self._requests = Requests(history, recovery_s=0)
        self._faults = [fault for fault in spans(history) if fault.status is not Status.SKIPPED]
        self._timeline = regimes(self._faults, run.nodes)
        self._load_end_ns = load_end_ns(history)
        self._stale = harm.stale_reads(run, figures)
        self._lost = harm.lost_writes(run, figures)

    def partitions(self) -> Iterator[tuple[str, Partition]]:
        cuts = [fault for fault in self._faults if fault.applied and fault.has(Effect.CUTS)]
        for fault in cuts[:_PARTITIONS_MAX]:
            sides = {
                side: clients for side in (Side.MINORITY, Side.MAJORITY) if (clients := self._clients(fault, side))
            }
            if Side.MINORITY in sides:
                yield fault.id, Partition(fault.start_ns, self._end_ns(fault), sides)

    def _end_ns(self, fault: FaultSpan) -> int:
        return min(fault.end_ns, self._load_end_ns)

    def _clients(self, fault: FaultSpan, side: Side) -> Clients | None:
        answers = self._answers
        nodes = [node for node, on in regime_at(self._timeline, fault.start_ns).sides.items() if on is side]
        during = {
            row: was_served
            for row, was_served in self._requests.outcomes([fault]).items()
            if self._node(row) in nodes and self._side(row) is side
        }
        if not during:
            return None
        unit_ns = (self._end_ns(fault) - fault.start_ns) / (WIDTH - 2 * MARGIN)
        around = [row for row in self._calm_around(fault, round(MARGIN * unit_ns)) if self._node(row) in nodes]
        served = {row for row in during if during[row]} | {row for row in around if answers.served[row]}

        def marks(rows: set[int]) -> list[int]:
            return sorted({MARGIN + round((answers.invoked_ns[row] - fault.start_ns) / unit_ns) for row in rows})

        def lane(rows: set[int], among: int, why: str = "") -> Lane:
            counted = rows.intersection(during)
            return Lane(Figure(len(counted), why), among, marks(counted), marks(rows - counted))

        def lane_of_harm(harmed: harm.Harmed, effect: DataEffect) -> Lane:
            if harmed.events is None:
                return Lane(Figure(None, harmed.why), 0, (), ())
            rows = {row for row in served if answers.index[row] in harmed.events}
            exposed = {row for row in served if answers.effect[row] is effect and answers.outcome[row] == Type.OK}
            return lane(rows, len((exposed | rows).intersection(during)), harmed.why)

        lanes = {
            "answered": lane(served, len(during)),
            "unanswered": lane({*during, *around} - served, len(during)),
            "stale": lane_of_harm(self._stale, READ),
            "lost": lane_of_harm(self._lost, WRITE),
        }
        return Clients(nodes, lanes)

    def _calm_around(self, fault: FaultSpan, margin_ns: int) -> Iterator[int]:
        """Yields the requests shortly before and after a fault, except those that were sent during another."""
        answers = self._answers
        for row in answers.between(fault.start_ns - margin_ns, min(fault.end_ns + margin_ns, self._load_end_ns)):
            if not regime_at(self._timeline, answers.invoked_ns[row]).faults:
                yield row

    def _node(self, row: int) -> str:
        code = self._answers.node[row]
        return "" if code == NO_NODE else self._answers.nodes[code]

    def _side(self, row: int) -> Side:
        return regime_at(self._timeline, self._answers.invoked_ns[row]).sides[self._node(row)]
