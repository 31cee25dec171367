"""Notices during a run that an element has vanished from a set, so that the final reads can decide at once."""

from collections import defaultdict
from collections.abc import Callable
from typing import TYPE_CHECKING

from splitbrain.harness.contracts.checker import SUSPECTED_LOSS, Anomaly
from splitbrain.harness.history.operation import Operation, Type

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

ABSENCE_S = 5
"""Longer than a restarted replica usually needs to catch up. A wrong suspicion costs one short run."""


class VanishedElements:
    """The suspector of a checker of sets."""

    def stream(self, so_far: Callable[[], History]) -> _Stream:
        return _Stream()


class _Stream:
    """Suspects a loss if a node has stopped returning an element, and no node returns it for `ABSENCE_S`."""

    def __init__(self) -> None:
        self.ops = 0
        self._shown: defaultdict[tuple[object, str | None], set[str]] = defaultdict(set)
        """The elements that each node has returned for each key."""
        self._absent: dict[object, dict[str, Operation]] = {}
        """The vanished elements of each key, each with the first read that lacked it."""

    def feed(self, batch: History) -> Anomaly | None:
        self.ops += sum(kind == Type.INVOKE for kind in batch.types())
        return next(filter(None, map(self._follow, _latest_reads(batch))), None)

    def _follow(self, read: Operation) -> Anomaly | None:
        elements, shown = set(map(str, read.value or ())), self._shown[read.key, read.node]
        absent = {
            element: first for element, first in self._absent.get(read.key, {}).items() if element not in elements
        }
        for element in sorted(shown - elements):
            absent.setdefault(element, read)
        shown |= elements
        self._absent[read.key] = absent
        for element, first in absent.items():
            if read.time - first.time >= ABSENCE_S * 1e9:
                message = f"{element} vanished from {first.node}, and no read returned it for {ABSENCE_S} s."
                return Anomaly(SUSPECTED_LOSS, message, (first.index,), str(read.key))
        return None


def _latest_reads(batch: History) -> list[Operation]:
    """Returns the last successful read of each key on each node. Decoding all would slow down a fast load."""
    (functions, names), keys, nodes = batch.core.codes("f"), batch.core.codes("key")[0], batch.core.codes("node")[0]
    events = enumerate(zip(batch.types(), memoryview(functions), memoryview(keys), memoryview(nodes), strict=True))
    rows = {(key, node): row for row, (kind, f, key, node) in events if kind == Type.OK and names[f] == "read"}
    return [batch[row] for row in sorted(rows.values())]
