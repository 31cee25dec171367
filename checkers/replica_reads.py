"""Judges the read-only transactions of replicas by what a replica promises; see docs/databases.md.

Each level of the claim `replica-reads` forbids the anomalies of the weaker ones too. The history has these operations:

    txn   [["append", 0, 7], ["append", 1, 7]]
    read  {"keys": [0, 1]} -> {"server": "n2", "role": "replica", "connection": 5, "lists": {"0": [7], "1": [7]}}

`connection` is any value that stays the same while a client stays connected to one start of one server.

No failover or restart excuses the anomalies of a single snapshot, or of a single connection.

`disorder` decides whether snapshots are prefixes of one order of commits, in which no commit precedes one that was
acknowledged before it was sent. The snapshots all have the same keys, and each consists of whole transactions. A
snapshot is then exactly a set of transactions, so no search is needed. The order exists if and only if:

1. The snapshots form a chain, in which each continues the lists of the previous one.
2. A snapshot with a transaction has all those that were acknowledged before that transaction was sent.
3. The lists of the longest snapshot and the order of real time have no cycle.
"""

import json
import time
from collections import Counter, defaultdict
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from graphlib import CycleError, TopologicalSorter
from itertools import pairwise, starmap
from typing import TYPE_CHECKING, Annotated, Any, Literal, NamedTuple

from splitbrain.checkers.common.collection import count
from splitbrain.checkers.common.findings import Findings, at
from splitbrain.checkers.common.requests import Request, requests
from splitbrain.harness.basics.options import FLAG, Takes, declared, is_whole, one_of
from splitbrain.harness.contracts.checker import Budget, Checker, Result

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

NAME = "replica-reads"
"""The name of both the checker and its workload."""

Level = Literal["monotonic", "atomic", "prefix"]

LEVELS: Sequence[Level] = ("monotonic", "atomic", "prefix")
"""The weakest level comes first."""

ANOMALIES: Mapping[str, Level] = {
    "thin-air": "monotonic",
    "aborted-read": "monotonic",
    "duplicate": "monotonic",
    "non-monotonic-read": "monotonic",
    "fractured-read": "atomic",
    "long-fork": "prefix",
    "skipped-commit": "prefix",
    "write-cycle": "prefix",
}
"""The weakest level that forbids each anomaly."""


class Finding(NamedTuple):
    """An anomaly, whether or not the claimed level forbids it."""

    kind: str
    message: str
    proof: Sequence[Request]
    key: str | None = None


def forbidden_at(level: Level) -> list[str]:
    return [kind for kind, weakest in ANOMALIES.items() if LEVELS.index(weakest) <= LEVELS.index(level)]


def weaker(first: Level, second: Level) -> Level:
    return min(first, second, key=LEVELS.index)


PRIMARY, REPLICA = "primary", "replica"

Append = tuple[str, int]
"""A key and an element."""


@dataclass(frozen=True, slots=True, eq=False)
class Write:
    request: Request
    appends: Sequence[Append]

    def precedes(self, other: Write) -> bool:
        """Returns whether this write was acknowledged before the other was sent."""
        return self.request.ok and self.request.end < other.request.start

    def __str__(self) -> str:
        key, element = self.appends[0]
        return f"the append of {element} to key {key}"


@dataclass(frozen=True, slots=True, eq=False)
class Snapshot:
    """The result of a read-only transaction."""

    request: Request
    server: str
    is_of_replica: bool
    connection: Hashable
    lists: Mapping[str, Sequence[int]]

    def appends(self) -> Iterator[Append]:
        return ((key, element) for key, elements in self.lists.items() for element in elements)

    def first_missing(self, earlier: Snapshot) -> Append | None:
        """Returns an element that another snapshot has, and that this one lacks or has at another position."""
        for key, elements in earlier.lists.items():
            own = self.lists.get(key, elements)
            if own[: len(elements)] != elements:
                return next((key, element) for n, element in enumerate(elements) if own[n : n + 1] != [element])
        return None

    def __str__(self) -> str:
        return f"the {REPLICA if self.is_of_replica else PRIMARY} {self.server} at {at(self.request.end_ns)}"


def operations(history: History) -> tuple[dict[Append, Write], list[Snapshot]]:
    """Returns the write of each append, and the snapshots in the order of their invocations. Raises `HistoryError`."""
    writes: dict[Append, Write] = {}
    snapshots = []
    for request in requests(history, "txn", "read"):
        if request.f == "txn":
            write = _write(request)
            for key, element in write.appends:
                if writes.setdefault((key, element), write) is not write:
                    raise request.malformed(f"{element} is appended to key {key} twice")
        elif request.ok:
            snapshots.append(_snapshot(request))
    return writes, snapshots


def _write(request: Request) -> Write:
    steps = request.asked
    if not (isinstance(steps, list) and all(map(_is_append, steps))):
        raise request.malformed(f'expected a list of ["append", key, integer], read {json.dumps(steps):.80}')
    write = Write(request, [(str(key), element) for _, key, element in steps])
    if len(dict(write.appends)) < len(steps):
        raise request.malformed(f"expected at most one append to each key, read {json.dumps(steps):.80}")
    return write


def _is_append(step: Any) -> bool:
    return isinstance(step, list) and len(step) == 3 and step[0] == "append" and is_whole(step[2])


def _snapshot(request: Request) -> Snapshot:
    match request.got:
        case {"server": str(server), "role": "primary" | "replica" as role, "connection": link, "lists": dict(lists)}:
            if all(isinstance(elements, list) and all(map(is_whole, elements)) for elements in lists.values()):
                return Snapshot(request, server, role == REPLICA, (request.process, server, repr(link)), lists)
    expected = "a `server`, a `role` of primary or replica, a `connection`, and `lists` of integers by key"
    raise request.malformed(f"expected {expected}, read {json.dumps(request.got):.80}")


def flaw(snapshot: Snapshot, writes: Mapping[Append, Write]) -> Finding | None:
    """Returns an anomaly unless the snapshot consists of whole transactions that may have committed."""
    read = snapshot.request
    shown: dict[Append, Write] = {}
    for key, element in snapshot.appends():
        write = writes.get((key, element))
        if write is None or write.request.start > read.end:
            message = f"{snapshot} showed {element} in key {key}, which no client had appended"
            return Finding("thin-air", message, [read], key)
        if write.request.failed:
            message = f"{snapshot} showed {element} in key {key}, although that append failed"
            return Finding("aborted-read", message, [write.request, read], key)
        if (key, element) in shown:
            return Finding("duplicate", f"{snapshot} showed {element} twice in key {key}", [write.request, read], key)
        shown[key, element] = write
    for (shown_key, shown_element), write in shown.items():
        for key, element in write.appends:
            if key in snapshot.lists and (key, element) not in shown:
                message = (
                    f"{snapshot} showed only a part of a transaction: "
                    f"its append of {shown_element} to key {shown_key}, but not that of {element} to key {key}"
                )
                return Finding("fractured-read", message, [write.request, read], key)
    return None


def rereads(snapshots: Iterable[Snapshot]) -> Iterator[tuple[Snapshot, Snapshot]]:
    """Yields each snapshot after those in which its connection last read its keys, as (earlier, later)."""
    last: dict[tuple[Hashable, str], Snapshot] = {}
    for snapshot in snapshots:
        places = [(snapshot.connection, key) for key in snapshot.lists]
        for earlier in dict.fromkeys(last[place] for place in places if place in last):
            yield earlier, snapshot
        last.update(dict.fromkeys(places, snapshot))


def regress(earlier: Snapshot, later: Snapshot) -> Finding | None:
    """Returns an anomaly if the later snapshot of a connection does not continue the earlier one."""
    if (missing := later.first_missing(earlier)) is None:
        return None
    key, element = missing
    change = "has moved" if element in later.lists[key] else "is gone"
    message = f"{later} went back in time: {element} {change} from key {key}, where the same connection had read it"
    return Finding("non-monotonic-read", message, [earlier.request, later.request], key)


def has_advanced(earlier: Snapshot, later: Snapshot) -> bool:
    """Returns whether the server applied a write between two snapshots."""
    return any(len(later.lists.get(key, ())) > len(elements) for key, elements in earlier.lists.items())


def disorder(
    snapshots: Sequence[Snapshot], writes: Mapping[Append, Write], acknowledged: Sequence[Write]
) -> Iterator[Finding]:
    """Yields the anomalies. `acknowledged` are the acknowledged writes of the snapshots' keys, the earliest first."""
    chain = sorted(snapshots, key=lambda snapshot: sum(map(len, snapshot.lists.values())))
    yield from filter(None, (_fork(shorter, longer) for shorter, longer in pairwise(chain)))
    yield from filter(None, (_skipped(snapshot, writes, acknowledged) for snapshot in snapshots))
    if cycle := _cycle(chain[-1], writes):
        yield cycle


def _fork(shorter: Snapshot, longer: Snapshot) -> Finding | None:
    missing = longer.first_missing(shorter)
    if missing is None:
        return None
    key, element = missing
    other_key, other_element = shorter.first_missing(longer) or missing  # the longer one has at least as many elements
    message = (
        f"two snapshots disagree on the order of commits: {shorter} had {element} in key {key} before "
        f"{other_element} in key {other_key}, and {longer} had the opposite"
    )
    return Finding("long-fork", message, [shorter.request, longer.request], key)


def _skipped(snapshot: Snapshot, writes: Mapping[Append, Write], acknowledged: Sequence[Write]) -> Finding | None:
    shown = {writes[append] for append in snapshot.appends()}
    latest = max(shown, key=lambda write: write.request.start, default=None)
    skipped = next((write for write in acknowledged if write not in shown), None)
    if latest is None or skipped is None or not skipped.precedes(latest):
        return None
    message = (
        f"{snapshot} skipped a commit: it had {latest}, which was sent at {at(latest.request.start_ns)}, "
        f"but not {skipped}, which was acknowledged at {at(skipped.request.end_ns)}"
    )
    key = next(key for key, _ in skipped.appends if key in snapshot.lists)
    return Finding("skipped-commit", message, [skipped.request, latest.request, snapshot.request], key)


def _cycle(snapshot: Snapshot, writes: Mapping[Append, Write]) -> Finding | None:
    shown = dict.fromkeys(writes[append] for append in snapshot.appends())
    graph = TopologicalSorter({write: [other for other in shown if other.precedes(write)] for write in shown})
    for key, elements in snapshot.lists.items():
        for first, second in pairwise(elements):
            graph.add(writes[key, second], writes[key, first])
    try:
        graph.prepare()
    except CycleError as error:
        _, *cycle = error.args[1]
        message = (
            f"{snapshot} showed lists that no order of commits produces: "
            f"by the lists and by real time, each of these precedes the next: {', '.join(map(str, [*cycle, cycle[0]]))}"
        )
        return Finding("write-cycle", message, [*(write.request for write in cycle), snapshot.request])
    return None


_PROMISES: Mapping[Level, str] = {
    "monotonic": "show only committed writes",
    "atomic": "show only whole transactions",
    "prefix": "follow one order of commits",
}


class ReplicaReads(Checker):
    """Replica reads: a replica may lag, but shows a state that the commits produced, and does not go back in time.

    Args:
        level: `monotonic` forbids uncommitted data, and that a connection loses what it has read. `atomic` also forbids
            a part of a transaction. `prefix` also requires that all snapshots follow one order of commits.
        with_primary: whether the snapshots of the primary are judged too, together with those of the replicas.
    """

    @declared(NAME)
    def __init__(
        self,
        *,
        level: Annotated[Level, Takes(one_of(*LEVELS))] = "prefix",
        with_primary: Annotated[bool, Takes(FLAG)] = False,
    ) -> None:
        self._level = level
        self._with_primary = with_primary

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks the snapshots. Raises `HistoryError` for a malformed history.

        `stats` has `replica_reads`, `primary_reads`, `advances` (how often a connection saw its replica apply writes),
        a count for each forbidden anomaly, and `allowed`, which counts the anomalies that the claim does not forbid.
        """
        deadline_s = time.monotonic() + budget.seconds
        writes, snapshots = operations(history)
        of_replicas = [snapshot for snapshot in snapshots if snapshot.is_of_replica]
        judged = snapshots if self._with_primary else of_replicas
        forbidden = forbidden_at(self._level)
        findings, allowed = Findings(*forbidden), Counter[str]()
        advances = sum(starmap(has_advanced, rereads(of_replicas)))
        unproven = _lack_of_evidence(of_replicas, advances)
        try:
            for finding in _anomalies(judged, writes, deadline_s):
                if finding.kind in forbidden:
                    findings.add(*finding)
                else:
                    allowed[finding.kind] += 1
            if len(judged) < len(snapshots):
                allowed.update(_with_primary(snapshots, writes, deadline_s))
        except TimeoutError:
            unproven = f"the check did not finish within its budget of {budget.seconds:g} s"
        stats = {
            "replica_reads": len(of_replicas),
            "primary_reads": len(snapshots) - len(of_replicas),
            "advances": advances,
            "allowed": dict(allowed),
        }
        return findings.result(NAME, stats, passed=self._passed(judged, allowed), unproven=unproven)

    def _passed(self, judged: Sequence[Snapshot], allowed: Mapping[str, int]) -> str:
        servers = ", ".join(sorted({snapshot.server for snapshot in judged}))
        why = f"{count(len(judged), 'snapshot')} of {servers} {_PROMISES[self._level]}, and never go back in time"
        counts = ", ".join(f"{number:,} {kind}" for kind, number in allowed.items())
        return f"{why}; allowed by the claim: {counts}" if allowed else why


def _lack_of_evidence(of_replicas: Sequence[Snapshot], advances: int) -> str:
    if not of_replicas:
        return "no replica answered a read"
    return "" if advances else "no client saw a replica apply a write between two reads: raise `time` or the `rate`"


def _with_primary(snapshots: Sequence[Snapshot], writes: Mapping[Append, Write], deadline_s: float) -> Iterator[str]:
    """Yields a name for each anomaly that involves a snapshot of the primary."""
    of_primary = {snapshot.request.start for snapshot in snapshots if not snapshot.is_of_replica}
    for finding in _anomalies(snapshots, writes, deadline_s):
        if any(request.start in of_primary for request in finding.proof):
            yield f"{finding.kind} with the primary"


def _anomalies(snapshots: Sequence[Snapshot], writes: Mapping[Append, Write], deadline_s: float) -> Iterator[Finding]:
    """Yields the anomalies of all levels. Raises `TimeoutError` at the deadline."""
    flawless: defaultdict[frozenset[str], list[Snapshot]] = defaultdict(list)
    for snapshot in snapshots:
        _mind(deadline_s)
        if finding := flaw(snapshot, writes):
            yield finding
        else:
            flawless[frozenset(snapshot.lists)].append(snapshot)
    yield from filter(None, starmap(regress, rereads(snapshots)))
    acknowledged = _acknowledged_by_key(writes.values())
    for keys, group in flawless.items():
        _mind(deadline_s)
        of_group = {write for key in keys for write in acknowledged[key]}
        yield from disorder(group, writes, sorted(of_group, key=lambda write: write.request.end))


def _acknowledged_by_key(writes: Iterable[Write]) -> Mapping[str, list[Write]]:
    by_key: defaultdict[str, list[Write]] = defaultdict(list)
    for write in dict.fromkeys(writes):
        for key, _ in write.appends if write.request.ok else ():
            by_key[key].append(write)
    return by_key


def _mind(deadline_s: float) -> None:
    if time.monotonic() > deadline_s:
        raise TimeoutError
