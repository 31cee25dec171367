# mypy: disallow-any-explicit
"""Decides which faults a violation is blamed on."""

from __future__ import annotations

from splitbrain.harness._explaining.story.steps import Story
from splitbrain.harness.contracts._documents.cause import Cause
from splitbrain.harness.running.run_directory import RunFolder


def untested_cause(story: Story) -> Cause:
    """Returns what can be said without a replay: the story's suspects stay suspected."""
    return {"standing": "suspected" if story.suspects else "unknown", "faults": list(story.suspects), "trials": []}


def tested_cause(run: RunFolder, story: Story) -> Cause:
    """Returns the cause of the violation that `story` tells."""
    return untested_cause(story)
