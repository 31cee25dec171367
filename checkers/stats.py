"""Statistics: operation counts, latencies and errors. Every operation type must succeed at least once.

An operation type that never succeeded has not been tested, so the result is inconclusive unless every `f` succeeded at
least once. This checker never fails.
"""

import json
from array import array
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from splitbrain.checkers.common.requests import NEVER_NS
from splitbrain.checkers.latency_counts import quantiles_ms
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Budget, Checker, Result
from splitbrain.harness.history.answers import Answers, client_answers, is_refused_cas
from splitbrain.harness.history.faults import Status, fault_spans, load_end_ns
from splitbrain.harness.history.operation import Type

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

QUANTILES = (0.5, 0.9, 0.99, 1.0)
ERRORS_MAX = 20
"""Maximum number of error kinds listed, most frequent first. The rest are counted together."""
KINDS_MAX = 1000
"""Maximum number of error kinds that are distinguished."""
ERROR_CHARS_MAX = 120


class Stats(Checker):
    """Statistics: operation counts, latencies and errors. Every operation type must succeed at least once."""

    def check(self, history: History, *, budget: Budget) -> Result:
        """Computes operation counts, latencies and errors.

        `stats` has `ops`, `ok`, `fail`, `info`, `open`, `seconds`, `ops_per_s`, `latency_ms`, `calm`, `faults`, `by_f`
        and `errors`.

        `open` counts operations that never completed. `seconds` runs from the first invocation to the last client
        event. `ops_per_s` counts completed operations of any outcome, and `latency_ms` covers only successful
        operations. An error's `example` is an event index. `faults` counts the load's operations that were invoked
        while a fault was certainly active. `calm` counts the operations invoked while no fault can have been active.
        """
        answers = client_answers(history)
        counts = _outcomes(answers.outcome)
        seconds = _seconds(answers)
        completed = len(answers) - counts["open"]
        by_f = {f: _of(answers, code) for code, f in enumerate(answers.fs)}
        stats: dict[str, Any] = {
            "ops": len(answers),
            **counts,
            "seconds": round(seconds, 6),
            "ops_per_s": round(completed / seconds, 3) if seconds else None,
            "latency_ms": _latencies(answers, range(len(answers))),
            **_periods(history, answers),
            "by_f": by_f,
            "errors": _errors(history),
        }
        if not by_f:
            return Result(Verdict.INCONCLUSIVE, "stats", (), stats, "no client operation was invoked")
        if never := [f for f, one in by_f.items() if not one["ok"]]:
            why = f"no {' and no '.join(sorted(never))} operation ended ok"
            return Result(Verdict.INCONCLUSIVE, "stats", (), stats, why)
        why = f"{counts['ok']:,} of {len(answers):,} operations ended ok"
        return Result(Verdict.PASS, "stats", (), stats, why)


def _outcomes(outcome: bytearray) -> dict[str, int]:
    return {
        "ok": outcome.count(Type.OK),
        "fail": outcome.count(Type.FAIL),
        "info": outcome.count(Type.INFO),
        "open": outcome.count(Type.INVOKE),
    }


def _seconds(answers: Answers) -> float:
    if not answers:
        return 0.0
    return (max(answers.invoked_ns[-1], max(answers.completed_ns)) - answers.invoked_ns[0]) / 1e9


def _of(answers: Answers, code: int) -> dict[str, Any]:
    return _counted(answers, array("q", (row for row, f in enumerate(answers.f) if f == code)))


def _periods(history: History, answers: Answers) -> dict[str, dict[str, Any]]:
    faults = [span for span in fault_spans(history) if span.status is not Status.SKIPPED]
    windows = [(span.start_ns, span.end_ns) for span in faults if span.applied]
    doubtful = [(span.injected_at_ns, NEVER_NS if span.healed_at_ns is None else span.healed_at_ns) for span in faults]
    load = answers.between(0, load_end_ns(history))
    return {
        "calm": _counted(answers, _outside(answers, load, doubtful)),
        "faults": _counted(answers, _inside(answers, load, windows)),
    }


def _inside(answers: Answers, load: range, windows: Sequence[tuple[int, int]]) -> array[int]:
    rows: set[int] = set()
    for start_ns, end_ns in windows:
        rows.update(row for row in answers.between(start_ns, end_ns) if row in load)
    return array("q", sorted(rows))


def _outside(answers: Answers, load: range, windows: Sequence[tuple[int, int]]) -> array[int]:
    inside = set(_inside(answers, load, windows))
    return array("q", (row for row in load if row not in inside))


def _counted(answers: Answers, rows: array[int]) -> dict[str, Any]:
    outcome = bytearray(answers.outcome[row] for row in rows)
    return {"ops": len(rows), **_outcomes(outcome), "latency_ms": _latencies(answers, rows)}


def _latencies(answers: Answers, rows: range | array[int]) -> dict[str, float | None]:
    invoked, completed, outcome = answers.invoked_ns, answers.completed_ns, answers.outcome
    taken = array("q", (completed[row] - invoked[row] for row in rows if outcome[row] == Type.OK))
    return dict(zip(("p50", "p90", "p99", "max"), quantiles_ms(taken, QUANTILES), strict=True))


@dataclass(slots=True)
class _Kind:
    """The number of errors of one kind, and the event index of the first such error."""

    count: int
    example: int


def _errors(history: History) -> list[dict[str, Any]]:
    kinds: dict[tuple[str, str, str], _Kind] = {}
    for (f, outcome, error), kind in _distinct(history):
        name = (f, Type(outcome).label, _kind(error))
        if name not in kinds and len(kinds) >= KINDS_MAX:
            name = ("", "", "other errors")
        kinds.setdefault(name, _Kind(0, kind.example)).count += kind.count
    ranked = sorted(kinds.items(), key=lambda one: (-one[1].count, one[0]))
    listed = [
        {"f": f, "type": outcome, "error": error, "count": kind.count, "example": kind.example}
        for (f, outcome, error), kind in ranked[:ERRORS_MAX]
    ]
    if rest := ranked[ERRORS_MAX:]:
        count = sum(kind.count for _, kind in rest)
        listed.append(
            {"f": "", "type": "", "error": f"{len(rest)} more kinds", "count": count, "example": rest[0][1].example}
        )
    return listed


def _distinct(history: History) -> Iterator[tuple[tuple[str, int, Any], _Kind]]:
    """Groups the unsuccessful client operations by (f, outcome, error), and yields each group with its count.

    Each distinct error is parsed only once.
    """
    (f_codes, fs), (error_codes, texts) = history.core.codes("f"), history.core.codes("error")
    seen: dict[tuple[int, int, int], _Kind] = {}
    index = history.column("index")
    columns = (history.types(), history.column("process"), memoryview(f_codes), memoryview(error_codes))
    for row, (outcome, process, f, error) in enumerate(zip(*columns, strict=True)):
        if outcome < Type.FAIL or process < 0:
            continue
        found = seen.get((f, outcome, error))
        if found is None:
            found = seen[f, outcome, error] = _Kind(0, index[row])
        found.count += 1
    for (f, outcome, error), kind in seen.items():
        yield (fs[f], outcome, None if error < 0 else json.loads(texts[error])), kind


def _kind(error: Any) -> str:
    """Returns the key by which errors are grouped: an error code, an exception's type and class, or the text."""
    if isinstance(error, Mapping):
        if is_refused_cas(error):
            return "refused with the value found"
        if "code" in error:
            return f"code {error['code']}"
        if names := [error[name] for name in ("type", "class", "error") if isinstance(error.get(name), str)]:
            return " ".join(names)[:ERROR_CHARS_MAX]
    if isinstance(error, list | tuple) and error and isinstance(error[0], str):
        return error[0][:ERROR_CHARS_MAX]
    text = error if isinstance(error, str) else "none given" if error is None else json.dumps(error, sort_keys=True)
    return text[:ERROR_CHARS_MAX]
