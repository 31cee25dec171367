"""A reader follows every link of the pages of gates, searches and comparisons, and finds each figure in its run."""

import json
import re
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import urldefrag

import pytest

from tests.harness.cli.conftest import Splitbrain
from tests.reports.chromium import Chromium
from tests.reports.serve.folders import Server
from tests.reports.test_browser import browser
from tests.reports.timeline import Timeline

pytestmark = pytest.mark.browser

__all__ = ["browser"]

LINKS = """[...document.querySelectorAll("main a[href]")].map((link) => {
    const text = (element) => (element?.textContent ?? "").replace(/\\s+/g, " ").trim();
    const quote = link.closest("tr")?.querySelector(".tone-log") ?? document.querySelector("h1");
    const address = new URL(link.getAttribute("href"), location).href;
    return [address, text(link), link.closest("td")?.dataset.label ?? "", text(quote)];
})"""


class Link(NamedTuple):
    address: str
    text: str
    column: str
    quote: str
    """The sentence of the violation beside which it stands."""


class Followed(NamedTuple):
    """A link to a run, and the text of the place that it opened."""

    link: Link
    run: str
    place: str
    found: str


@pytest.fixture
def reduction(monkeypatch: pytest.MonkeyPatch) -> None:
    """Lets commands reduce their failures, so that the quoted run is not the recorded one."""
    monkeypatch.delenv("SPLITBRAIN_CAUSE_BUDGET")


def numbers(text: str) -> list[str]:
    return re.findall(r"\d+(?:[,.]\d+)*", text)


def follow_all(browser: Chromium, page: Path | str) -> list[Followed]:
    """Follows every link. Each must name a place that exists, and bring it onto the screen."""
    browser.open(page)
    here = browser.evaluate("location.href")
    by_page = defaultdict(list)
    for link in map(Link._make, browser.evaluate(LINKS)):
        by_page[urldefrag(link.address).url].append(link)
    for link in by_page.pop(here, ()):
        assert browser.evaluate(f"Boolean(document.getElementById('{urldefrag(link.address).fragment}'))"), link
    followed: list[Followed] = []
    for address, links in by_page.items():
        browser.open(address, "#" + urldefrag(links[0].address).fragment, motion=False)
        assert browser.messages == [], address
        if address.endswith("/report.html"):
            followed += _places(Timeline(browser, Path()), address, links)
    return followed


def _places(report: Timeline, address: str, links: list[Link]) -> Iterator[Followed]:
    for link in links:
        place = urldefrag(link.address).fragment
        report.browser.evaluate(f"location.hash = '{place}'")
        report.settle()
        if not place:
            found = report.text("h1")
        elif place.startswith("finding="):
            assert report.texts(".entry[aria-selected=true]"), link
            found = report.text(".story .title bdi") or report.text("h1")
        else:
            assert report.is_on_screen(f"[id='{place}']"), link
            found = (
                report.text(f"[id='{place}'] > td") if place.startswith("cited-") else report.text(f"[id='{place}']")
            )
        yield Followed(link, address.removesuffix("/report.html"), place, found)


def verdict_of(run: str) -> Any:
    return json.loads(Path(run.removeprefix("file://"), "verdict.json").read_text())


def cited(followed: list[Followed]) -> list[Followed]:
    """Returns the figures of a comparison, each of which the run must show with the same numbers."""
    figures = [one for one in followed if one.place.startswith("cited-")]
    for one in figures:
        assert numbers(one.link.text) == numbers(one.found), one
        assert numbers(one.found) or one.link.text == one.found, one
    return figures


def test_a_comparison(browser: Chromium, tmp_path: Path) -> None:
    words = "compare raft multi-leader --workload checkout --nodes 2 --time 3s --seed 1 --no-extra-runs --jobs 1"
    answer = Splitbrain(tmp_path).json(*words.split())
    page = tmp_path / answer["report"]
    figures = cited(follow_all(browser, page))
    assert {one.run for one in figures} == {file.parent.as_uri() for file in tmp_path.glob("runs/*/*/verdict.json")}
    lossy = answer["targets"]["multi-leader"]
    losses = {one.link.column: one for one in figures if one.place == "cited-acknowledged-orders-lost"}
    for column, run in (("No fault", lossy["control_runs"][0]), ("One cut", lossy)):
        impact = verdict_of(losses[column].run)["impact"]
        assert losses[column].run.endswith(run["run"])
        assert losses[column].found == f"{impact['lost_writes']} of {impact['acknowledged_writes']}"
    browser.open(page)
    cells = "[...document.querySelectorAll('.amount, #runs td, #table td:is(:nth-child(4), :nth-child(5))')]"
    unlinked = browser.evaluate(f"{cells}.filter((cell) => !cell.querySelector('a')).map((cell) => cell.textContent)")
    assert not numbers(" ".join(unlinked))
    report = Timeline(browser, tmp_path / lossy["run"] / "report.html")
    report.open()
    assert "acknowledged orders lost" in report.text(".side .problem") and report.is_on_screen(".side .problem")
    with Server(tmp_path / "runs") as server:
        for index in ("/", "/compare"):
            text = server.get(index).page.one("main").text
            assert "; ".join(answer["headline"]) in text and "runs passed" not in text


CLAIMS = """
defaults: {time: 2s, seeds: 1, nodes: 3, nemeses: [{name: partition, interval: 500ms}]}
claims:
  - {id: kept, target: multi-leader, expect: {lost_writes: 0}}
  - {id: fresh, target: multi-leader, expect: linearizable}
  - {id: converges, target: multi-leader, expect: converges}
"""


@pytest.mark.long(but=["recorded"])
@pytest.mark.parametrize("is_reduced", [False, True], ids=["recorded", "reduced"])
def test_a_gate(browser: Chromium, tmp_path: Path, request: pytest.FixtureRequest, is_reduced: bool) -> None:
    if is_reduced:
        request.getfixturevalue("reduction")
    (tmp_path / "claims.yaml").write_text(CLAIMS)
    answer = Splitbrain(tmp_path).json("gate", "claims.yaml", "--jobs", "1")
    with Server(tmp_path / "runs") as server:
        for page in (tmp_path / "runs" / "gate-claims.html", f"http://{server.host}/gates/claims"):
            quoted = [one for one in follow_all(browser, page) if one.link.text == "The violation"]
            assert all(one.found and one.found in one.link.quote for one in quoted)
            assert len(quoted) == 2 and any("/smallest" in one.run for one in quoted) == is_reduced
        page = server.get("/gates/claims").page
    counted = sum(int(row.text) for row in page.all("td", **{"data-label": "Runs"}))
    lead = page.one("p", class_="lead").text
    assert counted == answer["runs"] or ("shared" if counted > answer["runs"] else f"count {counted}.") in lead


@pytest.mark.usefixtures("reduction")
def test_a_search_that_fails(browser: Chromium, tmp_path: Path) -> None:
    options = "--bug forgets-removals --nodes 3 --time 2s --nemesis partition --stop-on-violation --seeds 5 --jobs 1"
    answer = Splitbrain(tmp_path).json("campaign", "crdt", "--name", "buggy", *options.split())
    with Server(tmp_path / "runs") as server:
        for page in (tmp_path / "runs/campaigns/buggy/campaign.html", f"http://{server.host}/campaigns/buggy"):
            proof, *_ = (one for one in follow_all(browser, page) if one.link.text == "Open the proof")
            assert proof.found == proof.link.quote == answer["failures"][0]["finding"]["headline"]
            assert "/smallest" in proof.run


def test_a_search_that_passes(browser: Chromium, tmp_path: Path) -> None:
    options = "--workload register --nemesis partition --nodes 3 --time 4s --seeds 2 --jobs 1"
    answer = Splitbrain(tmp_path).json("campaign", "raft", *options.split())
    with Server(tmp_path / "runs") as server:
        for page in (tmp_path / "runs/campaigns/raft/campaign.html", f"http://{server.host}/campaigns/raft"):
            cells = [one for one in follow_all(browser, page) if one.place.startswith("impact")]
            assert len({one.link.column for one in cells}) == 5
            for one in cells:
                if one.link.column == "Total failovers":  # the link opens the run with the most
                    assert re.fullmatch(r"Failovers \d+", one.found)
                else:
                    assert one.link.text in one.found, one
        page = server.get("/campaigns/raft").page
    legend = page.one("section", **{"aria-labelledby": "time-title"}).one("ul", class_="legend").text
    assert sum(map(int, numbers(legend))) == answer["total"]["runs"] + answer["total"]["measuring"]
