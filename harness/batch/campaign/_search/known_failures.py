"""Recognizes the plans that would most likely repeat a known failure, so that a campaign can spend few runs on them."""

from __future__ import annotations

from collections import deque
from collections.abc import Collection, Sequence

from splitbrain.harness.batch.campaign._recording.run import Run

_TIMES_MIN = 2
_SHARE_MIN = 0.75
"""A failure is expected if it occurred `_TIMES_MIN` times, and in this share of the recent runs with its faults."""

_RECENT = 200


class KnownFailures:
    """The recent runs of one target in one invocation. Earlier ones do not count, because a bug may have been fixed."""

    def __init__(self) -> None:
        self._runs: dict[str, deque[Run]] = {}
        self._doomed: dict[str, set[frozenset[str]]] = {}

    def add(self, run: Run) -> None:
        runs = self._runs.setdefault(run.workload, deque(maxlen=_RECENT))
        runs.append(run)
        causes = _causes(runs)
        # A combination of faults that has not been tried may hold another failure.
        tried = {frozenset(earlier.nemeses) for earlier in runs}
        self._doomed[run.workload] = {families for families in tried if any(cause <= families for cause in causes)}

    def expects_failure(self, workload: str, families: Collection[str]) -> bool:
        """Returns whether a failure has nearly always occurred with this workload and these faults."""
        return frozenset(families) in self._doomed.get(workload, ())


def _causes(runs: Sequence[Run]) -> list[frozenset[str]]:
    """Returns the sets of fault families under which one failure has nearly always occurred."""
    showing: dict[str, list[Run]] = {}
    for run in runs:
        for fingerprint in {failure.fingerprint for failure in run.failures}:
            showing.setdefault(fingerprint, []).append(run)
    causes = []
    for failed in showing.values():
        needed = frozenset.intersection(*(frozenset(run.nemeses) for run in failed))
        tried = sum(needed.issubset(run.nemeses) for run in runs)
        if len(failed) >= max(_TIMES_MIN, _SHARE_MIN * tried):
            causes.append(needed)
    return causes
