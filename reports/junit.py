"""The results of `splitbrain gate` as JUnit XML. Each target is a test suite, and each of its claims is a test case.

The format has no standard, so this module writes the subset that Jenkins, GitLab and GitHub Actions read. A violated
claim is a `failure`. An inconclusive claim or a harness failure is an `error`, because `skipped` would be shown in
green. Only an inconclusive claim that the user tolerates is `skipped`. The gate's objections form a suite of their own.
So do the tests that the test commands of a claim report.
"""

from collections import Counter
from collections.abc import Iterable
from xml.etree import ElementTree
from xml.etree.ElementTree import Element, SubElement

from splitbrain.harness.basics.text import printable
from splitbrain.harness.documents.gate import CaseDocument, GateDocument, Objection, ReportedTest, ViolationDocument
from splitbrain.harness.gate import wording
from splitbrain.harness.gate.wording import worded
from splitbrain.reports.text import neutral


def junit(answer: GateDocument) -> str:
    """Returns the JUnit XML for a result document from `harness.gate.document`."""
    cases = list(map(worded, answer["cases"]))
    objections = answer.get("objections", [])
    of_objections = [objection["verdict"] for objection in objections]
    of_tests = [_test_outcome(test, case) for case in cases for test in case.get("tests", ())]
    root = Element("testsuites", {"name": "splitbrain", "time": f"{answer['seconds']:.3f}"})
    root.attrib |= _counts([*map(_outcome, cases), *of_objections, *of_tests])
    for target in dict.fromkeys(case["target"] for case in cases):
        mine = [case for case in cases if case["target"] == target]
        seconds = sum(case["seconds"] for case in mine)
        suite = _suite(root, target, map(_outcome, mine), seconds)
        for case in mine:
            _case(suite, case)
    for case in cases:
        if tests := case.get("tests"):
            suite = _suite(root, f"{case['name']}: tests", (_test_outcome(test, case) for test in tests))
            for test in tests:
                _test(suite, test, case)
    if objections:
        suite = _suite(root, "gate", of_objections)
        for objection in objections:
            _objection(suite, objection)
    ElementTree.indent(root)
    return '<?xml version="1.0" encoding="UTF-8"?>\n' + ElementTree.tostring(root, encoding="unicode") + "\n"


def _suite(root: Element, name: str, outcomes: Iterable[str], seconds: float = 0) -> Element:
    return SubElement(root, "testsuite", {"name": _legal(name), "time": f"{seconds:.3f}"} | _counts(outcomes))


def _counts(outcomes: Iterable[str]) -> dict[str, str]:
    """Counts outcomes, each of which is a verdict or `skipped`."""
    count = Counter(outcomes)
    return {
        "tests": str(count.total()),
        "failures": str(count["fail"]),
        "errors": str(count["error"] + count["inconclusive"]),
        "skipped": str(count["skipped"]),
    }


def _outcome(case: CaseDocument) -> str:
    return "skipped" if case.get("tolerated") else case["verdict"]


def _test_outcome(test: ReportedTest, case: CaseDocument) -> str:
    """A failure that the baseline accepts or that the claim expects is skipped, so that CI agrees with the gate."""
    is_failure = test["result"] == "failed" and case["verdict"] == "fail"
    return "fail" if is_failure else "pass" if test["result"] == "passed" else "skipped"


def _test(suite: Element, test: ReportedTest, case: CaseDocument) -> None:
    owner, message = _legal(f"{case['name']}.{test['command']}"), _legal(test.get("message", ""))
    element = SubElement(suite, "testcase", classname=owner, name=_legal(test["name"]), time="0.000")
    outcome = _test_outcome(test, case)
    if outcome == "fail":
        SubElement(element, "failure", message=message, type="command-failed").text = message
    elif outcome == "skipped":
        SubElement(element, "skipped", message=f"known failure: {message}" if message else "skipped by the runner")


def _objection(suite: Element, objection: Objection) -> None:
    element = SubElement(
        suite,
        "testcase",
        classname="gate",
        name=_legal(objection["name"]),
        time="0.000",
        file=_legal(objection["file"]),
        line=str(objection["line"]),
    )
    kind = "failure" if objection["verdict"] == "fail" else "error"
    why = _legal(objection["why"])
    SubElement(element, kind, message=why, type=objection["verdict"]).text = why


def _case(suite: Element, case: CaseDocument) -> None:
    element = SubElement(
        suite,
        "testcase",
        classname=_legal(f"{case['target']}.{case['workload']}"),
        name=_legal(case["name"]),
        time=f"{case['seconds']:.3f}",
        file=_legal(case["file"]),
        line=str(case["line"]),
    )
    _properties(element, case)
    shown = case["shown"]
    if shown and case["verdict"] == "fail":
        failure = SubElement(element, "failure", message=_legal(case["why"]), type=_legal(shown["anomaly"]))
        failure.text = _legal(_proof(case, shown))
    elif case.get("tolerated"):
        SubElement(element, "skipped", message=_legal(f"inconclusive: {case['why']}"))
    elif case["verdict"] != "pass":
        SubElement(element, "error", message=_legal(case["why"]), type=case["verdict"]).text = _legal(case["why"])
    if shown and shown["run"]:
        SubElement(element, "system-out").text = _legal(f"[[ATTACHMENT|{shown['run']}/report.html]]")


def _properties(element: Element, case: CaseDocument) -> None:
    values = {
        "nemeses": ",".join(case["nemeses"]),
        "runs": case["runs"],
        "operations": case["operations"],
        "rate_upper_bound": case["bound"],
        "evidence": case["why"] if case["verdict"] == "pass" else None,
        "seed": case["shown"]["seed"] if case["shown"] else None,
        "known": ", ".join(f"{known['anomaly']}: {known['reason']}" for known in case["known"]) or None,
    }
    properties = SubElement(element, "properties")
    for name, value in values.items():
        if value is not None:
            SubElement(properties, "property", name=name, value=_legal(value))


def _proof(case: CaseDocument, shown: ViolationDocument) -> str:
    lines = [f"{case['file']}:{case['line']}: {case['name']} is violated", *wording.explanation(shown)]
    return "\n".join([*lines, f"replay with: {shown['command']}", *wording.follow_up(case)])


def _legal(value: object) -> str:
    """Converts a value to text that is valid in XML 1.0 and safe to print in a CI log."""
    return printable(neutral(str(value)), keep="\n\t")
