"""The `splitbrain docs` command, which prints or searches the installed manual.

A search uses SQLite's full-text search, and builds its indexes in memory. A section's score is a weighted sum of BM25
scores: those of its text, its best passage, its heading, its keywords and the links to it.
"""

import json
import posixpath
import re
import shutil
import sqlite3
import textwrap
import tomllib
from collections import Counter
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

import click

import splitbrain
from splitbrain.harness.basics.errors import HarnessError, UsageError
from splitbrain.harness.basics.text import no_such
from splitbrain.harness.cli.options import json_option
from splitbrain.harness.terminal.output import echo, say

if TYPE_CHECKING:
    from splitbrain.harness.documents.commands import FoundSection, ManualPageDocument, ManualSearchDocument

MANUAL = Path(splitbrain.__file__).parent / "docs"

KEYWORDS = Path(__file__).with_name("manual_keywords.toml")
"""The words that readers use for a section's subject, by page and anchor."""


@click.command("docs")
@click.argument("words", nargs=-1, metavar="[PAGE | WORDS...]")
@click.option("--search", "is_search", is_flag=True, help="Search for the WORDS, even if they name a page.")
@json_option
def command(words: Sequence[str], is_search: bool, as_json: bool) -> None:
    """Print a PAGE of the manual as Markdown, or search the manual for WORDS.

    \b
    Examples:
      splitbrain docs
      splitbrain docs troubleshooting | less
      splitbrain docs limits#budgets
      splitbrain docs double charge
      splitbrain docs --search gate --json

    The default page is the quickstart, and the page `contents` lists all others. A search lists the sections that match
    best, each with its page and an excerpt. PAGE#ANCHOR prints one section.
    """
    files = {str(file.relative_to(MANUAL).with_suffix("")): file for file in MANUAL.rglob("*.md")}
    files |= {str(file.relative_to(MANUAL)): file for file in MANUAL.glob("schemas/*.json")}
    query = " ".join(words).strip()
    if is_search and not query:
        raise UsageError("--search needs words, as in `splitbrain docs --search double charge`")
    path, _, anchor = query.partition("#")
    name = path.removeprefix("docs/").removesuffix(".md").rstrip("/") if query else "README"
    if is_search:
        _print_sections(query, _search(files, query), as_json)
    elif page := _page_called(name, files):
        document: ManualPageDocument = {"page": page, "text": _text(files[page], anchor)}
        echo(json.dumps(document) if as_json else document["text"].rstrip("\n"))
    elif not path.endswith((".md", ".json")) and (sections := _search(files, query)):
        _print_sections(query, sections, as_json)
    else:
        raise UsageError(no_such("page", name, files))


def _page_called(name: str, files: Mapping[str, Path]) -> str | None:
    """Accepts a directory for its first page, and a name without its directory, as in the links within one."""
    candidates = [name, f"{name}/README", *sorted(page for page in files if page.endswith(f"/{name}"))]
    return next((page for page in candidates if page in files), None)


def _text(file: Path, anchor: str) -> str:
    """Returns a page, or the section that an anchor names. A schema has no sections."""
    text = file.read_text(encoding="utf-8")
    if not anchor or file.suffix != ".md":
        return text
    sections = markdown_by_anchor(text)
    if anchor not in sections:
        raise UsageError(no_such("section", anchor, sections))
    return sections[anchor]


def _search(files: Mapping[str, Path], query: str) -> list[FoundSection]:
    pages = {page: file.read_text(encoding="utf-8") for page, file in files.items() if file.suffix == ".md"}
    del pages["contents"]  # it only names other pages
    return search(pages, tomllib.loads(KEYWORDS.read_text(encoding="utf-8")), query)


def _print_sections(query: str, sections: list[FoundSection], as_json: bool) -> None:
    if as_json:
        document: ManualSearchDocument = {"query": query, "sections": sections}
        echo(json.dumps(document))
    elif sections:
        say("\n".join(line for section in sections for line in _lines(section)))
        say(f"To read the first: splitbrain docs {sections[0]['page']}#{sections[0]['anchor']}")
    else:
        say(f"No section matches {query!r}. `splitbrain docs contents` lists the pages.")


def _lines(section: FoundSection) -> Iterator[str]:
    headings = dict.fromkeys([section["title"], section["heading"]])
    yield f"{section['page']}: {' > '.join(headings)}"
    width = shutil.get_terminal_size().columns
    yield from textwrap.wrap(
        section["excerpt"],
        width,
        initial_indent="  ",
        subsequent_indent="  ",
        break_long_words=False,
        break_on_hyphens=False,
    )
    yield ""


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


_SECTIONS_MAX = 6
"""This many results fill a screen."""

_SECTIONS_OF_PAGE_MAX = 2
"""A title matches in every section of its page, which would leave no room for other pages."""

_EXCERPT_WORDS = 28
"""This many words fill about two lines."""

_KEYWORDS_WEIGHT = 3
"""A keyword counts like a word of the heading, which scores three times: in the text, the passage and the heading."""

_LINKS_WEIGHT = 0.5
"""The links to a section name its topic, but only the section itself can hold an answer."""

_PHRASE_WORDS = 4
"""This many words in a row suggest a quotation, as of an error message. Fewer often match by chance."""

_STOP_WORD = re.compile(
    r"about|after|all|also|am|an?|and|any|are|as|at|be|been|before|but|by|can|could|did|do|does|doesn|don|for|from|get"
    r"|give|had|has|have|how|i|if|in|into|is|isn|it|its|make|me|much|my|no|not|of|on|or|our|out|s|should|so|some|t|than"
    r"|that|the|their|them|then|there|these|they|this|to|us|use|was|we|were|what|when|where|whether|which|while|who|why"
    r"|will|with|works?|would|you|your|between|means?|want|way|possible|splitbrain"
    r"|actually|already|although|anything|everything|something|things?|even|just|really|still|via|under|now|please"
    r"|says?|happens?|let|put|see|tell|ve|ll|m|re|d|didn|won|wasn|aren"
    r"|those|mine|myself|someone|think|going|got|like|instead|soon|better|best|wrote|whatever|anyway|somehow|maybe|up"
    r"|each|every|others?|another|two|three|five|ten"
)
"""Matches the words that only make a question. The manual seldom says `my`, so that word would weigh the most."""

_SYNONYMS = {
    "accept": "ignore tolerate suppress silence mute",
    "application": "app",
    "authentication": "auth",
    "cause": "culprit reason",
    "ci": "pipeline",
    "clean": "tidy cleanup",
    "configuration": "config",
    "corruption": "garble mangle",
    "database": "db",
    "delete": "remove purge prune",
    "directory": "folder dir",
    "disk": "drive ssd",
    "duplicate": "twice",
    "environment": "env",
    "fault": "chaos disruption",
    "find": "catch detect discover hunt uncover spot",
    "fix": "repair patch solve cure",
    "go": "golang",
    "interrupt": "cancel",
    "javascript": "js typescript",
    "kill": "terminate murder",
    "kubernetes": "k8s",
    "large": "big huge",
    "latency": "lag sluggish",
    "leader": "primary master",
    "licence": "license",
    "limit": "restrict cap",
    "load": "pressure stress",
    "login": "username credential password",
    "macos": "mac macbook osx",
    "memory": "ram",
    "mongodb": "mongo",
    "nemeses": "nemesis",
    "nemesis": "nemeses",
    "node": "instance",
    "openapi": "swagger spec specification",
    "own": "custom",
    "partition": "netsplit split disconnect sever",
    "pause": "freeze frozen unresponsive",
    "postgresql": "postgres pg",
    "power": "unplug blackout",
    "primary": "leader master",
    "remove": "delete",
    "replay": "reproduce rerun",
    "reproduce": "replay rerun repro reproduction recreate",
    "restart": "reboot bounce",
    "root": "admin administrator sudo",
    "shrink": "minimize minimise",
    "simulate": "mimic emulate imitate fake",
    "tls": "ssl https",
    "variable": "var",
}
"""Maps a term of the manual to the everyday words for it. A query with one of these words also looks for the term."""

_PAGE_WEIGHTS = {"benchmarks": 0.7, "database-promises": 0.7}
"""The long tables of measurements and of vendors' promises mention many words that they do not explain."""

_LAST_PAGE = "upgrading"
"""This page mentions every subject in passing. It comes last, unless the query is about upgrading."""


@dataclass(eq=False)
class _Entry:
    """A section as it is indexed. `link_texts` has the words with which the manual links to it."""

    page: str
    title: str
    section: Section
    passages: list[str]
    keywords: str
    link_texts: list[str] = field(default_factory=list)

    @property
    def text(self) -> str:
        return " ".join(self.passages)


def search(pages: Mapping[str, str], keywords: Mapping[str, Mapping[str, str]], query: str) -> list[FoundSection]:
    """Returns the best sections that have any word of the query, in any inflection.

    `pages` maps names to Markdown, and `keywords` has the contents of `KEYWORDS`.
    """
    words = _content_words(query)
    if not words:
        return []
    expression = _any_of([*_with_synonyms(words), *_phrases(query)])
    best = _few_of_each_page(_ranked(_entries(pages, keywords), expression))
    last = None if "upgrad" in query.lower() else _LAST_PAGE
    return [_found(entry, expression) for entry in sorted(best, key=lambda one: one.page == last)[:_SECTIONS_MAX]]


def _words(text: str) -> list[str]:
    return re.findall(r"[^\W_]+", text.lower())


def _phrases(query: str) -> list[str]:
    """Returns each run of consecutive words, or all of a short query. Stop words alone make no phrase."""
    words = _words(query)
    length = min(len(words), _PHRASE_WORDS)
    runs = (words[start : start + length] for start in range(len(words) - length + 1))
    return [" ".join(run) for run in runs if not all(map(_STOP_WORD.fullmatch, run))]


def _content_words(text: str) -> list[str]:
    """Returns the words that carry meaning, or all words if none does."""
    words = list(dict.fromkeys(_words(text)))
    return [word for word in words if not _STOP_WORD.fullmatch(word)] or words


def _with_synonyms(words: Sequence[str]) -> list[str]:
    """Adds the terms of the manual for the words, in any inflection."""
    return [*words, *_scores(_any_of(words), list(_SYNONYMS.items()))]


def _any_of(terms: Iterable[str]) -> str:
    """Returns a full-text query. A term is a word, or a phrase of words without punctuation."""
    return " OR ".join(f'"{term}"' for term in dict.fromkeys(terms))


def _entries(pages: Mapping[str, str], keywords: Mapping[str, Mapping[str, str]]) -> list[_Entry]:
    """Returns the sections that have text. A link to a whole page counts for its first section."""
    entries = []
    by_address: dict[tuple[str, str], _Entry] = {}
    for page, markdown in sorted(pages.items()):
        sections = list(sections_of(markdown))
        for section in sections:
            entry = _Entry(
                page, sections[0].heading, section, section.passages(), keywords.get(page, {}).get(section.anchor, "")
            )
            if entry.passages:
                entries.append(entry)
                by_address.setdefault((page, ""), entry)
                by_address.setdefault((page, section.anchor), entry)
    for entry in entries:
        for text, address in entry.section.links():
            if target := by_address.get(_resolved(entry.page, address)):
                target.link_texts.append(text)
    return entries


def _resolved(page: str, address: str) -> tuple[str, str]:
    """Returns the page and the anchor to which a link on `page` leads."""
    path, _, anchor = address.partition("#")
    if path:
        page = posixpath.normpath(posixpath.join(posixpath.dirname(page), path)).removesuffix(".md")
    return page, anchor


def _ranked(entries: Sequence[_Entry], expression: str) -> list[_Entry]:
    """Returns the matching sections, the best first.

    BM25 discounts every word of a long section, although one row of its table may be the whole answer. The best
    passage therefore counts as much as the section.
    """
    texts = _scores(expression, [(one, f"{one.title} {one.section.heading} {one.text}") for one in entries])
    passages = _scores(expression, [(one, f"{one.section.heading} {text}") for one in entries for text in one.passages])
    headings = _scores(expression, [(one, " ".join(_content_words(one.section.heading))) for one in entries])
    links = _scores(expression, [(one, " ".join(one.link_texts)) for one in entries])
    keywords = _scores(expression, [(one, " ".join(_content_words(one.keywords))) for one in entries if one.keywords])

    def score(entry: _Entry) -> float:
        own = texts.get(entry, 0) + passages.get(entry, 0) + headings.get(entry, 0)
        total = own + _KEYWORDS_WEIGHT * keywords.get(entry, 0) + _LINKS_WEIGHT * links.get(entry, 0)
        return total * _PAGE_WEIGHTS.get(entry.page, 1)

    return sorted(
        (entry for entry in entries if entry in texts or entry in links or entry in keywords), key=score, reverse=True
    )


def _scores[Key: Hashable](expression: str, texts: Sequence[tuple[Key, str]]) -> dict[Key, float]:
    """Returns, for each key that has a matching text, the BM25 score of its best one."""
    scores: dict[Key, float] = {}
    with _index(text for _, text in texts) as index:
        for row, score in index.execute("SELECT rowid, -rank FROM texts(?) ORDER BY rank", [expression]):
            scores.setdefault(texts[row][0], score)
    return scores


def _few_of_each_page(entries: Iterable[_Entry]) -> Iterator[_Entry]:
    counts: Counter[str] = Counter()
    for entry in entries:
        counts[entry.page] += 1
        if counts[entry.page] <= _SECTIONS_OF_PAGE_MAX:
            yield entry


def _found(entry: _Entry, expression: str) -> FoundSection:
    """Returns a result. Its excerpt is the part of the text with the most matches, or else its beginning."""
    with _index([entry.text]) as index:
        select = "SELECT snippet(texts, 0, '', '', '…', ?) FROM texts(?)"
        match = index.execute(select, [_EXCERPT_WORDS, expression]).fetchone()
    words = entry.text.split()
    beginning = " ".join(words[:_EXCERPT_WORDS]) + ("…" if len(words) > _EXCERPT_WORDS else "")
    return {
        "page": entry.page,
        "title": entry.title,
        "heading": entry.section.heading,
        "anchor": entry.section.anchor,
        "excerpt": match[0] if match else beginning,
    }


@contextmanager
def _index(texts: Iterable[str]) -> Iterator[sqlite3.Connection]:
    """Yields a database whose full-text table `texts` has a row for each text, numbered from 0."""
    with closing(sqlite3.connect(":memory:")) as index:
        try:
            index.execute("CREATE VIRTUAL TABLE texts USING fts5(text, tokenize = porter)")
        except sqlite3.OperationalError as problem:
            raise HarnessError(f"cannot search, because the SQLite of this Python lacks FTS5: {problem}") from problem
        index.executemany("INSERT INTO texts (rowid, text) VALUES (?, ?)", enumerate(texts))
        yield index
