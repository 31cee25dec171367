"""The manual names every field of a target file and every operation of a client, and its examples are right."""

import json
import re
from pathlib import Path

import pages
import pytest

from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.targets.target_files.operations import OPERATIONS, has_result
from tools.schemas import fields_page

DOCS = Path(__file__).parents[3] / "docs"


def section(page: str, title: str) -> str:
    return (DOCS / page).read_text().partition(f"\n## {title}\n")[2].partition("\n## ")[0]


def rows(text: str) -> list[list[str]]:
    """The cells of the tables in a text, without their heads."""
    lines = [line.strip("|").split("|") for line in text.splitlines() if line.startswith("|")]
    return [[cell.strip() for cell in line] for line in lines if "`" in line[0] + line[1]]


def test_the_reference_of_fields_is_current() -> None:
    assert fields_page.FILE.read_text(encoding="utf-8") == fields_page.text(), "run: python -m tools.schemas"


@pytest.mark.parametrize("page", ["target-file.md", "your-store.md"])
def test_the_target_file_that_a_page_begins_with_is_one(page: str, tmp_path: Path) -> None:
    (tmp_path / "kv.yaml").write_text(pages.read(DOCS / page).files["kv.yaml"])
    (tmp_path / "kv").write_text("")
    (tmp_path / "client.py").write_text("")
    (tmp_path / "plan.yaml").write_text("target: kv.yaml")
    resolve(Plan.build({}, tmp_path / "plan.yaml"))


def test_the_system_with_a_setup_is_one(tmp_path: Path) -> None:
    (tmp_path / "shop.yaml").write_text(pages.read(DOCS / "your-store.md").files["shop.yaml"])
    assert resolve(Plan.build({"target": str(tmp_path / "shop.yaml")})).system.serving == ["web1", "web2"]


def test_the_manual_has_every_operation() -> None:
    documented: dict[str, dict[str, bool]] = {}
    names: list[str] = []
    for workloads, fs, _, result in rows(section("target-file.md", "Operations")):
        names = re.findall(r"`([\w-]+)`", workloads) or names
        for name in names:
            documented.setdefault(name, {}).update({f: bool(result) for f in re.findall(r"`(\w+)`", fs)})
    shop = documented.pop("shop")
    assert shop.keys() == OPERATIONS["shop"].keys()
    assert documented == {name: dict(fs) for name, fs in OPERATIONS.items() if name != "shop"}


def test_the_lines_of_the_protocol_are_json() -> None:
    lines = re.findall(r"^\{.*\}$", section("your-store.md", "Clients"), re.MULTILINE)
    asked = [json.loads(line) for line in lines if '"f"' in line]
    assert [has_result(op["workload"], op["f"]) for op in asked] == [False, True]
