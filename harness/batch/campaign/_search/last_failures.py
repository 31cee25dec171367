# mypy: disallow-any-explicit
"""The plans of earlier failures, with which `splitbrain test` begins."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

from splitbrain.harness.batch.campaign._isolation import at_level, system_of
from splitbrain.harness.batch.campaign._recording.record import Record
from splitbrain.harness.batch.campaign._recording.run import Run
from splitbrain.harness.batch.campaign._results.findings import Finding, findings
from splitbrain.harness.batch.campaign._results.own_evidence import LAST_FAILURE, has_passed_since, may_repeat
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.running.planning._resolving.experiment import resolve
from splitbrain.harness.running.planning._targets.protocol_options import ISOLATION
from splitbrain.harness.running.planning.plan import Plan, PluginSpec, load
from splitbrain.harness.running.run_directory import RunFolder


def plans(spaces: Sequence[SearchSpace], record: Record, runs_root: Path) -> Iterator[tuple[Run, Plan]]:
    """Yields the run of each unresolved failure, and the plan that had found it, for the target as it is now.

    That run may only have varied a reduced plan. The plan of the search has more faults, which half a fix cannot pass.
    """
    for space in spaces:
        for run in unresolved(space, record):
            for found_by in (*_runs_of_search(run, record), run):
                with suppress(UsageError, OSError):  # the run was deleted, or its faults name nodes that are gone
                    yield run, _for_today(load(RunFolder(runs_root / found_by.folder).plan), found_by, space)
                    break


def unresolved(space: SearchSpace, record: Record) -> list[Run]:
    """Returns the run that was shown last for each failure, if the options allow it and it has not passed since."""
    shown = (_shown_last(finding, record) for finding in findings(record.runs))
    latest = {run.folder: run for run in shown}
    allowed = (run for run in latest.values() if run.folder and _is_within(run, space, record))
    return [run for run in allowed if not has_passed_since(run, record.runs)]


def _shown_last(finding: Finding, record: Record) -> Run:
    """A campaign may have shown a run of an earlier invocation, but only a pass after the latest one counts."""
    latest = finding.runs[-1]
    shown = finding.shown(record, latest.call)
    return shown if shown.call == latest.call else latest


def _runs_of_search(repeat: Run, record: Record) -> list[Run]:
    """Returns the failed runs that a run has repeated or varied, the latest first."""
    if repeat.schedule != LAST_FAILURE:
        return []
    failed = (run for run in reversed(record.runs) if run.failures and run.folder and run.schedule != LAST_FAILURE)
    return [run for run in failed if run.call < repeat.call and may_repeat(run, repeat)]


def _is_within(run: Run, space: SearchSpace, record: Record) -> bool:
    """Returns whether the options of this invocation allow the run."""
    named = space.bounds.families
    usable = {family for families in space.regimes.get(run.workload, ()) for family in families}
    has_allowed_faults = named is None or usable.issuperset(run.nemeses)
    has_allowed_size = space.bounds.nodes in (None, run.nodes)
    cluster = record.calls[run.call].bounds.get("cluster", "sim") if record.calls else "sim"
    is_same_test = (system_of(run), cluster) == (space.target.name, space.bounds.cluster)
    return is_same_test and run.workload in space.regimes and has_allowed_faults and has_allowed_size


def _for_today(plan: Plan, run: Run, space: SearchSpace) -> Plan:
    """Raises `UsageError` if the plan no longer suits the target."""
    varied = {name for options in (*space.variants, *(trial.options for trial in space.trials)) for name in options}
    chosen_by_search = {name: value for name, value in plan.target.options.items() if name in varied}
    target = PluginSpec(name=space.target.name, options={**chosen_by_search, **space.target.options})
    if run.target != system_of(run):
        target = at_level(target, plan.target.options[ISOLATION])
    plan = plan.model_copy(update={"target": target})
    resolve(plan)
    return plan
