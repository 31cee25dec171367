"""Operations: the events that clients and nemeses record, their effects on data, and their values.

An invocation is completed by a later event of the same process. The completion has the type `ok` if the operation took
effect, `fail` if it did not, or `info` if the outcome is indeterminate.

A process is a single-threaded logical client with at most one open operation. After `info`, the worker continues as a
new process, and the old operation stays open forever.
"""

from __future__ import annotations

import json
import re
from base64 import b64encode
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from enum import IntEnum, StrEnum
from hashlib import shake_128
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, NamedTuple, TypeAlias

from splitbrain.harness.basics.plugins import adapted
from splitbrain.harness.basics.text import common_prefix_length

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History


NEMESIS = -1
"""The process number of the first nemesis. Further nemeses count down from this number.

The events that mark the phases of a run also use this number.
"""

PHASE = "phase"
"""The function name (`f`) of the events that mark the phases of a run. The value of such an event is "load", "heal",
"settle", "final" or "end"."""

REPLICAS = "replicas"
"""The function name (`f`) of the event that records the comparison of replicas after the final reads.
`harness.observers.replicas` describes the event's value."""


class Type(IntEnum):
    """The type of an event. The integer values are stored in the history's `type` column."""

    INVOKE = 0
    OK = 1
    FAIL = 2
    INFO = 3

    @property
    def label(self) -> str:
        """Returns the name used in files: `invoke`, `ok`, `fail` or `info`."""
        return _LABELS[self]


_OK = Type.OK
_LABELS = ("invoke", "ok", "fail", "info")


_Payload: TypeAlias = Any
"""Data whose form a workload decides. Without the alias, a module that forbids `Any` could not name `Operation`."""


class Operation(NamedTuple):
    """An immutable event. `value` and `error` are JSON values and must not be mutated.

    `time` is in nanoseconds since the run began, or -1 if not yet known. In the simulator, the time is virtual.
    `process` is None until the harness assigns the operation to a process. `index` is the event's position in the
    history, or -1 if the event has not been recorded. `node` is the node of the client. In a completion that a history
    holds, it is the server that got the request.
    """

    f: str
    key: str | int | None = None
    value: _Payload = None
    process: int | None = None
    type: Type = Type.INVOKE
    time: int = -1
    node: str | None = None
    error: _Payload = None
    index: int = -1  # type: ignore[assignment]  # hides tuple.index, which a record does not need

    def ok(self, value: _Payload = None) -> Operation:
        """Returns the successful completion of the operation. `value` is a read's result or a write's argument."""
        # Every client calls this for every operation; `_replace` would cost four times as much.
        return tuple.__new__(
            Operation, (self.f, self.key, value, self.process, _OK, self.time, self.node, self.error, self.index)
        )


# What an operation can do to the system's data, and what it does if its workload declares nothing.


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


# Large values. A workload's small integers are sent as long strings, called payloads, and are recorded as integers.
#
# A payload is `v`, the integer, `-`, and filler that is derived from the integer. The filler compresses poorly, and
# needs no escaping in URLs, JSON or SQL. Anything else that a store returns in place of a payload is recorded as a text
# that begins with `corrupted`. No client wrote that text, so the checkers report it.

SIZE_MIN, SIZE_MAX = 32, 8 << 20

_PAYLOAD = re.compile(r"v([0-9]{1,18})-[\w-]*")
_size: ContextVar[int] = ContextVar("value_size", default=0)


@contextmanager
def payload_size(size: int) -> Iterator[None]:
    """Sets the size of payloads for the current task and the tasks that it starts. 0 means that values are integers."""
    token = _size.set(size)
    try:
        yield
    finally:
        _size.reset(token)


def uses_payloads() -> bool:
    """Returns whether the run's values are payloads. A client must then return stored values as text, unchecked."""
    return _size.get() > 0


def payload(number: int) -> str:
    head, size = f"v{number}-", _size.get()
    # A sweep names a request by its words. The filler is one token that begins with a digit, so it adds none.
    filler = b64encode(shake_128(head.encode()).digest(size * 3 // 4 + 3), altchars=b"_0").decode()
    return f"{head}0{filler}"[:size]


def identify_payload(found: Any) -> int | str:
    """Returns the integer of an intact payload, or else a short description of the damage."""
    stored = found if isinstance(found, str) else json.dumps(found, default=repr)
    if (match := _PAYLOAD.match(stored)) is None:
        return f"corrupted: {len(stored)} bytes that begin with {stored[:16]!a}"
    written = payload(int(match[1]))
    if stored == written:
        return int(match[1])
    intact = common_prefix_length(stored, written)
    if intact == len(stored):
        return f"corrupted: {match[1]}, cut off after {intact} of {len(written)} bytes"
    return f"corrupted: {match[1]}, altered after {intact} of {len(written)} bytes"


def shorten_payloads(stored: str) -> str:
    """Replaces each payload within a text by its integer, or by a description of its damage."""
    return _PAYLOAD.sub(lambda match: str(identify_payload(match[0])), stored) if uses_payloads() else stored


def payload_text(stored: bytes) -> Any:
    """Returns a stored payload as text, however damaged it is."""
    return stored.decode("latin-1")


def payload_from_json(stored: bytes) -> Any:
    """Returns a payload that was stored as a JSON string, however damaged it is."""
    found = payload_text(stored)
    return found[1:-1] if found.startswith('"') and found.endswith('"') else found


# What a client can record about a reply, beyond the outcome of its operation.

WRONG_ANSWER = "wrong-answer"
"""The `type` of the error that `WrongAnswer` records, and of the resulting anomaly."""

RIVAL = "rival"
"""The field of a wrong answer's error with the index of another operation that belongs to the proof."""

UNACKNOWLEDGED = "unacknowledged"
"""The field of an indeterminate dequeue's error that is true if the broker must deliver the message again."""


class ClientState:
    """The optional attributes of a client."""

    server: str | None = None
    """The node to which the client has sent its latest operation. By default, that is the client's own node."""

    timeout_details: Mapping[str, Any] = MappingProxyType({})
    """Further fields for the error of the current operation, if it times out now. Only for asynchronous clients."""

    partial_completion: Operation | None = None
    """Its latest invocation, with a `value` that holds what the client has learned so far. The history records that
    value if the operation fails, is indeterminate or times out. Only for asynchronous clients."""


def state_of(client: object) -> ClientState:
    return adapted(client, ClientState)


def rows_with_error(history: History, field: str, matches: Callable[[Mapping[str, Any]], bool]) -> list[int]:
    """Returns the rows of the clients' completions whose error is an object with `field` that `matches`.

    Each distinct error is parsed only once.
    """
    column, texts = history.core.codes("error")
    errors = {code: json.loads(text) for code, text in enumerate(texts) if field in text}
    codes = {code for code, error in errors.items() if isinstance(error, dict) and matches(error)}
    if not codes:
        return []
    processes = history.column("process")
    return [row for row, code in enumerate(memoryview(column)) if code in codes and processes[row] >= 0]
