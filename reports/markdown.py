"""Draws an outline as Markdown, such as that of a gate for a job summary or a pull request comment.

All text is escaped, or placed in code spans or blocks, so that a target's values are not interpreted as Markdown.
"""

import re
from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import NamedTuple

from splitbrain.harness.basics.outline import Block, Detail, Outline, Row, Section, Span, Table, Text, spans
from splitbrain.harness.basics.text import printable
from splitbrain.harness.documents.gate import GateDocument
from splitbrain.harness.gate import outline as gate
from splitbrain.reports.outline import AddressOf, no_address
from splitbrain.reports.text import clean

SUMMARY_BYTES_MAX = 1024 << 10
"""Maximum size of a GitHub Actions step summary. GitHub discards a longer summary."""

_CUT = "\n\n(truncated: the full results are in the JSON output)\n"

_MARKS = {"fail": "❌", "error": "⚠️", "inconclusive": "❔", "pass": "✅"}


def markdown(answer: GateDocument) -> str:
    """Returns the Markdown for a result document from `harness.gate.document`."""
    return bounded(drawn(gate.outline(answer)), SUMMARY_BYTES_MAX)


def drawn(outline: Outline, address_of: AddressOf = no_address, level: Detail = Detail.VERBOSE) -> str:
    """Returns an outline as Markdown."""
    shown, writer = outline.at(level), _Writer(address_of)
    mark = f"{_MARKS[shown.verdict]} {shown.verdict}: " if shown.verdict else ""
    subject = shown.subject and f"splitbrain {shown.subject}"
    lead = ": ".join(filter(None, map(writer.text, (subject, shown.lead))))
    opening = [f"## {mark}{writer.text(shown.headline)}", lead]
    return printable("\n\n".join(filter(None, [*opening, *writer.blocks(shown.blocks, 3)])), keep="\n\t") + "\n"


class _Writer(NamedTuple):
    address_of: AddressOf

    def blocks(self, blocks: Sequence[Block], level: int) -> Iterator[str]:
        for is_row, group in groupby(blocks, lambda block: isinstance(block, Row)):
            if is_row:
                yield self._rows([row for row in group if isinstance(row, Row)])
            else:
                yield from (part for block in group for part in self._block(block, level))

    def _block(self, block: Block, level: int) -> Iterator[str]:
        match block:
            case Table():
                headings = [escaped(heading) for heading in block.headings]
                lines = [headings, ["---"] * len(headings), *([self.text(cell) for cell in row] for row in block.rows)]
                yield "\n".join(f"| {' | '.join(cells)} |" for cells in lines)
            case Section():
                yield f"{'#' * level} {self.text(block.title)}" if block.title else ""
                yield self.text(block.caption)
                yield from self.blocks(block.blocks, level + bool(block.title))

    def _rows(self, rows: Sequence[Row]) -> str:
        """A story, a quotation and a command need their alignment and their exact characters."""
        if any(row.is_copied or row.kind != "prose" for row in rows):
            return "\n".join(fenced(list(map(str, rows))))
        labels = (f"{escaped(row.label)}: " if row.label else "" for row in rows)
        return "\n".join(f"- {label}{self.text(row.text)}" for label, row in zip(labels, rows, strict=True))

    def text(self, text: Text) -> str:
        """A note has no line of its own here."""
        parts = (" · " * (span.tone == "note") + self._span(span) for span in spans(text))
        return "".join(parts).removeprefix(" · ").strip()

    def _span(self, span: Span) -> str:
        if span.tone == "verdict":
            return f"{_MARKS[span.text]} {span.text}"
        link, text = span.link, _code(span.text) if span.tone == "code" else escaped(span.text)
        if link and link.run and (address := self.address_of(link.run, link.smallest)):
            return f"[{text}]({address}{link.place and '#'}{link.place})"
        return escaped(link.if_gone) if link and link.run is not None and link.if_gone is not None else text


def escaped(text: str) -> str:
    """Escapes Markdown, HTML and GitHub's mentions. A line may begin with the text, so it must not begin a list."""
    return re.sub(r"[\\`*_{}\[\]<>#!|~&@]|^[-+]|(?<=\d)[.)](?= )", r"\\\g<0>", _flat(text))


def bounded(text: str, bytes_max: int) -> str:
    """Truncates text to at most `bytes_max` bytes of UTF-8, at a character boundary.

    Truncated text ends with a note that says so. If even the note does not fit, the result is an empty string.
    """
    content = text.encode("utf-8", "replace")
    if len(content) <= bytes_max:
        return text
    room = bytes_max - len(_CUT)
    return content[:room].decode("utf-8", "ignore") + _CUT if room >= 0 else ""


def fenced(lines: list[str], language: str = "") -> list[str]:
    """Returns a code block whose fence is longer than any run of backticks in the lines."""
    texts = [clean(line).replace("\n", " ") for line in lines]
    longest = max((len(run) for text in texts for run in re.findall("`+", text)), default=0)
    fence = "`" * max(3, longest + 1)
    return [fence + language, *texts, fence]


def _code(text: str) -> str:
    return "`" + _flat(text).replace("`", "'").replace("|", "\\|") + "`"


def _flat(text: str) -> str:
    return clean(text, 600).replace("\n", " ").replace("\r", " ")
