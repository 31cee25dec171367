"""Fault schedules, and those that a campaign runs against replicated groups.

Most defects of replicated systems need several conditions at once, such as a crash while a partition hides the newest
log. Independent random faults seldom combine them, so each schedule here combines some on purpose. The schedules for
other systems are derived from measurements (`harness.batch.campaign.derived_schedules`).
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from random import Random
from typing import Any

from splitbrain.harness.contracts.faults.description import installed_description
from splitbrain.harness.contracts.target import Trial
from splitbrain.harness.contracts.workload import LOST_WRITES, STALE_READS
from splitbrain.harness.running.planning.plan import PluginSpec
from splitbrain.harness.running.planning.swarm import LATENCY, SYNC, Condition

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


def swarmed(family: str, random: Random) -> PluginSpec:
    """Returns a nemesis with a random subset of the variations that its description lists."""
    variations = installed_description(family).variations.items()
    return fault(family, **{name: random.sample(one, random.randint(1, len(one))) for name, one in variations})


def fault(family: str, **options: Any) -> PluginSpec:
    return PluginSpec(name=family, options=options)


def _crashes(*targets: Sequence[str]) -> Alternatives:
    return [fault(family, targets=list(one)) for family in ("kill", "power") for one in targets]


_OUTAGE = (["all"], ["all", "majority"])
UNSYNCED = ["unsynced-send", "unsynced-reply"]
WRITING = ["before-sync", "during-sync", "after-sync", "before-rename", "after-rename"]
_MOSTLY_LEADERS = ["primaries", "primaries", "one"]
"""A system without failover serves nothing while its leader is faulty, so a pass needs a fault on another node too."""

SWARM = Schedule("swarm", (), others=0.4, nodes=(3, 3, 4, 5))
"""A schedule that injects a random subset of the fault families. This schedule works for every target."""

SCHEDULES = (
    # A deposed leader has clients and uncommitted entries, and does not know that it was deposed. A wrong
    # clock can make it believe that its lease is still valid.
    Schedule(
        "deposed-leader",
        [
            [
                fault("partition", grudges=["primaries", "primaries", "bridge"]),
                fault("partition", grudges=_MOSTLY_LEADERS),
                fault("pause", targets=_MOSTLY_LEADERS),
                fault("pause", targets=_MOSTLY_LEADERS, aim="any"),
            ]
        ],
        likely=["clock"],
        paces=(0.5, 1, 2),
        crowds=0.75,
    ),
    # Snapshots and compactions replace files in several steps.
    Schedule(
        "interrupted-write",
        [
            [
                fault("power", targets=["one", "all"], aim=WRITING),
                fault("power", targets=["one", "primaries"], aim="any"),
                fault("kill", targets=["one", "all"], aim=WRITING),
            ]
        ],
        paces=(0.25, 0.5, 1),
        variants=1,
    ),
    # For a moment after each election, the old leader may still serve reads, and the new one may lack recent commits.
    Schedule(
        "failover",
        [[fault("partition", when="failover")]],
        others=0,
        paces=(0.25,),
        nodes=(3,),
        crowds=1,
        crowded_rates=RATES[1:2],
        is_impatient=True,
        variants=0,
        prefers=[LATENCY, SYNC],
        symptom=STALE_READS,
    ),
    # Only one node connects each majority to the next, so whatever that node forgets is lost.
    Schedule(
        "rotation",
        [[fault(family, when="rotation") for family in ("kill", "power")]],
        others=0,
        paces=(0.25,),
        crowds=0,
        rates=RATES[:2],
    ),
    # Each deposed leader returns with clients that still wait, and with a log that must be repaired or replaced.
    Schedule(
        "returning-leader",
        [[fault("partition", when="failover")]],
        paces=(0.25, 0.5, 1),
        crowds=0.75,
        crowded_rates=RATES[:2],
        rates=RATES[:2],
        patience=0.75,
        variants=0.75,
    ),
    # Data that was acknowledged before it was durable survives as long as one node remembers it. The longer a sync
    # takes, the likelier a power loss is to come between the two.
    Schedule(
        "blackout",
        [[fault("power", targets="all"), fault("power", targets="all", aim=UNSYNCED, loses="all")]],
        others=0.05,
        paces=(0.25, 0.5),
        prefers=[SYNC],
        symptom=LOST_WRITES,
    ),
    # With five nodes, a stale minority can outvote the nodes that have just crashed.
    Schedule(
        "crash-in-partition",
        [[fault("partition")], _crashes(["one", "primaries", "followers", "majority"])],
        nodes=(5, 5, 3),
    ),
    # The cluster's size is even before or after a membership change, and a partition then splits it into equal halves.
    Schedule(
        "reconfiguration",
        [[fault("membership")], [fault("partition", grudges=["halves", "halves", "halves", "primaries"])]],
        others=0,
        paces=(1.5, 2),
        family_paces={"membership": (3, 4)},
        nodes=(4, 4, 5),
        crowds=0,
        rates=RATES[:2],
    ),
    # Snapshots would overwrite the logs that this schedule causes to diverge.
    Schedule(
        "handover",
        [[fault("partition", when="handover")]],
        others=0,
        paces=(0.5,),
        nodes=(3,),
        crowds=0.5,
        rates=RATES[1:3],
        variants=0,
        prefers=[SYNC],
    ),
    # At a random instant a node is almost always idle, so these faults wait for an event.
    Schedule(
        "unsynced-acknowledgement",
        [[fault("power", when="rotation", aim=UNSYNCED, loses="all")]],
        others=0,
        paces=(0.25,),
        nodes=(3,),
        crowds=0,
        rates=RATES[1:2],
        prefers=[SYNC],
        symptom=LOST_WRITES,
    ),
    # A node that forgets its term, vote or log matters only if the nodes that know better cannot be heard.
    Schedule(
        "outage-in-partition",
        [[fault("partition", grudges=["one", "primaries", "halves"])], _crashes(*_OUTAGE)],
        others=0.05,
        paces=(0.5, 1),
        crowds=0,
    ),
    # Right after an election, the votes are fresh and the leader has committed nothing.
    Schedule(
        "election",
        [
            [fault("partition", grudges=["primaries", "primaries", "one", "bridge"])],
            [fault("kill", when="election", targets=one) for one in (["primaries"], ["followers", "all"])],
        ],
        paces=(0.5, 1),
        crowds=0.5,
    ),
)
"""The fault schedules for replicated groups, in the order in which a campaign first uses them."""
