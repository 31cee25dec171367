# mypy: disallow-any-explicit
"""The outline of a gate's result: its answer, a row for each case, and the story of each violation.

The gate has no `--verbose`, so its Markdown is the view with that level of detail.
"""

import json
from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path

from splitbrain.harness.basics.outline import Block, Detail, Link, Outline, Row, Section, Span, Table, Text
from splitbrain.harness.basics.plugins import printed_expectation
from splitbrain.harness.basics.text import shortened
from splitbrain.harness.documents.gate import CaseDocument, EntryDocument, GateDocument, Objection, ViolationDocument
from splitbrain.harness.explaining import cause
from splitbrain.harness.explaining.finding import plain
from splitbrain.harness.gate import wording
from splitbrain.harness.terminal import run_screen

_EXAMPLES = {
    "fail": "The failed run",
    "error": "The broken run",
    "inconclusive": "An undecided run",
    "pass": "A passing run",
}
"""The name of a case's saved run, by the case's verdict. The worst verdict comes first."""

_LINKS_MAX = 20
"""The known violations of a case that its row names, and likewise those outside its claim."""


def outline(found: GateDocument) -> Outline:
    cases = sorted(found["cases"], key=lambda case: list(_EXAMPLES).index(case["verdict"]))
    headings = ("verdict", "place", "claim", "target and faults", "what the runs showed", "proof")
    violated = [(case, case["shown"]) for case in cases if case["verdict"] == "fail" and case["shown"]]
    objections = [Row("", f"{_where(one)}: {one['name']}: {one['why']}") for one in found.get("objections", ())]
    earlier = [Row("", Span(wording.earlier_failure(one), "log")) for one in found.get("earlier_failures", ())]
    entries = [
        Row("", f"{_where(entry)}: {wording.entry_name(entry)}: {wording.entry_status(entry)}")
        for entry in found["baseline"]
    ]
    blocks: list[Block] = [
        Section("", [Table(headings, list(map(_case, cases)), is_list=True)], id="claims"),
        Section("other reasons against a pass", objections),
        *(_violation(case, shown, number) for number, (case, shown) in enumerate(violated, 1)),
        Section("other violations", [row for case in cases for row in _unclaimed(case)]),
        Section("earlier failures", earlier),
        Section("baseline", entries),
        run_screen.never_hit(found.get("never_hit", ())),
        Section("what each claim was tested with", [_details(cases)], Detail.PAGE),
        Row.labelled("page", found.get("page", ""), is_copied=True, detail=Detail.TEXT),
    ]
    return Outline(f"gate {found['file']}", found["verdict"], wording.headline(found), _totals(found), blocks)


def _totals(found: GateDocument) -> Text:
    counts = Counter[str](case["verdict"] for case in found["cases"])
    verdicts = ", ".join(f"{counts[verdict]} {verdict}" for verdict in _EXAMPLES if counts[verdict])
    if any(case.get("tolerated") for case in found["cases"]):
        verdicts += " (inconclusive claims are only warnings)"
    for objection in found.get("objections", ()):
        verdicts += f"; {objection['verdict']}: {objection['name']}"
    counted, remark = sum(case["runs"] for case in found["cases"]), ""
    if counted > found["runs"]:
        remark = ", some of them shared by several claims"
    elif counted < found["runs"]:
        others = "The others measured the system, tried earlier failures, or ended after the verdict"
        remark = f", of which the claims count {counted:,}. {others}"
    caution = " Other runs might still find a violation." * (found["verdict"] == "pass")
    totals = f"{verdicts}; {wording.runs(found)} in {found['seconds']:.1f} s"
    return [totals, Span(f"{remark}.{caution}", detail=Detail.PAGE)]


def _case(case: CaseDocument) -> list[Text]:
    label = "faults: " if case["nemeses"] else "faults " * ("test_faults" in case)
    subject = f"{case['target']}, {label}{wording.faults(case)}"
    notes = [
        f"Accepted in {known['baseline']}: {known['reason'] or 'no reason given'}"
        + "".join(f", {text}" for text in (known["issue"], known["expires"] and f"until {known['expires']}") if text)
        for known in case["known"][:_LINKS_MAX]
    ]
    if case.get("tolerated"):
        notes.append("This is only a warning, because of `--inconclusive warn`.")
    return [
        Span(case["verdict"], "verdict"),
        Span(_where(case), detail=Detail.TEXT),
        case["name"],
        [Span(f"({subject})", detail=Detail.BRIEF), Span(subject, detail=Detail.MORE)],
        [Span(plain(wording.result(case)), "log"), *(Span(note, "note", detail=Detail.MORE) for note in notes)],
        [Span(words, "note", link, Detail.PAGE) for words, link in _proofs(case)],
    ]


def _proofs(case: CaseDocument) -> Iterator[tuple[str, Link]]:
    """Claims share runs, so the headline of an example's report may be about another claim."""
    if shown := case["shown"]:
        yield "The violation", _link(shown)._replace(if_gone="No saved run")
        if _link(shown).smallest:
            yield "The recorded run", Link(shown["run"], "claims", if_gone="")
    else:
        yield _EXAMPLES[case["verdict"]], Link(case.get("example_run", ""), "claims", if_gone="No saved run")
    for label, others in (("Known", case["known"]), ("Also", case.get("unclaimed", []))):
        yield from ((f"{label} {shortened(other['anomaly'], 40)}", _link(other)) for other in others[:_LINKS_MAX])


def _link(violation: ViolationDocument) -> Link:
    return cause.link_to(violation["run"], violation.get("finding"))


def _violation(case: CaseDocument, shown: ViolationDocument, number: int) -> Section:
    headline, *rows = wording.explanation_rows(shown)
    reduced = "This is the smallest failing run. `replay` repeats the recorded run, from which it was reduced."
    blocks: list[Block] = [
        Row("", Span(plain(str(headline)), "strong")),
        *rows,
        Row.labelled("replay", shown["command"], is_copied=True),
        _report(shown),
    ]
    for purpose, command in wording.follow_up_commands(case).items():
        blocks.append(Row("", f"{purpose}: {command}", detail=Detail.TEXT))
        blocks.append(Section(purpose, [Row("", command, is_copied=True)], Detail.PAGE, look="folded"))
    return Section(
        [Span(f"{_where(case)}: ", "quiet"), f"{case['name']} was violated: {wording.anomaly_name(shown)}"],
        blocks,
        caption=Span(reduced if _link(shown).smallest else "", detail=Detail.PAGE),
        id=f"violation-{number}",
        look="violation",
    )


def _report(violation: ViolationDocument) -> Row:
    path = violation["run"] and str(Path(violation["run"], _link(violation).smallest, "report.html"))
    return Row.labelled("report", path, is_copied=True, detail=Detail.TEXT)


def _unclaimed(case: CaseDocument) -> Iterator[Row]:
    for violation in case.get("unclaimed", ()):
        run = Span(wording.run_name(violation["seed"], violation.get("remark", "")), link=_link(violation))
        message = Span(f": {violation['message']}", "log")
        yield Row("", [f"{_where(case)}: {case['name']}: outside the claim, ", run, message])
        yield _report(violation)


def _details(cases: Sequence[CaseDocument]) -> Table:
    def notes(case: CaseDocument) -> Iterator[str]:
        if shown := case["shown"]:
            yield "In the recorded run: " * bool(_link(shown).smallest) + plain(case["why"])
        for label, ways in (("Tried", case.get("tried")), ("Not tried", case.get("untried"))):
            if ways:
                yield f"{label}: {', '.join(ways)}"
        yield from (f"{test['result'].capitalize()}: {test['name']}" for test in case.get("tests", ()))

    rows: list[list[Text]] = [
        [
            [case["name"], Span(_where(case), "note")],
            Span(_expectation(case), "code"),
            f"{case['runs']:,}",
            f"{case['operations']:,} operations of {case['workload']} on {case['cluster']}",
            [Span(note, "note") for note in notes(case)],
        ]
        for case in cases
    ]
    return Table(("claim", "expects", "runs", "load", "details"), rows)


def _expectation(case: CaseDocument) -> str:
    expected = printed_expectation(case["expect"])
    return expected if isinstance(expected, str) else json.dumps(expected, ensure_ascii=False).replace('"', "")


def _where(item: CaseDocument | EntryDocument | Objection) -> str:
    return f"{item['file']}:{item['line']}"
