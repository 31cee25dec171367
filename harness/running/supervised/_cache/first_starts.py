"""The disks with which a run begins if its plan sets `reuse_disks`.

They come from a simulation of the first start, which depends on neither the run's seed nor its faults. A machine that
has not cached them simulates the first start again, and gets the same disks.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import ExitStack
from dataclasses import dataclass
from math import ceil
from pathlib import Path

from splitbrain.harness.contracts import _steps
from splitbrain.harness.contracts.errors import ClusterError
from splitbrain.harness.running.planning._resolving.experiment import Experiment
from splitbrain.harness.running.planning._targets import target_files
from splitbrain.harness.running.planning._targets.protocol_options import ISOLATION
from splitbrain.harness.running.planning.plan import Plan, PluginSpec
from splitbrain.harness.running.supervised import inner_harness
from splitbrain.harness.running.supervised._cache.disk_copy import DiskCopy
from splitbrain.harness.running.supervised._cache.entries import Entry, Result, Supervise
from splitbrain.harness.running.supervised._cache.key import Simulation

_OF_FIRST_START = ("target", "nodes", "first_node", "names", "packages", "quotas", "reuse_disks")
"""The fields of a plan on which the first start depends."""


@dataclass(frozen=True, slots=True)
class Disks:
    """The result of a first start. `paths` are the files that it used, by node, as in the supervisor's report.

    Unless the disks are cached, the next run must simulate the first start again.
    """

    paths: Mapping[str, Mapping[str, str]]
    is_cached: bool
    _copy: DiskCopy
    _end_s: int

    def install(self, home: Path) -> dict[str, int]:
        """Gives a simulation the disks. Returns the settings that make its clocks continue. Raises `ClusterError`."""
        try:
            self._copy.restore(home)
        except OSError as problem:
            raise ClusterError(f"cannot reuse the disks of the first start: {problem}") from problem
        return {"epoch_s": self._end_s}

    def close(self) -> None:
        self._copy.close()


def plan_for(experiment: Experiment) -> Plan:
    """Returns the plan of the first start of a run's system."""
    fields = {name: getattr(experiment.plan, name) for name in _OF_FIRST_START}
    # The quota of CPU time may be what is left of a budget. A first start is finished anyway, since it is cached.
    fields["quotas"] = experiment.plan.quotas.model_copy(update={"cpu": None})
    fields["target"] = _at_any_level(experiment.plan.target)
    return Plan.model_construct(
        **fields, workload=PluginSpec(name=experiment.offer.workloads[0]), statements=[], seed=0
    )


def _at_any_level(target: PluginSpec) -> PluginSpec:
    """The isolation level of a protocol concerns only its clients, so all levels share one first start."""
    if not target_files.definition(target.options):
        return target
    options = {name: value for name, value in target.options.items() if name != ISOLATION}
    return PluginSpec(name=target.name, options=options)


def disks_of(simulation: Simulation, supervise: Supervise) -> Disks:
    """Returns the disks of a first start. `supervise` must raise an exception if the start fails."""
    entry = Entry(simulation)
    with ExitStack() as stack:
        if (result := entry.find(stack)) is None:
            with _steps.step("simulating the first start"):
                result = Result(entry.simulate(supervise), _copy(simulation))
                entry.save(result.files)
    end_s = simulation.configuration["epoch_s"] + ceil(result.report["virtual_ns"] / 1e9)
    return Disks(result.report["paths"], entry.is_stored, result.files, end_s)


def _copy(simulation: Simulation) -> DiskCopy:
    try:
        trees = [path for path in simulation.node_files(with_read_only=False) if path.is_dir()]
        return DiskCopy(simulation.home, trees, (simulation.home / inner_harness.PLAN).stat().st_mtime_ns)
    except OSError as problem:
        raise ClusterError(f"cannot copy the disks after the first start: {problem}") from problem
