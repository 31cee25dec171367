"""The data types that `linearizable` supports, and their options.

Initial contents are modelled as operations that completed before the history began, so the algorithms need no special
case for them. Registers are the exception: their keys are not known in advance, so the core takes one initial value for
all keys.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Annotated, Any, Literal

from splitbrain.checkers.common.values import json_text
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.options import ANY, Kind, Takes, is_whole, list_of, one_of, why_options_misfit

DIGITS_MAX = 38
"""Maximum number of digits in an element of a priority queue.

The numbers added to a counter are limited to 28 digits, so that their sums also stay within this limit.
"""

PERMITS_MAX = 1 << 31

HELD_MAX = 1_000_000
"""Maximum number of permits that may already be taken from a semaphore at the start of a history."""


@dataclass(frozen=True, slots=True)
class Start:
    """The options of a data type, converted for the Rust core.

    `initial` is the initial register value as JSON. `before` lists (function, JSON argument) pairs for operations that
    completed before the history began.
    """

    initial: str = "null"
    before: Sequence[tuple[str, str]] = ()
    failed_cas: Literal["drop", "assert"] = "drop"
    permits: int = 1


REFUSED_CAS = Takes(
    one_of("drop", "assert"),
    "`drop` ignores a failed compare-and-set that gives no reason, and `assert` takes it as proof that the "
    "register held another value, so use it only if every such failure is a mismatch",
)

PERMITS = Takes(
    Kind("a positive integer", lambda value: is_whole(value) and 0 < value < PERMITS_MAX),
    "number of permits",
)

SUMMAND = Kind("an integer of at most 28 digits", lambda value: is_whole(value) and abs(value) < 10**28)


def _is_priority(value: Any) -> bool:
    return is_whole(value) and abs(value) < 10**DIGITS_MAX


def _is_element(value: Any) -> bool:
    return value is not None


_ONE = Kind("1, since a mutex has one permit", lambda value: is_whole(value) and value == 1)
_LOCK = Kind("free or held", lambda value: value in ("free", "held") or isinstance(value, bool))
_ELEMENTS = list_of("values other than null, such as [1, 2]", _is_element)


def _register(
    *,
    initial: Annotated[Any, Takes(ANY, "value of every register before the first write")] = None,
    failed_cas: Annotated[str, REFUSED_CAS] = "drop",
) -> Start:
    return Start(json_text("linearizable", initial), failed_cas="assert" if failed_cas == "assert" else "drop")


def _multi_register(
    *,
    initial: Annotated[Any, Takes(ANY, "initial values: a map of registers to values, or one value for all")] = None,
) -> Start:
    return Start(json_text("linearizable", initial))


def _kv(
    *,
    initial: Annotated[
        str, Takes(Kind("a string", lambda value: isinstance(value, str)), "initial value of every key")
    ] = "",
) -> Start:
    return Start(before=[("put", json_text("linearizable", initial))] if initial else ())


def _counter(*, initial: Annotated[int, Takes(SUMMAND, "initial value")] = 0) -> Start:
    return Start(before=[("add", str(initial))] if initial else ())


def _set(*, initial: Annotated[Sequence[Any], Takes(_ELEMENTS, "initial elements")] = ()) -> Start:
    return Start(before=[("add", element) for element in dict.fromkeys(_texts(initial))])


def _queue(
    *, initial: Annotated[Sequence[Any], Takes(_ELEMENTS, "initial elements, front of the queue first")] = ()
) -> Start:
    return Start(before=[("enqueue", element) for element in _texts(initial)])


def _stack(
    *, initial: Annotated[Sequence[Any], Takes(_ELEMENTS, "initial elements, top of the stack last")] = ()
) -> Start:
    return Start(before=[("push", element) for element in _texts(initial)])


def _priority_queue(
    *,
    initial: Annotated[
        Sequence[int], Takes(list_of("integers, such as [1, 2]", _is_priority), "initial elements")
    ] = (),
) -> Start:
    return Start(before=[("enqueue", str(number)) for number in initial])


def _mutex(
    *,
    initial: Annotated[str | bool, Takes(_LOCK, "initial state: `free` or `held`")] = "free",
    permits: Annotated[int, Takes(_ONE, "number of permits")] = 1,
) -> Start:
    return Start(before=[("acquire", "1")] if initial in ("held", True) else ())


def _semaphore(
    *,
    permits: Annotated[int, PERMITS] = 1,
    initial: Annotated[
        int | None, Takes(Kind("an integer", is_whole), "number of initially free permits; all by default")
    ] = None,
) -> Start:
    held = 0 if initial is None else permits - initial
    if not 0 <= held <= min(permits, HELD_MAX):
        few = f" (at most {HELD_MAX:,} permits may be held at the start)" if permits > HELD_MAX else ""
        raise UsageError(
            f"semaphore: initial must be a number of free permits, from 0 to {permits:,}{few}, not {initial!r}"
        )
    return Start(before=[("acquire", "1")] * held, permits=permits)


def _texts(elements: Sequence[Any]) -> list[str]:
    return [json_text("linearizable", element) for element in elements]


TYPES: Mapping[str, Callable[..., Start]] = {
    "register": _register,
    "cas-register": _register,
    "kv": _kv,
    "set": _set,
    "counter": _counter,
    "mutex": _mutex,
    "semaphore": _semaphore,
    "queue": _queue,
    "priority-queue": _priority_queue,
    "stack": _stack,
    "multi-register": _multi_register,
}
"""The data types by name. Each name maps to a function whose keyword arguments are the data type's options."""


def start_of(name: str, options: Mapping[str, Any]) -> Start:
    """Converts a data type's options to a `Start`. Raises `UsageError` for an unknown option or an invalid value."""
    if why := why_options_misfit(name, TYPES[name], (), options):
        raise UsageError(why)
    return TYPES[name](**options)
