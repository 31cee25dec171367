"""Availability: the service answers a given share of the operations invoked during faults.

A window is the interval in which a fault is active. An operation belongs to the window in which it was invoked, even if
the operation times out later. The operation is attributed to its worker's node. Successful operations count as
answered. So does a refused compare-and-set that returned the current value. Timeouts and other failures, such as
"temporarily unavailable", count as unanswered.

`harness.judging.partition_sides` defines the majority and minority sides of a partition. `after` excludes the first
seconds of a window, to allow for a leader election. Any fault can cause an election, so this grace period also applies
when a fault of another family starts inside the window.

The checker counts invocations, because counting completions would make a hung service look fully available. Operations
are not weighted by time, because a node that received no requests would then look available.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import TYPE_CHECKING, Annotated

from splitbrain.checkers import availability_counts
from splitbrain.checkers.availability_counts import Survey, Window
from splitbrain.checkers.latency_counts import Count
from splitbrain.harness.contracts.checker import Anomaly, Budget, Result
from splitbrain.harness.contracts.faults import FaultSpan, load_end_ns, spans
from splitbrain.harness.contracts.option_signatures import (
    DURATION,
    FLAG,
    OPERATION,
    SHARE,
    Kind,
    Takes,
    declared,
    one_of,
)
from splitbrain.harness.contracts.units import duration_s
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging.answers import client_answers
from splitbrain.harness.judging.partition_sides import Side

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

SIDES = ("majority", "minority", "all")


LOAD = "load"
"""With `during: load`, the checker counts every operation of the load phase, whether or not a fault was active."""

_FAMILY = Kind(
    "a family of faults, such as partition", lambda value: isinstance(value, str) and value != "", "must name"
)


class Availability:
    """Availability: the service answers a given share of the operations invoked during faults.

    A run without faults is judged on its whole load, with all nodes on the majority side.

    Args:
        min: fraction of the operations that must be answered, from 0 to 1.
        side: the side of a partition whose clients count: `majority`, `minority`, or `all`.
        during: the family of faults during which operations count, such as `partition`, or `load` for the whole load;
            every family by default.
        after: grace period after the start of each fault, such as `2s`, to allow for an election.
        of: the kind of operation that counts, such as `read`; every kind by default.
        in_flight: whether to count operations in flight when a fault ended, which may have succeeded only because it
            ended.
    """

    covered_by_invocations = True

    @declared("availability")
    def __init__(
        self,
        *,
        min: Annotated[float, Takes(SHARE)] = 1.0,
        side: Annotated[str, Takes(one_of(*SIDES))] = "all",
        during: Annotated[str | None, Takes(_FAMILY)] = None,
        after: Annotated[float | str, Takes(DURATION)] = 0.0,
        of: Annotated[str | None, Takes(OPERATION)] = None,
        in_flight: Annotated[bool, Takes(FLAG)] = True,
    ) -> None:
        self.min = float(min)
        self.in_flight = in_flight
        self.of = of
        self.side = side
        self.during = during
        self.after_s = duration_s(after)

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks availability in one pass.

        `stats` is the output of `Survey.to_json`. `stats["judged"]` also contains this checker's options.
        """
        faults = spans(history)
        windows = self._windows(faults, load_end_ns(history))
        side = None if self.side == "all" else Side(self.side)
        answers = client_answers(history) if self.of is None else client_answers(history).of(self.of)
        if not self.in_flight:
            answers = answers.decided_by(window.end_ns for window in windows)
        found = availability_counts.take(answers, faults, windows, after_ns=round(self.after_s * 1e9), side=side)
        stats = found.to_json()
        stats["judged"] |= {"side": self.side, "during": self.during, "after_s": self.after_s, "min": self.min}
        if self.of is not None:
            stats["judged"]["of"] = self.of
        count = found.judged.count
        if not count.ops:
            return Result(Verdict.INCONCLUSIVE, "availability", (), stats, self._nothing(windows))
        summary = self._summary(count, windows)
        if count.ok >= self.min * count.ops - 1e-9:
            return Result(Verdict.PASS, "availability", (), stats, summary)
        message = summary + _worst(found, side)
        anomaly = Anomaly("unavailable", message, tuple(found.unanswered), details=stats["judged"])
        return Result(Verdict.FAIL, "availability", [anomaly], stats, summary)

    def _windows(self, faults: Sequence[FaultSpan], load_end: int) -> list[Window]:
        if self.during == LOAD or (not faults and self.during is None):
            return [Window("", "", 0, load_end)]
        return [
            Window(span.id, span.family, span.start_ns, span.end_ns)
            for span in faults
            if span.applied and self.during in (None, span.family)
        ]

    def _nothing(self, windows: Sequence[Window]) -> str:
        if not windows:
            return f"no {self.during or 'fault'} is known to have been active, so there is no window to judge"
        left_out = f", later than {self.after_s:g} s after a fault began" if self.after_s else ""
        return f"no client {self._what()} was invoked {self._where()} {_during(windows)}{left_out}"

    def _summary(self, count: Count, windows: Sequence[Window]) -> str:
        when = "during the load" if self.during == LOAD else _during(windows)
        return (
            f"{_percent(count)} of {count.ops:,} {self._what()}s invoked {self._where()} {when} were "
            f"answered; required: at least {self.min * 100:g} %"
        )

    def _what(self) -> str:
        return "operation" if self.of is None else f"{self.of} operation"

    def _where(self) -> str:
        return "on all sides" if self.side == "all" else f"on the {self.side} side"


def _during(windows: Sequence[Window]) -> str:
    if not windows[0].fault:
        return "during the load, in which no fault was injected,"
    families = sorted({window.family for window in windows})
    return f"in {len(windows)} {', '.join(families)} window{'s' * (len(windows) != 1)}"


def _percent(count: Count) -> str:
    """Formats availability as a percentage, rounded down so that a shortfall never appears to meet the claim."""
    return f"{math.floor(count.ok / count.ops * 10_000) / 100:g} %"


def _worst(found: Survey, side: Side | None) -> str:
    """Describes the fault window with the lowest availability. Returns "" if fewer than two windows have operations."""
    shares: list[tuple[float, Window, Count]] = []
    for window, sides in found.windows:
        count = Count()
        for where in sides if side is None else [side]:
            count.add(sides[where])
        if count.share is not None:
            shares.append((count.share, window, count))
    if len(shares) < 2:
        return ""
    _, window, count = min(shares, key=lambda one: one[0])
    span = f"{window.start_ns / 1e9:.1f} s to {window.end_ns / 1e9:.1f} s"
    return f"; the worst was {window.fault} ({span}): {count.ok:,} of {count.ops:,}"
