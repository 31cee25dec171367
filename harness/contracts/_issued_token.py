"""The token that a setup step of the current run has issued.

The other secrets are known from the plan. This one is known only once the system runs, so the masks look it up here.
A process executes one run at a time.
"""

from __future__ import annotations

NAME = "SETUP_TOKEN"
"""The name of the token's mask."""

_current: dict[str, str] = {}


def remember(token: str) -> None:
    """Replaces the token. An empty one removes it."""
    _current[NAME] = token


def current() -> str:
    return _current.get(NAME, "")
