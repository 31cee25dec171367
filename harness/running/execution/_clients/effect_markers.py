"""Records what a workload declares about its operations (see `harness.judging._recorded_effects`)."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from splitbrain.harness.contracts._data_effects import DataEffect, EffectOf, usual_effect
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.judging._recorded_effects import EFFECT

if TYPE_CHECKING:
    from splitbrain.harness.running.execution.interpreter import OperationRecorder
    from splitbrain.harness.running.execution.journal import Journal


class MarkingEffects:
    """A recorder that puts a marker before each invocation whose effect a reader of the history would mistake."""

    def __init__(self, recorder: OperationRecorder, journal: Journal, effect_of: EffectOf) -> None:
        self._recorder = recorder
        self._journal = journal
        self._effect_of = effect_of
        self._marked: dict[str, DataEffect] = {}
        self.complete = recorder.complete

    def invoke(self, time: int, process: int, f: str, key: str | int | None, value: Any, node: str | None, /) -> int:
        if process >= 0:
            effect = self._effect_of(Operation(f, key, value))
            if effect is not (self._marked.get(f) or usual_effect(f, value)):
                self._mark(time, f, effect)
        return self._recorder.invoke(time, process, f, key, value, node)

    def _mark(self, time: int, f: str, effect: DataEffect) -> None:
        """Gives the marker the invocation's time, which may be earlier than the clock's."""
        self._marked[f] = effect
        value = {"f": f, EFFECT: effect.value}
        self._journal.recorder.event(time, self._journal.process, Type.INFO, EFFECT, None, value, None)
