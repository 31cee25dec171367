"""Availability: the service answers a given share of the operations invoked during faults.

The share is that of a load which arrives evenly over time and over the nodes, however long the actual clients waited
(`checkers._liveness.service_time`). Successful operations count as answered. So does a refused compare-and-set that
returned the current value. Timeouts, other failures, and requests that waited for the end of a fault are unanswered.

A window is the interval in which a fault is active. The claim must hold in the windows of each family of faults, so
that harmless faults cannot make up for an outage.

`harness.judging.partition_sides` defines the majority and minority sides of a partition. `after` excludes the first
seconds of a window, to allow for a leader election. Any fault can cause an election, so this grace period also applies
when a fault of another family starts inside the window.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from functools import partial
from operator import itemgetter
from typing import TYPE_CHECKING, Annotated, Any

from splitbrain.checkers import availability_counts
from splitbrain.checkers._liveness.interference import is_mild
from splitbrain.checkers._liveness.service_time import Service, regular_answers
from splitbrain.checkers.availability_counts import Survey, Window
from splitbrain.checkers.latency_counts import Count
from splitbrain.harness.contracts.checker import Anomaly, Budget, Result
from splitbrain.harness.contracts.faults import FaultSpan, Status, load_end_ns, spans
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
from splitbrain.harness.judging.partition_sides import Side

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

SIDES = ("majority", "minority", "all")


LOAD = "load"
"""With `during: load`, the checker counts every operation of the load phase, whether or not a fault was active."""

_HIDDEN_MAX = 0.25
"""The fraction of the time that may go unobserved in a pass. Requests often hang a little beyond a grace period."""

_WAITING = "the clients were waiting for requests that do not count; shorten the timeout, or add clients"

_FAMILY = Kind(
    "a family of faults, such as partition", lambda value: isinstance(value, str) and value != "", "must name"
)


class Availability:
    """Availability: the service answers a given share of the operations invoked during faults.

    The share is weighted by time and by node, so it is the same whether requests are refused or hang. A run without
    faults is judged on its whole load, with all nodes on the majority side.

    Args:
        min: fraction of the operations that must be answered, from 0 to 1.
        side: the side of a partition whose clients count: `majority`, `minority`, or `all`.
        during: the family of faults during which operations count, such as `partition`, or `load` for the whole load;
            every family by default.
        after: grace period after the start of each fault, such as `2s`, to allow for an election.
        of: the kind of operation that counts, such as `read`; every kind by default.
        in_flight: whether to count operations in flight when a fault ended. One that had waited unusually long by then
            is always unanswered.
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
        """Measures availability.

        `stats` is the output of `Survey.to_json`. `stats["judged"]` also contains this checker's options.
        `stats["left_out"]` lists the faults whose effect is indeterminate.
        """
        faults, end_ns = spans(history), load_end_ns(history)
        applied = [fault for fault in faults if fault.applied]
        unsure = [fault for fault in faults if fault.status is Status.INDETERMINATE and self._concerns(fault)]
        is_whole_load = self.during == LOAD or (not faults and self.during is None)
        windows = [Window("", "", 0, end_ns)] if is_whole_load else self._windows(applied)
        answers = regular_answers(history)
        service = Service(history, answers, applied, of=self.of, in_flight=self.in_flight)
        if self.of is not None:
            answers = answers.of(self.of)
        if not self.in_flight:
            answers = answers.decided_by(window.end_ns for window in windows)
        side = None if self.side == "all" else Side(self.side)
        after_ns = round(self.after_s * 1e9)
        survey = partial(availability_counts.take, answers, faults, after_ns=after_ns, side=side, service=service)
        found = survey(windows)
        stats = self._stats(found, unsure)
        note = _left_out(unsure)
        if found.judged.count.share is None:
            return Result(Verdict.INCONCLUSIVE, "availability", (), stats, self._nothing(found, windows) + note)
        if (family := self._violated(found)) is not None:
            failed = [window for window in windows if family in ("", window.family)]
            summary = self._summary(found.families.get(family, found.judged.count), failed)
            witnesses = (survey(failed) if family else found).unanswered
            anomaly = Anomaly("unavailable", summary + _worst(found, side), tuple(witnesses), details=stats["judged"])
            return Result(Verdict.FAIL, "availability", [anomaly], stats, summary + note)
        doubt = self._unobserved(found) or self._excused(survey, windows, faults, unsure)
        why = self._summary(found.judged.count, windows) + (f"; but {doubt}" if doubt else "") + note
        return Result(Verdict.INCONCLUSIVE if doubt else Verdict.PASS, "availability", (), stats, why)

    def _concerns(self, fault: FaultSpan) -> bool:
        return self.during in (None, fault.family)

    def _windows(self, faults: Sequence[FaultSpan]) -> list[Window]:
        return [Window(span.id, span.family, span.start_ns, span.end_ns) for span in faults if self._concerns(span)]

    def _stats(self, found: Survey, unsure: Sequence[FaultSpan]) -> dict[str, Any]:
        stats = found.to_json()
        stats["left_out"] = [fault.id for fault in unsure]
        stats["judged"] |= {"side": self.side, "during": self.during, "after_s": self.after_s, "min": self.min}
        if self.of is not None:
            stats["judged"]["of"] = self.of
        return stats

    def _falls_short(self, share: float | None) -> bool:
        rounding = 1e-9 if self.min < 1 else 0
        return share is not None and share < self.min - rounding

    def _violated(self, found: Survey) -> str | None:
        """Returns "" if the claim is violated on the whole, else a family during which it is violated, else None."""
        counts = {"": found.judged.count, **found.families}
        return next((family for family, count in counts.items() if self._falls_short(count.share)), None)

    def _unobserved(self, found: Survey) -> str:
        """Returns why too little was observed for a pass, or ""."""
        for family, count in found.families.items():
            time = count.time
            whole_ns, certain_ns = time.observed_ns + time.hidden_ns, time.served_ns - time.guessed_ns
            if time.hidden_ns > _HIDDEN_MAX * whole_ns and self._falls_short(certain_ns / whole_ns):
                return f"for {time.hidden_ns / whole_ns:.0%} of the {family or 'judged'} time, {_WAITING}"
            unseen_ns = found.unseen_ns(family)
            if unseen_ns and self._falls_short(certain_ns / (time.observed_ns + unseen_ns)):
                return f"on some node, for most of a {family or 'judged'} window, {_WAITING}"
            if time.guessed_ns and self._falls_short(certain_ns / time.observed_ns):
                certain = f"only {_percent(certain_ns / time.observed_ns)} is certain"
                return f"{certain}, because the clients were waiting when the service returned; shorten the timeout"
        return ""

    def _excused(
        self,
        survey: Callable[..., Survey],
        windows: Sequence[Window],
        faults: Sequence[FaultSpan],
        unsure: Sequence[FaultSpan],
    ) -> str:
        """Returns why a pass would rest on time that was left out for a doubtful reason, or ""."""
        if unsure and self._violated(survey([*windows, *self._windows(unsure)])) is not None:
            return "the claim does not hold if the faults with an indeterminate effect count"
        mild = [fault for fault in faults if is_mild(fault) and fault.status is not Status.SKIPPED]
        severe = [fault for fault in faults if not is_mild(fault)]
        overlapped = [window for window in windows if any(fault.id == window.fault for fault in severe)]
        if mild and overlapped and (without_mild := survey(overlapped)).judged.count.share is None:
            return self._nothing(without_mild, overlapped)
        if self.after_s and mild and overlapped and self._violated(survey(overlapped, excusing=severe)) is not None:
            families = ", ".join(sorted({fault.family for fault in mild}))
            return f"an outage is excused only by the grace period of {families} faults: test without them"
        return ""

    def _nothing(self, found: Survey, windows: Sequence[Window]) -> str:
        if not windows:
            return f"no {self.during or 'fault'} is known to have been active, so there is no window to judge"
        left_out = f", later than {self.after_s:g} s after a fault began" if self.after_s else ""
        waiting = f": {_WAITING}" if found.judged.count.time.hidden_ns else ""
        return f"no client {self._what()} was invoked {self._where()} {_during(windows)}{left_out}{waiting}"

    def _summary(self, count: Count, windows: Sequence[Window]) -> str:
        when = "during the load" if self.during == LOAD else _during(windows)
        figure = f"{_percent(count.share or 0)} available {self._where()} {when}"
        return f"{figure} (by time, from {count.ops:,} {self._what()}s); required: at least {self.min * 100:g} %"

    def _what(self) -> str:
        return "operation" if self.of is None else f"{self.of} operation"

    def _where(self) -> str:
        return "on all sides" if self.side == "all" else f"on the {self.side} side"


def _during(windows: Sequence[Window]) -> str:
    if not windows[0].fault:
        return "during the load, in which no fault was injected"
    families = sorted({window.family for window in windows})
    return f"in {len(windows)} {', '.join(families)} window{'s' * (len(windows) != 1)}"


def _percent(share: float) -> str:
    """Formats availability as a percentage, rounded down so that a shortfall never appears to meet the claim."""
    return f"{math.floor(share * 10_000 + 1e-6) / 100:g} %"


def _left_out(unsure: Sequence[FaultSpan]) -> str:
    if not unsure:
        return ""
    more = f" and {len(unsure) - 1} more" if len(unsure) > 1 else ""
    return f"; left out, because the effect is indeterminate: {unsure[0].id} ({unsure[0].why}){more}"


def _worst(found: Survey, side: Side | None) -> str:
    """Describes the fault window with the lowest availability. Returns "" if fewer than two windows have operations."""
    shares: list[tuple[float, Window]] = []
    for window, sides in found.windows:
        count = Count()
        for where in sides if side is None else [side]:
            count.add(sides[where])
        if count.share is not None:
            shares.append((count.share, window))
    if len(shares) < 2:
        return ""
    share, window = min(shares, key=itemgetter(0))
    span = f"{window.start_ns / 1e9:.1f} s to {window.end_ns / 1e9:.1f} s"
    return f"; the worst was {window.fault} ({span}): {_percent(share)}"
