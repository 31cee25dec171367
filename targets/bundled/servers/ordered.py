"""Base class for single-leader stores. The leader orders all writes in a log and sends the log to the other servers.

This module holds what primary-copy stores have in common (Alsberg and Day, "A Principle for Resilient Sharing of
Distributed Resources", ICSE 1976): applying the log (`shipping`) to registers, and forwarding requests to the leader.
Subclasses define who leads, what a write waits for, and which servers may serve reads. Requests are never retried, and
a write with an unknown outcome is reported as indeterminate.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable
from typing import Any

from splitbrain.harness.node import Body, Host, RpcError
from splitbrain.harness.node.errors import TEMPORARILY_UNAVAILABLE, TIMEOUT
from splitbrain.targets.bundled.servers.machine import Command, Registers
from splitbrain.targets.bundled.servers.raft_log import Entry
from splitbrain.targets.bundled.servers.requests import field, key_of
from splitbrain.targets.bundled.servers.shipping import Shipping
from splitbrain.targets.bundled.servers.values import steps_of

PATIENCE_S = 1.5
"""Timeout for a forwarded request."""


class Ordered(Shipping):
    """A server that applies a leader's log to registers. Takes the options of `Shipping`."""

    def __init__(self, host: Host, **options: Any) -> None:
        super().__init__(host, **options)
        self.registers = Registers()
        self._taken = 0
        self._proposals: dict[int, asyncio.Future[Body]] = {}

    # Subclass hooks ---------------------------------------------------------------------------------------------------

    def admit(self) -> None:
        """A hook that the leader calls before each write. A subclass can reject the write by raising `RpcError`."""

    def read_as_leader(self, key: str | int) -> Body:
        """Serves a read on the leader. Raises `RpcError` if the leader's state may not be current."""
        if self.commit < self.opening:
            raise unavailable("the leader does not know yet what was committed before it")
        return self.registers.read(key)

    def outcome_of_settled(self) -> Any:
        return self.registers.state()

    def take(self, previous: int, entries: list[Entry], commit: int) -> None:
        """Stores entries from the leader, starting at index `previous + 1`. Then applies the log up to index `commit`.

        The local log must match the leader's log up to `previous`.
        """
        self.state.store(previous, entries)
        self.apply_upto(min(commit, previous + len(entries)))

    # Requests ---------------------------------------------------------------------------------------------------------

    def on_read(self, source: str, body: Body) -> Body | Awaitable[Body]:
        return self._answer(self._command("read", key_of(body)))

    def on_write(self, source: str, body: Body) -> Awaitable[Body]:
        return self._answer(self._command("write", key_of(body), field(body, "value")))

    def on_cas(self, source: str, body: Body) -> Awaitable[Body]:
        return self._answer(self._command("cas", key_of(body), field(body, "from"), field(body, "to")))

    def on_txn(self, source: str, body: Body) -> Awaitable[Body]:
        return self._answer(self._command("txn", steps_of(body)))

    def on_status(self, source: str, body: Body) -> Body:
        status = {"role": "leader" if self.leads else "follower", "leader": self.leader, "term": self.state.term}
        return {"type": "status_ok", "commit": self.commit, "last": self.state.last_index} | status

    def _command(self, *what: Any) -> Command:
        self._taken += 1
        return [self.name, self.state.boots << 32 | self._taken, *what]

    async def _answer(self, command: Command) -> Body:
        """Executes `command` if this server is the leader, and otherwise forwards the command to the leader."""
        if self.leads:
            return await self._serve_as_leader(command)
        if self.leader is None:
            raise unavailable("no leader is known here")
        try:
            return await self.rpc(self.leader, {"type": "forward", "command": command}, PATIENCE_S)
        except TimeoutError:
            code = TEMPORARILY_UNAVAILABLE if command[2] == "read" else TIMEOUT
            raise RpcError(code, "the leader did not answer") from None

    async def on_forward(self, source: str, body: Body) -> Body:
        if not self.leads:
            raise unavailable("this server does not lead")
        return await self._serve_as_leader(body["command"])

    async def _serve_as_leader(self, command: Command) -> Body:
        if command[2] == "read":
            return self.read_as_leader(command[3])
        self.admit()
        answer: asyncio.Future[Body] = asyncio.get_running_loop().create_future()
        self._proposals[self.state.append(command)] = answer
        self._ship_soon()
        return await answer

    def apply_upto(self, index: int) -> None:
        """Applies the commands up to `index` in order, and responds to the waiting clients."""
        while self.commit < index:
            self.commit += 1
            command = self.state.command_at(self.commit)
            result = self.registers.apply(command) if command else {}
            if answer := self._proposals.pop(self.commit, None):
                answer.set_result(result)
        self.cut_if_long()

    def rewind(self) -> None:
        self.commit, self.registers = self.state.snapshot.index, Registers()
        if self.commit:
            self.registers.restore(self.state.snapshot.state)

    def follow(self, term: int, leader: str | None) -> None:
        super().follow(term, leader)
        undecided, self._proposals = self._proposals, {}
        for answer in undecided.values():
            answer.set_result({"type": "error", "code": TIMEOUT, "text": "leadership was lost before it was committed"})


def unavailable(why: str) -> RpcError:
    """Returns a retryable error for a request that had no effect."""
    return RpcError(TEMPORARILY_UNAVAILABLE, why)
