"""Classifies the attempts of clients as evidence of service: their replies, conflicts and calm periods."""

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Mapping, Sequence
from enum import Enum, auto
from typing import TYPE_CHECKING, Any, NamedTuple

from splitbrain.harness.contracts.client import is_unanswered
from splitbrain.harness.history.answers import (
    NO_NODE,
    OPEN,
    client_answers,
    declared_effects,
    is_refused_cas,
)
from splitbrain.harness.history.events import COMMAND, PATIENCE_NS, is_silence, is_unserved
from splitbrain.harness.history.faults import FaultSpan, Status
from splitbrain.harness.history.operation import (
    CONSUME,
    NONE,
    READ,
    UNKNOWN,
    WRITE,
    DataEffect,
    Operation,
    Type,
    are_steps,
    effect_by_name,
    usual_effect,
    writing_steps,
)

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History


# Operations and probes as evidence of service: what was asked of which node, and how the node replied.

TXN = "txn"

_ADJECTIVES = {READ: "read-only", WRITE: "writing", CONSUME: "consuming", NONE: "auxiliary"}
"""The kind of an operation is its name, after one of these words if the name alone does not tell its effect."""

_EFFECTS = {adjective: effect for effect, adjective in _ADJECTIVES.items()}

CONFLICTS = (200, 400, 402, 404, 409, 410, 412, 422, 423)
"""The HTTP statuses with which a healthy system refuses an operation whose condition does not hold."""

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
    FAILED = auto()
    TIMED_OUT = auto()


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
    def effect(self) -> DataEffect:
        return effect_of_kind(self.kind)

    @property
    def took_ns(self) -> int:
        return self.completed_ns - self.invoked_ns

    @property
    def is_refusal(self) -> bool:
        """Whether the node itself turned the operation away, for another reason than its condition."""
        if self.reply is Reply.DECLINED:
            return is_unconditional(self.kind)
        if self.reply is not Reply.FAILED or self.has_hung or self.field("type") in ("not-sent", "no-client"):
            return False
        return self.is_definite or self.field("status") is not None

    @property
    def is_server_error(self) -> bool:
        """Whether a server has answered with an error that is not about a condition. It may be indeterminate."""
        has_code = self.field("code") is not None or self.field("status") is not None
        return not is_unanswered(self.error) and (self.is_refusal or (self.reply is Reply.FAILED and has_code))

    @property
    def has_hung(self) -> bool:
        return self.reply is Reply.TIMED_OUT or self.field("status") in _GATEWAY_FAILURES

    @property
    def has_given_up_early(self) -> bool:
        return self.reply is Reply.TIMED_OUT and self.took_ns < PATIENCE_NS

    def field(self, name: str) -> Any:
        return self.error.get(name) if isinstance(self.error, Mapping) else None


def are_most(conditions: Iterable[bool]) -> bool:
    """Returns whether more than half of the conditions hold."""
    return sum(1 if holds else -1 for holds in conditions) > 0


def subject_of(op: Operation, effect: DataEffect | None = None) -> tuple[str, list[str]]:
    """Returns the kind and the keys of an invocation. The keys of a writing transaction are those that it writes.

    Without `effect`, the operation has the usual one.
    """
    usual = effect_by_name(op)
    effect = effect or usual
    is_plain = effect is UNKNOWN or (effect is usual and op.f != TXN)
    kind = op.f if is_plain else f"{_ADJECTIVES[effect]} {op.f}"
    if is_plain or op.key is not None or not are_steps(op.value):
        return kind, [] if op.key is None else [str(op.key)]
    keys = [key for _, key, _ in writing_steps(op.value) or op.value]
    return kind, list(dict.fromkeys(map(str, keys)))


def subject_in(history: History, row: int) -> tuple[str, list[str]]:
    """Returns the kind and the keys of the operation in a row of the history's `client_answers`."""
    answers = client_answers(history)
    f, key, effect = answers.fs[answers.f[row]], answers.key[row], answers.effect[row]
    if f != TXN and effect is usual_effect(f):
        return f, [answers.keys[key]] if key >= 0 else []
    return subject_of(_invocation(history, row), effect)


def _invocation(history: History, row: int) -> Operation:
    return history[bisect_left(history.column("index"), client_answers(history).index[row])]


def function_of(kind: str) -> str:
    adjective, _, f = kind.partition(" ")
    return f if f and adjective in _EFFECTS else kind


def effect_of_kind(kind: str) -> DataEffect:
    adjective, _, f = kind.partition(" ")
    return _EFFECTS[adjective] if f and adjective in _EFFECTS else usual_effect(kind)


def is_unconditional(kind: str) -> bool:
    """Returns whether a kind of operation can succeed whatever the data is. A declared read can, under any name."""
    f = function_of(kind)
    return f in _UNCONDITIONAL or (f != kind and effect_of_kind(kind) is READ)


def unconditional_functions(history: History) -> set[str]:
    """Returns the functions of a load that any client may perform at any time. Under a lock, only its holder may."""
    functions = client_answers(history).fs
    reads = (f for f, effects in declared_effects(history).items() if effects == {READ})
    return set() if "acquire" in functions else set(functions).intersection((*_UNCONDITIONAL, *reads))


def of_rows(history: History, rows: Iterable[int]) -> Iterator[Attempt]:
    """Yields the operations in these rows of the history's `client_answers` that were sent to a node, and ended."""
    answers, indices = client_answers(history), history.column("index")
    for row in rows:
        if answers.fs[answers.f[row]] == COMMAND or answers.node[row] == NO_NODE or answers.completed_ns[row] == OPEN:
            continue
        kind, keys = subject_in(history, row)
        outcome, reply, error = answers.outcome[row], Reply.SERVED, None
        if not answers.served[row]:
            completed = history[history.completion(bisect_left(indices, answers.index[row])) or 0]
            if is_unserved(error := completed.error):
                continue
            reply = _unserved_reply(kind, completed.type, error, completed.time - answers.invoked_ns[row])
        elif outcome == Type.FAIL:
            reply = _reply_with_current_value(kind)
        node = answers.nodes[answers.node[row]]
        times_ns = answers.invoked_ns[row], answers.completed_ns[row]
        is_ok, is_definite = outcome == Type.OK, outcome != Type.INFO
        yield Attempt(kind, node, keys, reply, *times_ns, is_ok, is_definite, error)


def of_exchange(invoked: Operation, completed: Operation, effect: DataEffect) -> Attempt:
    """Returns the attempt of an operation that has just ended."""
    kind, keys = subject_of(invoked, effect)
    is_ok, reply = completed.type is Type.OK, Reply.SERVED
    if completed.type is Type.FAIL and is_refused_cas(completed.error):
        reply = _reply_with_current_value(kind)
    elif not is_ok:
        reply = _unserved_reply(kind, completed.type, completed.error, completed.time - invoked.time)
    times_ns, is_definite = (invoked.time, completed.time), completed.type is not Type.INFO
    return Attempt(kind, str(invoked.node), keys, reply, *times_ns, is_ok, is_definite, completed.error)


def of_probe(marker: Operation) -> Attempt:
    """Returns the attempt that a probe's marker records."""
    value = marker.value
    kind, reply, error = str(value["kind"]), Reply.SERVED, value.get("error")
    is_ok, is_definite = value["type"] == Type.OK.label, value["type"] != Type.INFO.label
    if not value["served"]:
        reply = _unserved_reply(kind, Type.FAIL if is_definite else Type.INFO, error, marker.time - value["at_ns"])
    elif value["type"] == Type.FAIL.label:
        reply = _reply_with_current_value(kind)
    return Attempt(kind, str(marker.node), value["keys"], reply, value["at_ns"], marker.time, is_ok, is_definite, error)


def _reply_with_current_value(kind: str) -> Reply:
    """Such a refusal is the result of an operation with a condition. Any other has simply not been performed."""
    return Reply.DECLINED if is_unconditional(kind) else Reply.SERVED


def _unserved_reply(kind: str, outcome: Type, error: Any, took_ns: int) -> Reply:
    if is_silence(outcome, error, took_ns):
        return Reply.TIMED_OUT if outcome is Type.INFO else Reply.FAILED
    fields = error if isinstance(error, Mapping) else {}
    return Reply.DECLINED if _may_be_about_data(kind, outcome, fields) else Reply.FAILED


def _may_be_about_data(kind: str, outcome: Type, error: Mapping[str, Any]) -> bool:
    if "status" in error:
        return error["status"] in CONFLICTS
    if "code" in error and "type" not in error:  # a database's own codes come with a type
        return error["code"] in _CONFLICT_CODES
    is_declared = function_of(kind) != kind  # such a workload reports its conflicts in one of the ways above
    return outcome is Type.FAIL and not (is_declared or is_unconditional(kind)) and error.get("type") != "not-sent"


# Recognizes the codes of conflicts and rate limits, with which a correct system may refuse most operations.

_CONFLICT = "conflict"
"""The error, or its type, with which a client declares a conflict."""

_MAELSTROM_CONFLICT = 30

_CODES = {
    "postgresql": ("40001", "40P01", "55P03", "HYT00", "90131"),  # the last two are those of H2
    "mysql": ("1020", "1205", "1213", "3101"),
    "mongodb": ("112",),
}
"""The codes of conflicts, by the type of the error. A client class may use those of SQL with a type of its own."""


def is_conflict(error: Any) -> bool:
    """Returns whether the code or the type of an error means that another request was in the way."""
    if not isinstance(error, Mapping):
        return bool(error == _CONFLICT)
    if "type" not in error and error.get("code") == _MAELSTROM_CONFLICT:  # a type names a system with its own codes
        return True
    codes = _CODES.get(str(error.get("type")), (*_CODES["postgresql"], *_CODES["mysql"]))
    return error.get("type") == _CONFLICT or str(error.get("code")) in codes


def is_contention(error: Any) -> bool:
    """Returns whether an error is a conflict, or has HTTP's status for a rate limit."""
    is_rate_limit = isinstance(error, Mapping) and any(str(error.get(name)) == "429" for name in ("code", "status"))
    return is_rate_limit or is_conflict(error)


# The periods of a load in which no fault was active.


class Period(NamedTuple):
    start_ns: int
    end_ns: int


def calm_periods(faults: Sequence[FaultSpan], end_ns: int) -> Iterator[Period]:
    """Yields the periods before `end_ns`, in order. Each begins at the start of the run, or at a heal."""
    start_ns = 0
    for fault in sorted(faults, key=lambda fault: fault.injected_at_ns):
        if fault.status is Status.SKIPPED or fault.injected_at_ns >= end_ns:
            continue
        if start_ns < fault.injected_at_ns:
            yield Period(start_ns, fault.injected_at_ns)
        if fault.healed_at_ns is None:
            return
        start_ns = max(start_ns, fault.healed_at_ns)
    if start_ns < end_ns:
        yield Period(start_ns, end_ns)
