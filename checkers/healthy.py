"""Healthy: after the faults are healed, every service becomes healthy again.

`harness.observers.health` checks the nodes. No node has to be healthy after files were corrupted, or
after a fault that the claim does not cover.
"""

from collections.abc import Sequence
from typing import TYPE_CHECKING, Annotated

from splitbrain.checkers.common.collection import ANOMALIES_MAX, count
from splitbrain.checkers.failures.excuses import excused
from splitbrain.checkers.failures.failures import excusing_fault
from splitbrain.checkers.no_crash import FAMILIES
from splitbrain.harness.basics.options import FLAG, Takes, declared
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Anomaly, Budget, Checker, Result
from splitbrain.harness.history.events import HEALTH, HEALTHY, markers
from splitbrain.harness.history.faults import fault_spans
from splitbrain.harness.history.operation import Operation

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History


class Healthy(Checker):
    """Healthy: after the faults are healed, every service passes its health check again, or else keeps running.

    Args:
        faults: the fault families from which the services must recover; all by default.
        allow_stopped: whether to ignore a service that has stopped for good, which `no-crash` judges.
    """

    covered_by_invocations = True

    @declared(HEALTHY)
    def __init__(
        self,
        *,
        faults: Annotated[Sequence[str] | None, Takes(FAMILIES)] = None,
        allow_stopped: Annotated[bool, Takes(FLAG)] = False,
    ) -> None:
        self._faults = faults
        self._allowed = ("healthy", "stopped") if allow_stopped else ("healthy",)

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks the health of the nodes at the end of the run. `stats["nodes"]` has the state of each node."""
        checked = list(markers(history, HEALTH))
        states = {str(op.node): op.value.get("state") for op in checked}
        stats = {"nodes": states}
        if not checked:
            return Result(Verdict.INCONCLUSIVE, HEALTHY, (), stats, "the health of no service was checked")
        healthy = f"{list(states.values()).count('healthy')} of {count(len(states), 'service')} healthy at the end"
        if not (sick := [op for op in checked if op.value.get("state") not in self._allowed]):
            return Result(Verdict.PASS, HEALTHY, (), stats, healthy)
        if fault := excusing_fault(fault_spans(history), self._faults):
            verdict, why = excused(f"{healthy}, which is allowed after {fault.id}", fault_spans(history), self._faults)
            return Result(verdict, HEALTHY, (), stats, why)
        return Result(Verdict.FAIL, HEALTHY, list(map(_anomaly, sick[:ANOMALIES_MAX])), stats, healthy)


def _anomaly(op: Operation) -> Anomaly:
    details = {"node": op.node, "time_s": op.time / 1e9}
    if op.value.get("state") == "stopped":
        return Anomaly("unhealthy", f"{op.node} is not running", (op.index,), None, details)
    message = (
        f"{op.node} did not become healthy again within {op.value.get('waited_s', 0):.0f} s: {op.value.get('text')}"
    )
    return Anomaly("unhealthy", message, (op.index,), None, details | {"log": op.value.get("log", [])})
