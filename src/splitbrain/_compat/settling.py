"""The function with which earlier releases waited for a system to settle."""

from __future__ import annotations

from splitbrain.harness.contracts.generators import Generator, clients, phases
from splitbrain.harness.running.execution._loads.load import mark_of
from splitbrain.harness.running.execution._settling import FinalRounds
from splitbrain.harness.running.execution.live_checks import Recorded
from splitbrain.harness.running.planning._resolving.experiment import Experiment


def settling(experiment: Experiment, recorded: Recorded) -> Generator:
    """Returns the generator that follows the plan's `settle` time. It repeats the final reads until they are right."""
    rounds = FinalRounds(experiment, recorded, lambda: clients(experiment.workload.final()), mark_of("final"))
    return phases(mark_of("final"), rounds.generator())
