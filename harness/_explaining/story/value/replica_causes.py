"""The causes of a missed value that lie between nodes. Each rule says only what was observed."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator
from functools import cached_property

from splitbrain.harness._explaining.story.asides import has_disturbed
from splitbrain.harness._explaining.story.leaders import leader_at, leader_changes
from splitbrain.harness._explaining.story.records import Records, cuts, nodes_of
from splitbrain.harness._explaining.story.steps import Cause, Step
from splitbrain.harness._explaining.story.value.journey import Delivery, Journey
from splitbrain.harness.contracts.faults import Effect, FaultSpan
from splitbrain.harness.contracts.faults.description import STOPPING
from splitbrain.harness.running._timeline.accesses import Access, accesses_before
from splitbrain.harness.running._timeline.entries import duration, seconds
from splitbrain.harness.running._timeline.missed import MissedValue

_TIMESTAMPS_APART_MAX = 1e-4
"""The relative difference between two times since 1970 that are two days apart. Checksums and IDs differ by more."""


class Replication:
    """The evidence on the way of one value to the node that answered the read."""

    def __init__(self, records: Records, value: MissedValue, journey: Journey) -> None:
        self._records = records
        self._value = value
        self._journey = journey
        self._write, self._read = value.write, value.read
        self._holders = journey.holders_at(value.write.end_ns)

    def causes(self) -> Iterator[Cause]:
        """Yields the causes, the most specific first."""
        yield from self._unfinished_write()
        yield from self._wrong_timestamp()
        yield from self._partition()
        yield from self._stopped_writer()
        yield from self._overwritten()
        yield from self._undelivered()

    def _unfinished_write(self) -> Iterator[Cause]:
        """Blames a read that returned the value of a write in progress, if the next one asked nodes that lacked it."""
        if self._write.is_ok or not self._value.sightings or not self._journey.is_traceable:
            return
        seen, read = self._value.sightings[0], self._read
        holders = self._journey.holders_at(read.start_ns)
        stops = [fault for node in holders for fault in self._restarts(node)]
        if not stops and read.node not in holders:
            text = (
                f"{seen.node} returned the value to a reader while its write was unfinished, and only "
                f"{_listed(holders)} had it. That read did not store the value on other nodes first, and a later "
                f"one on {read.node} went by nodes that still lacked it."
            )
            calls = [delivery.call for delivery in self._journey.deliveries.values()]
            faults = (fault for fault in self._records.faults if any(has_disturbed(fault, call) for call in calls))
            yield Cause(text, [fault.id for fault in faults])

    def _wrong_timestamp(self) -> Iterator[Cause]:
        """Blames the clocks if an earlier write has the later timestamp, or may have it."""
        write, older = self._write, self._value.older
        if older is None or older.end_ns > write.start_ns:
            return
        skews = [fault for fault in self._records.faults if self._favours(fault, older)]
        new, old = (next((d.timestamp for d in way if d.timestamp), "") for way in self._ways())
        if new and old and not skews and not math.isclose(float(old), float(new), rel_tol=_TIMESTAMPS_APART_MAX):
            return
        if new and old and float(old) > float(new):
            evidence = f"The earlier write of {older.value} carries a later timestamp ({old}) than the value ({new})"
        elif skews and not (new and old) and self._has_had(self._read.node) and not self._restarts(self._read.node):
            evidence = f"{self._read.node} had received the value, but preferred the earlier write of {older.value}"
        else:
            return
        clocks = f". {self._wrong_clock(skews[0], older)}" if skews else ""
        sent = [_step(delivery) for delivery in self._journey.of_kept[:1]]
        yield Cause(f"{evidence}{clocks}.", [fault.id for fault in skews[:1]], steps=sent)

    def _wrong_clock(self, fault: FaultSpan, older: Access) -> str:
        hit = (write for write in (self._write, older) if fault.may_hold_at(write.end_ns))
        write = next((write for write in hit if write.node in nodes_of(fault)), self._write)
        offset_ms = fault.resolved.get("offsets_ms", {}).get(write.node, 0)
        change = f"{duration(abs(offset_ms) * 1e6)} {'ahead' if offset_ms > 0 else 'behind'}" if offset_ms else "wrong"
        return f"When {write.node} took {write.value}, its clock was {change}, because of {fault.id}"

    def _ways(self) -> tuple[list[Delivery], list[Delivery]]:
        return self._journey.of_value, self._journey.of_kept

    def _favours(self, fault: FaultSpan, older: Access) -> bool:
        """Returns whether a clock fault may have dated an older write after the value."""
        if not fault.has(Effect.SKEWS):
            return False
        offsets = fault.resolved.get("offsets_ms")
        hit = [write for write in (older, self._write) if fault.may_hold_at(write.end_ns)]
        if not isinstance(offsets, dict):
            return any(write.node in nodes_of(fault) for write in hit)
        ahead_ms, behind_ms = (offsets.get(write.node, 0) if write in hit else 0 for write in (older, self._write))
        return bool((ahead_ms - behind_ms) * 1e6 >= self._write.start_ns - older.end_ns)

    def _partition(self) -> Iterator[Cause]:
        write, read = self._write, self._read
        for fault in self._records.faults:
            if all(self._keeps_from(fault, node) for node in self._journey.asked):
                yield self._across(fault, read.node, f"{read.node} answered the read without it{self._when(fault)}.")
            for node in sorted(self._successors):
                if self._keeps_from(fault, node):
                    fate = " without the value" if self._value.is_lost is False else ", and the value was discarded"
                    yield self._across(fault, node, f"{node} then became the primary{fate}.")
            for rival in self._later_writes:
                is_prevailing = read.has(rival.value) and self._has_had(read.node) and not self._restarts(read.node)
                if is_prevailing and fault.may_hold_at(rival.end_ns) and self._cuts_off(fault, rival.node):
                    text = f"Both sides accepted writes, and only those of {rival.node}'s side remained."
                    if fault.may_hold_at(write.end_ns) and fault.end_ns <= read.end_ns:
                        yield self._across(fault, rival.node, text)

    def _across(self, fault: FaultSpan, node: str, consequence: str) -> Cause:
        """Describes a value that a partition kept from a node, and which side went on without the other."""
        write = self._write
        nodes = sorted({*nodes_of(fault), write.node, node})
        near = [other for other in nodes if not (cuts(fault, write.node, other) or cuts(fault, other, write.node))]
        had = f", when only {_listed(self._holders)} had it" if self._journey.is_traceable else ""
        text = f"{write.node} {self._accepted()}{had}. {fault.id} kept it from {node}."
        if len(nodes) > 2 and 2 * len(near) < len(nodes) and fault.may_hold_at(write.end_ns):
            text = f"{write.node} {self._accepted()} although {fault.id} had cut it off from the majority."
        elif len(nodes) > 2 and 2 * len(near) > len(nodes) and node not in near:
            text = f"{write.node} {self._accepted()} on the majority's side of {fault.id}, which had cut off {node}."
        own = [access for access in self._writes if access.node == node and fault.may_hold_at(access.start_ns)]
        rival = (
            f" During the partition, {node} acknowledged writes too." if own and own[0].end_ns < fault.end_ns else ""
        )
        leader = leader_at(self._records, fault.start_ns)
        role = f" {leader} had been the leader when the partition began." if leader in (write.node, node) else ""
        return self._with_clock(Cause(f"{text} {consequence}{rival}{role}", (fault.id,)), leader)

    def _with_clock(self, cause: Cause, leader: str) -> Cause:
        """Adds the wrong clock of a former leader that went on serving, because a lease depends on it."""
        accesses = [access for access in (self._write, self._read) if access.node == leader]
        for fault in self._records.faults:
            is_active = any(fault.may_hold_at(access.start_ns) for access in accesses)
            if is_active and fault.has(Effect.SKEWS) and leader in nodes_of(fault):
                text = f"{cause.text} Its clock was wrong because of {fault.id}, which may have prolonged a lease."
                return Cause(text, (*cause.faults, fault.id))
        return cause

    def _when(self, fault: FaultSpan) -> str:
        if fault.may_hold_at(self._read.start_ns):
            return f", {self._source()}, during the partition"
        return f", {duration(self._read.start_ns - fault.end_ns)} after the partition had ended"

    def _stopped_writer(self) -> Iterator[Cause]:
        """Blames the stop of the only nodes that had the value, if another one has answered in their place."""
        write, read = self._write, self._read
        if not self._journey.is_traceable or any(map(self._has_had, self._journey.asked)):
            return
        for fault in self._records.faults:
            if fault.has(*STOPPING) and write.start_ns <= fault.start_ns <= read.end_ns:
                holders = self._journey.holders_at(fault.start_ns)
                if set(holders) <= set(nodes_of(fault)) and read.node not in nodes_of(fault):
                    text = (
                        f"{write.node} {self._accepted()} without waiting for {read.node}. Only {_listed(holders)} had "
                        f"it when {fault.id} came {duration(max(fault.start_ns - write.end_ns, 0))} later, and "
                        f"{read.node} went on without it."
                    )
                    yield Cause(text, (fault.id,))

    def _overwritten(self) -> Iterator[Cause]:
        """Blames a message that brought a register's older value to a node after the newer one."""
        read, older = self._read, self._value.older
        for delivery in reversed(self._journey.of_kept) if older else ():
            node = delivery.receiver
            since_ns = self._journey.reached_ns.get(node, self._write.start_ns)
            is_news = node == read.node and not self._has_had(node)
            if is_news or node not in self._journey.asked or not delivery.has_arrived(since_ns, read.start_ns):
                continue
            if not self._restarts(node) and (delivery.arrived_ns or 0) >= self._value.last_known_ns:
                faults = [fault.id for fault in self._records.faults if has_disturbed(fault, delivery.call)]
                text = (
                    f"A message that {delivery.sender} had sent at {seconds(delivery.sent_ns)} brought the older value "
                    f"{read.value} to {node} at {seconds(delivery.arrived_ns or 0)}, after the newer one was written."
                )
                yield Cause(f"{text} {node} then returned the older value.", faults[:1], steps=[_step(delivery)])

    def _undelivered(self) -> Iterator[Cause]:
        write, read = self._write, self._read
        if any(map(self._has_had, self._journey.asked)):
            return
        for fault in self._records.faults:
            if fault.has(*STOPPING) and read.node in nodes_of(fault) and self._explains_absence(fault, read.node):
                text = f"{fault.id} had stopped {read.node} when {write.node} {self._accepted()}."
                later = duration(max(read.start_ns - fault.end_ns, 0))
                answer = (
                    f"{later} after it was back, {read.node} answered the read from its own state, without the value."
                )
                was_leader = leader_at(self._records, fault.start_ns) == read.node
                role = " It had been the leader before." if was_leader else ""
                yield Cause(f"{text} {answer}{role}", (fault.id,))
        text = (
            f"{write.node} {self._accepted()} without waiting for {read.node}, which answered the read {self._source()}"
        )
        if delivery := self._journey.deliveries.get(read.node):
            fate = f"arrived only at {seconds(delivery.arrived_ns)}" if delivery.arrived_ns else "had not arrived"
            faults = [fault.id for fault in self._records.faults if has_disturbed(fault, delivery.call)]
            yield Cause(f"{text}. The message with the value {fate}.", faults[:1])
        elif self._journey.is_traceable and not self._restarts(read.node):
            yield Cause(f"{text}. No message had brought the value to {_listed(self._journey.asked)}.")

    def _source(self) -> str:
        asked = self._journey.asked
        return "from its own state" if len(asked) == 1 else f"from the copies of {_listed(asked)}"

    def _accepted(self) -> str:
        return "acknowledged the value" if self._write.is_ok else "took the value"

    @cached_property
    def _successors(self) -> set[str]:
        """The nodes that became the leader between the write, or the partition at that time, and the read."""
        cut_ns = (fault.start_ns for fault in self._records.faults if fault.may_hold_at(self._write.end_ns))
        since_ns = min([self._write.start_ns, *cut_ns])
        changes = leader_changes(self._records)
        return {step.node for step in changes if since_ns <= step.time_ns <= self._read.end_ns} - {self._write.node}

    @cached_property
    def _writes(self) -> list[Access]:
        """The acknowledged writes to the value's key."""
        accesses = accesses_before(self._records.history, self._write.key, self._read.start_ns)
        return [access for access in accesses if access.is_ok and not access.is_read]

    @cached_property
    def _later_writes(self) -> list[Access]:
        """The latest write of each other node that the read has returned."""
        returned = (write for write in self._writes if write.node != self._write.node and self._read.has(write.value))
        during = (write for write in returned if self._is_in_same_partition(write))
        return list({write.node: write for write in during}.values())

    def _is_in_same_partition(self, rival: Access) -> bool:
        holding = (fault for fault in self._records.faults if fault.may_hold_at(self._write.end_ns))
        return any(fault.has(Effect.CUTS) and fault.may_hold_at(rival.end_ns) for fault in holding)

    def _cuts_off(self, fault: FaultSpan, node: str) -> bool:
        return all(cuts(fault, holder, node) for holder in self._holders)

    def _keeps_from(self, fault: FaultSpan, node: str) -> bool:
        """Returns whether a partition was in the value's way to a node, which is not known to have got it later."""
        if self._has_had(node):
            return False
        if delivery := self._journey.deliveries.get(node):
            return fault.may_hold_at(delivery.sent_ns) and cuts(fault, delivery.sender, node)
        return self._cuts_off(fault, node) and self._explains_absence(fault, node)

    def _explains_absence(self, fault: FaultSpan, node: str) -> bool:
        """A node that restarted after the fault may instead have got the value unnoticed, and then lost it."""
        later_stops = self._records.stops(node, fault.end_ns + 1, self._read.end_ns)
        return fault.may_hold_at(self._write.end_ns) and not later_stops

    def _has_had(self, node: str) -> bool:
        return node in self._journey.reached_ns or any(read.node == node for read in self._value.sightings)

    def _restarts(self, node: str) -> list[FaultSpan]:
        return self._records.stops(node, self._value.last_known_ns, self._read.end_ns)


def _step(delivery: Delivery) -> Step:
    arrival = f"arrives at {seconds(delivery.arrived_ns)}" if delivery.arrived_ns else "does not arrive"
    return Step(delivery.sent_ns, delivery.sender, delivery.receiver, delivery.text, trouble=f"older value; {arrival}")


def _listed(nodes: Iterable[str]) -> str:
    return " and ".join(sorted(nodes))
