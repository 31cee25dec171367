"""Operations and probes as evidence of service: what was asked of which node, and how the node replied."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from enum import Enum, auto
from typing import TYPE_CHECKING, Any, NamedTuple

from splitbrain.harness.contracts._load.arrivals import is_unserved
from splitbrain.harness.contracts.observations import COMMAND, is_silence
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.judging.answers import NO_NODE, OPEN, client_answers

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

TXN, READING_TXN, WRITING_TXN = "txn", "read-only txn", "writing txn"

READS = ("read", READING_TXN)

CONFLICTS = (200, 400, 402, 404, 409, 410, 412, 422, 423)
"""The HTTP statuses with which a healthy system refuses an operation whose condition does not hold."""

PATIENCE_NS = 1_900_000_000
"""A shorter timeout than the usual 2 s does not show that an operation is broken."""

_CONFLICT_CODES = (20, 21, 22)
"""The same as `CONFLICTS` in Maelstrom's protocol: the key is absent, exists, or has another value."""

_GATEWAY_FAILURES = (502, 504)
"""The HTTP statuses with which a server reports that another server did not answer."""

_UNCONDITIONAL = ("read", "write", "add", "enqueue", "send", "post", "generate", "echo", TXN)
"""The functions that can succeed whatever the data is. An unknown error of any other may mean "sold out"."""


class Reply(Enum):
    SERVED = auto()
    DECLINED = auto()
    """The operation was refused, possibly because of the data's state."""
    DISPUTED = auto()
    """It was declined, although another node serves it. Only `breadth` can tell."""
    FAILED = auto()
    TIMED_OUT = auto()


ANSWERS = (Reply.SERVED, Reply.DECLINED)
"""The replies that a healthy node may give for ever."""


class Scope(NamedTuple):
    """A kind of operation on one key, or on any key."""

    kind: str
    key: str | None = None

    def __str__(self) -> str:
        return self.kind if self.key is None else f"{self.kind} of key {self.key}"


class Attempt(NamedTuple):
    kind: str
    node: str
    keys: Sequence[str]
    reply: Reply
    invoked_ns: int
    completed_ns: int
    is_ok: bool = False
    is_definite: bool = True
    error: Any = None

    @property
    def is_refusal(self) -> bool:
        """Whether the node itself turned the operation away, for another reason than its condition."""
        if self.reply is Reply.DECLINED:
            return function_of(self.kind) in _UNCONDITIONAL
        if self.reply is not Reply.FAILED or self.has_hung or self._field("type") in ("not-sent", "no-client"):
            return False
        return self.is_definite or self._field("status") is not None

    @property
    def has_hung(self) -> bool:
        return self.reply is Reply.TIMED_OUT or self._field("status") in _GATEWAY_FAILURES

    def _field(self, name: str) -> Any:
        return self.error.get(name) if isinstance(self.error, Mapping) else None


def are_most(conditions: Iterable[bool]) -> bool:
    """Returns whether more than half of the conditions hold."""
    return sum(1 if holds else -1 for holds in conditions) > 0


def subject_of(op: Operation) -> tuple[str, list[str]]:
    """Returns the kind and the keys of an invocation. The keys of a writing transaction are those that it writes."""
    if op.f != TXN or not _are_steps(op.value):
        return op.f, [] if op.key is None else [str(op.key)]
    written = [key for action, key, _ in op.value if action != "r"]
    keys = written or [key for _, key, _ in op.value]
    return WRITING_TXN if written else READING_TXN, list(dict.fromkeys(map(str, keys)))


def function_of(kind: str) -> str:
    return TXN if kind in (READING_TXN, WRITING_TXN) else kind


def unconditional(functions: Collection[str]) -> set[str]:
    """Returns the functions of a load that any client may perform at any time. Under a lock, only its holder may."""
    return set() if "acquire" in functions else set(functions).intersection(_UNCONDITIONAL)


def of_rows(history: History, rows: Iterable[int]) -> Iterator[Attempt]:
    """Yields the operations in these rows of the history's `client_answers` that were sent to a node, and ended."""
    answers, indices = client_answers(history), history.column("index")
    for row in rows:
        kind, key, reply = answers.fs[answers.f[row]], answers.key[row], Reply.SERVED
        outcome, error = answers.outcome[row], None
        if kind == COMMAND or answers.node[row] == NO_NODE or answers.completed_ns[row] == OPEN:
            continue
        if not answers.served[row]:
            completed = history[history.completion(bisect_left(indices, answers.index[row])) or 0]
            if is_unserved(error := completed.error):
                continue
            reply = _unserved_reply(kind, completed.type, error)
        elif outcome == Type.FAIL:
            reply = _reply_with_current_value(kind)
        keys = [answers.keys[key]] if key >= 0 else []
        if kind == TXN:
            kind, keys = subject_of(history[bisect_left(indices, answers.index[row])])
        node = answers.nodes[answers.node[row]]
        times_ns = answers.invoked_ns[row], answers.completed_ns[row]
        yield Attempt(kind, node, keys, reply, *times_ns, outcome == Type.OK, outcome != Type.INFO, error)


def of_probe(marker: Operation) -> Attempt:
    """Returns the attempt that a probe's marker records. Only the second round records kinds, all keys and `ok`."""
    value = marker.value
    f, reply = str(value.get("f")), Reply.SERVED
    if not value.get("served"):
        outcome = Type.INFO if value.get("type") == Type.INFO.label else Type.FAIL
        reply = _unserved_reply(f, outcome, value.get("error"))
    elif value.get("type") == Type.FAIL.label:
        reply = _reply_with_current_value(f)
    keys = [value["key"]] if "key" in value else value.get("keys", [])
    times_ns = value.get("at_ns", marker.time), marker.time
    is_ok, is_definite = value.get("type") == Type.OK.label, value.get("type") != Type.INFO.label
    return Attempt(
        value.get("kind", f), str(marker.node), keys, reply, *times_ns, is_ok, is_definite, value.get("error")
    )


def _are_steps(value: Any) -> bool:
    return isinstance(value, list | tuple) and all(isinstance(step, list | tuple) and len(step) == 3 for step in value)


def _reply_with_current_value(f: str) -> Reply:
    """Such a refusal is the result of an operation with a condition. Any other has simply not been performed."""
    return Reply.DECLINED if f in _UNCONDITIONAL else Reply.SERVED


def _unserved_reply(f: str, outcome: Type, error: Any) -> Reply:
    if is_silence(outcome, error):
        return Reply.TIMED_OUT if outcome is Type.INFO else Reply.FAILED
    fields = error if isinstance(error, Mapping) else {}
    return Reply.DECLINED if _may_be_about_data(f, outcome, fields) else Reply.FAILED


def _may_be_about_data(f: str, outcome: Type, error: Mapping[str, Any]) -> bool:
    if "status" in error:
        return error["status"] in CONFLICTS
    if "code" in error and "type" not in error:  # a database's own codes come with a type
        return error["code"] in _CONFLICT_CODES
    return outcome is Type.FAIL and f not in _UNCONDITIONAL and error.get("type") != "not-sent"
