"""The requests that clients offered in an interval, and those that were served. Each counts at its invocation."""

from __future__ import annotations

from array import array
from bisect import bisect_left
from itertools import accumulate, compress, islice, pairwise
from statistics import median
from typing import NamedTuple

from splitbrain.harness.judging.answers import OPEN, Answers

SECOND_NS = 1_000_000_000

LAG_S = 2.0
"""How much later than usual the answers of an interval may come. It is the default timeout of a request."""

_RECENT_ANSWERS = 20
"""The number of answers that show the current latency. They should include one to each common kind of request."""

_GROWTH_MIN = 0.01
"""The growth of the latency, in seconds a second, of a queue that gets 1 % more than it can serve."""

_LATENCIES_MIN = 5
"""The number of latencies without which a median says nothing."""


class Interval(NamedTuple):
    """The time `[start_ns, end_ns)` of a history."""

    start_ns: int
    end_ns: int

    @property
    def seconds(self) -> float:
        return max(self.end_ns - self.start_ns, 0) / SECOND_NS

    def parts(self, count: int) -> list[Interval]:
        bounds = [self.start_ns + (self.end_ns - self.start_ns) * step // count for step in range(count + 1)]
        return [Interval(*pair) for pair in pairwise(bounds)]

    def __str__(self) -> str:
        return f"from {self.start_ns / SECOND_NS:.0f} s to {self.end_ns / SECOND_NS:.0f} s"


class Service:
    """The counts of any interval of a history, each in logarithmic time."""

    def __init__(self, answers: Answers) -> None:
        self.answers = answers
        last_ns = max(answers.completed_ns, default=0)
        ends_ns = (last_ns if end_ns == OPEN else end_ns for end_ns in answers.completed_ns)
        times = zip(answers.invoked_ns, ends_ns, strict=True)
        self._latencies_s = array("d", (max(end_ns - start_ns, 0) / SECOND_NS for start_ns, end_ns in times))
        self._waited_s = array("d", accumulate(self._latencies_s, initial=0.0))
        self._served = array("q", accumulate(answers.served, initial=0))
        self._answered_ns = array("q", sorted(compress(answers.completed_ns, answers.served)))

    def offered(self, interval: Interval) -> int:
        return len(self.answers.between(*interval))

    def served(self, interval: Interval) -> int:
        rows = self.answers.between(*interval)
        return self._served[rows.stop] - self._served[rows.start] if rows else 0

    def answered(self, interval: Interval) -> int:
        """Returns the number of served requests that ended in an interval, whenever they were sent."""
        start, stop = (bisect_left(self._answered_ns, at_ns) for at_ns in interval)
        return max(stop - start, 0)

    def waiting(self, interval: Interval) -> float:
        """Returns the mean number of clients that were waiting for an answer."""
        rows = self.answers.between(*interval)
        return (self._waited_s[rows.stop] - self._waited_s[rows.start]) / interval.seconds if rows else 0.0

    def before_fault(self, interval: Interval) -> Interval:
        """Shortens an interval that ends with a fault, so that it has no request which that fault made fail."""
        answers = self.answers
        recent = answers.between(self._overdue_before_ns(interval), interval.end_ns)
        hit = (row for row in recent if not answers.served[row] and self._is_pending(row, interval.end_ns))
        return Interval(interval.start_ns, next((answers.invoked_ns[row] for row in hit), interval.end_ns))

    def before_end(self, interval: Interval) -> Interval:
        """Shortens the last interval of the load, so that it ends with a request that had time for its answer."""
        answers, overdue_ns = self.answers, self._overdue_before_ns(interval)
        for row in reversed(answers.between(*interval)):
            if answers.completed_ns[row] != OPEN or answers.invoked_ns[row] < overdue_ns:
                return Interval(interval.start_ns, answers.invoked_ns[row] + 1)
        return interval

    def ends_in_hang(self, interval: Interval) -> bool:
        """Returns whether the last request of an interval was still waiting when its answer was overdue."""
        rows = self.answers.between(*interval)
        return bool(rows) and self._is_pending(rows[-1], interval.end_ns + self._patience_ns(interval))

    def growth(self, interval: Interval) -> str:
        """Describes the latency if it grew throughout an interval, as behind a growing backlog. Else returns ""."""
        medians_s = []
        for part in interval.parts(4):
            latencies_s = [self._latencies_s[row] for row in self.answers.between(*part) if self.answers.served[row]]
            if len(latencies_s) < _LATENCIES_MIN:
                return ""
            medians_s.append(median(latencies_s))
        if any(later - earlier < _GROWTH_MIN * interval.seconds / 4 for earlier, later in pairwise(medians_s)):
            return ""
        return f"the median latency grew steadily from {medians_s[0] * 1000:,.0f} ms to {medians_s[-1] * 1000:,.0f} ms"

    def _is_pending(self, row: int, at_ns: int) -> bool:
        return self.answers.completed_ns[row] == OPEN or self.answers.completed_ns[row] > at_ns

    def _overdue_before_ns(self, interval: Interval) -> int:
        """Returns the time before which the requests of an interval should have been answered by its end."""
        return max(interval.start_ns, interval.end_ns - self._patience_ns(interval))

    def _patience_ns(self, interval: Interval) -> int:
        """Returns how long an answer may take at the end of an interval, judging by the last that came within it."""
        rows = reversed(self.answers.between(*interval))
        answered = (row for row in rows if self.answers.served[row] and not self._is_pending(row, interval.end_ns))
        slowest_s = max((self._latencies_s[row] for row in islice(answered, _RECENT_ANSWERS)), default=0)
        return round((slowest_s + LAG_S) * SECOND_NS)
