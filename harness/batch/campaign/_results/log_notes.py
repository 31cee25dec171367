# mypy: disallow-any-explicit
"""Lists the errors that nodes logged only in runs with faults. They are notes, and do not affect the verdict.

A run records a key for each pattern of error line, and an example only the first time that the pattern appears.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from hashlib import sha256
from pathlib import Path

from splitbrain.harness.batch._known_failures import error_lines
from splitbrain.harness.batch.campaign._recording.record import ITEMS_MAX
from splitbrain.harness.batch.campaign._recording.run import Run
from splitbrain.harness.contracts._documents.campaign import LogNote

_PATTERNS_MAX = 64
"""The number of patterns that a run with faults records. A run without faults records as many as fit."""

_CHARS_MAX = 300
_NOTES_MAX = 200


def logged_errors(logs: Path, *, has_faults: bool) -> dict[str, str]:
    """Returns an example of each pattern of error in the logs of a run, by the pattern's key."""
    found = error_lines.of_logs(logs, _PATTERNS_MAX if has_faults else ITEMS_MAX)
    return {
        sha256(pattern.encode()).hexdigest()[:10]: f"{line.source}: {line.text}"[:_CHARS_MAX] if has_faults else ""
        for pattern, line in found.items()
    }


class Examples:
    """The patterns of which a record already has an example."""

    def __init__(self, runs: Iterable[Run]) -> None:
        self._known = {key for run in runs for key, text in run.logged.items() if text}

    def news(self, logged: Mapping[str, str]) -> dict[str, str]:
        """Returns `logged` without the examples that are known."""
        found = {key: "" if key in self._known else text for key, text in logged.items()}
        self._known.update(key for key, text in found.items() if text)
        return found


def log_notes(runs: Sequence[Run]) -> list[LogNote]:
    """Returns the `log_notes` of a campaign's results. Errors that accompany failures come first, then rare ones.

    A target has notes only if it has had a run without faults.
    """
    quiet = [run for run in runs if not run.nemeses and not run.is_broken]
    usual, compared = {(run.target, key) for run in quiet for key in run.logged}, {run.target for run in quiet}
    examples = {key: text for run in runs for key, text in run.logged.items() if text}
    showing: defaultdict[tuple[str, str], list[Run]] = defaultdict(list)
    for run in runs:
        for key in run.logged.keys() & examples.keys() if run.target in compared else ():
            if (run.target, key) not in usual:
                showing[run.target, key].append(run)
    notes = [_note(examples[key], shown) for (_, key), shown in showing.items()]
    return sorted(notes, key=lambda one: (-one["failed"] / one["runs"], one["runs"], one["line"]))[:_NOTES_MAX]


def _note(example: str, runs: Sequence[Run]) -> LogNote:
    return {
        "target": runs[0].target,
        "line": example,
        "runs": len(runs),
        "failed": sum(bool(run.failures) for run in runs),
        "first_seed": runs[0].seed,
        "nemeses": sorted(set(runs[0].applied).intersection(*(run.applied for run in runs))),
    }
