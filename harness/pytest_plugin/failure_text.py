# mypy: disallow-any-explicit
"""The message of a failed test: verdict, location, counterexample and replay command."""

from __future__ import annotations

from splitbrain.harness.batch._gate import wording
from splitbrain.harness.contracts._documents.gate import CaseDocument
from splitbrain.harness.contracts.foreign_text import printable


def proof(case: CaseDocument) -> str:
    """Formats the result of one test case from a claims file (see `harness.batch._gate.answer`) as text."""
    lines = [f"{case['file']}:{case['line']}: {case['name']}: {case['verdict']}", case["why"]]
    if shown := case["shown"]:
        headline, *details = wording.explanation(shown)
        lines += ["", f"{shown['anomaly']}: {headline}", *(f"    {line}" for line in details)]
        lines += [f"replay: {shown['command']}"]
        lines += [f"report: {shown['run']}/report.html"] if shown["run"] else []
    lines += wording.follow_up(case)
    return printable("\n".join(lines), keep="\n\t")
