"""The fault schedules of a campaign, derived from what it has measured.

Each kind of system has a function that returns the schedules which suit a target, such as `group_schedules`.
`sweeps`, `time_schedules` and `deployment_schedules` have further ones. To add a schedule, write a function that
returns it, give the defect that it is for in the docstring, and list it in the function for its kind.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from itertools import combinations, cycle, islice
from random import Random

from splitbrain.harness.basics.units import format_duration
from splitbrain.harness.contracts import abilities
from splitbrain.harness.contracts.abilities import STAGGER
from splitbrain.harness.contracts.nemesis import ONE_PRIMARY
from splitbrain.harness.contracts.workload import LOST_UPDATES, LOST_WRITES, STALE_READS, traits_of
from splitbrain.harness.plans.plan import PluginSpec
from splitbrain.harness.plans.variations import LATENCY, STALLS, SYNC
from splitbrain.harness.search import sweeps, time_schedules
from splitbrain.harness.search.deployment_schedules import deployment_schedules
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.schedule import (
    RATES,
    Alternatives,
    Conditions,
    Episode,
    Load,
    RandomSchedule,
    Schedule,
    ScriptedSchedule,
    fault,
)
from splitbrain.harness.search.scripts import (
    ABOVE,
    LONGEST_S,
    Block,
    Step,
    Subject,
    divided,
    duration_s,
    groups_of,
    in_turn,
    late_replies,
    link_breakage,
    link_delay,
    pacing_failover_s,
    tolerated_s,
    vanishing_callee,
    within,
)
from splitbrain.harness.search.space import SearchSpace

# Schedules for replicated groups.
#
# Most defects of replicated systems need several conditions at once, such as a crash while a partition hides the newest
# log. Independent random faults seldom combine them, so each schedule here combines some on purpose.

UNSYNCED = ["unsynced-send", "unsynced-reply"]
WRITING = ["before-sync", "during-sync", "after-sync", "before-rename", "after-rename"]

_DOWNTIME = "50ms"
"""A node that is back this soon returns to the election or the transfer that its crash interrupted."""

_FAILOVERS, _LEADS_S = 8, 1.2
"""The failovers of `late-replies`, and the time between two. Each has only a small chance of the worst order."""

_DEPOSED_S = 0.15
"""The time in which a new leader takes a few writes that its predecessor has missed."""

_MOSTLY_LEADERS = ["primaries", "primaries", "one"]
"""A system without failover serves nothing while its leader is faulty, so a pass needs a fault on another node too."""


def group_schedules(subject: Subject) -> list[Schedule]:
    usual = OF_A_GROUP if subject.profile.has_elections else _WITHOUT_ELECTIONS
    random = [_within(group, schedule) for group in subject.groups for schedule in usual]
    elects_quickly = subject.profile.has_elections and pacing_failover_s(subject.profile)
    can_return = not subject.space.has_promotion  # an operator stops the former primary
    can_stagger = subject.space.runs_programs and elects_quickly and can_return
    return [*random, *(map(_late_replies, subject.groups) if can_stagger else ())]


def _late_replies(group: Sequence[str]) -> Schedule:
    """Reconnects each deposed leader at once, before it has stepped down. Old replies then meet its newer requests.

    With a slow network, some reply is nearly always on its way when the leader is cut off.
    """
    cut = within(group, "partition", targets=ONE_PRIMARY)
    return ScriptedSchedule(
        "late-replies",
        [Episode(cut, _LEADS_S * (1 + turn), _DEPOSED_S, until_failover=True) for turn in range(_FAILOVERS)],
        about="partition",
        load=Load(crowds=1, crowded_rates=(50,), is_impatient=True, symptom=STALE_READS, races=True),
        conditions=Conditions(nodes=(3,), variants=0, slow=[LATENCY], is_harsh=True, noise=[STAGGER]),
    )


def _within(group: Sequence[str], schedule: Schedule) -> Schedule:
    """Limits random faults to the roles of a group."""
    roles = [role for role in group if role]
    return replace(schedule, roles=roles) if isinstance(schedule, RandomSchedule) else schedule


def _crashes_of(*targets: Sequence[str]) -> Alternatives:
    return [fault(family, targets=list(victims)) for family in ("kill", "power") for victims in targets]


OF_A_GROUP = (
    # A deposed leader has clients and uncommitted entries, and does not know that it was deposed. A wrong
    # clock can make it believe that its lease is still valid.
    RandomSchedule(
        "deposed-leader",
        [
            [
                fault("partition", grudges=["primaries", "primaries", "bridge"]),
                fault("partition", grudges=_MOSTLY_LEADERS),
                fault("pause", targets=_MOSTLY_LEADERS),
                fault("pause", targets=_MOSTLY_LEADERS, aim="any"),
            ]
        ],
        others=0.1,
        likely=["clock"],
        paces=(0.5, 1, 2),
        load=Load(crowds=0.75, symptom=STALE_READS),
        elects=True,
        needs_failover=True,
    ),
    # Snapshots and compactions replace files in several steps. A cluster has too many crash points for a sweep, so the
    # crashes are dense instead. Partitions make nodes catch up, and hide those that could repair a loss.
    RandomSchedule(
        "interrupted-write",
        [
            [
                fault("power", targets=["one", "all"], aim=WRITING, lasts=_DOWNTIME),
                fault("power", targets=["one", "one", "all"], aim="any", lasts=_DOWNTIME),
                fault("kill", targets=["one", "all"], aim=WRITING, lasts=_DOWNTIME),
            ],
            [fault("partition")],
        ],
        paces=(0.5, 1),
        family_paces={"partition": (1, 2)},
        about="power",
        conditions=Conditions(variants=1),
    ),
    # For a moment after each election, the old leader may still serve reads, and the new one may lack recent commits.
    RandomSchedule(
        "failover",
        [[fault("partition", when="failover")]],
        paces=(0.25,),
        load=Load(crowds=1, crowded_rates=(50,), is_impatient=True, symptom=STALE_READS),
        conditions=Conditions(nodes=(3,), variants=0, slow=[LATENCY, SYNC]),
        elects=True,
        needs_failover=True,
    ),
    # Only one node connects each majority to the next, so whatever that node forgets is lost.
    RandomSchedule(
        "rotation",
        [[fault("kill", when="rotation"), fault("power", when="rotation")]],
        paces=(0.25,),
        load=Load(rates=(20, 50), crowds=0, symptom=LOST_WRITES),
        elects=True,
    ),
    # Each deposed leader returns with clients that still wait, and with a log that must be repaired or replaced.
    RandomSchedule(
        "returning-leader",
        [[fault("partition", when="failover")]],
        others=0.1,
        paces=(0.25, 0.5, 1),
        load=Load(rates=(20, 50), crowds=0.75, crowded_rates=(20, 50), patience=0.75),
        conditions=Conditions(variants=0.75),
        elects=True,
        needs_failover=True,
    ),
    # Data that was acknowledged before it was durable survives as long as one node remembers it. The longer a sync
    # takes, the likelier a power loss is to come between the two.
    RandomSchedule(
        "blackout",
        [[fault("power", targets="all"), fault("power", targets="all", aim=UNSYNCED, loses="all")]],
        others=0.05,
        paces=(0.25, 0.5),
        load=Load(symptom=LOST_WRITES),
        conditions=Conditions(slow=[SYNC]),
    ),
    # After a restart of all nodes, none remembers what was committed, including the changes of the setup. The load only
    # writes, because a read can change the state too, such as by creating a consumer, and thereby commit those changes.
    RandomSchedule(
        "blackout-by-kills",
        [[fault("kill", targets="all")]],
        paces=(0.5, 0.75),
        load=Load(rates=(10, 20), crowds=0, operations=200, symptom=LOST_WRITES, writes_only=True),
        conditions=Conditions(nodes=(3,)),
    ),
    # While one node is away, the others restart and change leaders several times. It then catches up from a node that
    # had to catch up itself. Snapshots would replace the logs from which it does so.
    RandomSchedule(
        "restarts-in-isolation",
        [[fault("partition", targets="one")], [fault("kill", targets=["one", "primaries"])]],
        paces=(0.5,),
        family_paces={"partition": (3,)},
        load=Load(rates=(20, 50), crowds=0, symptom=LOST_WRITES),
        conditions=Conditions(nodes=(5,), variants=0.25, is_harsh=True),
        elects=True,
        needs_failover=True,
    ),
    # The cluster's size is even before or after a membership change, and a partition then splits it into equal halves.
    RandomSchedule(
        "reconfiguration",
        [[fault("membership")], [fault("partition", grudges=["halves", "halves", "halves", "primaries"])]],
        paces=(1.5, 2),
        family_paces={"membership": (3, 4)},
        load=Load(rates=(20, 50), crowds=0),
        conditions=Conditions(nodes=(4, 4, 5)),
    ),
    # Snapshots would overwrite the logs that this schedule causes to diverge.
    RandomSchedule(
        "handover",
        [[fault("partition", when="handover")]],
        paces=(0.5,),
        load=Load(rates=(50, 100), crowds=0.5, symptom=LOST_WRITES),
        conditions=Conditions(nodes=(3,), variants=0, slow=[SYNC]),
        elects=True,
        needs_failover=True,
    ),
    # At a random instant a node is almost always idle, so these faults wait for an event.
    RandomSchedule(
        "unsynced-acknowledgement",
        [[fault("power", when="rotation", aim=UNSYNCED, loses="all")]],
        paces=(0.25,),
        load=Load(rates=(50,), crowds=0, symptom=LOST_WRITES),
        conditions=Conditions(nodes=(3,), slow=[SYNC]),
        elects=True,
    ),
    # A node that forgets its term, vote or log matters only if the nodes that know better cannot be heard.
    RandomSchedule(
        "outage-in-partition",
        [[fault("partition", grudges=["one", "primaries", "halves"])], _crashes_of(["all"], ["all", "majority"])],
        others=0.05,
        paces=(0.5, 1),
        load=Load(crowds=0),
    ),
    # Right after an election, the votes are fresh and the leader has committed nothing.
    RandomSchedule(
        "election",
        [
            [fault("partition", grudges=["primaries", "primaries", "one", "bridge"])],
            [
                fault("kill", when="election", targets=["primaries"]),
                fault("kill", when="election", targets=["followers", "all"]),
            ],
        ],
        others=0.1,
        paces=(0.5, 1),
        load=Load(crowds=0.5),
        elects=True,
        needs_failover=True,
    ),
)

# A node that is cut off or paused misses writes, and may answer from its old state, or accept writes of its own.
_ABSENT_MEMBER = RandomSchedule(
    "absent-member",
    [[fault("partition", grudges=["one", "one", "primaries", "halves"]), fault("pause", targets=["one", "primaries"])]],
    others=0.1,
    likely=["clock"],
    paces=(0.5, 1, 2),
    load=Load(crowds=0.75, symptom=STALE_READS),
)

_WITHOUT_ELECTIONS = (
    _ABSENT_MEMBER,
    *(replace(schedule, elects=False) for schedule in OF_A_GROUP if not schedule.needs_failover),
)


# Scripts that disturb each role and each dependency of an application in turn.

_SCRIPT_S_MAX = 120.0
"""The length of one run's script if CPU time does not limit it. A failure should not have too many possible causes."""

_OUTAGES_S = (0.1, 1, 4)
"""The times for which a crashed node stays down. `outages` has longer ones."""

_WORKING_S = 2.0
"""The time for which the system serves between two crashes."""


def application_schedules(subject: Subject) -> list[Schedule]:
    if not subject.has_roles:
        return []
    if not subject.dependencies:  # they were not observed, so each fault picks one that is in use
        unknown = RandomSchedule(
            "connections", [[fault("dependency")]], paces=(1, 2), conditions=Conditions(is_harsh=True)
        )
        return [*_crashes_and_slow_replicas(subject), unknown]
    return [*_crashes_and_slow_replicas(subject), *_slow_calls(subject), *_connections(subject)]


def _crashes_and_slow_replicas(subject: Subject) -> list[Schedule]:
    """Crashes each role in turn while one replica lags: work that is acknowledged too early, and lost updates."""
    crashes = [[_crash(subject, role)] for role in subject.crashing_roles]
    total_s = len(crashes) * (_WORKING_S + subject.restart_s + _OUTAGES_S[1])
    run_s = subject.script_s(RATES[0], _SCRIPT_S_MAX, restarts=len(crashes))
    runs = divided(crashes, total_s, run_s) or [[]]
    scripts = [[*_lags(subject, duration_s([steps])), *in_turn(steps)] for steps in runs]
    return [ScriptedSchedule("crashes-and-slow-replicas", script) for script in scripts if script]


def _crash(subject: Subject, role: str) -> Step:
    """Returns a crash of one node of a role. In later runs, it may stop in order, or lose power if it syncs files."""
    may_have_files = subject.profile.syncing is None or role in subject.stores
    family = subject.first_or_any(["kill", "restart", *(["power"] if may_have_files else [])])
    crash = fault(family, targets=[subject.random.choice(subject.system.roles[role])])
    return Step(crash, subject.random.choice(_OUTAGES_S), "short outage", after_s=_WORKING_S + subject.restart_s)


def _lags(subject: Subject, crashes_s: float) -> list[Episode]:
    """Returns delays that make one replica of each caller lag behind its peers, although none of its calls times out.

    The roles take turns. Otherwise a slow reader would miss a slow writer's race.
    """
    callers = dict.fromkeys(link.caller for link in subject.dependencies)
    replicated = [role for role in callers if len(subject.system.roles[role]) > 1]
    subject.random.shuffle(replicated)
    lags = []
    for turn, role in enumerate(replicated):
        own = [link for link in subject.dependencies if link.caller == role]
        round_trip_s = min(tolerated_s(link)[0] for link in own) * _shortening(subject)
        replica = subject.random.choice(subject.system.roles[role])
        lag = link_delay(replica, [link.callee for link in own], round_trip_s, "lagging replica")
        turn_s = (crashes_s or LONGEST_S) / len(replicated)
        lags.append(Episode(lag.fault, turn * turn_s, turn_s, lag.variant))
    return lags


def _shortening(subject: Subject) -> float:
    """Returns the factor by which later runs shorten a delay, because a timeout may be shorter than it seemed."""
    return subject.first_or_any((1, 1, 0.6, 0.3))


def _slow_calls(subject: Subject) -> list[Schedule]:
    """Makes one caller's calls take long without timing out, so that its locks and leases expire."""
    usual_s = duration_s(_delays(subject, shortening=1))
    return _in_runs(subject, "slow-calls", _delays(subject, _shortening(subject)), usual_s)


def _delays(subject: Subject, shortening: float) -> list[Block]:
    blocks: list[Block] = []
    for link in subject.dependencies:
        replica = subject.random.choice(subject.system.roles[link.caller])
        round_trips_s = [shortening * seconds for seconds in tolerated_s(link)]
        blocks += [[link_delay(replica, link.callee, seconds, "delay below the timeout")] for seconds in round_trips_s]
    return blocks


def _connections(subject: Subject) -> list[Schedule]:
    """Breaks each connection, and makes each callee vanish: callers that do not reconnect.

    No caller restarts in these runs, which would revive a stuck one.
    """
    behaviours = ("reset", "vanish-caller")
    # The sweep holds replies too, but only in a simulation of programs.
    late = [] if subject.space.runs_programs else [[late_replies(link)] for link in subject.dependencies]
    broken = [[link_breakage(link, subject.first_or_any(behaviours))] for link in subject.dependencies]
    vanishing = [vanishing_callee(subject.system, callee) for callee in _least_called_first(subject)]
    blocks: list[Block] = [*late, *broken, *vanishing]
    return _in_runs(subject, "connections", blocks, duration_s(blocks))


def _least_called_first(subject: Subject) -> list[str]:
    """Returns the callees. Callers that still wait for a busy one would send no request to the one that follows it."""
    calls: Counter[str] = Counter()
    for link in subject.dependencies:
        calls[link.callee] += link.calls
    return sorted(calls, key=calls.__getitem__)


def _in_runs(subject: Subject, name: str, blocks: Sequence[Block], total_s: float) -> list[Schedule]:
    run_s = subject.script_s(RATES[0], _SCRIPT_S_MAX)
    return [ScriptedSchedule(name, in_turn(steps)) for steps in divided(blocks, total_s, run_s)]


# Schedules that suit every kind of system.

_LEASES_S = (1.5, 6.0, 3.0, 11.0)
"""Delays that outlast common leases. A lease that is compared with the clock sets no timer, and cannot be observed."""

_SLOWDOWNS_S = (0.06, 0.15)
"""The latencies just before a node is held up. A few such round trips still fit into a lease."""

_STRAGGLERS_OF_PROGRAMS, _STRAGGLERS_OF_PYTHON = 4, 12
"""The number of pauses in one run. Time costs far less in a Python store."""

NOISE_OF_RACES = (abilities.STALLS, abilities.SPLITS)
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


def general_schedules(subject: Subject) -> list[Schedule]:
    stragglers = [_stragglers(subject)] if len(subject.system.nodes) > 1 else []
    return [contention_schedule(subject), *stragglers, _commands(subject), _CRASH_UNDER_LOAD, SWARM]


def contention_schedule(subject: Subject) -> Schedule:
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


# Names the schedules that were written for a system of this kind. They come first, and get half of the time.


def main_schedules(space: SearchSpace, profile: Profile) -> set[str]:
    """Returns the names of the schedules for the system's kind, and for its regions if the user has named any."""
    subject = Subject(space, profile, 0, Random(0))  # the names depend on neither the depth nor the random numbers
    return {schedule.name for schedule in (*_of_kind(subject), *region_schedules(subject))}


def is_single_server(space: SearchSpace, profile: Profile) -> bool:
    return not _is_application(space, profile) and not groups_of(space, profile)


def _of_kind(subject: Subject) -> list[Schedule]:
    if _is_application(subject.space, subject.profile):
        return sweeps.between_roles(subject)
    if subject.groups:
        return group_schedules(subject)
    return [*sweeps.crash_point_schedules(subject), *single_server_schedules(subject), contention_schedule(subject)]


def _is_application(space: SearchSpace, profile: Profile) -> bool:
    """Returns whether a system has several roles, and is more than a replicated group with its helpers."""
    return bool(space.system) and len(space.system_with(1).roles) > 1 and not _is_one_group(space, profile)


def _is_one_group(space: SearchSpace, profile: Profile) -> bool:
    """Returns whether a replicated group is the subject. Other roles may hold the tests, or assist the group."""
    system = space.system_with(1)
    exposed = {role for role in system.roles if space.exposed("kill", role)}
    entries = {service.role for service in profile.services if service.is_entry}
    return any(exposed <= set(group) or (entries and entries <= set(group)) for group in groups_of(space, profile))


# Schedules with many crashes of a server that has no replica to repair it.

_INTERVAL_S_MIN = 0.25
"""The least time between crashes, in which a server that restarts at once still completes a dozen operations."""

_STANDALONE_INTERVAL_S = 0.5
"""The time between the crashes of a group's member that runs alone. The group's restart time includes an election."""


def single_server_schedules(subject: Subject) -> list[Schedule]:
    if subject.has_roles:
        return []
    if not subject.groups:
        crashes = _ways_to_crash(max(subject.restart_s, _INTERVAL_S_MIN))
        return [_storm(variant, crash) for variant, crash in crashes.items()]
    if subject.space.is_standalone:
        crashes = _ways_to_crash(_STANDALONE_INTERVAL_S)
        return [_storm("many crashes of a lone node", [crash for kind in crashes.values() for crash in kind])]
    return []


def _ways_to_crash(interval_s: float) -> dict[str, Alternatives]:
    """Returns the ways to crash a server, by their names."""
    interval = format_duration(interval_s)
    return {
        "many kills": [fault("kill", interval=interval)],
        "many power losses": [fault("power", interval=interval)],
        "power loss after a reply": [fault("power", interval=interval, aim="unsynced-reply", loses="all")],
    }


def _storm(variant: str, crashes: Alternatives) -> Schedule:
    """Crashes a server several times a second, so that one crash finds data that is only in memory."""
    return RandomSchedule(
        "crashes",
        [crashes],
        variant=variant,
        load=Load(rates=(50, 100), crowds=0.25, is_impatient=True, symptom=LOST_WRITES),
        conditions=Conditions(nodes=(1,), slow=[SYNC], is_harsh=True),
    )


# Schedules for a campaign with regions: each cuts off, loses or slows down a whole region.


def region_schedules(subject: Subject) -> list[Schedule]:
    regions = list(subject.space.bounds.regions)
    if len(regions) < 2:
        return []
    any_region = [[region] for region in regions]
    outages = [fault(family, targets=any_region) for family in ("kill", "power")]
    slowdown = fault("packet", targets=any_region, behaviours=["delay", "loss"])
    cuts = [fault("partition", targets=any_region)]
    if len(regions) > 2:  # the other regions still reach both ends
        links = [{region: [other], other: [region]} for region, other in combinations(regions, 2)]
        cuts.append(fault("partition", grudges=links))
    return [
        RandomSchedule("region-cut-off", [[subject.first_or_any(cuts), slowdown]], others=0.1, elects=True),
        RandomSchedule("region-lost", [outages], others=0.1, load=Load(symptom=LOST_WRITES), elects=True),
    ]


_SOURCES = (
    region_schedules,
    sweeps.request_schedules,
    application_schedules,
    deployment_schedules,
    group_schedules,
    single_server_schedules,
    sweeps.crash_point_schedules,
    time_schedules.outage_schedules,
    time_schedules.clock_schedules,
    general_schedules,
)


def catalogue(space: SearchSpace, profile: Profile, depth: int, random: Random) -> list[Schedule]:
    """Returns the schedules that suit a target, for their run number `depth`, which counts from 0.

    The first runs use the values that follow from the measurements, and later runs vary them. The names and the order
    of the schedules depend on neither `depth` nor `random`.
    """
    subject = Subject(space, profile, depth, random)
    return [time_schedules.with_wrong_clock(schedule, subject) for source in _SOURCES for schedule in source(subject)]
