"""The operations that have yet to work again, and the outcomes of the probes so far."""

from __future__ import annotations

from collections import Counter
from typing import NamedTuple

from splitbrain.harness.contracts.observations import PROBE, PROBES_MIN, is_silence
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.judging.answers import refused
from splitbrain.harness.running.execution.journal import Journal

_DETOURS_MAX = 10
"""The number of other operations after which a node gives up on the kinds that the workload does not offer it."""

_PAUSE_NS, PAUSE_NS_MAX = 100_000_000, 5_000_000_000
"""The first and the longest pause of a node after a failure. Each pause is twice as long as the one before."""

_LAST_CALL_NS = 500_000_000
"""A pause ends this long before the deadline, so that a system which has recovered by then is seen to work in time."""


class Goal(NamedTuple):
    """An operation that a node has yet to answer. If `key` is None, any key will do."""

    node: str
    f: str
    key: str | None = None

    def is_tried_by(self, at: str, op: Operation) -> bool:
        return (self.node, self.f) == (at, op.f) and self.key in (None, str(op.key))


class Needs:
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
        deadline_ns: int,
        *,
        each_node: bool,
    ) -> None:
        self._deadline_ns = deadline_ns
        self._each_node = each_node
        self.refusals: dict[str, Operation] = {}
        self.preparations: dict[str, Operation] = {}
        self._pairs = pairs
        self._suspects = {pair: keys for pair, keys in suspects.items() if pair in pairs}
        self.due_ns: dict[str, int] = {}
        self.asking: dict[str, Operation] = {}
        self._journal = journal
        self._working: set[str] = set()
        self._answered: set[tuple[str, str]] = set()
        self._tries = Counter[Goal]()
        self._tried_ns: dict[Goal, int] = {}
        self._failures = Counter[str]()
        self._detours = Counter[str]()

    def take(self, event: Operation) -> None:
        at, pair = str(event.node), (str(event.node), event.f)
        if event.type is Type.INVOKE:
            self.asking[at] = event
            return
        invoked = self.asking.pop(at)
        is_served = event.type is Type.OK or refused(event.error)
        goal = next((one for one in self._goals() if one.is_tried_by(at, invoked)), None)
        value = {"f": event.f, "at_ns": invoked.time, "served": is_served}
        value |= {"key": goal.key} if goal and goal.key is not None else {}
        self._journal.mark(PROBE, value | ({} if is_served else {"type": event.type.label, "error": event.error}), at)
        if goal:
            self._tries[goal] += 1
            self._tried_ns[goal] = invoked.time
        self._note_progress(at, invoked, event, is_goal=goal is not None, is_served=is_served)
        if is_served:
            self._working.add(event.f)
        else:
            self.due_ns[at] = self._end_of_pause_ns(at, event.time)
            self._failures[at] += 1
        if is_served or not is_silence(event.type, event.error):
            self._answered.add(pair)
            self._suspects[pair] = [key for key in self._suspects.get(pair, ()) if key != str(invoked.key)]
        done = self._answered if self._each_node else self._pairs
        self._pairs -= {(node, f) for node, f in done if f in self._working}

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

    def _end_of_pause_ns(self, at: str, now_ns: int) -> int:
        end_ns = now_ns + min(_PAUSE_NS << min(self._failures[at], 16), PAUSE_NS_MAX)
        last_call_ns = self._deadline_ns - _LAST_CALL_NS
        return min(end_ns, last_call_ns) if now_ns < last_call_ns else end_ns

    def wanted(self) -> list[Goal]:
        """Returns the goals that need another probe."""
        return [
            goal
            for goal in self._goals()
            if self._detours[goal.node] < _DETOURS_MAX
            and (self._tries[goal] < PROBES_MIN or self._tried_ns[goal] < self._deadline_ns)
        ]

    def _goals(self) -> list[Goal]:
        keyed = [Goal(*pair, keys[-1]) for pair, keys in self._suspects.items() if keys and pair not in self._pairs]
        return [*(Goal(*pair) for pair in self._pairs), *keyed]
