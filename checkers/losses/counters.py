"""Counts the acknowledged additions that the final value of a counter lacks. The sum does not show which they are."""

from collections import defaultdict
from collections.abc import Sequence
from math import ceil
from operator import attrgetter

from splitbrain.checkers.common.findings import at
from splitbrain.checkers.common.requests import Request, Requests
from splitbrain.harness.contracts.checker import Anomaly, Loss

_HIDDEN = "the sum of a counter does not show which additions it contains"


def loss(operations: Requests, initial: int) -> Loss:
    """Returns the fewest lost additions that explain the highest final read of each counter."""
    by_key: dict[str | None, list[Request]] = defaultdict(list)
    for operation in operations:
        if operation.ok or (operation.f == "add" and not operation.failed):
            by_key[operation.key].append(operation)
    counters = [counter for of_key in by_key.values() if (counter := _Counter(of_key, initial)).acknowledged]
    if not counters:
        return Loss(None, "no write was acknowledged")
    if lossy := [counter for counter in counters if counter.lost]:
        may_be_late = not any(counter.has_fallen for counter in lossy)
        return Loss(sum(one.lost for one in lossy), _HIDDEN, example=lossy[0].anomaly(), may_be_late=may_be_late)
    if not all(counter.final_reads for counter in counters):
        return Loss(None, operations.unread("a counter"))
    behind = sum(counter.lacking(min(read.got for read in counter.final_reads)) for counter in counters)
    return Loss(0, "" if all(counter.is_exact for counter in counters) else _HIDDEN, partly_seen=behind)


class _Counter:
    def __init__(self, operations: Sequence[Request], initial: int) -> None:
        adds = [operation for operation in operations if operation.f == "add"]
        self._reads = [operation for operation in operations if operation.f == "read"]
        self.acknowledged = [add.asked for add in adds if add.ok]
        self._unsure = [add.asked for add in adds if not add.ok]
        self._least = initial + sum(self.acknowledged) + sum(min(0, number) for number in self._unsure)
        self.final_reads = [read for read in self._reads if read.final]
        self._highest = max((read.got for read in self.final_reads), default=self._least)
        self.lost = self.lacking(self._highest)

    def lacking(self, value: int) -> int:
        """Returns the fewest acknowledged additions without which the counter can have a value."""
        largest = max(self.acknowledged, default=0)
        if value >= self._least or largest <= 0:
            return 0
        return min(ceil((self._least - value) / largest), len(self.acknowledged))

    @property
    def is_exact(self) -> bool:
        is_sum = all(read.got == self._least for read in self.final_reads)
        return is_sum and not self._unsure and min(self.acknowledged) > 0

    @property
    def has_fallen(self) -> bool:
        """Whether a counter that only grows was once higher than in the end, so that no addition is just late."""
        return min(*self.acknowledged, *self._unsure, 0) == 0 and any(read.got > self._highest for read in self._reads)

    def anomaly(self) -> Anomaly:
        read = max(self.final_reads, key=attrgetter("got"))
        message = (
            f"counter {read.key} is {read.got:,} on {read.node} at {at(read.end_ns)}, and no final read is higher, "
            f"but its acknowledged additions require at least {self._least:,}"
        )
        return Anomaly("lost-write", message, read.ops, read.key)
