"""The semantics of transactions on a key-value map, independent of how the map is stored.

A transaction is a list of steps `[what, key, argument]`, executed atomically and in order:

    ["r", key, null]        -> the value, or null if the key is absent
    ["w", key, value]       -> value
    ["append", key, value]  -> value; appends it to the list (an absent key is an empty list)
    ["pop", key, null]      -> removes and returns the first element, or null if the list is empty
    ["put", key, element]   -> element; adds it to the list unless it is already present
    ["drop", key, element]  -> whether the element was present; removes it from the list
    ["add", key, number]    -> the new number; an absent key counts as 0
    ["is", key, value]      rejects the transaction unless the key has this value
    ["least", key, number]  rejects the transaction unless the key's value is at least this number

A rejected transaction has no effect. Its error is definite, and reports the step and the value found.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from splitbrain.harness.node import RpcError
from splitbrain.harness.node.errors import MALFORMED_REQUEST, PRECONDITION_FAILED

Key = str | int
Step = list[Any]

STEPS_MAX = 1_000


def transact(value_of: Callable[[Key], Any], steps: list[Step]) -> tuple[list[Any], dict[Key, Any]]:
    """Evaluates `steps` without side effects, and returns the result of each step and the values to write.

    Raises `RpcError` if a step is malformed or rejects the transaction.
    """
    written: dict[Key, Any] = {}
    results: list[Any] = []
    for place, (what, key, argument) in enumerate(steps):
        found = written[key] if key in written else value_of(key)
        match what:
            case "r":
                results.append(found)
                continue
            case "w":
                result = after = argument
            case "append":
                result, after = argument, [*_list(found), argument]
            case "pop":
                before = _list(found)
                result, after = (before[0], before[1:]) if before else (None, before)
            case "put":
                before = _list(found)
                result, after = argument, before if argument in before else [*before, argument]
            case "drop":
                before = _list(found)
                result, after = argument in before, [element for element in before if element != argument]
            case "add":
                result = after = _number(found) + _number(argument)
            case "is" | "least":
                if found != argument if what == "is" else _number(found) < _number(argument):
                    text = f"step {place}: {what} {key!r:.80} {argument!r:.80}, found {found!r:.80}"
                    raise RpcError(PRECONDITION_FAILED, text, step=place, current=found)
                results.append(found)
                continue
            case _:
                raise RpcError(MALFORMED_REQUEST, f"there is no step {what!r:.80}")
        written[key] = after
        results.append(result)
    return results, written


def steps_of(body: dict[str, Any]) -> list[Step]:
    """Returns the steps of a transaction request. Raises `RpcError` if they are malformed."""
    steps = body.get("steps")
    if not isinstance(steps, list) or len(steps) > STEPS_MAX or not all(map(_is_step, steps)):
        raise RpcError(MALFORMED_REQUEST, f"a transaction has at most {STEPS_MAX} steps [what, key, argument]")
    return steps


def is_read_only(steps: list[Step]) -> bool:
    """Returns whether all steps of a transaction are read-only."""
    return all(what in ("r", "is", "least") for what, _, _ in steps)


def _is_step(step: Any) -> bool:
    return (
        isinstance(step, list)
        and len(step) == 3
        and isinstance(step[0], str)
        and isinstance(step[1], str | int)
        and not isinstance(step[1], bool)
    )


def _list(found: Any) -> list[Any]:
    if found is None:
        return []
    if isinstance(found, list):
        return found
    raise RpcError(MALFORMED_REQUEST, f"there is no list, but {found!r:.80}")


def _number(found: Any) -> int:
    if found is None:
        return 0
    if isinstance(found, int) and not isinstance(found, bool):
        return found
    raise RpcError(MALFORMED_REQUEST, f"there is no integer, but {found!r:.80}")
