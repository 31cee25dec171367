# mypy: disallow-any-explicit
"""The progress line of `splitbrain gate`."""

import math
import time
from collections import Counter
from collections.abc import Sequence
from statistics import fmean

from splitbrain.harness.basics import process
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.failures import findings
from splitbrain.harness.failures.terminal import Reducing
from splitbrain.harness.gate import case_runs
from splitbrain.harness.gate.case import CaseStatus
from splitbrain.harness.gate.plans import Purpose
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.terminal.progress import Ticker, share_and_time_left
from splitbrain.harness.terminal.run_screen import workload_in_words

_TYPICAL_SHARE, _TYPICAL_RUNS = 0.25, 3
"""The work from which a gate estimates the rest. Its first runs include the first starts."""


class GateProgress(Ticker):
    """A progress line for `splitbrain gate` with the time left, the decided claims and the active runs."""

    def __init__(self, budget_s: float, cpu_budget_s: float = math.inf) -> None:
        super().__init__()
        self._budget_s = budget_s
        self._cpu_budget_s = cpu_budget_s
        self._began = time.monotonic()
        self._share = 0.0
        self._is_typical = False
        self._status = "starting"
        self.reducing = Reducing()

    def watch(self, standings: Sequence[CaseStatus], plans: Sequence[Plan]) -> None:
        examples = (example for standing in standings for example in standing.acceptance.new.values())
        for example in examples if findings.budget_cpu_s() else ():
            if example.sighting.finding:
                self.reducing.announce(example.sighting.finding)
        count = Counter(standing.verdict for standing in standings if not standing.wants)
        settled = ", ".join(f"{count[verdict]} {verdict.value}" for verdict in reversed(Verdict) if count[verdict])
        runs = run_count(standings)
        running = ", ".join(dict.fromkeys(map(_label, plans)))
        if retries := _retries(standings):
            running = f"confirming the fix of an earlier failure, {retries} to go · {running}"
        self._share = max(
            share_done(standings), process.total_cpu_s() / self._cpu_budget_s if self._cpu_budget_s else 1
        )
        self._is_typical = self._share >= _TYPICAL_SHARE and runs >= _TYPICAL_RUNS
        self._status = f"{settled or 'no claim decided yet'} · {runs} {'run' if runs == 1 else 'runs'} done · {running}"

    def line(self) -> str:
        if reducing := self.reducing.line():
            return f"gate: {reducing}"
        elapsed_s = time.monotonic() - self._began
        estimate = share_and_time_left(self._share, elapsed_s, self._budget_s, is_typical=self._is_typical)
        return f"gate: {elapsed_s:.0f} s, {estimate} · {self._status}"


def _retries(standings: Sequence[CaseStatus]) -> int:
    """Counts the variations of earlier failures that have yet to run."""
    rechecks = (recheck for standing in standings if standing.wants for recheck in standing.rechecks)
    return sum(recheck.wants for recheck in rechecks if recheck.purpose is Purpose.VARIATION)


def _label(plan: Plan) -> str:
    return f"{plan.target.name} with {workload_in_words([plan.workload.name])} ({plan.time:g} s of load)"


# Counts the runs of a gate, and estimates how much of its work is done.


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
    return min(by_runs, standing.experiments.effort) if case_runs.is_searching(standing) else by_runs
