"""Tells the life of a missed value, from its request to the read."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator

from splitbrain.harness.judging._impact.failovers import failovers
from splitbrain.harness.running._timeline.entries import seconds
from splitbrain.harness.running._timeline.packets import CLIENT
from splitbrain.harness.running._timeline.story.calls import LATE_NS
from splitbrain.harness.running._timeline.story.file_work import failure, first_work
from splitbrain.harness.running._timeline.story.records import Records
from splitbrain.harness.running._timeline.story.restarts import Restart, first_steps, last_steps
from splitbrain.harness.running._timeline.story.steps import (
    Cause,
    Step,
    Story,
    fault_step,
    in_order,
    log_step,
    near,
    shortened,
)
from splitbrain.harness.running._timeline.story.value.causes import Inquiry
from splitbrain.harness.running._timeline.story.value.journey import Journey
from splitbrain.harness.running._timeline.story.value.missed import Access, MissedValue

_DELIVERIES_MAX, _WRITERS_MAX, _LEADERS_MAX = 3, 2, 2
_CHARS_MAX = 60

_REACTION_NS = 10_000_000
"""A node logs a failed call within this time."""

_NEW_LEADER = re.compile(r"(?:became|becoming|is now|elected) (?:the )?(?:leader|primary|master)|promoted", re.I)


def value_story(records: Records, value: MissedValue) -> Story:
    write, read = value.write, value.read
    journey = Journey(records, value)
    inquiry = Inquiry(records, value, journey)
    cause, restart = inquiry.cause()
    if cause is None:
        restart = max(inquiry.restarts, key=lambda restart: bool(restart.losses(records)), default=None)
    work = [step for node in journey.holders_at(write.end_ns) for step in first_work(inquiry.handling(node))]
    steps = [
        Step(write.start_ns, CLIENT, write.node, _request(write)),
        *_deliveries(journey),
        *work[:_WRITERS_MAX],
        Step(write.end_ns, write.node, CLIENT, f"acknowledges {write.value}"),
        *(_read(sighting, value) for sighting in value.sightings[-1:]),
        *(_around(records, restart, value, cause) if restart else ()),
        *(_blamed(records, cause) if cause else ()),
        *_leaders(records, value, cause)[-_LEADERS_MAX:],
        _read(read, value),
    ]
    losses = [loss for loss in records.losses if value.last_known_ns <= loss.time_ns <= read.end_ns]
    during = (fault for fault in records.faults if fault.start_ns <= read.end_ns and write.start_ns <= fault.end_ns)
    others = [fault for fault in during if fault_step(fault) not in steps]
    return Story(value.label, in_order(steps), cause=cause, near=near(losses, others, cause))


def _request(access: Access) -> str:
    if access.is_read:
        return "read" if access.key is None else f"read key {access.key}"
    verb = "write (compare-and-set)" if access.f == "cas" else access.f
    return f"{verb} {access.value}" + ("" if access.key is None else f" to key {access.key}")


def _read(read: Access, value: MissedValue) -> Step:
    reply, written = json.dumps(read.value), value.write.value
    if len(reply) > _CHARS_MAX:
        reply = f"{len(read.value):,} values" if isinstance(read.value, list) else shortened(reply, _CHARS_MAX)
    if read.has(written):
        return Step(read.end_ns, CLIENT, read.node, _request(read), f"{reply} (the last read that has it)")
    return Step(read.end_ns, CLIENT, read.node, _request(read), reply, f"{written} is missing")


def _deliveries(journey: Journey) -> Iterator[Step]:
    """Yields the messages to the nodes that the read asked, and then the first others."""
    deliveries = sorted(journey.deliveries.values(), key=lambda delivery: delivery.receiver not in journey.asked)
    for sent_ns, arrived_ns, sender, receiver, text in deliveries[:_DELIVERIES_MAX]:
        trouble = ""
        if arrived_ns is None:
            trouble = "does not arrive"
        elif receiver not in journey.reached_ns or arrived_ns - sent_ns > LATE_NS:
            trouble = f"arrives only at {seconds(arrived_ns)}"
        yield Step(sent_ns, sender, receiver, text, trouble=trouble)


def _around(records: Records, restart: Restart, value: MissedValue, cause: Cause | None) -> Iterator[Step]:
    """Yields the steps of a restart. What came just before it does not matter if the harm was done earlier."""
    is_earlier = cause is not None and cause.faults[0] != restart.fault.id
    yield from () if is_earlier else last_steps(records, restart, value.write.end_ns)
    yield from first_steps(records, restart, value.read.end_ns)


def _blamed(records: Records, cause: Cause) -> Iterator[Step]:
    yield from (fault_step(fault) for fault in records.faults if fault.id in cause.faults)
    if call := cause.failed_call:
        yield Step(call.time_ns, call.node, trouble=failure(call))
        lines = records.logged(call.time_ns, call.time_ns + _REACTION_NS)
        yield from [log_step(line) for line in lines if line.node == call.node][:1]


def _leaders(records: Records, value: MissedValue, cause: Cause | None) -> list[Step]:
    """Returns the changes of leader that the nodes logged, or else those that the target reported."""
    blamed = (fault.start_ns for fault in records.faults if cause and fault.id in cause.faults)
    start_ns, end_ns = min([value.write.start_ns, *blamed]), value.read.end_ns
    logged = [log_step(line) for line in records.logged(start_ns, end_ns) if _NEW_LEADER.search(line.text)]
    return logged or [
        Step(change.time_ns, change.successor, text=f"has taken over from {change.former} as the primary")
        for change in failovers(records.history) or ()
        if start_ns <= change.time_ns <= end_ns
    ]
