"""The steps around a restart: a node's last disk calls and reply, its losses, and its first calls and log lines."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from splitbrain.harness._explaining.diagnosis.disk_losses import DiskLoss
from splitbrain.harness._explaining.story.calls import between
from splitbrain.harness._explaining.story.file_work import first_work, last_work
from splitbrain.harness._explaining.story.records import Records
from splitbrain.harness._explaining.story.steps import Step, fault_step, log_step, shortened
from splitbrain.harness.contracts.faults import Effect, FaultSpan
from splitbrain.harness.running._timeline.search import looks_like_error

_LAST_WORK_NS = 1_000_000_000
_LINES_MAX = 2
_CHARS_MAX = 60


class Restart(NamedTuple):
    """A fault that stopped `node`."""

    fault: FaultSpan
    node: str

    def losses(self, records: Records) -> list[DiskLoss]:
        return [loss for loss in records.losses if (loss.fault, loss.node) == (self.fault.id, self.node)]


def last_steps(records: Records, restart: Restart, since_ns: int) -> Iterator[Step]:
    """Yields what a node did last, after `since_ns`, and then the fault."""
    stop_ns = restart.fault.start_ns
    since_ns = max(since_ns, stop_ns - _LAST_WORK_NS)
    received = (call for call in between(records.calls, since_ns, stop_ns) if call.entry.peer == restart.node)
    answered = [call for call in received if call.reply and call.is_change and not call.entry.is_error]
    for call in answered[-1:]:
        text, reply = shortened(call.text, _CHARS_MAX), shortened(call.reply, _CHARS_MAX)
        yield Step(call.time_ns, call.entry.node, restart.node, text, f"{reply} (the last change that it answers)")
    yield from last_work(records.disk_calls(restart.node, since_ns, stop_ns))
    yield from stop_steps(records, restart)


def stop_steps(records: Records, restart: Restart) -> Iterator[Step]:
    """Yields the fault, and the stop of the node if that came later."""
    fault = next(fault for fault in records.faults if fault.id == restart.fault.id)
    yield fault_step(fault)
    if fault.start_ns != restart.fault.start_ns:
        how = "loses its power" if fault.has(Effect.RESTARTS) else "exits"
        yield Step(restart.fault.start_ns, restart.node, trouble=f"{how} in {fault.id}")


def first_steps(records: Records, restart: Restart, until_ns: int) -> Iterator[Step]:
    """Yields what a node did from its restart until its first reply. Errors are preferred to other log lines."""
    node, start_ns = restart.node, restart.fault.start_ns + 1
    received = (call.entry for call in between(records.calls, start_ns, until_ns) if call.entry.peer == node)
    served_ns = next((entry.arrived_ns for entry in received if entry.reply and entry.arrived_ns), until_ns)
    end_ns = min([until_ns, *(fault.start_ns for fault in records.stops(node, start_ns, until_ns))])
    ready_ns = min(end_ns, max(served_ns, restart.fault.healed_at_ns or 0))
    yield from first_work(records.disk_calls(node, start_ns, ready_ns))
    lines = [line for line in records.logged(start_ns, ready_ns) if line.node == node]
    errors = list(filter(looks_like_error, lines))
    yield from map(log_step, (errors or lines)[-_LINES_MAX:])


def contacts(records: Records, restart: Restart, peer: str, until_ns: int) -> list[Step]:
    """Returns the answered exchanges between a restarted node and another one."""
    calls = (call for call in between(records.calls, restart.fault.end_ns, until_ns) if call.reply)
    return [
        Step(
            call.time_ns,
            call.entry.node,
            call.entry.peer,
            shortened(call.text, _CHARS_MAX),
            shortened(call.reply, _CHARS_MAX),
        )
        for call in calls
        if {call.entry.node, call.entry.peer} == {restart.node, peer}
    ]
