"""Containment: if some nodes are down or cut off, the data on the other nodes stays available.

In a sharded store, a failed node should affect only the keys that it owns. The checker does not know which node owns a
key, so only the number of affected keys is limited. The timeline is split wherever a node fails or returns. In each
interval, a node is *away* if it is not on the majority side (see `harness.verdicts.partition_sides`). A key is *lost*
if the majority side served it for too little of the time. The checker allows a limited fraction of the keys to be lost
for each node that is away. Only the keys that were asked for in the interval count, on both sides of that comparison.

Keys are assigned to nodes by a hash, so a node with a fraction p of the data owns about kp of k keys, with a standard
deviation of sqrt(kp(1 - p)). The checker allows three standard deviations above kp. If this limit would allow every key
to be lost in an interval, the interval is skipped.

Intervals are judged separately, because different nodes own different keys. `after` excludes the first seconds of each
interval. This gives clients time to detect a failed node, and gives a restarted node time to recover.

The checker does not ask the target which node owns a key, because a target could then pass by always naming a failed
node. A plain availability bound is not enough either. Overall availability is the same whether a quarter of the keys
are lost or every key fails a quarter of its operations.
"""

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Annotated, Any

from splitbrain.checkers.liveness.key_samples import KeyLimit, Period, Sample, outage_periods
from splitbrain.checkers.liveness.service_time import regular_answers
from splitbrain.harness.basics.options import AMOUNT, DURATION, SHARE_OR_PERCENTAGE, Share, Takes, declared, fraction
from splitbrain.harness.basics.units import duration_s
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Anomaly, Budget, Result
from splitbrain.harness.history.answers import Answers
from splitbrain.harness.verdicts.coverage import CountsTrueRefusals

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

_UNLIKELY = 0.01
"""A standstill prevents a pass if a correct store has less than this chance of failing so many keys in a row."""

_ASK_MORE = "shorten the timeout, raise the rate, or lengthen the faults"

WITNESSES_MAX = 8
"""Maximum number of unanswered operations included in an anomaly."""


class Containment(CountsTrueRefusals):
    """Containment: if some nodes are down or cut off, the data on the other nodes stays available.

    With n nodes, each node's fair share is 1/n of the keys.

    Args:
        times: multiple of its fair share of the keys that one node may make unavailable, such as 1.5.
        min: a key is unavailable if it is served for less than this fraction of the time, from 0 to 1.
        after: grace period after a fault begins or ends, such as `1s`.
    """

    covered_by_invocations = True

    @declared("contained")
    def __init__(
        self,
        *,
        times: Annotated[float, Takes(AMOUNT)] = 1.0,
        min: Annotated[Share, Takes(SHARE_OR_PERCENTAGE)] = 0.5,
        after: Annotated[float | str, Takes(DURATION)] = 0.0,
    ) -> None:
        self.times = float(times)
        self.min = fraction(min)
        self.after_s = duration_s(after)

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks containment in one pass over the client operations.

        `stats` has `keys`, `pieces` (one object per judged interval) and `worst_share`. `worst_share` is the largest
        fraction of keys that became unavailable per unreachable node.
        """
        answers = regular_answers(history, self._answers(history))
        limit = KeyLimit(self.times, len(answers.keys))
        periods = outage_periods(history, answers, round(self.after_s * 1e9))
        decidable = [period for period in periods if limit.allowed(period, limit.keys) < limit.keys]
        samples = [Sample.of(period, answers, self.min) for period in decidable]
        judged = [sample for sample in samples if _allowed(sample, limit) < sample.asked]
        stats: dict[str, Any] = {
            "keys": limit.keys,
            "pieces": [sample.to_json() | {"allowed": _allowed(sample, limit)} for sample in judged],
            "worst_share": max((sample.share_per_node for sample in judged), default=None),
            "judged": {"times": self.times, "min": self.min, "after_s": self.after_s},
        }
        standstills = list(self._standstills(decidable, answers))
        spread = _beyond_limit(samples, limit) or _beyond_limit(standstills, limit)
        if anomalies := [_anomaly(sample, limit) for sample in spread]:
            return Result(Verdict.FAIL, "contained", anomalies, stats, anomalies[0].message)
        if not any(sample.asked for sample in samples):
            none = "no key was used on the majority side while a node was down or cut off"
            few = f"{limit.keys} keys are too few: all of them may belong to the nodes that were down or cut off"
            is_few = any(period.rows for period in periods)
            return Result(Verdict.INCONCLUSIVE, "contained", (), stats, few if is_few else none)
        if doubt := _doubt(samples, judged, standstills, limit):
            return Result(Verdict.INCONCLUSIVE, "contained", (), stats, f"{doubt}; {_ASK_MORE}")
        worst = max(judged, key=lambda sample: len(sample.lost))
        why = f"at most {len(worst.lost)} of {worst.asked} keys were unavailable at a time"
        return Result(Verdict.PASS, "contained", (), stats, f"{why}; allowed: {_allowed(worst, limit)}")

    def _standstills(self, periods: Sequence[Period], answers: Answers) -> Iterator[Sample]:
        """Yields the times without any answer that took up so much of a period that no key can have reached `min`."""
        for period in periods:
            standstill = period.longest_standstill(answers)
            if standstill.duration_ns > (1 - self.min) * period.duration_ns:
                yield Sample.of(standstill, answers, self.min)


def _allowed(sample: Sample, limit: KeyLimit) -> int:
    return limit.allowed(sample.period, sample.asked)


def _beyond_limit(samples: Sequence[Sample], limit: KeyLimit) -> list[Sample]:
    return [sample for sample in samples if len(sample.lost) > _allowed(sample, limit)]


def _doubt(samples: Sequence[Sample], judged: Sequence[Sample], standstills: Sequence[Sample], limit: KeyLimit) -> str:
    """Returns why the keys that were asked for do not suffice for a pass, or ""."""

    def looks_contained(sample: Sample) -> bool:
        return len(sample.lost) * limit.keys <= limit.allowed(sample.period, limit.keys) * sample.asked

    supporting = [sample for sample in samples if sample.asked and looks_contained(sample)]
    suspicious = [sample for sample in standstills if limit.part(sample.period) ** sample.asked < _UNLIKELY]
    for sample in (*judged, *suspicious):
        if not looks_contained(sample):
            return f"{_loss(sample)}, but only {sample.asked} of {limit.keys} keys were asked for"
    for family in sorted({family for sample in samples for family in sample.period.families}):
        if not _duration_ns(judged, family) or 2 * _duration_ns(supporting, family) < _duration_ns(samples, family):
            return f"too few keys were asked for during most of the {family} time"
    return "" if judged else "too few keys were asked for"


def _duration_ns(samples: Sequence[Sample], family: str) -> int:
    return sum(max(0, sample.period.duration_ns) for sample in samples if family in sample.period.families)


def _loss(sample: Sample) -> str:
    period = sample.period
    away = f"{', '.join(period.away)} down or cut off" if period.away else "all nodes up"
    span = f"from {period.start_ns / 1e9:.1f} s to {period.end_ns / 1e9:.1f} s"
    return f"{len(sample.lost)} of {sample.asked} keys were unavailable {span}, with {away}"


def _anomaly(sample: Sample, limit: KeyLimit) -> Anomaly:
    allowed = _allowed(sample, limit)
    details = {"away": list(sample.period.away), "lost": list(sample.lost), "allowed": allowed}
    witnesses = tuple(sorted(sample.lost.values())[:WITNESSES_MAX])
    return Anomaly("spread", f"{_loss(sample)}; allowed: at most {allowed}", witnesses, details=details)
