"""Planted bugs for the quorum store. Each overrides one method."""

from __future__ import annotations

from typing import Any

from splitbrain.harness.node import Body, Host
from splitbrain.targets.bundled.servers.quorum import Key, Quorum, Version
from splitbrain.targets.bundled.servers.requests import key_of

FLUSH_S = 1.0


class ReadsWithoutWriteBack(Quorum):
    """A coordinator that does not write the result of a read back to the replicas. The next read may return older data.

    This resembles Cassandra's quorum reads without read repair.
    """

    def __init__(self, host: Host, **options: Any) -> None:
        super().__init__(host, **{**options, "write_back": False})


class QuorumsThatMiss(Quorum):
    """A coordinator whose write quorum is one replica short of a majority.

    Then W + R = N, so a read can miss the last write.
    """

    def __init__(self, host: Host, **options: Any) -> None:
        super().__init__(host, **options)
        self._w = self._n - self._r


class TimestampsByClock(Quorum):
    """A coordinator that timestamps writes with its wall clock.

    If the clock is slow, a write is acknowledged but never visible. Real-world example: Cassandra with drifting clocks.
    """

    async def _next_timestamp(self, key: Key) -> list[Any]:
        self._serial += 1
        return [self.clock.wall(), self.name, self._serial]


class AcknowledgesBeforeW(Quorum):
    """A coordinator that acknowledges a write as soon as one replica has it."""

    async def _store(self, key: Key, version: Version) -> bool:
        return bool(await self._ask(key, {"type": "store", "key": key, "version": version}, 1))


class TakesWhatComesLast(Quorum):
    """A replica that keeps the last version to arrive instead of the newest, so reordered messages undo writes."""

    def _take(self, key: Key, version: Version) -> None:
        self._versions[key] = version
        self._journal.append([key, version])


class FlushesLater(Quorum):
    """A replica that responds immediately and syncs once a second, so a power failure loses acknowledged writes."""

    async def start(self) -> None:
        await super().start()
        self.after(FLUSH_S, self._flush)

    def _flush(self) -> None:
        self.spawn(self._journal.sync())
        self.after(FLUSH_S, self._flush)

    async def on_store(self, source: str, body: Body) -> None:
        self._take(key_of(body), body["version"])
        self.answer(source, body, {})

    async def on_fetch(self, source: str, body: Body) -> None:
        self.answer(source, body, {"version": self._held(key_of(body))})
