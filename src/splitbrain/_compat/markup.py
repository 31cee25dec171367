"""The terminal markup of earlier releases, which Rich has replaced."""

from __future__ import annotations

from rich import markup
from rich.console import Console

from splitbrain.harness.cli.show import console as console

Lines = Console
lines = console


def escape(text: str) -> str:
    return markup.escape(text)
