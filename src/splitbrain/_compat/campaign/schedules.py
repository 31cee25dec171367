"""The released `Schedule`, which was random, scripted or a trial, and its conversion to and from the current types."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import takewhile
from random import Random

from splitbrain.harness.batch.campaign._schedules import any_system, groups
from splitbrain.harness.batch.campaign._search import schedule as current
from splitbrain.harness.batch.campaign._search.schedule import fault as fault
from splitbrain.harness.batch.campaign._search.schedule import swarmed as swarmed
from splitbrain.harness.contracts.faults.description import Effect, installed_description
from splitbrain.harness.contracts.target import Trial
from splitbrain.harness.contracts.workload import LOST_WRITES
from splitbrain.harness.running.planning.plan import PluginSpec
from splitbrain.harness.running.planning.swarm import LATENCY, Condition

FAMILIES_MAX = 4
"""The maximum number of fault families in a run. With more families, too few operations complete to check a claim."""

RECOVERIES = (0.25, 0.5, 1, 2)
"""The possible mean intervals between a nemesis's events. The unit is the target's recovery time."""

RATES = (20, 50, 100, 200)
"""The possible numbers of requests per second.

At the lowest rate, a new leader often has no entry of its own yet, and logs of different terms have similar lengths.
"""

Alternatives = Sequence[PluginSpec]
"""Interchangeable nemeses in a fault schedule. Each run uses one of them."""


@dataclass(frozen=True, slots=True)
class Episode:
    """One fault of a script. It begins `after_s` after the end of the previous episode, or before it if negative.

    Background episodes instead take turns during the crashes that follow them, if the run has any.
    """

    fault: PluginSpec
    lasts_s: float
    after_s: float = 1.0
    is_background: bool = False


@dataclass(frozen=True, slots=True)
class Schedule:
    """A combination of faults.

    Attributes:
        parts: The faults that the schedule needs.
        others: The probability with which each other fault family is added.
        likely: The fault families that are added to half of the runs instead.
        paces: The possible intervals, as in `RECOVERIES`.
        family_paces: Other intervals for particular fault families.
        nodes: The possible cluster sizes.
        crowds: The probability of many clients on few keys.
        rates: The possible request rates.
        crowded_rates: The possible request rates with many clients.
        patience: The probability of a request timeout that outlasts a fault.
        is_impatient: Whether requests time out before a failover ends, so that clients are free when it does.
        variants: The probability of a variant of the target, which typically takes frequent snapshots.
        prefers: The simulated conditions that should be slow.
        symptom: What the workload should be able to detect, if anything in particular.
        script: Faults with fixed times, in place of `parts`. A run has those that are claimed and possible.
        about: The fault family without which the script is pointless, if any.
        roles: The roles to which the faults are limited, if any.
        is_harsh: Whether the run skips the claims about time (True) or checks them (False). By default, some runs do.
        trial: A test that the target declares. It determines the whole plan.
    """

    name: str
    parts: Sequence[Alternatives]
    others: float = 0.1
    likely: Collection[str] = ()
    paces: Sequence[float] = RECOVERIES
    family_paces: Mapping[str, Sequence[float]] = field(default_factory=dict)
    nodes: Sequence[int] = (3, 3, 3, 5)
    crowds: float = 0.15
    rates: Sequence[int] = RATES
    crowded_rates: Sequence[int] = RATES[2:]
    patience: float = 0.2
    is_impatient: bool = False
    variants: float = 0.5
    prefers: Sequence[Condition] = ()
    symptom: str | None = None
    script: Sequence[Episode] = ()
    about: str | None = None
    roles: Sequence[str] = ()
    is_harsh: bool | None = None
    trial: Trial | None = None

    def only(self, is_possible: Callable[[PluginSpec], bool]) -> Schedule:
        """Returns a copy of the schedule that keeps only the nemeses for which `is_possible` returns true."""
        parts = [list(filter(is_possible, part)) for part in self.parts]
        return replace(self, parts=parts, script=[one for one in self.script if is_possible(one.fault)])

    def fits(self, families: Collection[str]) -> bool:
        """Returns whether the given fault families include everything that this schedule needs."""
        return all(any(one.name in families for one in part) for part in self.parts)

    def faults(self, families: Sequence[str], random: Random) -> list[PluginSpec]:
        """Chooses the nemeses for one run, but not their intervals. `self.fits(families)` must be true."""
        needed = [random.choice([one for one in part if one.name in families]) for part in self.parts]
        named = {one.name for one in needed}
        rest = [one for one in dict.fromkeys(families) if one not in named]
        random.shuffle(rest)
        chances = {family: 0.5 if family in self.likely else self.others for family in rest}
        added = [family for family in rest if random.random() < chances[family]] or ([] if needed else rest[:1])
        return [*needed, *(swarmed(family, random) for family in added)][:FAMILIES_MAX]


_LOAD = ("rates", "crowds", "crowded_rates", "patience", "is_impatient", "symptom")
_RANDOM = ("parts", "others", "likely", "paces", "family_paces", "roles")
"""The fields that have the same names in `Load` and in `RandomSchedule`."""


def as_current(schedule: Schedule) -> current.Schedule:
    if schedule.trial:
        return current.TrialSchedule(schedule.trial)
    load = current.Load(**{name: getattr(schedule, name) for name in _LOAD})
    conditions = current.Conditions(
        nodes=schedule.nodes, variants=schedule.variants, slow=schedule.prefers, is_harsh=schedule.is_harsh
    )
    if schedule.script:
        script = _at_fixed_times(_overlaid(schedule.script), schedule.roles)
        return current.ScriptedSchedule(schedule.name, script, about=schedule.about, load=load, conditions=conditions)
    fields = {name: getattr(schedule, name) for name in _RANDOM}
    return current.RandomSchedule(schedule.name, about=schedule.about, load=load, conditions=conditions, **fields)


def as_released(schedule: current.Schedule) -> Schedule:
    if isinstance(schedule, current.TrialSchedule):
        return Schedule(schedule.name, (), trial=schedule.trial)
    if isinstance(schedule, current.RandomSchedule):
        fields = {name: getattr(schedule, name) for name in _RANDOM}
    else:
        ends_s = [0, *(episode.end_s for episode in schedule.script)]
        pairs = zip(schedule.script, ends_s, strict=False)
        script = [Episode(episode.fault, episode.lasts_s, episode.at_s - end_s) for episode, end_s in pairs]
        fields = {"parts": (), "others": 0, "script": script}
    conditions = schedule.conditions
    return Schedule(
        schedule.name,
        about=schedule.about,
        nodes=conditions.nodes,
        variants=conditions.variants,
        prefers=conditions.slow,
        is_harsh=conditions.is_harsh,
        **fields,
        **{name: getattr(schedule.load, name) for name in _LOAD},
    )


def _at_fixed_times(script: Sequence[Episode], roles: Sequence[str]) -> list[current.Episode]:
    episodes: list[current.Episode] = []
    for episode in script:
        at_s = max((episodes[-1].end_s if episodes else 0) + episode.after_s, 0)
        options = episode.fault.options | ({"roles": list(roles)} if roles else {})
        episodes.append(current.Episode(fault(episode.fault.name, **options), at_s, episode.lasts_s))
    return episodes


def _overlaid(script: Sequence[Episode]) -> Sequence[Episode]:
    """Spreads a script's background over the crashes that follow it."""
    background = [one for one in script if one.is_background]
    rest = [one for one in script if not one.is_background]
    crashes = takewhile(lambda one: installed_description(one.fault.name).has(Effect.RESTARTS), rest)
    seconds = sum(one.after_s + one.lasts_s for one in crashes)
    if not (background and seconds):
        return script
    turns = [Episode(one.fault, seconds / len(background), 0) for one in background]
    return [*turns, replace(rest[0], after_s=rest[0].after_s - seconds), *rest[1:]]


UNSYNCED, WRITING = groups.UNSYNCED, groups.WRITING
SWARM = as_released(any_system.SWARM)

_RETIRED = (
    current.RandomSchedule(
        "exchanges",
        [[fault("exchange", interval="500ms")], [fault("exchange-kill", interval="3s")]],
        conditions=current.Conditions(is_harsh=True),
    ),
    current.RandomSchedule(
        "crash-in-partition",
        [
            [fault("partition")],
            [fault(family, targets=["one", "primaries", "followers", "majority"]) for family in ("kill", "power")],
        ],
        others=0.1,
        conditions=current.Conditions(nodes=(5, 5, 3)),
    ),
    *(
        current.RandomSchedule(
            name,
            [[fault("dependency", behaviours="reset", interval="300ms")]],
            load=current.Load(rates=(50,), crowds=0, patience=1, symptom=LOST_WRITES),
            conditions=current.Conditions(nodes=(3,), slow=[LATENCY], is_harsh=True),
        )
        for name in ("lost-replies", "repeated-forwards")
    ),
)
"""The schedules that campaigns no longer use. A program may still pick them by name."""

SCHEDULES = tuple(map(as_released, (*groups.OF_A_GROUP, *_RETIRED)))
