"""Finds the pieces of some texts in another text, wherever they were cut.

A piece is any run of at least `PIECE_CHARS_MIN` characters of a source. A shorter piece counts if it belongs to a
series: it continues the source where the piece shortly before it has stopped, as in a log that has a line for each
read. A series with pieces of one to three characters, which the fault `slice` makes, is followed word by word. These
*crumbs* must stand alone, and their series must be long, because any text has the letters of any other.

The search takes linear time, however many sources there are. Every run of `PIECE_CHARS_MIN` characters covers one of
the aligned groups of four characters into which a text divides. Python compares those groups with a set at the speed
of C, and only the few that match are examined further.
"""

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import compress, count, pairwise, product
from typing import NamedTuple

PIECE_CHARS_MIN = 8
"""Shorter runs occur in logs by chance, where a mask would give them away."""

_GROUP_CHARS = 4
"""The size of a C `int`, and the shortest piece of a series."""

_GAP_CHARS_MAX = 512
"""The distance between the pieces of a series. It allows for the prefix of a log line, and for a few other lines."""

_CRUMB = re.compile(r"[A-Za-z0-9](?<![A-Za-z0-9].)[A-Za-z0-9]*")
"""Other characters are left out of crumbs, because a log escapes them, and surrounds a piece with more of them."""

_CRUMB_START = re.compile(r"[A-Za-z0-9]")

_CRUMBS_MIN = 16
"""The length of a series that stops before the end of its source. Hexadecimal dumps have shorter ones by chance."""

_LISTED_CHARS_MIN = 28
"""The digits that remain of 16 bytes, if the first or last few share a word with the text around them."""

_CLOSE_CHARS_MAX = 100
"""The distance between the reads in consecutive lines. A dump has a given byte this near only once in eight times."""

_CLOSE_CHARS_MIN = 12
"""The digits that remain of 8 bytes."""


class PieceSource(NamedTuple):
    """A text of at least `chars_min` characters, whose pieces are wanted if they are as long.

    A piece must begin within the first `indexed_chars`, each of which costs about 200 bytes. If the source
    `starts_series`, a series needs no long piece, provided that it begins at the start of the source.
    A series of crumbs may begin at the `crumb_offsets`. If the source spends several digits on each byte, it
    `has_numerals`.
    """

    text: str
    chars_min: int
    indexed_chars: int
    starts_series: bool
    crumb_offsets: Sequence[int]
    has_numerals: bool


class Piece(NamedTuple):
    """The characters from `start` to `stop` of the searched text, which begin at `offset` in the text `source`."""

    start: int
    stop: int
    source: str
    offset: int

    @property
    def size(self) -> int:
        return self.stop - self.start

    @property
    def text(self) -> str:
        return self.source[self.offset : self.offset + self.size]

    @property
    def is_whole(self) -> bool:
        return self.size == len(self.source)


_Test = Callable[[PieceSource, Piece], bool]


def _is_long(source: PieceSource, piece: Piece) -> bool:
    return piece.size >= source.chars_min


def _is_few_numerals(source: PieceSource, piece: Piece) -> bool:
    """Such a piece is not masked by itself, but it may begin a series anywhere in its source."""
    return source.has_numerals and not _is_long(source, piece)


class PieceIndex:
    """The pieces of some sources. Where several sources fit equally, a whole one is preferred, and then the first."""

    def __init__(self, sources: Sequence[PieceSource]) -> None:
        self._places: dict[str, list[tuple[PieceSource, int]]] = {}
        self._groups: set[int] = set()
        for source in sources:
            indexed = source.text[: source.indexed_chars]
            offsets = reversed(range(len(indexed) - PIECE_CHARS_MIN + 1))  # so that the first of equal runs remains
            for run, offset in {indexed[offset : offset + PIECE_CHARS_MIN]: offset for offset in offsets}.items():
                self._places.setdefault(run, []).append((source, offset))
            for shift in range(_GROUP_CHARS):
                self._groups.update(_groups(indexed[shift:]))
        # The first piece of a series may be too short to be found, so the second may begin the search.
        self._starts = [
            (source.text[offset : offset + _GROUP_CHARS], source.text, offset)
            for source in sources
            if source.starts_series
            for offset in range(_GROUP_CHARS)
        ]
        self._first_crumbs: dict[str, list[tuple[str, int]]] = {}
        self._numerals = {source.text for source in sources if source.has_numerals}
        for source in sources:
            for offset, size in product(source.crumb_offsets, range(1 + source.has_numerals, PIECE_CHARS_MIN)):
                if _CRUMB.fullmatch(crumb := source.text[offset : offset + size]):
                    self._first_crumbs.setdefault(crumb, []).append((source.text, offset))
        # A known first character lets the search skip most of a text.
        initials = "".join({crumb[0] for crumb in self._first_crumbs})
        self._first_crumb = re.compile(_CRUMB.pattern.replace("A-Za-z0-9", initials, 1) if initials else "(?!)")

    def find(self, text: str) -> list[Piece]:
        """Returns the pieces in no particular order. They may overlap."""
        if len(text) < PIECE_CHARS_MIN:
            return []
        starts = self._group_starts(text)
        long_pieces = list(self._runs(text, starts, _is_long))
        pieces = [*long_pieces, *(later for piece in long_pieces for later in _continuations(text, piece))]
        for first in self._short_starts(text):
            series = [first, *_continuations(text, first)]
            if sum(piece.size for piece in series) >= PIECE_CHARS_MIN:
                pieces += series
        for first in (*long_pieces, *self._runs(text, starts, _is_few_numerals), *self._first_words(text)):
            has_numerals = first.source in self._numerals
            series = _crumbs_from(text, first, _next_numeral if has_numerals else _next_crumb)
            if series[1:] and (_is_listed(series) if has_numerals else _is_sliced(series)):
                pieces += series
        return pieces

    def long_pieces(self, text: str) -> Iterator[Piece]:
        """Yields the pieces that need no series."""
        return self._runs(text, self._group_starts(text), _is_long)

    def _group_starts(self, text: str) -> list[int]:
        return list(compress(count(step=_GROUP_CHARS), map(self._groups.__contains__, _groups(text))))

    def _runs(self, text: str, group_starts: Iterable[int], is_wanted: _Test) -> Iterator[Piece]:
        """Yields pieces of at least `PIECE_CHARS_MIN` characters."""
        done = 0
        for group_start in group_starts:
            for start in range(max(done, group_start - _GROUP_CHARS + 1), group_start + 1):
                if piece := self._longest_at(text, start, is_wanted):
                    yield piece
                    done = piece.stop
                    break

    def _longest_at(self, text: str, start: int, is_wanted: _Test) -> Piece | None:
        if not (places := self._places.get(text[start : start + PIECE_CHARS_MIN])):
            return None
        pieces = ((source, _piece_at(text, start, source.text, offset)) for source, offset in places)
        wanted = (piece for source, piece in pieces if is_wanted(source, piece))
        return max(wanted, key=lambda piece: (piece.size, piece.is_whole), default=None)

    def _short_starts(self, text: str) -> Iterator[Piece]:
        for group, source, offset in self._starts:
            start = -1
            while (start := text.find(group, start + 1)) >= 0:
                if text[start : start + PIECE_CHARS_MIN] not in self._places:
                    yield _piece_at(text, start, source, offset)

    def _first_words(self, text: str) -> Iterator[Piece]:
        for first in self._first_crumb.finditer(text):
            for source, offset in self._first_crumbs.get(first[0], ()):
                yield Piece(*first.span(), source, offset)


def _groups(text: str) -> memoryview:
    """Returns a number for each aligned group of characters. Groups outside Latin-1 may share their numbers."""
    data = memoryview(text.encode("latin-1", "replace"))
    return data[: len(data) - len(data) % _GROUP_CHARS].cast("I")


def _piece_at(text: str, start: int, source: str, offset: int) -> Piece:
    """Returns the longest piece that begins at both places."""
    if offset == 0 and text.startswith(source, start):
        return Piece(start, start + len(source), source, 0)
    size, size_max = 0, min(len(text) - start, len(source) - offset)
    while size < size_max and text[start + size] == source[offset + size]:
        size += 1
    return Piece(start, start + size, source, offset)


def _continuations(text: str, piece: Piece) -> Iterator[Piece]:
    """Yields the rest of a piece's series, up to the next long piece, which has continuations of its own."""
    while (offset := piece.offset + piece.size) + _GROUP_CHARS <= len(piece.source):
        start = text.find(piece.source[offset : offset + _GROUP_CHARS], piece.stop, piece.stop + _GAP_CHARS_MAX)
        if start < 0:
            return
        yield (piece := _piece_at(text, start, piece.source, offset))
        if piece.size >= PIECE_CHARS_MIN:
            return


def _crumbs_from(text: str, first: Piece, following: Callable[[str, Piece], Piece | None]) -> list[Piece]:
    """Returns a series, up to the next long word, which has a series of its own."""
    series = [first]
    while crumb := following(text, series[-1]):
        series.append(crumb)
        if crumb.size >= 2 * PIECE_CHARS_MIN:
            break
    return series


def _next_numeral(text: str, last: Piece) -> Piece | None:
    """Returns the nearest word that continues a list of bytes. It has at least two digits."""
    offset = last.offset + last.size
    offset += last.source.startswith(" ", offset)
    digits, start = last.source[offset : offset + 2], last.stop
    while digits and (start := text.find(digits, start + 1, last.stop + _GAP_CHARS_MAX)) >= 0:
        if (crumb := _CRUMB.match(text, start)) and last.source.startswith(crumb[0], offset):
            return Piece(*crumb.span(), last.source, offset)
    return None


def _next_crumb(text: str, last: Piece) -> Piece | None:
    """The log's own words may fit too, so this prefers a crumb that is framed like the last one."""
    if not (following := _CRUMB_START.search(last.source, last.offset + last.size)):
        return None
    offset, start, crumbs = following.start(), last.stop, []
    while (start := text.find(following[0], start + 1, last.stop + _GAP_CHARS_MAX)) >= 0:
        if (crumb := _CRUMB.match(text, start)) and last.source.startswith(crumb[0], offset):
            crumbs.append(Piece(*crumb.span(), last.source, offset))

    def likeness(crumb: Piece) -> tuple[bool, int, int]:
        is_opened_alike = text[crumb.start - 1] == text[last.start - 1]
        is_closed_alike = text[crumb.stop : crumb.stop + 1] == text[last.stop]
        return crumb.size >= _GROUP_CHARS, is_opened_alike + is_closed_alike, crumb.size

    return max(crumbs, key=likeness, default=None)


def _is_sliced(series: Sequence[Piece]) -> bool:
    """Rules out the series that a log has by chance, such as the numbers of a list of addresses."""
    last = series[-1]
    if len(series) < _CRUMBS_MIN and last.size < PIECE_CHARS_MIN and _rest(last) >= _GROUP_CHARS:
        return False
    shown = "".join(crumb.text for crumb in series)
    cuts_in_words = sum(one.offset + one.size == other.offset for one, other in pairwise(series))
    return len(shown) >= PIECE_CHARS_MIN and not shown.isdigit() and cuts_in_words * 3 >= len(series)


def _is_listed(series: Sequence[Piece]) -> bool:
    """Any dump has short series of numerals, so these must be long or close, and lead to the end of their source."""
    is_close = all(other.start - one.stop <= _CLOSE_CHARS_MAX for one, other in pairwise(series))
    is_long = sum(crumb.size for crumb in series) >= (_CLOSE_CHARS_MIN if is_close else _LISTED_CHARS_MIN)
    return is_long and _rest(series[-1]) < 2 * PIECE_CHARS_MIN


def _rest(piece: Piece) -> int:
    return len(piece.source) - piece.offset - piece.size
