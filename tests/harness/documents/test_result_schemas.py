"""The schemas of results cover every command, today's output, and what every release has stored."""

import json
import re
import zipfile
from collections.abc import Iterator
from pathlib import Path, PurePath
from typing import Any

import pytest

from tests.harness.cli.conftest import Splitbrain
from tests.harness.documents.validation import ROOT, SCHEMAS, defect
from tests.product.docs import command_reference
from tools.schemas import results

STORED = ROOT / "tests" / "stored"

SCHEMA_OF_FILE = {
    "campaign.jsonl": "campaign-line",
    "comparison.json": "compare",
    "disk-calls.jsonl": "disk-calls-line",
    "epoch.json": "epoch",
    "exchanges.jsonl": "exchanges-line",
    "explanation.json": "explanation",
    "export.json": "export-manifest",
    "failure-rate.json": "failure-rate",
    "failures.json": "failures",
    "faults.jsonl": "faults-line",
    "gates/*.json": "gate",
    "gates/failures/*.json": "gate-failure",
    "inputs.json": "inputs",
    "messages.jsonl": "messages-line",
    "origin.json": "origin",
    "pytest.json": "scenario",
    "simulation.json": "simulation",
    "statements.jsonl": "statements-line",
    "verdict.json": "run",
}


def files_in(folder: Path) -> Iterator[tuple[PurePath, bytes]]:
    for file in folder.rglob("*.json*"):
        yield file, file.read_bytes()
    for file in folder.rglob("*.zip"):
        with zipfile.ZipFile(file) as archive:
            yield from ((file / name, archive.read(name)) for name in archive.namelist())


def check_stored(folder: Path) -> set[str]:
    """Validates the documents below a folder, and returns the names of their schemas."""
    used = set()
    for file, text in files_in(folder):
        for schema in (schema for pattern, schema in SCHEMA_OF_FILE.items() if file.match(pattern)):
            used.add(schema)
            for document in text.splitlines() if file.suffix == ".jsonl" else [text]:
                assert not defect(schema, json.loads(document)), file
    return used


@pytest.mark.parametrize("release", sorted(folder.name for folder in STORED.iterdir() if folder.is_dir()))
def test_what_a_release_has_stored_is_valid(release: str) -> None:
    assert check_stored(STORED / release) >= {"run", "faults-line"}


def test_every_stored_json_file_has_a_schema() -> None:
    releases = (folder for folder in STORED.iterdir() if folder.is_dir())
    files = [file for folder in releases for file, _ in files_in(folder) if file.suffix in (".json", ".jsonl")]
    assert files
    assert not [file for file in files if not any(map(file.match, SCHEMA_OF_FILE))]


def test_every_command_with_json_has_a_schema() -> None:
    commands = command_reference.commands()
    with_json = {name for name, command in commands if any("--json" in option.opts for option in command.params)}
    assert with_json == set(results.PRINTED)


def test_the_manual_lists_every_schema() -> None:
    page = (ROOT / "docs" / "formats.md").read_text(encoding="utf-8")
    assert set(re.findall(r"\]\(schemas/(.+?)\)", page)) == {file.name for file in SCHEMAS.glob("*.json")}


def test_the_results_that_the_manual_shows_are_valid() -> None:
    """The other JSON in the manual, such as the messages of clients, follows no command with `--json`."""
    example = re.compile(r"```sh\n[^`]*splitbrain (\w+)[^`|]* --json\n```\n\n```json\n(.*?)```", re.DOTALL)
    pages = (ROOT / "README.md", *(ROOT / "docs").rglob("*.md"))
    examples = [shown for page in pages for shown in example.findall(page.read_text(encoding="utf-8"))]
    assert examples
    assert not [why for command, text in examples if (why := defect(command, json.loads(text)))]


def valid_output(folder: Path, command: str, *arguments: str) -> Any:
    document = Splitbrain(folder).json(command, *arguments)
    assert not defect(command, document)
    return document


@pytest.mark.parametrize("words", ["bugs", "list", "list bugs raft", "list targets raft", "lint absent.yaml"])
def test_a_listing_is_valid(words: str, tmp_path: Path) -> None:
    valid_output(tmp_path, *words.split())


@pytest.mark.system
def test_a_new_run_is_valid(tmp_path: Path) -> None:
    plan = "multi-leader --nemesis partition --interval 1s --time 3s --rate 30 --expect linearizable --seed 1"
    assert valid_output(tmp_path, "run", *plan.split(), "--runs", str(tmp_path))["verdict"] == "fail"
    [run] = tmp_path.glob("multi-leader/*-1")
    valid_output(tmp_path, "check", str(run))
    valid_output(tmp_path, "logs", str(run))
    assert "run" in check_stored(tmp_path)


def test_a_damaged_result_is_refused_but_a_new_field_is_not() -> None:
    gate = json.loads((STORED / "bc1f9d4" / "gates" / "claims.json").read_text(encoding="utf-8"))
    assert not defect("gate", gate | {"later": 1})
    assert "'passed' is not one of" in defect("gate", gate | {"verdict": "passed"})
    assert "not of type 'integer'" in defect("gate", gate | {"runs": "3"})
    del gate["cases"][0]["verdict"]
    assert "'verdict' is a required property" in defect("gate", gate)
