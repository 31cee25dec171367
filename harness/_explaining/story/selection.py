"""Chooses the few calls of a story.

A campaign's run has hundreds of faults, most of them harmless, so a story keeps to one *plot*: a straggler that wrote a
value of the failure, or else a race, or else a change that took effect twice. The *incident* is the disturbed call
during the plot, if there is one, that is tied most closely to the mentions of the ID.

A story has the plot, the incident, what its caller did around it, what others did to the same data meanwhile, and the
most telling mentions. Each candidate gets points for the reasons to show it.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence

from splitbrain.harness._explaining.story.calls import Call, between, nested_in
from splitbrain.harness._explaining.story.clues import Clue
from splitbrain.harness._explaining.story.patterns import Race, races, repeats
from splitbrain.harness._explaining.story.tasks import NEAR_NS, Tasks
from splitbrain.harness.judging._failures.log_text import generalized

_STEPS_MAX = 3
_MENTION_POINTS = 4

_RARE_CALLS_MAX, _HANDLE_CHARS_MIN = 10, 8
"""A *handle*, such as the ID of a message in a queue, is a long value that few calls share."""


class Selection:
    """The candidates for the story of one clue, which has at least one mention."""

    def __init__(self, calls: Sequence[Call], mentions: Sequence[Call], clue: Clue) -> None:
        self._calls = calls
        self._clue = clue
        self._frequency = Counter(value for call in calls for value in call.values)
        self._tasks = Tasks(calls)
        self._handles = self._handles_of(mentions)
        self.repeats = repeats(mentions, self._tasks, self._handles)
        """For each repeated request, the call that it repeats."""
        self._repeated = {*self.repeats, *self.repeats.values()}
        self._mentions = {call: self._weight(call) for call in mentions}
        stragglers = [call for call in mentions if call.is_straggler and call.values & clue.values]
        self.race = None if stragglers else self._race(mentions)
        self.straggler = stragglers[-1] if stragglers else None
        self.second_effect = None if stragglers or self.race else self._second_effect()
        self._plot = stragglers[-1:] or list(self.race or self._ways_to(self.second_effect))
        suspects = filter(self._is_unusual, _during(self._plot, calls))
        self._ties = {call: tie for call in suspects if (tie := self._tie(call))}
        self.incident = self._incident()

    def ranked(self, limit: int) -> list[Call]:
        """Returns the best candidates, the best first. Each choice lowers the points of the calls that resemble it."""
        points = self._points()
        relayed = self._relayed(points)
        for call in relayed:
            del points[call]
        if self._plot and len(self._mentions) - len(relayed) > limit:  # most mentions of a busy ID tell nothing
            points.subtract(dict.fromkeys(self._mentions, _MENTION_POINTS))
        chosen: list[Call] = []
        while len(chosen) < limit and (points := +points):
            [(best, _)] = points.most_common(1)
            chosen.append(best)
            del points[best]
            for call in points:
                is_pair = self.repeats.get(call) is best or self.repeats.get(best) is call
                points[call] -= 3 * (call.kind[1] == best.kind[1] and not is_pair)
                points[call] -= 3 * (call.text == best.text and not is_pair)
        rest = [call for call in self._mentions if call not in chosen and call not in relayed]
        return chosen + rest if len(chosen) + len(rest) <= limit else chosen

    def changes(self) -> list[Call]:
        """Returns the mentions that may have changed data. Of a series of failed attempts, only the first counts."""
        changes = [call for call in self._mentions if call.is_change]
        relayed = self._relayed(changes)
        futile = {call for call, earlier in self.repeats.items() if not (call.is_handled or earlier.is_handled)}
        return [call for call in changes if call not in relayed and call not in futile]

    def mishaps(self, first: Call, repeat: Call) -> list[Call]:
        """Returns the disturbed calls between two attempts. The step that was to record the first may lack the ID."""
        related = dict.fromkeys(filter(None, [*self._mentions, self._tasks.next_call(first)]))
        return [call for call in related if first.time_ns <= call.time_ns < repeat.time_ns and call.is_disturbed]

    def _relayed(self, candidates: Iterable[Call]) -> set[Call]:
        """Returns the calls that a proxy passed on unchanged. Their next hop says the same."""
        ordered = sorted(candidates, key=lambda call: call.time_ns)
        return {
            call
            for call in ordered
            if not (call.hit or call.is_late or call in self._repeated)
            and [hop.reply for hop in nested_in(call, ordered) if hop.text == call.text] == [call.reply]
        }

    def _is_unusual(self, call: Call) -> bool:
        """Returns whether a call is disturbed. Some requests, such as probes for a feature, are always rejected."""
        return call.is_disturbed and not (call.is_rejected and self._tasks.is_routine(call))

    def _incident(self) -> Call | None:
        """Returns the last call with the closest tie. If that only passed an error on, returns the error's origin."""
        incident, candidates = None, list(self._ties)
        while candidates:
            incident = max(reversed(candidates), key=self._ties.__getitem__)
            candidates = [] if incident.hit else nested_in(incident, list(self._ties))
        return incident

    def _points(self) -> Counter[Call]:
        points = Counter(self._mentions)
        points |= Counter({call: 4 for call in self._calls if call.values & self._handles})
        points.update({call: 4 for call in self._ties if call in points and not call.is_read})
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
        points.update(dict.fromkeys(self._plot, 10))
        if self.race:  # the rival may have read the same value
            points.update({call: 5 for call in self._tasks.before(self.race.rival) if call in self._mentions})
        return points

    def _race(self, mentions: Sequence[Call]) -> Race | None:
        """Returns the most telling race for data that the failure names."""
        named = (race for race in races(mentions, self._tasks) if race.write.words & self._clue.words)
        return max(named, key=lambda race: (self._mentions[race.write], race.write.time_ns), default=None)

    def _second_effect(self) -> Call | None:
        """Returns a repeat that the callee cannot recognize, or else one that the failure names and that succeeded."""
        handled = {call: earlier for call, earlier in self.repeats.items() if call.is_handled and earlier.is_handled}
        disguised = (  # if nothing went wrong in between, another key may well mean another piece of work
            call for call, earlier in handled.items() if call.difference_from(earlier) and self.mishaps(earlier, call)
        )
        effective = (
            call
            for call, earlier in self.repeats.items()
            if not earlier.entry.is_error and generalized(call.reply) == generalized(earlier.reply)
        )
        return next(disguised, None) or next((call for call in effective if call.words & self._clue.words), None)

    def _ways_to(self, repeat: Call | None) -> Iterator[Call]:
        """Yields a repeated change and its repeat, with what led to each."""
        if repeat:
            first, second = self._tasks.before(self.repeats[repeat]), self._tasks.before(repeat)
            common = {step.text for step in first} & {step.text for step in second}
            yield from (self.repeats[repeat], repeat)
            for steps in (first, second):
                yield from [step for step in steps if step.text in common][:1]
                origin = [step for step in steps if step.text not in common][:1]
                handles = self._handles_of(origin)
                yield from (call for call in self._calls if call.values & handles)

    def _weight(self, mention: Call) -> int:
        has_values, has_words = bool(mention.values & self._clue.values), bool(mention.words & self._clue.words)
        return _MENTION_POINTS + 3 * has_values + 2 * has_words + 3 * (mention in self._repeated)

    def _tie(self, disturbed: Call) -> int:
        """Rates how closely a disturbed call is tied to the mentions. Returns 0 if it is not."""
        before, after = self._steps_around(disturbed)
        tie = max(self._mentions.get(call, 0) for call in (disturbed, *before, *after))
        tie += self._mentions.get(disturbed, _MENTION_POINTS * bool(disturbed.values & self._handles))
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
        if call.is_rejected and (nested := nested_in(call, self._calls)):
            return [nested[-1], *self._tasks.before(nested[-1])][:_STEPS_MAX], []
        return self._tasks.before(call)[:_STEPS_MAX], self._tasks.after(call)[:_STEPS_MAX]

    def _rivals(self, incident: Call, own: Iterable[Call]) -> Iterator[Call]:
        """Yields what others did to the subjects of `own` while the incident lasted: the last call of each sort."""
        if not incident.is_delayed:
            return
        subjects = {call.place for call in own if call.subject}
        during = between(self._calls, incident.time_ns + 1, incident.end_ns - NEAR_NS)
        rivals = [call for call in during if call.place in subjects]
        with_id = {call.subject for call in rivals if call in self._mentions}
        rivals = [call for call in rivals if call in self._mentions or call.subject not in with_id]
        sorts = {(call.kind, generalized(call.reply)[:2]): call for call in rivals if not self._tasks.is_routine(call)}
        yield from sorted(sorts.values(), key=lambda call: -call.time_ns)  # of equal candidates, the first is chosen


def _during(plot: Sequence[Call], calls: Sequence[Call]) -> Sequence[Call]:
    """Returns the calls that began during a plot, or all calls if there is none."""
    times = [call.time_ns for call in plot]
    return between(calls, min(times), max(times)) if times else calls
