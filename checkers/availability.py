"""Availability: the service answers a given share of the operations invoked during faults.

The share is that of a load which arrives evenly over time and over the nodes, however long the actual clients waited
(`checkers.liveness.service_time`). Successful operations count as answered. So does a refusal that names the current
value, or that the data justifies. Timeouts, other failures, and requests that waited for the end of a fault do not.

A window is the interval in which a fault is active. The claim must hold in the windows of each family of faults, so
that harmless faults cannot make up for an outage.

`harness.verdicts.partition_sides` defines the majority and minority sides of a partition. `after` excludes the first
seconds of a window, to allow for a leader election. Any fault can cause an election, so this grace period also applies
when a fault of another family starts inside the window.
"""

import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from copy import copy
from functools import partial
from operator import itemgetter
from typing import TYPE_CHECKING, Annotated, Any

from splitbrain.checkers import availability_counts
from splitbrain.checkers.availability_counts import Survey, Window
from splitbrain.checkers.latency_counts import Count
from splitbrain.checkers.liveness.interference import is_mild
from splitbrain.checkers.liveness.service_time import Service, regular_answers
from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.options import (
    DURATION,
    FLAG,
    OPERATION,
    SHARE_OR_PERCENTAGE,
    Kind,
    Share,
    Takes,
    declared,
    fraction,
    one_of,
)
from splitbrain.harness.basics.units import duration_s
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Anomaly, Budget, Result
from splitbrain.harness.history.faults import FaultSpan, Status, fault_spans, load_end_ns
from splitbrain.harness.verdicts.coverage import CountsTrueRefusals
from splitbrain.harness.verdicts.partition_sides import Side

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

_JUDGED_SIDES = {
    "majority": (Side.MAJORITY,),
    "minority": (Side.MINORITY,),
    "running": (Side.MAJORITY, Side.MINORITY),
    "all": tuple(Side),
}
SIDES = tuple(_JUDGED_SIDES)

LOAD = "load"
"""With `during: load`, the checker counts every operation of the load phase, whether or not a fault was active."""

_HIDDEN_MAX = 0.25
"""The fraction of the time that may go unobserved in a pass. Requests often hang a little beyond a grace period."""

_ELECTIONS_S = (1, 2, 3, 5, 10)
"""The grace periods that a failure may suggest. They cover the default election timeouts of common databases."""

_UNEXPLAINED_MAX = 0.05
"""The part of a shortfall that may remain if a cause is said to explain nearly all of it."""

_WAITING = "the clients were waiting for requests that do not count; shorten the timeout, or add clients"

_FAMILY = Kind(
    "a family of faults, such as partition",
    lambda value: isinstance(value, str) and value != "",
    "must name",
    words=lambda: plugins.names("nemeses"),
)


class Availability(CountsTrueRefusals):
    """Availability: the service answers a given share of the operations invoked during faults.

    A run without faults is judged on its whole load.

    Args:
        min: fraction of the operations that must be answered, from 0 to 1.
        side: the nodes whose clients count: the `majority` or `minority` side of a partition, both (`running`), or also
            the stopped nodes (`all`).
        during: the only family of faults that counts, or `load` for the whole load.
        after: grace period after the start of each fault.
        of: the only kind of operation that counts, such as `read`.
        in_flight: whether to count operations in flight when a fault ended.
    """

    covered_by_invocations = True

    @declared("availability")
    def __init__(
        self,
        *,
        min: Annotated[Share, Takes(SHARE_OR_PERCENTAGE)] = 1.0,
        side: Annotated[str, Takes(one_of(*SIDES))] = "all",
        during: Annotated[str | None, Takes(_FAMILY)] = None,
        after: Annotated[float | str, Takes(DURATION)] = 0.0,
        of: Annotated[str | None, Takes(OPERATION)] = None,
        in_flight: Annotated[bool, Takes(FLAG)] = True,
    ) -> None:
        self.min = fraction(min)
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
        faults, end_ns = fault_spans(history), load_end_ns(history)
        applied = [fault for fault in faults if fault.applied]
        unsure = [fault for fault in faults if fault.status is Status.INDETERMINATE and self._concerns(fault)]
        is_whole_load = self.during == LOAD or (not faults and self.during is None)
        windows = [Window("", "", 0, end_ns)] if is_whole_load else self._windows(applied)
        answers = regular_answers(history, self._answers(history))
        service = Service(history, answers, applied, of=self.of, in_flight=self.in_flight)
        if self.of is not None:
            answers = answers.of(self.of)
        if not self.in_flight:
            answers = answers.decided_by(window.end_ns for window in windows)
        take = partial(availability_counts.take, answers, faults, service=service)
        survey = self._survey(take)
        found = survey(windows)
        stats = self._stats(found, unsure)
        note = _left_out(unsure)
        if found.judged.count.share is None:
            return Result(Verdict.INCONCLUSIVE, "availability", (), stats, self._nothing(found, windows) + note)
        if (family := self._violated(found)) is not None:
            failed = [window for window in windows if family in ("", window.family)]
            summary = self._summary(found.families.get(family, found.judged.count), failed)
            summary += self._explanation(found, take, faults, unsure)
            witnesses = (survey(failed) if family else found).unanswered
            shares = _shares(found, self.side)
            details = stats["judged"] if witnesses else stats["judged"] | _moment(shares)
            anomaly = Anomaly("unavailable", summary + _worst(shares), tuple(witnesses), details=details)
            return Result(Verdict.FAIL, "availability", [anomaly], stats, summary + note)
        doubt = self._unobserved(found) or self._excused(survey, windows, faults, unsure)
        why = self._summary(found.judged.count, windows) + (f"; but {doubt}" if doubt else "") + note
        return Result(Verdict.INCONCLUSIVE if doubt else Verdict.PASS, "availability", (), stats, why)

    def _survey(self, take: Callable[..., Survey]) -> Callable[..., Survey]:
        return partial(take, after_ns=round(self.after_s * 1e9), side=_JUDGED_SIDES[self.side])

    def _explanation(
        self, found: Survey, take: Callable[..., Survey], faults: Sequence[FaultSpan], unsure: Sequence[FaultSpan]
    ) -> str:
        """Says whether stopped nodes or elections explain a violation, and names the options that leave them out."""
        windows, nearly = [window for window, _ in found.windows], ""
        for relaxed, causes, options in self._relaxations(found, has_faults=bool(faults)):
            survey = relaxed._survey(take)
            again = survey(windows)
            if again.judged.count.share is None or not relaxed._has_returned(found, again, self.after_s):
                continue
            if self._violated(again) is None:
                if not (relaxed._unobserved(again) or relaxed._excused(survey, windows, faults, unsure)):
                    return f"; {causes} explain it: the claim holds with {options}"
            elif not nearly and self.min - _lowest(again) <= _UNEXPLAINED_MAX * (self.min - _lowest(found)):
                nearly = f"; {causes} explain nearly all of it: with {options}, it is {_percent(_lowest(again))}"
        return nearly

    def _relaxations(self, found: Survey, *, has_faults: bool) -> Iterator[tuple[Availability, str, str]]:
        """Yields ever weaker claims, each with what it leaves out and with its options as the user would write them."""
        side, causes, options = self.side, [], []
        if self.side == "all" and found.sides[Side.DOWN].count.share not in (None, 1):
            side, causes, options = "running", ["stopped nodes"], ["`side: running`"]
            yield self._with(side, self.after_s), causes[0], options[0]
        causes.append("outages at the start of faults, such as elections,")
        for after_s in _ELECTIONS_S:
            if has_faults and after_s > self.after_s:
                yield self._with(side, after_s), " and ".join(causes), " and ".join([*options, f"`after: {after_s}s`"])

    def _with(self, side: str, after_s: float) -> Availability:
        changed = copy(self)
        changed.side, changed.after_s = side, after_s
        return changed

    def _has_returned(self, found: Survey, again: Survey, claimed_after_s: float) -> bool:
        """Returns false if a longer grace period only hides outages that last as long as their faults."""
        if self.after_s == claimed_after_s:
            return True
        before, after = _shares(found, self.side), _shares(again, self.side)
        return any(self._falls_short(before.get(window)) and not self._falls_short(after[window]) for window in after)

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
        return {"all": "on all sides", "running": "on the running nodes"}.get(self.side, f"on the {self.side} side")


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


def _lowest(found: Survey) -> float:
    """Returns the lowest of the figures that must meet the claim: the overall one, and that of each family."""
    return min(count.share for count in (found.judged.count, *found.families.values()) if count.share is not None)


def _shares(found: Survey, side: str) -> dict[Window, float]:
    """Returns the availability in each fault window that has operations on a side."""
    shares = {}
    for window, sides in found.windows:
        count = Count()
        for where in _JUDGED_SIDES[side]:
            count.add(sides[where])
        if count.share is not None:
            shares[window] = count.share
    return shares


def _moment(shares: Mapping[Window, float]) -> dict[str, float]:
    """Dates a violation by the end of its worst window. It has no events if every request was answered, but late."""
    return {"time_s": min(shares, key=shares.__getitem__).end_ns / 1e9} if shares else {}


def _worst(shares: Mapping[Window, float]) -> str:
    """Describes the fault window with the lowest availability. Returns "" if fewer than two windows have operations."""
    if len(shares) < 2:
        return ""
    window, share = min(shares.items(), key=itemgetter(1))
    span = f"{window.start_ns / 1e9:.1f} s to {window.end_ns / 1e9:.1f} s"
    return f"; the worst was {window.fault} ({span}): {_percent(share)}"
