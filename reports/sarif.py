"""The results of `splitbrain gate` as SARIF 2.1.0, with one code scanning alert per violated claim.

GitHub identifies an alert by file, rule and `primaryLocationLineHash`. By default, that hash covers the line's text.
This module hashes the claim and the violation instead, so an alert survives a new seed or an edit of the claim. GitHub
opens alerts even for results marked as suppressed, so this module omits the known violations that a baseline file
accepts. The other output formats do list these violations.

A counterexample becomes a code flow with one step per operation. All steps point to the claim's line, because histories
have no source location. Sizes stay below GitHub's limits. Sources: OASIS, "Static Analysis Results Interchange Format
2.1.0"; GitHub, "SARIF support for code scanning".
"""

import hashlib
import json
from collections import Counter
from pathlib import Path
from urllib.parse import quote

from splitbrain import __version__
from splitbrain.harness.basics.json_types import Json
from splitbrain.harness.documents.gate import CaseDocument, GateDocument
from splitbrain.harness.gate import wording
from splitbrain.harness.gate.wording import worded
from splitbrain.reports.text import clean

SCHEMA = "https://json.schemastore.org/sarif-2.1.0.json"
_LEVELS = {"fail": "error", "error": "warning", "inconclusive": "warning"}
_UNDECIDED = {
    "inconclusive": "A claim that could not be judged",
    "error": "A run ended in an error, so the claim was not judged",
}
"""The descriptions of the SARIF rules for results other than violations.

The rule for a violation is named after the anomaly.
"""


def sarif(answer: GateDocument) -> str:
    """Returns the SARIF log for a result document from `harness.gate.document`."""
    places: Counter[tuple[str, str]] = Counter()
    results = []
    for case in map(worded, answer["cases"]):
        which = case["claim"], case["target"]
        places[which] += 1
        if case["verdict"] != "pass":
            results.append(_result(case, places[which]))
    rules = sorted({str(result["ruleId"]) for result in results})
    for result in results:
        result["ruleIndex"] = rules.index(str(result["ruleId"]))
    run = {
        "tool": {
            "driver": {
                "name": "splitbrain",
                "version": __version__,
                "semanticVersion": __version__,
                "rules": [_rule(name) for name in rules],
            }
        },
        "automationDetails": {"id": f"splitbrain/{Path(answer['file']).stem}/"},
        "invocations": [{"executionSuccessful": answer["exit_code"] in (0, 1, 3), "exitCode": answer["exit_code"]}],
        "columnKind": "unicodeCodePoints",
        "results": results,
    }
    return json.dumps({"$schema": SCHEMA, "version": "2.1.0", "runs": [run]}, indent=1) + "\n"


def _rule(name: str) -> dict[str, Json]:
    text = _UNDECIDED.get(name, f"A claim is violated: {name}")
    return {
        "id": name,
        "name": name,
        "shortDescription": {"text": text},
        "fullDescription": {"text": text},
        "help": {"text": "The run's report shows a counterexample and the command that replays the run."},
        "defaultConfiguration": {"level": "warning" if name in _UNDECIDED else "error"},
        "properties": {"tags": ["consistency", "distributed-systems"], "precision": "very-high"},
    }


def _result(case: CaseDocument, place: int) -> dict[str, Json]:
    """Returns the SARIF result for a gate case (one claim tested on one target) that did not pass.

    `place` is a sequence number that distinguishes cases with the same claim and target.
    """
    shown = case["shown"] if case["verdict"] == "fail" else None
    rule = shown["anomaly"] if shown else case["verdict"]
    words = json.dumps([case["claim"], case["target"], rule])
    fingerprints = {"primaryLocationLineHash": f"{hashlib.sha256(words.encode()).hexdigest()[:32]}:{place}"}
    result: dict[str, Json] = {
        "ruleId": clean(rule, 200),
        "level": _LEVELS[case["verdict"]],
        "message": {"text": clean(case["why"])},
        "locations": [_location(case)],
        "partialFingerprints": fingerprints,
        "properties": {
            "target": clean(case["target"], 200),
            "workload": clean(case["workload"], 200),
            "nemeses": case["nemeses"],
        },
    }
    if shown:
        fingerprints["claimAnomaly/v1"] = shown["fingerprint"]
        headline, *details = wording.explanation(shown)
        result["message"] = {"text": clean(f"{case['name']}: {headline}\nReplay with: {shown['command']}")}
    if shown and details:
        steps = [{"location": _location(case) | {"message": {"text": clean(line.strip())}}} for line in details]
        result["codeFlows"] = [{"threadFlows": [{"locations": steps}]}]
    return result


def _location(case: CaseDocument) -> dict[str, Json]:
    where = Path(case["file"])
    artifact = {"uri": quote(where.as_posix())}
    if where.is_absolute():
        artifact["uri"] = where.as_uri()
    else:
        artifact["uriBaseId"] = "%SRCROOT%"
    region = {"startLine": case["line"], "endLine": case["line"]}
    return {"physicalLocation": {"artifactLocation": artifact, "region": region}}
