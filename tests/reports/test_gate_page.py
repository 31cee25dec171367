"""The gate page: its headline, and the proof of each claim."""

import json
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.gate import wording
from splitbrain.reports.serve.gate_page import gate_page
from tests.reports.answers import HOSTILE, answer, case, hostile, shown
from tests.reports.chromium import Chromium
from tests.reports.first_screen import check_first_screen, on_each_screen
from tests.reports.markup import parse
from tests.reports.test_browser import browser

__all__ = ["browser"]

STORED = Path(__file__).parents[1] / "stored"

KNOWN = shown() | {"reason": "last write wins", "issue": "#12", "expires": "", "baseline": "known.yaml:3"}
OBJECTION = {"name": "entry", "verdict": "fail", "why": "an entry has expired", "file": "known.yaml", "line": 3}

HEADLINES = {
    "raft kept the claim raft-linearizable under kill and partition faults": answer(case()),
    "raft and kv kept 2 claims under the faults that each names": answer(case(), case(target="kv", nemeses=[])),
    "kv violated the claim durable": answer(case(), case("fail", target="kv", claim="durable")),
    "raft violated the claim own/set/no-crash": answer(case("fail", claim="own", name="own/set/no-crash")),
    "The runs did not decide the claim raft-linearizable about raft": answer(case(), case("inconclusive")),
    "raft showed only known violations": answer(case(known=[KNOWN]), case(target="kv")),
    "The gate did not pass: an entry has expired": answer(case(), verdict="fail", objections=[OBJECTION]),
}


def test_the_headline_states_the_finding(tmp_path: Path) -> None:
    assert [parse(gate_page(gate, tmp_path)).one("h1").text for gate in HEADLINES.values()] == list(HEADLINES)


@pytest.mark.parametrize(("is_lost", "name"), [(True, "lost-write"), (False, "stale-read")])
def test_a_read_that_lacks_a_lost_write_is_not_called_stale(is_lost: bool, name: str) -> None:
    finding = {"is_lost": is_lost, "cause": {}}
    assert wording.anomaly_name(shown() | {"anomaly": "stale-read", "finding": finding}) == name


def test_links_lead_only_to_reports_that_exist_in_the_runs_folder(tmp_path: Path) -> None:
    for folder in ("runs/raft/a #1", "outside"):
        (tmp_path / folder).mkdir(parents=True)
        (tmp_path / folder / "report.html").touch()
    paths = ("/moved/raft/a #1", "runs/raft/gone", "../outside", "raft/\0", "")
    page = parse(gate_page(answer(*(case(example_run=path) for path in paths)), tmp_path / "runs"))
    assert [link.attributes["href"] for link in page.one("main").all("a")] == ["./raft/a%20%231/report.html#claims"]
    assert page.text.count("No saved run") == len(paths) - 1


def test_the_results_of_earlier_releases_get_a_row_for_each_case(tmp_path: Path) -> None:
    gates = [json.loads(file.read_text()) for file in STORED.rglob("gates/*.json")]
    assert gates
    for gate in gates:
        assert len(parse(gate_page(gate, tmp_path)).one("section", id="claims").one("tbody").all("tr")) == len(
            gate["cases"]
        )


def test_the_text_of_users_stays_text(tmp_path: Path) -> None:
    def elements(text: str) -> set[tuple[str, ...]]:
        return {(element.name, *element.attributes) for element in parse(gate_page(hostile(text), tmp_path))}

    for text in HOSTILE:
        assert elements(text) == elements("word"), text[:80]


@pytest.mark.browser
@on_each_screen
def test_the_violated_claim_is_on_the_first_screen(browser: Chromium, tmp_path: Path, width: int, dark: bool) -> None:
    (tmp_path / KNOWN["run"]).mkdir(parents=True)
    (tmp_path / KNOWN["run"] / "report.html").touch()
    gate: Any = answer(*[case(known=[KNOWN])] * 8, case("inconclusive"), case("fail", name="n" * 100))
    page = tmp_path / "runs" / "gate-claims.html"
    page.write_text(gate_page(gate, page.parent))
    check_first_screen(browser, page, "#claims a", width=width, dark=dark)
