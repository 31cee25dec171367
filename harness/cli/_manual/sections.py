"""Splits a page of the manual into its sections."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import NamedTuple

_HEADING = re.compile(r"#{1,6} (.+)")
_ANCHOR = re.compile(r'<a id="([^"]*)"></a>')
_LINK = re.compile(r"!?\[([^\]]*)\]\(([^)\s]*)\)")
_BETWEEN_PASSAGES = re.compile(r"\n\n+|\n(?=\|| *- |\d+\. )")
_MARKUP = re.compile(r'<!--.*?-->|<a id="[^"]*"></a>|(?:\| *:?-{3,}:? *)+\||\*\*|`')


class Section(NamedTuple):
    """A heading, and the Markdown up to the next heading of any level."""

    heading: str
    markdown: str

    @property
    def anchor(self) -> str:
        return re.sub(r"[^\w\- ]", "", self.heading.lower()).replace(" ", "-")

    def passages(self) -> list[str]:
        """Returns the plain text of each paragraph, list item and table row."""
        return [text for part in _BETWEEN_PASSAGES.split(self.markdown) if (text := _plain(part))]

    def links(self) -> list[tuple[str, str]]:
        """Returns the plain text and the address of each link."""
        return [(_plain(text), address) for text, address in _LINK.findall(self.markdown)]


def sections_of(page: str) -> Iterator[Section]:
    """Yields the sections in order. The heading of the first is the title of the page."""
    heading, lines, is_code = "", list[str](), False
    for line in page.splitlines():
        if line.lstrip().startswith("```"):
            is_code = not is_code
        elif not is_code and (found := _HEADING.match(line)):
            if heading:
                yield Section(heading, "\n".join(lines))
            heading, lines = _plain(found[1]), []
        else:
            lines.append(line)
    yield Section(heading, "\n".join(lines))


def markdown_by_anchor(page: str) -> dict[str, str]:
    """Returns each section with its subsections. An `<a id>` belongs to the section of the text that follows it."""
    lines = page.splitlines(keepends=True)
    starts: dict[str, int] = {}
    levels: dict[int, int] = {}
    start, anchors, is_code = 0, list[str](), False
    for number, line in enumerate(lines):
        anchors += _ANCHOR.findall(line)
        if line.lstrip().startswith("```"):
            is_code = not is_code
        elif not is_code and (found := _HEADING.match(line)):
            start, levels[number] = number, line.index(" ")
            anchors.append(Section(_plain(found[1]), "").anchor)
        while anchors and _plain(line):
            starts.setdefault(anchors.pop(), start)

    def end_of(start: int) -> int | None:
        return next((number for number in levels if number > start and levels[number] <= levels[start]), None)

    return {anchor: "".join(lines[start : end_of(start)]) for anchor, start in starts.items()}


def _plain(markdown: str) -> str:
    return " ".join(_MARKUP.sub("", _LINK.sub(r"\1", markdown)).split())
