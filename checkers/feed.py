"""Feeds, such as chats and timelines: no entry is lost or duplicated.

Entries are added one at a time, and a read returns all entries in some order.

The key identifies the feed. `add` (named `send` in a chat and `post` on a timeline) takes a unique id, and `read`
returns the list of ids.

    {process 0, ok, send, key 3, 7}
    {process 1, ok, read, key 3, []}        a final read: 7 is lost

An acknowledged entry is *lost* if it is missing from a final read (see `checkers.vanished`). A *doubled* entry
appears twice in one read. An *unwanted* entry appears in a read, although its `add` failed or had not been invoked yet.
"""

from collections import defaultdict
from typing import TYPE_CHECKING, Any, ClassVar

from splitbrain.checkers.common.collection import count
from splitbrain.checkers.common.findings import Findings, at
from splitbrain.checkers.common.requests import Request, requests
from splitbrain.checkers.losses.elements import Elements, collection
from splitbrain.checkers.losses.lag import JudgesEveryNode
from splitbrain.checkers.vanished import vanished
from splitbrain.harness.contracts.checker import Budget, Loss, Result
from splitbrain.harness.verdicts.failovers import without_former_members

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

Entry = str | int


class Feed:
    """The feed operations of a history.

    `all` holds every request, and `entries` holds the additions by id. `reads` pairs each successful read with the ids
    in its response.

    Raises `HistoryError` for a malformed operation.
    """

    def __init__(self, history: History, add: str) -> None:
        self.all = requests(history, add, "read")
        self.entries: dict[Entry, Request] = {}
        self.reads: list[tuple[Request, list[Entry]]] = []
        for request in self.all:
            if request.f == add:
                if not _is_entry(request.asked):
                    raise request.malformed(f"{add} needs an id, which must be a string or an integer")
                if request.asked in self.entries:
                    raise request.malformed(f"{request.asked!r} was already added; each id must be unique")
                self.entries[request.asked] = request
            elif request.ok:
                if not isinstance(request.got, list) or not all(map(_is_entry, request.got)):
                    raise request.malformed("a read must return a list of ids")
                self.reads.append((request, request.got))


class NothingLost(JudgesEveryNode):
    """The base class of checkers that find lost, duplicate and unwanted entries in a feed.

    Subclasses define the checker's `name`, the `noun` for an entry, and the name of the `add` operation.
    """

    judges_final_reads = True
    name: ClassVar[str]
    noun: ClassVar[str]
    add: ClassVar[str]

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks the feeds. `stats` has `entries`, `acknowledged`, `final_reads` and a count per anomaly kind.

        The result is inconclusive if nothing was acknowledged, or a feed with an acknowledged entry has no final read.
        Raises `HistoryError`.
        """
        feed = Feed(without_former_members(history), self.add)
        findings = Findings(f"lost-{self.noun}", f"doubled-{self.noun}", f"unwanted-{self.noun}")
        final: dict[str | None, list[tuple[Request, set[Entry]]]] = defaultdict(list)
        for read, found in feed.reads:
            seen = set(found)
            self._look(feed, read, found, seen, findings)
            if read.final:
                final[read.key].append((read, seen))
        acknowledged = {id: entry for id, entry in feed.entries.items() if entry.ok}
        may_lag = self._may_lag(history)
        for id, entry in acknowledged.items():
            if lacking := vanished(id, final[entry.key], may_lag=may_lag):
                message = (
                    f"{self.noun} {id} of key {entry.key} was acknowledged at {at(entry.end_ns)}, but is missing in "
                    f"the end (read on {lacking.node} at {at(lacking.end_ns)})"
                )
                findings.add(f"lost-{self.noun}", message, [entry, lacking], entry.key)
        reads = sum(map(len, final.values()))
        stats = {"entries": len(feed.entries), "acknowledged": len(acknowledged), "final_reads": reads}
        unread = {entry.key for entry in acknowledged.values() if not final[entry.key]}
        unproven = "" if acknowledged else f"no {self.noun} was acknowledged"
        if unread:
            unproven = feed.all.unread(f"{count(len(unread), 'feed')} with an acknowledged {self.noun}")
        entries = count(len(acknowledged), f"acknowledged {self.noun}")
        passed = f"{count(reads, 'final read')} found each of {entries} exactly once"
        return findings.result(self.name, stats, passed=passed, unproven=unproven)

    def _losses(self, history: History, budget: Budget) -> Loss:
        return Elements(history, collection(self.add)).loss()

    def _look(self, feed: Feed, read: Request, found: list[Entry], seen: set[Entry], findings: Findings) -> None:
        when = f"in {read.key}, read on {read.node} at {at(read.end_ns)}"
        if len(seen) < len(found):
            for id in sorted({id for id in seen if found.count(id) > 1}, key=str):
                message = f"{self.noun} {id} appears {found.count(id)} times {when}"
                findings.add(f"doubled-{self.noun}", message, [read], read.key, element=id)
        for id in seen:
            entry = feed.entries.get(id)
            if entry is None or entry.key != read.key or entry.start > read.end:
                message = f"{self.noun} {id} appears {when}, but had not been added"
                findings.add(f"unwanted-{self.noun}", message, [read], read.key, element=id)
            elif entry.failed:
                message = f"{self.noun} {id} was refused at {at(entry.end_ns)}, but appears {when}"
                findings.add(f"unwanted-{self.noun}", message, [entry, read], read.key, element=id)


def _is_entry(value: Any) -> bool:
    return isinstance(value, str | int) and not isinstance(value, bool)
