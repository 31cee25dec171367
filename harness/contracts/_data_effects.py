"""What an operation can do to the system's data, and what it does if its workload declares nothing."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from enum import StrEnum

from splitbrain.harness.contracts.operation import Operation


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
