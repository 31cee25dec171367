"""The interface of a load: whatever drives the system during a run."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass
from typing import Any

from splitbrain.harness.contracts._load.traits import LoadTraits
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.generators import Generator, nemesis
from splitbrain.harness.contracts.operation import PHASE, REPLICAS, Operation
from splitbrain.harness.contracts.target import Replicated
from splitbrain.harness.running.execution._clients.stand_ins import StandIns
from splitbrain.harness.running.execution._faults.active_faults import InForce
from splitbrain.harness.running.execution._faults.injector import FaultInjector
from splitbrain.harness.running.execution._faults.takeover import Takeovers
from splitbrain.harness.running.execution._loads.load_phase import load_of
from splitbrain.harness.running.execution._observing.copies import copies_of
from splitbrain.harness.running.execution._observing.monitors import Monitors
from splitbrain.harness.running.execution.background import Spawn
from splitbrain.harness.running.execution.interpreter import OperationRecorder
from splitbrain.harness.running.execution.journal import Journal
from splitbrain.harness.running.planning._resolving.experiment import Experiment
from splitbrain.harness.running.planning.plan import Plan
from splitbrain.harness.running.run_directory import RunFolder

HARNESS = "harness"
"""The name of the nemesis thread that records the start of each phase. Its process number in the history is -1."""

SYSTEM_FIELDS = ("target", "cluster", "nodes", "first_node", "regions", "quotas", "packages")
"""The fields of a plan that say how to run the system, as opposed to how to test it."""

Rehearse = Callable[[Experiment, Callable[[RunFolder], Any]], AbstractContextManager[RunFolder]]
"""Executes a run without judging it. The second argument creates its observer of progress.

The run's directory is removed after the `with` block, unless there was an error.
"""


def mark_of(phase: str) -> Generator:
    """Returns the generator that records the start of a phase."""
    return nemesis(HARNESS, Operation(PHASE, value=phase))


@dataclass(frozen=True, slots=True)
class Stage:
    """The running system, and the means with which a load acts on it."""

    experiment: Experiment
    cluster: Cluster
    folder: RunFolder
    journal: Journal
    spawn: Spawn
    monitors: Monitors
    in_force: InForce
    client: Callable[[str], Any]
    """Creates a client for a node."""
    injectors: Sequence[FaultInjector]
    """The injectors of the plan's faults."""
    to_heal: list[FaultInjector]
    """The injectors that are healed when the run ends. A load adds those of its own faults."""
    takeovers: Takeovers
    recorder: OperationRecorder
    """Records the operations of clients."""


class Load(LoadTraits):
    """One kind of load. A workload plugin selects it with the attribute `_load_class`; the default is `ClientLoad`.

    The class methods are called before a run. An instance takes one run through its phases, in the order of the other
    methods. Without overrides, it injects the plan's faults, and then checks the health of the nodes.
    """

    @classmethod
    def admit(cls, experiment: Experiment) -> None:
        """Raises `UsageError` if the load cannot run on this machine or cluster."""

    @classmethod
    def lint(cls, experiment: Experiment) -> None:
        """Raises `UsageError` if a file that `prepare` would read is invalid."""

    @classmethod
    def prepare(cls, experiment: Experiment, rehearse: Rehearse) -> Experiment:
        """Adds what the load must know about the system to the options of the plan's target, unless they have it.

        It is called only if the load `needs_preparation`. Raises `UsageError` or `HarnessError`.
        """
        return experiment

    @classmethod
    def inherit(cls, plan: Plan, earlier: Plan) -> Plan:
        """Returns the plan with the preparation of an earlier plan, so that both send the same requests."""
        return plan

    @classmethod
    def overtime_s(cls, experiment: Experiment) -> float:
        """Returns the virtual time that the load may take beyond the plan's. A simulation does not end before that."""
        return 0.0

    @classmethod
    def libraries(cls) -> Mapping[str, str]:
        """Returns the versions of the libraries on which the history depends. They explain a replay that diverges."""
        return {}

    def __init__(self, stage: Stage) -> None:
        self.stage = stage
        self.stand_ins: StandIns | None = None

    async def begin(self) -> None:
        """Returns once the load phase can begin. Raises `HarnessError`."""

    def generator(self) -> Generator:
        """Returns the generator of the load phase, including the plan's faults."""
        return load_of(self.stage.experiment, self.stage.injectors, self.stage.journal.recorder, self.stage.takeovers)

    def after_heal(self) -> list[Generator]:
        """Returns the phases between the last heal and the plan's `settle` time."""
        return []

    def final(self) -> list[Generator]:
        """Returns the phases that examine the final state."""
        return self.stage.monitors.final(HARNESS)

    def follow(self, op: Operation) -> None:
        """Handles an operation of the thread `HARNESS`, such as the start of a phase."""

    def replica_comparison(self) -> list[Generator]:
        """Returns the phase for `final` that compares the replicas, if the target shows them."""
        experiment = self.stage.experiment
        if isinstance(experiment.target, Replicated) or copies_of(experiment, self.stage.cluster):
            return [nemesis(HARNESS, Operation(REPLICAS))]
        return []
