"""Enforces a plan's quotas on the nodes of a real-time cluster."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path

from splitbrain.harness.clusters import quotas as enforcement
from splitbrain.harness.clusters.linux.usage import Usage
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.errors import HarnessError
from splitbrain.harness.contracts.quotas import MeasuresUsage, Quotas
from splitbrain.harness.running.execution.background import background

_POLL_S = 0.25
_PAUSE_FACTOR = 10
"""The pause after a measurement is at least this many times as long as the measurement."""

_KEPT_BYTES = 1 << 20


@asynccontextmanager
async def within(quotas: Quotas, cluster: Cluster) -> AsyncIterator[None]:
    """Kills a node that exceeds a quota, and interrupts the block with `QuotaExceeded`."""
    if not isinstance(cluster, MeasuresUsage):
        yield
        return

    async def check() -> None:
        for node, fields in (await cluster.usage(quotas.files)).items():
            if quota := enforcement.exceeded_by(usage := Usage(**fields), quotas):
                with suppress(HarnessError, OSError):
                    await (cluster.processes.kill([node]) if cluster.processes else asyncio.sleep(0))
                raise enforcement.error(node, quota, quotas, usage)

    async def watch() -> None:
        took_s = 0.0
        while True:
            await asyncio.sleep(max(_POLL_S, _PAUSE_FACTOR * took_s))
            began = time.monotonic()
            await check()
            took_s = time.monotonic() - began

    async with background() as spawn:
        spawn(watch())
        yield
    await check()


def shorten_logs(directory: Path) -> None:
    """Keeps only the end of each collected log of a node that has flooded its logs."""
    for log in directory.glob("*"):
        with suppress(OSError), log.open("r+b") as file:
            if file.seek(0, 2) > _KEPT_BYTES:
                file.seek(-_KEPT_BYTES, 2)
                end = file.read()
                file.seek(0)
                file.truncate(file.write(end[end.find(b"\n") + 1 :]))
