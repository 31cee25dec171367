"""The tables of a selftest: as a page, and in a document that has words of its own."""

from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics.errors import RecordingError, UsageError
from splitbrain.harness.basics.outline import Outline
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.cli.selftest import outline
from splitbrain.harness.contracts.target import Bug
from splitbrain.harness.documents.commands import DetectionDocument
from splitbrain.harness.selftest.selftest import BugRow, BugSearch, Scorecard, TrialRow
from splitbrain.reports.outline import page
from splitbrain.reports.selftest import BEGIN, END, markdown, write_selftest
from tests.harness.selftest.test_scorecard import run_with
from tests.reports.markup import parse

HOSTILE = "<script>alert(1)</script>\u202e|`x`\n![a](http://b)"


def document(*more: Any, lost: Any = (), bug: str = "loses-writes", story: str = "forgets writes") -> Outline:
    found = DetectionDocument(
        seeds=3,
        seed=2,
        workload="register",
        nemeses=("kill", "packet"),
        claim="promise",
        anomaly="stale-read",
        message="A read was stale.",
    )
    searched = BugRow("store", Bug(bug, story, ()), [BugSearch(found, 3, 36, 1.5)])
    clean = TrialRow("store", 1, "register", ("kill", "packet"), [run_with(Verdict.PASS)])
    return outline(Scorecard([searched, clean, *more], list(lost), 12.3).to_json())


def with_problems() -> Outline:
    missed = BugRow("store", Bug("hidden", "cannot be seen", ()), [BugSearch(None, 50, 600, 60)])
    blamed = TrialRow("other", 2, "set", (), [run_with(Verdict.FAIL, seed=4, why="lost 3")])
    lost = {"name": "store: a task", "why": "its process was ended by SIGKILL", "traceback": ""}
    return document(missed, blamed, lost=[lost])


def test_the_page_adds_the_story_of_each_bug() -> None:
    assert parse(page(document())).one("td", **{"data-label": "Bug"}).text == "loses-writes forgets writes"


def test_whatever_a_plugin_calls_its_bugs_it_stays_text() -> None:
    told = document(bug=HOSTILE, story=HOSTILE)
    row = next(line for line in markdown(told).splitlines() if "alert" in line)
    assert row.count("|") - row.count("\\|") == 10, "no cell more than there are columns"
    assert "\\<script\\>" in row
    assert "\u202e" not in row
    text = page(told)
    parse(text)
    assert "<script>alert" not in text


def test_in_a_document_only_what_is_between_the_marks_is_replaced(tmp_path: Path) -> None:
    file = tmp_path / "doc.md"
    file.write_text(f"# Before\n\n{BEGIN}\nold tables\n{END}\n\nAfter.\n")
    write_selftest(file, document())
    once = file.read_text()
    assert once.startswith(f"# Before\n\n{BEGIN}\n")
    assert once.endswith(f"{END}\n\nAfter.\n")
    assert "old tables" not in once
    write_selftest(file, document())
    assert file.read_text() == once


def test_a_document_without_marks_is_added_to_and_a_new_one_holds_the_tables_alone(tmp_path: Path) -> None:
    (tmp_path / "doc.md").write_text("# Before\n")
    write_selftest(tmp_path / "doc.md", document())
    assert (tmp_path / "doc.md").read_text() == "# Before\n\n" + markdown(document())
    write_selftest(tmp_path / "new.md", document())
    assert (tmp_path / "new.md").read_text() == markdown(document())


@pytest.mark.parametrize("text", [f"words\n{BEGIN}\nwords", f"{END}\n", f"{END}\n{BEGIN}\n"])
def test_a_document_with_one_mark_is_left_alone(tmp_path: Path, text: str) -> None:
    (tmp_path / "doc.md").write_text(text)
    with pytest.raises(UsageError, match="expected either both markers"):
        write_selftest(tmp_path / "doc.md", document())
    assert (tmp_path / "doc.md").read_text() == text


def test_a_disk_that_refuses_is_told(tmp_path: Path) -> None:
    for name in ("none/a.md", "none/a.html"):
        with pytest.raises(RecordingError, match="cannot write"):
            write_selftest(tmp_path / name, document())
