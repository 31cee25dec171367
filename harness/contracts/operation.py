"""Operations: the events that clients and nemeses record in a history.

An invocation is completed by a later event of the same process. The completion has the type `ok` if the operation took
effect, `fail` if it did not, or `info` if the outcome is indeterminate.

A process is a single-threaded logical client with at most one open operation. After `info`, the worker continues as a
new process, and the old operation stays open forever.
"""

from __future__ import annotations

from enum import IntEnum
from typing import Any, NamedTuple, TypeAlias

NEMESIS = -1
"""The process number of the first nemesis. Further nemeses count down from this number.

The events that mark the phases of a run also use this number.
"""

PHASE = "phase"
"""The function name (`f`) of the events that mark the phases of a run. The value of such an event is "load", "heal",
"settle", "final" or "end"."""

REPLICAS = "replicas"
"""The function name (`f`) of the event that records the comparison of replicas after the final reads.
`harness.running.execution._observing.replicas` describes the event's value."""


class Type(IntEnum):
    """The type of an event. The integer values are stored in the history's `type` column."""

    INVOKE = 0
    OK = 1
    FAIL = 2
    INFO = 3

    @property
    def label(self) -> str:
        """Returns the name used in files: `invoke`, `ok`, `fail` or `info`."""
        return _LABELS[self]


_OK = Type.OK
_LABELS = ("invoke", "ok", "fail", "info")


_Payload: TypeAlias = Any
"""Data whose form a workload decides. Without the alias, a module that forbids `Any` could not name `Operation`."""


class Operation(NamedTuple):
    """An immutable event. `value` and `error` are JSON values and must not be mutated.

    `time` is in nanoseconds since the run began, or -1 if not yet known. In the simulator, the time is virtual.
    `process` is None until the harness assigns the operation to a process. `index` is the event's position in the
    history, or -1 if the event has not been recorded. `node` is the node of the client. In a completion that a history
    holds, it is the server that got the request.
    """

    f: str
    key: str | int | None = None
    value: _Payload = None
    process: int | None = None
    type: Type = Type.INVOKE
    time: int = -1
    node: str | None = None
    error: _Payload = None
    index: int = -1  # type: ignore[assignment]  # hides tuple.index, which a record does not need

    def ok(self, value: _Payload = None) -> Operation:
        """Returns the successful completion of the operation. `value` is a read's result or a write's argument."""
        # Every client calls this for every operation; `_replace` would cost four times as much.
        return tuple.__new__(
            Operation, (self.f, self.key, value, self.process, _OK, self.time, self.node, self.error, self.index)
        )
