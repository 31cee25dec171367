"""The timeline of a report: what it embeds, and its search, filters and links in a browser."""

import dataclasses
from collections.abc import Iterable
from pathlib import Path

import pytest

from splitbrain.harness.documents.run_directory import Epoch, RunFolder
from splitbrain.harness.timeline import exchanges
from splitbrain.harness.timeline.entries import Entry
from splitbrain.reports.data import RunData
from splitbrain.reports.events import _selected, events
from splitbrain.reports.html import report, save
from tests.reports.chromium import Chromium
from tests.reports.markup import parse
from tests.reports.synthetic import SECOND, failing, passing
from tests.reports.timeline import SELECTED, Timeline

HOSTILE = "order 4711 <img src=x onerror=alert(1)></script> \u202e"


def with_lines(run: RunData, path: Path, lines: Iterable[tuple[float, str, str]]) -> RunData:
    """Gives a run the log lines `(seconds, node, text)`, and one exchange."""
    folder = RunFolder(path)
    folder.write_epoch(Epoch(0, 0))
    with folder.output.open("w", encoding="utf-8") as file:
        file.writelines(f"{round(at_s * SECOND)}\t{node}\tnode.log\t{text}\n" for at_s, node, text in lines)
    exchange = Entry(2 * SECOND, "exchange", "n2", "port 80 #3", "GET /4711", "n3", "", "no reply", True)
    exchanges.write_exchanges(folder, [exchange], [])
    return dataclasses.replace(run, folder=folder)


def chatter(count: int) -> list[tuple[float, str, str]]:
    return sorted(
        [(1.0, "n1", HOSTILE), (3.0, "n2", "KeyError: 47110"), *((n / 100, "n4", f"tick {n}") for n in range(count))]
    )


def test_a_flood_is_cut_but_rare_lines_stay(tmp_path: Path) -> None:
    found = events(with_lines(failing(), tmp_path, chatter(3000)), 100)
    assert [group.first.text for group in found.errors] == ["GET /4711", "KeyError: 47110"]
    assert found.notes[-1].startswith("This page omits 2,903 log lines, 0 exchanges and 0 disk calls.")


def test_a_passing_run_reads_only_the_end_of_its_logs(tmp_path: Path) -> None:
    run = with_lines(passing(), tmp_path, chatter(3000))
    assert "bytes of the logs are omitted" in events(run).notes[0] and not events(run, 10_000).notes


@pytest.mark.system
def test_times_from_timestamps_are_marked_as_such(tmp_path: Path) -> None:
    run = with_lines(failing(), tmp_path, [])
    for node, text in {"n1": "1970-01-01T00:00:04Z panic\n", "n2": "no time\n"}.items():
        (tmp_path / "logs" / node).mkdir(parents=True)
        (tmp_path / "logs" / node / "db.log").write_text(text)
    page = parse(report(run))
    dated, undated = (one.text for one in page.one("ul", class_="omissions").all("li"))
    assert "n1/db.log are read from their own timestamps" in dated and "n2/db.log have no known time" in undated
    assert "4.000 s" in page.one("section", id="logged-errors").text


@pytest.mark.browser
def test_search_filters_and_jumps(tmp_path: Path) -> None:
    page = save(with_lines(failing(), tmp_path, chatter(3000)), tmp_path / "report.html")
    with Chromium() as browser:
        timeline = Timeline(browser, page)
        timeline.open("#find=4711")
        assert timeline.texts(".entry:not(.landmark)") == [
            "1.0000 log line n1 order 4711 <img src=x onerror=alert(1)></script> \\u202e",
            "2.0000 message n2 → n3 GET /4711 no reply",
            "59.5102 operation n4 write 4711 (key k3) ok after 427 µs",
        ]
        assert timeline.texts(".entry mark") == ["4711"] * 3
        timeline.open("#find=4711+node:n3")
        assert timeline.count == 1
        timeline.click(".is-exchange")
        timeline.click(".actions a:last-child")
        assert "GET /4711" in timeline.text(SELECTED) and "2.0100 log line n4 tick 201" in timeline.texts(".entry")
        timeline.back()
        assert timeline.filter == "4711 node:n3"
        timeline.open("#at=1.000000")
        timeline.click(SELECTED)
        timeline.press("Enter")
        assert (timeline.filter, timeline.count) == ("4711", 3), "a log line narrows everything to its ID"
        timeline.open("#find=kind:log+is:error")
        assert timeline.texts(".entry")[-1] == "3.0000 log line n2 KeyError: 47110"
        timeline.open("#find=kind:log")
        assert timeline.texts(".entry")[0].endswith("tick 0")
        browser.evaluate("document.querySelector('.entries').scrollTop = 1e6")
        browser.until("document.querySelector('.entry .when').innerText !== '0.0000'")
        assert browser.messages == []


def test_the_lines_before_every_violation_are_embedded() -> None:
    lines = [Entry(time, "log", "n1", "node.log", f"tick {time}") for time in range(1000)]
    moments = range(100, 1000, 100)
    violations = [Entry(time, "violation", "", "claim", "") for time in moments]
    kept = _selected(sorted(lines + violations, key=lambda entry: entry.time_ns or 0), 100)
    assert {f"tick {time - back}" for time in moments for back in range(3)} <= {entry.text for entry in kept}
