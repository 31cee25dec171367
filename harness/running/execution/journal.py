"""Adds events to the history that do not come from the generator: test commands and observations of nodes."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from splitbrain.harness._core import Recorder
from splitbrain.harness.contracts.operation import Operation, Type


@dataclass(frozen=True, slots=True)
class Journal:
    """A writer of events to the history of a run. Its methods raise OSError if the history cannot be written.

    `now` returns the time on the history's clock, and `hide` masks secrets. `process` is a negative process number
    that no nemesis uses. `on_event` receives each event, like the interpreter's callback of that name.
    """

    recorder: Recorder
    now: Callable[[], int]
    hide: Callable[[Any], Any]
    process: int
    on_event: Callable[[Operation], None] | None = None

    def mark(self, f: str, value: Any, node: str | None = None) -> None:
        """Records a marker (see `harness.contracts.observations`)."""
        time, value = self.now(), self.hide(value)
        index = self.recorder.event(time, self.process, Type.INFO, f, None, value, node)
        self._report(Operation(f, None, value, self.process, Type.INFO, time, node, None, index))

    def invoke(self, process: int, f: str, key: str, node: str) -> Operation:
        time, key = self.now(), self.hide({"key": key})["key"]
        index = self.recorder.invoke(time, process, f, key, None, node)
        return self._report(Operation(f, key, None, process, Type.INVOKE, time, node, None, index))

    def complete(self, invocation: Operation, type: Type, error: Any = None) -> None:
        time, error = self.now(), self.hide(error)
        index = self.recorder.complete(invocation.index, time, type, None, error)
        self._report(invocation._replace(type=type, time=time, error=error, index=index))

    def _report(self, op: Operation) -> Operation:
        if self.on_event is not None:
            self.on_event(op)
        return op
