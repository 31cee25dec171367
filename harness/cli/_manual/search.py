"""Ranks the sections of the manual with SQLite's full-text search. Each search builds its index in memory."""

from __future__ import annotations

import re
import sqlite3
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from contextlib import closing
from itertools import pairwise

from splitbrain.harness.cli._manual.sections import sections_of
from splitbrain.harness.contracts._documents.listings import FoundSection
from splitbrain.harness.contracts.errors import HarnessError

_SECTIONS_MAX = 6
"""This many results fill a screen."""

_SECTIONS_OF_PAGE_MAX = 2
"""A title matches in every section of its page, which would leave no room for other pages."""

_FILLER = re.compile(
    r"an?|are|at|can|do|does|for|from|get|give|how|i|in|is|it|me|my|of|on|should|that|the|to|use"
    r"|what|where|which|why|with|works?"
)
"""Matches the words that only make a question. The manual seldom says `my`, so that word would weigh the most."""

_LAST_PAGE = "upgrading"
"""This page mentions every subject in passing. It comes last, unless the query is about upgrading."""

_CREATE = """
CREATE VIRTUAL TABLE sections USING fts5(page UNINDEXED, anchor UNINDEXED, title, heading, text, tokenize = porter);
CREATE VIRTUAL TABLE headings USING fts5(heading, tokenize = porter);
"""

_SELECT = """
SELECT page, anchor, title, heading, snippet(sections, 4, '', '', '…', 28)
FROM sections WHERE sections MATCH :query
ORDER BY bm25(sections) + (
    SELECT total(rank) FROM headings WHERE headings MATCH :query AND headings.rowid = sections.rowid
)
"""
"""BM25 discounts every word of a long section, but its heading names the topic no less. Headings therefore get a score
of their own."""


def search(pages: Mapping[str, str], query: str) -> list[FoundSection]:
    """Returns the best sections that have any word of the query, in any inflection. `pages` maps names to Markdown."""
    expression = " OR ".join(f'"{phrase}"' for phrase in _phrases(query))
    if not expression:
        return []
    with closing(sqlite3.connect(":memory:")) as index:
        try:
            index.executescript(_CREATE)
        except sqlite3.OperationalError as problem:
            raise HarnessError(f"cannot search, because the SQLite of this Python lacks FTS5: {problem}") from problem
        index.executemany("INSERT INTO sections VALUES (?, ?, ?, ?, ?)", _rows(pages))
        index.execute("INSERT INTO headings (rowid, heading) SELECT rowid, heading FROM sections")
        found = (
            FoundSection(page=page, title=title, heading=heading, anchor=anchor, excerpt=excerpt)
            for page, anchor, title, heading, excerpt in index.execute(_SELECT, {"query": expression})
        )
        last = None if "upgrad" in query.lower() else _LAST_PAGE
        ranked = sorted(_few_of_each_page(found), key=lambda section: section["page"] == last)
        return ranked[:_SECTIONS_MAX]


def _phrases(query: str) -> list[str]:
    """Returns the words that carry meaning, and each pair of neighbours, so that the exact wording ranks higher."""
    words = re.findall(r"[^\W_]+", query.lower())
    meaningful = [word for word in words if not _FILLER.fullmatch(word)] or words
    pairs = [f"{first} {second}" for first, second in pairwise(words) if second in meaningful]
    return list(dict.fromkeys([*meaningful, *pairs]))


def _rows(pages: Mapping[str, str]) -> Iterator[tuple[str, ...]]:
    for page, markdown in sorted(pages.items()):
        sections = list(sections_of(markdown))
        title = sections[0].heading
        yield from ((page, one.anchor, title, one.heading, one.text) for one in sections if one.text)


def _few_of_each_page(sections: Iterable[FoundSection]) -> Iterator[FoundSection]:
    counts: Counter[str] = Counter()
    for section in sections:
        counts[section["page"]] += 1
        if counts[section["page"]] <= _SECTIONS_OF_PAGE_MAX:
            yield section
