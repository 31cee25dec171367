"""Chooses the few calls of a story.

The *incident* is the disturbed call that is tied most closely to the mentions of the ID. A story has the incident, what
its caller did around it, what others did to the same data meanwhile, and the most telling mentions. Each candidate gets
points for the reasons to show it. Only the order that results from them matters.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice

from splitbrain.harness.judging._failures.log_text import generalized
from splitbrain.harness.running._timeline.story.calls import Call, between, nested_in
from splitbrain.harness.running._timeline.story.clues import Clue

_NEAR_NS = 50_000_000
"""Calls of one node within this time are taken for steps of one task."""

_RECORDING_NS = 1_000_000
"""A stalled thread resumes up to this long before the end of its fault is recorded."""

_STEPS_MAX = 3
_REPEATS_MAX = 3
"""A request that is sent more often is a poll, unless it follows a failure."""

_RARE_CALLS_MAX, _HANDLE_CHARS_MIN = 10, 8
"""A *handle*, such as the ID of a message in a queue, is a long value that few calls share."""

_PREAMBLES = ("BEGIN", "PREPARE ", "DEALLOCATE ")


class Selection:
    """The candidates for the story of one clue, which has at least one mention."""

    def __init__(self, calls: Sequence[Call], mentions: Sequence[Call], clue: Clue) -> None:
        self._calls = calls
        self._clue = clue
        self._frequency = Counter(value for call in calls for value in call.values)
        self._identical = Counter((call.text, call.reply) for call in calls)
        self.repeats = _repeats(mentions)
        """For each repeated request, the call that it repeats."""
        self._mentions = {call: self._weight(call) for call in mentions}
        self._handles = self._handles_of(mentions)
        self._ties = {call: tie for call in calls if call.is_disturbed and (tie := self._tie(call))}
        self.incident = self._incident()

    def ranked(self, limit: int) -> list[Call]:
        """Returns the best candidates, the best first. Each choice lowers the points of the calls that resemble it."""
        points = self._points()
        chosen: list[Call] = []
        while len(chosen) < limit and (points := +points):
            [(best, _)] = points.most_common(1)
            chosen.append(best)
            del points[best]
            for call in points:
                is_pair = self.repeats.get(call) is best or self.repeats.get(best) is call
                points[call] -= 3 * (call.kind[1] == best.kind[1] and not is_pair)
                points[call] -= 3 * (call.text == best.text and not is_pair)  # such as the other hop through a proxy
        rest = [call for call in self._mentions if call not in chosen]
        return chosen + rest if len(chosen) + len(rest) <= limit else chosen

    def _incident(self) -> Call | None:
        """Returns the call with the closest tie. If that only passed an error on, returns the origin of the error."""
        incident, candidates = None, list(self._ties)
        while candidates:
            incident = max(candidates, key=self._ties.__getitem__)
            candidates = [] if incident.hit else nested_in(incident, list(self._ties))
        return incident

    def _points(self) -> Counter[Call]:
        points = Counter(self._mentions)
        points |= Counter({call: 4 for call in self._calls if call.values & self._handles})
        points.update({call: 4 for call in self._ties if call in points})
        if incident := self.incident:
            during = between(self._calls, incident.time_ns, incident.end_ns)
            before, after = self._steps_around(incident)
            handles = self._handles_of([incident])
            points.update({call: 2 for call in during if call in self._mentions})
            points.update({call: 3 for call in self._calls if call.values & handles})
            points.update(dict.fromkeys([*before, *after], 5))
            points.update(dict.fromkeys(self._rivals(incident, [incident]), 5))
            if incident not in self._mentions:  # it only held up the steps that touch the data
                points.update(dict.fromkeys(self._rivals(incident, [*before, *after]), 4))
            points[incident] = max(points.values()) + 1
        return points

    def _weight(self, mention: Call) -> int:
        has_values, has_words = bool(mention.values & self._clue.values), bool(mention.words & self._clue.words)
        is_repeated = mention in self.repeats or mention in self.repeats.values()
        return 4 + 3 * has_values + 2 * has_words + 3 * is_repeated

    def _tie(self, disturbed: Call) -> int:
        """Rates how closely a disturbed call is tied to the mentions. Returns 0 if it is not."""
        before, after = self._steps_around(disturbed)
        tie = max(self._mentions.get(call, 0) for call in (disturbed, *before, *after))
        tie += 4 * (disturbed in self._mentions or bool(disturbed.values & self._handles))
        tie += self._is_overtaken(disturbed, after)
        return tie + 2 * bool(tie and disturbed.hit)

    def _is_overtaken(self, disturbed: Call, after: Iterable[Call]) -> bool:
        """Returns whether, during a delay, a mention made the kind of change that the delayed caller made next."""
        changes = {call.kind for call in after if not call.is_read}
        during = between(self._calls, disturbed.time_ns, disturbed.end_ns) if disturbed.is_delayed else ()
        return any(call in self._mentions and call.kind in changes for call in during)

    def _handles_of(self, calls: Iterable[Call]) -> set[str]:
        values = (value for call in calls for value in call.values if len(value) >= _HANDLE_CHARS_MIN)
        return {value for value in values if self._frequency[value] <= _RARE_CALLS_MAX}

    def _steps_around(self, call: Call) -> tuple[list[Call], list[Call]]:
        """Returns what the caller did just before a call, and just after it had the reply.

        If the callee failed after calls of its own, returns the last of those instead.
        """

        def steps(near: Iterable[Call], node: str = call.entry.node) -> list[Call]:
            own = (other for other in near if other.entry.node == node and other is not call)
            return list(islice((other for other in own if not self._is_routine(other)), _STEPS_MAX))

        if call.is_rejected and (nested := nested_in(call, self._calls)):
            return steps(reversed(nested), call.entry.peer), []
        before = steps(reversed(between(self._calls, call.time_ns - _NEAR_NS, call.time_ns)))
        if call.entry.answered_ns is None:
            return before, []
        resumed_ns = call.end_ns - _RECORDING_NS if call.is_stalled else call.end_ns
        return before, steps(between(self._calls, resumed_ns, call.end_ns + _NEAR_NS))

    def _rivals(self, incident: Call, own: Iterable[Call]) -> Iterator[Call]:
        """Yields what others did to the subjects of `own` while the incident lasted: the last call of each sort."""
        if not incident.is_delayed:
            return
        subjects = {(call.entry.peer, call.subject) for call in own if call.subject}
        during = between(self._calls, incident.time_ns + 1, incident.end_ns - _NEAR_NS)
        rivals = [call for call in during if (call.entry.peer, call.subject) in subjects]
        with_id = {call.subject for call in rivals if call in self._mentions}
        rivals = [call for call in rivals if call in self._mentions or call.subject not in with_id]
        sorts = {(call.kind, generalized(call.reply)[:2]): call for call in rivals if not self._is_routine(call)}
        yield from sorted(sorts.values(), key=lambda call: -call.time_ns)  # of equal candidates, the first is chosen

    def _is_routine(self, call: Call) -> bool:
        """Returns whether a call is a preamble or an idle poll. A single word, such as COMMIT, ends a task."""
        is_poll = " " in call.text and self._identical[call.text, call.reply] > _RARE_CALLS_MAX
        return is_poll or not call.text or call.text.startswith(_PREAMBLES)


def _repeats(calls: Sequence[Call]) -> dict[Call, Call]:
    times = Counter(call.request for call in calls)
    latest: dict[tuple[str, str], Call] = {}
    repeats = {}
    for call in calls:
        earlier = latest.get(call.request)
        is_habit = call.is_read or times[call.request] > _REPEATS_MAX
        if earlier and (earlier.entry.is_error or not is_habit):
            repeats[call] = earlier
        latest[call.request] = call
    return repeats
