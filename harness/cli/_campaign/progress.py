"""The progress line of a campaign."""

from __future__ import annotations

import math
import time
from collections import Counter
from collections.abc import Sequence

from splitbrain.harness.batch.campaign._recording.record import Run
from splitbrain.harness.batch.campaign._results.findings import findings
from splitbrain.harness.cli.ticker import Ticker
from splitbrain.harness.contracts.units import format_duration
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.running.planning.plan import Plan


class CampaignProgress(Ticker):
    """A context manager that shows a campaign's run counts, distinct failures and current runs."""

    def __init__(self, name: str, runs_max: float, budget_s: float) -> None:
        super().__init__()
        self._name = name
        self._of_runs = "" if math.isinf(runs_max) else f" of {runs_max:g}"
        self._of_time = "" if math.isinf(budget_s) else f" of {format_duration(budget_s)}"
        self._began = time.monotonic()
        self._status = "starting"

    def watch(self, ended: Sequence[Run], plans: Sequence[Plan]) -> None:
        searched = [run for run in ended if not run.is_measuring]
        count = Counter(run.verdict for run in searched)
        verdicts = ", ".join(f"{count[verdict]} {verdict.value}" for verdict in reversed(Verdict) if count[verdict])
        distinct = len(findings(ended))
        failures = "" if not distinct else f" · {distinct} distinct failure" + ("s" if distinct > 1 else "")
        running = ", ".join(dict.fromkeys(f"{plan.target.name} {plan.workload.name}" for plan in plans))
        self._status = f"{len(searched)}{self._of_runs} runs{verdicts and ': '}{verdicts}{failures} · {running}"

    def line(self) -> str:
        elapsed_s = time.monotonic() - self._began
        return f"campaign {self._name}: {elapsed_s:.0f} s{self._of_time} · {self._status}"
