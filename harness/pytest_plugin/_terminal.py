# mypy: disallow-any-explicit
"""Fits the plugin's own messages to pytest's terminal."""

from __future__ import annotations

import shutil
import sys

import pytest

_WIDTH = pytest.StashKey[int]()


def measure(config: pytest.Config) -> None:
    """Notes the width of the terminal, if there is one. While a test runs, pytest has redirected the output."""
    if sys.stdout.isatty():
        config.stash[_WIDTH] = shutil.get_terminal_size().columns


def fitted(config: pytest.Config, text: str) -> str:
    """Returns the text with its lines broken between words, or unchanged for a log."""
    if _WIDTH not in config.stash:
        return text
    from splitbrain.harness.contracts._line_breaks import wrapped

    return wrapped(text, config.stash[_WIDTH])
