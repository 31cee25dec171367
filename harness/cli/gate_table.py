# mypy: disallow-any-explicit
"""The text output of `splitbrain gate`: the answer, one line per case, and the counterexample of each violated case.

The output uses plain lines because a table wrapped to 80 columns is unreadable in a CI log.
"""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from splitbrain.harness.batch._gate.wording import (
    anomaly_name,
    earlier_failure,
    entry_name,
    entry_status,
    explanation,
    faults,
    follow_up,
    headline,
    result,
    run_name,
    runs,
)
from splitbrain.harness.cli import show
from splitbrain.harness.cli._wrapping import print_row
from splitbrain.harness.contracts._documents.gate import CaseDocument, GateDocument, ViolationDocument
from splitbrain.harness.contracts.verdict import Verdict

if TYPE_CHECKING:
    from rich.console import Console


def show_answer(found: GateDocument) -> None:
    """Prints the answer, the result of each test case, the counterexamples, and the status of each known violation."""
    out = show.console()
    print_row(out, f"{show.verdict(found['verdict'])}  ", f"[bold]{show.plain(headline(found))}[/] ({_totals(found)})")
    width = max(len(case["name"]) for case in found["cases"])
    longest = max(len(case["verdict"]) for case in found["cases"])
    place = max(len(_where(case)) for case in found["cases"])
    for case in found["cases"]:
        mark = show.verdict(case["verdict"]) + " " * (longest - len(case["verdict"]))
        name, under = f"{show.plain(case['name']):{width}}", _subject(case)
        where = f"{show.plain(_where(case)):{place}}"
        print_row(
            out, f"  {mark}  ", f"{where}  {name}  ({show.plain(under)})  {show.plain(result(case), has_lines=True)}"
        )
    for case in found["cases"]:
        if case["verdict"] == Verdict.FAIL.value and case["shown"]:
            _counterexample(out, case, case["shown"])
    for case in found["cases"]:
        for violation in case.get("unclaimed", ()):
            _unclaimed(out, case, violation)
    for failure in found.get("earlier_failures", ()):
        out.print(show.plain(earlier_failure(failure), has_lines=True))
    for entry in found["baseline"]:
        where, what = f"{entry['file']}:{entry['line']}", entry_name(entry)
        out.print(f"{show.plain(where)}: {show.plain(what)}: {show.plain(entry_status(entry))}")
    show.never_hit(out, found.get("never_hit", ()))
    if "page" in found:
        out.print(f"page: {show.plain(found['page'])}")


def _totals(found: GateDocument) -> str:
    counts = {name.value: sum(case["verdict"] == name.value for case in found["cases"]) for name in reversed(Verdict)}
    verdicts = ", ".join(f"{number} {name}" for name, number in counts.items() if number)
    if any(case.get("tolerated") for case in found["cases"]):
        verdicts += " (inconclusive claims are only warnings)"
    for objection in found.get("objections", ()):
        verdicts += f"; {objection['verdict']}: {show.plain(objection['name'])}"
    return f"{verdicts}; {runs(found)} in {found['seconds']:.1f} s"


def _counterexample(out: Console, case: CaseDocument, shown: ViolationDocument) -> None:
    name, anomaly = show.plain(case["name"]), show.plain(anomaly_name(shown))
    out.print(f"\n{show.plain(_where(case))}: [bold]{name}[/] was violated: {anomaly}")
    for line in explanation(shown):
        out.print(f"  {show.plain(line)}")
    out.print(f"  replay: {show.plain(shown['command'])}")
    if shown["run"]:
        smallest = shown["finding"].get("smallest", "") if "finding" in shown else ""
        out.print(f"  report: {show.plain(Path(shown['run'], smallest, 'report.html'))}")
    for line in follow_up(case):
        out.print(f"  {show.plain(line)}")


def _unclaimed(out: Console, case: CaseDocument, violation: ViolationDocument) -> None:
    run = run_name(violation["seed"], violation.get("remark", ""))
    finding = f"{case['name']}: outside the claim, {run}: {violation['message']}"
    out.print(f"{show.plain(_where(case))}: {show.plain(finding, has_lines=True)}")
    if violation["run"]:
        out.print(f"  report: {show.plain(violation['run'])}/report.html")


def _subject(case: CaseDocument) -> str:
    label = "faults: " if case["nemeses"] else "faults " * ("test_faults" in case)
    return f"{case['target']}, {label}{faults(case)}"


def _where(case: CaseDocument) -> str:
    return f"{case['file']}:{case['line']}"
