"""The default load: the harness's clients perform the operations of a workload."""

from __future__ import annotations

from splitbrain.harness.contracts._declared_effects import effects_of
from splitbrain.harness.contracts._load.demand import demand_on
from splitbrain.harness.contracts._load.new_clients import CLOSE_CLIENTS, NEW_CLIENTS, ends_with_new_clients
from splitbrain.harness.contracts._load.traits import traits_of
from splitbrain.harness.contracts.generators import Generator, clients, nemesis, on
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.contracts.optional_attributes import OfWorkload
from splitbrain.harness.running.execution._clients import rehearsal
from splitbrain.harness.running.execution._clients.guessed_client import unless_rejected, until_rejected
from splitbrain.harness.running.execution._clients.stand_ins import StandIns
from splitbrain.harness.running.execution._control.http.endpoint import FaultApi
from splitbrain.harness.running.execution._loads.commands.suite import SuiteRun
from splitbrain.harness.running.execution._loads.load import HARNESS, Load, Stage, mark_of
from splitbrain.harness.running.execution._loads.load_phase import after_first_starts, load_of
from splitbrain.harness.running.execution._probes.opening import after_opening
from splitbrain.harness.running.execution._probes.probes import Probes
from splitbrain.harness.running.execution._settling import FinalRounds
from splitbrain.harness.running.execution._surviving_primary import SurvivingPrimary
from splitbrain.harness.running.planning._resolving.experiment import Experiment

_FINAL_READERS_PER_NODE = 2
"""The clients of each node that make the final reads of a fixed load: as many as in a plan with the usual defaults."""


def load_class(workload: object) -> type[Load]:
    """Returns the kind of load of a workload, or of the workload with this name."""
    traits = traits_of(workload)
    return traits if issubclass(traits, Load) else ClientLoad


def _accepts_stand_ins(workload: OfWorkload) -> bool:
    if workload.accepts_stand_ins is None:
        return not workload.blocking
    return workload.accepts_stand_ins


class ClientLoad(Load):
    """A workload's operations. They are followed by its final reads, the target's final commands, and the probes."""

    def __init__(self, stage: Stage) -> None:
        super().__init__(stage)
        self._experiment = experiment = stage.experiment
        self._recorder = stage.journal.recorder
        api = FaultApi(stage)
        self._checks = SuiteRun(experiment, stage.cluster, stage.journal, stage.monitors, is_load=False, api=api)
        self._probes = Probes(experiment, stage.journal, stage.spawn, stage.client)
        self._survivor = SurvivingPrimary(stage)
        self._rehearsal = rehearsal.Rehearsal.of(experiment)
        if experiment.plan.arrivals in ("sustained", "racing") and _accepts_stand_ins(OfWorkload(experiment.workload)):
            self.stand_ins = StandIns(
                concurrency=experiment.plan.concurrency,
                nodes=len(experiment.system.serving),
                timeout_ns=round(experiment.plan.timeout * 1e9),
                threads=OfWorkload(experiment.workload).stand_in_threads,
                effect_of=effects_of(experiment.workload),
            )

    @classmethod
    def overtime_s(cls, experiment: Experiment) -> float:
        return rehearsal.overtime_s(experiment)

    async def begin(self) -> None:
        await self._checks.begin()

    def generator(self) -> Generator:
        operations = self._probes.remembering(self._experiment.workload.generator())
        stage, demand = self.stage, demand_on(self.stage.cluster)
        load = load_of(
            self._experiment, stage.injectors, self._recorder, stage.takeovers, operations, self.stand_ins, demand
        )
        load = until_rejected(after_opening(self._experiment, load), self._experiment)
        load = self._probes.after_baseline(load, stage.recorder)
        return after_first_starts(stage.injectors, self._rehearsal.before(load) if self._rehearsal else load)

    def after_heal(self) -> list[Generator]:
        return list(map(self._unless_rejected, self._probes.after_heal()))

    def final(self) -> list[Generator]:
        return [
            *map(self._unless_rejected, self._new_clients()),
            self._unless_rejected(self._final_rounds()),
            *([nemesis(HARNESS, Operation(CLOSE_CLIENTS))] if self._experiment.load.has_clients else []),
            *self.replica_comparison(),
            self._survivor.phase(),
            *self._checks.final(HARNESS),
            *map(self._unless_rejected, self._probes.final(HARNESS)),
        ]

    def follow(self, op: Operation) -> None:
        self._checks.follow(op)
        self._survivor.follow(op)
        self._probes.follow(op)

    def _unless_rejected(self, requests: Generator) -> Generator:
        if self._rehearsal:
            return self._rehearsal.unless_given_up(requests)
        return unless_rejected(self._experiment.target, self._recorder, requests)

    def _new_clients(self) -> list[Generator]:
        """Returns the phase that replaces the last client of each node, if the workload needs that."""
        if not ends_with_new_clients(self._experiment.workload):
            return []
        concurrency, nodes = self._experiment.plan.concurrency, len(self._experiment.system.serving)
        return [nemesis(HARNESS, Operation(NEW_CLIENTS, value=list(range(concurrency)[-nodes:])))]

    def _final_rounds(self) -> Generator:
        servers = self._probes.baseline.of_kind
        return FinalRounds(self._experiment, self._recorder, self._final_reads, mark_of("final"), servers).generator()

    def _final_reads(self) -> Generator:
        """Returns the final reads. The many clients of a fixed load would only repeat each other."""
        plan, workload = self._experiment.plan, self._experiment.workload
        if ends_with_new_clients(workload):
            return clients(workload._final_after(History(self._recorder.history())))
        if plan.arrivals != "fixed" or OfWorkload(workload).finishes_every_client:
            return clients(workload.final())
        readers = _FINAL_READERS_PER_NODE * len(self._experiment.system.serving)
        return clients(on(range(readers), workload.final()))
