"""Formatting of transactions as one line per read or write."""

import json

from splitbrain.harness.history.operation import Operation, are_steps
from splitbrain.reports.text import show

LINES_MAX = 6
LINE_CHARS_MAX = 34

_VERBS = {"r": "read", "w": "write"}


def is_transaction(op: Operation) -> bool:
    """Returns whether an operation is a `txn` whose value is a list of `[function, key, value]` steps."""
    return op.f == "txn" and are_steps(op.value) and bool(op.value)


def lines(op: Operation) -> list[str]:
    """Returns one line per read or write. A long transaction is truncated, with a count of the omitted steps."""
    if not isinstance(op.value, list | tuple):
        return [_cut(f"{op.f} {show(op.value, 200)}")]
    found = [_cut(_step(one)) for one in op.value]
    more = len(found) - LINES_MAX
    return found if more <= 0 else [*found[: LINES_MAX - 1], f"… and {more + 1} more"]


def _step(one: object) -> str:
    match one:
        case [str() as f, key, None]:
            return f"{_VERBS.get(f, f)} {show(key, 40)}: nothing"
        case [("r" | "read") as f, key, value]:
            head = f"{_VERBS.get(f, f)} {show(key, 40)}: "
            return head + _tail(value, LINE_CHARS_MAX - len(head))
        case [str() as f, key, value]:
            return f"{_VERBS.get(f, f)} {show(key, 40)} ← {show(value, 80)}"
        case _:
            return show(one, 80)


def _tail(value: object, chars_max: int) -> str:
    """Abbreviates a long list to its last elements, because successive versions of a list differ at the end."""
    whole = show(value, 80)
    if not isinstance(value, list) or len(whole) <= chars_max:
        return whole
    tail = ""
    for item in reversed(value[-chars_max:]):
        longer = f", {json.dumps(item, ensure_ascii=False)}{tail}"
        if len(longer) > chars_max - len("[…]"):
            break
        tail = longer
    return f"[…{tail}]"


def _cut(text: str) -> str:
    return text if len(text) <= LINE_CHARS_MAX else text[: LINE_CHARS_MAX - 1] + "…"
