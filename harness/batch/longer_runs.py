"""Replaces a run by a longer one if its evidence is too thin for its verdict.

- A write that the final reads lack may only be late, so the run is replayed with a long wait.
- A system may recover only when it is idle, so a run whose load ended during a fault is replayed with more load.
- An error after the faults may be too rare for one run to see again, so a search adds up the samples of its runs.

In each case, an ordinary run gives the verdict. It can be replayed, reduced and verified like any other.
"""

import logging
import math
import os
import shutil
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from splitbrain.harness.basics.errors import UsageError, explaining
from splitbrain.harness.basics.units import duration_s
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.explaining.runs import execute
from splitbrain.harness.history.faults import phase_marks
from splitbrain.harness.impact.measuring import has_waited
from splitbrain.harness.plans.claims import IDEAL
from splitbrain.harness.plans.experiment import Experiment, patience_s, resolve, stated_bound_s
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.recovery.probes import lacks_busy_recovery
from splitbrain.harness.recovery.settling import awaited_claims, time_to_settle_s
from splitbrain.harness.running.lifecycle import Progress
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.running.run import side_run
from splitbrain.harness.running.withdrawals import RecordedRun
from splitbrain.harness.verdicts import recovery
from splitbrain.harness.verdicts.comparison import RecordedLoad, Sample
from splitbrain.harness.verdicts.judge import is_cut_off

_log = logging.getLogger("splitbrain")


def execute_with_enough_time(experiment: Experiment, runs_root: Path, progress: Progress | None = None) -> Outcome:
    """Executes a plan from the user, like `execute` without its replay."""
    outcome = execute(experiment, runs_root, progress, with_replay=False)
    while longer := _replacement(outcome):
        shutil.rmtree(outcome.folder.path, ignore_errors=True)  # its report would contradict the result
        outcome = execute(resolve(longer), runs_root, progress, with_replay=False)
    return outcome


def _replacement(outcome: Outcome) -> Plan | None:
    """Each applies only once, because a plan with enough time has a deadline, and a busy one lacks no evidence."""
    with_enough_time = None if has_deadline(outcome.experiment.plan) else plan_with_enough_time(outcome)
    return with_enough_time or busy_plan(outcome)


# Late writes.

LONG_WAIT_S = 75 * 60.0
"""An hour is a common time after which a queue takes a job back from a silent worker."""

LONG_WAIT_CPU_S = 40.0
"""An idle queue on PostgreSQL needs about 30 CPU seconds for the whole wait. A busier system gets less far."""

_BUDGET_VARIABLE = "SPLITBRAIN_WAIT_BUDGET"

_DELAYS_ALLOWED = 2
"""A later run may use the same plan with another seed, and then meet a longer delay."""


def has_deadline(plan: Plan) -> bool:
    """Returns whether a plan from the user says how long a system may take to settle."""
    return bool(plan.recovery) or plan.patience is not None


def plan_with_enough_time(outcome: Outcome) -> Plan | None:
    """Replays a failed simulation with a long wait, if its writes may only be late. If so, returns a plan that passes.

    Call it only if the user has set no deadline. An ideal is not worth the replay, because it decides no verdict.
    """
    failed = {claim.id for claim in outcome.claims if claim.verdict is Verdict.FAIL and not claim.id.startswith(IDEAL)}
    if not (failed and (budget_s := _budget_cpu_s()) and _may_be_late(outcome)):
        return None
    plan = outcome.experiment.plan
    longer = with_wait(plan, LONG_WAIT_S).with_quotas({"cpu": budget_s + outcome.stats.get("wall_s", 0)})
    with explaining("the replay with a long wait failed", _log.debug), side_run(longer) as replay:
        if replay.history and failed <= {claim.id for claim in replay.claims if claim.verdict is Verdict.PASS}:
            return with_wait(plan, math.ceil(_DELAYS_ALLOWED * time_to_settle_s(replay.history)))
    return None


def _budget_cpu_s() -> float:
    try:
        return duration_s(os.environ.get(_BUDGET_VARIABLE) or LONG_WAIT_CPU_S)
    except UsageError as problem:  # it must not hide a verdict
        _log.warning("warning: %s is ignored: %s", _BUDGET_VARIABLE, problem)
        return LONG_WAIT_CPU_S


def _may_be_late(outcome: Outcome) -> bool:
    """Only the final reads may have failed. A target that states its recovery time has had ten times that."""
    experiment, history = outcome.experiment, outcome.history
    if not history or experiment.plan.cluster.name != "sim" or experiment.target.recovery_s:
        return False
    failed = [claim for claim in outcome.claims if claim.verdict is Verdict.FAIL and not claim.id.startswith(IDEAL)]
    awaited = {claim.id for claim in awaited_claims(experiment) if not stated_bound_s(claim.expect)}
    if not (awaited.issuperset(claim.id for claim in failed) and has_waited(history, patience_s(experiment))):
        return False
    return not RecordedRun.of(outcome).proven_before(phase_marks(history)["final"].time, failed)


def with_wait(plan: Plan, wait_s: float) -> Plan:
    """Raises the settings that bound the wait. A plan that has neither gets a `patience`, which claims nothing."""
    stated = [name for name in ("patience", "recovery") if getattr(plan, name)]
    return plan.model_copy(update=dict.fromkeys(stated or ["patience"], wait_s))


# Recoveries without load.


def busy_plan(outcome: Outcome) -> Plan | None:
    """Replays a simulation that has not shown a recovery under load. Returns the plan of that replay if it objects.

    One run cannot answer both questions, because the writes after the last heal would hide what the fault has lost.
    """
    experiment, history = outcome.experiment, outcome.history
    if not history or experiment.plan.cluster.name != "sim" or _objects(outcome):
        return None
    if all(claim.expect.negated for claim in experiment.claims) or not lacks_busy_recovery(experiment, history):
        return None
    busy = experiment.plan.model_copy(update={"recovery_check": "busy"})
    with side_run(busy) as replay:
        return busy if _objects(replay) else None


def _objects(outcome: Outcome) -> bool:
    """More load may hide a known limit, and an ideal decides no verdict."""
    if outcome.problem or outcome.history is None or is_cut_off(outcome.history):
        return True
    limits = {claim.id for claim in outcome.experiment.claims if claim.expect.negated}
    claims = (claim for claim in outcome.claims if claim.id not in limits and not claim.id.startswith(IDEAL))
    return any(claim.verdict is Verdict.FAIL or claim.is_outage for claim in claims)


# Rare errors.


@dataclass(frozen=True, slots=True)
class Sampled:
    """What a passing run has shown of its load: after its `families` of faults, or all along if it had none."""

    families: Sequence[str]
    sample: Sample
    is_long: bool

    @classmethod
    def of(cls, outcome: Outcome) -> Sampled | None:
        experiment, history = outcome.experiment, outcome.history
        if not (history and outcome.verdict is Verdict.PASS and experiment.load.has_clients):
            return None
        if families := sorted({fault.family for fault in recovery.injected_faults(history)}):
            sample = Sample(*recovery.recorded_recovery(history).sample)
        else:
            load = RecordedLoad(history, experiment.workload)
            sample = load.sample_of(load.before)
        return cls(families, sample, experiment.plan.recovery_check == "long")


@dataclass(frozen=True, slots=True)
class Pooled:
    """The samples of a search on one target: the `usual` one without faults, and that `after` each family of faults.

    A family is `cleared` once a long check has passed with it, so that errors which end cost only one such run.
    """

    usual: Sample = field(default_factory=Sample)
    after: Mapping[str, Sample] = field(default_factory=dict)
    cleared: frozenset[str] = frozenset()

    def plus(self, run: Sampled | None) -> Pooled:
        if run is None:
            return self
        if not run.families:
            return replace(self, usual=self.usual.plus(run.sample))
        if run.is_long:
            return replace(self, cleared=self.cleared.union(run.families))
        added = {family: self.after.get(family, Sample()).plus(run.sample) for family in run.families}
        return replace(self, after={**self.after, **added})

    def planned(self, plan: Plan) -> Plan:
        """If requests fail without faults too, every run would otherwise go on for its first few errors."""
        is_flaky = self.usual.seems_worse_than(Sample(self.usual.requests))
        return plan.model_copy(update={"recovery_check": "brief"}) if is_flaky else plan

    def longer_plan(self, outcome: Outcome) -> Plan | None:
        """Returns the plan with a long check, if a passing run has added to what seems to follow its faults."""
        run = Sampled.of(outcome)
        if run is None or run.is_long or not (run.sample.failed or run.sample.slow):
            return None
        after = self.plus(run).after
        if not any(after[family].seems_worse_than(self.usual) for family in set(run.families) - self.cleared):
            return None
        return outcome.experiment.plan.model_copy(update={"recovery_check": "long"})
