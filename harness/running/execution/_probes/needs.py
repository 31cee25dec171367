"""The first round of probes: the kinds of operation that have yet to work again."""

from __future__ import annotations

from collections import Counter, defaultdict
from typing import NamedTuple

from splitbrain.harness.contracts._data_effects import EffectOf
from splitbrain.harness.contracts.observations import PROBE, is_silence
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.judging._pass_rule.attempts import Attempt, of_probe
from splitbrain.harness.running.execution._probes.agenda import DETOURS_MAX, Agenda, Worth, marker_value
from splitbrain.harness.running.execution.journal import Journal


class Goal(NamedTuple):
    """An operation that a node has yet to answer. If `key` is None, any key will do."""

    node: str
    f: str
    key: str | None = None

    def is_tried_by(self, at: str, op: Operation) -> bool:
        return (self.node, self.f) == (at, op.f) and self.key in (None, str(op.key))


class Needs(Agenda):
    """The pairs of a node and a kind of operation that have yet to work again. Records each probe.

    A pair that works is then tried with its `suspects`, from the last key to the first. Unless `each_node` is true,
    one node that serves a kind is enough.

    A healthy system may refuse an operation, such as a compare-and-set with an outdated value, or the acquisition of a
    lock that is held. `refusals` therefore has each node's last probe if that was refused. The node then sends another
    kind of operation first, which is kept in `preparations` if it was served.
    """

    def __init__(
        self,
        pairs: set[tuple[str, str]],
        suspects: dict[tuple[str, str], list[str]],
        journal: Journal,
        effect_of: EffectOf,
        deadline_ns: int,
        refusal_ns: int,
        *,
        each_node: bool,
    ) -> None:
        super().__init__(journal, effect_of, deadline_ns, refusal_ns)
        self._each_node = each_node
        self.refusals: dict[str, Operation] = {}
        self._pairs = pairs
        self._suspects = {pair: keys for pair, keys in suspects.items() if pair in pairs}
        self._working: set[str] = set()
        self._answered: set[tuple[str, str]] = set()
        self._tries: defaultdict[Goal, list[Attempt]] = defaultdict(list)
        self._failures = Counter[str]()
        self._detours = Counter[str]()
        self._wanted = self._open_goals()

    def nodes(self) -> set[str]:
        return {goal.node for goal in self._wanted}

    def worth(self, at: str, op: Operation) -> Worth:
        if refusal := self.refusals.get(at):
            is_useful, key = op.f != refusal.f, refusal.key
        else:
            is_useful = any(goal.is_tried_by(at, op) for goal in self._wanted)
            key = self.preparations.get(at, op).key
        if not is_useful:
            return Worth.USELESS
        return Worth.IDEAL if str(op.key) == str(key) else Worth.USEFUL

    def _seeks_any_key(self, at: str, op: Operation) -> bool:
        return Goal(at, op.f) in self._wanted

    def _complete(self, at: str, invoked: Operation, event: Operation, *, is_unjustified: bool) -> None:
        goal = next((one for one in self._goals() if one.is_tried_by(at, invoked)), None)
        kind, _ = self._subject_of(invoked)
        value = marker_value(invoked, event, kind, goal.key if goal else None, is_unjustified=is_unjustified)
        self._journal.mark(PROBE, value, at)
        pair, is_served = (at, event.f), value["served"]
        if goal:
            self._tries[goal].append(of_probe(event._replace(value=value)))
        self._note_progress(at, invoked, event, is_goal=goal is not None, is_served=is_served)
        if is_served:
            self._working.add(event.f)
        else:
            self._pause(at, event.time, self._failures[at])
            self._failures[at] += 1
        if is_served or not is_silence(event.type, event.error):
            self._answered.add(pair)
            self._suspects[pair] = [key for key in self._suspects.get(pair, ()) if key != str(invoked.key)]
        done = self._answered if self._each_node else self._pairs
        self._pairs -= {(node, f) for node, f in done if f in self._working}
        self._wanted = self._open_goals()

    def _note_progress(self, at: str, invoked: Operation, event: Operation, *, is_goal: bool, is_served: bool) -> None:
        was_preparation = self.refusals.pop(at, None) is not None
        self.preparations.pop(at, None)
        if is_goal:
            self._detours[at] = 0
        elif not was_preparation:
            self._detours[at] += 1
        if was_preparation and is_served:
            self.preparations[at] = invoked
        is_refusal = event.type is Type.FAIL and not is_served and not is_silence(event.type, event.error)
        if is_goal and is_refusal and not was_preparation:
            self.refusals[at] = invoked

    def _open_goals(self) -> list[Goal]:
        """Returns the goals that need another probe."""
        return [
            goal
            for goal in self._goals()
            if self._detours[goal.node] < DETOURS_MAX and not self._has_had_its_time(self._tries[goal])
        ]

    def _goals(self) -> list[Goal]:
        keyed = [Goal(*pair, keys[-1]) for pair, keys in self._suspects.items() if keys and pair not in self._pairs]
        return [*(Goal(*pair) for pair in self._pairs), *keyed]
