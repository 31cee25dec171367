"""Makes the final reads on the nodes that have no client, because a claim is about every node."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace

from splitbrain.harness.contracts._data_effects import READ
from splitbrain.harness.contracts.faults import phases
from splitbrain.harness.contracts.generators import Generator, clients
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._pass_rule import extra_reads
from splitbrain.harness.judging._pass_rule.attempts import TXN
from splitbrain.harness.judging.answers import client_answers
from splitbrain.harness.running.execution._settling import patience_s
from splitbrain.harness.running.execution.journal import Journal
from splitbrain.harness.running.planning._resolving.experiment import Experiment

_PAUSE_S = 1.0
"""The first pause before the reads are repeated. Each pause is twice as long as the one before."""

_Perform = Callable[[Generator, Sequence[str], int, Callable[[Operation], None]], Awaitable[None]]


class UnreadNodes:
    """The nodes that the final reads have missed. `perform` executes operations outside the history."""

    def __init__(self, experiment: Experiment, journal: Journal, perform: _Perform) -> None:
        expectations = ((claim, claim.expect) for claim in experiment.claims)
        claims = [claim for claim, expect in expectations if expect.name == "converges" and not expect.negated]
        self._experiment = replace(experiment, claims=claims)
        self._journal = journal
        self._perform = perform
        self._invoked_ns: dict[str | None, int] = {}
        unread = experiment.system.serving[experiment.plan.concurrency :]
        self.nodes = unread if unread and (claims or self._has_comparable_reads()) else []

    def _has_comparable_reads(self) -> bool:
        """Returns whether the final operations change nothing, and should have the same results on every node."""
        if not self._experiment.load.has_clients:
            return False
        history = History(self._journal.recorder.history())
        answers = client_answers(history)
        rows = answers.between(phases(history)["final"].time, None)
        if {answers.effect[row] for row in rows} != {READ}:
            return False
        are_transactions = all(answers.fs[answers.f[row]] == TXN for row in rows)
        return are_transactions or "converges" in self._experiment.workload.expectations

    async def read(self) -> None:
        """Reads the nodes until they agree with the others, or until the system has had its time to recover."""
        pause_s = _PAUSE_S
        while True:
            await self._perform(clients(self._experiment.workload.final()), self.nodes, len(self.nodes), self._record)
            history = History(self._journal.recorder.history())
            left_s = patience_s(self._experiment) - (self._journal.now() - phases(history)["settle"].time) / 1e9
            if left_s < _PAUSE_S or self._agree(history):
                return
            await asyncio.sleep(min(pause_s, left_s))
            pause_s *= 2

    def _agree(self, history: History) -> bool:
        if extra_reads.objection(history):
            return False
        return all(claim.verdict is not Verdict.FAIL for claim in self._experiment.judge(history, is_running=True))

    def _record(self, event: Operation) -> None:
        if event.type is Type.INVOKE:
            self._invoked_ns[event.node] = event.time
        else:
            value = extra_reads.marker_value(self._invoked_ns[event.node], event)
            self._journal.mark(extra_reads.MARKER, value, event.node)
