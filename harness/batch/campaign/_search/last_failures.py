# mypy: disallow-any-explicit
"""The plans of earlier failures, with which `splitbrain test` begins.

The search goes on with new seeds. Without these runs, repeating the command could pass an unrepaired system.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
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


def plans(spaces: Sequence[SearchSpace], record: Record, runs_root: Path) -> Iterator[Plan]:
    """Yields the plan of each unresolved failure, for the target as it is now."""
    for space in spaces:
        for run in unresolved(space, record):
            with suppress(UsageError, OSError):  # the run was deleted, or its faults name nodes that are gone
                yield _for_today(load(RunFolder(runs_root / run.folder).plan), run, space)


def unresolved(space: SearchSpace, record: Record) -> list[Run]:
    """Returns the latest run of each failure, if the current options allow it and its plan has not passed since."""
    latest = {finding.runs[-1].folder: finding.runs[-1] for finding in findings(record.runs)}
    allowed = (run for run in latest.values() if run.folder and _is_within(run, space, record))
    return [run for run in allowed if not has_passed_since(run, record.runs)]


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
