"""Works again: after the faults and a quiet period, every kind of operation that worked before works again.

`harness.running.execution.probes` tries the operations. The claim is violated in two cases:

- No node serves a kind of operation.
- A node does not answer a kind that it served before, for all keys or for one. An error is an answer, because the node
  may have a new role.

The attempts must have failed `PROBES_MIN` times, and still after the bound. A clock that was set back is no excuse.
Nothing has to work after files were corrupted, or after a fault that the claim does not cover.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import takewhile
from typing import TYPE_CHECKING, Annotated, Any, NamedTuple

from splitbrain.checkers.collection import count
from splitbrain.checkers.failures import excusing_fault
from splitbrain.checkers.no_crash import FAMILIES
from splitbrain.checkers.recovery import down_at_the_end
from splitbrain.harness.contracts.checker import Anomaly, Budget, Result
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.faults import Status, phases, spans
from splitbrain.harness.contracts.observations import PROBE, PROBES_MIN, RECOVERY_S, WORKS_AGAIN, is_silence, markers
from splitbrain.harness.contracts.operation import Type
from splitbrain.harness.contracts.option_signatures import DURATION, Takes, declared
from splitbrain.harness.contracts.units import duration_s
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging.answers import Answers, client_answers
from splitbrain.harness.judging.common_errors import CHARS_MAX, error_text

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

_PATIENCE_NS = 1_900_000_000
"""A shorter timeout than the usual 2 s does not show that an operation is broken."""


class _Attempt(NamedTuple):
    """An operation or a probe after the last heal. `after_s` is the time from that heal to its invocation."""

    after_s: float
    event: int
    node: str
    f: str
    is_served: bool
    is_silence: bool
    error: Any
    key: str | None = None
    """The key, if the probe returned to it on purpose."""


class WorksAgain:
    """Works again: after the faults and a quiet period, every kind of operation that worked before works again.

    Args:
        within: time after the last heal by which the operations must work.
        faults: the fault families from which the system must recover; all by default.
    """

    covered_by_invocations = True

    @declared(WORKS_AGAIN)
    def __init__(
        self,
        *,
        within: Annotated[float | str, Takes(DURATION)] = RECOVERY_S,
        faults: Annotated[Sequence[str] | None, Takes(FAMILIES)] = None,
    ) -> None:
        self._within_s = duration_s(within)
        self._faults = faults
        if not self._within_s:
            raise UsageError(f"{WORKS_AGAIN}: within must be a duration above zero, such as 60s")

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks the probes. `stats["works_after_s"]` has the time of each kind's first success after the heal."""
        healed, answers = phases(history).get("settle"), client_answers(history)
        if healed is None or not any(markers(history, PROBE)):
            return Result(Verdict.INCONCLUSIVE, WORKS_AGAIN, why="no operation was tried again after the faults")
        attempts = sorted(_attempts(history, answers, healed.time))
        worked = {
            (answers.nodes[at], answers.fs[f])
            for at, f, is_served in zip(answers.node, answers.f, answers.served, strict=True)
            if is_served and at >= 0
        }
        stats = {"works_after_s": {one.f: round(one.after_s, 3) for one in reversed(attempts) if one.is_served}}
        anomalies = list(self._anomalies(attempts, worked))
        faults = [fault for fault in spans(history) if fault.status is not Status.SKIPPED]
        if anomalies and (excuse := excusing_fault(faults, self._faults)):
            return Result(Verdict.PASS, WORKS_AGAIN, (), stats, f"{anomalies[0].message}, as allowed after {excuse.id}")
        unproven = [f"{fault.id} was never healed" for fault in faults if fault.healed_at_ns is None]
        unproven += [f"{node} is not running" for node in down_at_the_end(history, faults, answers)]
        if anomalies and not unproven:
            return Result(Verdict.FAIL, WORKS_AGAIN, anomalies, stats, anomalies[0].message)
        failing = {one.f for one in attempts} & {f for _, f in worked} - stats["works_after_s"].keys()
        if anomalies or failing:
            why = unproven[0] if unproven else f"{min(failing)} failed, but was tried too rarely after the faults"
            return Result(Verdict.INCONCLUSIVE, WORKS_AGAIN, (), stats, why)
        kinds = sorted(stats["works_after_s"])
        return Result(Verdict.PASS, WORKS_AGAIN, (), stats, f"{', '.join(kinds)} worked again after the faults")

    def _anomalies(self, attempts: Sequence[_Attempt], worked: set[tuple[str, str]]) -> Iterator[Anomaly]:
        by_kind: defaultdict[str, list[_Attempt]] = defaultdict(list)
        for one in attempts:
            by_kind[one.f].append(one)
        for f in sorted({f for _, f in worked}):
            if self._is_overdue(failed := list(takewhile(lambda one: not one.is_served, by_kind[f]))):
                yield self._anomaly("no-service", f"no node served {f}", failed, {})
                continue
            for node in sorted(node for node, kind in worked if kind == f):
                own = [one for one in by_kind[f] if one.node == node]
                for key in dict.fromkeys([None, *(one.key for one in own)]):
                    tried = (one for one in own if key in (None, one.key))
                    if self._is_overdue(silent := list(takewhile(lambda one: one.is_silence, tried))):
                        what = f"{node} did not answer {f}" + ("" if key is None else f" of key {key}")
                        yield self._anomaly("no-answer", what, silent, {"node": node})
                        break

    def _is_overdue(self, failed: Sequence[_Attempt]) -> bool:
        return len(failed) >= PROBES_MIN and failed[-1].after_s >= self._within_s

    def _anomaly(self, type: str, what: str, failed: Sequence[_Attempt], details: Mapping[str, Any]) -> Anomaly:
        first, last = failed[0], failed[-1]
        message = (
            f"{what} from {first.after_s:.0f} s to {last.after_s:.0f} s after the last fault was healed, in "
            f"{count(len(failed), 'attempt')}; required: within {self._within_s:g} s; "
            f"the last error was {error_text(last.error)[:CHARS_MAX]}"
        )
        return Anomaly(type, message, (first.event, last.event), None, {**details, "operation": last.f})


def _attempts(history: History, answers: Answers, healed_ns: int) -> Iterator[_Attempt]:
    """Yields the operations and the probes after the heal, except for those whose client gave up early."""
    for at in answers.between(healed_ns, None):
        if (row := history.completion(bisect_left(history.column("index"), answers.index[at]))) is None:
            continue
        done, invoked_ns = history[row], answers.invoked_ns[at]
        is_silent, after_s = is_silence(done.type, done.error), (invoked_ns - healed_ns) / 1e9
        if not (is_silent and done.type is Type.INFO and done.time - invoked_ns < _PATIENCE_NS):
            yield _Attempt(after_s, done.index, str(done.node), done.f, bool(answers.served[at]), is_silent, done.error)
    for op in markers(history, PROBE):
        f, error, after_s = str(op.value.get("f")), op.value.get("error"), (op.value.get("at_ns", 0) - healed_ns) / 1e9
        is_silent = is_silence(Type.INFO if op.value.get("type") == Type.INFO.label else Type.FAIL, error)
        key = str(op.value["key"]) if "key" in op.value else None
        yield _Attempt(after_s, op.index, str(op.node), f, bool(op.value.get("served")), is_silent, error, key)
