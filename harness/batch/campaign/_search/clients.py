"""Chooses what the clients of a plan do: their number, the options of their workload, and the size of their values."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from math import ceil
from random import Random
from typing import Any

from splitbrain.harness.batch.campaign._costs import final_reads_max
from splitbrain.harness.batch.campaign._profiling.profile import Profile
from splitbrain.harness.batch.campaign._search.drafting import Draft
from splitbrain.harness.batch.campaign._search.schedule import (
    Load,
)
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace, measures_time
from splitbrain.harness.batch.campaign._search.value_sizes import PADDED_MAX, accepted_sizes
from splitbrain.harness.contracts import payloads
from splitbrain.harness.contracts._data_effects import CONSUME, READ, WITH_STEPS, usual_effect
from splitbrain.harness.contracts.observations import DEFAULT_CLAIMS
from splitbrain.harness.contracts.units import format_duration
from splitbrain.harness.contracts.workload import LOST_WRITES
from splitbrain.harness.running.planning._loads.resting_keys import REGISTERS, going_through
from splitbrain.harness.running.planning._resolving.factories import make
from splitbrain.harness.running.planning.plan import Plan, PluginSpec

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
        options, clients = {"mix": _churning_mix(space, draft), "keys": keys}, CLIENTS[0]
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
    keys = getattr(make("workloads", workload, concurrency=plan.concurrency), "keys", None)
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
    return size if draft.workload in profile.large_values else min(size, in_bytes(PADDED_MAX))


def in_bytes(size: str) -> int:
    return Plan.build({"target": "none", "value_size": size}).value_size


def with_few_reads(space: SearchSpace, workload: str, load: Load, size: int) -> Load:
    """Adapts a load to large values if each of its reads returns all writes. The cost would grow with their square."""
    if size <= in_bytes(PADDED_MAX) or READ not in map(usual_effect, _without_reads(space, workload).get("mix", ())):
        return load
    return replace(load, writes_only=True, clients=CLIENTS[:1])


def affordable_size_and_rate(wanted_size: int, rate: float, time_s: float) -> tuple[int, float]:
    """Lowers the rate, and then the size of the values, until a load of `time_s` writes little enough."""
    bytes_per_s = max(_LARGE_BYTES_MAX / time_s, _LARGE_RATE_MIN * payloads.SIZE_MIN)
    size = min(wanted_size, int(bytes_per_s / _LARGE_RATE_MIN))
    return size, min(rate, round(bytes_per_s / size))


def with_values_for_rate(plan: Plan, rate: float) -> Plan:
    """Shrinks the values of a plan that will run at a higher rate, until it writes no more than the heaviest load."""
    if not plan.value_size or rate <= plan.workload.options["rate"]:
        return plan
    size_max = max(int(_OVERFLOWING_BYTES / rate / plan.time), payloads.SIZE_MIN)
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
