"""The key-value state machine of the stores: the fields of requests, transactions, and duplicate commands."""

from __future__ import annotations

from collections import OrderedDict, defaultdict
from collections.abc import Callable
from typing import Any

from splitbrain.harness.node import Body, Node, RpcError
from splitbrain.harness.node.errors import MALFORMED_REQUEST, PRECONDITION_FAILED, TIMEOUT

# The semantics of transactions on a key-value map, independent of how the map is stored.
#
# A transaction is a list of steps `[what, key, argument]`, executed atomically and in order:
#
#     ["r", key, null]        -> the value, or null if the key is absent
#     ["w", key, value]       -> value
#     ["append", key, value]  -> value; appends it to the list (an absent key is an empty list)
#     ["pop", key, null]      -> removes and returns the first element, or null if the list is empty
#     ["put", key, element]   -> element; adds it to the list unless it is already present
#     ["drop", key, element]  -> whether the element was present; removes it from the list
#     ["add", key, number]    -> the new number; an absent key counts as 0
#     ["is", key, value]      rejects the transaction unless the key has this value
#     ["least", key, number]  rejects the transaction unless the key's value is at least this number
#
# A rejected transaction has no effect. Its error is definite, and reports the step and the value found.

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


class Transacting(Node):
    """A server that serves every request as a transaction."""

    async def _transact(self, steps: list[Step]) -> list[Any]:
        """Executes a transaction, and returns the result of each step."""
        raise NotImplementedError

    async def on_read(self, source: str, body: Body) -> Body:
        [value] = await self._transact([["r", key_of(body), None]])
        return {"type": "read_ok", "value": value}

    async def on_write(self, source: str, body: Body) -> Body:
        await self._transact([["w", key_of(body), field(body, "value")]])
        return {"type": "write_ok"}

    async def on_cas(self, source: str, body: Body) -> Body:
        key = key_of(body)
        await self._transact([["is", key, field(body, "from")], ["w", key, field(body, "to")]])
        return {"type": "cas_ok"}

    async def on_txn(self, source: str, body: Body) -> Body:
        return {"type": "txn_ok", "results": await self._transact(steps_of(body))}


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


# The replicated state machine: registers by key, and the results of recently applied commands.
#
# The network can duplicate a forwarded request, so a command may appear in the log twice, and reapplying a write would
# restore an overwritten value. Every command therefore carries a serial number and the name of the node that received
# the request. A duplicate gets the original result (Ongaro, "Consensus: Bridging Theory and Practice", 2014, section
# 6.3). Only the last `REMEMBERED` results per node are retained. An older command is not applied, and is reported as
# indeterminate.
#
# A transaction that only reads is harmless to repeat, so its result is not retained. Otherwise a snapshot would hold
# hundreds of copies of each list that clients read.

REMEMBERED = 512
"""Number of recent command results that are kept per node in order to detect duplicate commands."""

Command = list[Any]
"""A command in the log.

Its form is `[node, number, "write", key, value]`, `[node, number, "cas", key, from, to]` or
`[node, number, "txn", steps]` (see `targets.stores.servers.state_machine`). A node never reuses a number.
"""


class Registers:
    """A key-value state machine. Replicas that apply the same commands in the same order reach the same state."""

    def __init__(self) -> None:
        self._values: dict[str | int, Any] = {}
        self._done: defaultdict[str, OrderedDict[int, Body]] = defaultdict(OrderedDict)
        self._forgotten: dict[str, int] = {}

    def state(self) -> Any:
        """Returns a JSON snapshot of the state. Later commands do not modify the snapshot."""
        done = [[node, list(answers.items())] for node, answers in self._done.items()]
        return {"values": list(self._values.items()), "done": done, "forgotten": dict(self._forgotten)}

    def restore(self, state: Any) -> None:
        self._values = dict(state["values"])
        self._done = defaultdict(OrderedDict, {node: OrderedDict(answers) for node, answers in state["done"]})
        self._forgotten = dict(state["forgotten"])

    def read(self, key: str | int) -> Body:
        """Returns the response to a read. The value is None for a key that was never written."""
        return {"type": "read_ok", "value": self._values.get(key)}

    def apply(self, command: Command) -> Body:
        """Applies `command`, and returns the response for the client. A duplicate write is not applied again."""
        node, number, what, *arguments = command
        if what == "txn" and is_read_only(*arguments):
            return self._transact(*arguments)
        done = self._done[node]
        answer = done.get(number)
        if answer is not None:
            return answer
        if number <= self._forgotten.get(node, -1):
            return {"type": "error", "code": TIMEOUT, "text": "too old to know whether it was done before"}
        answer = done[number] = self._do(what, *arguments)
        if len(done) > REMEMBERED:
            oldest, _ = done.popitem(last=False)
            self._forgotten[node] = max(oldest, self._forgotten.get(node, -1))
        return answer

    def _do(self, what: str, *arguments: Any) -> Body:
        return self._transact(*arguments) if what == "txn" else self._on_one(what, *arguments)

    def _transact(self, steps: list[Step]) -> Body:
        try:
            results, written = transact(self._values.get, steps)
        except RpcError as refusal:
            return refusal.to_body()
        self._values.update(written)
        return {"type": "txn_ok", "results": results}

    def _on_one(self, what: str, key: str | int, *arguments: Any) -> Body:
        if what == "write":
            [self._values[key]] = arguments
            return {"type": "write_ok"}
        expected, value = arguments
        current = self._values.get(key)
        if current != expected:
            text = f"expected {expected!r:.80}, found {current!r:.80}"
            return {"type": "error", "code": PRECONDITION_FAILED, "text": text, "current": current}
        self._values[key] = value
        return {"type": "cas_ok"}


# Validated access to request fields, so that a malformed request is rejected instead of crashing the server.


def key_of(body: Body) -> str | int:
    """Returns the key of a request. Raises `RpcError` if it is missing or is not a string or integer."""
    key = field(body, "key")
    if isinstance(key, bool) or not isinstance(key, str | int):
        raise RpcError(MALFORMED_REQUEST, f"a key is a string or an integer, not {key!r:.80}")
    return key


def field(body: Body, name: str) -> Any:
    """Returns a required field of a request. Raises `RpcError` if it is missing."""
    if name not in body:
        raise RpcError(MALFORMED_REQUEST, f"a request of type {body.get('type')!r:.80} needs the field {name!r}")
    return body[name]
