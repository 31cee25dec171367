"""What the replacement of a primary means for the verdicts and the notes of a run."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from splitbrain.harness.contracts._copies import recorded_comparison
from splitbrain.harness.contracts.claims import Expectation
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.observations import markers
from splitbrain.harness.contracts.optional_attributes import OfTarget
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._pass_rule.members import retired_nodes, retirements
from splitbrain.harness.judging.judge import ClaimVerdict
from splitbrain.harness.running._launch.recorded_run import RecordedRun, Verdicts, withdrawn
from splitbrain.harness.running.execution._faults.promotion import VACANCY

_ABOUT_REPLICAS = ("replicas-agree", "converges")


def notes(history: History) -> list[str]:
    vacancies = (_about_vacancy(marker.value) for marker in markers(history, VACANCY))
    return [*vacancies, *_failed_rejoins(history), *_detached(history)]


def _about_vacancy(details: Mapping[str, str]) -> str:
    vacancy = "no node became the primary by itself after the faults"
    if "problem" in details:
        return f"{vacancy}, and {details['problem']}"
    return f"{vacancy}, so the operator's command promoted {details['promoted_on']}"


def _failed_rejoins(history: History) -> list[str]:
    retired = retired_nodes(history).items()
    return [f"{node} stayed retired, because `rejoin` failed: {problem}" for node, problem in retired if problem]


def _detached(history: History) -> list[str]:
    compared = recorded_comparison(history) or {}
    return [f"{server} is detached: {compared['unread'][server]}" for server in compared.get("detached", ())]


def without_unpromised(claims: Sequence[ClaimVerdict], run: RecordedRun) -> Verdicts:
    """Turns a protocol's claims about replicas into notes, if a former primary has kept them from holding.

    If the run has no other claim, it proves nothing.
    """
    experiment = run.experiment
    if experiment.plan.expect or OfTarget(experiment.target).standbys_follow:
        return Verdicts(claims)
    about_replicas = (claim for claim in claims if Expectation.parse(claim.expect).name in _ABOUT_REPLICAS)
    reasons = {claim.id: reason for claim in about_replicas if (reason := _waiver(claim, run.history))}
    if reasons and reasons.keys() >= {claim.id for claim in experiment.claims} | {claim.id for claim in claims}:
        return Verdicts([withdrawn(claim, reasons[claim.id]) for claim in claims])
    return Verdicts([claim for claim in claims if claim.id not in reasons], list(reasons.values()))


def _waiver(claim: ClaimVerdict, history: History) -> str:
    """Returns why a claim about replicas is not made, or "" if it is.

    A promotion by hand may leave a single copy, or standbys that still wait for the old primary. That depends on the
    operator's command, and not on the product. A failover manager may leave a single copy too.
    """
    if retirements(history) and claim.verdict in (Verdict.FAIL, Verdict.INCONCLUSIVE):
        return f"{claim.id} is not claimed after a promotion: {claim.why}"
    compared = recorded_comparison(history) or {}
    is_alone = bool(compared.get("detached")) and len(compared["answered"]) == 1 and not compared["unanswered"]
    if is_alone and claim.verdict is Verdict.INCONCLUSIVE:
        return f"{claim.id} is not claimed, because only the copy of {compared['answered'][0]} is still served"
    return ""
