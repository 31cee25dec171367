"""On a terminal, long lines break between words."""

from __future__ import annotations

import io
from random import Random

import pytest
from rich.console import Console

from splitbrain.harness.cli._wrapping import print_row

WORDS = ("n1", "acknowledges", "2,935.382 s", "112 ms", "99 %", "`log`;", "key-value", "✗", "日本語")


def printed(text: str, width: int, *, is_terminal: bool = True, is_copied: bool = False) -> list[str]:
    file = io.StringIO()
    out = Console(file=file, width=width, force_terminal=is_terminal, color_system=None, soft_wrap=True)
    print_row(out, "  [bold]note:[/] ", text, is_copied=is_copied)
    return file.getvalue().splitlines()


@pytest.mark.parametrize("seed", range(20))
def test_a_word_or_a_number_with_its_unit_is_never_broken(seed: int) -> None:
    random = Random(seed)
    words, width = random.choices(WORDS, k=60), random.randint(40, 120)
    first, *others = lines = printed(" ".join(words), width)
    assert first.startswith("  note: ") and others and all(line.startswith(" " * 8) for line in others)
    assert all(len(line) <= width and line.endswith(WORDS) for line in lines)
    assert " ".join(line[8:] for line in lines) == " ".join(words)


def test_a_word_that_is_longer_than_a_line_stays_whole() -> None:
    assert printed(f"see {'x' * 70} now", 50) == ["  note: see", f"        {'x' * 70}", "        now"]


def test_a_log_and_a_command_keep_whole_lines() -> None:
    text = " ".join(["word"] * 40)
    assert printed(text, 50, is_terminal=False) == printed(text, 50, is_copied=True) == [f"  note: {text}"]
