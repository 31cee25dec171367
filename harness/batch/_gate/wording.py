# mypy: disallow-any-explicit
"""The sentences that several outputs of a gate share. They are made from the document of `answer`."""

from __future__ import annotations

from pathlib import Path

from splitbrain.harness._explaining import finding_text
from splitbrain.harness.contracts._documents.gate import (
    CaseDocument,
    EarlierFailure,
    EntryDocument,
    GateDocument,
    ViolationDocument,
)
from splitbrain.harness.contracts._prefixes import common_prefix_length

_STATES = {
    "recurred": "is still there",
    "accepted": "is still there, and accepted",
    "changed": "has changed",
    "gone": "is gone",
}

_CONTEXT_CHARS, _QUOTED_CHARS_MAX = 40, 200


def runs(answer: GateDocument) -> str:
    return "1 run" if answer["runs"] == 1 else f"{answer['runs']} runs"


def run_name(seed: int, remark: str = "") -> str:
    return f"seed {seed} ({remark})" if remark else f"seed {seed}"


def contrasted(first: str, second: str) -> tuple[str, str]:
    """Quotes two messages. Of long ones, it quotes the part in which they begin to differ."""
    is_long = max(len(first), len(second)) > _QUOTED_CHARS_MAX
    start = max(common_prefix_length(first, second) - _CONTEXT_CHARS, 0) if is_long else 0
    end = start + _QUOTED_CHARS_MAX

    def quoted(message: str) -> str:
        return repr("…" * bool(start) + message[start:end] + "…" * bool(message[end:]))

    return quoted(first), quoted(second)


def faults(case: CaseDocument) -> str:
    own = f"by the tests: {', '.join(case['test_faults'])}" if "test_faults" in case else ""
    return "; ".join(filter(None, [", ".join(case["nemeses"]), own])) or "no faults"


def earlier_failure(failure: EarlierFailure) -> str:
    run = ", ".join(filter(None, [failure.get("name", failure["anomaly"]), f"seed {failure['seed']}"]))
    state = _STATES.get(failure["state"], "was not seen")
    remedy = f"; to forget it, add `forget: [{failure['id']}]` to its claim" if "id" in failure else ""
    return f"{failure['case']}: the failure of {failure['found']} ({run}) {state}: {failure['why']}{remedy}"


def damaged_failure(file: Path, defect: str) -> str:
    remedy = f"restore the file, or delete it to forget the failure, or add `forget: [{file.name}]` to a claim"
    return f"an earlier failure was not tried: {defect}; {remedy}"


def entry_name(entry: EntryDocument) -> str:
    return ", ".join(filter(None, [entry["claim"], entry["anomaly"], entry.get("cause")]))


def entry_status(entry: EntryDocument) -> str:
    return f"{entry['why']}; warning: {entry['warning']}" if "warning" in entry else entry["why"]


def explanation(violation: ViolationDocument) -> list[str]:
    """Returns the lines of a violation's finding. A run that was not saved has only its message and its proof."""
    finding = violation.get("finding")
    basis = [violation["basis"]] if "basis" in violation else []
    if finding is None:
        return [violation["message"], *violation["witness"], *basis]
    return [*finding_text.lines(finding, violation["witness"]), *basis]


def follow_up(case: CaseDocument) -> list[str]:
    """Returns the lines that say what to do about a failed case."""
    if not (commands := case.get("follow_up")):
        return []
    return [
        f"to make it a regression test, run: {commands['regression']}",
        f"after that, to look for it in the previous commit, build that commit and run: {commands['other_build']}",
    ]
