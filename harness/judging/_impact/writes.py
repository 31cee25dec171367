# mypy: disallow-any-explicit
"""The writes of a history: the operations that ask the system to store something."""

from __future__ import annotations

from bisect import bisect_left
from typing import TYPE_CHECKING, NamedTuple

from splitbrain.harness.contracts._data_effects import UNKNOWN, WRITE, are_steps, writing_steps
from splitbrain.harness.contracts.operation import Type
from splitbrain.harness.judging.answers import OPEN, client_answers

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


def writes_of(history: History) -> list[Write]:
    """Returns the writes in the order of their invocations.

    A write that was refused with the current value, such as a compare-and-set, was served as a read, and is left out.
    """
    answers, indices = client_answers(history), history.column("index")
    has_steps: dict[int, bool] = {}  # it saves parsing the values of the other kinds of write
    writes = []
    for place, f in enumerate(answers.f):
        is_acknowledged = answers.outcome[place] == Type.OK
        if answers.effect[place] is not WRITE or (answers.served[place] and not is_acknowledged):
            continue
        event, completed_ns = answers.index[place], answers.completed_ns[place]
        row = bisect_left(indices, event)
        steps = _count_steps(history[row].value) if has_steps.get(f, True) else 0
        has_steps.setdefault(f, steps > 0)
        ended_ns = None if completed_ns == OPEN else completed_ns
        writes.append(Write(row, event, answers.invoked_ns[place], ended_ns, is_acknowledged, steps or 1))
    return writes


def _count_steps(value: object) -> int:
    return len(writing_steps(value)) if isinstance(value, list) and are_steps(value) else 0


def why_writes_are_unknown(history: History) -> str:
    """Names the operations that may or may not be writes, and says what to declare. Returns "" if there are none."""
    answers = client_answers(history)
    names = sorted({answers.fs[f] for f, effect in zip(answers.f, answers.effect, strict=True) if effect is UNKNOWN})
    if not names:
        return ""
    named = " or ".join(f"`{name}`" for name in names[:_NAMES_MAX])
    return f"it is unknown whether {named} is a write: declare that with the workload's method `effect_of`"
