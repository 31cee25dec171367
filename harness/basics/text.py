"""Text for people: lists of words, spellings of names, suggestions, and the escaping of untrusted text."""

from __future__ import annotations

import json
import re
import signal
import unicodedata
from collections.abc import Collection, Iterable, Mapping, Set
from typing import Any, TypeVar, cast, get_origin

from splitbrain.harness.basics.errors import UsageError

# The output says "fault" and "claim", so the fields `nemeses`, `expect` and `claims` also answer to those words.

SYNONYMS: Mapping[str, tuple[str, ...]] = {
    "nemeses": ("faults", "fault", "nemesis"),
    "expect": ("claims", "claim"),
    "claims": ("claim", "expect"),
}
"""The other names of a field. A name that is itself a field keeps its meaning."""

_NUMBERED = re.compile(r".*-\d+")


def field_meant(key: Any, written: Mapping[Any, Any], fields: Mapping[str, Any]) -> str | None:
    """Returns the field for which a key of `written` is a synonym, if any. `fields` has the type of each field."""
    if key in fields and (key != "faults" or _selects_fault_ids(written)):
        return None
    return next((field for field, synonyms in SYNONYMS.items() if field in fields and key in synonyms), None)


def as_value_of(field: str, value: Any, fields: Mapping[str, Any]) -> Any:
    """Returns the value of a synonym as its field expects it. A word such as `fault` invites a single item."""
    is_list = field != "expect" or get_origin(fields[field]) is list  # a claim has one expectation, a plan several
    return [value] if is_list and not isinstance(value, list | tuple) else value


def without_synonyms(written: Mapping[str, Any], fields: Mapping[str, Any]) -> dict[str, Any]:
    """Returns a mapping with the fields' own names. Raises `UsageError` if it has a field under two names."""
    keys: dict[str, str] = {}
    values: dict[str, Any] = {}
    for key, value in written.items():
        field = field_meant(key, written, fields)
        if (first := keys.setdefault(field or key, key)) != key:
            raise UsageError(f"{key!r} is given twice: it is the same key as {first!r}")
        values[field or key] = as_value_of(field, value, fields) if field else value
    return values


def _selects_fault_ids(written: Mapping[Any, Any]) -> bool:
    """Returns whether `faults` is the plan's own field, which lists IDs such as `partition-2`.

    A stored plan has an empty list there, beside its `nemeses`.
    """
    faults = written["faults"]
    items = faults if isinstance(faults, list | tuple) else [faults]
    if not items:
        return "nemeses" in written
    return any(isinstance(item, str) and _NUMBERED.fullmatch(item) for item in items)


# Untrusted text (files, node logs, values, error messages): its decoding, and its escaping for a terminal or a log.

_NOT_ASCII = re.compile(r"[^ -~]")

_COMMAND = re.compile(r"(?<!\S):(?=:[A-Za-z][\w-]*(?:::| .*?::))|(?<=#)#(?=(?:vso|teamcity)?\[)")
"""A pattern that finds CI runner commands, such as `::error::`, in text.

The pattern matches one character of each command. Escaping that character disables the command.

GitHub interprets `##[name]` anywhere, and `::name::` at the start of a line. The pattern matches `::name::` at the
start of any word, because line wrapping can move a word to the start of a line. Azure Pipelines uses `##vso[`, and
TeamCity uses `##teamcity[`.
"""


def decode_file(content: bytes, errors: str = "strict") -> str:
    """Decodes UTF-8, UTF-16 or UTF-32, with or without a byte order mark. `errors` is that of `bytes.decode`.

    The first four bytes decide, by the rule that JSON and YAML share. Code pages are never guessed.
    """
    return content.decode(json.detect_encoding(content), errors)


def printable(text: object, *, keep: str = "") -> str:
    """Escapes control characters, invisible characters (such as bidirectional overrides) and CI runner commands.

    Examples of the escapes are `\\x1b`, `\\u202e` and `\\u003a:error::`. `keep` lists control characters to leave
    unchanged. The result is one line unless `keep` includes a newline. Escaping the result again changes nothing.
    Escaped output of `json.dumps` still parses to the same value.
    """
    visible = _NOT_ASCII.sub(lambda found: found[0] if found[0] in keep else _visible(found[0]), str(text))
    return _COMMAND.sub(lambda found: f"\\u{ord(found[0]):04x}", visible)


def _visible(char: str) -> str:
    if char.isprintable() or unicodedata.category(char) == "Zs":
        return char
    code = ord(char)
    return f"\\x{code:02x}" if code <= 0xFF else f"\\u{code:04x}" if code <= 0xFFFF else f"\\U{code:08x}"


# Suggestions for error messages about unknown names.

_ABBREVIATION_MIN = 3
"""Fewer letters often begin a name by accident."""


def did_you_mean(name: object, known: Iterable[str], *, likeness: float = 0.6) -> str:
    """Returns a hint such as `did you mean raft? ` with a trailing space, or an empty string if no name is similar.

    `likeness` is the minimum similarity, from 0 to 1. Use a higher value for short names, because they often match by
    accident. An abbreviation of exactly one known name matches too, as `env` does for `environment`.
    """
    from difflib import get_close_matches

    given, names = str(name), list(known)
    expansions = [full for full in names if len(given) >= _ABBREVIATION_MIN and full.startswith(given)]
    close = get_close_matches(given, names, n=1, cutoff=likeness) or expansions
    return f"did you mean {close[0]}? " if len(close) == 1 else ""


def no_such(kind: str, name: str, known: Iterable[str]) -> str:
    """Returns the error message for an unknown name. The message suggests a similar known name, or else lists all known
    names."""
    names = sorted(known)
    return f"no {kind} is called {name!r}: {did_you_mean(name, names).strip() or 'available: ' + name_list(names)}"


def name_list(names: Iterable[str]) -> str:
    """Returns the names separated by commas, or the word `none` if there are no names."""
    return ", ".join(names) or "none"


# Hyphens and underscores are interchangeable in the names that splitbrain defines.

T = TypeVar("T")


def is_same_name(first: str, second: str) -> bool:
    return first.replace("_", "-") == second.replace("_", "-")


def known_spelling(name: T, known: Collection[str]) -> T:
    """Returns the known spelling of a name. An exact match goes first, and any other value is returned unchanged."""
    if not isinstance(name, str) or name in known:
        return name
    return cast(T, next((other for other in known if is_same_name(name, str(other))), name))


def hyphenated(name: str, known: Collection[str]) -> str:
    """Returns a known name with hyphens, unless that spelling means another name. Other names stay as they are."""
    with_hyphens = name.replace("_", "-")
    return with_hyphens if known_spelling(with_hyphens, known) == name else name


def with_spelled_keys(given: Mapping[Any, T], known: Collection[str]) -> dict[Any, T]:
    """Returns a mapping with the known spelling of each key. Raises `UsageError` if one is given in two spellings."""
    written: dict[Any, Any] = {}
    for key in given:
        if (first := written.setdefault(known_spelling(key, known), key)) != key:
            raise UsageError(f"{key!r} is given twice: it is the same key as {first!r}")
    return {name: given[key] for name, key in written.items()}


# Phrases that keep the headline of a comparison, a campaign or a gate short.

_NAMES_MAX = 4
"""With more names in one list, a headline takes over two lines."""


def few(names: Iterable[str], noun: str) -> str:
    """Lists the distinct names, or counts them if they are many."""
    distinct = [shortened(name, 40) for name in dict.fromkeys(names)]
    if len(distinct) > _NAMES_MAX:
        return f"{len(distinct):,} {noun}s"
    return listed(distinct, "and") if distinct else ""


def shortened(text: str, chars_max: int) -> str:
    """Puts untrusted text on one line, and marks a cut with an ellipsis."""
    return printable(text[:chars_max]) + "…" * (len(text) > chars_max)


_DATE_PART = r"\d{1,8}|Mon|Tue|Wed|Thu|Fri|Sat|Sun|Jan|Feb|Mar|Apr|May|Ju[nl]|Aug|Sep|Oct|Nov|Dec"
_TIMESTAMP = re.compile(
    r"^(?:\[\d+\] |\d+:[A-Z] |time=\"?)?"
    rf"\[?(?:(?:{_DATE_PART})[-/:, T]{{1,2}}){{0,4}}\d\d:\d\d:\d[\d:.,+Z-]*(?: (?:UTC|GMT|[+-]\d{{4}}|\d{{4}}(?=\])))?"
    r"[\]\"]? (?:\[\d+\] )?(?:- )?(?:(?:level=)?INFO (?:- )?)?"
)
"""Matches a date in any order and a time, with the process number and the harmless level that stand beside them."""


def without_timestamp(line: str) -> str:
    """Returns a log line without its own timestamp, which contradicts the times of a run."""
    return _TIMESTAMP.sub("", line)


def status_in_words(status: int | None) -> str:
    """Names an exit status, with the signal for which it stands."""
    names = {128 + number: f" ({number.name})" for number in signal.Signals}
    return f"status {status}{names.get(status or 0, '')}"


def under_faults(families: Set[str]) -> str:
    if len(families) > _NAMES_MAX:
        return f"under {len(families)} kinds of fault"
    return f"under {few(sorted(families), 'kind')} faults" if families else "without faults"


def common_prefix_length(first: str, second: str) -> int:
    differences = (at for at, (left, right) in enumerate(zip(first, second, strict=False)) if left != right)
    return next(differences, min(len(first), len(second)))


def listed(parts: list[str], last_word: str) -> str:
    """Joins words as in `a, b and c`."""
    *most, last = parts
    return f"{', '.join(most)} {last_word} {last}" if most else last
