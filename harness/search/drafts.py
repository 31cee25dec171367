"""Adapts a schedule to the claims of a target, and chooses what the clients of each resulting draft do."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import product
from math import ceil
from random import Random
from typing import Any, NamedTuple

from splitbrain.harness.basics.units import format_duration
from splitbrain.harness.contracts.checker import Claim
from splitbrain.harness.contracts.nemesis import ROLES
from splitbrain.harness.contracts.workload import LOSS_WINDOW, LOST_WRITES
from splitbrain.harness.history import operation
from splitbrain.harness.history.events import DEFAULT_CLAIMS
from splitbrain.harness.history.operation import CONSUME, READ, WITH_STEPS, usual_effect
from splitbrain.harness.plans.factories import make
from splitbrain.harness.plans.loads import REGISTERS, going_through
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.search.costs import final_reads_max
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.schedule import (
    HUNDREDS,
    MEGABYTES,
    PADDED_MAX,
    PAGES,
    SIZES,
    TENS,
    Alternatives,
    Load,
    RandomSchedule,
    Schedule,
    ScriptedSchedule,
    TrialSchedule,
    accepted_sizes,
    swarmed,
)
from splitbrain.harness.search.space import (
    Permitted,
    SearchSpace,
    at_random,
    is_timed,
    measures_time,
    nodes_min,
    script_fits,
    with_faults,
)

# Adapts a schedule to the claims of a target. Each result is a draft: the workload, faults and claims of one run.
#
# If a claim does not cover a fault of the schedule, it gets a fault that stands in for it, or else the schedule without
# the fault.

FAMILIES_MAX = 4
"""The maximum number of fault families in a run. With more families, too few operations complete to check a claim."""

_LIKELY = 0.5
"""The probability with which each of a schedule's `likely` families is added."""


@dataclass(frozen=True, slots=True)
class Draft:
    """The parts of a plan that decide which experiments its run makes.

    Attributes:
        schedule: The schedule. A script has only the episodes that the run gets, in the order of their times.
        faults: One fault for each family, or for each episode of a script.
        checked: The claims that the run checks.
        skipped: The claims that cover the faults too, but are left out so that the run can be harsh.
        added: The fault families that were added at random.
        dropped: The fault families of the schedule that were left out.
        has_stand_in: Whether a fault of the schedule was replaced by one of another family.
    """

    schedule: Schedule
    workload: str
    nodes: int
    faults: Sequence[PluginSpec] = ()
    checked: Sequence[Claim] = ()
    skipped: Sequence[Claim] = ()
    added: Sequence[str] = ()
    dropped: Sequence[str] = ()
    has_stand_in: bool = False

    @property
    def families(self) -> list[str]:
        return list(dict.fromkeys(fault.name for fault in self.faults))

    @property
    def is_adapted(self) -> bool:
        return self.has_stand_in or bool(self.dropped)

    @property
    def breaks_combination(self) -> bool:
        """Whether one of several faults that were to act together is left out."""
        return bool(self.dropped) and isinstance(self.schedule, RandomSchedule) and self.schedule.about is None

    @property
    def can_be_harsh(self) -> bool:
        """Whether the run may have slow conditions and many clients, because none of its claims depends on timing."""
        return not any(map(is_timed, self.checked))


def drafts(space: SearchSpace, schedule: Schedule, random: Random) -> list[Draft]:
    """Returns the drafts of a schedule: one for each workload, choice of fault families, and set of claims."""
    if isinstance(schedule, TrialSchedule):
        return list(_of_trial(space, schedule))
    nodes = space.bounds.nodes or random.choice(schedule.conditions.nodes)
    if isinstance(schedule, ScriptedSchedule) and not script_fits(schedule, space.bounds):
        if schedule.is_indivisible:
            return []
        schedule = at_random(schedule)
    distinct: dict[object, Draft] = {}
    for claim in _claims_to_serve(space, schedule, nodes):
        permitted = Permitted(space, claim, nodes)
        if isinstance(schedule, ScriptedSchedule):
            unjudged = _of_script(schedule, permitted)
        else:
            unjudged = _of_random(schedule, permitted, random)
        for draft in unjudged:
            own_families = [family for family in draft.families if family not in draft.added]
            for judged in _with_claims(space, draft, schedule.conditions.is_harsh):
                key = judged.workload, tuple(own_families), tuple(checked.id for checked in judged.checked)
                distinct.setdefault(key, judged)
    return list(distinct.values())


def _claims_to_serve(space: SearchSpace, schedule: RandomSchedule | ScriptedSchedule, nodes: int) -> list[Claim]:
    """Returns one claim for each workload and set of covered faults."""
    claims = [claim for workload in space.regimes for claim in _claims(space, workload, nodes)]
    if schedule.conditions.is_harsh:
        claims = [claim for claim in claims if not measures_time(claim)]
    return list({(claim.workload, claim.nemeses): claim for claim in claims}.values())


def _claims(space: SearchSpace, workload: str, nodes: int) -> list[Claim]:
    """Returns the claims about a workload. A single node is not asked whether its replicas agree."""
    claims = [claim for claim in space.claims if claim.workload == workload]
    if nodes > 1:
        return claims
    return [claim for claim in claims if claim.expect.name != "replicas-agree"] or claims


def _of_script(schedule: ScriptedSchedule, permitted: Permitted) -> Iterator[Draft]:
    replacements = [permitted.fault_for(episode.fault) for episode in schedule.script]
    pairs = list(zip(schedule.script, replacements, strict=True))
    served = {episode.fault.name for episode, fault in pairs if fault}
    has_experiment = any(fault and not episode.prepares for episode, fault in pairs)
    if not has_experiment or schedule.about not in (None, *served):
        return
    script = with_faults(pairs)
    yield Draft(
        replace(schedule, script=script),
        permitted.workload,
        permitted.nodes,
        faults=[episode.fault for episode in script],
        dropped=sorted({episode.fault.name for episode in schedule.script} - served),
        has_stand_in=any(fault and fault.name != episode.fault.name for episode, fault in pairs),
    )


def _of_random(schedule: RandomSchedule, permitted: Permitted, random: Random) -> Iterator[Draft]:
    """Yields a draft for each way to choose one family for each part."""
    choices, dropped, has_stand_in = [], [], False
    for part in schedule.parts:
        part = [_limited_to(schedule.roles, fault) for fault in part]
        alternatives = permitted.faults_among(part)
        if alternatives:
            choices.append(_one_of_each_family(alternatives, random))
            has_stand_in |= alternatives[0].name not in {fault.name for fault in part}
        elif _is_needed(schedule, part, permitted):
            return
        else:
            dropped.append(part[0].name)
    if schedule.parts and not choices:
        return
    for chosen in product(*choices):
        own = list({fault.name: fault for fault in chosen}.values())  # a stand-in may be of another part's family
        added = _added(schedule, own, permitted, random)
        faults = [*own, *added]
        wants_faults = schedule.others or permitted.space.bounds.families
        if wants_faults and not faults:
            continue
        nodes = _nodes_for(faults, permitted)
        families_added = [fault.name for fault in added]
        yield Draft(
            schedule,
            permitted.workload,
            nodes,
            faults,
            added=families_added,
            dropped=dropped,
            has_stand_in=has_stand_in,
        )


def _limited_to(roles: Sequence[str], fault: PluginSpec) -> PluginSpec:
    return PluginSpec(name=fault.name, options=fault.options | {ROLES: list(roles)}) if roles else fault


def _one_of_each_family(alternatives: Alternatives, random: Random) -> list[PluginSpec]:
    families = dict.fromkeys(fault.name for fault in alternatives)
    return [random.choice([fault for fault in alternatives if fault.name == family]) for family in families]


def _is_needed(schedule: RandomSchedule, part: Alternatives, permitted: Permitted) -> bool:
    """Returns whether a schedule is pointless without one of its parts.

    Unless the schedule says what it is about, a part that no claim could have shows that it does not suit the system.
    """
    if schedule.about:
        return any(fault.name == schedule.about for fault in part)
    return not any(map(permitted.injectable, part))


def _added(
    schedule: RandomSchedule, own: Sequence[PluginSpec], permitted: Permitted, random: Random
) -> list[PluginSpec]:
    """Chooses the faults that a run gets besides its `own`. If it has none of its own, it gets at least one."""
    if not (schedule.others or schedule.likely):
        return []
    families = [family for family in permitted.usual_families() if family not in {fault.name for fault in own}]
    # A larger cluster costs more, so it is not enlarged for a fault that the schedule can do without.
    small = [family for family in families if nodes_min(family) <= max(permitted.nodes, 2)]
    families = small if small or own else families
    random.shuffle(families)
    chosen = [
        family for family in families if random.random() < (_LIKELY if family in schedule.likely else schedule.others)
    ]
    if not own:
        chosen = chosen or families[:1]
    varied = [swarmed(family, random) for family in chosen[: max(FAMILIES_MAX - len(own), 0)]]
    return [permitted.injectable(fault) or PluginSpec(name=fault.name) for fault in varied]


def _nodes_for(faults: Sequence[PluginSpec], permitted: Permitted) -> int:
    required = max((nodes_min(fault.name) for fault in faults), default=1)
    if permitted.space.bounds.nodes or permitted.nodes >= required:
        return permitted.nodes
    return required if required % 2 else required + 1


def _with_claims(space: SearchSpace, draft: Draft, is_harsh: bool | None) -> Iterator[Draft]:
    """Yields the draft with all claims that cover it, and without those that would keep its run from being harsh.

    A loss window cannot pass without a fault, so it is left to the runs that have one, if there can be any.
    """
    families = draft.families
    claims = _claims(space, draft.workload, draft.nodes)
    covering = [claim for claim in claims if claim.speaks_for(draft.workload, families)]
    skips: list[list[Claim]] = []
    if is_harsh is not False:
        skips += [list(filter(is_timed, covering)), list(filter(measures_time, covering))]
    if not is_harsh:
        skips.append([])
    leaves_out_faults = not families and any(space.regimes.get(draft.workload, ()))
    untestable = [claim for claim in covering if leaves_out_faults and claim.expect.name == LOSS_WINDOW]
    for timed in skips:
        skipped = [claim for claim in covering if claim in (*timed, *untestable)]
        if checked := [claim for claim in covering if claim not in skipped]:
            yield replace(draft, checked=checked, skipped=skipped)


def _of_trial(space: SearchSpace, schedule: TrialSchedule) -> Iterator[Draft]:
    trial = schedule.trial
    if not any(set(trial.nemeses) <= set(families) for families in space.regimes.get(trial.workload, ())):
        return
    faults = [PluginSpec.of(fault) for fault in trial.fields.get("nemeses", trial.nemeses)]
    nodes = space.bounds.nodes or trial.fields.get("nodes", 5)
    draft = Draft(schedule, trial.workload, nodes, faults)
    yield from _with_claims(space, draft, is_harsh=False)


# Chooses what the clients of a plan do: their number, the options of their workload, and the size of their values.

CLIENTS = (5, 10, 15)
CROWDS = (24, 48)
"""The possible client counts for a crowded run. Some clients stay free while others wait for an isolated node."""

_WRITES_PER_READ = 20
"""Even a load of five requests a second then has twenty reads in the usual time to recover."""

_ADMITTED_SHARE = 0.75
"""The share of a node's connections that a load may use. The rest is for probes, health checks and reconnections."""

_QUEUES_PER_TIMEOUT = 2
"""A timeout lasts this many times as long as the system needs to serve one request of every client."""

_DRAINING_S = 45
"""The time in which workers must be able to do all the work of a load, since faults may stall them until its end.

It is half of the usual time to recover. The rest is for an extension of the load, and for work that is repeated.
"""

_CHURNED_KEYS, _CHURNED_LARGE_KEYS = 60, 40
"""The registers of a load that churns, with small and with large values. Every client reads each of them at the end."""

LARGE_VALUES = ("4KB", "64KB", "300KB")
"""The value sizes for a third of the runs of a server that accepts large values."""

_LARGE_BYTES_MAX = 30_000_000
"""The amount of data that a run with large values plans to write."""

_OVERFLOWING_BYTES = 200_000_000
"""The size of a load that fills a buffer of 64 MiB in its first half, which a sweep leaves undisturbed.

RocksDB and Badger flush at that size, and Redis rewrites its log. Seven in ten operations of a sweep are writes.
"""

_OVERFLOWING_INTERVALS = 8
"""The most hits of a sweep in such a load. Each recovery may read all of its data."""

_LARGE_RATE_MIN = 5
"""The lowest rate to which large values slow a load. A longer load gets smaller values instead."""


def plan_fields(
    space: SearchSpace, draft: Draft, load: Load, rate: float, size: int, is_crowded: bool, random: Random
) -> dict[str, Any]:
    """Returns the workload with its options, and the number of clients. `size` is that of the values."""
    variants = space.loads[draft.workload]
    if load.keys_max and not is_crowded:
        variants = _with_keys_up_to(variants, load.keys_max)
    usual = variants[0]
    options = random.choice(_with_fewest_keys(variants) if is_crowded else [usual, random.choice(variants)])
    revealing = space.revealing.get(draft.workload)
    usual_share = 0.75 if load.symptom else 0.5
    if revealing and random.random() < (usual_share if load.reveals is None else load.reveals):
        options = {**options, **random.choice(revealing)}
    if load.races and is_crowded and space.has_programs:
        options = {**options, **space.racing.get(draft.workload, {})}
    if load.writes_only and not any(map(measures_time, draft.checked)):
        options = {**options, **_without_reads(space, draft.workload)}
    clients = random.choice(CROWDS if is_crowded else load.clients or CLIENTS)
    if load.churns and draft.workload in REGISTERS:
        keys = _CHURNED_LARGE_KEYS if size > in_bytes(PADDED_MAX) else _CHURNED_KEYS
        options, clients = {"mix": _churning_mix(space, draft), "keys": load.keys_max or keys}, CLIENTS[0]
    return {
        "workload": PluginSpec(name=draft.workload, options={**options, "rate": rate}),
        "concurrency": max(clients, len(space.system_with(draft.nodes).serving)),
    }


def within_limits(space: SearchSpace, profile: Profile, plan: Plan) -> Plan:
    """Returns a plan with no more clients than the system admits, and with final reads that it can afford.

    Every client reads every key at the end. A costly system therefore gets fewer keys, and then fewer clients.
    """
    nodes, clients = len(space.system_with(plan.nodes).serving), plan.concurrency
    if profile.admitted_clients:
        clients = min(clients, nodes * max(int(_ADMITTED_SHARE * profile.admitted_clients), 1))
    reads_max, workload = final_reads_max(profile), plan.workload
    if clients * _keys(workload, plan) > reads_max:
        if fewest := _with_fewest_keys(space.loads[workload.name])[0].get("keys"):
            workload = PluginSpec(name=workload.name, options=workload.options | {"keys": fewest})
        clients = min(clients, max(int(reads_max / _keys(workload, plan)), CLIENTS[0], nodes))
    return plan.model_copy(update={"workload": workload, "concurrency": clients})


def without_backlog(profile: Profile, plan: Plan) -> Plan:
    """Returns a plan whose own load does not keep a slow system from recovering in time."""
    return _slowed_to_workers(profile, _with_patient_clients(profile, plan))


def _slowed_to_workers(profile: Profile, plan: Plan) -> Plan:
    """Lowers the rate of a system that accepts work faster than it does it. Work that is overdue looks lost."""
    if not profile.drain_rate or "rate" not in plan.workload.options:
        return plan
    rate = min(plan.workload.options["rate"], ceil(profile.drain_rate * _DRAINING_S / plan.time))
    workload = PluginSpec(name=plan.workload.name, options=plan.workload.options | {"rate": rate})
    return plan.model_copy(update={"workload": workload})


def _with_patient_clients(profile: Profile, plan: Plan) -> Plan:
    """Lengthens a timeout that would end while a request only waits for those of the other clients.

    A client that gives up leaves its request in the server's queue, and adds another. That queue would keep growing,
    and outlast the time to recover. Clients that wait for their replies keep it as short as their number.
    """
    if not profile.served_rate:
        return plan
    least_s = round(_QUEUES_PER_TIMEOUT * plan.concurrency / profile.served_rate, 3)
    return plan.model_copy(update={"timeout": max(plan.timeout, least_s)})


def _keys(workload: PluginSpec, plan: Plan) -> int:
    keys = make("workloads", workload, concurrency=plan.concurrency).keys
    return keys if isinstance(keys, int) else 1


def with_resting_keys(plan: Plan) -> Plan:
    """Returns a plan whose load of registers goes through its keys once, so that data of every age meets each crash.

    A load that uses all keys all the time overwrites a lost value before it reads it, and never has an old one.
    """
    if plan.workload.name not in REGISTERS:
        return plan
    load = make("workloads", plan.workload, concurrency=plan.concurrency)
    return going_through(plan, load, keys=load.keys)


def _churning_mix(space: SearchSpace, draft: Draft) -> dict[str, int]:
    """Returns a mix with few reads, which suffice because each key is read after a crash.

    A read of null does not show which deletion it saw, so deletions would weaken the checks below linearizability.
    """
    checkers = {claim.expect.name for claim in draft.checked}
    deletes = draft.workload in space.deletions and checkers <= {"linearizable", *DEFAULT_CLAIMS}
    return {"read": 1, "write": 7, "cas": int(draft.workload == "register"), "delete": 2 if deletes else 0}


def _without_reads(space: SearchSpace, workload: str) -> dict[str, Any]:
    """Returns the options of a load that only writes. There are none unless the final reads show every lost write."""
    mixes = [shares for options in space.loads[workload] if isinstance(shares := options.get("mix"), Mapping)]
    if not mixes or LOST_WRITES not in space.detects.get(workload, ()):
        return {}
    mix = {f: int(f in WITH_STEPS or usual_effect(f) not in (READ, CONSUME)) for f in mixes[0]}
    return {"mix": mix} if any(mix.values()) else {}


def with_rare_reads(plan: Plan) -> Plan:
    """Gives a load that only writes a few reads.

    A long load may go on for the whole time to recover after its last fault. Reads must be seen to work by then.
    """
    mix = plan.workload.options.get("mix")
    if not isinstance(mix, Mapping):
        return plan
    missing = [f for f, share in mix.items() if not share and usual_effect(f) in (READ, CONSUME)]
    if not missing:
        return plan
    with_reads = {f: _WRITES_PER_READ * share for f, share in mix.items()} | dict.fromkeys(missing, 1)
    options = plan.workload.options | {"mix": with_reads}
    return plan.model_copy(update={"workload": PluginSpec(name=plan.workload.name, options=options)})


def _with_fewest_keys(variants: Sequence[Mapping[str, Any]]) -> Sequence[Mapping[str, Any]]:
    fewest = min((options["keys"] for options in variants if "keys" in options), default=None)
    return [options for options in variants if options.get("keys") == fewest]


def _with_keys_up_to(variants: Sequence[Mapping[str, Any]], keys_max: int) -> Sequence[Mapping[str, Any]]:
    """Returns the variants with the most keys up to a limit, or else with the fewest."""
    halved = max((options["keys"] for options in variants if "keys" in options), default=0)
    # The usual variants do not state their keys, of which they have twice as many as the next.
    by_keys = [(options.get("keys", 2 * halved), options) for options in variants]
    most = max((keys for keys, _ in by_keys if keys <= keys_max), default=None)
    return [options for keys, options in by_keys if keys == most] or _with_fewest_keys(variants)


def value_size(profile: Profile, draft: Draft, load: Load, random: Random) -> int:
    """Returns the size of a run's values in bytes, or 0 for integers."""
    if not (draft.faults and accepted_sizes(profile, draft.workload)):
        return 0
    if not load.sizes and (load.churns or random.randrange(3)):
        return 0
    size = in_bytes(random.choice(load.sizes or LARGE_VALUES))
    if draft.workload in profile.large_values:
        return size
    return min(size, profile.size_limits.get(draft.workload, in_bytes(PADDED_MAX)))


def in_bytes(size: str) -> int:
    return Plan.build({"target": "none", "value_size": size}).value_size


def with_few_reads(space: SearchSpace, workload: str, load: Load, size: int) -> Load:
    """Adapts a load to large values if each of its reads returns all writes. The cost would grow with their square."""
    if size <= in_bytes(PADDED_MAX) or READ not in map(usual_effect, _without_reads(space, workload).get("mix", ())):
        return load
    return replace(load, writes_only=True, clients=CLIENTS[:1])


def affordable_size_and_rate(wanted_size: int, rate: float, time_s: float) -> tuple[int, float]:
    """Lowers the rate, and then the size of the values, until a load of `time_s` writes little enough."""
    bytes_per_s = max(_LARGE_BYTES_MAX / time_s, _LARGE_RATE_MIN * operation.SIZE_MIN)
    size = min(wanted_size, int(bytes_per_s / _LARGE_RATE_MIN))
    return size, min(rate, round(bytes_per_s / size))


def with_values_for_rate(plan: Plan, rate: float) -> Plan:
    """Shrinks the values of a plan that will run at a higher rate, until it writes no more than the heaviest load."""
    if not plan.value_size or rate <= plan.workload.options["rate"]:
        return plan
    size_max = max(int(_OVERFLOWING_BYTES / rate / plan.time), operation.SIZE_MIN)
    return plan.model_copy(update={"value_size": min(plan.value_size, size_max)})


def overflowing_buffers(plan: Plan) -> Plan:
    """Returns a plan whose values are the largest that were seen to work, and overflow large write buffers.

    Only a load of registers with large values changes. Any other would have to read all that data at its end.
    """
    if not plan.value_size or plan.workload.name not in REGISTERS:
        return plan
    size = in_bytes(LARGE_VALUES[-1])
    rate = ceil(_OVERFLOWING_BYTES / size / plan.time)
    workload = PluginSpec(name=plan.workload.name, options=plan.workload.options | {"rate": rate})
    interval = {"interval": format_duration(round(plan.time / _OVERFLOWING_INTERVALS, 3))}
    nemeses = [PluginSpec(name=nemesis.name, options=nemesis.options | interval) for nemesis in plan.nemeses]
    return with_resting_keys(plan.model_copy(update={"value_size": size, "workload": workload, "nemeses": nemeses}))


# The loads through which a sweep of crash points goes. A store treats pages, megabytes and small records differently.
#
# Each load is as short as its purpose allows, so that the first minute has room for all of them.


class CrashLoad(NamedTuple):
    """The load of one run.

    Attributes:
        size: The position of its values in `SIZES`, or None for integers.
        operations: The most operations that it plans.
        overflows: Whether it is enlarged until it fills the largest usual write buffers.
    """

    size: int | None
    operations: int
    overflows: bool = False

    def applied_to(self, schedule: RandomSchedule) -> RandomSchedule:
        """Returns a schedule with this load. One of the usual duration keeps its operations, for the slow timers."""
        load = schedule.load
        if schedule.time_s:
            load = replace(load, rates=[min(rate, ceil(self.operations / schedule.time_s)) for rate in load.rates])
        return replace(schedule, load=load if self.size is None else replace(load, sizes=SIZES[self.size]))


_INTEGERS = CrashLoad(None, 2400)

_LOADS = (
    CrashLoad(TENS, 2400),  # enough for a checkpoint after every thousand writes
    CrashLoad(HUNDREDS, 1000),
    CrashLoad(PAGES, 700),  # a few megabytes
    CrashLoad(MEGABYTES, 500),
)

OVERFLOWING_LOAD = _LOADS[MEGABYTES]._replace(overflows=True)


def crash_loads_in_turn(accepted: range, first: int) -> Sequence[CrashLoad]:
    """Returns a load for each accepted size of value. They begin with the size `first`, or else with the largest."""
    if not accepted:
        return [_INTEGERS]
    start = min(first, accepted[-1])
    return [_LOADS[(start + step) % len(accepted)] for step in accepted]
