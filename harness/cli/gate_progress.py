"""The progress line of `splitbrain gate`."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Sequence

from splitbrain.harness.batch._gate.case_status import CaseStatus
from splitbrain.harness.cli.ticker import Ticker
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.running.planning.plan import Plan


class GateProgress(Ticker):
    """A progress line for `splitbrain gate` that counts the decided claims, active runs and remaining runs."""

    def __init__(self, budget_s: float) -> None:
        super().__init__()
        self._budget_s = budget_s
        self._began = time.monotonic()
        self._status = "starting"

    def watch(self, standings: Sequence[CaseStatus], plans: Sequence[Plan]) -> None:
        count = Counter(standing.verdict for standing in standings if not standing.wants)
        settled = ", ".join(f"{count[verdict]} {verdict.value}" for verdict in reversed(Verdict) if count[verdict])
        runs = sum(standing.tally.runs for standing in standings)
        left = sum(max(0, standing.wants) for standing in standings)
        running = ", ".join(dict.fromkeys(map(_label, plans)))
        self._status = f"{settled or 'no claim decided yet'} · {runs} runs done, at least {left} left · {running}"

    def line(self) -> str:
        elapsed_s = time.monotonic() - self._began
        of = "" if self._budget_s == float("inf") else f" of {self._budget_s:g} s"
        return f"gate: {elapsed_s:.0f} s{of} · {self._status}"


def _label(plan: Plan) -> str:
    return f"{plan.target.name} {plan.workload.name} ({plan.time:g} s of load)"
