"""Tells the life of a missed value, from its request to the read."""

from __future__ import annotations

import json
from collections.abc import Iterator

from splitbrain.harness._explaining.story.calls import LATE_NS
from splitbrain.harness._explaining.story.file_work import failure
from splitbrain.harness._explaining.story.leaders import leader_changes
from splitbrain.harness._explaining.story.records import Records
from splitbrain.harness._explaining.story.restarts import Restart, first_steps, last_steps, stop_steps
from splitbrain.harness._explaining.story.steps import (
    Cause,
    Step,
    Story,
    fault_step,
    in_order,
    log_step,
    near,
    shortened,
)
from splitbrain.harness._explaining.story.value.causes import Inquiry
from splitbrain.harness._explaining.story.value.disk_steps import first_copy, later_copies
from splitbrain.harness._explaining.story.value.journey import Journey
from splitbrain.harness.running._timeline.accesses import Access
from splitbrain.harness.running._timeline.entries import seconds
from splitbrain.harness.running._timeline.missed import MissedValue
from splitbrain.harness.running._timeline.packets import CLIENT

_DELIVERIES_MAX, _WRITERS_MAX, _LEADERS_MAX = 3, 2, 2
_CHARS_MAX = 60

_REACTION_NS = 10_000_000
"""A node logs a failed call within this time."""


def value_story(records: Records, value: MissedValue) -> Story:
    write, read = value.write, value.read
    journey = Journey(records, value)
    inquiry = Inquiry(records, value, journey)
    cause, restart = inquiry.cause()
    if cause is None:
        restart = max(inquiry.restarts, key=lambda restart: bool(restart.losses(records)), default=None)
    storages = sorted(inquiry.storages.values(), key=lambda storage: not (restart and storage.node == restart.node))
    work = [step for storage in storages for step in first_copy(storage)]
    steps = [
        Step(write.start_ns, CLIENT, write.node, request(write)),
        *_deliveries(journey),
        *work[:_WRITERS_MAX],
        *(later_copies(storages[0], restart.fault.start_ns) if restart and not (cause and cause.steps) else ()),
        *([Step(write.end_ns, write.node, CLIENT, _acknowledgement(write))] if write.is_ok else ()),
        *(_read(sighting, value) for sighting in value.sightings[-1:]),
        *(_around(records, restart, value, cause, is_exact=storages[0].is_exact) if restart else ()),
        *(_blamed(records, cause) if cause else ()),
        *_leaders(records, value, cause),
        _read(read, value),
    ]
    losses = [loss for loss in records.losses if value.last_known_ns <= loss.time_ns <= read.end_ns]
    during = (fault for fault in records.faults if fault.start_ns <= read.end_ns and write.start_ns <= fault.end_ns)
    others = [fault for fault in during if fault_step(fault) not in steps]
    return Story(value.label, in_order(steps), cause=cause, near=near(losses, others, cause))


def request(access: Access) -> str:
    if access.is_read:
        return access.f if access.key is None else f"{access.f} key {access.key}"
    if access.value is None:
        return f"delete key {access.key}"
    verb = "write (compare-and-set)" if access.f == "cas" else access.f
    return f"{verb} {access.value}" + ("" if access.key is None else f" to key {access.key}")


def _acknowledgement(write: Access) -> str:
    offset = f" at offset {write.offsets[0]}" if write.offsets else ""
    return f"acknowledges {'the deletion' if write.value is None else write.value}{offset}"


def _read(read: Access, value: MissedValue) -> Step:
    reply, written = json.dumps(read.value), value.write.value
    if not read.is_read:
        return Step(read.end_ns, CLIENT, read.node, request(read), _acknowledgement(read), f"that offset had {written}")
    if len(reply) > _CHARS_MAX:
        reply = f"{len(read.value):,} values" if isinstance(read.value, list) else shortened(reply, _CHARS_MAX)
    if read.has(written):
        return Step(read.end_ns, CLIENT, read.node, request(read), f"{reply} (the last read that has it)")
    missing = f"{'the deletion' if written is None else written} is missing"
    trouble = f"{missing}: a stale read; a loss is not proven" if value.is_lost is False else missing
    return Step(read.end_ns, CLIENT, read.node, request(read), reply, trouble)


def _deliveries(journey: Journey) -> Iterator[Step]:
    """Yields the messages to the nodes that the read asked, and then the first others."""
    deliveries = sorted(journey.deliveries.values(), key=lambda delivery: delivery.receiver not in journey.asked)
    for sent_ns, arrived_ns, sender, receiver, text, *_ in deliveries[:_DELIVERIES_MAX]:
        trouble = ""
        if arrived_ns is None:
            trouble = "does not arrive"
        elif receiver not in journey.reached_ns or arrived_ns - sent_ns > LATE_NS:
            trouble = f"arrives only at {seconds(arrived_ns)}"
        yield Step(sent_ns, sender, receiver, text, trouble=trouble)


def _around(
    records: Records, restart: Restart, value: MissedValue, cause: Cause | None, *, is_exact: bool
) -> Iterator[Step]:
    """Yields the steps of a restart. What came just before it does not matter if the harm is known."""
    is_known = cause is not None and not cause.is_vague and (cause.faults[0] != restart.fault.id or is_exact)
    yield from stop_steps(records, restart) if is_known else last_steps(records, restart, value.write.end_ns)
    yield from first_steps(records, restart, value.read.end_ns)


def _blamed(records: Records, cause: Cause) -> Iterator[Step]:
    yield from (fault_step(fault) for fault in records.faults if fault.id in cause.faults)
    yield from cause.steps
    if call := cause.failed_call:
        yield Step(call.time_ns, call.node, trouble=failure(call))
        lines = records.logged(call.time_ns, call.time_ns + _REACTION_NS)
        yield from [log_step(line) for line in lines if line.node == call.node][:1]


def _leaders(records: Records, value: MissedValue, cause: Cause | None) -> list[Step]:
    """Returns the last changes of leader since the first blamed fault, and the leader before them."""
    blamed = (fault.start_ns for fault in records.faults if cause and fault.id in cause.faults)
    start_ns = min([value.write.start_ns, *blamed])
    changes = [step for step in leader_changes(records) if step.time_ns <= value.read.end_ns]
    has_changed = any(step.time_ns >= start_ns for step in changes)
    latest = {step.node: step for step in changes[-_LEADERS_MAX:]}
    return list(latest.values()) if has_changed else []
