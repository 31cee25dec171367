"""Planted bugs for the multi-leader store. Each overrides one method."""

from __future__ import annotations

from splitbrain.harness.node import Body, RpcError
from splitbrain.targets.bundled.servers.multi_leader import MultiLeader, Version
from splitbrain.targets.bundled.servers.requests import key_of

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
