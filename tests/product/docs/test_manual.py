"""Every page can be found: from the index, and under the paths that splitbrain prints."""

import re
from pathlib import Path

import pages

ROOT = Path(__file__).parents[3]
DOCS = ROOT / "docs"


def exists(link: str) -> bool:
    page, _, fragment = link.partition("#")
    return (DOCS / page).is_file() and (not fragment or fragment in pages.anchors(DOCS / page))


def test_the_pages_that_the_source_names_exist() -> None:
    packages = ("checkers", "harness", "nemeses", "reports", "targets", "workloads")
    texts = (file.read_text(encoding="utf-8") for package in packages for file in (ROOT / package).rglob("*.py"))
    links = {link for text in texts for link in re.findall(r"(?<![\w/])docs/([\w/-]+\.md(?:#[\w-]+)?)", text)}
    assert links
    assert [link for link in links if not exists(link)] == []


def test_the_index_lists_every_page() -> None:
    listed = {DOCS / link for link in pages.links(DOCS / "contents.md")}
    present = {*DOCS.glob("*.md"), *DOCS.glob("*/README.md"), *DOCS.glob("reference/*.md")}
    assert present - listed == {DOCS / "README.md", DOCS / "contents.md"}
