"""The page of a comparison, and the picture with which it opens."""

from pathlib import Path
from typing import Any

import pytest

from splitbrain.reports.compare import comparison, link
from tests.harness.compare.test_compare_advice import document, target
from tests.reports.markup import parse
from tests.reports.test_html import HOSTILE


def compared(count: int) -> Any:
    """Consistent and available stores in turn."""
    return document({f"store-{number}": target(is_stale=bool(number % 2)) for number in range(count)})


@pytest.mark.system
def test_the_page_opens_with_each_store_s_half_of_the_trade_off() -> None:
    page = parse(comparison(compared(2)))
    assert [section.attributes.get("id") for section in page.one("main").all("section")[:2]] == ["verdict", "trade-off"]
    lanes = [
        [(lane.one("span", class_="outcome").text, lane.one("span", class_="amount").text) for lane in store.all("li")]
        for store in page.all("div", class_="store")
    ]
    assert lanes == [
        [("served", "3 of 15"), ("turned away", "12 of 15"), ("served", "14 of 14")],
        [("served", "27 of 27"), ("read old data", "12 of 27"), ("served", "14 of 14")],
    ]


@pytest.mark.system
@pytest.mark.parametrize("evil", HOSTILE, ids=range(len(HOSTILE)))
def test_nothing_a_target_returns_becomes_markup(evil: str) -> None:
    def elements(text: str) -> list[tuple[str, set[str]]]:
        column = target(is_stale=True) | {"problem": text, "workload": text, "figures": {text: 1}, "undecided": text}
        side = column["picture"]["sides"][0]
        column["picture"] = column["picture"] | {"sides": [side | {"nodes": [text]}]}
        page = parse(comparison(document({text: column})))
        return [(one.name, set(one.attributes)) for one in page if one.name != "code"]

    assert elements(evil) == elements("plain")


@pytest.mark.parametrize("report", ["javascript:alert(1)", "//example.com/x", '"><b>', str(Path("..", "up"))])
def test_a_link_stays_below_or_beside_the_page(report: str) -> None:
    address = link(report)
    assert address.startswith("./") and ":" not in address and '"' not in address
