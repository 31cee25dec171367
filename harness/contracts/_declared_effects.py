"""Asks a workload what its operations do to the system's data."""

from __future__ import annotations

from splitbrain.harness.contracts._data_effects import (
    CONSUME,
    NONE,
    READ,
    UNKNOWN,
    WRITE,
    DataEffect,
    EffectOf,
    effect_by_name,
    usual_effect,
)
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.contracts.optional_attributes import OfWorkload

_DECLARABLE = {effect.value: effect for effect in (READ, WRITE, CONSUME, NONE)}


def effects_of(workload: object) -> EffectOf:
    """Returns the function that asks a workload for an effect. It raises `UsageError` if the answer is invalid."""
    declared = OfWorkload(workload).effect_of
    if declared is None:
        return effect_by_name

    def effect_of(op: Operation) -> DataEffect:
        try:
            answer = declared(op)
        except Exception as problem:
            raise UsageError(f"{_call(workload, op)} raised {problem!r}") from problem
        if answer is None:
            return effect_by_name(op)
        if isinstance(answer, str) and answer in _DECLARABLE:
            return _DECLARABLE[answer]
        raise UsageError(f"{_call(workload, op)} returned {answer!r}; expected {', '.join(_DECLARABLE)} or None")

    return effect_of


def effect_in_mix(workload: object, name: str) -> DataEffect:
    """Returns the effect of an entry of a workload's `mix`, which may name a step, and has no value to ask about."""
    if (usual := usual_effect(name)) is not UNKNOWN:
        return usual
    try:
        return effects_of(workload)(Operation(name))
    except UsageError:
        return UNKNOWN


def _call(workload: object, op: Operation) -> str:
    return f"workload {getattr(workload, 'name', '')}: `effect_of` for the operation {op.f!r}"
