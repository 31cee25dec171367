"""Schedules that suit every kind of system."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import cycle, islice

from splitbrain.harness.batch.campaign._schedules.links import ABOVE, LONGEST_S
from splitbrain.harness.batch.campaign._schedules.scripts import Step, in_turn
from splitbrain.harness.batch.campaign._schedules.subject import Subject
from splitbrain.harness.batch.campaign._search.schedule import (
    Conditions,
    Load,
    RandomSchedule,
    Schedule,
    ScriptedSchedule,
    fault,
)
from splitbrain.harness.contracts._abilities import noise
from splitbrain.harness.contracts._load.traits import LOST_UPDATES, traits_of
from splitbrain.harness.contracts.units import format_duration
from splitbrain.harness.contracts.workload import LOST_WRITES
from splitbrain.harness.running.planning.plan import PluginSpec
from splitbrain.harness.running.planning.swarm import LATENCY, STALLS

_LEASES_S = (1.5, 6.0, 3.0, 11.0)
"""Delays that outlast common leases. A lease that is compared with the clock sets no timer, and cannot be observed."""

_SLOWDOWNS_S = (0.06, 0.15)
"""The latencies just before a node is held up. A few such round trips still fit into a lease."""

_STRAGGLERS_OF_PROGRAMS, _STRAGGLERS_OF_PYTHON = 4, 12
"""The number of pauses in one run. Time costs far less in a Python store."""

NOISE_OF_RACES = (noise.STALLS, noise.SPLITS)
"""A run without faults has the most requests, and so the most chances for a stall or a split to meet a defect."""

# The other schedules combine faults on purpose. This one finds what their authors did not think of.
SWARM = RandomSchedule("swarm", others=0.4, conditions=Conditions(nodes=(3, 3, 4, 5)))

# A stalled thread stays between two steps that should be atomic, while other threads save the partial result.
_CRASH_UNDER_LOAD = RandomSchedule(
    "crash-under-load",
    [[fault("kill")]],
    paces=(0.25, 0.5),
    load=Load(rates=(200,), symptom=LOST_WRITES),
    conditions=Conditions(nodes=(3,), slow=[STALLS], is_harsh=True),
)


def schedules(subject: Subject) -> list[Schedule]:
    stragglers = [_stragglers(subject)] if len(subject.system.nodes) > 1 else []
    return [contention(subject), *stragglers, _commands(subject), _CRASH_UNDER_LOAD, SWARM]


def contention(subject: Subject) -> Schedule:
    """Has many clients race for few, fresh keys. Races need no fault, and faults would only lower the throughput."""
    # Requests race on the node that takes the writes, so replicas would mostly add to the cost.
    nodes = 1 if subject.space.is_standalone else 3
    # A load that keeps its own pace needs more time, and stalled threads to widen its races.
    has_own_pace = any(not traits_of(workload).has_clients for workload in subject.space.regimes)
    return RandomSchedule(
        "contention",
        time_s=None if has_own_pace else subject.first_or_any((4, 7)),
        load=Load(
            rates=(400,), crowds=1, crowded_rates=(400,), operations=2800, symptom=LOST_UPDATES, reveals=1, races=True
        ),
        conditions=Conditions(
            nodes=(nodes,), variants=0, slow=[STALLS] if has_own_pace else [], is_harsh=True, noise=NOISE_OF_RACES
        ),
    )


def _commands(subject: Subject) -> Schedule:
    """Interrupts operator commands. Maintenance rewrites files, and is rarely tested for a crash halfway.

    Many writes are pending when it does, and deletions give it work. Each run has all commands, because a short
    campaign has only one or two runs.
    """
    family = subject.first_or_any(("kill", "kill", "power", "partition"))
    return RandomSchedule(
        "interrupted-command",
        [[fault("operator")], [fault(family, when="command")]],
        paces=(0.25, 0.5),
        about="operator",
        load=Load(rates=(100,), crowds=0, symptom=LOST_WRITES, writes_only=True, churns=True),
        conditions=Conditions(nodes=(3,)),
    )


def _stragglers(subject: Subject) -> Schedule:
    """Pauses or delays one node after another until its locks and leases expire.

    A node usually holds a lock for milliseconds. The network therefore slows down just before each fault, so that
    many requests are halfway done.
    """
    space, random = subject.space, subject.random
    nodes = space.bounds.nodes or random.choice((3, 3, 5))
    names = space.system_with(nodes).names
    timers_s = [seconds for seconds in subject.profile.timers_s if seconds <= LONGEST_S]
    outages_s = [*_LEASES_S, ABOVE * max(timers_s)] if timers_s else _LEASES_S
    count = _STRAGGLERS_OF_PROGRAMS if space.runs_programs else _STRAGGLERS_OF_PYTHON
    steps = []
    for seconds in islice(cycle(outages_s), count):
        after_s = random.uniform(0.5, 1.5)
        slowdown = Step(_delay(names, names, random.choice(_SLOWDOWNS_S)), 1, after_s=after_s, prepares=True)
        steps += [slowdown, Step(fault("pause", targets=["one", "one", "primaries"]), seconds, after_s=0)]
        if not subject.has_roles:
            late = _delay([random.choice(names)], names, seconds)
            steps += [slowdown, Step(late, min(seconds, 1), after_s=0)]
    return ScriptedSchedule(
        "stragglers",
        in_turn(steps),
        load=Load(rates=(100, 200), crowds=0, patience=0.75, clients=(24,), symptom=LOST_UPDATES),
        conditions=Conditions(nodes=(nodes,), slow=[LATENCY], is_harsh=True),
    )


def _delay(callers: Sequence[str], callees: Sequence[str], seconds: float) -> PluginSpec:
    delay = format_duration(round(seconds, 3))
    return fault("dependency", behaviours="delay", callers=list(callers), callees=list(callees), delay=delay)
