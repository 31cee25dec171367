"""Asks the programs of a simulated node to exit."""

from __future__ import annotations

import asyncio
from collections.abc import Collection

from splitbrain.harness.clusters.supervised.control import Control
from splitbrain.harness.contracts.faults import Evidence, Status

_POLL_S, _POLL_SHARE = 0.002, 0.1


async def signalled(
    control: Control, node: str, programs: Collection[str], number: int, wait_s: float, *, main_only: bool
) -> Evidence:
    """Signals a running node, and waits until its `programs` have exited. See `harness.contracts.cluster.Signals`."""
    now = asyncio.get_running_loop().time
    began_s, count = now(), control.ask("signal", node=node, number=number, main_only=main_only)["signalled"]
    while True:
        await asyncio.sleep(max(_POLL_S, min((now() - began_s) * _POLL_SHARE, began_s + wait_s - now())))
        latest = {one["name"]: one for one in control.ask("programs") if one["name"] in programs}.values()
        exited = not any(one["alive"] for one in latest) and (main_only or control.ask("state")[node] == "stopped")
        if exited or now() - began_s >= wait_s:
            measured = {"signalled_processes": count, "exited": exited, "stop_ms": round((now() - began_s) * 1000, 3)}
            statuses = [one["status"] for one in latest if not one["alive"]]
            return Evidence(Status.APPLIED, measured | ({"exit_status": max(statuses)} if statuses else {}))
