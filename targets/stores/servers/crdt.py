"""A store of replicated data types (CRDTs) that is always available and retains every acknowledged update.

As in `multi_leader`, every server handles reads and updates locally and replicates them later. The values are
counters, sets, sequences and registers. Two versions of a value are joined, instead of one replacing the other.
Concurrent additions therefore both count, and a removed element stays removed. This gives strong eventual
consistency: servers that have received the same updates agree, without coordination.

The store guarantees nothing that requires coordination. Reads can be stale. A condition is checked on one server's
copy, so two servers can spend the same money or sell the same stock. The first element of a sequence can be popped
twice. A register holds a single value, so one of two concurrent writes is lost.

- *Delivery is causal and atomic*, as in Cure (Akkoorath et al., ICDCS 2016). A server applies all changes of a
  transaction at once, and only after everything that the transaction's server had applied. No reader sees half of a
  transfer, or an answer without its question.
- *Whatever a response shows is durable on the responding server.* Other servers may receive an update earlier. If the
  accepting server crashes in between, it gets the update back from them, under the replica name that it used before.
- *Replication and anti-entropy* work as in `Epidemic`, and the digest is a version vector. A server that has fallen
  behind gets all that it lacks in one message, because a part could hold an effect without its cause. On real
  nodes a message holds at most 16 MB, so a server cannot catch up on more than about 100,000 changed entries.
- *Tombstones* of set and sequence elements are never collected. A tombstone may be deleted only when every server has a
  copy, including servers that are down or isolated, and no message about the element is in flight. A single unreachable
  server would block collection. Sets and sequences therefore grow with every update.
"""

from __future__ import annotations

import json
from collections import ChainMap
from collections.abc import Iterable, Mapping
from typing import Any, Protocol

from splitbrain.harness.node import Body, Host, RpcError
from splitbrain.harness.node.errors import MALFORMED_REQUEST
from splitbrain.targets.stores.servers.anti_entropy import Epidemic, Record
from splitbrain.targets.stores.servers.state_machine import Key, Step, Transacting, transact

# Replicated data types. Each type stores a map of entries, and defines how to join two versions of an entry.
#
# If a join is associative, commutative and idempotent, messages may be reordered, repeated and batched. Servers that
# have received the same changes hold the same state (Shapiro, Preguica, Baquero, Zawirski, "Conflict-free Replicated
# Data Types", SSS 2011). Every join in this module has these properties for each entry separately. A change therefore
# sends only the entries that it modified (Almeida, Shoker, Baquero, "Delta State Replicated Data Types", JPDC 2018). A
# server can also compare and repair entries without interpreting them.
#
# The cost is space. A counter gains an entry for each server after each restart, and a removed element leaves a
# permanent tombstone.
#
# The argument `replica` names a server, and changes at every restart. Otherwise a server could reuse a number that it
# had sent but not persisted before a crash. The argument `stamp` comes from a hybrid logical clock: it is the
# wall-clock time, but greater than every stamp that the server has seen.

Entry = list[Any]
Entries = Mapping[str, Entry]


class Type(Protocol):
    def join(self, mine: Entry, theirs: Entry) -> Entry:
        """Merges two versions of an entry, and returns the merged version (their least upper bound)."""
        ...

    def value(self, entries: Entries) -> Any: ...

    def change(self, entries: Entries, replica: str, stamp: int, what: str, argument: Any) -> Entries:
        """Returns the entries that one transaction step changes."""
        ...


class Counter:
    """A PN-counter, which stores the totals of each replica's increments and decrements."""

    def join(self, mine: Entry, theirs: Entry) -> Entry:
        return [max(mine[0], theirs[0]), max(mine[1], theirs[1])]

    def value(self, entries: Entries) -> int:
        total: int = sum(plus - minus for plus, minus in entries.values())
        return total

    def change(self, entries: Entries, replica: str, stamp: int, what: str, argument: Any) -> Entries:
        plus, minus = entries.get(replica, [0, 0])
        return {replica: [plus + max(argument, 0), minus + max(-argument, 0)]}


class Register:
    """A last-writer-wins register, stored as a single entry `[stamp, replica, value]`."""

    def join(self, mine: Entry, theirs: Entry) -> Entry:
        return max(mine, theirs, key=lambda entry: entry[:2])

    def value(self, entries: Entries) -> Any:
        return entries[""][2]

    def change(self, entries: Entries, replica: str, stamp: int, what: str, argument: Any) -> Entries:
        return {"": [stamp, replica, argument]}


class Set:
    """An observed-remove set.

    Each addition is an entry `[element, removed]` with a unique tag. A removal marks only the tags that the removing
    server has seen, so a concurrent addition wins.
    """

    def join(self, mine: Entry, theirs: Entry) -> Entry:
        return [mine[0], mine[1] or theirs[1]]

    def value(self, entries: Entries) -> list[Any]:
        there = {json.dumps(element): element for element, removed in entries.values() if not removed}
        return [there[text] for text in sorted(there)]

    def change(self, entries: Entries, replica: str, stamp: int, what: str, argument: Any) -> Entries:
        if what == "put":
            return {_tag(stamp, replica): [argument, False]}
        return {tag: [argument, True] for tag, entry in entries.items() if entry == [argument, False]}


class Sequence(Set):
    """A list in the order of its elements' stamps, like a Cassandra partition that is clustered by `timeuuid`.

    An element follows all those that its server had seen. While the clocks are right, it also follows all others that
    were appended earlier.
    """

    def value(self, entries: Entries) -> list[Any]:
        return [entries[tag][0] for tag in self._present(entries)]

    def change(self, entries: Entries, replica: str, stamp: int, what: str, argument: Any) -> Entries:
        if what == "append":
            return {_tag(stamp, replica): [argument, False]}
        return {tag: [entries[tag][0], True] for tag in self._present(entries)[:1]}

    def _present(self, entries: Entries) -> list[str]:
        return sorted(tag for tag, (_, removed) in entries.items() if not removed)


def _tag(stamp: int, replica: str) -> str:
    """Returns a unique name for an element. The padding makes tags sort by their stamps."""
    return f"{stamp:020}.{replica}"


TYPES: dict[str, Type] = {"counter": Counter(), "register": Register(), "set": Set(), "sequence": Sequence()}

STEPS = {"w": "register", "add": "counter", "put": "set", "drop": "set", "append": "sequence", "pop": "sequence"}
"""A map from each kind of transaction step that changes a value to the value's data type."""

Vector = dict[str, int]
"""A version vector. It stands for all transactions of each replica up to the given stamp."""

Change = list[Any]
"""An entry, and the transaction that wrote it: `[key, data type, entry's name, entry, replica, stamp]`.

The unit of replication is a delta, `[needs, brings, changes]`. A server that has applied the vector `needs` may apply
the changes, and has then applied the vector `brings` too.
"""

WAITING_MAX = 200
"""Maximum number of deltas that wait for their causes. Anti-entropy makes up for those that are dropped."""


class Crdt(Epidemic, Transacting):
    """A server of the CRDT store. Takes the options of `Epidemic`."""

    def __init__(self, host: Host, *, batch_ms: float = 5, gossip_ms: int = 200) -> None:
        super().__init__(host, batch_ms=batch_ms, gossip_ms=gossip_ms)
        self._replica = f"{self.name}.{self.random.getrandbits(48):x}"
        self._values: dict[Key, dict[str, dict[str, Entry]]] = {}
        self._latest: dict[tuple[Key, str, str], Change] = {}
        self._applied: Vector = {}
        self._waiting: list[Record] = []

    # Requests ---------------------------------------------------------------------------------------------------------

    def on_status(self, source: str, body: Body) -> Body:
        return {"type": "status_ok", "role": "peer", "keys": len(self._values)}

    def _kind(self, key: Key) -> str | None:
        """Returns the data type of `key`. If concurrent updates gave it several, all servers pick the same one."""
        return min(self._values.get(key, ()), default=None)

    def _value(self, key: Key) -> Any:
        kind = self._kind(key)
        return None if kind is None else TYPES[kind].value(self._values[key][kind])

    async def _transact(self, steps: list[Step]) -> list[Any]:
        """Executes a transaction on this server's copy, so its conditions can hold on both sides of a partition."""
        results, _ = transact(self._value, steps)
        if changes := self._changes([step for step in steps if step[0] in STEPS]):
            *_, replica, stamp = changes[-1]
            self.change([dict(self._applied), {replica: stamp}, changes])
        await self.harden()
        return results

    def _changes(self, updates: list[Step]) -> list[Change]:
        """Returns what `updates` change, without applying it. Raises `RpcError` if a key has another data type."""
        stamp = max([self.clock.wall(), 0, *self._applied.values()])
        kinds: dict[Key, str] = {}
        drafts: dict[Key, ChainMap[str, Entry]] = {}
        for what, key, argument in updates:
            kind = kinds.setdefault(key, self._kind(key) or STEPS[what])
            if kind != STEPS[what]:
                raise RpcError(MALFORMED_REQUEST, f"{key!r:.80} is a {kind}, not a {STEPS[what]}")
            draft = drafts.setdefault(key, ChainMap({}, self._values.get(key, {}).get(kind, {})))
            stamp += 1
            draft.update(TYPES[kind].change(draft, self._replica, stamp, what, argument))
        return [
            [key, kinds[key], name, entry, self._replica, stamp]
            for key, draft in drafts.items()
            for name, entry in draft.maps[0].items()
        ]

    # Between servers --------------------------------------------------------------------------------------------------

    def on_records(self, source: str, body: Body) -> None:
        """Applies each delta as soon as this server has applied all that it needs."""
        self._waiting += body["records"]
        while ready := [delta for delta in self._waiting if _covers(self._applied, delta[0])]:
            self._waiting = [delta for delta in self._waiting if not _covers(self._applied, delta[0])]
            super().on_records(source, {"records": ready})
        del self._waiting[:-WAITING_MAX]

    def digest(self) -> Body:
        return {"applied": self._applied}

    def on_digest(self, source: str, body: Body) -> None:
        if not _covers(body["applied"], self._applied):
            self.send(source, {"type": "records", "records": [self._since(body["applied"])]})

    def records(self) -> Iterable[Record]:
        return [self._since({})]

    def _since(self, known: Vector) -> Record:
        """Returns the delta that brings a server from the vector `known` to this server's state."""
        changes = [change for change in self._latest.values() if change[5] > known.get(change[4], 0)]
        return [known, dict(self._applied), changes]

    def take(self, record: Record) -> bool:
        """Applies a delta, and returns whether it brought anything new."""
        _, brings, changes = record
        if _covers(self._applied, brings):
            return False
        for key, kind, name, entry, replica, stamp in changes:
            entries = self._values.setdefault(key, {}).setdefault(kind, {})
            joined = self._join(kind, entries[name], entry) if name in entries else entry
            if joined != entries.get(name):
                entries[name] = joined
                self._latest[key, kind, name] = [key, kind, name, joined, replica, stamp]
        for replica, stamp in brings.items():
            self._applied[replica] = max(stamp, self._applied.get(replica, 0))
        return True

    def _join(self, kind: str, mine: Entry, theirs: Entry) -> Entry:
        return TYPES[kind].join(mine, theirs)


def _covers(vector: Vector, other: Vector) -> bool:
    return all(vector.get(replica, 0) >= stamp for replica, stamp in other.items())


# Planted bugs for the CRDT store. Each overrides one method.

GRACE_S = 1.0
"""Interval at which the planted bug `DropsTombstones` deletes tombstones."""


class ForgetsRemovals(Crdt):
    """A server that merges sets incorrectly. It removes an element only if both copies mark the element as removed.

    If one server missed a removal, the element therefore returns. Deleted items reappear in Amazon Dynamo's carts in
    the same way.
    """

    def _join(self, kind: str, mine: Entry, theirs: Entry) -> Entry:
        if kind == "set":
            return [mine[0], mine[1] and theirs[1]]
        return super()._join(kind, mine, theirs)


class ComparesWrongField(Crdt):
    """A server that merges counters by comparing only their decrements, and so loses increments.

    A test that only decrements does not detect the bug.
    """

    def _join(self, kind: str, mine: Entry, theirs: Entry) -> Entry:
        if kind == "counter":
            return max(mine, theirs, key=lambda entry: entry[1])
        return super()._join(kind, mine, theirs)


class AddsAgain(Crdt):
    """A server that merges two versions of a counter by sum instead of by maximum. Updates then count twice.

    Cassandra's counters could overcount in this way before 2.1, after retries and repairs.
    """

    def _join(self, kind: str, mine: Entry, theirs: Entry) -> Entry:
        if kind == "counter" and mine != theirs:
            return [mine[0] + theirs[0], mine[1] + theirs[1]]
        return super()._join(kind, mine, theirs)


class DropsTombstones(Crdt):
    """A server that deletes tombstones before all servers have received them.

    A server that was isolated then keeps the removed elements. Real-world example: Cassandra tables repaired less
    often than `gc_grace_seconds`.
    """

    async def start(self) -> None:
        await super().start()
        self.after(GRACE_S, self._sweep)

    def _sweep(self) -> None:
        for key, kind, tag, entry, *_ in list(self._latest.values()):
            if kind == "set" and entry[1]:
                del self._latest[key, kind, tag]
                del self._values[key][kind][tag]
        self.after(GRACE_S, self._sweep)
