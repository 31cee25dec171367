"""Ranks the sections of the manual with SQLite's full-text search. Each search builds its indexes in memory.

A section's score is a weighted sum of BM25 scores: those of its text, its best passage, its heading, the links to it,
and its page. docs/benchmarks.md says how often the first result has the answer.
"""

from __future__ import annotations

import posixpath
import re
import sqlite3
from collections import Counter
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from typing import TypeVar

from splitbrain.harness.cli._manual.sections import Section, sections_of
from splitbrain.harness.contracts._documents.listings import FoundSection
from splitbrain.harness.contracts.errors import HarnessError

_Key = TypeVar("_Key", bound=Hashable)

_SECTIONS_MAX = 6
"""This many results fill a screen."""

_SECTIONS_OF_PAGE_MAX = 2
"""A title matches in every section of its page, which would leave no room for other pages."""

_EXCERPT_WORDS = 28
"""This many words fill about two lines."""

_CONTEXT_WEIGHT = 0.5
"""The weight of a section's heading, links and page. They name its topic, but only its own text can hold an answer."""

_STOP_WORD = re.compile(
    r"about|after|all|also|am|an?|and|any|are|as|at|be|been|before|but|by|can|could|did|do|does|doesn|don|for|from|get"
    r"|give|had|has|have|how|i|if|in|into|is|isn|it|its|make|me|much|my|no|not|of|on|or|our|out|s|should|so|some|t|than"
    r"|that|the|their|them|then|there|these|they|this|to|us|use|was|we|were|what|when|where|whether|which|while|who|why"
    r"|will|with|works?|would|you|your"
)
"""Matches the words that only make a question. The manual seldom says `my`, so that word would weigh the most."""

_PAGE_WEIGHTS = {"questions": 1.5}
"""A short answer comes before the longer section that it links to, although its own link raises that section's score.
A higher weight would put a short answer first even for a query such as `gate`, which names a page."""

_LAST_PAGE = "upgrading"
"""This page mentions every subject in passing. It comes last, unless the query is about upgrading."""


@dataclass(eq=False)
class _Entry:
    """A section as it is indexed. `link_texts` has the words with which the manual links to it."""

    page: str
    title: str
    section: Section
    passages: list[str]
    link_texts: list[str] = field(default_factory=list)

    @property
    def text(self) -> str:
        return " ".join(self.passages)


def search(pages: Mapping[str, str], query: str) -> list[FoundSection]:
    """Returns the best sections that have any word of the query, in any inflection. `pages` maps names to Markdown."""
    expression = " OR ".join(f'"{word}"' for word in _keywords(query))
    if not expression:
        return []
    best = _few_of_each_page(_ranked(_entries(pages), expression))
    last = None if "upgrad" in query.lower() else _LAST_PAGE
    return [_found(entry, expression) for entry in sorted(best, key=lambda one: one.page == last)[:_SECTIONS_MAX]]


def _keywords(text: str) -> list[str]:
    """Returns the words that carry meaning, or all words if none does."""
    words = list(dict.fromkeys(re.findall(r"[^\W_]+", text.lower())))
    return [word for word in words if not _STOP_WORD.fullmatch(word)] or words


def _entries(pages: Mapping[str, str]) -> list[_Entry]:
    """Returns the sections that have text. A link to a whole page counts for its first section."""
    entries = []
    by_address: dict[tuple[str, str], _Entry] = {}
    for page, markdown in sorted(pages.items()):
        sections = list(sections_of(markdown))
        for section in sections:
            entry = _Entry(page, sections[0].heading, section, section.passages())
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
    texts_of_pages: dict[str, list[str]] = {}
    for entry in entries:
        texts_of_pages.setdefault(entry.page, []).extend([entry.section.heading, entry.text])

    texts = _scores(expression, [(one, f"{one.title} {one.section.heading} {one.text}") for one in entries])
    passages = _scores(expression, [(one, f"{one.section.heading} {text}") for one in entries for text in one.passages])
    headings = _scores(expression, [(one, " ".join(_keywords(one.section.heading))) for one in entries])
    links = _scores(expression, [(one, " ".join(one.link_texts)) for one in entries])
    pages = _scores(expression, [(page, " ".join(parts)) for page, parts in texts_of_pages.items()])

    def score(entry: _Entry) -> float:
        context = headings.get(entry, 0) + links.get(entry, 0) + pages.get(entry.page, 0)
        total = texts.get(entry, 0) + passages.get(entry, 0) + _CONTEXT_WEIGHT * context
        return total * _PAGE_WEIGHTS.get(entry.page, 1)

    return sorted((entry for entry in entries if entry in texts or entry in links), key=score, reverse=True)


def _scores(expression: str, texts: Sequence[tuple[_Key, str]]) -> dict[_Key, float]:
    """Returns, for each key that has a matching text, the BM25 score of its best one."""
    scores: dict[_Key, float] = {}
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
    return FoundSection(
        page=entry.page,
        title=entry.title,
        heading=entry.section.heading,
        anchor=entry.section.anchor,
        excerpt=match[0] if match else beginning,
    )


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
