"""The campaign page: what it draws, what it links to, and that it stays readable."""

import re
from itertools import combinations
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.campaign.results import document
from splitbrain.harness.search.experiments import Disturbance, Place, PlaceKind
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.record import Record
from splitbrain.harness.search.recorded_run import Failure
from splitbrain.reports.campaign.diagram import WIDTH, diagram
from splitbrain.reports.campaign.page import write_campaign
from splitbrain.reports.campaign.system import System
from splitbrain.reports.campaign.tallies import entries
from tests.harness.campaign.accounts import DRIFT, STEPS, answer, kill, lost, random_system, run_with, scope
from tests.harness.campaign.runs import FAIL, ran
from tests.harness.terminal.snapshots import FINDING
from tests.reports.axe import judge
from tests.reports.chromium import Chromium
from tests.reports.first_screen import check_first_screen, on_each_screen
from tests.reports.markup import Element, parse
from tests.reports.test_accessibility import UNFOLDED
from tests.reports.test_browser import browser
from tests.reports.test_html import HOSTILE

__all__ = ["browser"]

SHOP = {
    "services": [{"role": "web", "nodes": 2, "is_entry": True}, {"role": "db", "nodes": 1}],
    "dependencies": [
        {"caller": "web", "callee": "db", "timeout_s": 2},
        {"caller": "web", "callee": "cache", "is_unbounded": True},
        {"caller": "web", "callee": "mail", "timeout_s": 24, "is_guess": True},
    ],
}


def written(root: Path, found: dict[str, Any]) -> Path:
    (root / "campaigns" / "x").mkdir(parents=True, exist_ok=True)
    return write_campaign(root / "campaigns" / "x" / "campaign.html", found, root)


def shown(root: Path, found: dict[str, Any]) -> Element:
    return parse(written(root, found).read_text())


def drawn(page: Element) -> dict[str, str]:
    """Returns the mark of each part of the picture, by its description."""
    parts = [part for part in page.one("svg", class_="columns") if {"service", "dependency"} & {*part.classes}]
    return {part.one("title").text: "".join(use.classes[0] for use in part.all("use")) for part in parts}


def test_the_picture_marks_each_service_and_dependency(tmp_path: Path) -> None:
    update, get = lost("web", "db", "UPDATE orders"), lost("web", "cache", "GET")
    runs = [run_with([update], verdict=FAIL), run_with([kill("web")]), run_with([get], ["held"])]
    page = shown(tmp_path, answer(runs, scope([update, get, kill("web"), kill("db")]), raft=SHOP))
    assert drawn(page) == {
        "clients": "",
        "clients → web": "is-none",
        "web: 2 nodes: 2 of 2 tried": "is-tried",
        "web → db: timeout 2s: 2 of 2 tried, 1 failed": "is-failed",
        "web → cache: no timeout: 1 of 2 tried": "is-partly",
        "web → mail: timeout unknown": "is-none",
        "db: 1 node: 0 of 2 tried": "is-untried",
        "cache": "",
        "mail": "",
    }
    assert any(row.text.startswith("UPDATE orders") and "#1" in row.text for row in page.all("tr"))
    anchors = {f"#{element.attributes['id']}" for element in page if "id" in element.attributes}
    assert {link.attributes["href"] for link in page.all("a")} <= anchors


def test_a_pass_says_what_was_not_tried(tmp_path: Path) -> None:
    page = shown(tmp_path, answer([run_with([DRIFT]), run_with([STEPS], ["works-again"])], scope([STEPS, DRIFT])))
    assert "3 of 4 experiments tried" in page.one("section", id="summary").text
    assert "held under clock (steps)" in page.one("section", id="tried").text
    assert "Tried does not mean safe" in page.text


@pytest.mark.browser
def test_a_pass_has_no_tick(browser: Chromium, tmp_path: Path) -> None:
    browser.open(written(tmp_path, answer([run_with([STEPS])], scope([STEPS]))))
    assert not browser.evaluate("document.querySelector('.banner-pass .glyph').checkVisibility()")


def with_finding() -> dict[str, Any]:
    found = answer([run_with([STEPS], verdict=FAIL)], scope([STEPS, DRIFT]))
    found["failures"][0]["finding"] = FINDING
    return found


def test_the_headline_is_the_finding_of_a_current_failure_and_is_not_repeated(tmp_path: Path) -> None:
    found = with_finding()
    [current] = found["failures"]
    found["failures"].insert(0, current | {"here": 0, "finding": current["finding"] | {"headline": "Fixed since."}})
    page = shown(tmp_path, found)
    assert page.one("h1").text == "The value 7 was lost."
    assert page.text.count("The value 7 was lost.") == page.text.count("Fixed since.") == 1
    assert "known" not in page.all("article")[0].classes


@pytest.mark.browser
@on_each_screen
def test_the_story_is_on_the_first_screen(browser: Chromium, tmp_path: Path, width: int, dark: bool) -> None:
    check_first_screen(browser, written(tmp_path, with_finding()), ".row-trouble", width=width, dark=dark)


def test_links_lead_only_to_reports_that_exist_in_the_runs_folder(tmp_path: Path) -> None:
    root = tmp_path / "runs"
    for folder in ("runs/raft/a #1", "outside"):
        (tmp_path / folder).mkdir(parents=True)
        (tmp_path / folder / "report.html").touch()
    folders = ("raft/a #1", "raft/gone", "../outside", "raft/" + "x" * 999, "raft/\0")
    page = shown(root, answer([ran(seed, FAIL, folder=folder) for seed, folder in enumerate(folders)]))
    assert [link.attributes["href"] for link in page.one("article").all("a")] == ["../../raft/a%20%231/report.html"]


def test_each_target_has_its_own_picture(tmp_path: Path) -> None:
    found = answer([run_with([STEPS])], scope([STEPS]), scope([STEPS], "paxos"), raft={"groups": [[""]]})
    page = shown(tmp_path, found)
    assert [picture.one("title").text for picture in page.all("svg", class_="columns")] == [
        "nodes: replicated",
        "nodes",
    ]
    ids = [element.attributes["id"] for element in page if "id" in element.attributes]
    assert len(ids) == len(set(ids))


@pytest.mark.parametrize("release", ["format1", "aecc8a2", "a717559"])
def test_a_record_of_an_earlier_release_gets_no_marks(tmp_path: Path, release: str) -> None:
    file = Path(__file__).parents[1] / "stored" / release / "campaigns" / "raft" / "campaign.jsonl"
    page = shown(tmp_path, document("raft", Record.read(file.read_bytes().splitlines(), str(file)), 0, 1.0))
    assert "This record has no account of experiments" in page.text
    assert set(drawn(page).values()) == {""}


@pytest.mark.system
def test_the_text_of_users_stays_text(tmp_path: Path) -> None:
    def elements(text: str) -> set[tuple[str, ...]]:
        disturbance = Disturbance(text, text, Place(PlaceKind.REQUEST, text, f"to {text}", text))
        failing = run_with([disturbance], verdict=FAIL, target=text, failures=(Failure("held", *[text] * 5),))
        profile = {"dependencies": [{"caller": text, "callee": f"to {text}", "is_unbounded": True}]}
        found = answer([failing], scope([disturbance, kill(text)], text, [text]), **{text: profile})
        return {(element.name, *element.attributes) for element in shown(tmp_path, found)}

    harmless = elements("word")
    for text in HOSTILE:
        assert elements(text[:150].encode(errors="replace").decode()) == harmless, text


@pytest.mark.parametrize(("services", "seed"), [(1, 0), (2, 1), (5, 2), (12, 3), (40, 4)])
def test_cards_do_not_overlap_and_no_arrow_crosses_a_card(services: int, seed: int) -> None:
    found = random_system(services, seed)
    system = System(
        "target", Profile.from_json(found["profiles"]["raft"]), entries(found["experiments"]["raft"]["each"])
    )
    picture = diagram(system)
    cards = picture.cards
    assert sum(part.sum.total for part in system.parts) == found["experiments"]["raft"]["total"]
    assert all(card.x + WIDTH < picture.width and card.y + card.height < picture.height for card in cards)
    for upper, lower in combinations(cards, 2):
        assert upper.x + WIDTH < lower.x or upper.y + upper.height < lower.y
    paths = "".join(row.path for card in cards for row in card.rows)
    for start, y, end in (map(int, lane) for lane in re.findall(r"(\d+) (\d+)H(\d+)", paths)):
        assert not [card for card in cards if card.x == min(start, end) and card.y <= y <= card.y + card.height]


@pytest.mark.browser
@pytest.mark.parametrize(("dark", "width"), [(False, 1280), (True, 360)])
def test_the_page_is_accessible_and_works_offline(browser: Chromium, tmp_path: Path, dark: bool, width: int) -> None:
    browser.open(written(tmp_path, random_system(4, seed=2)), dark=dark, width=width, motion=False)
    browser.evaluate("document.querySelector('a.service').dispatchEvent(new MouseEvent('click'))")
    browser.until("document.querySelector('.places details[open]')")
    browser.evaluate(UNFOLDED)
    assert browser.evaluate("document.documentElement.scrollWidth") <= width
    assert not browser.messages
    assert all(address.startswith(("file:", "data:")) for address in browser.requests)
    assert judge(browser) == []
