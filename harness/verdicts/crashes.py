"""Finds the nodes that crashed, or failed to start, in a history."""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from splitbrain.harness.basics.errors import NodeError
from splitbrain.harness.history.events import EXIT, markers
from splitbrain.harness.history.faults import STARTING, Effect, FaultSpan, Status, fault_spans, nemesis_ops
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Operation, Type

if TYPE_CHECKING:
    from splitbrain.harness.basics.json_types import JsonObject
    from splitbrain.harness.contracts.system import System
    from splitbrain.harness.documents.run import CrashDocument


# Reads the crashes that no fault caused from a history.
#
# Crashes and restarts are recorded as operations of a dedicated nemesis thread:
#
#     crash, invoked     {"node": "n2", "in_force": ["limits-1"]}
#     crash, completed   {"node": ..., "in_force": ..., "nodes": {"n2": EVIDENCE}}
#     restart, invoked   {"node": "n2"}
#     restart, completed {"node": "n2", "nodes": {"n2": EVIDENCE}}, or an error if the service did not start

CRASH, RESTART = "crash", "restart"

AFTERMATH_NS = 5_000_000_000
"""For this long after a fault ends, the fault still counts as a possible cause of a node's exit."""


@dataclass(frozen=True, slots=True)
class Crash:
    """A crash that no fault caused: the node, its time, and the time of the restart, if any.

    Times are in nanoseconds. If no exit was recorded, `found_ns` is the time at which the watchdog found the crash.
    """

    node: str
    found_ns: int
    up_ns: int | None

    def to_json(self) -> CrashDocument:
        """Returns the crash as it appears in the run's statistics, with times in seconds."""
        up = None if self.up_ns is None else round(self.up_ns / 1e9, 3)
        return {"node": self.node, "found_s": round(self.found_ns / 1e9, 3), "up_s": up}

    def __str__(self) -> str:
        then = "stayed down" if self.up_ns is None else f"was up again at {self.up_ns / 1e9:.1f} s"
        return f"{self.node} crashed without a fault at {self.found_ns / 1e9:.1f} s and {then}"


def crashes(history: History) -> list[Crash]:
    """Returns the crashes that the watchdog recorded, in order."""
    found: list[Crash] = []
    exits = [(op.node, op.value.get("at_ns", op.time)) for op in markers(history, EXIT)]
    for op in nemesis_ops(history):
        value = op.value if isinstance(op.value, Mapping) else {}
        name = value.get("node")
        if not isinstance(name, str):
            continue
        if op.f == CRASH and op.type is Type.INVOKE:
            began_ns = max((crash.up_ns or crash.found_ns for crash in found if crash.node == name), default=0)
            own = (at_ns for node, at_ns in exits if node == name and began_ns <= at_ns <= op.time)
            found.append(Crash(name, max(own, default=op.time), None))
        elif op.f == RESTART and op.type is not Type.INVOKE and op.error is None and _applied(value, name):
            last = max((place for place, crash in enumerate(found) if crash.node == name), default=None)
            if last is not None:
                found[last] = Crash(name, found[last].found_ns, op.time)
    return found


def _applied(value: JsonObject, name: str) -> bool:
    nodes = value.get("nodes")
    evidence = nodes.get(name) if isinstance(nodes, Mapping) else None
    return isinstance(evidence, Mapping) and evidence.get("status") == Status.APPLIED


# Detection of restarts that waited in vain for nodes which another fault kept down.
#
# Some servers accept clients only once their peers are back, such as a Galera node after its whole cluster has stopped.
# The faults of one family are healed one after the other, so such a restart times out before the peers are started.
# Neither the system nor the harness is then wrong, but the run does not show that the node can restart.

_SILENT = re.compile(
    r"\S+ (?:does not (?:answer|respond) on port|did not answer the message|did not start: it did not finish starting)"
)
"""The beginning of each cluster's error for a node that is still running at the end of its time to start."""


@dataclass(frozen=True, slots=True)
class BlockedStart:
    """A restart that timed out while `fault` was being healed. `event` is the index of the event with the error."""

    fault: FaultSpan
    blocker: FaultSpan
    event: int

    @property
    def why(self) -> str:
        return (
            f"the restart after {self.fault.id} timed out, and may have waited for "
            f"{', '.join(_stopped_by(self.blocker))}, which {self.blocker.id} kept down"
        )


def why_blocked(history: History) -> str:
    """Returns why a run cannot pass if one of its restarts was blocked, and otherwise an empty string."""
    return next((start.why for start in blocked_starts(history, fault_spans(history))), "")


def blocked_starts(history: History, faults: Sequence[FaultSpan]) -> Iterator[BlockedStart]:
    """Yields the restarts during all of which another node was down, provided that their faults were healed later.

    A restart that the node's own failing disk excuses is left out.
    """
    stopping = [fault for fault in faults if fault.has(Effect.RESTARTS)]
    healed = {index: fault for fault in stopping if fault.healed_at_ns is not None for index in fault.ops}
    invoked_ns: dict[int | None, int] = {}
    for op in nemesis_ops(history) if len(stopping) > 1 else ():
        if op.type is Type.INVOKE:
            invoked_ns[op.process] = op.time
        elif (fault := healed.get(op.index)) and op.f.startswith("stop-") and _has_timed_out(op, fault):
            blockers = (
                other
                for other in stopping
                if other.injected_at_ns <= invoked_ns[op.process] and op.time <= other.end_ns
                if set(_stopped_by(other)) - set(_stopped_by(fault))
            )
            if (blocker := next(blockers, None)) and not _is_excused(op, history, faults):
                yield BlockedStart(fault, blocker, op.index)


def _has_timed_out(heal: Operation, fault: FaultSpan) -> bool:
    """Either the heal as a whole or a node's start may reach its limit first. A node that has exited did not wait."""
    if isinstance(heal.error, Mapping) and heal.error.get("type") == "timeout":
        return True
    errors = errors_by_node(heal.error, fault).values()
    return bool(errors) and all(map(_SILENT.match, errors))


def _is_excused(heal: Operation, history: History, faults: Sequence[FaultSpan]) -> bool:
    starts = [start for start in failed_starts(history, faults) if start.event == heal.index]
    return bool(starts) and all(was_postponed(start, faults) for start in starts)


def _stopped_by(fault: FaultSpan) -> list[str]:
    return [node for node, evidence in fault.nodes.items() if evidence.status is Status.APPLIED]


# Detection of nodes that failed to start, or to restart when a fault was healed.

NEVER_STARTED = "the system never started"
"""Begins the error of a run whose nodes did not come up. Stored results have only the text of an error."""


def blame_for_error(problem: str) -> tuple[str, str]:
    """Returns what has failed in a run that ended in an error, and the rest of the error's text."""
    culprit, _, details = problem.partition(": ")
    return (culprit, details) if culprit == NEVER_STARTED else ("the harness failed", problem)


@dataclass(frozen=True, slots=True)
class FailedStart:
    """A failed attempt to restart a node while `fault` was being healed.

    `event` is the index of the history event with the error. `text` is the part of the error that concerns `node`.
    """

    node: str
    fault: FaultSpan
    begin_ns: int
    end_ns: int
    event: int
    text: str


def failed_starts(history: History, faults: Sequence[FaultSpan]) -> Iterator[FailedStart]:
    """Yields each failed attempt to restart a node, in history order."""
    healed = {index: fault for fault in faults if fault.has(*STARTING) for index in fault.ops}
    invoked_ns: dict[int | None, int] = {}
    for op in nemesis_ops(history) if healed else ():
        if op.type is Type.INVOKE:
            invoked_ns[op.process] = op.time
        elif op.index in healed and op.f.startswith("stop-"):
            for node, text in errors_by_node(op.error, healed[op.index]).items():
                yield FailedStart(node, healed[op.index], invoked_ns[op.process], op.time, op.index, text)


def down_for_good(history: History, system: System) -> set[str]:
    """Returns the nodes that exited in the last attempt to heal a fault, and that no restart policy starts again."""
    return {
        start.node
        for start in failed_starts(history, fault_spans(history))
        if start.fault.healed_at_ns is None and start.event == start.fault.ops[-1]
        if not _SILENT.match(start.text) and system.node(start.node).restart.when == "no"
    }


def was_postponed(start: FailedStart, faults: Sequence[FaultSpan]) -> bool:
    """Returns whether a start failed while another fault allowed the node to exit, and a later heal succeeded."""
    return (start.fault.healed_at_ns or 0) > start.end_ns and any(
        fault.has(Effect.EXCUSES_EXIT)
        and start.node in fault.nodes
        and fault.injected_at_ns <= start.end_ns
        and (fault.healed_at_ns is None or fault.healed_at_ns >= start.begin_ns)
        for fault in faults
    )


def errors_by_node(error: Any, fault: FaultSpan) -> dict[str, str]:
    """Splits the error message of a failed start into one message per node.

    In that message, each node's failure starts on a new line with the node's name.
    """
    nodes = fault.resolved.get("nodes") or fault.nodes
    if not isinstance(error, Mapping) or error.get("class") != NodeError.__name__ or not nodes:
        return {}
    names = "|".join(re.escape(str(node)) for node in nodes)
    heads = rf"^(?:node )?({names}) (?=(?:crashed|exited|did not|does not)\b)"
    _, *parts = re.split(heads, str(error.get("message")), flags=re.MULTILINE)
    return {node: f"{node} {text}".rstrip() for node, text in zip(parts[::2], parts[1::2], strict=True)}


# How long a node that has exited must keep running before it no longer counts as being in a crash loop.

LIFE_NS_MAX = 15_000_000_000
"""A single life that was longer counts as this long: one late crash is no reason to wait for minutes."""

_PERIOD_NS_MAX = 45_000_000_000
"""Twice this time covers such a life and the longest delay of a restart, which is a minute."""


def steady_at_ns(exits_ns: Sequence[int], began_ns: int) -> int:
    """Returns the time by which a node in a crash loop would have exited again.

    That takes at most twice as long as the last time, because the delay of a restart at most doubles. `exits_ns` has
    the times of the node's exits, in order, and `began_ns` is the time from which it was observed.
    """
    *_, previous_ns, last_ns = began_ns, *exits_ns
    longest_ns = _PERIOD_NS_MAX if len(exits_ns) > 1 else LIFE_NS_MAX
    return last_ns + 2 * min(max(last_ns - previous_ns, 0), longest_ns)
