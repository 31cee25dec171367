"""A report opens with the story of an application's failure."""

from dataclasses import replace
from pathlib import Path

import pytest

from splitbrain.checkers.exit_codes import ExitCodes
from splitbrain.harness.contracts.checker import Budget
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.history.operation import Type
from splitbrain.harness.timeline import exchanges
from splitbrain.harness.timeline.entries import Entry
from splitbrain.reports.data import ClaimRecord, RunData
from splitbrain.reports.html import report
from tests.harness.explaining.logged_disks import LOST, message
from tests.reports.axe import judge
from tests.reports.chromium import Chromium
from tests.reports.markup import parse
from tests.reports.synthetic import failing
from tests.reports.timeline import READY
from tests.support.observations import Script

BOOKINGS = [message(3, "web bank", "POST /pay?ticket=7", **LOST), message(4, "web bank", "POST /pay?ticket=7")]


def failed(path: Path, text: str, calls: list[Entry]) -> RunData:
    script = Script().mark(19, "requests", {"at_ms": [0, 100], "sent": [150, 50], "served": [150, 40]})
    history = script.command(20, 21, "audit", Type.FAIL, {"status": 1, "text": text, "log": [text]}).history()
    result = ExitCodes().check(history, budget=Budget())
    exchanges.write_exchanges(RunFolder(path), calls, [])
    claim = ClaimRecord("exit-codes", "exit-codes", result.verdict, anomalies=tuple(result.anomalies))
    return replace(failing(), history=history, claims=[claim], faults=[], folder=RunFolder(path))


def test_the_report_opens_with_the_story_and_counts_requests(tmp_path: Path) -> None:
    markup = message(8, "<b> db", "ticket=7 <img src=x> \x1b[2J")
    html = report(failed(tmp_path, "ticket 7", [*BOOKINGS, markup]))
    banner = parse(html).one("section", id="verdict")
    assert len(banner.one("ol").all("li")) == len([*BOOKINGS, markup])
    assert "<img src=x>" in banner.text and not banner.all("img")
    assert "\x1b" not in html
    tiles = parse(html).one("dl", class_="tiles").text
    assert "200 95.0 % served" in tiles and "latency" not in tiles
    assert "The operations to scale" not in html


def test_a_small_run_is_drawn_as_a_sequence_diagram(tmp_path: Path) -> None:
    undelivered = message(5, "bank web", "POST /paid <img src=x>", is_error=True, arrived_ns=None)
    html = report(failed(tmp_path, "ticket 7", [*BOOKINGS, message(4.5, "web db", "INSERT 7"), undelivered]))
    heads, *rows = parse(html).one("section", id="sequence").all("tr")
    assert [head.text for head in heads.all("th")] == ["Time", "web", "bank", "db", "Step"]
    cells = [[" ".join(cell.classes[1:]) for cell in row.all("td")[1:-1]] for row in rows]
    assert cells[-2:] == [["east source", "west east", "west rightwards"], ["east missed", "west source", ""]]
    assert "<img src=x>" in rows[-1].text and not rows[-1].all("img")


@pytest.mark.long
@pytest.mark.browser
def test_the_story_is_on_the_first_screen_and_accessible(tmp_path: Path) -> None:
    markup = message(8, "<b> db", "ticket=7 <img src=x onerror=document.title=1>")
    page = tmp_path / "report.html"
    page.write_text(report(failed(tmp_path, "ticket 7", [*BOOKINGS, markup])), encoding="utf-8")
    with Chromium() as browser:
        for width, dark in ((1280, False), (360, True)):
            browser.open(page, width=width, height=800, dark=dark)
            browser.until(READY)
            assert browser.evaluate("document.querySelector('.story').getBoundingClientRect().bottom") <= 800
            assert browser.evaluate("document.documentElement.scrollWidth") <= width
            assert markup.text in browser.evaluate("document.querySelector('.story').innerText")
            assert judge(browser) == []
        assert browser.messages == []
