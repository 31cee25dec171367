"""Chooses the waits that concern a violation, and puts the most telling ones first."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence

from splitbrain.harness._explaining.diagnosis.disk_losses import disk_losses
from splitbrain.harness._explaining.diagnosis.waits import Wait, Waits
from splitbrain.harness.contracts import observations
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.running._timeline.entries import Entry
from splitbrain.harness.running._timeline.history_entries import beginning_ns, moment_ns
from splitbrain.harness.running.run_directory import RunFolder

PRINTED_MAX = 3
"""The number of waits that are printed with a violation. The report has more."""

_NO_WAIT = "No program had waited for more than a second for a reply from another node."

_POLLS_MIN = 3
_POLL_SHARE_MAX = 0.9
"""Waits are sampled, so one that has lasted for a larger share of its timeout may have reached it."""


class Diagnosis:
    """The disk losses and the long waits of one run. Each method returns at most `limit` sentences."""

    def __init__(self, run: RunFolder | None, history: History) -> None:
        self._history = history
        self._end_ns = history.column("time")[-1] if len(history) else 0
        self._losses = disk_losses(history)
        self._waits = Waits.read(run, self._end_ns) if run else Waits()

    def entries(self) -> Iterator[Entry]:
        """Yields every loss and every wait, for the timeline."""
        yield from (loss.entry() for loss in self._losses)
        yield from (wait.entry() for wait in self._waits.found)

    def of_violation(self, anomaly: Anomaly, limit: int) -> list[str]:
        """Describes the waits during a violation."""
        moment, ends = moment_ns(self._history, anomaly), _last_events(self._history, anomaly)
        start_ns = beginning_ns(self._history, anomaly)
        if not (ends and _is_served(ends[-1])):
            waits = self._waits_during(moment, ends)
        elif any(start_ns <= loss.time_ns <= moment for loss in self._losses):
            waits = []
        else:  # a wrong answer involves a hang only if a replica or worker waits on a dead connection
            orphans = [wait for wait in self._waits.found if wait.is_caller and wait.peer_state(moment) == "gone"]
            waits = _described(orphans, [moment])
        return _limited(waits, limit)

    def of_undecided_run(self, limit: int) -> list[str]:
        """Describes the waits when a test command was given up, and when the run ended."""
        ends = (completion for _, completion in observations.commands(self._history))
        instants = [end.time for end in ends if end and end.type is Type.INFO]
        return _limited(_described(self._waits.found, [*instants, self._end_ns]), limit)

    def _waits_during(self, moment: int, ends: Sequence[Operation]) -> list[str]:
        instants = [moment, *(end.time for end in ends if not _is_served(end))]
        has_exited = bool(ends) and ends[-1].f == observations.COMMAND and ends[-1].type is Type.FAIL
        sentences = _described(_without_idle(self._waits.found) if has_exited else self._waits.found, instants)
        if not sentences and self._waits.is_complete and ends and _is_unanswered(ends[-1]):
            return [_NO_WAIT]
        return sentences


def _last_events(history: History, anomaly: Anomaly) -> list[Operation]:
    """Returns the last event of each operation or probe that an anomaly cites, in order."""
    cited = (row for row in anomaly.ops if 0 <= row < len(history))
    rows = {(history.completion(row) or row) if history[row].type is Type.INVOKE else row for row in cited}
    return [history[row] for row in sorted(rows)]


def _is_served(end: Operation) -> bool:
    return end.type is Type.OK and (end.process or 0) >= 0 and end.f != observations.COMMAND


def _is_unanswered(end: Operation) -> bool:
    if end.f == observations.PROBE:
        return isinstance(end.value, dict) and end.value.get("type") == Type.INFO.label
    return end.type is Type.INFO and ((end.process or 0) >= 0 or end.f == observations.COMMAND)


def _without_idle(waits: Sequence[Wait]) -> list[Wait]:
    """Leaves out the waits of servers for requests, and long polls, which end before their timeout again and again."""

    def is_in_time(wait: Wait) -> bool:
        is_silent = wait.peer_state(wait.until_ns) == "silent"
        return is_silent and wait.until_ns - wait.since_ns < _POLL_SHARE_MAX * (wait.timeout_ns or 0)

    polls = Counter((wait.node, wait.peer) for wait in waits if is_in_time(wait))
    busy = (wait for wait in waits if not wait.is_idle_server)
    return [wait for wait in busy if not (is_in_time(wait) and polls[wait.node, wait.peer] >= _POLLS_MIN)]


def _described(waits: Sequence[Wait], instants: Sequence[int]) -> list[str]:
    """Describes the waits that cover one of `instants`. Those of one program on one peer share a sentence."""
    seen = [(wait, max(covered)) for wait in waits if (covered := list(filter(wait.covers, instants)))]
    groups: defaultdict[tuple[object, ...], list[tuple[Wait, int]]] = defaultdict(list)
    for wait, time_ns in sorted(seen, key=lambda pair: _harmlessness(*pair)):
        groups[wait.node, wait.command, wait.peer, wait.port, wait.awaited].append((wait, time_ns))
    sentences = []
    for (wait, time_ns), *similar in groups.values():
        more = f" It had {len(similar)} more such {'wait' if len(similar) == 1 else 'waits'}." if similar else ""
        sentences.append(wait.sentence(time_ns) + more)
    return sentences


def _harmlessness(wait: Wait, time_ns: int) -> tuple[bool, bool, bool, bool, int]:
    """Returns a key that is smallest for the wait that most likely began a hang."""
    is_connected = wait.peer_state(time_ns) != "gone"
    return wait.is_idle_server, is_connected, not wait.is_endless, not wait.is_unbounded, wait.since_ns


def _limited(sentences: list[str], limit: int) -> list[str]:
    omitted = len(sentences) - limit
    if omitted <= 0:
        return sentences
    return [*sentences[:limit], f"`splitbrain logs` lists {omitted:,} more {'wait' if omitted == 1 else 'waits'}."]
