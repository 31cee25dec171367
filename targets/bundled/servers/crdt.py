"""A store of replicated data types (CRDTs) that is always available and retains every acknowledged update.

As in `targets.bundled.servers.multi_leader`, every server handles reads and updates locally and replicates them later.
The values are counters, sets, sequences and registers (`targets.bundled.servers.crdt_types`). Two versions of a value
are joined, instead of one replacing the other. Concurrent additions therefore both count, and a removed element stays
removed. This gives strong eventual consistency: servers that have received the same updates agree, without
coordination.

The store guarantees nothing that requires coordination. Reads can be stale. A counter can fall below zero although
every client checked the value first. The first element of a sequence can be popped twice. A register holds a single
value, so one of two concurrent writes is lost.

- *An update is durable on the accepting server before the client gets a response.* Other servers may receive the update
  earlier. If the accepting server crashes in between, it gets the update back from those servers, under the replica
  name that it used before the crash.
- *Replication and anti-entropy* work as in `epidemic`: changed entries are broadcast once and compared later.
- *Tombstones* of set and sequence elements are never collected. A tombstone may be deleted only when every server has a
  copy, including servers that are down or isolated, and no message about the element is in flight. A single unreachable
  server would block collection. Sets and sequences therefore grow with every update.
"""

from __future__ import annotations

import json
from typing import Any

from splitbrain.harness.node import Body, Host, RpcError
from splitbrain.harness.node.errors import MALFORMED_REQUEST, NOT_SUPPORTED, PRECONDITION_FAILED
from splitbrain.targets.bundled.servers.boots import count_boot
from splitbrain.targets.bundled.servers.crdt_types import STEPS, TYPES, Entries, Entry
from splitbrain.targets.bundled.servers.epidemic import Epidemic
from splitbrain.targets.bundled.servers.groups import Record
from splitbrain.targets.bundled.servers.requests import field, key_of
from splitbrain.targets.bundled.servers.values import Step, steps_of

Key = str | int


class Crdt(Epidemic):
    """A server of the CRDT store. Takes the options of `Epidemic`."""

    def __init__(self, host: Host, *, batch_ms: float = 5, gossip_ms: int = 200) -> None:
        super().__init__(host, batch_ms=batch_ms, gossip_ms=gossip_ms)
        self._values: dict[Key, dict[str, Entries]] = {}
        self._stamp = 0
        self._replica = self.name

    async def start(self) -> None:
        self._replica = f"{self.name}.{await count_boot(self.disk)}"
        await super().start()

    # Requests ---------------------------------------------------------------------------------------------------------

    def on_read(self, source: str, body: Body) -> Body:
        return {"type": "read_ok", "value": self._value(key_of(body))}

    async def on_write(self, source: str, body: Body) -> Body:
        await self._transact([["w", key_of(body), field(body, "value")]])
        return {"type": "write_ok"}

    async def on_cas(self, source: str, body: Body) -> Body:
        """Executes a compare-and-set on this server's copy only. Both sides of a partition can therefore succeed."""
        key, expected, value = key_of(body), field(body, "from"), field(body, "to")
        current = self._value(key)
        if current != expected:
            text = f"expected {expected!r:.80}, found {current!r:.80}"
            raise RpcError(PRECONDITION_FAILED, text, current=current)
        await self._transact([["w", key, value]])
        return {"type": "cas_ok"}

    async def on_txn(self, source: str, body: Body) -> Body:
        """Executes a transaction atomically on this server. Other servers receive its changes entry by entry."""
        return {"type": "txn_ok", "results": await self._transact(steps_of(body))}

    def on_status(self, source: str, body: Body) -> Body:
        return {"type": "status_ok", "role": "peer", "keys": len(self._values)}

    def _value(self, key: Key) -> Any:
        """Returns the value of `key`.

        Concurrent updates may have created the key with different data types. All servers then pick the same type.
        """
        held = self._values.get(key, {})
        return next((TYPES[kind].value(held[kind]) for kind in TYPES if kind in held), None)

    async def _transact(self, steps: list[Step]) -> list[Any]:
        self._refuse(steps)
        results = [self._value(key) if what == "r" else self._step(what, key, it) for what, key, it in steps]
        await self.harden()
        return results

    def _refuse(self, steps: list[Step]) -> None:
        """Validates all steps before any step is executed. Raises `RpcError` for an invalid or unsupported step."""
        kinds: dict[Key, str] = {}
        for place, (what, key, argument) in enumerate(steps):
            if what == "r":
                continue
            if (kind := STEPS.get(what)) is None:
                raise RpcError(NOT_SUPPORTED, f"step {place}: no data type does {what!r:.80} without agreement")
            held = kinds.setdefault(key, next(iter(self._values.get(key, {})), kind))
            if held != kind:
                raise RpcError(MALFORMED_REQUEST, f"step {place}: {key!r:.80} is a {held}, not a {kind}")
            if what == "add" and (isinstance(argument, bool) or not isinstance(argument, int)):
                raise RpcError(MALFORMED_REQUEST, f"step {place}: a counter adds integers, not {argument!r:.80}")
            if what == "insert" and not _is_insertion(argument):
                raise RpcError(MALFORMED_REQUEST, f"step {place}: insert takes [place, value], not {argument!r:.80}")

    def _step(self, what: str, key: Key, argument: Any) -> Any:
        """Executes one transaction step locally.

        The step gets a logical timestamp that is higher than every timestamp this server has seen, even if the clock
        was set back.
        """
        kind = STEPS[what]
        entries = self._values.get(key, {}).get(kind, {})
        self._stamp = max(self.clock.wall(), self._stamp + 1) if kind == "register" else self._stamp + 1
        result, changed = TYPES[kind].change(entries, self._replica, self._stamp, what, argument)
        for name, entry in changed.items():
            self.change([key, kind, name, entry])
        return result

    # Between servers --------------------------------------------------------------------------------------------------

    def take(self, record: Record) -> bool:
        """Merges an entry into the local state, and returns whether that state changed."""
        key, kind, name, entry = record
        entries = self._values.setdefault(key, {}).setdefault(kind, {})
        known = entries.get(name)
        joined = entry if known is None else self._join(kind, known, entry)
        if joined == known:
            return False
        entries[name] = joined
        self._stamp = max(self._stamp, _stamp_in(kind, name, joined))
        self.held.put(record_name(record), [key, kind, name, joined])
        return True

    def _join(self, kind: str, mine: Entry, theirs: Entry) -> Entry:
        return TYPES[kind].join(mine, theirs)


def record_name(record: Record) -> str:
    """Returns the ID of a replicated record. All versions of an entry have the same ID."""
    return json.dumps(record[:3])


def _stamp_in(kind: str, name: str, entry: Entry) -> int:
    """Returns the logical time at which an entry was created. Counters have no timestamps, so their time is 0."""
    if kind == "set":
        return int(name.partition(".")[0])
    return 0 if kind == "counter" else int(entry[0])


def _is_insertion(argument: Any) -> bool:
    return isinstance(argument, list) and len(argument) == 2 and type(argument[0]) is int and argument[0] >= 0
