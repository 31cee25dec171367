"""Staleness: reads are out of date by at most a given time.

The checker measures Delta, the smallest time limit that every read satisfies.

A register is Delta-atomic if it becomes linearizable when every read may begin Delta earlier (Golab, Li and Shah,
"Analyzing consistency properties for fun and profit", PODC 2011). Some histories are not Delta-atomic for any Delta,
for example if two compare-and-sets from the same value both succeed. In that case, the checker reports the longest time
from the acknowledgement of a write to a read that still returned the overwritten value.
"""

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from splitbrain.checkers.common.core_results import ANOMALIES_MAX, proven, refusal
from splitbrain.checkers.common.values import json_text
from splitbrain.checkers.refusals import WRONG_REFUSAL
from splitbrain.harness import native
from splitbrain.harness.basics.options import ANY, DURATION, Kind, Takes, declared, is_whole
from splitbrain.harness.basics.units import duration_s, format_duration
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Anomaly, Budget, Checker, Result
from splitbrain.harness.history.answers import client_answers
from splitbrain.harness.history.operation import Type

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History


_VERSIONS = Kind("a positive integer", lambda value: is_whole(value) and value > 0)


class Staleness(Checker):
    """Staleness: reads are out of date by at most a given time.

    Without options, the checker only measures staleness.

    Args:
        max: how long a value may still be read after it is overwritten, such as `500ms`.
        max_versions: how many of the latest values a read may return; 1 allows only the latest.
        initial: value of every register before the first write.
    """

    provisional_anomalies = ()
    measures: ClassVar[Mapping[str, Sequence[str]]] = {"staleness_ms": ("worst_ms",)}

    @declared("staleness")
    def __init__(
        self,
        *,
        max: Annotated[float | str | None, Takes(DURATION)] = None,
        max_versions: Annotated[int | None, Takes(_VERSIONS)] = None,
        initial: Annotated[Any, Takes(ANY)] = None,
    ) -> None:
        self.max_ns = None if max is None else round(duration_s(max) * 1e9)
        self.max_versions = max_versions
        self.initial = json_text("staleness", initial)

    def check(self, history: History, *, budget: Budget) -> Result:
        """Measures the staleness of every key.

        `stats` has `worst_ms`, `versions_at_least`, `versions_at_most`, `keys`, `keys_stale`, `keys_unbounded` and
        `keys_undecided`.

        A history is k-atomic if each read returned one of the last k values, so a 1-atomic history is linearizable.
        `versions_at_least` and `versions_at_most` are bounds on the smallest such k. The bounds need no timestamps, and
        are None if unknown. A compare-and-set must always see the latest value. If the history has a compare-and-set,
        `versions_at_most` is unknown. Violations of `max` are listed before violations of `max_versions`.

        The check takes near-linear time and ignores the budget. Raises `HistoryError` if the history is not a register
        history.
        """
        try:
            keys = native.register_staleness(history.core, initial=self.initial)
        except native.MalformedHistory as malformed:
            raise refusal(malformed) from None
        worst = max(keys, key=lambda key: key["delta_ns"], default=None)
        worst_ns = worst["delta_ns"] if worst else 0
        stats: dict[str, Any] = {
            "worst_ms": round(worst_ns / 1e6, 6) if keys and history.has_times else None,
            "versions_at_least": max((key["versions_at_least"] or 1 for key in keys), default=None),
            "versions_at_most": _most([key["versions_at_most"] for key in keys]),
            "keys": len(keys),
            "keys_stale": sum(key["delta_ns"] > 0 for key in keys),
            "keys_unbounded": sum(key["answer"] == "unbounded" for key in keys),
            "keys_undecided": sum(key["answer"] == "undecided" for key in keys),
        }
        if not keys:
            return Result(Verdict.INCONCLUSIVE, "staleness", (), stats, "there is no operation to judge")
        refusals = [_wrong_refusal(key) for key in keys if "wrong_refusal" in key]
        if refusals and (self.max_ns is not None or self.max_versions is not None):
            return Result(Verdict.FAIL, "staleness", refusals[:ANOMALIES_MAX], stats, _sentence(refusals[0]))
        late = sorted((self._anomaly(key) for key in keys if self._is_late(key)), key=_severity)
        behind = sorted((_behind(key) for key in keys if self._is_behind(key)), key=_age)
        parts: list[tuple[Verdict, str]] = []
        if self.max_ns is not None or self.max_versions is None:
            parts.append(self._in_time(history, keys, stats, late))
        if self.max_versions is not None or (stats["versions_at_least"] or 1) > 1:
            parts.append(self._in_versions(stats, behind, _unsure(keys)))
        verdict = next(one for one in (Verdict.FAIL, Verdict.INCONCLUSIVE, Verdict.PASS) if one in dict(parts))
        why = "; ".join(why for _, why in parts)
        if verdict is Verdict.PASS and not _could_be_stale(history, self.max_ns or 0):
            late_enough = f" by {format_duration(self.max_ns / 1e9)}" if self.max_ns else ""
            verdict = Verdict.INCONCLUSIVE
            why = (
                f"no read followed an acknowledged write of its key{late_enough}, so none was a test; lengthen the run"
            )
        return proven(Result(verdict, "staleness", [*late, *behind][:ANOMALIES_MAX], stats, why), history)

    def _is_late(self, key: native.RegisterStaleness) -> bool:
        """Returns whether a key's staleness exceeds the option `max`. If no limit is set, any staleness counts."""
        if self.max_ns is None and self.max_versions is not None:
            return False
        return key["answer"] == "unbounded" or key["delta_ns"] > (self.max_ns or 0)

    def _is_behind(self, key: native.RegisterStaleness) -> bool:
        return self.max_versions is not None and (key["versions_at_least"] or 1) > self.max_versions

    def _anomaly(self, key: native.RegisterStaleness) -> Anomaly:
        details = {"delta_ms": round(key["delta_ns"] / 1e6, 6), "answer": key["answer"]}
        if key["delta_ns"] > (self.max_ns or 0):
            return Anomaly("stale-read", key.get("message", ""), tuple(key.get("events", ())), key["key"], details)
        message = f"No amount of staleness explains this. {key.get('why', '')}"
        return Anomaly("unbounded-staleness", message, tuple(key.get("why_events", ())), key["key"], details)

    def _in_time(
        self,
        history: History,
        keys: Sequence[native.RegisterStaleness],
        stats: dict[str, Any],
        anomalies: Sequence[Anomaly],
    ) -> tuple[Verdict, str]:
        if not history.has_times:
            return Verdict.INCONCLUSIVE, "the history has no times, so staleness cannot be measured in milliseconds"
        unsure = stats["keys_undecided"] > 0
        behind = (stats["versions_at_least"] or 1) > 1
        none = "no read was late by a measurable time" if behind else "no read was stale"
        found = f"the stalest read was {stats['worst_ms']:,.3f} ms late" if stats["worst_ms"] else none
        if self.max_ns is None:
            if unsure:
                return Verdict.INCONCLUSIVE, f"{_unsure(keys)}; on the available evidence, {found}"
            return Verdict.PASS, found
        limit = format_duration(self.max_ns / 1e9)
        if anomalies:
            return Verdict.FAIL, f"more than {limit}: {found}; {_sentence(anomalies[0])}"
        if unsure:
            return Verdict.INCONCLUSIVE, f"{_unsure(keys)}; on the available evidence, {found}"
        return Verdict.PASS, f"at most {limit}: {found}"

    def _in_versions(self, stats: dict[str, Any], anomalies: Sequence[Anomaly], unsure: str) -> tuple[Verdict, str]:
        least, most = stats["versions_at_least"], stats["versions_at_most"]
        if most is None:
            found = f"some read returned at best one of the last {least:,} values"
        else:
            between = f"{least:,}" if least == most else f"{least:,} to {most:,}"
            found = f"every read returned one of the last {between} values"
        if self.max_versions is None:
            return Verdict.PASS, found
        if anomalies:
            return Verdict.FAIL, f"older than the last {self.max_versions:,}: {found}; {_sentence(anomalies[0])}"
        if unsure:
            return Verdict.INCONCLUSIVE, f"{unsure}; {found}"
        if most is None or most > self.max_versions:
            return Verdict.INCONCLUSIVE, f"cannot confirm the limit of {self.max_versions:,} versions: {found}"
        return Verdict.PASS, f"none older than the last {self.max_versions:,}: {found}"


def _could_be_stale(history: History, limit_ns: int) -> bool:
    """Returns whether a read began at least `limit_ns` after a write of its key had been acknowledged."""
    answers = client_answers(history)
    written_ns: dict[int, int] = {}
    for row, key in enumerate(answers.key):
        if answers.outcome[row] != Type.OK:
            continue
        if answers.fs[answers.f[row]] != "read":
            written_ns[key] = min(answers.completed_ns[row], written_ns.get(key, answers.completed_ns[row]))
        elif key in written_ns and answers.invoked_ns[row] >= written_ns[key] + limit_ns:
            return True
    return False


def _unsure(keys: Sequence[native.RegisterStaleness]) -> str:
    """Explains why staleness could not be measured, and names the first affected key.

    Returns an empty string if every key was measured.
    """
    undecided = [key for key in keys if key["answer"] == "undecided"]
    if not undecided:
        return ""
    where = "" if undecided[0]["key"] is None else f"key {undecided[0]['key']}: "
    more = f" (and {len(undecided) - 1:,} more keys)" if len(undecided) > 1 else ""
    return f"{where}{undecided[0].get('unsure', 'a value was written twice')}{more}"


def _wrong_refusal(key: native.RegisterStaleness) -> Anomaly:
    message, events = key["wrong_refusal"]
    return Anomaly(WRONG_REFUSAL, message, tuple(events), key["key"])


def _behind(key: native.RegisterStaleness) -> Anomaly:
    versions, events = key["versions_at_least"] or 1, tuple(key["versions_events"])
    message = (
        f"A read returned one of the last {versions:,} values at best: {versions - 1:,} newer values were written "
        "before the read began."
    )
    return Anomaly("stale-read", message, events, key["key"], {"versions": versions})


def _sentence(anomaly: Anomaly) -> str:
    return anomaly.message if anomaly.key is None else f"key {anomaly.key}: {anomaly.message}"


def _age(anomaly: Anomaly) -> int:
    return -int(anomaly.details["versions"])


def _most(bounds: Sequence[int | None]) -> int | None:
    """Returns the largest bound, or None if any bound is unknown."""
    known = [bound for bound in bounds if bound is not None]
    return max(known) if known and len(known) == len(bounds) else None


def _severity(anomaly: Anomaly) -> tuple[bool, float]:
    return anomaly.type != "stale-read", -anomaly.details["delta_ms"]
