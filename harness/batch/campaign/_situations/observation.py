# mypy: disallow-any-explicit
"""What a finished run contributes to the table. A worker reads it, before the run's directory is removed."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, NamedTuple

from splitbrain.harness.batch.campaign._situations.catalogue import BY_NAME, NO_FAULT, OTHER, situation_of
from splitbrain.harness.batch.campaign._situations.circumstances import TEXT_CHARS_MAX, Circumstances
from splitbrain.harness.contracts._abilities.noise import STALLS
from splitbrain.harness.contracts._documents.run import FaultDocument
from splitbrain.harness.contracts.faults import Status, nemesis_ops, spans
from splitbrain.harness.contracts.faults.description import STARTING
from splitbrain.harness.contracts.observations import markers
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._failures.crashes import RESTART
from splitbrain.harness.judging._failures.start_errors import errors_by_node
from splitbrain.harness.judging._impact.failovers import PRIMARY, waits
from splitbrain.harness.judging._impact.impact import Impact
from splitbrain.harness.judging._models.consistency_models import LADDER, TRANSACTIONAL, implies

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History
    from splitbrain.harness.running.results.outcome import Outcome


class Observation(NamedTuple):
    """The fields of a run's line in the record that have the same names."""

    impact: Impact | None = None
    situation: str = ""
    is_controlled: bool = False
    is_down_at_heal: bool = False
    circumstances: Circumstances = Circumstances()

    @classmethod
    def of(cls, outcome: Outcome) -> Observation:
        applied = [fault for fault in outcome.faults if fault["status"] == Status.APPLIED.value]
        situation = situation_of(outcome.experiment.plan.families, applied)
        if not situation and outcome.impact and outcome.impact.figures.lost_writes:
            situation = OTHER.name  # no fault is known to have taken effect, but the table must not hide the loss
        is_controlled = outcome.experiment.measures_models and _has_only_its_fault(outcome, situation)
        is_down_at_heal = is_controlled and _is_down_at_heal(outcome, applied)
        circumstances = _circumstances(outcome, situation, applied)
        if outcome.history is not None:
            circumstances = circumstances.model_copy(update={"stayed_down": stayed_down(outcome.history)})
        return cls(_impact(outcome), situation, is_controlled, is_down_at_heal, circumstances)


def _circumstances(outcome: Outcome, situation: str, applied: Sequence[FaultDocument]) -> Circumstances:
    families, history = outcome.experiment.plan.families, outcome.history
    if not situation and outcome.faults:
        missed = situation_of(families, outcome.faults)
        return Circumstances(missed=missed, problem=outcome.faults[0]["why"][:TEXT_CHARS_MAX])
    if situation == OTHER.name:
        return Circumstances(combined=tuple(sorted({situation_of(families, [fault]) for fault in applied})))
    if history is None or not applied:
        return Circumstances()
    first_report = next(iter(markers(history, PRIMARY)), None)
    ended = waits(history)
    awaiting = outcome.experiment.planned.awaiting_failovers
    vain = next((wait for wait in ended if wait.fault in awaiting and wait.is_in_vain), None)
    return Circumstances(
        primaries=len(first_report.value.get("primaries", ())) if first_report else 0,
        vain_wait_s=round(vain.seconds, 1) if vain else None,
        is_promoted=any(wait.is_promoted for wait in ended),
        problem=vain.problem[:TEXT_CHARS_MAX] if vain else "",
    )


def stayed_down(history: History) -> str:
    """Names the nodes whose last start after a fault failed, with the first one's reason. Returns "" if none did."""
    healed = {index: fault for fault in spans(history) if fault.has(*STARTING) for index in fault.ops}
    reasons: dict[str, str] = {}
    for op in nemesis_ops(history):
        is_heal = op.index in healed and op.f.startswith("stop-")
        if not (is_heal or op.f == RESTART) or not isinstance(op.value, Mapping):
            continue
        for node, evidence in (op.value.get("nodes") or {}).items():
            if evidence["status"] == Status.APPLIED:
                reasons.pop(node, None)
            elif evidence["status"] == Status.INDETERMINATE and is_heal:
                reasons[node] = evidence.get("why", "")
        reasons |= errors_by_node(op.error, healed[op.index]) if is_heal else {}
    if not reasons:
        return ""
    reason = next(iter(reasons.values())).partition("\n")[0]
    return (f"{', '.join(sorted(reasons))} did not start again" + f": {reason}" * bool(reason))[:TEXT_CHARS_MAX]


def _has_only_its_fault(outcome: Outcome, situation: str) -> bool:
    """Returns whether a run had the situation's fault once, for the usual time. Another time means another outage."""
    plan = outcome.experiment.plan
    if situation in ("", NO_FAULT.name):
        return bool(situation)
    return [entry.lasts for entry in plan.script] == [BY_NAME[situation].lasts_s]


def _is_down_at_heal(outcome: Outcome, applied: Sequence[FaultDocument]) -> bool:
    """Returns whether the longest outage had not ended when the fault did."""
    facts = outcome.impact.facts if outcome.impact else None
    outage = facts.outage if facts else None
    return outage is not None and any(outage.is_unresolved_at(fault["end_ns"]) for fault in applied)


def _impact(outcome: Outcome) -> Impact | None:
    """A run of the search does not measure models. Those that it has refuted anyway must not be shown as kept."""
    if outcome.impact is None:
        return None
    figures = outcome.impact.figures
    if outcome.experiment.plan.cluster.options.get(STALLS):  # its pauses are those of the simulator
        figures = figures.model_copy(update={"outage_s": None, "refused_clients": None})
    if figures.models:
        return figures
    violated = [claim.expect for claim in outcome.claims if claim.verdict is Verdict.FAIL]
    refuted = [rung for rung in LADDER if not rung.needs_losses and any(name in violated for name in rung.checkers)]
    facts = outcome.impact.facts
    if facts and outcome.isolation and outcome.experiment.workload.model in TRANSACTIONAL:  # these are checked already
        ladder = facts.ladder
        refuted += [rung for rung in ladder.rungs if rung.is_isolation and ladder.checked(rung).verdict is Verdict.FAIL]
    names = [rung.name for rung in LADDER if rung in refuted or any(implies(rung, weaker) for weaker in refuted)]
    return figures.model_copy(update={"models": dict.fromkeys(names, False)})
