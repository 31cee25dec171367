"""Keeps the run to which each cell of a campaign's tables leads, although that run may violate no claim."""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from splitbrain.harness.batch._judged_runs.judged_run import Keep
from splitbrain.harness.batch._known_failures.run_results import Judged
from splitbrain.harness.batch.campaign._isolation import system_of
from splitbrain.harness.batch.campaign._recording.run import Run
from splitbrain.harness.batch.campaign._situations.observation import Observation
from splitbrain.harness.batch.campaign._situations.table import weight_of_loss, weight_of_refusals
from splitbrain.harness.judging._isolation import LOST_WRITE, Reading

if TYPE_CHECKING:
    from splitbrain.harness.running._launch.run import Outcome

Facts = Mapping[tuple[str, ...], float]
"""What runs have shown about the row of a target, each with its greatest size. A fact without a size has 0."""


def _of_level(target: str, reading: Reading | None, *, has_faults: bool) -> Facts:
    if reading is None:
        return {}
    shown: list[tuple[str, ...]] = [(anomaly,) for anomaly in reading.anomalies]
    shown += [("phenomenon", name, seen) for name, seen in reading.phenomena.items() if seen != "no"]
    column = "with faults" if has_faults else "without faults"
    if reading.lost_writes:
        shown.append((LOST_WRITE,))
    if reading.refuted:
        shown.append((column, f"refutes {reading.refuted}"))
    if reading.is_tested:
        shown.append((column, "tested"))
    return {(target, reading.requested, *fact): 0 for fact in shown}


def _of_situation(target: str, workload: str, observed: Observation) -> Facts:
    impact, situation, is_controlled = observed.impact, observed.situation, observed.is_controlled
    if impact is None or not situation:
        return {}
    loss = None if impact.lost_writes is None else weight_of_loss(impact)
    sizes = {
        "failovers": impact.failovers,
        "outage": impact.outage_s if is_controlled else None,
        "refusals": weight_of_refusals(impact) if is_controlled and impact.refused_clients is not None else None,
        "lost writes": loss,
        "lost writes under one fault": loss if is_controlled else None,
        "rival primaries": len(impact.rival_primaries) or None,
        "replicas differ": None if impact.replicas_agree is None else not impact.replicas_agree,
        **{f"{model} in {workload}": not is_kept for model, is_kept in impact.models.items() if is_kept is not None},
    }
    return {(target, situation, column): size for column, size in sizes.items() if size is not None}


@dataclass(frozen=True, slots=True)
class KeepProofs:
    """A policy that also keeps each run which shows a fact that is not `proven` yet, or shows it in a greater size.

    `has_situations` tells whether the run's target has such a table.
    """

    policy: Keep
    proven: Facts
    has_situations: bool

    def wants(self, outcome: Outcome, judged: Sequence[Judged]) -> bool:
        if self.policy.wants(outcome, judged):
            return True
        if self.policy is Keep.NONE:
            return False
        return any(size > self.proven.get(fact, -1) for fact, size in self._facts(outcome).items())

    def _facts(self, outcome: Outcome) -> Facts:
        plan = outcome.experiment.plan
        target, reading = plan.target.name, outcome.isolation.reading if outcome.isolation else None
        facts = _of_level(target, reading, has_faults=bool(plan.families))
        observed = Observation.of(outcome) if self.has_situations else Observation()
        return {**facts, **_of_situation(target, plan.workload.name, observed)}


def proven_by(runs: Iterable[Run], runs_root: Path, earlier: Facts | None = None) -> Facts:
    """Returns the facts that the runs show which are still saved, together with the `earlier` ones."""
    proven = dict(earlier or {})
    for run in runs:
        if run.folder and os.path.isdir(runs_root / run.folder):  # noqa: PTH112 - never raises
            of_level = _of_level(system_of(run), run.isolation, has_faults=bool(run.nemeses))
            observed = Observation(run.impact, run.situation, run.is_controlled)
            of_row = _of_situation(run.target, run.workload, observed)
            for fact, size in {**of_level, **of_row}.items():
                proven[fact] = max(size, proven.get(fact, size))
    return proven
