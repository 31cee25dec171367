"""Says in a violation how long the run waited for the system to settle."""

from __future__ import annotations

from dataclasses import replace

from splitbrain.harness.contracts.faults import nemesis_ops, phases
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.operation import PHASE, REPLICAS, Type
from splitbrain.harness.judging.judge import ClaimVerdict
from splitbrain.harness.running.execution._settling import awaited
from splitbrain.harness.running.execution._settling.patience import claims_on_replicas
from splitbrain.harness.running.planning._resolving.experiment import Experiment


def with_time_waited(verdicts: list[ClaimVerdict], experiment: Experiment, history: History) -> list[ClaimVerdict]:
    """Returns the verdicts, with the time in each violation that the run tried to wait out."""
    if not any(verdict.anomalies for verdict in verdicts):
        return verdicts
    ends_ns = _ends_of_waits_ns(experiment, history)
    return [
        with_sentence(verdict, _time_waited(ends_ns[verdict.id] - phases(history)["settle"].time))
        if verdict.anomalies and verdict.id in ends_ns
        else verdict
        for verdict in verdicts
    ]


def _ends_of_waits_ns(experiment: Experiment, history: History) -> dict[str, int]:
    """Returns the time of the last observation for each claim that was waited for and states no bound of its own."""
    events = list(nemesis_ops(history))
    rounds_ns = [op.time for op in events if (op.f, op.value, op.type) == (PHASE, "final", Type.INVOKE)]
    comparisons_ns = [op.time for op in events if op.f == REPLICAS]
    ends_ns: dict[str, int] = {}
    if len(rounds_ns) > 1:
        unbounded = (claim for claim in awaited.awaited_claims(experiment) if not awaited.stated_bound_s(claim.expect))
        ends_ns |= {claim.id: rounds_ns[-1] for claim in unbounded}
    if comparisons_ns:
        ends_ns |= {claim.id: comparisons_ns[-1] for claim in claims_on_replicas(experiment)}
    return ends_ns


def _time_waited(waited_ns: int) -> str:
    return f"splitbrain waited {waited_ns / 1e9:.0f} s for the system to settle"


def with_sentence(verdict: ClaimVerdict, sentence: str) -> ClaimVerdict:
    """Extends the first anomaly, and the reason if it quotes that anomaly."""
    first, *others = verdict.anomalies
    message = f"{first.message.removesuffix('.')}; {sentence}"
    why = verdict.why.replace(first.message, message)
    return replace(verdict, why=why, anomalies=[replace(first, message=message), *others])
