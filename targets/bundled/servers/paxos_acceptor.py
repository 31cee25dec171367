"""A Paxos acceptor with durable promises and accepted values.

An acceptor promises to reject any ballot below the highest ballot that it has seen. The promise includes the last
accepted value. An acceptor syncs its state before every response, for two reasons. A proposer relies on the promises,
and a reader treats equal responses from a majority as a decision.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from splitbrain.harness.node import Body, Host
from splitbrain.targets.bundled.servers.journal import Journal
from splitbrain.targets.bundled.servers.polling import Polling
from splitbrain.targets.bundled.servers.requests import key_of

Ballot = list[Any]
"""A ballot: `[counter, proposer name, proposer boot count]`. Ballots are ordered lexicographically."""

NEVER: Ballot = [0, "", 0]
"""A ballot lower than every real ballot."""

State = list[Any]
"""The state of a register, as `[value, {proposer: [last request, response]}]`.

A state is never modified in place.
"""


@dataclass(slots=True)
class Slot:
    promised: Ballot = field(default_factory=lambda: NEVER)
    accepted: Ballot = field(default_factory=lambda: NEVER)
    state: State = field(default_factory=lambda: [None, {}])


class Acceptor(Polling):
    """A Paxos acceptor. `slots` maps each key to the acceptor's promise and accepted value for that key."""

    def __init__(self, host: Host) -> None:
        super().__init__(host)
        self.slots: dict[str | int, Slot] = {}
        self._journal = Journal(host.disk, "slots.log", self._records)

    async def start(self) -> None:
        for key, promised, accepted, state in self._journal.recover():
            slot = self.slots.setdefault(key, Slot())
            slot.promised = promised
            if accepted is not None:
                slot.accepted, slot.state = accepted, state
        await self._journal.sync()

    def _records(self) -> list[list[Any]]:
        return [[key, slot.promised, slot.accepted, slot.state] for key, slot in self.slots.items()]

    async def on_prepare(self, source: str, body: Body) -> None:
        """Promises the requested ballot, unless a higher ballot was promised. Duplicate requests are harmless."""
        key, ballot = key_of(body), body["ballot"]
        slot = self.slots.setdefault(key, Slot())
        promises = self._may_promise(slot, ballot)
        if promises and ballot != slot.promised:
            slot.promised = ballot
            self._keep([key, ballot, None, None])
        answer = {"ok": promises, "promised": slot.promised, "accepted": slot.accepted, "state": slot.state}
        await self._make_durable()
        self.answer(source, body, answer)

    async def on_accept(self, source: str, body: Body) -> None:
        """Accepts a proposed register state, unless this acceptor has promised a higher ballot."""
        key, ballot = key_of(body), body["ballot"]
        slot = self.slots.setdefault(key, Slot())
        accepts = self._may_accept(slot, ballot)
        if accepts and ballot != slot.accepted:
            slot.promised = slot.accepted = ballot
            slot.state = body["state"]
            self._keep([key, ballot, ballot, slot.state])
        answer = {"ok": accepts, "promised": slot.promised}
        await self._make_durable()
        self.answer(source, body, answer)

    async def on_query(self, source: str, body: Body) -> None:
        """Responds with the last accepted ballot and state of a key. The acceptor promises nothing in this response."""
        slot = self.slots.get(key_of(body)) or Slot()
        answer = {"accepted": slot.accepted, "state": slot.state}
        await self._make_durable()
        self.answer(source, body, answer)

    def _may_promise(self, slot: Slot, ballot: Ballot) -> bool:
        return ballot >= slot.promised

    def _may_accept(self, slot: Slot, ballot: Ballot) -> bool:
        return ballot >= slot.promised

    def _keep(self, record: list[Any]) -> None:
        self._journal.append(record)

    async def _make_durable(self) -> None:
        await self._journal.sync()
