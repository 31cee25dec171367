"""Reversible masks for the secrets that a system repeats in its responses, logs and messages.

A mask is the name of the secret's variable: `${NAME}`, `${NAME[4:20]}` for a piece, `${NAME|base64}` for an encoded
form, or `${NAME|base64[4:20]}` for a piece of that. `Masks.decode` restores exactly what `Masks.encode` was given, so
a checker sees the same text whatever the secrets are.

Pieces are masked wherever they occur, so it does not matter who has split or shortened a text, or whether that
happens before or after the masking.
"""

import functools
import os
import re
from bisect import bisect_right
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from itertools import accumulate, islice
from pathlib import Path
from typing import Any, NamedTuple

from splitbrain.harness.secrets import literals
from splitbrain.harness.secrets.forms import FORMS, NUMERALS, WIDTHS
from splitbrain.harness.secrets.pieces import PIECE_CHARS_MIN, Piece, PieceIndex, PieceSource
from splitbrain.harness.secrets.references import map_texts

# A text as its reader sees it: without the codes of a terminal, and without the zeros of UTF-16.

_ESCAPES = ("\x1b", r"\x1b", r"\x1B", r"\u001b", r"\u001B", r"\033", r"\e")
_ZEROS = ("\0", r"\x00", r"\u0000", r"\000", r"\0", r"\\x00", r"\\u0000")

_INVISIBLE = re.compile(
    "|".join(
        [
            *(rf"{escape}(?:\[[0-9;:?]*+[A-Za-z]|\(B)" for escape in map(re.escape, _ESCAPES)),
            r"\x1b\][^\x07\x1b\n]*+(?:\x07|\x1b\\)",  # a link
            *(rf"{zero}(?:(?=[^\0]{zero})|(?<={zero}[^\0]{zero}))" for zero in map(re.escape, _ZEROS)),
        ]
    )
)


class _Visible:
    """The `text` that remains of an original one."""

    def __init__(self, original: str) -> None:
        self._original = original
        may_differ = "\x1b" in original or "\0" in original or "\\" in original
        self.text = _INVISIBLE.sub("", original) if may_differ else original
        self.differs = len(self.text) < len(original)

    def in_original(self, piece: Piece) -> Iterator[Piece]:
        """Yields the parts into which the invisible codes divide a piece of `text`."""
        places, removed = self._codes
        start = piece.start
        while start < piece.stop:
            earlier = bisect_right(places, start)
            stop, shift = min(places[earlier], piece.stop), removed[earlier]
            yield Piece(start + shift, stop + shift, piece.source, piece.offset + start - piece.start)
            start = stop

    @functools.cached_property
    def _codes(self) -> tuple[list[int], list[int]]:
        """The place of each code in `text`, and the length of all codes before it. The end counts as a code."""
        spans = [code.span() for code in _INVISIBLE.finditer(self._original)]
        removed = [0, *accumulate(stop - start for start, stop in spans)]
        starts = [*(start for start, _ in spans), len(self._original)]
        return [start - shift for start, shift in zip(starts, removed, strict=True)], removed


_WORD = re.compile(r"[A-Za-z][a-z]{,11}|[A-Z]{,12}|[0-9]{,12}|.{,7}", re.DOTALL)
"""Matches a value that can be part of other words by chance."""

_COMMON = re.compile(
    r".{,3}|[0-9.]{,5}|\s*|true|false|null|none|auto|(?:en|dis)abled|trace|debug|info|warn(?:ing)?|error|localhost"
    r"|0\.0\.0\.0|127\.0\.0\.1|read|write|append",
    re.DOTALL | re.IGNORECASE,
)
"""Matches a value that is never masked, because logs and histories contain it anyway."""

_BEFORE, _AFTER = r"(?:(?<![A-Za-z0-9])|(?<=[-\\][a-z]))", r"(?![A-Za-z0-9])"
"""The boundaries of a word. A word may also follow an option such as `-p`, or an escape such as `\\n`."""

_BEFORE_IN_DATA = rf"(?:{_BEFORE}|(?<=[\x00-\x08].))"
_AFTER_IN_DATA = rf"(?:{_AFTER}|(?=.[\x00-\x08]))"
"""The boundaries of a word in a binary protocol, where a length or a type byte may happen to be a letter."""

_PARTS = re.compile(
    r"""^[ \t]*(?:export[ \t]+)?(?:["']?[\w.-]+["']?[ \t]*[=:](?![=/]|\r?$)[ \t]*)?["']?(.*?)["']?,?\r?$""",
    re.MULTILINE,
)
"""Captures each line of a file, or the value if the line is a setting."""

_PARTS_MAX = 200

_INDEXED_CHARS, _INDEXED_ENCODED_CHARS = 1 << 17, 1 << 13
"""Bounds the memory for a large file, which has dozens of encoded forms. An RSA key of 8192 bits fits into both."""

_CRUMB_OFFSETS: Mapping[str, Sequence[int]] = {
    **dict.fromkeys(("", "base64.0", "base64.1", "base64.2"), range(4)),
    **dict.fromkeys(("hex", "HEX"), (0, 2, 4)),
    "decimal.go": (0,),
}
"""Where the first crumb of a form may begin. Crumbs have no punctuation, so these forms stand for the similar ones."""

_PLAIN_WORD = re.compile(r"(?<![A-Za-z0-9])(?:[A-Za-z][a-z]{5,13}|[A-Z]{6,14})(?![A-Za-z0-9])")
"""Matches a word that can make up a piece, with the punctuation on either side."""

_OUTER_PUNCTUATION = re.compile(r"\A[\W_]|[\W_]\Z")

_KEYWORD_PIECE = re.compile(r"[a-z_ ./-]+")
"""Matches a piece that a field name or a keyword may share with a secret by chance."""

_FREE_TEXT = frozenset(
    {"log", "cause", "text", "texts", "message", "details", "why", "error", "value", "output", "key"}
)
"""The fields of splitbrain's own records that quote the system under test."""

_NAMES = frozenset({"point", "request"})
"""The fields that name the places of sweeps. Later plans repeat these names."""

_BLOCK_BYTES = 1 << 20


class _Origin(NamedTuple):
    """A masked text is the characters from `start` to `stop` of a variable's value, in one of the `FORMS`."""

    name: str
    start: int
    stop: int
    form: str


class Masks:
    """The masks for `values`, which are keyed by variable name.

    `public` is the text that the plan shows anyway. A value that occurs there, such as a password that is also the name
    of a service, is not masked: a mask in its place would give the value away.
    """

    def __init__(self, values: Mapping[str, str], public: str = "") -> None:
        self._values = {name: value.strip() for name, value in values.items()}
        self._origins: dict[str, _Origin] = {}
        self._public = public
        for name, value in self._values.items():
            for start, stop, forms in _parts(value):
                text = value[start:stop]
                if is_common(text) or shows(public, text):
                    continue
                for form in forms:
                    if (encoded := FORMS[form](text)) == text or len(encoded) >= 6:
                        self._origins.setdefault(encoded, _Origin(name, start, stop, form))
        self._all = tuple(sorted(self._origins, key=len, reverse=True))
        self._words = tuple(filter(is_word, self._all))
        names, forms = ("|".join(map(re.escape, one)) or "(?!)" for one in (values, list(FORMS)[1:]))
        span = r"(?:\[([0-9]{1,9}):([0-9]{1,9})\])?"
        self._mask = rf"\$(\\*)\{{({names}){span}(?:\|({forms}){span})?\}}"

    def __bool__(self) -> bool:
        return bool(self._values)

    @property
    def texts(self) -> tuple[str, ...]:
        """Every text whose pieces are masked: the values, their parts and their encoded forms."""
        return self._all

    def encode(self, value: Any) -> Any:
        """Masks the secrets in a JSON value. Text that already looks like a mask is escaped."""
        return _map_values(value, self._encoded, lambda key: self._encoded(key, _is_no_keyword_piece))

    def encode_record(self, value: Any, field: str = "") -> Any:
        """Masks the secrets in one of splitbrain's own records, but not its field names and keywords."""
        return _map_record(value, field, self._encoded)

    def hide_in_record(self, value: Any, field: str = "") -> Any:
        """Masks the long pieces that an earlier release has left in a record. It finds none after `encode_record`."""

        def hidden(text: str, is_wanted: Callable[[Piece], bool]) -> str:
            return self._hidden(text, lambda piece: piece.size >= PIECE_CHARS_MIN and is_wanted(piece))

        return _map_record(value, field, hidden)

    def hide(self, value: Any) -> Any:
        """Masks the secrets in a JSON value that may already contain masks. The existing masks stay as they are."""
        return _map_values(value, self._hidden, lambda key: self._hidden(key, _is_no_keyword_piece))

    def hide_whole(self, text: str) -> str:
        """Like `hide`, but leaves the pieces, such as the header that a known key shares with an unknown one."""
        return self._hidden(text, lambda piece: piece.is_whole)

    def decode(self, value: Any) -> Any:
        """Reverses `encode` and `encode_record`."""
        return map_texts(value, lambda text: re.sub(self._mask, self._decoded, text) if "$" in text else text)

    def encode_files(self, directory: Path) -> None:
        """Applies `encode` to all files under `directory`. Raises `OSError`."""
        for path in regular_files(directory) if self else ():
            rewrite(path, path, self.encode)

    def has_masks(self, text: str) -> bool:
        """Returns whether `decode` would change the text."""
        return "$" in text and bool(re.search(self._mask, text))

    def is_mask(self, text: str) -> bool:
        """Returns whether a text is exactly one mask."""
        return bool(re.fullmatch(self._mask, text))

    def occur_in(self, data: Any, names: Collection[str]) -> bool:
        """Returns whether bytes or a memory map contain the value of one of `names`. Words do not count."""
        wanted = (text for text, origin in self._origins.items() if origin.name in names and not is_word(text))
        return any(data.find(os.fsencode(text)) >= 0 for text in wanted)

    def pieces_in(self, text: str, names: Collection[str]) -> Iterator[str]:
        """Yields the long pieces that a text has of the values of `names`."""
        for shown in {text, _Visible(text).text}:
            pieces = filter(self._is_recognizable, self._index.long_pieces(shown))
            yield from (piece.text for piece in pieces if self._origins[piece.source].name in names)

    def find(self, data: bytes) -> list[tuple[int, int, bytes]]:
        """Returns the start, the end and the mask of each secret in network traffic."""
        text, spans, done_chars, done_bytes = os.fsdecode(data), [], 0, 0
        for piece in self._pieces(text, before=_BEFORE_IN_DATA, after=_AFTER_IN_DATA):
            start = done_bytes + len(os.fsencode(text[done_chars : piece.start]))
            done_chars, done_bytes = piece.stop, start + len(os.fsencode(text[piece.start : piece.stop]))
            spans.append((start, done_bytes, self._label(piece).encode()))
        return spans

    def _encoded(self, text: str, is_wanted: Callable[[Piece], bool] = bool) -> str:
        return self._replaced(text, self._pieces(text, is_wanted), self._escaped) if self._values else text

    def _escaped(self, text: str) -> str:
        return re.sub(self._mask, lambda found: f"$\\{found[0][1:]}", text) if "$" in text else text

    def _hidden(self, text: str, is_wanted: Callable[[Piece], bool] = bool) -> str:
        without_masks = re.sub(self._mask, lambda found: "\1" * len(found[0]), text) if "$" in text else text
        return self._replaced(text, self._pieces(without_masks, is_wanted), str)

    def _replaced(self, text: str, found: Iterable[Piece], change_rest: Callable[[str], str]) -> str:
        parts, done = list[str](), 0
        for piece in found:
            parts += change_rest(text[done : piece.start]), self._label(piece)
            done = piece.stop
        return "".join(parts) + change_rest(text[done:])

    def _pieces(
        self, text: str, is_wanted: Callable[[Piece], bool] = bool, before: str = _BEFORE, after: str = _AFTER
    ) -> Iterator[Piece]:
        """Yields what is to be masked, in order and without overlaps. A word that stands alone is always included."""

        def wanted(shown: str, find: Callable[[str], Iterable[Piece]]) -> list[Piece]:
            pieces = list(filter(self._is_recognizable, find(shown)))
            for word in self._words:
                if word in shown:
                    alone = re.finditer(before + re.escape(word) + after, shown)
                    pieces += (Piece(*place.span(), word, 0) for place in alone)
            return list(filter(is_wanted, pieces))

        visible = _Visible(text)
        found = wanted(visible.text, self._index.find)
        if visible.differs:
            found = [part for piece in found for part in visible.in_original(piece)]
            found += wanted(text, self._index.long_pieces)  # a code may hold a secret, or be part of one
        done = 0
        for piece in sorted(found, key=lambda piece: (piece.start, -piece.stop)):
            if piece.stop > done:
                overlap = max(done - piece.start, 0)
                yield Piece(piece.start + overlap, piece.stop, piece.source, piece.offset + overlap)
                done = piece.stop

    def _is_recognizable(self, piece: Piece) -> bool:
        """A row of zeros or dashes, or a text that is public anyway, says nothing about a secret until it is masked."""
        if piece.is_whole and not is_word(piece.source):
            return True
        if piece.size < PIECE_CHARS_MIN:  # its series has vouched for it
            return True
        return len(set(piece.text)) > 2 and _OUTER_PUNCTUATION.sub("", piece.text) not in self._ordinary

    @functools.cached_property
    def _ordinary(self) -> str:
        """The public text, and the plain words of settings, such as `controller` in `ROLES=broker,controller`."""
        words = []
        for name, value in self._values.items():
            if not literals.is_secret_name(name.rstrip("_0123456789")):
                without_passwords = literals.replace_secrets(value, lambda _secret, _location: " ")
                words += [word for word in _PLAIN_WORD.findall(without_passwords) if word != value]
        return "\n".join([self._public, *words])

    @functools.cached_property
    def _index(self) -> PieceIndex:
        long_enough = (text for text in self._origins if len(text) >= PIECE_CHARS_MIN)
        return _index_of(tuple(map(self._source, long_enough)))

    def _source(self, text: str) -> PieceSource:
        form = self._origins[text].form
        # Any log has short series of digits. The lines of a file are part of its series.
        can_start = (form in NUMERALS or not text.isdigit()) and not self._is_line(text)
        return PieceSource(
            text,
            chars_min=min(PIECE_CHARS_MIN * WIDTHS.get(form, 1), len(text)),
            indexed_chars=_INDEXED_ENCODED_CHARS if form else _INDEXED_CHARS,
            starts_series=can_start and not form,
            crumb_offsets=_CRUMB_OFFSETS.get(form, ()) if can_start else (),
            has_numerals=form in NUMERALS,
        )

    def _is_line(self, text: str) -> bool:
        origin = self._origins[text]
        return origin.start > 0 and "\n" in self._values[origin.name]

    def _label(self, piece: Piece) -> str:
        name, start, stop, form = self._origins[piece.source]
        if not form:
            start, stop = start + piece.offset, start + piece.offset + piece.size
        part = "" if stop - start == len(self._values[name]) else f"[{start}:{stop}]"
        part_of_form = "" if piece.is_whole else f"[{piece.offset}:{piece.offset + piece.size}]"
        return f"${{{name}{part}|{form}{part_of_form}}}" if form else f"${{{name}{part}}}"

    def _decoded(self, found: re.Match[str]) -> str:
        escapes, name, start, stop, form, form_start, form_stop = found.groups()
        if escapes:
            return f"${found[0][2:]}"
        return _sliced(FORMS[form or ""](_sliced(self._values[name], start, stop)), form_start, form_stop)


_index_of = functools.lru_cache(maxsize=4)(PieceIndex)
"""Each run makes the masks of its plan many times."""


def _sliced(text: str, start: str | None, stop: str | None) -> str:
    return text[int(start) : int(stop)] if start and stop else text


def _map_values(value: Any, change: Callable[[str], str], change_key: Callable[[str], str]) -> Any:
    if isinstance(value, str):
        return change(value)
    if isinstance(value, Mapping):
        return {map_texts(key, change_key): _map_values(inner, change, change_key) for key, inner in value.items()}
    return [_map_values(inner, change, change_key) for inner in value] if isinstance(value, list | tuple) else value


def _map_record(value: Any, field: str, change: Callable[[str, Callable[[Piece], bool]], str]) -> Any:
    """Gives `change` each text, with the test for the pieces that may be masked in its place."""
    if isinstance(value, str):
        if field not in _FREE_TEXT and re.fullmatch(r"[\w-]*", value):
            return change(value, _is_no_keyword)
        return change(value, _is_no_keyword_piece if field in _NAMES else bool)
    if isinstance(value, Mapping):
        return {_map_record(key, "", change): _map_record(inner, key, change) for key, inner in value.items()}
    return [_map_record(inner, field, change) for inner in value] if isinstance(value, list | tuple) else value


def _is_no_keyword_piece(piece: Piece) -> bool:
    return piece.is_whole or not _KEYWORD_PIECE.fullmatch(piece.text)


def _is_no_keyword(piece: Piece) -> bool:
    return not is_word(piece.source) if piece.is_whole else _is_no_keyword_piece(piece)


def is_common(text: str) -> bool:
    """Returns whether a value is never masked."""
    return bool(_COMMON.fullmatch(text))


def is_word(text: str) -> bool:
    """Returns whether a value can be part of other words by chance."""
    return bool(_WORD.fullmatch(text))


def occurrence(text: str) -> str:
    """Returns the pattern of the places at which a text is a value, and not a part of another word."""
    return f"{_BEFORE}{re.escape(text)}{_AFTER}" if is_word(text) else re.escape(text)


def shows(public: str, text: str) -> bool:
    return text in public and bool(re.search(f"(?<![A-Za-z0-9]){re.escape(text)}{_AFTER}", public))


def _parts(value: str) -> Iterator[tuple[int, int, Iterable[str]]]:
    """Yields the spans of a value that a program may print by themselves, each with the forms in which to mask it."""
    if "\0" in value:  # a key store
        return
    yield 0, len(value), FORMS
    yield from ((start, stop, FORMS) for start, stop in literals.secret_spans(value)[:_PARTS_MAX])
    lines = (line for line in _PARTS.finditer(value) if line[1] != value and not line[1].startswith(("-----", "#")))
    yield from ((*line.span(1), ("", "json")) for line in islice(lines, _PARTS_MAX))


def blocks(path: Path) -> Iterator[str]:
    """Yields the text of a file in blocks that end with a line. `os.fsencode` restores the exact bytes."""
    with path.open("rb") as file:
        while block := file.read(_BLOCK_BYTES):
            yield os.fsdecode(block + file.readline(_BLOCK_BYTES << 6))


def regular_files(directory: Path) -> list[Path]:
    return sorted(path for path in directory.rglob("*") if path.is_file() and not path.is_symlink())


def rewrite(source: Path, destination: Path, change: Callable[[str], str]) -> None:
    """Writes a changed copy of a file, which may replace the file. Raises `OSError`."""
    draft = destination.with_name(f"{destination.name}.part")
    try:
        with draft.open("wb") as file:
            file.writelines(os.fsencode(change(block)) for block in blocks(source))
        draft.replace(destination)
    finally:
        draft.unlink(missing_ok=True)
