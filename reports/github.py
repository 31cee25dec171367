"""Output for GitHub Actions: annotations on the claims file, the job summary and the step outputs.

Annotations are printed as GitHub workflow commands. In a command's message, `%`, CR and LF must be escaped. In a
command's properties, `:` and `,` must be escaped as well.

GitHub shows about ten annotations per step, so the most severe are printed first. A final annotation says how many were
omitted.
"""

import sys
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

from splitbrain.harness.documents.gate import CaseDocument, GateDocument
from splitbrain.harness.explaining import cause
from splitbrain.harness.gate import wording
from splitbrain.harness.gate.wording import worded
from splitbrain.reports.markdown import SUMMARY_BYTES_MAX, bounded, markdown
from splitbrain.reports.text import clean

ANNOTATIONS_MAX = 9
_KINDS = {"fail": "error", "error": "error", "inconclusive": "warning"}


def tell(answer: GateDocument, environment: Mapping[str, str]) -> None:
    """Prints annotations, and appends to the job's summary file and output file. `environment` holds their paths.

    Annotations go to standard error, so that they do not mix with the output of `--json`.
    """
    for line in commands(answer, environment.get("GITHUB_WORKSPACE")):
        sys.stderr.write(line + "\n")
    if summary := environment.get("GITHUB_STEP_SUMMARY"):
        _summarise(Path(summary), markdown(answer) + "\n")
    if outputs := environment.get("GITHUB_OUTPUT"):
        _append(Path(outputs), f"verdict={answer['verdict']}\nexit-code={answer['exit_code']}\n")
        if "page" in answer and answer["page"].isprintable():  # a line break would begin another output
            _append(Path(outputs), f"page={answer['page']}\n")


def commands(answer: GateDocument, workspace: str | None = None) -> list[str]:
    """Returns the workflow commands that annotate the results of `splitbrain gate`, most severe first.

    `workspace` is the root of the repository.
    """
    broken = [worded(case) for case in answer["cases"] if case["verdict"] in _KINDS]
    broken.sort(key=lambda case: list(_KINDS).index(case["verdict"]))
    lines = [_annotation(case, workspace) for case in broken[:ANNOTATIONS_MAX]]
    if len(broken) > ANNOTATIONS_MAX:
        lines.append(f"::warning title=splitbrain::{len(broken) - ANNOTATIONS_MAX} more claims did not pass")
    for objection in answer.get("objections", ())[:ANNOTATIONS_MAX]:
        place = f"file={_file(objection['file'], workspace)},line={objection['line']}"
        lines.append(f"::error {place},title={_property(objection['name'])}::{_data(objection['why'])}")
    unseen = [failure for failure in answer.get("earlier_failures", ()) if failure["state"] == "unseen"]
    lines += [
        f"::warning title=earlier failure::{_data(wording.earlier_failure(failure))}"
        for failure in unseen[:ANNOTATIONS_MAX]
    ]
    stale = [entry for entry in answer["baseline"] if entry["state"] not in ("shown", "untried") or "warning" in entry]
    lines += [
        f"::{'warning' if 'warning' in entry else 'notice'} "
        f"file={_file(entry['file'], workspace)},line={entry['line']},title=baseline::"
        + _data(f"{wording.entry_name(entry)}: {wording.entry_status(entry)}")
        for entry in stale[:ANNOTATIONS_MAX]
    ]
    return lines


def _annotation(case: CaseDocument, workspace: str | None) -> str:
    shown = case["shown"]
    title = f"{case['name']}: {shown['anomaly'] if shown else case['verdict']}"
    place = f"file={_file(case['file'], workspace)},line={case['line']},endLine={case['line']}"
    text = case["why"]
    if shown and case["verdict"] == "fail":
        finding = cause.finding_lines(shown["finding"]) if "finding" in shown else []
        text = "\n\n".join(filter(None, (text, "\n".join(finding), f"Replay with: {shown['command']}")))
    return f"::{_KINDS[case['verdict']]} {place},title={_property(title)}::{_data(text)}"


def _file(name: str, workspace: str | None) -> str:
    """GitHub looks for a file from the root of the repository, whatever the step's working directory is."""
    if workspace:
        with suppress(ValueError):  # the file is outside the repository
            name = Path(name).resolve().relative_to(Path(workspace).resolve()).as_posix()
    return _property(name)


def _data(text: str) -> str:
    return clean(text).replace("%", "%25").replace("\r", "%0D").replace("\n", "%0A")


def _property(text: str) -> str:
    return _data(text).replace(":", "%3A").replace(",", "%2C")


def _summarise(path: Path, text: str) -> None:
    """Appends `text` to the step summary, truncating the text to fit. GitHub discards a summary that is too long."""
    there = path.stat().st_size if path.exists() else 0
    _append(path, bounded(text, SUMMARY_BYTES_MAX - there))


def _append(path: Path, text: str) -> None:
    with path.open("a", encoding="utf-8") as file:
        file.write(text)
