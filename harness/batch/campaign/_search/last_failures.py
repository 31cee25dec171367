# mypy: disallow-any-explicit
"""The plans of earlier failures, with which `splitbrain test` begins."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from splitbrain.harness.batch.campaign._isolation.survey import at_level
from splitbrain.harness.batch.campaign._isolation.table import system_of
from splitbrain.harness.batch.campaign._recording.record import Record, Run
from splitbrain.harness.batch.campaign._results.findings import findings
from splitbrain.harness.batch.campaign._results.own_evidence import has_passed_since
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.running.planning._resolving.experiment import resolve
from splitbrain.harness.running.planning._targets.protocol_options import ISOLATION
from splitbrain.harness.running.planning.plan import Plan, PluginSpec, load
from splitbrain.harness.running.run_directory import RunFolder


def plans(spaces: Sequence[SearchSpace], record: Record, runs_root: Path) -> Iterator[tuple[Run, Plan]]:
    """Yields the run of each unresolved failure, and its plan for the target as it is now."""
    for space in spaces:
        for run in unresolved(space, record):
            with suppress(UsageError, OSError):  # the run was deleted, or its faults name nodes that are gone
                yield run, _for_today(load(RunFolder(runs_root / run.folder).plan), run, space)


def unresolved(space: SearchSpace, record: Record) -> list[Run]:
    """Returns the run that was shown last for each failure, if the options allow it and it has not passed since."""
    distinct = findings(record.runs)
    pairs = ((finding.shown(record, finding.runs[-1].call), finding.runs[-1]) for finding in distinct)
    owed = (shown for shown, latest in pairs if not has_passed_since(replace(shown, call=latest.call), record.runs))
    return list({run.folder: run for run in owed if run.folder and _is_within(run, space, record)}.values())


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
