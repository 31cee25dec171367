"""What a promotion by hand means for the verdicts and the notes of a run."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.observations import markers
from splitbrain.harness.contracts.optional_attributes import OfTarget
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._pass_rule.members import retired_nodes, retirements
from splitbrain.harness.judging.judge import ClaimVerdict
from splitbrain.harness.running.execution._faults.promotion import VACANCY
from splitbrain.harness.running.planning._resolving.experiment import Experiment

_ABOUT_REPLICAS = ("replicas-agree", "converges")


def notes(history: History) -> list[str]:
    return [*(_about_vacancy(marker.value) for marker in markers(history, VACANCY)), *_failed_rejoins(history)]


def _about_vacancy(details: Mapping[str, str]) -> str:
    vacancy = "no node became the primary by itself after the faults"
    if "problem" in details:
        return f"{vacancy}, and {details['problem']}"
    return f"{vacancy}, so the operator's command promoted {details['promoted_on']}"


def _failed_rejoins(history: History) -> list[str]:
    retired = retired_nodes(history).items()
    return [f"{node} stayed retired, because `rejoin` failed: {problem}" for node, problem in retired if problem]


def without_unpromised(
    verdicts: list[ClaimVerdict], experiment: Experiment, history: History
) -> tuple[list[ClaimVerdict], list[str]]:
    """Turns a protocol's claims about replicas into notes, if they did not hold after a promotion.

    A promotion may leave a single copy, or standbys that still wait for the old primary. That depends on the operator's
    command, and not on the product. If the run has no other claim, it proves nothing.
    """
    if OfTarget(experiment.target).standbys_follow or not retirements(history):
        return verdicts, []
    about_replicas = {claim.id for claim in experiment.claims if claim.expect.name in _ABOUT_REPLICAS}
    waived = [verdict for verdict in verdicts if verdict.id in about_replicas and _has_not_held(verdict)]
    notes = [f"{verdict.id} is not claimed after a promotion: {verdict.why}" for verdict in waived]
    if others := [verdict for verdict in verdicts if verdict not in waived]:
        return others, notes
    undecided = zip(waived, notes, strict=True)
    return [replace(verdict, verdict=Verdict.INCONCLUSIVE, anomalies=(), why=note) for verdict, note in undecided], []


def _has_not_held(verdict: ClaimVerdict) -> bool:
    return verdict.verdict in (Verdict.FAIL, Verdict.INCONCLUSIVE)
