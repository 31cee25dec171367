"""The page about a history that somebody brought."""

import re
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import pytest

from splitbrain.checkers.list_append import ListAppend
from splitbrain.harness.basics.errors import RecordingError
from splitbrain.harness.cli.check import outline
from splitbrain.harness.contracts.checker import Budget
from splitbrain.harness.history.history import History
from splitbrain.reports.check import write_check
from tests.checkers.lines import history
from tests.reports.markup import parse
from tests.reports.test_cycles import EVIL, WRITE_SKEW


def document(judged: History, **changes: Any) -> dict[str, Any]:
    """What `check --json` prints."""
    result = ListAppend().check(judged, budget=Budget())
    return {
        "verdict": result.verdict.value,
        "model": result.model,
        "ops": 3,
        "seconds": 0.003,
        "why": result.why,
        "anomalies": [anomaly.to_json() for anomaly in result.anomalies],
        "truncated": False,
        "lenient": None,
        "stats": dict(result.stats),
        **changes,
    }


def page(name: str, checked: Any, judged: History) -> str:
    with TemporaryDirectory() as folder:
        return write_check(Path(folder, "out.html"), outline(name, checked, judged), checked, judged).read_text()


def test_a_violation_is_drawn_and_told() -> None:
    judged = history(WRITE_SKEW)
    text = page("mine.edn", document(judged), judged)
    assert document(judged)["why"] in parse(text).one("section", class_="banner-fail").text
    assert text.count('class="chart cycle"') == 1
    assert "did not see the write of" in text
    assert "On key y T1 read [] and T2 appended 1 after that" in text
    assert "ctive fault" not in text, "nothing is known of faults"
    assert "mine.edn" in text
    parse(text)


def test_a_history_without_times_is_told_by_its_events(tmp_path: Path) -> None:
    (tmp_path / "mine.edn").write_text(
        "{:process 0 :type :invoke :f :txn :value [[:append x 1] [:append x 2]]}\n"
        "{:process 0 :type :ok :f :txn :value [[:append x 1] [:append x 2]]}\n"
        "{:process 1 :type :invoke :f :txn :value [[:r x nil]]}\n"
        "{:process 1 :type :ok :f :txn :value [[:r x [1]]]}\n"
    )
    judged = History.read(tmp_path / "mine.edn")
    assert not judged.has_times
    text = page("mine.edn", document(judged), judged)
    assert "event 2</th>" in text
    assert 'id="time"' not in text
    assert "The operations to scale" not in text


def test_corrections_of_the_reader_are_listed() -> None:
    judged = history(WRITE_SKEW)
    read = parse(page("mine.edn", document(judged, notes=["line 3: logged as pairs", EVIL]), judged))
    first, second = read.one("section", id="notes").all("p")
    assert first.text == "line 3: logged as pairs"
    assert "<script>alert" in second.text


def test_what_was_skipped_is_listed() -> None:
    judged = history(WRITE_SKEW)
    problems = [{"event": 7, "line": 8, "message": f"process 3 completes {EVIL}"}]
    skipped = {"strays": 1, "unanswered": 0, "operations": 2, "times_back": 0, "problems": problems}
    text = page("mine.edn", document(judged, lenient=skipped), judged)
    totals, problem = parse(text).one("section", id="notes").all("p")
    assert re.findall(r"\d+", totals.text) == ["1", "2", "0", "0"]
    assert problem.text.startswith("line 8: process 3 completes <")
    assert "<script>alert" not in text


@pytest.mark.parametrize("where", ["name", "why", "model"])
def test_nothing_that_is_brought_becomes_markup(where: str) -> None:
    judged = history(WRITE_SKEW.replace('"x"', '"</svg><script>x"'))
    told = document(judged)
    name = EVIL if where == "name" else "mine.edn"
    text = page(name, told | ({where: EVIL} if where != "name" else {}), judged)
    assert text.count("<script") == 1, "the page's own"


def test_an_empty_history_has_a_page() -> None:
    judged = history("")
    assert parse(page("mine.edn", document(judged), judged)).all("section", class_="banner-inconclusive")


def test_a_page_that_cannot_be_written_is_a_recording_error(tmp_path: Path) -> None:
    judged = history(WRITE_SKEW)
    with pytest.raises(RecordingError):
        write_check(tmp_path / "none" / "out.html", outline("", document(judged), judged), document(judged), judged)
