"""The damage that a fault has left inside a file, and that its node has neither cut off nor overwritten."""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import NamedTuple

from splitbrain.harness._explaining.story.records import Records
from splitbrain.harness.contracts.faults import Effect, FaultSpan
from splitbrain.harness.running._timeline.disk_calls import DiskCall

_RECORD_CALLS_MAX = 4
"""A record is written in fewer calls than this."""


class Damage(NamedTuple):
    """A hole from `start` to `end`, or, if they are equal, the place at which a write was cut short.

    `origin` is the loss, the failed write, or the unsynced write after which the node was stopped, which may be half
    of a record. `failed_sync` had dropped the bytes before a loss revealed that.
    """

    start: int
    end: int
    origin: DiskCall
    failed_sync: DiskCall | None = None


def lasting_damage(records: Records, node: str, file: str, time_ns: int) -> list[Damage]:
    """Returns the damage in a file at a time, in the order of its places."""
    damage: list[Damage] = []
    since_start: list[DiskCall] = []
    """The calls on the file since its last loss."""
    erasures_ns = [stop.start_ns for stop in records.stops(node, 0, time_ns) if is_erased_by(stop, node)]
    for call in records.disk_calls(node, max([records.disk.start_ns, *erasures_ns]), time_ns):
        if call.action == "rename" and file in (call.file, call.new_name) and not call.error:
            damage, since_start = [], []
        elif call.file == file:
            damage += _interrupted(records, since_start, call)
            damage = [*(old for old in damage if not _is_repaired(old, call)), *_caused_by(call, since_start)]
            if call.action == "loss":
                since_start = []
            else:
                since_start.append(call)
    return sorted(damage, key=lambda damage: damage.start)


def is_corrupted_by(fault: FaultSpan, node: str, file: str) -> bool:
    """Returns whether the evidence of a fault that damages files names a file of a node."""
    evidence = fault.nodes.get(node)
    return fault.has(Effect.DAMAGES) and evidence is not None and json.dumps(file) in json.dumps(evidence.measured)


def is_erased_by(fault: FaultSpan, node: str) -> bool:
    return node in fault.nodes and "erased_files" in fault.nodes[node].measured


def _is_repaired(damage: Damage, call: DiskCall) -> bool:
    if call.error:
        return False
    match call.action:
        case "write" if damage.start == damage.end:
            return call.offset < damage.start < call.end or _completes(call, damage.origin)
        case "write":
            return call.offset <= damage.start < call.end
        case "truncate":
            return (call.size or 0) <= damage.start
        case "loss":
            return (call.size or 0) < damage.start
    return call.action in ("create", "remove")


def _completes(write: DiskCall, failed: DiskCall) -> bool:
    """Returns whether a write is the rest of one that was cut short."""
    return bool(failed.error) and (write.offset, write.size) == (failed.offset, failed.size)


def _interrupted(records: Records, earlier: Sequence[DiskCall], call: DiskCall) -> list[Damage]:
    """Returns the end of a file if `call` is the first since a stop that came between a write and its usual sync."""
    last = earlier[-1] if earlier else None
    if last is None or last.action != "write" or last.error or call.action == "loss":
        return []
    is_stopped = bool(records.stops(call.node, last.time_ns, call.time_ns - 1))
    is_usually_synced = is_stopped and any(other.action == "sync" for other in earlier[-_RECORD_CALLS_MAX:])
    return [Damage(last.end, last.end, last)] if is_usually_synced else []


def _caused_by(call: DiskCall, earlier: Sequence[DiskCall]) -> list[Damage]:
    if call.action == "write" and call.error and call.size:  # only a short write has a size
        return [Damage(call.offset, call.offset, call)]
    if call.action != "loss" or call.size is None:
        return []
    size = call.size
    damage = [Damage(start, end, call, _failed_sync(earlier, start)) for start, end in call.lost]
    is_torn = any(write.action == "write" and not write.error and write.offset < size < write.end for write in earlier)
    return [*damage, Damage(size, size, call)] if is_torn else damage


def _failed_sync(calls: Sequence[DiskCall], offset: int) -> DiskCall | None:
    """Returns the first sync after the last write of a byte, if it has failed."""
    sync = None
    for call in reversed(calls):
        if call.action == "sync":
            sync = call
        elif call.action == "write" and not call.error and call.offset <= offset < call.end:
            return sync if sync and sync.error else None
    return None
