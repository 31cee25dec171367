"""A multi-leader key-value store that is always available and resolves conflicts by last-writer-wins.

Every server handles reads and writes locally and replicates them later. The write with the later wall-clock timestamp
wins, and ties go to the greater server name. The trade-off is that of every AP store (Gilbert and Lynch, "Brewer's
Conjecture", SIGACT News 2002). Requests succeed despite partitions and crashed peers, and all servers converge (the
last-writer-wins register of Shapiro et al., "Conflict-free Replicated Data Types", SSS 2011). However, reads can be
stale, conflicting compare-and-sets can both succeed, and only one of several concurrent writes survives, although all
were acknowledged. If a server's clock is slow, that server's writes can lose even to earlier writes.

- *A write is durable on the accepting server before the client gets a response.* Other servers persist the write later.
- *Replication and anti-entropy* work as in `Epidemic`: each write is broadcast once and compared later.
- *Keys are never deleted*, so there are no tombstones. Each key that was written holds one version.
"""

from __future__ import annotations

import asyncio
import json
from typing import Any

from splitbrain.harness.node import Body, Host, RpcError
from splitbrain.harness.node.errors import PRECONDITION_FAILED
from splitbrain.targets.stores.servers.anti_entropy import Checksummed
from splitbrain.targets.stores.servers.state_machine import field, key_of, steps_of, transact

Version = list[Any]
"""A version of a key: `[key, value, timestamp in ns, name of the server that accepted the write]`."""


class MultiLeader(Checksummed):
    """A server of the multi-leader store. Takes the options of `Epidemic`."""

    def __init__(self, host: Host, *, batch_ms: float = 5, gossip_ms: int = 400) -> None:
        super().__init__(host, batch_ms=batch_ms, gossip_ms=gossip_ms)
        self._versions: dict[str | int, Version] = {}
        self._latest_ns = 0

    # Requests ---------------------------------------------------------------------------------------------------------

    def on_read(self, source: str, body: Body) -> Body:
        return {"type": "read_ok", "value": self._value(key_of(body))}

    async def on_write(self, source: str, body: Body) -> Body:
        await self._accept(key_of(body), field(body, "value"))
        return {"type": "write_ok"}

    async def on_cas(self, source: str, body: Body) -> Body:
        key, expected, value = key_of(body), field(body, "from"), field(body, "to")
        current = self._value(key)
        if current != expected:
            text = f"expected {expected!r:.80}, found {current!r:.80}"
            raise RpcError(PRECONDITION_FAILED, text, current=current)
        await self._accept(key, value)
        return {"type": "cas_ok"}

    async def on_txn(self, source: str, body: Body) -> Body:
        """Executes a transaction atomically on this server.

        Each write is replicated separately, and may be overwritten by a conflicting write from another server.
        """
        results, written = transact(self._value, steps_of(body))
        await asyncio.gather(*(self._accept(key, value) for key, value in written.items()))
        return {"type": "txn_ok", "results": results}

    def on_status(self, source: str, body: Body) -> Body:
        return {"type": "status_ok", "role": "peer", "keys": len(self._versions)}

    def _value(self, key: str | int) -> Any:
        version = self._versions.get(key)
        return None if version is None else version[1]

    async def _accept(self, key: str | int, value: Any) -> None:
        """Applies a write and waits until it is durable on this server."""
        self.change([key, value, self._stamp(), self.name])
        await self.harden()

    def _stamp(self) -> int:
        """Returns a timestamp later than any that this server has issued, even if its clock was set back."""
        self._latest_ns = max(self.clock.wall(), self._latest_ns + 1)
        return self._latest_ns

    # Between servers --------------------------------------------------------------------------------------------------

    def take(self, version: Version) -> bool:
        """Stores `version` if it is newer than the key's current version. Returns whether `version` was stored."""
        key, _, time_ns, name = version
        if name == self.name:
            self._latest_ns = max(self._latest_ns, time_ns)
        known = self._versions.get(key)
        if known is not None and not self._wins(version, known):
            return False
        self._versions[key] = version
        self.held.put(json.dumps(key), version)
        return True

    def _wins(self, version: Version, known: Version) -> bool:
        """Returns whether `version` is newer than the stored version `known`, by timestamp and then by server name.

        Two writes can have the same timestamp and server name, but only if that server's clock was set back and its
        disk lost the first write. The written values then break the tie, so that all servers still converge.
        """
        if version[2:] != known[2:]:
            return version[2:] > known[2:]
        return json.dumps(version[1], sort_keys=True) > json.dumps(known[1], sort_keys=True)


# Planted bugs for the multi-leader store. Each overrides one method.

SECOND_NS = 1_000_000_000

ASK_S = 0.1


class StampsByClock(MultiLeader):
    """A server that uses raw wall-clock timestamps. If its clock is set back, an older write can win over a newer one.

    Real-world example: Cassandra with clocks that NTP corrects.
    """

    def _stamp(self) -> int:
        return self.clock.wall()


class ReadsAnywhere(MultiLeader):
    """A server that forwards each read to a random replica.

    A client can then see a write in one read, but not in a later read.

    Real-world example: replicas behind a load balancer without sticky sessions.
    """

    async def on_read(self, source: str, body: Body) -> Body:  # type: ignore[override]
        server = self.random.choice(self.nodes)
        try:
            return await self.rpc(server, {"type": "copy", "key": key_of(body)}, ASK_S)
        except (TimeoutError, RpcError):
            return super().on_read(source, body)

    def on_copy(self, source: str, body: Body) -> Body:
        return super().on_read(source, body)


class DigestSkipsGroups(MultiLeader):
    """A server that compares only half of its keys with other servers during anti-entropy repair.

    Updates that are lost in those groups are never repaired. This resembles running Cassandra's `-pr` repair on only
    some of the nodes.
    """

    def on_digest(self, source: str, body: Body) -> None:
        theirs = [body["sums"][group] if group % 2 else ours for group, ours in enumerate(self.held.sums)]
        super().on_digest(source, {**body, "sums": theirs})


class TiesByArrival(MultiLeader):
    """A server that resolves conflicts by timestamps in whole seconds, and breaks ties by arrival order.

    Different servers therefore keep different writes, as when timestamps are stored in a DATETIME column.
    """

    def _wins(self, version: Version, known: Version) -> bool:
        return int(version[2]) // SECOND_NS > int(known[2]) // SECOND_NS


class AcknowledgesUnsynced(MultiLeader):
    """A server that acknowledges a write before syncing it to disk. A restart can then lose the write.

    Real-world example: Cassandra with `commitlog_sync: periodic`.
    """

    async def harden(self) -> None:
        return


class RestampsOnRestart(MultiLeader):
    """A server that gives all its values new timestamps when it restarts. Old values then replace newer ones.

    Real-world example: a node restored from a backup.
    """

    async def start(self) -> None:
        await super().start()
        for key, value, *_ in list(self._versions.values()):
            await self._accept(key, value)
