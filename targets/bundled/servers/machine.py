"""The replicated state machine: registers by key, and the results of recently applied commands.

The network can duplicate a forwarded request, so a command may appear in the log twice, and reapplying a write would
restore an overwritten value. Every command therefore carries a serial number and the name of the node that received the
request. A duplicate gets the original result (Ongaro, "Consensus: Bridging Theory and Practice", 2014, section 6.3).
Only the last `REMEMBERED` results per node are retained. An older command is not applied, and is reported as
indeterminate.

A transaction that only reads is harmless to repeat, so its result is not retained. Otherwise a snapshot would hold
hundreds of copies of each list that clients read.
"""

from __future__ import annotations

from collections import OrderedDict, defaultdict
from typing import Any

from splitbrain.harness.node import Body, RpcError
from splitbrain.harness.node.errors import PRECONDITION_FAILED, TIMEOUT
from splitbrain.targets.bundled.servers.values import Step, is_read_only, transact

REMEMBERED = 512
"""Number of recent command results that are kept per node in order to detect duplicate commands."""

Command = list[Any]
"""A command in the log.

Its form is `[node, number, "write", key, value]`, `[node, number, "cas", key, from, to]` or
`[node, number, "txn", steps]` (see `targets.bundled.servers.values`). A node never reuses a number.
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
