"""Adds events to the history that do not come from the generator: test commands and observations of nodes."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from typing import Any

from splitbrain.harness._core import Recorder
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.judging._stalls import Stall


@dataclass(frozen=True, slots=True)
class Journal:
    """A writer of events to the history of a run. Its methods raise OSError if the history cannot be written.

    `now` returns the time on the history's clock, and `hide` masks secrets. `process` is a negative process number
    that no nemesis uses. `on_event` receives each event, like the interpreter's callback of that name. `stalls`
    has the stalls that were recorded so far, and is None in a simulation.
    """

    recorder: Recorder
    now: Callable[[], int]
    hide: Callable[[Any], Any]
    process: int
    on_event: Callable[[Operation], None] | None = None
    stalls: list[Stall] | None = None

    def mark(self, f: str, value: Any, node: str | None = None) -> None:
        """Records a marker (see `harness.contracts.observations`)."""
        time, value = self.now(), self.hide(value)
        index = self.recorder.event(time, self.process, Type.INFO, f, None, value, node)
        self._report(Operation(f, None, value, self.process, Type.INFO, time, node, None, index))

    def invoke(self, process: int, f: str, key: str, node: str | None) -> Operation:
        time, key = self.now(), self.hide({"key": key})["key"]
        index = self.recorder.invoke(time, process, f, key, None, node)
        return self._report(Operation(f, key, None, process, Type.INVOKE, time, node, None, index))

    def complete(self, invocation: Operation, type: Type, error: Any = None, value: Any = None) -> None:
        time, error, value = self.now(), self.hide(error), self.hide(value)
        index = self.recorder.complete(invocation.index, time, type, value, error)
        self._report(invocation._replace(type=type, time=time, value=value, error=error, index=index))

    async def perform(
        self, process: int, op: Operation, work: Callable[[Operation], Awaitable[Mapping[str, Any]]]
    ) -> Mapping[str, Any]:
        """Executes and records an operation of a nemesis, as the interpreter does. Errors of `work` propagate."""
        time, value = self.now(), self.hide(op.value)
        index = self.recorder.invoke(time, process, op.f, None, value, None)
        invocation = self._report(Operation(op.f, None, value, process, Type.INVOKE, time, None, None, index))
        try:
            result = await work(op)
        except BaseException as problem:
            error = {"type": "exception", "class": type(problem).__name__, "message": str(problem)}
            self.complete(invocation, Type.INFO, error, value=op.value)
            raise
        self.complete(invocation, Type.INFO, value=result)
        return result

    def _report(self, op: Operation) -> Operation:
        if self.on_event is not None:
            self.on_event(op)
        return op
