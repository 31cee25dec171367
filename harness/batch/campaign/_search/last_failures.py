# mypy: disallow-any-explicit
"""The plans of earlier failures, with which `splitbrain test` begins.

The search goes on with new seeds. Without these runs, repeating the command could pass an unrepaired system.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

from splitbrain.harness.batch.campaign._recording.record import Record, Run
from splitbrain.harness.batch.campaign._results.findings import findings
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.running.planning._resolving.experiment import resolve
from splitbrain.harness.running.planning.plan import Plan, PluginSpec, load
from splitbrain.harness.running.run_directory import RunFolder

SCHEDULE = "last-failure"
"""What the record calls the schedule of these runs."""


def plans(spaces: Sequence[SearchSpace], record: Record, runs_root: Path) -> Iterator[Plan]:
    """Yields the plan of each failure's latest run, for the target as it is now, until that plan has passed once."""
    latest = {finding.runs[-1].folder: finding.runs[-1] for finding in findings(record.runs)}
    for space in spaces:
        for run in latest.values():
            if run.folder and _is_within(run, space) and not _has_passed_since(run, record):
                with suppress(UsageError, OSError):  # the run was deleted, or its faults name nodes that are gone
                    yield _for_today(load(RunFolder(runs_root / run.folder).plan), space)


def _is_within(run: Run, space: SearchSpace) -> bool:
    """Returns whether the options of this invocation allow the run."""
    named = space.bounds.families
    usable = {family for families in space.regimes.get(run.workload, ()) for family in families}
    has_allowed_faults = named is None or usable.issuperset(run.nemeses)
    has_allowed_size = space.bounds.nodes in (None, run.nodes)
    return run.target == space.target.name and run.workload in space.regimes and has_allowed_faults and has_allowed_size


def _has_passed_since(failed: Run, record: Record) -> bool:
    return any(
        (run.target, run.seed, run.nemeses, run.verdict) == (failed.target, failed.seed, failed.nemeses, Verdict.PASS)
        for run in record.runs
        if run.schedule == SCHEDULE and run.call > failed.call
    )


def _for_today(plan: Plan, space: SearchSpace) -> Plan:
    """Raises `UsageError` if the plan does not suit the target or the cluster."""
    if plan.cluster.name != space.bounds.cluster:
        raise UsageError(f"the run was on the cluster {plan.cluster.name}")
    varied = {name for options in (*space.variants, *(trial.options for trial in space.trials)) for name in options}
    chosen_by_search = {name: value for name, value in plan.target.options.items() if name in varied}
    target = PluginSpec(name=space.target.name, options={**chosen_by_search, **space.target.options})
    plan = plan.model_copy(update={"target": target})
    resolve(plan)
    return plan
