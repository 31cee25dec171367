"""The progress line of `splitbrain gate`."""

from __future__ import annotations

import math
import time
from collections import Counter
from collections.abc import Sequence

from splitbrain.harness.batch._gate.case_status import CaseStatus
from splitbrain.harness.batch._gate.progress import run_count, share_done
from splitbrain.harness.batch._gate.runs import Purpose
from splitbrain.harness.batch._reducing import automatic
from splitbrain.harness.batch._workers import cpu_time
from splitbrain.harness.cli._plain_words import workload_in_words
from splitbrain.harness.cli._progress import share_and_time_left
from splitbrain.harness.cli._reducing import Reducing
from splitbrain.harness.cli.ticker import Ticker
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.running.planning.plan import Plan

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
        for example in examples if automatic.budget_cpu_s() else ():
            if example.sighting.finding:
                self.reducing.announce(example.sighting.finding)
        count = Counter(standing.verdict for standing in standings if not standing.wants)
        settled = ", ".join(f"{count[verdict]} {verdict.value}" for verdict in reversed(Verdict) if count[verdict])
        runs = run_count(standings)
        running = ", ".join(dict.fromkeys(map(_label, plans)))
        if retries := _retries(standings):
            running = f"confirming the fix of an earlier failure, {retries} to go · {running}"
        self._share = max(share_done(standings), cpu_time.total_s() / self._cpu_budget_s if self._cpu_budget_s else 1)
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
