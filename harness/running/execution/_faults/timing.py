"""The timings that a fault's parameter `when` selects. Each has a schedule, and may wait before a fault is injected."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Collection, Sequence
from dataclasses import dataclass
from random import Random
from typing import Any

from splitbrain.harness.contracts._draws.parameters import is_led
from splitbrain.harness.contracts.generators.protocol import Generator
from splitbrain.harness.contracts.nemesis import Nemesis
from splitbrain.harness.contracts.randomness import Streams
from splitbrain.harness.running.execution._faults.election import election
from splitbrain.harness.running.execution._faults.failover import failovers
from splitbrain.harness.running.execution._faults.handover import handovers, quiet_in_handovers
from splitbrain.harness.running.execution._faults.interrupting import CommandBoard
from splitbrain.harness.running.execution._faults.pacing import paced
from splitbrain.harness.running.execution._faults.rolling import in_order, rolling
from splitbrain.harness.running.execution._faults.rotation import rotation
from splitbrain.harness.running.execution._faults.schedule import (
    COMMAND,
    ELECTION,
    FAILOVER,
    HANDOVER,
    IN_ORDER,
    OPERATED,
    PRIMARIES,
    ROLLING,
    ROTATION,
    schedule,
)

PATIENCE_INTERVALS = 2.0
"""The number of fault intervals to wait for a leader election. After that, the fault is injected anyway."""

PATIENCE_S_MAX = 60.0
"""The maximum wait for a leader election. It must be below the two-minute timeout of nemesis operations."""

_COMMAND_SHARE_MAX = 1.2
"""The latest moment of a fault, as a share of a command's duration. Above 1, so that some faults follow the command."""


@dataclass(slots=True)
class Scene:
    """What the timing of one nemesis can observe. `deposed` holds the leaders that its latest fault affected."""

    leaders: Callable[[], Awaitable[Sequence[str]]]
    interval_s: float
    recovery_s: float
    commands: Callable[[], CommandBoard]
    deposed: Sequence[str] = ()

    def patience_s(self, least_s: float = 0) -> float:
        return min(max(PATIENCE_INTERVALS * self.interval_s, least_s), PATIENCE_S_MAX)

    async def name_leaders(self, draw: dict[str, Any], excluded: Collection[str] = ()) -> None:
        """Adds the current leaders to the parameters of a fault whose nodes depend on them.

        If there is no leader, the nodes that a script recorded as the leaders remain.
        """
        if is_led(draw):
            leaders = [node for node in await self.leaders() if node not in excluded]
            draw[PRIMARIES] = leaders or draw.get(PRIMARIES, [])
            self.deposed = draw[PRIMARIES] or self.deposed


class Timing:
    """The ordinary timing: pauses and faults alternate, and a fault is injected as soon as it is due."""

    never_heals_all = False
    """Whether some fault is active at all times."""

    visits_all_roles = False
    """Whether the schedule needs all nodes that the nemesis may affect, instead of only those of the largest role."""

    def faults(
        self, nemesis: Nemesis, streams: Streams, nodes: Sequence[str], only: Collection[str], patience_s: float
    ) -> Generator:
        """Returns the endless generator of a nemesis's operations. The arguments are those of `faults_of`."""
        seeded = schedule(nemesis, streams, only)
        return paced(seeded, nemesis, patience_s) if patience_s else seeded

    def load(self, operations: Generator) -> Generator:
        """Returns the clients' operations as they should run beside the faults."""
        return operations

    async def wait(self, scene: Scene, draw: dict[str, Any]) -> dict[str, Any]:
        """Waits for the moment to inject a fault that is due, and completes `draw`. Returns fields for `resolved`."""
        await scene.name_leaders(draw)
        return {}


class _Election(Timing):
    async def wait(self, scene: Scene, draw: dict[str, Any]) -> dict[str, Any]:
        elected = await election(scene.leaders, scene.patience_s())
        await scene.name_leaders(draw)
        return {"elected": elected}


class _Failover(Timing):
    never_heals_all = True

    def faults(
        self, nemesis: Nemesis, streams: Streams, nodes: Sequence[str], only: Collection[str], patience_s: float
    ) -> Generator:
        return failovers(nemesis, streams, only, patience_s)

    async def wait(self, scene: Scene, draw: dict[str, Any]) -> dict[str, Any]:
        # If there was no failover, another fault on the same leader would only prolong the outage.
        await scene.name_leaders(draw, scene.deposed)
        return {}


class _Handover(Timing):
    def faults(
        self, nemesis: Nemesis, streams: Streams, nodes: Sequence[str], only: Collection[str], patience_s: float
    ) -> Generator:
        return handovers(nemesis, streams, only, patience_s)

    def load(self, operations: Generator) -> Generator:
        return quiet_in_handovers(operations)

    async def wait(self, scene: Scene, draw: dict[str, Any]) -> dict[str, Any]:
        if "reign_s" not in draw:
            return await super().wait(scene, draw)
        if elected := await election(scene.leaders, scene.patience_s(scene.recovery_s)):
            await asyncio.sleep(draw["reign_s"])
            draw[PRIMARIES] = scene.deposed = elected
        else:
            await scene.name_leaders(draw, scene.deposed)
        return {"elected": elected}


class _Rotation(Timing):
    never_heals_all = True

    def faults(
        self, nemesis: Nemesis, streams: Streams, nodes: Sequence[str], only: Collection[str], patience_s: float
    ) -> Generator:
        return rotation(nemesis, streams, nodes, only, patience_s)


class _Rolling(Timing):
    visits_all_roles = True

    def faults(
        self, nemesis: Nemesis, streams: Streams, nodes: Sequence[str], only: Collection[str], patience_s: float
    ) -> Generator:
        return rolling(nemesis, streams, nodes, only, patience_s)


class _InOrder(Timing):
    def faults(
        self, nemesis: Nemesis, streams: Streams, nodes: Sequence[str], only: Collection[str], patience_s: float
    ) -> Generator:
        return in_order(nemesis, streams, only, patience_s)


class _Command(Timing):
    async def wait(self, scene: Scene, draw: dict[str, Any]) -> dict[str, Any]:
        await scene.name_leaders(draw)  # beforehand, because asking may take longer than the command
        board = scene.commands()
        running = await board.next(min(board.gap_s, PATIENCE_S_MAX))
        if running is None:
            return {"timed": "although no operator command ran"}
        if "aim" not in draw:  # an aimed fault waits for its own event
            await running.progress(Random(f"command/{draw.get('seed')}").uniform(0, _COMMAND_SHARE_MAX))
        draw[OPERATED] = [running.node]
        running.is_interrupted = not running.ended.is_set()
        moment = "during" if running.is_interrupted else "just after"
        return {"timed": f"{moment} the operator command {running.name} on {running.node}"}


_TIMINGS = {
    COMMAND: _Command,
    IN_ORDER: _InOrder,
    ROLLING: _Rolling,
    ELECTION: _Election,
    FAILOVER: _Failover,
    HANDOVER: _Handover,
    ROTATION: _Rotation,
}


def timing_of(when: Any) -> Timing:
    """Returns the timing for a value of the parameter `when`. Any other value selects the ordinary timing."""
    return _TIMINGS.get(str(when), Timing)()
