"""Counts the runs of a gate, and estimates how much of its work is done."""

from __future__ import annotations

from collections.abc import Sequence
from statistics import fmean

from splitbrain.harness.batch._gate import demand
from splitbrain.harness.batch._gate.case_status import CaseStatus


def run_count(standings: Sequence[CaseStatus]) -> int:
    """Counts a run once, however many cases share it. A status that no scheduler has filled has only its own runs."""
    scheduled = {number for standing in standings for number in standing.executed}
    return len(scheduled) + sum(standing.tried + standing.uncounted for standing in standings if not standing.executed)


def share_done(standings: Sequence[CaseStatus]) -> float:
    """Returns a share from 0 to 1. It assumes that no further claim fails, and extrapolates from the runs so far.

    A case without a finished run is assumed to take as long as the average of the others.
    """
    shares = [_share_of_case(standing) for standing in standings]
    totals_s = [standing.wall_s / share for standing, share in zip(standings, shares, strict=True) if share]
    if not any(totals_s):
        return 0.0
    done_s = sum(standing.wall_s for standing, share in zip(standings, shares, strict=True) if share)
    return done_s / (fmean(totals_s) * len(standings))


def _share_of_case(standing: CaseStatus) -> float:
    if not standing.wants:
        return 1.0
    counted = standing.tried + standing.uncounted
    by_runs = counted / (counted + standing.wants)
    return min(by_runs, standing.experiments.effort) if demand.is_searching(standing) else by_runs
