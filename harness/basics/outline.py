# mypy: disallow-any-explicit
"""What a command has to say about its result, in a form that is independent of the medium.

A command turns its document into one `Outline`, so that all its views use the same words and counts.
`terminal.show.draw`, `reports.markdown.drawn` and `reports.outline.page` draw any outline.

An outline holds only plain text, which each renderer escapes. Every part has a level of detail. `Outline.at` leaves out
the parts of other levels, and then the rows, columns and sections that have become empty.
"""

from collections.abc import Iterable, Iterator, Sequence
from enum import Flag, auto
from typing import Literal, NamedTuple, cast

from splitbrain.harness.basics.text import printable

ITEMS_MAX = 2000
"""The number of blocks in a section, or of rows in a table, beyond which even a page only counts them."""


class Detail(Flag):
    """The views that show a part."""

    BRIEF = auto()
    """The terminal, by default."""
    VERBOSE = auto()
    """The terminal with `--verbose`."""
    PAGE = auto()
    TEXT = BRIEF | VERBOSE
    MORE = VERBOSE | PAGE
    ALL = BRIEF | VERBOSE | PAGE


class Link(NamedTuple):
    """A place in the report of a run. The terminal shows no links.

    Attributes:
        run: The run's directory. If it is None, `place` is on the same page.
        place: The fragment of the address.
        smallest: The directory of the smallest failing run inside `run`, if the link is to open that one.
        if_gone: What replaces the link's words if the run is gone. By default, they stay.
    """

    run: str | None
    place: str = ""
    smallest: str = ""
    if_gone: str | None = None


Tone = Literal["", "strong", "quiet", "good", "bad", "code", "note", "log", "verdict"]
"""A `note` is a remark below a cell's figure. Only a `log` keeps its line breaks. A `verdict` gets its symbol."""


class Span(NamedTuple):
    text: str
    tone: Tone = ""
    link: Link | None = None
    detail: Detail = Detail.ALL


Text = str | Span | Sequence[str | Span]
"""The parts of a sequence follow each other without spaces."""


def spans(text: Text) -> list[Span]:
    # mypy does not rule out a `Span` here, because that is a sequence too.
    parts = cast("Sequence[str | Span]", [text] if isinstance(text, str | Span) else text)
    return [Span(part) if isinstance(part, str) else part for part in parts]


def words(text: Text) -> str:
    return "".join(f" {span.text}" if span.tone == "note" else span.text for span in spans(text))


class Row(NamedTuple):
    """A sentence, or a text beside its label. A long `text` continues below itself, and not below `head`."""

    head: str
    text: Text
    is_copied: bool = False
    """Whether it is a path or a command, which must stay on one line."""
    detail: Detail = Detail.ALL
    kind: Literal["prose", "quoted", "step", "trouble"] = "prose"

    @classmethod
    def labelled(cls, label: str, text: Text, *, is_copied: bool = False, detail: Detail = Detail.ALL) -> Row:
        """Returns a row such as `claim:  linearizable`. With an empty label, it continues the previous one."""
        return cls(f"{label and label + ':':7} ", text, is_copied, detail)

    @classmethod
    def quoted(cls, line: str) -> Row:
        return cls("  | ", line, kind="quoted")

    @classmethod
    def step(cls, time: str, sentence: str, *, is_trouble: bool) -> Row:
        return cls(f"{time:>9}  {'✗' if is_trouble else ' '} ", sentence, kind="trouble" if is_trouble else "step")

    @property
    def label(self) -> str:
        return self.head.strip(" :|✗")

    def __str__(self) -> str:
        return printable(self.head + words(self.text))


class Table(NamedTuple):
    """The first cell of a row names it, or the second if the first is a verdict.

    A table that `is_list` has no headings in the terminal, and a line for each row.
    """

    headings: Sequence[str]
    rows: Sequence[Sequence[Text]]
    detail: Detail = Detail.ALL
    is_list: bool = False


class Chart(NamedTuple):
    """Something that only a page can show. `markup` is a `markupsafe.Markup`; any other string is escaped."""

    markup: str
    detail: Detail = Detail.PAGE


class Section(NamedTuple):
    """A group of blocks. It needs no title.

    Attributes:
        caption: How to read the section. The terminal prints it after the title.
        id: The section's anchor. The page's menu has an entry for each outermost section with an anchor and a title.
        brief_max: The number of blocks that `Detail.BRIEF` shows. The others are counted.
        verbose_max: The same for `Detail.VERBOSE`.
        look: How a page presents it. A `folded` section opens on a click, and a `bare` one has no frame.
        is_apart: Whether an empty line precedes it even if it has no title and follows the headline.
    """

    title: Text
    blocks: Sequence[Block]
    detail: Detail = Detail.ALL
    caption: Text = ""
    id: str = ""
    brief_max: int = ITEMS_MAX
    verbose_max: int = ITEMS_MAX
    look: Literal["panel", "folded", "bare", "violation", "known"] = "panel"
    is_apart: bool = False


Block = Row | Table | Chart | Section


class Outline(NamedTuple):
    """`subject` names the command and its input, such as `gate claims.yaml`. `verdict` is empty if there is none."""

    subject: str
    verdict: str
    headline: Text
    lead: Text
    """The totals. They follow the headline."""
    blocks: Sequence[Block]

    def at(self, level: Detail) -> Outline:
        """Returns the parts that a view shows. All their texts are lists of spans."""
        headline, lead = _text_at(self.headline, level), _text_at(self.lead, level)
        return self._replace(headline=headline, lead=lead, blocks=list(_blocks_at(self.blocks, level)))


def _text_at(text: Text, level: Detail) -> list[Span]:
    return [span for span in spans(text) if span.text and level & span.detail]


def _blocks_at(blocks: Iterable[Block], level: Detail) -> Iterator[Block]:
    for block in (block for block in blocks if level & block.detail):
        match block:
            case Row() if text := _text_at(block.text, level):
                yield block._replace(text=text)
            case Table() if block.rows:
                yield _table_at(block, level)
                yield from _counted(len(block.rows) - ITEMS_MAX, "--json")
            case Section() if inner := list(_blocks_at(block.blocks, level)):
                most = {Detail.BRIEF: block.brief_max, Detail.VERBOSE: block.verbose_max}.get(level, ITEMS_MAX)
                where = "--json" if level is Detail.PAGE else "the page"
                title, caption = _text_at(block.title, level), _text_at(block.caption, level)
                kept = [*inner[:most], *_counted(len(inner) - most, where)]
                yield block._replace(title=title, caption=caption, blocks=kept)
            case Chart():
                yield block


def _table_at(table: Table, level: Detail) -> Table:
    rows = [[_text_at(cell, level) for cell in row] for row in table.rows[:ITEMS_MAX]]
    columns = [column for column in range(len(table.headings)) if any(row[column] for row in rows)]
    headings = [table.headings[column] for column in columns]
    return table._replace(headings=headings, rows=[[row[column] for column in columns] for row in rows])


def _counted(left_out: int, where: str) -> list[Row]:
    return [Row("", spans(f"and {left_out:,} more, which {where} lists"))] if left_out > 0 else []
