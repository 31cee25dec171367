"""Executes the run of a scenario in a worker process, and sums it up for the user's pytest session."""

from __future__ import annotations

import json
import logging
from collections.abc import Mapping, Sequence
from contextlib import suppress
from copy import deepcopy
from dataclasses import dataclass, field
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import TYPE_CHECKING, Any

from splitbrain.harness.contracts._documents import reading
from splitbrain.harness.contracts._documents.fields import JsonObject
from splitbrain.harness.contracts._documents.run import FaultDocument
from splitbrain.harness.contracts._documents.run_files import ScenarioResult
from splitbrain.harness.contracts._load.own_faults import of_plan
from splitbrain.harness.contracts.faults import Status
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.running.execution._loads.scenario.protocol import RESULT_FILE, STACK_FILE, Ending

if TYPE_CHECKING:
    from splitbrain.harness.contracts._documents.finding import Finding
    from splitbrain.harness.judging.judge import ClaimVerdict


@dataclass(frozen=True, slots=True)
class Executed:
    """The result of a scenario's run.

    `ending` is None if the test never reported one. `reports` are pytest's serialized reports. `objections` say why the
    run did not pass, and `folder` is its directory if that was kept. `observed` is for `sameness.differences`.
    If the result `is_expected`, pytest shows no failure, but only the `warnings`.
    """

    verdict: Verdict
    objections: str
    ending: Ending | None = None
    reports: list[JsonObject] = field(default_factory=list)
    folder: Path | None = None
    observed: dict[str, Any] = field(default_factory=dict)
    warnings: list[str] = field(default_factory=list)
    is_expected: bool = False
    is_simulated: bool = False


def execute(fields: Mapping[str, Any], runs_root: Path | None, keeps_all: bool) -> Executed:
    """Executes and judges a run. Without `runs_root`, it is never kept. Raises `UsageError` for an invalid plan."""
    # The user's session imports this module for `Executed`, and needs none of these.
    from splitbrain.harness._explaining import finding_text
    from splitbrain.harness._explaining.runs import explain, with_finding
    from splitbrain.harness.contracts.cluster import SupervisedCluster
    from splitbrain.harness.running._launch.run import launch, record_and_judge
    from splitbrain.harness.running.planning._nemeses.unused_options import refuse_unused_options
    from splitbrain.harness.running.planning._resolving.experiment import resolve
    from splitbrain.harness.running.planning.plan import Plan

    logging.disable(logging.NOTSET)  # a pool silences its workers, but pytest shows their output only with a failure
    experiment = resolve(Plan.build(fields))
    refuse_unused_options(experiment)
    with launch(experiment, runs_root) as run:
        folder = run.folder
        outcome = record_and_judge(run.experiment, run.folder)
        result = _result_in(folder.path)
        is_expected = _is_expected(outcome.verdict, result)
        if runs_root and (keeps_all or not is_expected):
            outcome = explain(run.keep(outcome))
        else:
            outcome = with_finding(outcome)
        lines = [
            f"{claim.id}: {claim.verdict.value}: {_reason(claim, outcome.finding)}"
            for claim in outcome.claims
            if claim.verdict is not Verdict.PASS and not (outcome.problem and claim.verdict is Verdict.INCONCLUSIVE)
        ]
        if result and result["ending"] == "undecided" and outcome.verdict is Verdict.INCONCLUSIVE:
            lines = [f"inconclusive: {result['text']}"]
        if outcome.unconnected and outcome.verdict is not Verdict.PASS:
            lines.insert(0, f"warning: {outcome.unconnected.text}")
        if outcome.finding:
            next_rows = finding_text.next_rows(outcome.finding) if run.is_kept else []
            lines += map(str, (*finding_text.rows(outcome.finding), *next_rows))
        lines += [f"error: {outcome.problem}"] if outcome.problem else []
        lines += [f"note: {note}" for note in outcome.notes]
        lines += filter(None, [result.get("details") if result else None, _last_stack(folder.logs)])
        return Executed(
            outcome.verdict,
            "\n".join(lines),
            ending=Ending(result["ending"]) if result else None,
            reports=result.get("reports", []) if result else [],
            folder=folder.path if run.is_kept else None,
            observed=dict(result.get("observed", {})) if result else {},
            warnings=_idle_faults(outcome.faults) if outcome.verdict is Verdict.PASS else [],
            is_expected=is_expected,
            is_simulated=issubclass(run.experiment.cluster_class, SupervisedCluster),
        )


def _reason(claim: ClaimVerdict, finding: Finding | None) -> str:
    if finding and finding["claim"] == claim.id:
        return finding["headline"]
    return claim.anomalies[0].message if claim.anomalies else claim.why


def execute_with(fields: Mapping[str, Any], variables: Mapping[str, str]) -> Executed:
    """Executes a run whose test gets further variables. Neither the run nor their values are stored."""
    with NamedTemporaryFile("w", encoding="utf-8", prefix="splitbrain-") as file:
        json.dump(variables, file)
        file.flush()
        extended = deepcopy(fields)
        extended["target"]["options"]["scenario"]["env_file"] = file.name
        return execute(extended, None, keeps_all=False)


def _idle_faults(spans: Sequence[FaultDocument]) -> list[str]:
    """Describes the test's own faults that are not known to have had an effect."""
    planned = of_plan(spans)
    idle = (span for span in spans if span["status"] != Status.APPLIED.value and span not in planned)
    return [f"the test passed without its fault {span['id']}: {span['why']}" for span in idle]


def _result_in(folder: Path) -> ScenarioResult | None:
    with suppress(reading.UnreadableDocument):
        return reading.read(ScenarioResult, folder / RESULT_FILE)
    return None


def _is_expected(verdict: Verdict, result: ScenarioResult | None) -> bool:
    """Returns whether pytest will show no failure, so that nobody needs the run's directory."""
    if result is None:
        return False
    reports = result.get("reports", ())
    if any(report["outcome"] == "failed" for report in reports) or verdict is Verdict.ERROR:
        return False
    if result["ending"] == "skipped":
        return verdict is not Verdict.FAIL
    if result["ending"] == "failed":
        return verdict is Verdict.FAIL and any(report["outcome"] == "skipped" for report in reports)
    return verdict is Verdict.PASS


def _last_stack(logs: Path) -> str:
    with suppress(OSError):
        stack = (logs / "clients" / STACK_FILE).read_text(encoding="utf-8", errors="replace")
        return f"The test was last seen here.\n{stack.rstrip()}"
    return ""
