"""Connects a fault or a loss to a missed value.

The bytes of disk writes are not recorded. A value's files are therefore those to which a node wrote between receiving
the value and its acknowledgement, and each sentence says only what was observed of them.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from functools import cache

from splitbrain.harness.contracts.faults import Effect, FaultSpan
from splitbrain.harness.contracts.faults.description import STOPPING
from splitbrain.harness.judging._impact.failovers import failovers
from splitbrain.harness.running._timeline.diagnosis.disk_losses import DiskLoss
from splitbrain.harness.running._timeline.disk_calls import DiskCall, is_same_file
from splitbrain.harness.running._timeline.entries import seconds
from splitbrain.harness.running._timeline.story.file_work import failure, named
from splitbrain.harness.running._timeline.story.records import Records, cuts, nodes_of
from splitbrain.harness.running._timeline.story.restarts import Restart, is_still_torn
from splitbrain.harness.running._timeline.story.steps import Cause
from splitbrain.harness.running._timeline.story.value.journey import Journey
from splitbrain.harness.running._timeline.story.value.missed import MissedValue


class Inquiry:
    """The evidence on one value."""

    def __init__(self, records: Records, value: MissedValue, journey: Journey) -> None:
        self._records = records
        self._value = value
        self._journey = journey
        self._holders = journey.holders_at(value.write.end_ns)
        self._failures = cache(self._find_failures)
        self._tear = cache(self._find_tear)
        self.restarts = self._restarts()
        """The restarts of the nodes that had the value, between its last sighting and the read."""

    def cause(self) -> tuple[Cause | None, Restart | None]:
        """Returns the most specific cause, and the restart in which the value disappeared, if it is known."""
        decisive = list(filter(self._is_decisive, self.restarts))
        for rule in (self._failed_call, self._unsynced_write, self._torn_file):
            for restart in decisive:
                if cause := next(rule(restart), None):
                    return cause, restart
        if cause := next(self._partition(), None):
            return cause, None
        if len({restart.fault.id for restart in decisive}) == 1:
            restart = max(decisive, key=lambda restart: (bool(self._writes(restart.node)), self._rank(restart.node)))
            return self._forgotten(restart), restart
        return next(self._undelivered(), None), None

    def handling(self, node: str) -> list[DiskCall]:
        """Returns a node's disk calls from its receipt of the value until the acknowledgement."""
        return self._records.disk_calls(node, self._journey.reached_ns[node], self._value.write.end_ns)

    def _restarts(self) -> list[Restart]:
        restarts = (
            Restart(fault, node)
            for node, reached_ns in self._journey.reached_ns.items()
            for fault in self._records.stops(node, max(reached_ns, self._value.last_known_ns), self._value.read.end_ns)
        )
        return sorted(restarts, key=lambda restart: restart.fault.start_ns)

    def _is_decisive(self, restart: Restart) -> bool:
        """Returns whether the read depended on what a node remembered. One replica of several may forget freely."""
        is_back = restart.fault.end_ns <= self._value.read.end_ns
        storing = [node for node in self._holders if self._writes(node)]
        if storing and restart.node in self._holders and restart.node not in storing:  # it only passed the value on
            return False
        has_stopped_all = {*(storing or self._holders), *self._journey.asked} <= {node for _, node in self.restarts}
        return is_back and (restart.node in self._journey.asked or has_stopped_all)

    def _rank(self, node: str) -> tuple[bool, int]:
        return node in self._journey.asked, self._journey.reached_ns[node]

    def _writes(self, node: str) -> dict[str, DiskCall]:
        """Returns the first write to each of the value's files."""
        return {call.file: call for call in reversed(self.handling(node)) if call.action == "write"}

    def _find_failures(self, node: str) -> list[DiskCall]:
        """Returns the first failed call of each kind that may have harmed the value, before and during its handling."""
        reached_ns, acknowledged_ns = self._journey.reached_ns[node], self._value.write.end_ns
        started_ns = max((fault.start_ns for fault in self._records.stops(node, 0, acknowledged_ns)), default=0)
        files = self._writes(node)
        failures: dict[tuple[str, str, bool], DiskCall] = {}
        for call in self._records.disk_calls(node, started_ns, acknowledged_ns):
            if not (call.error and call.file in files):
                continue
            is_own = call.time_ns >= reached_ns
            if is_own or (call.file and not self._records.may_have_repaired(node, call.file, call.time_ns, reached_ns)):
                failures.setdefault((call.action, call.file, is_own), call)
        return list(failures.values())

    def _failed_call(self, restart: Restart) -> Iterator[Cause]:
        """An earlier failure does not count if the value was lost for want of a sync anyway."""
        node = restart.node
        for call in self._failures(node):
            loss = next(_of_files(restart.losses(self._records), [call.file]), None)
            is_own = call.time_ns >= self._journey.reached_ns[node]
            has_left_damage = loss or call.action == "write"
            if is_own or (has_left_damage and not any(self._unsynced_write(restart))):
                active = (fault for fault in self._records.faults if fault.may_hold_at(call.time_ns))
                blamed = [fault.id for fault in active if fault.has(Effect.IMPAIRS) and node in nodes_of(fault)]
                text = f"At {seconds(call.time_ns)}, {failure(call)}, but {node} went on and acknowledged the value."
                yield Cause(text, (*blamed, restart.fault.id), loss, call)

    def _unsynced_write(self, restart: Restart) -> Iterator[Cause]:
        writes = self._writes(restart.node)
        for loss in _of_files(restart.losses(self._records), writes):
            if self._has_spared(loss):
                continue
            if not any(self._is_synced(write, loss.time_ns) for write in writes.values()):
                yield Cause.of_loss(f"{loss.node} had not synced {named(loss.file)} since it received the value.", loss)
            elif loss.is_name_lost:
                yield Cause.of_loss(f"{loss.node} had written to {named(loss.file)}, whose name was not durable.", loss)

    def _has_spared(self, loss: DiskLoss) -> bool:
        """Returns whether a file lost only what was appended after the value, and after the node's latest start."""
        if not loss.end_bytes:
            return False
        stops = self._records.stops(loss.node, self._value.write.end_ns, loss.time_ns - 1)
        since_ns = (stops[-1].start_ns if stops else self._value.write.end_ns) + 1
        if self._records.may_have_repaired(loss.node, loss.file, since_ns, loss.time_ns):
            return False
        calls = self._records.disk_calls(loss.node, since_ns, loss.time_ns)
        writes = (call for call in calls if call.action == "write" and not call.error)
        return sum(write.size or 0 for write in writes if is_same_file(write.file, loss.file)) >= loss.end_bytes

    def _is_synced(self, write: DiskCall, until_ns: int) -> bool:
        """Returns whether a sync may have covered a write."""
        later = self._records.disk_calls(write.node, write.time_ns, until_ns)
        syncs = (call for call in later if call.action == "sync" and not call.error)
        return any(not (sync.file and write.file) or is_same_file(sync.file, write.file) for sync in syncs)

    def _find_tear(self, node: str) -> DiskLoss | None:
        written_ns = self._value.write.end_ns
        earlier = (loss for loss in self._records.losses if loss.node == node and loss.time_ns < written_ns)
        losses = _of_files(earlier, self._writes(node))
        return next((loss for loss in losses if is_still_torn(self._records, loss, written_ns)), None)

    def _torn_file(self, restart: Restart) -> Iterator[Cause]:
        if loss := self._tear(restart.node):
            text = (
                f"{loss.node} went on writing to {named(loss.file)} without cutting off the torn end that "
                f"{loss.fault} had left, and the value was gone after a later restart."
            )
            yield Cause(text, (loss.fault, restart.fault.id), loss)

    def _forgotten(self, restart: Restart) -> Cause:
        fault, node = restart
        text = f"{node} had the value before {fault.id}, but it was gone after the restart."
        reached_ns = self._journey.reached_ns[node]
        calls = self._records.disk_calls(node, reached_ns, fault.start_ns)
        if self._records.has_disk_calls_since(reached_ns) and not any(call.action != "open" for call in calls):
            return Cause(f"{text} It had neither written nor synced a file since it received the value.", (fault.id,))
        opened = self._records.disk_calls(node, fault.start_ns + 1, self._value.read.end_ns)
        reopened = _of_files(restart.losses(self._records), {call.file for call in opened if call.action == "open"})
        return Cause(text, (fault.id,), next((loss for loss in reopened if loss.is_emptied), None))

    def _partition(self) -> Iterator[Cause]:
        write, read, asked = self._value.write, self._value.read, self._journey.asked
        changes = failovers(self._records.history) or ()
        successors = {change.successor for change in changes if write.start_ns <= change.time_ns <= read.end_ns}
        for fault in self._records.faults:
            text = f"{write.node} acknowledged the value, but {fault.id} kept it from"
            if all(self._keeps_from(fault, node) for node in asked):
                yield Cause(f"{text} {read.node}, which answered the read without it.", (fault.id,))
            for node in sorted(successors):
                if self._keeps_from(fault, node):
                    yield Cause(f"{text} {node}, which then became the primary.", (fault.id,))

    def _keeps_from(self, fault: FaultSpan, node: str) -> bool:
        """Returns whether a partition was in the value's way to a node, which is not known to have got it later."""
        if self._has_had(node):
            return False
        if delivery := self._journey.deliveries.get(node):
            return fault.may_hold_at(delivery.sent_ns) and cuts(fault, delivery.sender, node)
        return all(cuts(fault, other, node) for other in self._holders) and self._explains_absence(fault, node)

    def _explains_absence(self, fault: FaultSpan, node: str) -> bool:
        """A node that restarted after the fault may instead have got the value unnoticed, and then lost it."""
        write, read = self._value.write, self._value.read
        return fault.may_hold_at(write.end_ns) and not self._records.stops(node, fault.end_ns + 1, read.end_ns)

    def _has_had(self, node: str) -> bool:
        return node in self._journey.reached_ns or any(read.node == node for read in self._value.sightings)

    def _undelivered(self) -> Iterator[Cause]:
        write, read = self._value.write, self._value.read
        if any(map(self._has_had, self._journey.asked)):
            return
        for fault in self._records.faults:
            if fault.has(*STOPPING) and read.node in nodes_of(fault) and self._explains_absence(fault, read.node):
                text = f"{fault.id} had stopped {read.node} when {write.node} acknowledged the value."
                yield Cause(f"{text} {read.node} then answered the read without it.", (fault.id,))
        if delivery := self._journey.deliveries.get(read.node):
            fate = f"arrived only at {seconds(delivery.arrived_ns)}" if delivery.arrived_ns else "had not arrived"
            yield Cause(f"{read.node} answered the read, although the message with the value {fate}.")


def _of_files(losses: Iterable[DiskLoss], files: Collection[str]) -> Iterator[DiskLoss]:
    return (loss for loss in losses if any(is_same_file(name, file) for name in loss.names for file in files))
