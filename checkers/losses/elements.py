"""Finds the acknowledged elements of sets, feeds and lists that no final read of their key contains.

An isolation level without real-time order cannot show such a loss: it may place every later read before the write.
"""

import json
from collections import Counter
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import product
from typing import TYPE_CHECKING, Any, NamedTuple

from splitbrain.checkers.common.collection import count
from splitbrain.checkers.common.findings import at
from splitbrain.harness.basics.errors import HistoryError
from splitbrain.harness.contracts.checker import Anomaly, Loss
from splitbrain.harness.history.operation import Operation
from splitbrain.harness.impact.writes import Read, Write, final_reads, may_be_cached, reads_after, writes_of

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

_NOWHERE = "no final read contains it"


@dataclass(frozen=True, slots=True)
class Dialect:
    """How a workload writes and reads elements. Keys are text, as in an anomaly.

    `written` returns the keys and elements that an invocation adds. `shown` returns the keys and lists that a
    completion of the function `read` contains.
    """

    verb: str
    read: str
    written: Callable[[Operation], Iterable[tuple[str, Any]]]
    shown: Callable[[Operation], Iterable[tuple[str, Sequence[Any]]]]


def collection(add: str) -> Dialect:
    """Returns the dialect in which one function adds its value, and `read` returns all values of a key."""
    return Dialect(add, "read", lambda op: [(str(op.key), op.value)] if op.f == add else [], _listed)


def _listed(read: Operation) -> list[tuple[str, Sequence[Any]]]:
    if not isinstance(read.value, list | tuple | None):
        raise HistoryError(f"event {read.index}: expected a list, read {read.value!r:.80}")
    return [(str(read.key), read.value or ())]


def _steps(action: str) -> Callable[[Operation], Iterator[tuple[str, Any]]]:
    def steps(op: Operation) -> Iterator[tuple[str, Any]]:
        for step in (op.value if isinstance(op.value, list | tuple) else [op.value]) if op.f == "txn" else ():
            match step:
                case ["append", key, value] | ["r", key, (list() | tuple() | None) as value]:
                    if step[0] == action:
                        yield str(key), (value or () if action == "r" else value)
                case _:
                    raise HistoryError(f"event {op.index}: expected an append or a list, read {step!r:.80}")

    return steps


LISTS = Dialect("append", "txn", _steps("append"), _steps("r"))


class Element(NamedTuple):
    key: str
    value: Any
    write: Write


class Elements:
    """The acknowledged elements of a history, except those that are `excused`. Raises `HistoryError`.

    `lost` are those that no final read has. `partly_seen` counts the others that some final read lacks. Without a final
    phase, the final reads are those that began after the last write.
    """

    def __init__(self, history: History, dialect: Dialect, excused: Collection[Hashable] = ()) -> None:
        self._history = history
        self._dialect = dialect
        self.acknowledged = [
            Element(key, value, write)
            for write in writes_of(history)
            if write.is_acknowledged
            for key, value in dialect.written(history[write.row])
            if _hashable(value) not in excused
        ]
        last_row = max((history.completion(one.write.row) or 0 for one in self.acknowledged), default=None)
        self._reads: dict[str, list[tuple[Read, set[Hashable]]]] = {}
        self._somewhere: dict[str, set[Hashable]] = {}
        self._everywhere: dict[str, set[Hashable]] = {}
        for read in final_reads(history, dialect.read, after=history[last_row].index) if last_row else ():
            self._take(read)
        self.keys = Counter(element.key for element in self.acknowledged)
        self.unread = [key for key in self.keys if key not in self._reads]
        self.lost = self._missing_from(self._somewhere)
        self.partly_seen = len(self._missing_from(self._everywhere)) - len(self.lost)

    def _take(self, read: Read) -> None:
        for key, values in self._dialect.shown(read[1]):
            found = _set_of(values)
            self._reads.setdefault(key, []).append((read, found))
            self._somewhere.setdefault(key, set()).update(found)
            self._everywhere.setdefault(key, set(found)).intersection_update(found)

    def _missing_from(self, found: dict[str, set[Hashable]]) -> list[Element]:
        return [one for one in self.acknowledged if one.key in found and _hashable(one.value) not in found[one.key]]

    def anomaly(self, element: Element) -> Anomaly:
        completed = self._history[self._history.completion(element.write.row) or element.write.row]
        read, _ = self._reads[element.key][-1]
        servers = {done.node for (_, done), _ in self._reads[element.key]}
        state = f"the final read on {read[1].node} lacks it" if servers == {read[1].node} - {None} else _NOWHERE
        message = (
            f"the {self._dialect.verb} of {json.dumps(element.value)} to key {element.key} was acknowledged at "
            f"{at(completed.time)}, but {state}"
        )
        reads = (op.index for op in read)
        return Anomaly("lost-write", message, (element.write.event, completed.index, *reads), element.key)

    def loss(self) -> Loss:
        partly_seen = self.partly_seen
        why = f"{count(partly_seen, 'write')} reached only some of the copies" if partly_seen else ""
        if self.unread:
            why = f"no final read of {count(len(self.unread), 'key')} was answered, such as {self.unread[0]}"
        if not self.acknowledged:
            return Loss(None, "no write was acknowledged")
        if not self.lost:
            return Loss(None if self.unread else 0, why, partly_seen=partly_seen)
        if misplaced := self._misplaced():
            return Loss(None, misplaced)
        events = frozenset(element.write.event for element in self.lost)
        return Loss(len(self.lost), why, events, self.anomaly(self.lost[0]), not self._has_vanished(), partly_seen)

    def _misplaced(self) -> str:
        """Describes a final read that has only another key's elements, as if it were the reply to another request."""
        written: dict[str, set[Hashable]] = {}
        for write in writes_of(self._history):
            for key, value in self._dialect.written(self._history[write.row]):
                written.setdefault(key, set()).add(_hashable(value))
        for key, reads in self._reads.items():
            foreign = (found for _, found in reads if found and found.isdisjoint(written.get(key, ())))
            for found, (other, values) in product(foreign, written.items()):
                if found <= values:
                    return f"a final read of key {key} returned the elements of key {other}"
        return ""

    def _has_vanished(self) -> bool:
        """Returns whether a read had returned one of the missing elements, which shows that they are not just late."""
        lacking = (read for element in self.lost for read, _ in self._reads[element.key])
        if may_be_cached(self._history, self.lost[0].write.event, lacking):
            return False
        missing: dict[str, set[Hashable]] = {}
        for element in self.lost:
            missing.setdefault(element.key, set()).add(_hashable(element.value))
        return any(
            key in missing and not missing[key].isdisjoint(_set_of(values))
            for _, read in reads_after(self._history, self._dialect.read, self.lost[0].write.event)
            for key, values in self._dialect.shown(read)
        )


def _hashable(value: Any) -> Hashable:
    return value if isinstance(value, int | str) else repr(value)


def _set_of(values: Sequence[Any]) -> set[Hashable]:
    return set(values) if set(map(type, values)) <= {int, str} else set(map(_hashable, values))
