# mypy: disallow-any-explicit
"""The writes of a history: the operations that ask the system to store something."""

from __future__ import annotations

from bisect import bisect_left
from typing import TYPE_CHECKING, NamedTuple

from splitbrain.harness.contracts._data_effects import UNKNOWN, WRITE, are_steps, writing_steps
from splitbrain.harness.contracts.operation import Type
from splitbrain.harness.judging.answers import NO_NODE, OPEN, client_answers

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History


_NAMES_MAX = 5
"""More names would not fit in a line, and the remedy is the same for all."""


class Write(NamedTuple):
    """`row` locates the invocation, and `event` is its index. A transaction may have several `steps` that write."""

    row: int
    event: int
    invoked_ns: int
    completed_ns: int | None
    is_acknowledged: bool
    steps: int
    keys: tuple[str, ...]
    needed_keys: tuple[str, ...]
    """The `keys` that it writes, and those that it only reads."""
    node: str = ""
    """The node to which its client is bound, if any. Another node may have served it."""


def writes_of(history: History) -> list[Write]:
    """Returns the writes in the order of their invocations.

    A write that was refused with the current value, such as a compare-and-set, was served as a read, and is left out.
    """
    return _writes(history, are_rejected=False)


def rejected_writes(history: History) -> list[Write]:
    """Returns the writes that were refused with the current value."""
    return _writes(history, are_rejected=True)


def _writes(history: History, *, are_rejected: bool) -> list[Write]:
    answers, indices = client_answers(history), history.column("index")
    has_steps: dict[int, bool] = {}  # it saves parsing the values of the other kinds of write
    writes = []
    for place, f in enumerate(answers.f):
        is_acknowledged = answers.outcome[place] == Type.OK
        if answers.effect[place] is not WRITE or (bool(answers.served[place]) and not is_acknowledged) != are_rejected:
            continue
        event, completed_ns, key = answers.index[place], answers.completed_ns[place], answers.key[place]
        row = bisect_left(indices, event)
        steps = _steps(history[row].value) if has_steps.get(f, True) else []
        step_keys = [str(step[1]) for step in writing_steps(steps)]
        has_steps.setdefault(f, bool(step_keys))
        keys = (answers.keys[key],) if key >= 0 else tuple(dict.fromkeys(step_keys))
        needed = keys if key >= 0 or not keys else tuple(dict.fromkeys(str(step[1]) for step in steps))
        times_ns = answers.invoked_ns[place], None if completed_ns == OPEN else completed_ns
        sends = _sends(history[row].value) if answers.fs[f] == "consume" else 0
        node = "" if answers.node[place] == NO_NODE else answers.nodes[answers.node[place]]
        writes.append(Write(row, event, *times_ns, is_acknowledged, len(step_keys) or sends or 1, keys, needed, node))
    return writes


def _steps(value: object) -> list[list[object]]:
    return value if isinstance(value, list) and are_steps(value) else []


def _sends(value: object) -> int:
    """Counts the writes of a transaction that also polls. A poll names no key, so its keys are unknown."""
    return len(writing_steps(_steps([step for step in value if step != ["poll"]]))) if isinstance(value, list) else 0


def why_writes_are_unknown(history: History) -> str:
    """Names the operations that may or may not be writes, and says what to declare. Returns "" if there are none."""
    answers = client_answers(history)
    names = sorted({answers.fs[f] for f, effect in zip(answers.f, answers.effect, strict=True) if effect is UNKNOWN})
    if not names:
        return ""
    named = " or ".join(f"`{name}`" for name in names[:_NAMES_MAX])
    return f"it is unknown whether {named} is a write: declare that with the workload's method `effect_of`"
