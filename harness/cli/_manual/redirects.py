# mypy: disallow-any-explicit
"""Reads the manual's table of the pages that have moved. Earlier releases print their paths."""

from __future__ import annotations

import re

PAGE = "moved"

_ROW = re.compile(r"^\| `(\S+)` \| \[.*\]\((\S+)\) \|$", re.MULTILINE)


def successor(table: str, page: str, anchor: str) -> str | None:
    """Returns the link that replaces a page or its section. A section without a row of its own has kept its anchor."""
    rows: dict[str, str] = dict(_ROW.findall(table))
    link = rows.get(f"{page}.md")
    if link is None or not anchor:
        return link
    return rows.get(f"{page}.md#{anchor}", f"{link.partition('#')[0]}#{anchor}")
