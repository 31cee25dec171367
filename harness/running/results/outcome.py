# mypy: disallow-any-explicit
"""The result of a run."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from splitbrain.harness.contracts._documents.finding import Finding
from splitbrain.harness.contracts._documents.run import FaultDocument, RunDocument, RunStats
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._impact.measuring import Measurement
from splitbrain.harness.judging._isolation import Isolation
from splitbrain.harness.judging._pass_rule.tally import RunResult, result_of
from splitbrain.harness.judging.judge import ClaimVerdict
from splitbrain.harness.running._unconnected import Unconnected
from splitbrain.harness.running.planning import command_line
from splitbrain.harness.running.planning._resolving.experiment import Experiment
from splitbrain.harness.running.run_directory import FORMAT, RunFolder


@dataclass(frozen=True, slots=True)
class Outcome:
    """The verdicts, faults and statistics of a run.

    `problem` describes a harness failure, if any. `history` is None if no history was recorded. `notes` are remarks to
    show with the verdict. `isolation` is None unless the clients request an isolation level. `impact` is None
    unless the load has clients, and the history is faithful. `unconnected` is None unless it was observed that no node
    contacted another. `finding` is None until a failed run has been explained.
    """

    experiment: Experiment
    folder: RunFolder
    claims: Sequence[ClaimVerdict]
    faults: Sequence[FaultDocument]
    stats: RunStats
    history: History | None
    problem: str | None = None
    notes: Sequence[str] = ()
    isolation: Isolation | None = None
    impact: Measurement | None = None
    unconnected: Unconnected | None = None
    finding: Finding | None = None

    @property
    def verdict(self) -> Verdict:
        """The worst verdict of all claims, counting a harness failure as an error."""
        return self.result.verdict

    @property
    def result(self) -> RunResult:
        return result_of([claim.result for claim in self.claims], self.problem)

    def to_json(self) -> RunDocument:
        """Returns the object that `run --json` prints and verdict.json contains."""
        plan = self.experiment.plan
        document: RunDocument = {
            "format": FORMAT,
            "verdict": self.verdict.value,
            "exit_code": self.verdict.exit_code,
            "target": plan.target.name,
            "workload": plan.workload.name,
            "cluster": plan.cluster.name,
            "seed": plan.seed,
            "run": str(self.folder.path),
            "claims": [claim.to_json() for claim in self.claims],
            "faults": list(self.faults),
            "stats": {**self.stats},
            "command": command_line.command(plan),
        }
        if self.finding:
            document["finding"] = self.finding
        if self.unconnected:
            document["unconnected"] = self.unconnected.to_json()
        if self.impact:
            document["impact"] = self.impact.to_json()
        if self.isolation:
            document["isolation"] = self.isolation.to_json()
        if self.notes:
            document["notes"] = list(self.notes)
        if self.problem:
            document["problem"] = self.problem
        return document
