"""Progress of `splitbrain shrink`."""

from __future__ import annotations

from splitbrain.harness.batch._shrink import TryLimit
from splitbrain.harness.batch._shrink.scripting import listed_faults
from splitbrain.harness.cli.ticker import Ticker
from splitbrain.harness.running.planning.plan import Plan


class ShrinkProgress(Ticker):
    """A context manager that shows the current shrinking attempt."""

    def __init__(self, limits: TryLimit) -> None:
        super().__init__()
        self._limits = limits
        self._plan: Plan | None = None

    def tell(self, plan: Plan) -> None:
        self._plan = plan

    def line(self) -> str:
        if self._plan is None:
            return "shrinking: starting"
        plan = self._plan
        faults = "all" if (ids := listed_faults(plan)) is None else len(ids)
        return (
            f"shrinking: try {self._limits.made} of at most {self._limits.tries}: {plan.time:g} s of load, "
            f"faults: {faults}, nodes: {plan.nodes}, clients: {plan.concurrency}"
        )
