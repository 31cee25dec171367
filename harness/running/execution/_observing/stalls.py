# mypy: disallow-any-explicit
"""Records the times in which the harness itself is late on a real cluster (see `harness.judging._stalls`)."""

from __future__ import annotations

import asyncio

from splitbrain.harness.contracts.cluster import SupervisedCluster
from splitbrain.harness.contracts.faults.description import Effect, description_of
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.judging._stalls import STALL, Stall
from splitbrain.harness.running.execution._faults.injector import FaultInjector
from splitbrain.harness.running.execution.journal import Journal
from splitbrain.harness.running.planning._resolving.experiment import Experiment

_TICK_S = 0.02
"""The period of the timer that is watched. A stall seems to begin up to this much too early."""

_STALL_NS_MIN = 100_000_000
"""Shorter delays are usual on any machine, and far below the timeouts of requests and of elections."""

_HEAL_NS_MAX = 2_000_000_000
"""The time for a heal that need not wait for the system. Most take milliseconds, but some measure their effect."""

_HEALED_AT_ONCE = frozenset({Effect.CUTS, Effect.DEGRADES, Effect.PAUSES, Effect.SKEWS})
"""The heal of any other effect may wait for a node to start, which is the system's own time."""


def is_in_real_time(experiment: Experiment) -> bool:
    return experiment.plan.cluster.name != "sim" and not issubclass(experiment.cluster_class, SupervisedCluster)


async def watch_timers(journal: Journal) -> None:
    """Records each time in which the event loop did not run a timer, whatever kept it from doing so."""
    ticked_ns = journal.now()
    while True:
        await asyncio.sleep(_TICK_S)
        if journal.now() - ticked_ns >= _STALL_NS_MIN:
            _record(journal, ticked_ns)
        ticked_ns = journal.now()


async def perform_on_time(journal: Journal, injector: FaultInjector, op: Operation) -> dict[str, object]:
    """Performs an operation of a nemesis, and records a heal that comes late in real time."""
    if journal.stalls is None or not op.f.startswith("stop-"):
        return await injector.perform(op)
    fault = op.value["fault"]
    draws = [active.draw for active in injector.in_force if active.id == fault]
    effects = description_of(injector.nemesis, draws[0]).effects if draws else ()
    due_ns = journal.now() + _HEAL_NS_MAX
    done = await injector.perform(op)
    if effects and _HEALED_AT_ONCE.issuperset(effects) and journal.now() > due_ns:
        _record(journal, due_ns, heal=fault)
    return done


def _record(journal: Journal, since_ns: int, heal: str = "") -> None:
    assert journal.stalls is not None, "only a run in real time is watched"
    journal.mark(STALL, {"since_ns": since_ns, "heal": heal} if heal else {"since_ns": since_ns})
    journal.stalls.append(Stall(since_ns, journal.now(), heal))
