"""The three types of schedule: random faults, a script of faults, and a trial that the target declares.

A schedule may propose faults that are impossible or unclaimed. `drafts` adapts it to each claim.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from random import Random
from typing import Any

from splitbrain.harness.contracts.target import Trial
from splitbrain.harness.history.faults import installed_description
from splitbrain.harness.plans.loads import default_patience_s
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.plans.variations import Condition
from splitbrain.harness.search.profile import Profile

RATES = (20, 50, 100, 200)
"""The usual numbers of requests per second.

At the lowest rate, a new leader often has no entry of its own yet, and logs of different terms have similar lengths.
"""

PACES = (0.25, 0.5, 1, 2)
"""The usual mean intervals between a nemesis's events. The unit is the target's recovery time."""

SYNCED_SETUPS = 0.75
"""The usual share of the runs with power losses in which the files from the first start are synced beforehand.

Many systems do not sync those files. If that broke every run, it would hide all other defects.
"""

AT_RANDOM = "at random"
"""The variant of a fault that has no particular shape or timing."""

TRIAL = "trial"
"""The name of every schedule that the target declares itself."""

Alternatives = Sequence[PluginSpec]
"""Interchangeable faults, of which each run has one."""


def fault(family: str, **options: Any) -> PluginSpec:
    return PluginSpec(name=family, options=options)


def swarmed(family: str, random: Random) -> PluginSpec:
    """Returns a fault with a random subset of the variations that its description lists."""
    variations = installed_description(family).variations
    subsets = {name: random.sample(values, random.randint(1, len(values))) for name, values in variations.items()}
    return fault(family, **subsets)


@dataclass(frozen=True, slots=True)
class Load:
    """What the clients of a schedule do.

    Attributes:
        rates: The possible numbers of requests per second.
        crowds: The probability of many clients on few keys.
        crowded_rates: The possible request rates with many clients.
        operations: The number of operations to plan, if not the usual one.
        patience: The probability of a request timeout that outlasts a fault.
        is_impatient: Whether requests time out before a failover ends, so that clients are free when it does.
        symptom: What the workload should be able to detect, if anything in particular.
        reveals: The probability of the options that the workload recommends. By default, it depends on `symptom`.
        writes_only: Whether the load has no reads before the final ones, if the workload allows that.
        churns: Whether a load of registers mostly overwrites and deletes, so that the store has garbage to collect.
        sizes: The possible sizes of values, if the target accepts them. By default, most runs have integers.
        clients: The possible numbers of clients outside a crowd, if not the usual ones.
        races: Whether a crowd gets the options with which its workload races most, unless the nodes are Python stores.
        keys_max: Outside a crowd, the load has as many keys as its variants allow up to this number.
    """

    rates: Sequence[float] = RATES
    crowds: float = 0.15
    crowded_rates: Sequence[float] = RATES[2:]
    operations: int | None = None
    patience: float = 0.2
    is_impatient: bool = False
    symptom: str | None = None
    reveals: float | None = None
    writes_only: bool = False
    sizes: Sequence[str] = ()
    clients: Sequence[int] = ()
    churns: bool = False
    keys_max: int | None = None
    races: bool = False


@dataclass(frozen=True, slots=True)
class Conditions:
    """The cluster and the target's configuration in the runs of a schedule.

    Attributes:
        nodes: The possible cluster sizes, if the target leaves the size open.
        variants: The probability of a variant of the target, which typically takes frequent snapshots.
        slow: The simulated conditions that should be slow.
        is_harsh: True if no claim that measures time could hold, so that no run checks one. False if every run checks
            them, under mild conditions. By default, there are runs of both kinds.
        quiet_s: The least time from the end of the faults to the final reads.
        is_fast: Whether no condition is slow even in a harsh run, so that the load makes as many requests as it can.
        sync_ms: The least and the greatest duration of a sync of a simulated program, if they are not random.
        synced_setups: The probability that the files from the first start are synced before any power loss.
        noise: The kinds of noise that every harsh run of real programs has. Such a run may get others at random.
    """

    nodes: Sequence[int] = (3, 3, 3, 5)
    variants: float = 0.5
    slow: Sequence[Condition] = ()
    is_harsh: bool | None = None
    quiet_s: float = 0
    is_fast: bool = False
    sync_ms: tuple[float, float] | None = None
    synced_setups: float = SYNCED_SETUPS
    noise: Sequence[str] = ()


@dataclass(frozen=True, slots=True)
class RandomSchedule:
    """Faults that recur at random times. Without `parts` and `others`, a run has no faults.

    Attributes:
        name: The schedule's name in the record and in the manual.
        parts: The faults that act together.
        others: The probability with which each other fault family is added.
        likely: The fault families that are added to half of the runs instead.
        paces: The possible intervals, as in `PACES`. A fault's own option `interval` overrides them.
        family_paces: Other intervals for particular fault families.
        roles: The roles to which the faults are limited, if any.
        time_s: The duration of the load, if not the usual one.
        about: The fault family without which the schedule is pointless, if any.
        variant: What the account calls the faults of `parts`. The default is the schedule's name.
        elects: Whether the schedule depends on an election, so that its faults must outlast a failover.
        needs_failover: Whether a run has tried the schedule only if the primary changed.
    """

    name: str
    parts: Sequence[Alternatives] = ()
    others: float = 0
    likely: Collection[str] = ()
    paces: Sequence[float] = PACES
    family_paces: Mapping[str, Sequence[float]] = field(default_factory=dict)
    roles: Sequence[str] = ()
    time_s: float | None = None
    about: str | None = None
    variant: str = ""
    load: Load = Load()
    conditions: Conditions = Conditions()
    elects: bool = False
    needs_failover: bool = False


@dataclass(frozen=True, slots=True)
class Episode:
    """One fault of a script. `at_s` counts from the start of the load, and episodes may overlap.

    `variant` is what the account calls the fault, such as `outage of minutes`. It must not depend on random values.
    The default is the schedule's name. An episode that only `prepares` a later one is no experiment, such as the first
    of many restarts: a run may not reach the last.

    With `until_failover`, the fault is held until another node has taken over, and `lasts_s` counts from then. The
    times of a script omit that wait.
    """

    fault: PluginSpec
    at_s: float
    lasts_s: float
    variant: str = ""
    prepares: bool = False
    until_failover: bool = False

    @property
    def end_s(self) -> float:
        return self.at_s + self.lasts_s


@dataclass(frozen=True, slots=True)
class ScriptedSchedule:
    """Faults at fixed times. A run has those that are possible and claimed. `name` and `about` are as above.

    The load goes on for at least `afterwards_s` after the last fault. A script `is_indivisible` if a correct system may
    fail under a part of it, or under its faults in another order. It is then never shortened or made random.
    """

    name: str
    script: Sequence[Episode]
    about: str | None = None
    load: Load = Load()
    conditions: Conditions = Conditions(is_harsh=True)
    afterwards_s: float = 0
    is_indivisible: bool = False


@dataclass(frozen=True, slots=True)
class TrialSchedule:
    """A test that the target declares. It determines the whole plan. `variant` tells the trials apart."""

    trial: Trial
    variant: str = TRIAL
    name: str = TRIAL


Schedule = RandomSchedule | ScriptedSchedule | TrialSchedule


# The sizes of values through which sweeps go, and those that a target is known to accept.
#
# A server that a user's client describes may store only numbers, or cut long values off. That would look like lost
# data, so no size is used before a trial has shown that it works.

SIZES: Sequence[Sequence[str]] = (
    ("40B", "60B", "90B"),  # several records share a sector
    ("200B", "350B", "700B"),  # records cross sectors, and a few of them fill a page
    ("5KB", "9KB", "14KB"),  # a record crosses a page boundary wherever it begins; ext4 cuts an append only at one
    ("64KB",),  # a load fills the usual write buffer of a few megabytes several times
)
"""The possible sizes at each position."""

TENS, HUNDREDS, PAGES, MEGABYTES = range(len(SIZES))

PADDED_MAX = SIZES[HUNDREDS][-1]
"""The size of the last trial for a target that refuses larger values. A record may have to fit in a page."""

MEDIUM_VALUES = ("70KB", SIZES[PAGES][-1])
"""The sizes to try if a target refuses large values. Many limits are 100 KB, and buffers end at 64 KiB or a page."""


def accepted_sizes(profile: Profile, workload: str) -> range:
    """Returns the positions in `SIZES` that a workload can have."""
    if workload in profile.large_values:
        return range(len(SIZES))
    if workload in profile.size_limits:
        return range(PAGES + 1)
    return range(HUNDREDS + 1 if workload in profile.padded_values else 0)


# The time within which a campaign expects a system to recover, unless the user sets `--recovery`.


def with_deadline(plan: Plan, declared_s: float | None) -> Plan:
    """Returns the plan with the default patience as its `recovery`, unless its schedule has set one."""
    return plan.model_copy(update={"recovery": plan.recovery or default_patience_s(declared_s, plan.settle)})
