# mypy: disallow-any-explicit
"""The verdict of a whole gate. Every output shows this verdict, and the exit code follows from it.

The verdict is the worst one among the cases and the *objections*. An objection is a reason against a pass that belongs
to no case, such as an obsolete entry of a strict baseline.
"""

from __future__ import annotations

import signal

from splitbrain.harness.batch._gate.wording import entry_name
from splitbrain.harness.contracts._documents.gate import EntryDocument, GateDocument, Objection
from splitbrain.harness.contracts.verdict import Verdict

_INTERRUPTED = "interrupted"

_NEEDS_AN_EDIT = ("absent", "expired", "unknown", "unexplained", "vague")
"""The states of the baseline entries that a strict baseline does not allow."""


def conclude(answer: GateDocument, *, is_baseline_strict: bool, tolerates_inconclusive: bool) -> None:
    """Applies the user's policy to a document from `answer.document`."""
    undecided = [case for case in answer["cases"] if case["verdict"] == Verdict.INCONCLUSIVE.value]
    decided_something = len(undecided) < len(answer["cases"])
    if tolerates_inconclusive and decided_something:
        for case in undecided:
            if not case.get("outages"):  # a system that has stopped for good is more than a lack of evidence
                case["tolerated"] = True
    if is_baseline_strict:
        answer["objections"] += [_against(entry) for entry in answer["baseline"] if entry["state"] in _NEEDS_AN_EDIT]
    _decide(answer)


def note_interruption(answer: GateDocument) -> None:
    """Records that the gate was interrupted. It then does not pass, but a violation still decides the exit code."""
    why = "the gate was interrupted"
    answer["objections"].append(_objection(_INTERRUPTED, Verdict.INCONCLUSIVE, why, answer["file"], 1))
    _decide(answer)


def note_damaged_failure(answer: GateDocument, why: str) -> None:
    """Records that an earlier failure could not be read. It may still be there, so the gate does not pass."""
    answer["objections"].append(_objection("unreadable earlier failure", Verdict.INCONCLUSIVE, why, answer["file"], 1))
    _decide(answer)


def note_lost_output(answer: GateDocument) -> None:
    """Records that a result could not be written, which is an error unless the gate failed."""
    why = "a result could not be written; see the standard error of the gate"
    answer["objections"].append(_objection("output", Verdict.ERROR, why, answer["file"], 1))
    _decide(answer)


def _against(entry: EntryDocument) -> Objection:
    name = f"baseline entry {entry_name(entry)}"
    return _objection(name, Verdict.FAIL, entry["why"], entry["file"], entry["line"])


def _objection(name: str, verdict: Verdict, why: str, file: str, line: int) -> Objection:
    return {"name": name, "verdict": verdict.value, "why": why, "file": file, "line": line}


def _decide(answer: GateDocument) -> None:
    counted = [case for case in answer["cases"] if not case.get("tolerated")]
    verdict = Verdict.worst(Verdict(result["verdict"]) for result in [*counted, *answer["objections"]])
    answer["verdict"] = verdict.value
    is_interrupted = any(objection["name"] == _INTERRUPTED for objection in answer["objections"])
    answer["exit_code"] = 128 + signal.SIGINT if is_interrupted and verdict is not Verdict.FAIL else verdict.exit_code
