# mypy: disallow-any-explicit
"""The sentences that several outputs of a gate share. They are made from the gate's `document`."""

from pathlib import Path

from splitbrain.harness.basics.outline import Row, words
from splitbrain.harness.basics.text import common_prefix_length, few, shortened, under_faults
from splitbrain.harness.documents.gate import (
    CaseDocument,
    EarlierFailure,
    EntryDocument,
    GateDocument,
    ViolationDocument,
)
from splitbrain.harness.explaining import cause
from splitbrain.harness.explaining.finding import plain

_STATES = {
    "recurred": "is still there",
    "accepted": "is still there, and accepted",
    "changed": "has changed",
    "gone": "is gone",
}

_CONTEXT_CHARS, _QUOTED_CHARS_MAX = 40, 200


def headline(document: GateDocument) -> str:
    """Returns the gate's answer in one sentence."""
    verdict = document["verdict"]
    deciding = [case for case in document["cases"] if case["verdict"] == verdict and not case.get("tolerated")]
    if not deciding:
        reasons = (objection["why"] for objection in document.get("objections", ()) if objection["verdict"] == verdict)
        return f"The gate did not pass: {shortened(next(reasons, 'it decided no claim'), 160)}"
    targets = few((case["target"] for case in deciding), "target")
    claims = f"{len(deciding):,} claims" if deciding[1:] else f"the claim {shortened(_claim(deciding[0]), 60)}"
    if verdict == "fail":
        return f"{targets} violated {claims}"
    if verdict == "error":
        return f"An error prevented the test of {claims} about {targets}"
    if verdict == "inconclusive":
        return f"The runs did not decide {claims} about {targets}"
    if with_known := [case["target"] for case in deciding if case["known"]]:
        return f"{few(with_known, 'target')} showed only known violations"
    faults = {frozenset((*case["nemeses"], *case.get("test_faults", ()))) for case in deciding}
    conditions = under_faults(faults.pop()) if len(faults) == 1 else "under the faults that each names"
    if any(case["shown"] for case in deciding):  # "kept" would hide that a violation was expected, and occurred
        return f"{targets} behaved as claimed {conditions}"
    return f"{targets} kept {claims} {conditions}"


def _claim(case: CaseDocument) -> str:
    """Returns the name of a case's claim. An entry that stands for the target's own claims has a name for each."""
    return case["name"] if case["name"].startswith(f"{case['claim']}/") else case["claim"]


def result(case: CaseDocument) -> str:
    """Says what the runs of a case have shown. A violation gets the headline of its finding."""
    if not (shown := case["shown"]):
        return case["why"]
    if case["verdict"] != "fail":
        return "the claim expects a violation, and a run showed one"
    return case["why"].replace(shown["message"], explanation(shown)[0])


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


def anomaly_name(violation: ViolationDocument) -> str:
    """Returns the type of a violation as its finding names it. Baselines and JSON keep the checker's name."""
    finding = violation.get("finding")
    return cause.anomaly_name(violation["anomaly"], finding) if finding else violation["anomaly"]


def explanation(violation: ViolationDocument) -> list[str]:
    """Returns `explanation_rows` as text. A bare message keeps its line breaks."""
    return [str(row) if "finding" in violation else words(row.text) for row in explanation_rows(violation)]


def explanation_rows(violation: ViolationDocument) -> list[Row]:
    """Returns the finding of a violation. A run that was not saved has only its message and its proof."""
    basis = [Row("", violation["basis"])] if "basis" in violation else []
    if finding := violation.get("finding"):
        return [*cause.whole_finding(finding, violation["witness"]), *basis]
    return [Row("", violation["message"]), *(Row("", line, kind="quoted") for line in violation["witness"]), *basis]


def follow_up(case: CaseDocument) -> list[str]:
    return [f"{purpose}: {command}" for purpose, command in follow_up_commands(case).items()]


def follow_up_commands(case: CaseDocument) -> dict[str, str]:
    """Returns the commands that deal with a failed case, by the words that introduce them."""
    if not (commands := case.get("follow_up")):
        return {}
    return {
        "to make it a regression test, run": commands["regression"],
        "to see whether the previous commit has it too, build that commit and run": commands["other_build"],
    }


def worded(case: CaseDocument) -> CaseDocument:
    """Returns a copy of a case whose messages are rewritten by `plain`."""
    shown = case["shown"]
    return {**case, "why": plain(case["why"]), "shown": shown and shown | {"message": plain(shown["message"])}}
