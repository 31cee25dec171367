"""The results of `splitbrain gate` in Markdown, for a job summary or a pull request comment.

Values returned by a target are placed in code spans or blocks, so that they are not interpreted as Markdown. Characters
that would end a table cell are escaped.
"""

import re
from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import NamedTuple

from splitbrain.harness.basics.outline import Block, Detail, Outline, Row, Section, Span, Table, Text, spans, words
from splitbrain.harness.basics.text import printable
from splitbrain.harness.documents.gate import CaseDocument, EntryDocument, GateDocument, Objection, ViolationDocument
from splitbrain.harness.gate import wording
from splitbrain.harness.history.events import Property
from splitbrain.reports.outline import AddressOf, no_address
from splitbrain.reports.sentences import worded
from splitbrain.reports.text import clean

SUMMARY_BYTES_MAX = 1024 << 10
"""Maximum size of a GitHub Actions step summary. GitHub discards a longer summary."""

_CUT = "\n\n(truncated: the full results are in the JSON output)\n"

_MARKS = {"fail": "❌", "error": "⚠️", "inconclusive": "❔", "pass": "✅"}
"""The symbol for each verdict, most severe first."""


def markdown(answer: GateDocument) -> str:
    """Returns the Markdown for a result document from `harness.gate.document`."""
    cases = list(map(worded, answer["cases"]))
    counts = {name: sum(case["verdict"] == name for case in cases) for name in _MARKS}
    summary = ", ".join(f"{number} {name}" for name, number in counts.items() if number)
    if any(case.get("tolerated") for case in cases):
        summary += " (inconclusive claims are only warnings)"
    lines = [
        f"## {_MARKS[answer['verdict']]} splitbrain: {answer['verdict']}",
        "",
        f"{summary}; {wording.runs(answer)} in {answer['seconds']:.0f} s, from {_code(answer['file'])}",
        "",
        "| claim | target | faults | verdict | evidence |",
        "| --- | --- | --- | --- | --- |",
        *map(_row, sorted(cases, key=lambda case: list(_MARKS).index(case["verdict"]))),
        *map(_objection, answer.get("objections", ())),
        "",
    ]
    if "page" in answer:
        lines += [f"The page {_code(answer['page'])} links each claim to its proof.", ""]
    for case in cases:
        if case["verdict"] == "fail" and case["shown"]:
            lines += _counterexample(case, case["shown"])
    if earlier := [f"- {_cell(wording.earlier_failure(failure))}" for failure in answer.get("earlier_failures", ())]:
        lines += ["### Earlier failures", "", *earlier, ""]
    stale = [entry for entry in answer["baseline"] if entry["state"] != "shown" or "warning" in entry]
    lines += ["### Baseline", "", *map(_entry, stale), ""] if stale else []
    if missed := [str(Property(one["kind"], one["message"], one["location"])) for one in answer.get("never_hit", ())]:
        lines += ["### Never hit, or never succeeded", "", *fenced(missed), ""]
    return bounded(printable("\n".join(lines), keep="\n\t"), SUMMARY_BYTES_MAX)


def drawn(outline: Outline, address_of: AddressOf = no_address, level: Detail = Detail.VERBOSE) -> str:
    """Returns an outline as Markdown."""
    shown, writer = outline.at(level), _Writer(address_of)
    mark = f"{_MARKS[shown.verdict]} {shown.verdict}: " if shown.verdict else ""
    opening = [f"## {mark}{writer.text(shown.headline)}", writer.text(shown.lead)]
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
        return "".join(map(self._span, spans(text))).strip()

    def _span(self, span: Span) -> str:
        if span.tone == "verdict":
            return f"{_MARKS[span.text]} {span.text}"
        link, text = span.link, _code(span.text) if span.tone == "code" else escaped(words(span))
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


def _row(case: CaseDocument) -> str:
    known = " (known)" if case["known"] else ""
    cells = [
        f"{_code(case['name'])}",
        _code(case["target"]),
        wording.faults(case),
        f"{_MARKS[case['verdict']]} {case['verdict']}{known}",
        _cell(case["why"]),
    ]
    return "| " + " | ".join(cells) + " |"


def _objection(objection: Objection) -> str:
    verdict = objection["verdict"]
    return f"| {_code(objection['name'])} | | | {_MARKS[verdict]} {verdict} | {_cell(objection['why'])} |"


def _counterexample(case: CaseDocument, shown: ViolationDocument) -> list[str]:
    follow_up = wording.follow_up(case)
    return [
        f"<details><summary>{_html(case['name'])}: {_html(shown['anomaly'])}</summary>",
        "",
        *fenced([f"{case['file']}:{case['line']}", *wording.explanation(shown)]),
        "",
        "Replay with:",
        "",
        *fenced([shown["command"]], "sh"),
        "",
        *([*fenced(follow_up), ""] if follow_up else []),
        "</details>",
        "",
    ]


def _entry(entry: EntryDocument) -> str:
    where = f"{entry['file']}:{entry['line']}"
    names = ", ".join(map(_code, filter(None, [entry["claim"], entry["anomaly"], entry.get("cause")])))
    return f"- {_code(where)} {names}: {_cell(wording.entry_status(entry))}"


def fenced(lines: list[str], language: str = "") -> list[str]:
    """Returns a code block whose fence is longer than any run of backticks in the lines."""
    texts = [clean(line).replace("\n", " ") for line in lines]
    longest = max((len(run) for text in texts for run in re.findall("`+", text)), default=0)
    fence = "`" * max(3, longest + 1)
    return [fence + language, *texts, fence]


def _code(text: str) -> str:
    return "`" + _flat(text).replace("`", "'").replace("|", "\\|") + "`"


def _cell(text: str) -> str:
    """Escapes the Markdown and HTML syntax in the text of a table cell."""
    return re.sub(r"([\\`*_{}\[\]<>()#+!|~&@-])", r"\\\1", _flat(text))


def _flat(text: str) -> str:
    return clean(text, 600).replace("\n", " ").replace("\r", " ")


def _html(text: str) -> str:
    return _flat(text).replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;")
