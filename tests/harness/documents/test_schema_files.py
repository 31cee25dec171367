"""The committed JSON Schemas are current, valid, and available to users."""

import json
from pathlib import Path

import pytest
from click.testing import CliRunner
from jsonschema import Draft7Validator

from splitbrain.harness.cli import docs
from splitbrain.harness.launcher.image import python_files
from tests.harness.documents.validation import SCHEMAS
from tools.schemas import files


def test_the_committed_schemas_are_current() -> None:
    committed = {file.name: file.read_text(encoding="utf-8") for file in SCHEMAS.glob("*.json")}
    stale = sorted({name for name, _ in committed.items() ^ files.texts().items()})
    assert not stale, "run: python -m tools.schemas"


@pytest.mark.parametrize("file", sorted(SCHEMAS.glob("*.json")), ids=lambda file: file.stem)
def test_a_schema_follows_its_draft(file: Path) -> None:
    Draft7Validator.check_schema(json.loads(file.read_text(encoding="utf-8")))


def test_no_schema_keeps_a_placeholder_for_a_type_of_another_module() -> None:
    assert not [file.name for file in SCHEMAS.glob("*.json") if "$declared_by" in file.read_text(encoding="utf-8")]


def test_the_docs_command_prints_a_schema() -> None:
    printed = CliRunner().invoke(docs.command, ["schemas/baseline.json"])
    assert printed.output == (SCHEMAS / "baseline.json").read_text(encoding="utf-8")


def test_the_container_of_the_launcher_gets_the_schemas() -> None:
    assert "splitbrain/docs/schemas/target.json" in python_files()
