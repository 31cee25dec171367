"""What an operation does to the system's data: as its workload declares it, or else as its name usually means."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from enum import StrEnum

from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.contracts.optional_attributes import OfWorkload


class DataEffect(StrEnum):
    READ = "read"
    WRITE = "write"
    """The operation asks the system to store or change something, and may also read."""
    CONSUME = "consume"
    """It takes messages, or moves a consumer's position, and stores nothing else."""
    NONE = "none"
    """It does none of these, as a subscription or a transaction that is rolled back."""
    UNKNOWN = "unknown"
    """The workload does not say, and the name is not a usual one. A workload cannot declare this."""


READ, WRITE, CONSUME, NONE, UNKNOWN = DataEffect

EffectOf = Callable[[Operation], DataEffect]
"""Returns the effect of an invocation. A completion may have another value, and so get another answer."""

_DECLARABLE = {effect.value: effect for effect in (READ, WRITE, CONSUME, NONE)}

_USUAL: Mapping[str, DataEffect] = {
    **dict.fromkeys(("read", "r", "get", "list", "committed"), READ),
    **dict.fromkeys(("write", "w", "put", "set", "cas", "create", "insert", "update", "delete"), WRITE),
    **dict.fromkeys(("add", "append", "remove", "enqueue", "send", "broadcast", "post"), WRITE),
    **dict.fromkeys(("order", "transfer", "acquire", "release", "generate"), WRITE),
    **dict.fromkeys(("dequeue", "drain", "poll", "commit", "consume"), CONSUME),
    **dict.fromkeys(("assign", "subscribe", "watch", "crash", "abort", "resend", "echo", "command", "learn"), NONE),
}
"""The names that the bundled workloads, Jepsen and key-value stores use. The table is part of the format of histories,
which record only the effects that differ from it, so an entry must never change."""

WITH_STEPS = ("txn", "consume")
"""The usual names of the operations whose effect is that of their steps."""


def usual_effect(f: str, value: object = None) -> DataEffect:
    """Returns the effect that an invocation with this name and value usually has."""
    if f in WITH_STEPS and isinstance(value, list | tuple):
        return effect_of_steps(value)
    return _USUAL.get(f, UNKNOWN)


def effect_of_steps(steps: Sequence[object]) -> DataEffect:
    """Returns the effect of a transaction whose steps begin with their usual names, as `["r", key, null]` does."""
    effect = READ
    for step in steps:
        own = _USUAL.get(str(step[0]), UNKNOWN) if isinstance(step, list | tuple) and step else UNKNOWN
        if own is WRITE:
            return WRITE
        if own is UNKNOWN or (own is CONSUME and effect is READ):
            effect = own
    return effect


def are_steps(value: object) -> bool:
    """Returns whether a value is a list of steps `[name, key, value]`."""
    return isinstance(value, list | tuple) and all(
        isinstance(step, list | tuple) and len(step) == 3 and isinstance(step[0], str) for step in value
    )


def writing_steps(steps: Sequence[Sequence[object]]) -> list[Sequence[object]]:
    """Returns the steps of a write's invocation that store something. One with an unusual name must carry a value."""
    return [step for step in steps if _USUAL.get(str(step[0]), READ if step[2] is None else WRITE) is WRITE]


def effect_by_name(op: Operation) -> DataEffect:
    return usual_effect(op.f, op.value)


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
