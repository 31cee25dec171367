# mypy: disallow-any-explicit
"""Reduces the result of a run to its line in the campaign's record."""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import islice
from pathlib import Path

from splitbrain.harness.batch._known_failures.identity import OUTAGES, fingerprint, is_general_outage
from splitbrain.harness.batch._known_failures.run_results import Judged, JudgedRun, Violation
from splitbrain.harness.batch._workers.worker_processes import Done
from splitbrain.harness.batch.campaign._recording.entries import CHARS_MAX
from splitbrain.harness.batch.campaign._recording.record import ITEMS_MAX
from splitbrain.harness.batch.campaign._recording.run import Failure, Run
from splitbrain.harness.batch.campaign._results.log_notes import logged_errors
from splitbrain.harness.contracts._load.learning import tell_once
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.running._launch.run import Outcome
from splitbrain.harness.running._launch.warnings import warn_once
from splitbrain.harness.running.planning import command_line
from splitbrain.harness.running.planning.plan import Plan

MESSAGE_CHARS_MAX = 1_000
"""The length limit for a violation's message. Messages can quote very large values. The run's report has more detail.
"""

_ADVICE_CHARS_MAX = 300


def study(outcome: Outcome) -> Mapping[str, str]:
    """Returns the errors that the nodes of a run logged."""
    return logged_errors(outcome.folder.logs, has_faults=bool(outcome.experiment.nemeses))


def summary(seed: int, plan: Plan, done: Done, runs_root: Path, name: str = "") -> Run:
    """Returns the record of a finished run. `name` replaces that of the plan's target."""
    name = name or plan.target.name
    found: JudgedRun = done.result or JudgedRun.of_exception(seed, done)
    warn_once(found.warnings)
    for judged in found.judged:
        tell_once(judged.outdated)
    promised = [judged for judged in found.judged if not judged.negated]
    problem = found.problem or _reason(found.judged, Verdict.ERROR)
    outages = [judged for judged in found.judged if judged.is_outage]
    return Run(
        seed=seed,
        target=name,
        workload=plan.workload.name,
        nemeses=tuple(plan.families),
        applied=found.applied,
        nodes=plan.nodes,
        verdict=found.result_for(promised).verdict,
        claims={one.claim: Verdict.worst(j.verdict for j in promised if j.claim == one.claim) for one in promised},
        limits={judged.claim: judged.verdict is Verdict.PASS for judged in found.judged if judged.negated},
        failures=tuple(islice(_failures(name, plan, found.judged), ITEMS_MAX)),
        problem=_shortened(problem) if done.result else problem[-MESSAGE_CHARS_MAX:],  # a traceback's end
        folder=Path(found.folder).relative_to(runs_root).as_posix() if found.folder else "",
        command=command_line.command(plan, found.folder) if found.folder else "",
        ops=found.ops,
        wall_s=round(found.wall_s, 3),
        at_s=round(time.time(), 3),
        excused=tuple(judged.claim for judged in promised if judged.is_excused),
        cpu_s=round(found.cpu_s, 3),
        properties=found.properties,
        logged=found.logged,
        doubt=_shortened(_reason(outages or promised, Verdict.INCONCLUSIVE)),
        is_outage=bool(outages),
        has_own_faults=bool(found.test_faults),
    )


def without_verdicts(run: Run, done: Done) -> Run:
    """Returns the record of a run that no claim covers. Whatever went wrong in it decides nothing, and is a remark."""
    mishaps = [violation.message for violation in done.result.unclaimed] if done.result else []
    remark = next(filter(None, (*mishaps, run.problem, run.doubt if run.is_outage else "")), "")
    nothing = replace(run, verdict=Verdict.INCONCLUSIVE, claims={}, failures=(), problem="", doubt="", is_outage=False)
    return replace(nothing, remark=remark.partition("\n")[0][:MESSAGE_CHARS_MAX])


def _shortened(reason: str) -> str:
    """Omits the middle of a long reason, because its end says what to do."""
    if len(reason) <= MESSAGE_CHARS_MAX:
        return reason
    end = f" … {reason[-_ADVICE_CHARS_MAX:]}"
    return reason[: MESSAGE_CHARS_MAX - len(end)] + end


def _reason(claims: Sequence[Judged], verdict: Verdict) -> str:
    return next((judged.why for judged in claims if judged.verdict is verdict), "")


def _failures(target: str, plan: Plan, claims: Sequence[Judged]) -> Iterator[Failure]:
    """Yields the first violation of each violated claim for each anomaly type, subject and cause.

    If the checker reported no anomaly, the reason for the verdict is used.
    """
    for judged in (claim for claim in claims if claim.verdict is Verdict.FAIL):
        messages: dict[tuple[str, str, str], str] = {}
        for violation in _as_one_outage(judged.sightings) or [Violation(judged.claim, judged.why, ())]:
            for cause in violation.causes or ("",):
                messages.setdefault((violation.anomaly, violation.subject, cause), violation.message)
        for (anomaly, subject, cause), message in messages.items():
            kind = " ".join(filter(None, (anomaly, subject, cause)))
            known = fingerprint(target, judged.claim, kind, plan.workload.name, ())
            yield Failure(judged.claim, anomaly, message[:MESSAGE_CHARS_MAX], known, subject[:CHARS_MAX], cause)


def _as_one_outage(sightings: Sequence[Violation]) -> Sequence[Violation]:
    """Merges the violations of a run in which several kinds of operation stopped working."""
    if not is_general_outage((sighting.anomaly, sighting.causes) for sighting in sightings):
        return sightings
    outage = next(sighting for sighting in sightings if sighting.anomaly in OUTAGES)
    return [replace(outage, causes=()), *(other for other in sightings if other.anomaly not in OUTAGES)]
