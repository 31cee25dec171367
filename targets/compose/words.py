"""Splits a command that is written as one string into words, as Compose does. No shell is involved."""

from __future__ import annotations

import re

_PIECE = re.compile(
    r"""(?P<blank>[ \t\r\n]+)
      | '(?P<single>[^']*)'
      | "(?P<double>(?:[^"\\]|\\.)*+)"
      | (?P<plain>\\.|`[^`]*`|\$\([^()]*\)|[^ \t\r\n'"\\`();&|<>])
      | (?P<operator>[;&|<>])""",
    re.VERBOSE | re.DOTALL,
)
_ESCAPE = re.compile(r"\\(.)", re.DOTALL)


def split(command: str) -> list[str]:
    """Returns the words of a command. Raises ValueError for an unbalanced quote or an unquoted parenthesis.

    Compose discards everything from the first unquoted `;`, `&`, `|`, `<` or `>`, and so does this function.
    """
    return _split(command)[0]


def discarded(command: str) -> str:
    """Returns the end of a command that `split` discards. Raises ValueError."""
    return _split(command)[1]


def _split(command: str) -> tuple[list[str], str]:
    words: list[str] = []
    word: str | None = None
    position = 0
    while position < len(command):
        if (piece := _PIECE.match(command, position)) is None:
            raise ValueError(f"cannot split the command into words at {command[position : position + 30]!r}")
        if piece["operator"]:
            if piece["operator"] == ">" and word and word.isdigit():  # the 2 of 2>&1
                word = None
            break
        position = piece.end()
        if piece["blank"]:
            words += [] if word is None else [word]
            word = None
        elif piece["single"] is not None:
            word = (word or "") + piece["single"]
        else:
            word = (word or "") + _ESCAPE.sub(_unescaped, piece["plain"] or piece["double"])
    return words if word is None else [*words, word], command[position:]


def _unescaped(pair: re.Match[str]) -> str:
    return {"n": "\n", "t": "\t"}.get(pair[1], pair[1])
