"""Drives the timeline of a report in a browser."""

from __future__ import annotations

import dataclasses
import re
from pathlib import Path
from typing import Any

from tests.reports.chromium import Chromium

READY = "document.querySelector('#timeline').dataset.ready"


@dataclasses.dataclass
class Timeline:
    """The section as a person meets it."""

    browser: Chromium
    path: Path

    def open(self, fragment: str = "", **options: Any) -> None:
        self.browser.open(self.path, fragment, **{"motion": False, **options})
        self.settle()

    def settle(self) -> None:
        self.browser.until(READY)

    def press(self, *keys: str) -> None:
        for key in keys:
            self.browser.press(key, ord(key) if len(key) == 1 else 0)
        self.settle()

    def click(self, selector: str) -> None:
        self.browser.evaluate(f"document.querySelector(`#timeline {selector}`).click()")
        self.settle()

    def text(self, selector: str) -> str:
        return " ".join(str(self.browser.evaluate(f"document.querySelector('#timeline {selector}').innerText")).split())

    def box(self, selector: str) -> tuple[float, float, float, float]:
        """The element's part of what is in view, scrolled into it."""
        self.browser.evaluate(
            f"document.querySelector(`{selector}`).scrollIntoView({{block: 'center', behavior: 'instant'}})"
        )
        self.settle()
        found = self.browser.evaluate(
            f"(({{x, y, width, height}}) => [x, y, width, height])"
            f"(document.querySelector(`{selector}`).getBoundingClientRect())"
        )
        return tuple(found)

    @property
    def hash(self) -> str:
        return str(self.browser.evaluate("location.hash"))

    @property
    def shown(self) -> tuple[float, float]:
        """The stretch in view, in seconds, from the address; the whole run without one."""
        found = re.search(r"t=([\d.]+)-([\d.]+)", self.hash)
        return (float(found[1]), float(found[2])) if found else (0.0, 0.0)

    @property
    def count(self) -> int:
        """How many operations are in view, as is said aloud."""
        return int(self.text(".said").split()[0].replace(",", ""))

    @property
    def chosen(self) -> str:
        hidden = self.browser.evaluate("document.querySelector('#timeline .chosen').hidden")
        return "" if hidden else self.text(".chosen")

    def rows(self) -> list[list[str]]:
        cells = """[...document.querySelectorAll("#timeline .rows tbody tr")]
            .map((row) => [...row.cells].map((one) => one.innerText))"""
        return [list(map(str, row)) for row in self.browser.evaluate(cells)]
