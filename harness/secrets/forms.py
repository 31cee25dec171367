"""The forms in which programs print a value: encodings and escapes. Stored masks refer to the forms by name."""

import base64
import json
import os
import re
from collections.abc import Callable, Mapping
from urllib.parse import quote, quote_plus

_Form = Callable[[str], str]


def _base64_inside(shift: int, alphabet: bytes) -> _Form:
    """Returns the encoder for a value that starts `shift` bytes into a group of a longer Base64 text."""

    def encode(text: str) -> str:
        data = bytes(shift) + os.fsencode(text)
        return base64.b64encode(data, alphabet).decode()[(shift * 4 + 2) // 3 : len(data) * 4 // 3]

    return encode


def _replacing(replacements: Mapping[str, str], before: _Form = str) -> _Form:
    table = str.maketrans(dict(replacements))
    return lambda text: before(text).translate(table)


def _backslashed(characters: str) -> _Form:
    return _replacing({character: f"\\{character}" for character in characters})


def _json(text: str) -> str:
    return json.dumps(text)[1:-1]


def _json_in_utf8(text: str) -> str:
    return json.dumps(text, ensure_ascii=False)[1:-1]


def _url(text: str) -> str:
    return quote(os.fsencode(text), safe="")


def _decimal(separator: str) -> _Form:
    return lambda text: separator.join(map(str, os.fsencode(text)))


def _utf16_escaped(digits: _Form) -> _Form:
    return lambda text: "\\u" + digits(text.encode("utf-16-be", "surrogatepass").hex(" ", 2)).replace(" ", "\\u")


NUMERALS: Mapping[str, _Form] = {
    "hex": lambda text: os.fsencode(text).hex(),
    "HEX": lambda text: os.fsencode(text).hex().upper(),
    "hex.spaced": lambda text: os.fsencode(text).hex(" "),  # `hexdump -C`
    "HEX.spaced": lambda text: os.fsencode(text).hex(" ").upper(),
    "hex.pairs.0": lambda text: os.fsencode(text).hex(" ", -2),  # `xxd` and `tcpdump -X`
    "hex.pairs.1": lambda text: (b"\0" + os.fsencode(text)).hex(" ", -2)[2:],
    "decimal.go": _decimal(" "),
    "decimal.json": _decimal(","),
    "decimal.rust": _decimal(", "),
}
"""The forms that write each byte as a number."""

WIDTHS: Mapping[str, int] = dict.fromkeys(NUMERALS, 2) | {"utf16": 6, "UTF16": 6}
"""The least number of characters that a form spends on each one of a value, if that is more than one."""

_MARKUP = {"&": "&amp;", "<": "&lt;", ">": "&gt;"}

FORMS: Mapping[str, _Form] = {
    "": str,
    "json": _json,
    "repr": lambda text: repr(text)[1:-1],
    "latin1": lambda text: os.fsencode(text).decode("latin-1"),
    "url": _url,
    "path": lambda text: quote(os.fsencode(text)),
    "form": lambda text: quote_plus(os.fsencode(text)),
    **NUMERALS,
    "base64": lambda text: base64.b64encode(os.fsencode(text)).decode(),
    **{f"base64.{shift}": _base64_inside(shift, b"+/") for shift in range(3)},
    **{f"base64url.{shift}": _base64_inside(shift, b"-_") for shift in range(3)},
    "json.utf8": _json_in_utf8,
    "json.twice": lambda text: _json(_json(text)),
    "json.go": _replacing({"&": "\\u0026", "<": "\\u003c", ">": "\\u003e"}, _json_in_utf8),
    "json.php": _replacing({"/": "\\/"}, _json),
    "utf16": _utf16_escaped(str),
    "UTF16": _utf16_escaped(str.upper),
    "bytes": lambda text: repr(os.fsencode(text))[2:-1],
    "url.js": lambda text: quote(os.fsencode(text), safe="!'()*"),
    "url.lower": lambda text: re.sub("%..", lambda escape: escape[0].lower(), _url(text)),
    "sh": _replacing({"'": "'\\''"}),  # `set -x`
    "sh.python": _replacing({"'": "'\"'\"'"}),  # `shlex.quote`
    "sh.double": _backslashed('"$`\\'),  # `export -p`
    "sh.bare": _backslashed(" !\"$&'()*,;<>?[\\]^`{|}"),  # `printf %q`
    "single": _backslashed("'\\"),
    "slashes": _backslashed("'\"\\"),
    "sql": _replacing({"'": "''"}),
    "csv": _replacing({'"': '""'}),
    "regex": re.escape,
    "xml.text": _replacing(_MARKUP),
    "xml.attribute": _replacing(_MARKUP | {'"': "&quot;"}),
    "xml": _replacing(_MARKUP | {'"': "&quot;", "'": "&apos;"}),
    "html": _replacing(_MARKUP | {'"': "&quot;", "'": "&#x27;"}),
    "html.js": _replacing(_MARKUP | {'"': "&quot;", "'": "&#39;"}),
    "html.go": _replacing(_MARKUP | {'"': "&#34;", "'": "&#39;"}),
    "html.php": _replacing(_MARKUP | {'"': "&quot;", "'": "&#039;"}),
}
