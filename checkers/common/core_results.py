"""Conversion of the Rust core's verdicts and errors into results and exceptions."""

from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from splitbrain.harness.basics.errors import HistoryError
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Anomaly, Result

if TYPE_CHECKING:
    from splitbrain.harness import native
    from splitbrain.harness.history.history import History

ANOMALIES_MAX = 100
"""Maximum number of keys whose violations are listed. The statistics also count unlisted keys."""

UNDECIDED_MAX = 3
"""Maximum number of undecided keys named in a message. `stats` lists up to `ANOMALIES_MAX`."""

UNCONFIRMED = "a violation was found that a second check rejected: this is a defect of splitbrain, please report it"


def _stats(keys: Sequence[native.KeyVerdict]) -> dict[str, Any]:
    unknown = [key for key in keys if key["verdict"] == "unknown"]
    undecided = [{"key": key["key"], "ops": key["ops"], "why": key.get("message", "")} for key in unknown]
    return {
        "keys": len(keys),
        "keys_failed": sum(key["verdict"] == "violation" for key in keys),
        "keys_unknown": len(unknown),
        "keys_unconfirmed": sum(key["verdict"] == "unconfirmed" for key in keys),
        "keys_searched": sum(key["method"] == "search" for key in keys),
        "ops": sum(key["ops"] for key in keys),
        "undecided": undecided[:ANOMALIES_MAX],
    }


def key_result(keys: Sequence[native.KeyVerdict], model: str, *, seconds: float) -> Result:
    """Combines the linearizability verdicts of all keys into one result."""
    stats: dict[str, Any] = _stats(keys) | {"seconds": round(seconds, 6)}
    name = f"linearizable {model}"
    failed = [key for key in keys if key["verdict"] == "violation"]
    unknown = [key for key in keys if key["verdict"] == "unknown"]
    doubted = [key for key in keys if key["verdict"] == "unconfirmed"]
    doubt = "; ".join(_where(key["key"], UNCONFIRMED) for key in doubted[:1])
    if failed:
        anomalies = sorted(map(_anomaly, failed), key=lambda anomaly: (len(anomaly.ops), anomaly.ops))
        rest = f", {len(unknown):,} undecided" if unknown else ""
        why = f"{len(failed):,} of {_count(len(keys), 'key')} not linearizable{rest}; {_sentence(anomalies[0])}"
        return Result(Verdict.FAIL, name, anomalies[:ANOMALIES_MAX], stats, f"{why}; {doubt}" if doubt else why)
    if doubt:
        return Result(Verdict.ERROR, name, (), stats, doubt)
    if unknown:
        undecided = (_where(key["key"], key.get("message", "")) for key in unknown[:UNDECIDED_MAX])
        more = f" (and {len(unknown) - UNDECIDED_MAX:,} more)" if len(unknown) > UNDECIDED_MAX else ""
        others = ", the others linearizable" if len(unknown) < len(keys) else ""
        why = f"{len(unknown):,} of {_count(len(keys), 'key')} undecided{others}; {'; '.join(undecided)}{more}"
        return Result(Verdict.INCONCLUSIVE, name, (), stats, why)
    if not keys:
        return Result(Verdict.INCONCLUSIVE, name, (), stats, "there is no operation to judge")
    why = f"{_count(stats['ops'], 'operation')} on {_count(len(keys), 'key')} are linearizable"
    return Result(Verdict.PASS, name, (), stats, why)


def proven(result: Result, history: History) -> Result:
    """Changes a passing result to inconclusive if no operation completed. Returns any other result unchanged."""
    if result.verdict is not Verdict.PASS or history.is_answered:
        return result
    return replace(result, verdict=Verdict.INCONCLUSIVE, why="no operation was completed, which proves nothing")


def _anomaly(key: native.KeyVerdict) -> Anomaly:
    details = {"method": key["method"]}
    return Anomaly(key.get("type", ""), key.get("message", ""), tuple(key.get("events", ())), key["key"], details)


def _sentence(anomaly: Anomaly) -> str:
    return _where(anomaly.key, anomaly.message)


def _where(key: str | None, message: str) -> str:
    return message if key is None else f"key {key}: {message}"


def _count(number: int, noun: str) -> str:
    return f"{number:,} {noun}{'' if number == 1 else 's'}"


def refusal(malformed: native.MalformedHistory) -> HistoryError:
    """Converts the core's error about a malformed history into a `HistoryError`."""
    message, line, event, unknown_f = malformed.args
    text = message if line is None else f"line {line}: {message}"
    return HistoryError(text, event=event, line=line, unknown_f=unknown_f)
