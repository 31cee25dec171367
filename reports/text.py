"""Sanitizing of untrusted values for display, and formatting of numbers with units.

Jinja2 escapes `<`, `&` and quotes, but a value can still mislead. A right-to-left override reverses a line, a NUL or
lone surrogate corrupts the file, and a very long value hides the next finding. The template environment therefore
applies `clean` to every expression, and `show` also limits the length of each value.
"""

import json
import re
from collections.abc import Callable
from urllib.parse import quote

VALUE_CHARS_MAX = 240
TEXT_CHARS_MAX = 4000

# Control characters except tab and newline, the soft hyphen, invisible and bidirectional formatting characters,
# unpaired surrogates, and noncharacters.
_HARMFUL = re.compile(
    "[\x00-\x08\x0b-\x1f\x7f-\x9f\u00ad\u061c\u180e\u200b-\u200f\u2028-\u202e\u2060-\u206f\ud800-\udfff\ufdd0-\ufdef\ufeff\ufff0-\uffff]"
)
_DIGITS = re.compile(r"\d+")


def clean(text: str, chars_max: int = TEXT_CHARS_MAX) -> str:
    """Escapes harmful characters (as in `\\u202e`).

    Text longer than `chars_max` is truncated and followed by a note.
    """
    kept = neutral(text[:chars_max])
    return kept if len(text) <= chars_max else f"{kept} … (the first {chars_max:,} of {len(text):,} characters)"


def neutral(text: str) -> str:
    """Escapes harmful characters without truncating the text."""
    return _HARMFUL.sub(_escape, text)


def _escape(match: re.Match[str]) -> str:
    return f"\\u{ord(match[0]):04x}"


def show(value: object, chars_max: int = VALUE_CHARS_MAX) -> str:
    """Formats a value on one line of limited length. Strings are unquoted, and other values are written as JSON."""
    text = value if isinstance(value, str) else json.dumps(value, ensure_ascii=False, default=str)
    return clean(text, chars_max).replace("\n", "\\n").replace("\t", "\\t")


def brief(text: str, chars_max: int) -> str:
    """Formats a text like `show`, but marks a cut only with an ellipsis."""
    return show(text[:chars_max], chars_max) + "…" * (len(text) > chars_max)


def error_kind(error: object) -> str:
    """Returns the key by which errors are grouped. Numbers are masked, so addresses and ids do not split a group."""
    match error:
        case None:
            return "no error given"
        case str():
            words = error
        case [first, *_]:
            return error_kind(first)
        case {"current": _}:
            return "compare-and-set refused (found a different value)"
        case {"code": int() as code, **rest}:
            return f"code {code}: {_blurred(str(rest['text']))}" if rest.get("text") else f"code {code}"
        case {"type": kind, **rest} | {"kind": kind, **rest} | {"error": kind, **rest}:
            return f"{error_kind(kind)}: {_blurred(str(rest['text']))}" if rest.get("text") else error_kind(kind)
        case dict():
            words = ", ".join(map(str, error)) or "{}"
        case _:
            return show(error, 80)
    return _blurred(words)


def _blurred(words: str) -> str:
    return show(_DIGITS.sub("#", words[:400]).split("\n", 1)[0], 120)


def seconds(time_ns: float | None, digits: int = 3) -> str:
    """Formats nanoseconds as seconds (`12.034 s`), and None as an en dash."""
    return "–" if time_ns is None else f"{time_ns / 1e9:,.{digits}f} s"


def duration(length_ns: float | None) -> str:
    """Formats a duration to three significant digits in a suitable unit: `870 µs`, `12.3 ms`, `4.05 s`."""
    if length_ns is None:
        return "–"
    for limit, unit in ((1e3, "ns"), (1e6, "µs"), (1e9, "ms")):
        if abs(length_ns) < limit * 0.9995:
            return f"{_three(length_ns / (limit / 1e3))} {unit}"
    return f"{_three(length_ns / 1e9)} s"


def rounded(length_ns: float) -> str:
    """Formats a round duration without trailing zeros: `10 ms`, `500 ms`, `1 s`."""
    unit, size = next(
        (unit, size) for unit, size in (("s", 1e9), ("ms", 1e6), ("µs", 1e3), ("ns", 1)) if length_ns >= size
    )
    return f"{length_ns / size:g} {unit}"


def _three(number: float) -> str:
    size = abs(number)
    return f"{number:,.{2 if size < 9.995 else 1 if size < 99.95 else 0}f}" if number else "0"


def share(part: float, whole: float) -> str:
    """Formats `part / whole` as a percentage, or as an en dash if `whole` is zero."""
    if not whole:
        return "–"
    return percent(part / whole)


def percent(ratio: float | None) -> str:
    """Formats a ratio as a percentage, such as `99.98 %` or `> 99.99 %`. Never rounds up to 100 % or down to 0 %."""
    if ratio is None:
        return "–"
    if ratio in (0, 1):
        return f"{ratio * 100:.0f} %"
    if ratio > 0.9999:
        return "> 99.99 %"
    if ratio < 0.0001:
        return "< 0.01 %"
    return f"{ratio * 100:.{2 if ratio > 0.99 or ratio < 0.01 else 1}f} %"


def count(number: int, one: str, many: str | None = None) -> str:
    """Formats a number with a singular or plural noun: `1 fault`, `12,034 operations`."""
    return f"{number:,} {one if number == 1 else many or one + 's'}"


def flatten(value: object, rows_max: int = 400) -> list[tuple[str, str]]:
    """Flattens nested statistics into at most `rows_max` (dotted name, value) pairs."""
    rows: list[tuple[str, str]] = []

    def walk(name: str, item: object) -> None:
        if isinstance(item, dict) and (item or not name):
            for key, inner in item.items():
                walk(f"{name}.{key}" if name else str(key), inner)
        elif len(rows) < rows_max:
            rows.append((show(name, 120), number(item)))

    walk("", value)
    return rows


def number(value: object) -> str:
    """Formats a statistic for display.

    Integers get thousands separators, and floats below 10,000 get four significant digits. Lists are joined with
    commas. Any other value is formatted by `show`.
    """
    if isinstance(value, list | tuple) and all(isinstance(item, str | int | float) for item in value):
        return show(", ".join(map(str, value))) if value else "none"
    if isinstance(value, bool) or value is None or not isinstance(value, int | float):
        return show(value)
    return f"{value:,}" if isinstance(value, int) else f"{value:,.4g}" if abs(value) < 1e4 else f"{value:,.0f}"


def anchor(kind: str, label: str) -> str:
    """Returns the HTML id of a labelled row. It needs no further quoting in an address."""
    return quote("-".join([kind, *label.lower().split()]), safe="", errors="replace")


def capitalized(text: str) -> str:
    """Unlike `str.capitalize`, it leaves the other letters alone."""
    return text[:1].upper() + text[1:]


def code_spans(text: str) -> list[str]:
    """Splits a text at pairs of backticks. Every second part was between them."""
    return re.split("`([^`]+)`", text)


FILTERS: dict[str, Callable[..., object]] = {  # type: ignore[explicit-any]  # their parameters differ
    "show": show,
    "brief": brief,
    "capitalized": capitalized,
    "code_spans": code_spans,
    "seconds": seconds,
    "duration": duration,
    "percent": percent,
    "share": share,
    "count": count,
    "number": number,
}
