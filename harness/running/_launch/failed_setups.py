# mypy: disallow-any-explicit
"""What it means for the verdicts if the setup fails after a crash in the first start.

The same setup has worked on the files of an undisturbed start, so the crash is to blame, and not splitbrain. The load
then meets a system that lacks its setup, and says nothing about any claim.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace

from splitbrain.harness.contracts.faults import nemesis_ops
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._pass_rule.tally import RunResult
from splitbrain.harness.judging.judge import ClaimVerdict
from splitbrain.harness.running._launch.recorded_run import RecordedRun, Verdicts, withdrawn


def doubted(claims: Sequence[ClaimVerdict], run: RecordedRun) -> Verdicts:
    """Makes the claims inconclusive, except those that earlier events refute, such as a node's crash."""
    failed = _failed_setup(run)
    if failed is None:
        return Verdicts(claims)
    proven = run.proven_before(failed.time, claims)
    undecided = (replace(withdrawn(claim, _why(failed)), is_outage=True) for claim in claims)
    return Verdicts([proven.get(claim.id, claim) for claim in undecided])


def outage(claims: Sequence[ClaimVerdict], run: RecordedRun) -> RunResult | None:
    """Counts a failed setup as an outage, so that runs which spare the first start cannot make up for it."""
    failed = _failed_setup(run)
    return RunResult(Verdict.INCONCLUSIVE, _why(failed), is_outage=True) if failed else None


def _failed_setup(run: RecordedRun) -> Operation | None:
    return next((op for op in nemesis_ops(run.history) if op.f.startswith("prepare-") and op.error), None)


def _why(setup: Operation) -> str:
    error = setup.error.get("message", setup.error) if isinstance(setup.error, Mapping) else setup.error
    return f"the system could not be set up after a crash in its first start: {error}"
