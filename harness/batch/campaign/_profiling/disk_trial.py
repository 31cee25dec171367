# mypy: disallow-any-explicit
"""Finds out whether a system can begin its runs with the disks of an earlier start, and whether that saves time."""

from __future__ import annotations

from dataclasses import replace

from splitbrain.harness.batch.campaign._profiling.readings import Readings
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace
from splitbrain.harness.running.planning._disk_reuse import BEFORE_SETUP
from splitbrain.harness.running.planning.plan import Plan

_START_COST_MIN = 5.0
"""The cheapest first start, in nominal CPU seconds, that gets a trial. The trial costs a run and another first start,
which a cheaper start would not earn back within a short campaign."""

_RESTART_SHARE_MAX = 1 / 2
"""The most that a start from the stored disks may cost, in first starts. The counted work understates it: the programs
must be loaded all the same, and the disks must be copied."""


def is_worthwhile(space: SearchSpace, fresh: Readings) -> bool:
    """Returns whether a target gets a trial, given its first run."""
    return space.may_reuse_disks and fresh.spent is not None and fresh.spent.start >= _START_COST_MIN


def plan_of(quiet: Plan) -> Plan:
    """Returns the trial, given a plan without faults that has the workload of the first run."""
    return quiet.model_copy(update={"reuse_disks": BEFORE_SETUP})


def concluded(fresh: Readings, trial: Readings | None) -> Readings:
    """Returns the readings of the first run. After a successful trial, they have the start that most runs will have."""
    if not (trial and trial.spent and fresh.spent and trial.system.names == fresh.system.names):
        return fresh
    saves_time = trial.has_cached_disks and trial.spent.start <= _RESTART_SHARE_MAX * fresh.spent.start
    if not (saves_time and trial.is_flawless and _has_formed_again(fresh, trial)):
        return fresh
    return replace(fresh, spent=replace(fresh.spent, start=trial.spent.start), can_reuse_disks=True)


def _has_formed_again(fresh: Readings, trial: Readings) -> bool:
    """The clients may be served although a standby has not rejoined, or no node reports being the primary."""
    return _connections(trial) >= _connections(fresh) and trial.knows_primary >= fresh.knows_primary


def _connections(run: Readings) -> set[tuple[str, str]]:
    """Returns each node with each role to which it was connected. The direction depends on who has won an election."""
    role = {node.name: node.role for node in run.system.nodes}
    pairs = [(link["caller"], link["callee"]) for link in run.links or ()]
    between_nodes = [pair for pair in pairs if all(end in role for end in pair)]
    return {(node, role[peer]) for pair in between_nodes for node, peer in (pair, pair[::-1])}
