"""Watches: each watch reports every change since its start exactly once and in order, and all watches agree.

`write` takes a unique integer and returns `[revision, number]`, where an unknown revision is null. `watch` takes a
start revision, or null for the present, and returns the revision at which the watch starts. `poll` returns the changes
since the previous poll as `[[revision, key, number], ...]`. Revisions are integers that increase with every change to
any key. A process has at most one watch, so a new `watch` replaces the previous watch. An unsuccessful `watch` or
`poll` ends the watch.

    {process 0, ok, write, key 3, [7, 12]}
    {process 1, ok, watch, 5}
    {process 1, ok, poll, [[5, 3, 10], [8, 1, 13]]}        missed: the change at revision 7
    {process 1, ok, poll, [[6, 2, 11]]}                    went-back: 6 after 8
"""

from bisect import bisect_left
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, ClassVar, NamedTuple

from splitbrain.checkers.common.collection import count
from splitbrain.checkers.common.findings import Findings
from splitbrain.checkers.common.requests import Request, requests
from splitbrain.harness.contracts.checker import Budget, Checker, Result

if TYPE_CHECKING:
    from collections.abc import Mapping

    from splitbrain.harness.history.history import History

KINDS = ("went-back", "repeated", "too-early", "missed", "different", "unwritten")


class Change(NamedTuple):
    """One change to a key. `source` is the operation that reported the change."""

    revision: int
    key: str
    number: int
    source: Request


@dataclass(slots=True)
class Watching:
    """One watch: its start revision (`begin`), its `watch` operation (`opened`) and its reported `changes`."""

    begin: int
    opened: Request
    changes: list[Change] = field(default_factory=list)


class Watches(Checker):
    """Watches: each watch reports every change since its start exactly once and in order, and all watches agree.

    - `went-back`: a change is reported after one with a higher revision.
    - `repeated`: a change is reported twice in a row.
    - `too-early`: a change precedes the watch's start revision.
    - `missed`: a change is not reported, although a later one is.
    - `different`: two watches, or a watch and the response to a write, disagree about a change.
    - `unwritten`: a change is reported although its write failed or had not been invoked.
    """

    figures: ClassVar[Mapping[str, str]] = {"watches that went back": "went_back", "gaps in watches": "missed"}

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks the watches. `stats` has `writes`, `watches`, `reported`, `unseen` and a count per anomaly kind.

        `unseen` counts acknowledged writes after the last reported revision. The result is inconclusive if there are
        unseen writes, if nothing was reported, or if a node's final watches stay behind. Raises `HistoryError`.
        """
        writes, watches = _read(history)
        findings = Findings(*KINDS)
        for watching in watches:
            _order(watching, findings)
        acknowledged = [change for change in map(_acknowledged, writes.values()) if change]
        reported = [change for watching in watches for change in watching.changes]
        agreed = _agreed([*acknowledged, *reported], findings)
        for watching in watches:
            _gaps(watching, agreed, findings)
        _sources(reported, writes, findings)
        last = max((change.revision for change in reported), default=0)
        unseen = sum(change.revision > last for change in acknowledged)
        stats = {"writes": len(writes), "watches": len(watches), "reported": len(reported), "unseen": unseen}
        unproven = "" if reported else "no watch reported anything"
        if reported and unseen:
            unproven = f"{count(unseen, 'acknowledged write')} came after the last change that any watch reported"
        elif reported and (behind := _nodes_behind(watches, last)):
            unproven = f"the final watches on {', '.join(behind)} did not reach revision {last}, which others reported"
        passed = f"all {len(watches):,} watches reported every change, in order ({len(reported):,} reported in all)"
        return findings.result("watches", stats, passed=passed, unproven=unproven)


def _nodes_behind(watches: Iterable[Watching], last: int) -> list[str]:
    """Returns the nodes on which watches of the final phase should have reported revision `last`, but none did."""
    reached: dict[str, bool] = {}
    for watching in watches:
        node = watching.opened.node
        if watching.opened.final and node is not None and watching.begin <= last:
            reached[node] = reached.get(node, False) or any(change.revision == last for change in watching.changes)
    return sorted(node for node, has_reached in reached.items() if not has_reached)


def _read(history: History) -> tuple[dict[int, Request], list[Watching]]:
    """Returns a map from each written integer to its write, and a list of all watches. Raises `HistoryError`."""
    writes: dict[int, Request] = {}
    watches: list[Watching] = []
    running: dict[int, Watching] = {}
    for request in requests(history, "write", "watch", "poll"):
        if request.f == "write":
            if not _is_whole(request.asked) or request.asked in writes:
                raise request.malformed("each write must have a unique, non-negative integer as its value")
            writes[request.asked] = request
        elif not request.ok:
            running.pop(request.process, None)
        elif request.f == "watch":
            if not _is_whole(request.got):
                raise request.malformed("a watch must return its start revision")
            running[request.process] = Watching(request.got, request)
            watches.append(running[request.process])
        elif request.process not in running:
            raise request.malformed("a process completed a poll without starting a watch first")
        else:
            running[request.process].changes += _reported(request)
    return writes, watches


def _reported(poll: Request) -> list[Change]:
    """Parses the changes that a poll returned. Raises `HistoryError`."""
    try:
        changes = [Change(revision, str(key), number, poll) for revision, key, number in poll.got]
    except TypeError, ValueError:
        changes = [Change(-1, "", -1, poll)]
    if not all(_is_whole(change.revision) and _is_whole(change.number) for change in changes):
        raise poll.malformed("a poll must return [[revision, key, number], ...]")
    return changes


def _acknowledged(write: Request) -> Change | None:
    """Returns the change that a write made, or None if the revision is unknown. Raises `HistoryError`."""
    match write.got if write.ok else None:
        case None | [None, _]:
            return None
        case [revision, number] if _is_whole(revision) and number == write.asked:
            return Change(revision, str(write.key), number, write)
    raise write.malformed("the result of a write must be [revision, written number]")


def _order(watching: Watching, findings: Findings) -> None:
    who = f"the watch of process {watching.opened.process} on {watching.opened.node}"
    before: Change | None = None
    for change in watching.changes:
        what = f"revision {change.revision} of key {change.key}"
        if before and change.revision < before.revision:
            message = f"{who} went back in time: it reported {what} after revision {before.revision}"
            findings.add("went-back", message, [before.source, change.source])
        elif before and change[:2] == before[:2]:
            findings.add("repeated", f"{who} reported {what} twice", [before.source, change.source])
        if change.revision < watching.begin and not (before and before.revision < watching.begin):
            message = f"{who} began at revision {watching.begin}, but reported {what}"
            findings.add("too-early", message, [watching.opened, change.source])
        before = change


def _agreed(changes: Iterable[Change], findings: Findings) -> list[Change]:
    """Returns the distinct changes that watches and writes reported, sorted by revision and key.

    Records an anomaly if two operations disagree about the same change.
    """
    places: dict[tuple[int, str], Change] = {}
    numbers: dict[int, Change] = {}
    for change in changes:
        other = places.setdefault(change[:2], change)
        if other.number == change.number:
            other = numbers.setdefault(change.number, change)
        if other[:3] != change[:3]:
            message = f"{_describe(change)}, but {_describe(other)}"
            findings.add("different", message, [other.source, change.source], change.key)
    return [places[place] for place in sorted(places)]


def _describe(change: Change) -> str:
    what = f"revision {change.revision} is {change.number} in key {change.key}"
    return f"{what} according to the {change.source.f} on {change.source.node}"


def _gaps(watching: Watching, agreed: list[Change], findings: Findings) -> None:
    """Records an anomaly if a watch skipped changes between its start revision and its last reported change."""
    if not watching.changes:
        return
    last = max(watching.changes, key=_revision)
    start, end = (bisect_left(agreed, revision, key=_revision) for revision in (watching.begin, last.revision))
    seen = {change[:2] for change in watching.changes}
    missing = [change for change in agreed[start:end] if change[:2] not in seen]
    if missing:
        first = missing[0]
        message = (
            f"the watch of process {watching.opened.process} on {watching.opened.node} missed "
            f"{count(len(missing), 'change')} from revision {watching.begin} to {last.revision}, first revision "
            f"{first.revision} of key {first.key}"
        )
        findings.add("missed", message, [watching.opened, first.source, last.source])


def _sources(reported: Iterable[Change], writes: Mapping[int, Request], findings: Findings) -> None:
    """Checks that each reported change comes from a write.

    Records an anomaly if the write failed, or if the change was reported before the write was invoked.
    """
    judged: set[int] = set()
    for change in sorted(reported, key=lambda change: change.source.end):
        if change.number in judged:
            continue
        judged.add(change.number)
        write = writes.get(change.number)
        what = f"revision {change.revision} is {change.number} in key {change.key}"
        if write is None or str(write.key) != change.key or write.start > change.source.end:
            findings.add("unwritten", f"{what}, which had not been written", [change.source], change.key)
        elif write.failed:
            findings.add("unwritten", f"{what}, whose write had failed", [write, change.source], change.key)


def _revision(change: Change) -> int:
    return change.revision


def _is_whole(value: Any) -> bool:
    return type(value) is int and value >= 0
