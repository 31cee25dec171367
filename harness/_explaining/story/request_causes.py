"""The causes of a failed test that its ID leads to. Each rule says only what was observed."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import chain

from splitbrain.harness._explaining.story.asides import has_disturbed
from splitbrain.harness._explaining.story.calls import Call, between, nested_in
from splitbrain.harness._explaining.story.clues import Clue
from splitbrain.harness._explaining.story.records import Records, nodes_of
from splitbrain.harness._explaining.story.restarts import Restart, first_steps, stop_steps
from splitbrain.harness._explaining.story.selection import Selection
from splitbrain.harness._explaining.story.steps import Cause, Step, fault_step, shortened
from splitbrain.harness._explaining.story.value.causes import LOSSES
from splitbrain.harness._explaining.story.value.disk_steps import first_copy
from splitbrain.harness._explaining.story.value.storage import Storage
from splitbrain.harness.contracts.faults import Effect, FaultSpan
from splitbrain.harness.running._timeline.accesses import Access
from splitbrain.harness.running._timeline.entries import duration, seconds
from splitbrain.harness.running._timeline.missed import MissedValue
from splitbrain.harness.running._timeline.packets import CLIENT

_CHARS_MAX = 50
_ADDS = re.compile(r"^(?:POST|INSERT|INCR\w*|DECR\w*|HINCRBY|[LR]PUSH|XADD|PUBLISH) |\b(\w+) = \1 ?[-+]", re.I)
"""Matches a change that has another effect when it is made twice."""

_EMPTY = re.compile(r"(?:^|OK |Content)(?:null|nil|\(nil\)|no rows|\[\]|\{\})?$")
"""Matches a reply without a result."""


class RequestInquiry:
    """The evidence on the calls `own`, which mention the ID of the first of `clues`. The test failed at `end_ns`."""

    def __init__(
        self,
        records: Records,
        traffic: Sequence[Call],
        own: Sequence[Call],
        selection: Selection,
        clues: Sequence[Clue],
        end_ns: int,
    ) -> None:
        self._records = records
        self._traffic = traffic
        self._own = own
        self._selection = selection
        self._clue, *self._other_clues = clues
        self._end_ns = end_ns
        self._faults = [fault for fault in records.faults if fault.start_ns <= end_ns]

    def cause(self, missing: Call | None) -> Cause | None:
        """Returns the most specific cause. `missing` is an example of a request that the ID never got."""
        patterns = chain(self._straggler(), self._race(), self._second_effect())
        of_id = chain(
            self._crossed_reply(),
            self._overtaken(),
            self._unrecognized_retry(),
            self._forgotten(missing),
            self._cut_short(missing),
            self._abandoned(),
        )
        return next(patterns, None) or (next(of_id, None) if self._clue.id else None)

    def _straggler(self) -> Iterator[Cause]:
        if late := self._selection.straggler:
            yield Cause(f"The change of {seconds(late.time_ns)} arrived after {late.entry.node} had given it up.")

    def _race(self) -> Iterator[Cause]:
        if race := self._selection.race:
            node = race.write.entry.node
            text = f"{node} read and then changed the data, and another change came in between"
            pauses = self._hits(node, Effect.PAUSES, race.read.time_ns, race.write.time_ns)
            paused = f", while {pauses[0].id} had suspended {node}" if pauses else ""
            yield Cause(f"{text}{paused}.", steps=list(map(fault_step, pauses[:1])))

    def _second_effect(self) -> Iterator[Cause]:
        if repeat := self._selection.second_effect:
            yield self._repetition(self._selection.repeats[repeat], repeat)

    def _unrecognized_retry(self) -> Iterator[Cause]:
        """Blames an identical retry if the callee has restarted since, or if nothing in it marks it as a retry."""
        for repeat, first in self._selection.repeats.items():
            if first.is_handled and first.reply and repeat.is_handled and not repeat.difference_from(first):
                has_restarted = self._hits(first.entry.peer, Effect.RESTARTS, first.time_ns, repeat.time_ns)
                if has_restarted or (_ADDS.search(first.text) and not first.has_attempt_field):
                    yield self._repetition(first, repeat)

    def _repetition(self, first: Call, repeat: Call) -> Cause:
        caller, callee = first.entry.node, first.entry.peer
        text = f"{callee} handled the request of {seconds(first.time_ns)} again at {seconds(repeat.time_ns)}"
        if difference := repeat.difference_from(first):
            text += f", with {difference}"
        faults = self._disturbers(self._selection.mishaps(first, repeat))
        if faults:
            text += f", after {faults[0].id} had disturbed the first attempt"
        # A restart makes a callee forget the first attempt. Without another reason, it makes a caller repeat it.
        suspects = [(callee, Effect.RESTARTS)] * (not difference)
        suspects += [(caller, Effect.RESTARTS), (caller, Effect.PAUSES)] * (not faults)
        for node, effect in suspects:
            for fault in self._hits(node, effect, first.time_ns, repeat.time_ns)[:1]:
                verb = "restarted" if effect is Effect.RESTARTS else "suspended"
                blamed = list(dict.fromkeys(blamed.id for blamed in [*faults, fault]))
                return Cause(f"{text}. In between, {fault.id} had {verb} {node}.", blamed, steps=[fault_step(fault)])
        return Cause(f"{text}.", [fault.id for fault in faults])

    def _crossed_reply(self) -> Iterator[Cause]:
        """Blames a connection on which the failure's two IDs were asked for in turn, after a reply had been late."""
        others = [clue for clue in self._other_clues if clue.id != self._clue.id and not clue.is_serial]
        latest: dict[tuple[str, str, str], Call] = {}
        origins: dict[tuple[str, str, str], Call] = {}
        for call in self._traffic if others else ():
            previous, latest[call.connection] = latest.get(call.connection), call
            if previous is None or not call.entry.source:
                continue
            if previous.is_disturbed and (previous.entry.answered_ns or call.time_ns + 1) > call.time_ns:
                origins.setdefault(call.connection, previous)
            ids = [{clue.id for clue in (self._clue, *others) if clue.id in one.text} for one in (previous, call)]
            is_pair = all(ids) and ids[0].isdisjoint(ids[1]) and self._clue.id in ids[0] | ids[1]
            if is_pair and (origin := origins.get(call.connection)):
                text = (
                    f"{call.entry.node} reused its connection to {call.entry.peer} while the reply to its request of "
                    f"{seconds(origin.time_ns)} was still outstanding. On that connection, it asked for {min(ids[1])} "
                    f"right after {min(ids[0])}, so it may have taken the earlier reply for the later one."
                )
                yield Cause(text, [fault.id for fault in self._disturbers([origin])])

    def _overtaken(self) -> Iterator[Cause]:
        """Blames a change that arrived only after a later change to the same node, or after the last read."""
        for late in reversed([call for call in self._own if call.is_change and call.is_late]):
            arrived_ns = late.entry.arrived_ns or 0
            during = between(self._own, late.time_ns + 1, arrived_ns - 1)
            earlier = [call for call in during if call.entry.peer == late.entry.peer and call.end_ns < arrived_ns]
            changes = [call for call in earlier if call.is_change and call.request != late.request]
            for rival in changes[-1:]:
                faults = [fault.id for fault in self._disturbers([late])]
                text = (
                    f"The change that {late.entry.node} sent at {seconds(late.time_ns)} reached {late.entry.peer} only "
                    f"at {seconds(arrived_ns)}, after the later `{shortened(rival.text, _CHARS_MAX)}`, and was applied."
                )
                if late.is_handled:
                    yield Cause(text, faults)
        yield from self._read_too_early()

    def _read_too_early(self) -> Iterator[Cause]:
        """Blames the last read of the ID, if a change was still on its way to the node that answered it."""
        read = next((call for call in reversed(self._own) if call.is_read and call.entry.arrived_ns), None)
        if read is None:
            return
        for change in between(self._own, 0, read.time_ns):
            is_pending = change.is_late and (change.entry.arrived_ns or 0) > (read.entry.arrived_ns or 0)
            if change.is_change and is_pending and change.entry.peer == read.entry.peer:
                text = (
                    f"{read.entry.peer} answered the read of {seconds(read.time_ns)} before the change that "
                    f"{change.entry.node} had sent at {seconds(change.time_ns)} reached it."
                )
                yield Cause(text, [fault.id for fault in self._disturbers([change])])

    def _cut_short(self, missing: Call | None) -> Iterator[Cause]:
        if missing is None:
            return
        sender, incident = missing.entry.node, self._selection.incident
        involved = [call for call in self._own if call.is_change and sender in (call.entry.node, call.entry.peer)]
        last = involved[-1] if involved else None
        stops = self._records.stops(sender, last.time_ns, self._end_ns) if last else []
        usual = f"the request to {missing.entry.peer} that usually follows"
        if incident and (faults := self._disturbers([incident])):
            disturbance = f"{faults[0].id} disturbed the request of {seconds(incident.time_ns)}"
            yield Cause(f"After {disturbance}, the request that usually follows was never sent.")
        elif last and stops:
            text = (
                f"{stops[0].id} stopped {sender} {duration(stops[0].start_ns - last.time_ns)} after the request of "
                f"{seconds(last.time_ns)}. It had not yet sent {usual}, and did not send it after its restart."
            )
            yield Cause(text, (stops[0].id,), steps=self._restart_steps(Restart(stops[0], sender)))

    def _forgotten(self, missing: Call | None) -> Iterator[Cause]:
        """Blames a restart of a node that had accepted the ID, was needed later, and no longer showed it."""
        accepted = (call for call in self._own if call.is_change and call.is_handled and not call.is_disturbed)
        for change in {call.entry.peer: call for call in reversed(list(accepted))}.values():
            node = change.entry.peer
            stops = self._records.stops(node, change.end_ns, self._end_ns)
            is_passed_on = any(call.is_change and call.is_handled for call in nested_in(change, self._own))
            if not stops or is_passed_on or self._has_shown(node, stops[-1].end_ns):
                continue
            later = [*between(self._own, stops[-1].end_ns, self._end_ns), *self._traffic[-1:]]
            if not (any(call.entry.peer == node for call in later) or (missing and missing.entry.node == node)):
                continue
            stop = next(stop for stop in stops if not self._has_shown(node, stop.end_ns))
            write = Access("add", None, self._clue.id, node, change.time_ns, change.end_ns)
            read = Access("read", None, None, node, self._end_ns, self._end_ns)
            storage = Storage(self._records, MissedValue(write, [], read, True, write), node, change.time_ns)
            for cause in (cause for rule in LOSSES for cause in rule(storage, stop)):
                text = f"{node} accepted {self._clue.label} at {seconds(change.end_ns)}. "
                text += re.sub(r"\b[Tt]he value\b", lambda _: self._clue.label, cause.text)
                yield replace(cause, text=text, steps=[*first_copy(storage), *self._restart_steps(Restart(stop, node))])

    def _has_shown(self, node: str, since_ns: int) -> bool:
        """Returns whether a node has sent the ID in a change since a time, or has found it for a caller."""
        later = between(self._own, since_ns, self._end_ns)
        answered = (call for call in later if call.entry.peer == node and call.is_handled)
        has_found = any(
            self._clue.id in call.reply or (call.is_read and not _EMPTY.search(call.reply)) for call in answered
        )
        return has_found or any(call.entry.node == node and call.is_change for call in later)

    def _abandoned(self) -> Iterator[Cause]:
        """Blames a change between two services that a fault disturbed, and that was never answered or sent again."""
        testers = {CLIENT} | {call.entry.node for call in self._traffic} - {call.entry.peer for call in self._traffic}
        attempts = {call.request: call for call in self._own if call.is_change}
        for call in attempts.values():
            node, peer, faults = call.entry.node, call.entry.peer, self._disturbers([call])
            is_own_to_test = node in testers and call is self._own[0]
            if is_own_to_test or not (faults and (call.entry.is_error or call.is_rejected)):
                continue
            request = f"the request of {seconds(call.time_ns)}"
            if call.is_handled and call.reply:
                text = f"{peer} handled {request}, but because of {faults[0].id}, {node} did not get the reply in time."
            elif not call.is_handled:
                text = f"Because of {faults[0].id}, {request} from {node} did not take effect on {peer}."
            else:
                continue
            outer = (other for other in self._own if other.entry.peer == node and call in nested_in(other, [call]))
            answer = next((f", and answered `{shortened(other.reply, _CHARS_MAX)}`" for other in outer), "")
            yield Cause(f"{text} {node} did not send it again{answer}.", (faults[0].id,))

    def _restart_steps(self, restart: Restart) -> list[Step]:
        return [*stop_steps(self._records, restart), *first_steps(self._records, restart, self._end_ns)]

    def _hits(self, node: str, effect: Effect, start_ns: int, end_ns: int) -> list[FaultSpan]:
        """Returns the faults with an effect on a whole node that began within a period."""
        begun = (fault for fault in self._faults if start_ns <= fault.start_ns <= end_ns and fault.has(effect))
        return [fault for fault in begun if node in nodes_of(fault) and "request" not in fault.resolved]

    def _disturbers(self, calls: Sequence[Call]) -> list[FaultSpan]:
        disturbed = [call for call in calls if call.is_disturbed]
        return [fault for fault in self._faults if any(has_disturbed(fault, call) for call in disturbed)]
