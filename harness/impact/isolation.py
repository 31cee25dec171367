# mypy: disallow-any-explicit
"""Measures what a run shows about the isolation of a database, whether or not it violates a claim.

`isolation_of` computes a `Reading` from a history: the models that it refutes, its anomalies, and the phenomena of
Hermitage's table that it shows.
"""

import math
from collections import Counter, defaultdict, deque
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import pairwise
from typing import TYPE_CHECKING, Annotated, NamedTuple, Self, get_args

from pydantic import AfterValidator, BaseModel, ConfigDict, Field

from splitbrain.harness import native
from splitbrain.harness.basics.errors import HistoryError
from splitbrain.harness.basics.json_types import Json, JsonObject, required_except
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Anomaly, AnomalyDocument, Result
from splitbrain.harness.contracts.target import Target
from splitbrain.harness.documents.reading import instance
from splitbrain.harness.documents.run import Seen
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Type
from splitbrain.harness.verdicts.models import LADDER, TRANSACTIONAL

if TYPE_CHECKING:
    from splitbrain.harness.history.operation import Operation
    from splitbrain.harness.impact.measuring import Facts
    from splitbrain.harness.impact.models import Ladder
    from splitbrain.harness.verdicts.judge import Checks

# The isolation that one run has shown: the models that it refutes, its anomalies, and its lost writes.

ISOLATION_MODELS = tuple(rung.level for rung in LADDER if rung.is_isolation and rung.name != "repeatable read")
"""Each model implies the next. Repeatable read is absent, because without predicates it is the same as serializable."""

PHENOMENA = ("G0", "G1a", "G1b", "G1c", "OTV", "PMP", "P4", "G-single", "G2-item", "G2")
"""The columns of Hermitage's table."""

LOST_WRITE = "lost-write"

_ORDERS = ("-process", "-realtime")
"""The suffixes of the anomalies that violate only the order of a session or of real time."""

_Name = Annotated[str, AfterValidator(lambda text: text.encode(errors="replace").decode()[:200])]
_Count = Annotated[int, Field(ge=0, lt=1 << 63)]


class Reading(BaseModel):  # type: ignore[explicit-any]  # in Pydantic's base class
    """The field `isolation` of a run's verdict, and of its line in a campaign's record.

    Attributes:
        requested: The level that the clients requested.
        refuted: The number of `ISOLATION_MODELS`, from the strongest, that the history violates.
        refuted_by: The anomaly that violates the weakest of them.
        transactions: The committed transactions that tested the next model. 0 if the run is no evidence for it.
        anomalies: The number of anomalies of each type.
        lost_writes: The acknowledged writes that were lost, or None if the run did not measure that.
        phenomena: Whether each of `PHENOMENA` has occurred, unless the run has not tested it.
    """

    model_config = ConfigDict(frozen=True, defer_build=True)

    requested: _Name
    refuted: int = Field(default=0, ge=0, le=len(ISOLATION_MODELS))
    refuted_by: _Name = ""
    transactions: _Count = 0
    anomalies: dict[_Name, _Count] = Field(default={}, max_length=100)
    lost_writes: _Count | None = None
    phenomena: dict[_Name, Seen] = Field(default={}, max_length=100)

    @classmethod
    def from_json(cls, raw: Json) -> Self | None:
        """Returns None for invalid input."""
        return None if raw is None else instance(cls, raw)

    @property
    def is_tested(self) -> bool:
        """Whether the run has found its strongest model, or has refuted all."""
        return self.transactions > 0 or self.refuted == len(ISOLATION_MODELS)

    @property
    def sentence(self) -> str:
        """The requested level and the strongest model that is not refuted, or "" if the run cannot name one."""
        if not self.is_tested:
            return ""
        anomalies = ", ".join(notable_anomalies(self.anomalies, self.refuted))
        model = model_after(self.refuted) or "no model"
        found = f"requested {level_in_words(self.requested)}; not refuted: {level_in_words(model)}"
        return f"{found} ({anomalies})" if anomalies else found


def combined_reading(readings: Sequence[Reading]) -> Reading:
    """Returns what several runs at one level show together."""
    weakest = max(readings, key=lambda reading: reading.refuted)
    counts = sum((Counter(reading.anomalies) for reading in readings), Counter[str]())
    losses = [reading.lost_writes for reading in readings if reading.lost_writes is not None]
    totals = {
        "transactions": sum(reading.transactions for reading in readings),
        "anomalies": {name: counts[name] for name in notable_anomalies(counts, weakest.refuted)},
        "lost_writes": sum(losses) if losses else None,
        "phenomena": {name: seen for name in PHENOMENA if (seen := most_seen(readings, name))},
    }
    return weakest.model_copy(update=totals)


def most_seen(readings: Iterable[Reading], phenomenon: str) -> Seen | None:
    """Returns what several runs show about a phenomenon, or None if none has tested it."""
    tested = (reading.phenomena[phenomenon] for reading in readings if phenomenon in reading.phenomena)
    return max(tested, key=get_args(Seen).index, default=None)


def model_after(refuted: int) -> str | None:
    """Returns the strongest model that remains if so many are refuted."""
    return ISOLATION_MODELS[refuted] if refuted < len(ISOLATION_MODELS) else None


def level_in_words(level: str) -> str:
    return level.replace("-", " ")


def notable_anomalies(anomalies: Iterable[str], refuted: int) -> list[str]:
    """Returns the anomalies worth naming. A system that is not serializable also violates real time in many ways."""
    is_serializable = refuted <= ISOLATION_MODELS.index("serializable")
    return sorted(name for name in set(anomalies) if is_serializable or not name.endswith(_ORDERS))


def requested_by(target: Target) -> str | None:
    """Returns the isolation level that a target's clients request, if they use transactions."""
    level = target.isolation
    return "-".join(level.lower().split()) if isinstance(level, str) and level else None


class NamedReading(Reading):  # type: ignore[explicit-any]
    """The isolation that was observed at the level which the clients requested."""

    model_config = ConfigDict(json_schema_extra=required_except("phenomena"))

    model: str | None
    """The strongest model that is not refuted. Null if there is none, or too little evidence."""


class RunIsolation(NamedReading):  # type: ignore[explicit-any]
    """The isolation of a run, with one example of each type of anomaly."""

    examples: list[AnomalyDocument]


def reading_to_json(reading: Reading) -> JsonObject:
    """Returns a reading with the name of its model, which is None unless the run has tested one."""
    model = model_after(reading.refuted) if reading.is_tested else None
    return reading.model_dump(mode="json") | {"model": model}


# The measurement of a run: the levels that it refutes, up to the first that it does not.


@dataclass(frozen=True, slots=True)
class Isolation:
    """A reading with its proof: one example of each type of anomaly."""

    reading: Reading
    examples: Sequence[Anomaly] = ()

    def to_json(self) -> JsonObject:
        return {**reading_to_json(self.reading), "examples": [example.to_json() for example in self.examples]}

    def undecided(self) -> Isolation:
        """Returns only what is certain in a run that lacks coverage: its anomalies and its losses."""
        phenomena = {name: seen for name, seen in self.reading.phenomena.items() if seen != "no"}
        certain = {"transactions": 0, "lost_writes": self.reading.lost_writes or None, "phenomena": phenomena}
        return replace(self, reading=self.reading.model_copy(update=certain))


def isolation_of(facts: Facts, requested: str) -> Isolation:
    """Returns what a run shows. A workload without transactions can show only lost writes. Raises `HistoryError`."""
    loss = facts.loss
    if facts.checks.workload.model not in TRANSACTIONAL:
        return Isolation(Reading(requested=requested, lost_writes=loss.count))
    results = _descend(facts.ladder)
    refutations = [result for result in results if result.verdict is Verdict.FAIL]
    examples = {anomaly.type: anomaly for result in refutations for anomaly in reversed(result.anomalies)}
    counts = {name: count for result in results for name, count in result.stats.get("anomalies", {}).items()}
    named = notable_anomalies(examples, len(refutations))
    phenomena = _phenomena(facts, results)
    reading = Reading(
        requested=requested,
        refuted=len(refutations),
        refuted_by=refutations[-1].anomalies[0].type if refutations else "",
        transactions=results[-1].stats["ok"] if results[-1].verdict is Verdict.PASS else 0,
        anomalies={name: counts.get(name, 1) for name in named},
        lost_writes=loss.count,
        phenomena=dict(phenomena.seen),
    )
    lost = [loss.example] if loss.example and LOST_WRITE not in named else []
    return Isolation(reading, [*(examples[name] for name in named), *phenomena.examples, *lost])


def _phenomena(facts: Facts, results: Sequence[Result]) -> Phenomena:
    """Only lists show which transaction has inserted a row, and in which order the others have changed it."""
    if facts.checks.workload.model != PHENOMENA_MODEL:
        return Phenomena({})
    strongest = results[: ISOLATION_MODELS.index("serializable") + 1]
    return phenomena_of(facts.checks, is_serializable=any(result.verdict is Verdict.PASS for result in strongest))


def _descend(ladder: Ladder) -> list[Result]:
    """Returns the results of the models that are violated, and of the first one that is not.

    A check decides only its own level, so the anomalies that it reports cannot vouch for a weaker one.
    """
    results: list[Result] = []
    for rung in (rung for rung in ladder.rungs if rung.level in ISOLATION_MODELS):
        results.append(result := ladder.checked(rung))
        if result.verdict is Verdict.ERROR:
            raise HistoryError(result.why)
        if result.verdict is not Verdict.FAIL:
            break
    return results


# The ten phenomena of Kleppmann's Hermitage in a history of list-append transactions.

PHENOMENA_MODEL = "list-append"

RACES_MIN = 20
"""The reads that must have raced with an insert before a run counts as a test of predicates.

A load that keeps its keys has about one such race for each key, all at its start.
"""

_OF_PREDICATES = ("PMP", "G2")

_OF_ITEMS = {
    "G0": "G0",
    "G1a": "G1a",
    "G1b": "G1b",
    "G1c": "G1c",
    "P4": "lost-update",
    "G-single": "G-single-item",
    "G2-item": "G2-item",
}
"""The anomaly of the checker that shows each phenomenon."""

_CHECK_S_MAX = 5.0
"""The time for each further check. It decides no claim."""


class Phenomena(NamedTuple):
    """`seen` lacks the phenomena that the history has not tested. `examples` are those of predicates."""

    seen: Mapping[str, Seen]
    examples: Sequence[Anomaly] = ()


def phenomena_of(checks: Checks, *, is_serializable: bool) -> Phenomena:
    predicates = Predicates(checks.history)
    seen: dict[str, Seen] = dict.fromkeys(_OF_PREDICATES, "no") if predicates.races() >= RACES_MIN else {}
    if is_serializable:
        return Phenomena(_in_order(seen | dict.fromkeys((*_OF_ITEMS, "OTV"), "no")))
    phantom = predicates.phantom(in_writers=False)
    if phantom:
        seen["PMP"] = "yes"
    elif phantom := predicates.phantom(in_writers=True):
        seen["PMP"] = "writers"
    if cycle := predicates.cycle():
        seen["G2"] = "yes"
    seen["OTV"] = _vanishing(checks.history)
    return Phenomena(_in_order(seen | _of_items(checks)), [example for example in (phantom, cycle) if example])


def _in_order(seen: Mapping[str, Seen]) -> dict[str, Seen]:
    return {name: seen[name] for name in PHENOMENA if name in seen}


def _vanishing(history: History) -> Seen:
    observers = observers_of_vanishing(history)
    if any(all(f == "r" for f, _, _ in op.value) for op in observers):
        return "yes"
    return "writers" if observers else "no"


def _of_items(checks: Checks) -> dict[str, Seen]:
    shown = _shown(checks, _with_item_reads(checks.history, of_writers=True))
    seen: dict[str, Seen] = {name: "yes" if is_shown else "no" for name, is_shown in shown.items()}
    if shown.get("G-single"):
        in_readers = _shown(checks, _with_item_reads(checks.history, of_writers=False))
        seen["G-single"] = "writers" if in_readers.get("G-single") is False else "yes"
    return seen


def _shown(checks: Checks, history: History) -> dict[str, bool]:
    """Returns whether the history shows each phenomenon of items. It omits those that the check has left open."""
    checker, _ = checks.prepared(PHENOMENA_MODEL, {"level": "read-committed"})
    result = checker.check(history, budget=replace(checks.budget, seconds=min(checks.budget.seconds, _CHECK_S_MAX)))
    counts, undecided = result.stats["anomalies"], result.stats["undecided"]
    is_complete = result.verdict in (Verdict.PASS, Verdict.FAIL)
    return {
        name: anomaly in counts
        for name, anomaly in _OF_ITEMS.items()
        if anomaly in counts or (is_complete and anomaly not in undecided)
    }


def _with_item_reads(history: History, *, of_writers: bool) -> History:
    """Returns the transactions without the reads that found no row. The reads of writers stay only if `of_writers`."""
    recorder = native.Recorder()
    for process, (invoked, completed) in enumerate(history.pairs()):
        if invoked.f != "txn":
            continue
        outcome = completed.type if completed else Type.INFO
        steps = completed.value if completed and outcome is Type.OK else invoked.value
        appends = [step for step in steps if step[0] != "r"]
        kept = [step for step in steps if step[0] != "r" or step[2]] if of_writers or not appends else appends
        if kept:
            asked = [[f, key, None if f == "r" else value] for f, key, value in kept]
            recorder.complete(recorder.invoke(0, process, "txn", None, asked), 0, outcome, kept, None)
    return History(recorder.history())


# The anomalies of predicates in list-append transactions.
#
# A list is a row, and its first append inserts it. A read that returns no elements has therefore read no row, but only
# the fact that none matches its condition. The insert overwrites that fact, which is a predicate anti-dependency (Adya,
# "Weak Consistency", 1999). PMP is from Bailis et al., "Highly Available Transactions", 2013.

PMP, G2 = "PMP", "G2-predicate"

_Key = str | int
_Element = str | int


class _Read(NamedTuple):
    key: _Key
    elements: Sequence[_Element]


class _Dependency(NamedTuple):
    """`before` must precede `after`. Transactions are named by the indices of their invocations."""

    before: int
    after: int
    kind: str
    key: _Key

    def in_words(self, names: Mapping[int, str]) -> str:
        return _DEPENDENCY_WORDS[self.kind].format(before=names[self.before], after=names[self.after], key=self.key)


_PREDICATE = "predicate"

_DEPENDENCY_WORDS = {
    "ww": "{after} appended to key {key} right after {before}",
    "wr": "{after} read {before}'s append to key {key}",
    "rw": "{before} read key {key} without the next append, which was {after}'s",
    _PREDICATE: "{before} found no row for key {key}, which {after} inserted",
}


@dataclass(frozen=True, slots=True)
class _Transaction:
    process: int | None
    ended_at: float
    """The index of the completion, or infinity if the outcome is indeterminate."""
    reads: Sequence[_Read]
    writes: bool


class Predicates:
    """The transactions of a history that may have committed. Only those that certainly did have reads."""

    def __init__(self, history: History) -> None:
        self._transactions: dict[int, _Transaction] = {}
        self._writers: dict[tuple[_Key, _Element], int] = {}
        for invoked, completed in history.pairs():
            if invoked.f != "txn" or (completed and completed.type is Type.FAIL):
                continue
            done = completed if completed and completed.type is Type.OK else None
            reads = [_Read(key, value or ()) for f, key, value in done.value if f == "r"] if done else []
            appends = {(key, element): invoked.index for f, key, element in invoked.value if f != "r"}
            ended_at = done.index if done else math.inf
            self._transactions[invoked.index] = _Transaction(invoked.process, ended_at, reads, bool(appends))
            self._writers |= appends
        self._orders = self._longest_reads()

    def races(self) -> int:
        """Counts the reads that found no row while another transaction was inserting it."""
        return sum(self._overlap(missed.before, missed.after) for missed in self._missed_inserts())

    def phantom(self, *, in_writers: bool) -> Anomaly | None:
        """Returns a transaction that both found and did not find another's row, among the writers or the others."""
        for index, transaction in self._transactions.items():
            if transaction.writes != in_writers:
                continue
            absent = {read.key for read in transaction.reads if not read.elements}
            for key, elements in transaction.reads:
                inserter = self._writers.get((key, elements[0]), index) if elements and key in absent else index
                if inserter != index:
                    message = (
                        f"One query of process {transaction.process} found no row for key {key}, but another in the "
                        f"same transaction found the row that process {self._transactions[inserter].process} inserted."
                    )
                    return Anomaly(PMP, message, tuple(sorted((index, inserter))), str(key))
        return None

    def cycle(self) -> Anomaly | None:
        """Returns a cycle of dependencies that includes a predicate anti-dependency."""
        missed = list(self._missed_inserts())
        edges = {(edge.before, edge.after): edge for edge in (*self._item_dependencies(), *missed)}
        nodes = cycle_through([(edge.before, edge.after) for edge in missed], edges)
        if nodes is None:
            return None
        names = {node: f"T{number}" for number, node in enumerate(nodes, 1)}
        who = ", ".join(f"{name} is process {self._transactions[node].process}" for node, name in names.items())
        steps = (edges[pair] for pair in pairwise([*nodes, nodes[0]]))
        why = "; ".join(step.in_words(names) for step in steps)
        return Anomaly(G2, f"{who}. {why}. So each of them would have to come before itself.", tuple(sorted(nodes)))

    def _longest_reads(self) -> Mapping[_Key, Sequence[_Element]]:
        """Returns the order of each key's appends. A read that includes an aborted append says nothing about it."""
        orders: defaultdict[_Key, Sequence[_Element]] = defaultdict(tuple)
        for _, (key, elements) in self._reads():
            if len(elements) > len(orders[key]) and all((key, element) in self._writers for element in elements):
                orders[key] = elements
        return orders

    def _reads(self) -> Iterator[tuple[int, _Read]]:
        return ((index, read) for index, transaction in self._transactions.items() for read in transaction.reads)

    def _missed_inserts(self) -> Iterator[_Dependency]:
        for reader, (key, elements) in self._reads():
            if not elements and (order := self._orders[key]) and (inserter := self._writers[key, order[0]]) != reader:
                yield _Dependency(reader, inserter, _PREDICATE, key)

    def _item_dependencies(self) -> Iterator[_Dependency]:
        for key, order in self._orders.items():
            for earlier, later in pairwise(order):
                yield _Dependency(self._writers[key, earlier], self._writers[key, later], "ww", key)
        for reader, (key, elements) in self._reads():
            order, length = self._orders[key], len(elements)
            if not elements or order[:length] != elements:
                continue
            yield _Dependency(self._writers[key, elements[-1]], reader, "wr", key)
            if length < len(order):
                yield _Dependency(reader, self._writers[key, order[length]], "rw", key)

    def _overlap(self, first: int, second: int) -> bool:
        return first < self._transactions[second].ended_at and second < self._transactions[first].ended_at


# OTV in list-append transactions: a transaction sees one append of another, and later misses a second.
#
# The checker of monotonic atomic view stops at a dirty read, which already refutes that level. This search does not.

_Append = tuple[str | int, str | int]
"""A key and an element."""


def observers_of_vanishing(history: History) -> list[Operation]:
    """Returns the committed transactions that have seen another committed transaction vanish."""
    committed = [op for op in history if op.f == "txn" and op.type is Type.OK]
    appends: defaultdict[int, list[_Append]] = defaultdict(list)
    writers: dict[_Append, int] = {}
    for op in committed:
        for key, element in ((key, element) for f, key, element in op.value if f != "r"):
            appends[op.index].append((key, element))
            writers[key, element] = op.index

    def sees_vanishing(op: Operation) -> bool:
        owed: set[_Append] = set()
        for key, elements in ((key, elements or ()) for f, key, elements in op.value if f == "r"):
            seen = {(key, element) for element in elements}
            if any(append[0] == key for append in owed - seen):
                return True
            for writer in {writers[append] for append in seen if append in writers} - {op.index}:
                owed.update(appends[writer])
        return False

    return list(filter(sees_vanishing, committed))


# The search for a cycle through one of some edges of a directed graph, in linear time.

Edge = tuple[int, int]
_Neighbours = Mapping[int, Sequence[int]]


def cycle_through(wanted: Iterable[Edge], edges: Iterable[Edge]) -> list[int] | None:
    """Returns the nodes of the shortest cycle through the first wanted edge that lies on one. That edge comes first."""
    successors: defaultdict[int, list[int]] = defaultdict(list)
    predecessors: defaultdict[int, list[int]] = defaultdict(list)
    for before, after in edges:
        successors[before].append(after)
        predecessors[after].append(before)
    component = _components(successors, predecessors)
    for before, after in wanted:
        if component[before] == component[after]:
            return [before, *_shortest_path(successors, after, before)[:-1]]
    return None


def _components(successors: _Neighbours, predecessors: _Neighbours) -> dict[int, int]:
    """Maps each node to one node of its strongly connected component, with Kosaraju's algorithm."""
    component: dict[int, int] = {}
    for root in reversed(_postorder(successors)):
        waiting = [root]
        while waiting:
            if (node := waiting.pop()) not in component:
                component[node] = root
                waiting += predecessors.get(node, ())
    return component


def _postorder(successors: _Neighbours) -> list[int]:
    finished: list[int] = []
    entered: set[int] = set()
    waiting = [(node, False) for node in successors]
    while waiting:
        node, is_finished = waiting.pop()
        if is_finished:
            finished.append(node)
        elif node not in entered:
            entered.add(node)
            waiting += [(node, True), *((successor, False) for successor in successors.get(node, ()))]
    return finished


def _shortest_path(successors: _Neighbours, start: int, end: int) -> list[int]:
    """`end` must be reachable."""
    came_from, waiting = {start: start}, deque([start])
    while end not in came_from:
        node = waiting.popleft()
        for successor in successors.get(node, ()):
            if successor not in came_from:
                came_from[successor] = node
                waiting.append(successor)
    path = [end]
    while path[-1] != start:
        path.append(came_from[path[-1]])
    return path[::-1]
