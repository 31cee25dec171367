"""Prints the story of a failed run. It follows the verdict, because only the replay records the exchanges."""

from __future__ import annotations

from splitbrain.harness.cli.output import echo, saving
from splitbrain.harness.contracts.foreign_text import printable
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.running.results.outcome import Outcome


def show_story(outcome: Outcome) -> None:
    """Prints the story, if there is one. The output still ends with the path of the report."""
    if outcome.verdict is not Verdict.FAIL:
        return
    with saving():
        from splitbrain.harness.running._timeline.story.telling import first_story  # slow to import

        if lines := first_story(outcome.folder, outcome.history, outcome.claims):
            for line in (*lines, printable(str(outcome.folder.report))):
                echo(f"  {line}")
