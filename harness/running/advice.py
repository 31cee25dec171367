"""Hints for plans that are valid but test little."""

from __future__ import annotations

from splitbrain.harness.contracts.nemesis import Nemesis
from splitbrain.harness.contracts.units import format_duration
from splitbrain.harness.running.execution._faults.schedule import first_start_s
from splitbrain.harness.running.planning._nemeses.nemesis_packages import PACKAGES
from splitbrain.harness.running.planning._resolving.experiment import Experiment

INTERVALS_S = (0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 30, 60, 120, 300)
"""The fault intervals that a hint may suggest."""

FAULTS = 4
"""When a hint suggests a shorter fault interval, at least this many intervals must fit into the run."""

FAMILIES_MAX = 3


def before_run(experiment: Experiment) -> str:
    """Returns a warning if a nemesis would inject no fault because the run is too short.

    Returns an empty string otherwise.
    """
    plan = experiment.plan
    late = (
        []
        if plan.faults or plan.timed_faults
        else [one for one in experiment.nemeses if _first_s(one, experiment) >= plan.time]
    )
    if not late:
        return ""
    interval_s = max(nemesis.interval_s for nemesis in late)
    shorter_s = max((one for one in INTERVALS_S if one * FAULTS <= plan.time), default=INTERVALS_S[0])
    return (
        f"no {' and no '.join(nemesis.family for nemesis in late)} will occur: --time {format_duration(plan.time)} is "
        f"too short for --interval {format_duration(interval_s)}. Use a shorter interval, such as "
        f"{format_duration(shorter_s)}, or a longer time, such as {format_duration(3 * interval_s)}"
    )


def faults_to_try(experiment: Experiment) -> str:
    """Returns a `--fault` value to suggest after a run without faults.

    Faults that the target's claims cover are preferred.
    """
    workload, claims = experiment.plan.workload.name, experiment.offer.claims
    promised = [claim.nemeses for claim in claims if claim.workload == workload and not claim.expect.negated]
    most = max(promised, key=len, default=frozenset())
    if len(experiment.system.nodes) == 1:  # no network lies between nodes
        return ",".join(family for family in ("kill", "pause") if family in most) or "kill"
    usual = [family for family in PACKAGES["standard"] if family in most]
    return ",".join(usual[:FAMILIES_MAX] or sorted(most)[:FAMILIES_MAX] or ["partition"])


def _first_s(nemesis: Nemesis, experiment: Experiment) -> float:
    return experiment.plan.warm_up + first_start_s(nemesis, experiment.streams)
