"""Decides whether the reads after a heal show that every node caught up within a time limit."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterator, Sequence
from operator import attrgetter
from typing import TYPE_CHECKING

from splitbrain.checkers._liveness.deadlines import Unconfirmed, with_leeway
from splitbrain.checkers._liveness.interference import Interference
from splitbrain.checkers.visibility import Kind, Miss, Read, Thing
from splitbrain.harness.contracts.faults import FaultSpan, load_end_ns
from splitbrain.harness.judging.answers import NO_NODE, client_answers

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

_START = attrgetter("start_ns")


def is_backlog(miss: Miss, healed_ns: int) -> bool:
    """Returns whether a miss concerns only updates that were known by the time of a heal."""
    if miss.update.known_ns > healed_ns or miss.read.start_ns < healed_ns:
        return False
    returned = miss.read.values if miss.thing.kind is Kind.REGISTER else ()
    return all(miss.thing.updates[value].known_ns <= healed_ns for value in returned)


class CaughtUp:
    """The reads and misses that follow each heal. Call `take` with every miss before `unconfirmed`."""

    def __init__(self, history: History, faults: Sequence[FaultSpan], things: Sequence[Thing], within_ns: int) -> None:
        answers = client_answers(history)
        self._nodes = answers.nodes
        self._node_of = {
            index: answers.nodes[node]
            for index, node in zip(answers.index, answers.node, strict=True)
            if node != NO_NODE
        }
        self._interference = Interference(faults, answers.nodes)
        self._things = things
        self._within_ns = within_ns
        self._load_end_ns = load_end_ns(history)
        self._heals_ns = sorted({fault.healed_at_ns for fault in faults if fault.healed_at_ns is not None})
        self._away_ns = {
            (node, healed_ns): self._interference.next_away_ns(node, healed_ns)
            for node in answers.nodes
            for healed_ns in self._heals_ns
        }
        self._lagging: dict[int, set[tuple[int, ...]]] = defaultdict(set)
        self._late: dict[int, dict[bool, Miss]] = defaultdict(dict)

    def take(self, miss: Miss) -> None:
        read = miss.read
        first, last = bisect_left(self._heals_ns, miss.update.known_ns), bisect_right(self._heals_ns, read.start_ns)
        for healed_ns in self._heals_ns[first:last]:
            if not is_backlog(miss, healed_ns):
                continue
            self._lagging[healed_ns].add(read.ops)
            if read.start_ns > healed_ns + self._within_ns:
                ends = (read.node, self._node_of.get(miss.update.ops[0]))
                is_excused = any(self._was_away(node, healed_ns, read.start_ns) for node in ends)
                self._late[healed_ns].setdefault(is_excused, miss)

    def unconfirmed(self, healed_ns: int) -> Iterator[Unconfirmed]:
        """Yields the reasons why a heal does not confirm the claim."""
        deadline_ns = healed_ns + self._within_ns
        for is_excused, miss in self._late[healed_ns].items():
            seconds, others = (miss.read.start_ns - healed_ns) / 1e9, self._interference.during(healed_ns, deadline_ns)
            late = f"a read on {miss.read.node} missed an update after {seconds:.3f} s"
            yield Unconfirmed(
                f"{late}, which {others or 'a later fault'} may explain; test the faults separately", is_excused
            )
        for node in self._nodes:
            if self._has_caught_up(node, healed_ns):
                continue
            unread = f"no read shows that {node} caught up in time"
            if self._was_away(node, healed_ns, deadline_ns):
                yield Unconfirmed(f"{unread}, because of another fault; lengthen the intervals", is_excused=True)
            elif self._load_end_ns < deadline_ns:
                yield Unconfirmed(f"{unread}; lengthen the load", is_excused=not self._lagging[healed_ns])
            else:
                yield Unconfirmed(f"{unread}; raise the rate, or shorten the timeout")

    def _was_away(self, node: str | None, healed_ns: int, until_ns: int) -> bool:
        return node is not None and self._away_ns[node, healed_ns] <= until_ns

    def _has_caught_up(self, node: str, healed_ns: int) -> bool:
        """Returns whether a node was up to date in its last read of every key, or in a read near the deadline."""
        lagging = self._lagging[healed_ns]
        written = [
            thing for thing in self._things if any(update.known_ns <= healed_ns for update in thing.updates.values())
        ]
        last_reads = [self._last_read(thing, node, healed_ns) for thing in written]
        if all(read is not None and read.ops not in lagging for read in last_reads):
            return True
        latest = max(filter(None, last_reads), key=_START, default=None)
        return latest is not None and latest.ops not in lagging and latest.start_ns >= healed_ns + self._within_ns // 2

    def _last_read(self, thing: Thing, node: str, healed_ns: int) -> Read | None:
        first = bisect_left(thing.reads, healed_ns, key=_START)
        last = bisect_right(thing.reads, healed_ns + with_leeway(self._within_ns), key=_START)
        return next((read for read in reversed(thing.reads[first:last]) if read.node == node), None)
