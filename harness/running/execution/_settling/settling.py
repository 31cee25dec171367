"""The wait of a plan with a `recovery` and no `patience`, as earlier releases stored it. It keeps their histories.

The final reads are rehearsed in the "settle" phase, where they are ordinary operations. The system has settled when a
rehearsal is answered without an error, and would violate no claim if it were final. A checker whose verdict depends on
the final reads says so with the attribute `judges_final_reads`. Without such a claim, one answer is enough.

A system that has lost a write never settles. The rehearsals therefore also end once all replicas show the last
writes and have given the same answers for a while, because no replica is then left that could be slow.
"""

from __future__ import annotations

from dataclasses import dataclass, replace

from splitbrain.harness._core import Recorder
from splitbrain.harness.contracts.generators import Context, Generator, clients, phases, sleep, time_limit, until_ok
from splitbrain.harness.contracts.generators.protocol import Liftable
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.operation import NEMESIS, PHASE, Type
from splitbrain.harness.contracts.optional_attributes import OfChecker
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.running.execution._probes.resuming import Deferred
from splitbrain.harness.running.execution._settling.agreement import Agreement
from splitbrain.harness.running.execution.live_checks import Recorded
from splitbrain.harness.running.planning._resolving.experiment import Experiment
from splitbrain.harness.running.planning._resolving.factories import checker_factory

_PAUSE_S, _PAUSE_S_MAX = 1.0, 16.0
"""The first and the longest pause between rehearsals. Each pause is twice as long as the one before."""


def settling(experiment: Experiment, recorded: Recorded) -> Generator:
    """Returns the generator that follows the plan's `settle` time. It ends `recovery` after the heal at the latest."""
    left_s = max(experiment.plan.recovery - experiment.plan.settle, 0)
    claims = [
        claim
        for claim in experiment.claims
        if not claim.expect.negated and OfChecker(checker_factory(claim.expect.name)).judges_final_reads
    ]
    if not claims:
        return time_limit(left_s, clients(until_ok(experiment.workload.final())))
    rehearsals = _Rehearsals(replace(experiment, claims=claims), recorded, Agreement(experiment))
    return time_limit(left_s, rehearsals.repeated(_PAUSE_S))


@dataclass(frozen=True, slots=True)
class _Rehearsals:
    experiment: Experiment
    recorded: Recorded
    agreement: Agreement

    def repeated(self, pause_s: float) -> Generator:
        def rehearse(_: Context) -> Liftable:
            first_row = len(History(self.recorded.history()))
            return phases(clients(self.experiment.workload.final()), Deferred(lambda _: again(first_row)))

        def again(first_row: int) -> Liftable:
            if self._is_settled(first_row):
                return None
            return phases(sleep(pause_s), self.repeated(min(2 * pause_s, _PAUSE_S_MAX)))

        return Deferred(rehearse)

    def _is_settled(self, first_row: int) -> bool:
        history = History(self.recorded.history())
        events = zip(history.types()[first_row:], history.column("process")[first_row:], strict=True)
        if any(kind in (Type.FAIL, Type.INFO) and process >= 0 for kind, process in events):
            self.agreement.reset()
            return False
        if self.agreement.has_lasted(history, first_row):
            return True
        claims = self.experiment.judge(_as_final(history, first_row), is_running=True)
        return all(claim.verdict is not Verdict.FAIL for claim in claims)


def _as_final(history: History, first_row: int) -> History:
    """Returns a copy of a history in which the final phase begins at `first_row`. Earlier reads are left out."""
    copy, (column, fs) = Recorder(), history.core.codes("f")
    invocations: dict[int, int] = {}
    for row, f in enumerate(memoryview(column)):
        if row == first_row:
            copy.event(history[row].time, NEMESIS, Type.INFO, PHASE, None, "final")
        if row < first_row and fs[f] == "read":
            continue
        op, invoked = history[row], history.invocation(row)
        if op.type is Type.INVOKE:
            invocations[row] = copy.invoke(op.time, op.process or 0, op.f, op.key, op.value, op.node)
        elif invoked is not None:
            copy.complete(invocations.pop(invoked), op.time, op.type, op.value, op.error)
        else:
            copy.event(op.time, op.process or 0, op.type, op.f, op.key, op.value, op.node, op.error)
    return History(copy.history())
