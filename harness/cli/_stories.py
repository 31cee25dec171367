"""Prints the story of a failed run. It follows the verdict, because only the replay records the exchanges."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import TYPE_CHECKING

from splitbrain.harness.cli.output import echo, saving
from splitbrain.harness.contracts.foreign_text import printable
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._failures.log_text import is_error

if TYPE_CHECKING:
    from splitbrain.harness.running.results.outcome import Outcome

_QUOTED_MAX = 5
"""With a longer quotation, and a few other claims, the steps of a story would not fit into the first 25 lines."""

_FRAME = re.compile(r"\s*(?:[\^~}]+$|at \S|File \"|/\S+:\d+|Traceback |goroutine \d|Node\.js v|node:internal)")


def show_story(outcome: Outcome) -> None:
    """Prints the story, if there is one. The output still ends with the path of the report."""
    if outcome.verdict is not Verdict.FAIL:
        return
    with saving():
        from splitbrain.harness._explaining.story.telling import first_story  # slow to import

        if lines := first_story(outcome.folder, outcome.history, outcome.claims):
            for line in (*lines, printable(str(outcome.folder.report))):
                echo(f"  {line}")


def abridged(lines: Sequence[str]) -> list[str]:
    """Shortens a quoted log to make room for the story. Errors are kept first, and stack frames last."""
    if len(lines) <= _QUOTED_MAX + 1:
        return list(lines)

    def worth(place: int) -> tuple[bool, bool, int]:
        is_frame = bool(_FRAME.match(lines[place])) or (place > 0 and lines[place - 1].lstrip().startswith('File "'))
        return not is_frame, is_error(lines[place]), place

    kept = sorted(sorted(range(len(lines)), key=worth)[-_QUOTED_MAX:])
    return [*(lines[place] for place in kept), f"({len(lines) - _QUOTED_MAX} more lines in the report)"]
