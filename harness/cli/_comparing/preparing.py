# mypy: disallow-any-explicit
"""Turns the arguments of `splitbrain compare` into the experiments of its contenders."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from splitbrain.harness.batch._comparing import comparison, conditions, contenders, isolation
from splitbrain.harness.batch._comparing import plans as own_plans
from splitbrain.harness.batch._workers import parallel
from splitbrain.harness.cli._comparing.runs import Runner
from splitbrain.harness.cli._options import plan_from_options
from splitbrain.harness.cli._preparing import prepared_plan, probed_plan
from splitbrain.harness.cli.output import echo
from splitbrain.harness.running import advice
from splitbrain.harness.running.execution._starting.admission import admit
from splitbrain.harness.running.planning._nemeses.unused_options import refuse_unused_options
from splitbrain.harness.running.planning._resolving.experiment import Experiment, resolve
from splitbrain.harness.running.planning._suitability.refusal import require_suitable
from splitbrain.harness.running.planning.plan import Plan

_FAULTS = ("nemesis", "nemeses", "script")
"""The option and the fields with which a user chooses the faults, or asks for none."""


@dataclass(frozen=True, slots=True)
class Request:
    """The arguments of a comparison. `given` holds the command's plan options, and `seeds` is None by default."""

    chosen: Sequence[contenders.Contender]
    plan_file: Path | None
    given: dict[str, object]
    runs_root: Path
    seeds: int | None
    jobs: int | None
    budgets_s: tuple[float, float]
    as_json: bool
    markdown_file: Path | None
    csv_file: Path | None

    @property
    def stated(self) -> set[str]:
        """The fields and options that the user has set."""
        options = (name for name, value in self.given.items() if value is not None)
        return {*plan_from_options._planned(self.plan_file), *options}

    @property
    def has_default_faults(self) -> bool:
        return self.stated.isdisjoint(_FAULTS)

    def runner(self, plans: Mapping[str, Plan]) -> Runner:
        return Runner(plans, self.runs_root, self.jobs or parallel.processors(), *self.budgets_s)


def written_plans(request: Request, *, is_mixed: bool = False) -> dict[str, Plan]:
    """Returns the checked plan of each contender by its label. With `is_mixed`, each keeps its default workload."""
    chosen, plan_file, given, runs_root = request.chosen, request.plan_file, request.given, request.runs_root
    targets = [contender.target() for contender in chosen]
    plans = [plan_from_options._plan(target, plan_file, given) for target in targets]
    planned = plan_from_options._planned(plan_file)
    plan_from_options._note_replaced(targets, plan_file, given)
    if planned.get("arrivals", "fixed") != "fixed":
        echo(f"note: a comparison uses fixed arrivals, not the `arrivals` of {plan_file}", err=True)
    has_workload = given["workload"] is not None or "workload" in planned
    for place, contender in enumerate(chosen):
        with contender.located():
            conditions.check_target(plans[place])
            plans[place] = probed_plan(plans[place], runs_root, has_named_workload=has_workload)
    if is_mixed and not has_workload:
        plans = [conditions.with_default_workload(plan) for plan in plans]
    elif not has_workload:
        plans = conditions.with_one_workload(plans)
        if len({plan.workload.name for plan in plans}) > 1:
            echo("note: the targets have no default workload in common, so each runs its own", err=True)
    written = {}
    labels = contenders.labels(chosen, [plan.target for plan in plans])
    for label, contender, plan in zip(labels, chosen, plans, strict=True):
        with contender.located():
            seeded = prepared_plan(plan, runs_root).model_copy(update={"seed": plans[0].seed})
            written[label] = conditions.for_measuring(seeded)
            experiment = resolve(comparison.judged_on_something(written[label]))
            require_suitable(experiment, plan_file)
            refuse_unused_options(experiment, plan_file)
            admit(experiment)
    return written


def experiments_of(
    written: Mapping[str, Plan], stated: Collection[str], *, has_default_faults: bool
) -> dict[str, Experiment]:
    """Completes the plans. `stated` names the fields and options that the user has set."""
    plans = list(map(conditions.with_plain_statements, written.values()))
    if has_default_faults:
        plans = own_plans.by_default(plans, stated)
    plans = isolation.with_contention(list(written.values()), plans, stated)
    experiments = [resolve(comparison.judged_on_something(plan)) for plan in plans]
    if "concurrency" not in stated:
        experiments = [resolve(plan) for plan in conditions.with_spare_clients(experiments)]
    uncut: dict[str, list[str]] = {}
    for label, experiment in zip(written, experiments, strict=True):
        if has_default_faults and not experiment.plan.script:
            reason = own_plans.obstacle(experiment) or f"the load is shorter than {own_plans.TIME_S_MIN:g} s"
            uncut.setdefault(reason, []).append(label)
    if uncut and all(len(plan.node_names) == 1 for plan in plans):
        echo("note: single servers get no faults by default: choose some, as with --nemesis power", err=True)
    else:
        for reason, labels in uncut.items():
            echo(f"note: no partitions for {', '.join(labels)}: {reason}", err=True)
    if note := advice.before_run(experiments[0]):
        echo(f"note: {note}", err=True)
    return dict(zip(written, experiments, strict=True))
