# mypy: disallow-any-explicit
"""What all entries of a campaign's record share. The file is untrusted input, so each text is limited in size."""

from __future__ import annotations

from collections.abc import Iterable

FILE = "campaign.jsonl"
CHARS_MAX = 2_000


def safe_text(stored: str) -> str:
    """Limits the length of a text, and replaces lone surrogates, which cannot be printed."""
    return stored.encode("utf-8", "replace").decode()[:CHARS_MAX]


def safe_texts(stored: Iterable[str]) -> tuple[str, ...]:
    return tuple(map(safe_text, stored))
