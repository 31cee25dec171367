"""Clock faults: the wall clocks of some nodes jump, or run too fast or too slow. Monotonic clocks are unaffected.

- `bump`: each clock gets its own offset, forwards or backwards, until the fault is healed.
- `strobe`: each clock alternates between the true time and an offset, so time goes backwards many times a second.
- `drift`: each clock runs fast or slow at its own rate, starting from its current offset, until the fault is healed.
- `reset`: each clock jumps and is corrected immediately, as a time daemon would do.

An offset is the option `max`, halved a random number of times (at most ten). A rate is derived from the option `drift`
in the same way. Small errors, which pass plausibility checks, are therefore as common as large errors. Halving also
gives exactly the same result on every machine. Healing restores the true time.
"""

from __future__ import annotations

import asyncio
import random as _random
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, ClassVar

from splitbrain.harness.contracts import options
from splitbrain.harness.contracts.cluster import Clocks, Cluster
from splitbrain.harness.contracts.faults import Effect, Evidence, Fault, FaultDescription, Injection, Status
from splitbrain.harness.contracts.nemesis import FaultImpact
from splitbrain.nemeses.targeted import Targeted
from splitbrain.nemeses.victims import resolve

KINDS = ("bump", "strobe", "reset", "drift")
TARGETS = ("one", "minority", "majority", "primaries", "all")
HALVINGS_MAX = 10
PERIODS_MS = (10, 20, 50, 100, 200, 500)
"""The possible intervals of a strobe fault. After each interval, the clock switches from true to wrong time or back."""


@dataclass(slots=True)
class _Strobe:
    task: asyncio.Task[None]
    flips: dict[str, int] = field(default_factory=dict)


class Clock(Targeted):
    """Clock faults: the wall clocks of some nodes jump, or run too fast or too slow.

    Args:
        max: largest offset of a clock, forwards or backwards, such as `60s`; from 1 ms to 10 years.
        drift: largest error of a clock's rate, from 0.001 to 0.9; 0.1 is 10 % too fast or too slow.
        kinds: one or more of `bump` (an offset until healed), `strobe` (an offset that toggles many times a second),
            `reset` (a jump that is corrected immediately) and `drift` (a wrong rate); all by default.
    """

    family: ClassVar[str] = "clock"
    description = FaultDescription({Effect.SKEWS}, "Change the clock of {nodes}", "reset it", like=["clock"])
    usual_targets: ClassVar[Sequence[str]] = TARGETS
    needs: ClassVar[frozenset[str]] = frozenset({"clock"})

    def __init__(
        self,
        *,
        interval: float | str = 10,
        max: float | str = 60,
        drift: float = 0.1,
        kinds: Any = None,
        targets: Any = None,
    ) -> None:
        super().__init__(interval=interval, targets=targets)
        self.max_ms = options.duration(self.family, "max", max, min_s=0.001, max_s=10 * 365 * 86_400) * 1000
        self.max_ppm = round(options.number(self.family, "drift", drift, min=0.001, max=0.9) * 1_000_000)
        self.kinds = options.choices(self.family, "kinds", list(KINDS) if kinds is None else kinds, KINDS)
        self._hit: dict[str, list[str]] = {}
        self._strobes: dict[str, _Strobe] = {}
        self._drifts: set[str] = set()

    def draw(self, random: _random.Random) -> Mapping[str, Any]:
        """Returns the random parameters of one fault: `kind`, `targets`, `seed` and `max_ms`.

        A drift has `max_ppm` instead of `max_ms`. The seed determines the nodes, offsets, rates and strobe period.
        """
        kind = self.kinds[random.randrange(len(self.kinds))]
        most = {"max_ppm": self.max_ppm} if kind == "drift" else {"max_ms": self.max_ms}
        return {"kind": kind} | most | self.victims.draw(random)

    def toll(self, nodes: Sequence[str], draw: Mapping[str, Any]) -> FaultImpact:
        """Returns an empty impact, because a node with a wrong clock still serves requests."""
        return FaultImpact()

    async def inject(self, cluster: Cluster, fault: Fault) -> Injection:
        clocks, draw = _clocks(cluster), fault.draw
        nodes = resolve(draw, cluster.nodes)
        random = _random.Random(draw["seed"] + 1)
        self._hit[fault.id] = nodes
        if draw["kind"] == "drift":
            rates = {node: round(_part(random, draw["max_ppm"])) for node in nodes}
            drifting = {node: await clocks.drift(node, ppm) for node, ppm in rates.items()}
            self._drifts.add(fault.id)
            return Injection({"nodes": nodes, "ppm": rates}, drifting)
        offsets = {node: _part(random, draw["max_ms"]) for node in nodes}
        resolved: dict[str, Any] = {"nodes": nodes, "offsets_ms": offsets}
        evidence = {node: await clocks.skew(node, offset) for node, offset in offsets.items()}
        if draw["kind"] == "reset":
            back = {node: await clocks.skew(node, 0.0) for node in nodes}
            evidence = {node: _both(evidence[node], back[node]) for node in nodes}
        elif draw["kind"] == "strobe":
            resolved["period_ms"] = PERIODS_MS[random.randrange(len(PERIODS_MS))]
            self._strobe(fault.id, clocks, offsets, resolved["period_ms"] / 1000)
        return Injection(resolved, evidence)

    async def heal(self, cluster: Cluster, fault: Fault) -> Mapping[str, Evidence]:
        clocks = _clocks(cluster)
        strobe = self._strobes.get(fault.id)
        trouble = await _end(strobe) if strobe else ""
        read = await clocks.offsets() if fault.id in self._drifts else {}
        others = [node for id, nodes in self._hit.items() if id != fault.id for node in nodes]
        evidence = {node: await clocks.skew(node, 0.0) for node in self._hit.get(fault.id, []) if node not in others}
        self._hit.pop(fault.id, None)
        self._strobes.pop(fault.id, None)
        self._drifts.discard(fault.id)
        if strobe is None:
            return {node: _drifted(one, read[node]) if node in read else one for node, one in evidence.items()}
        return {node: _strobed(one, strobe.flips.get(node, 0), trouble) for node, one in evidence.items()}

    async def teardown(self, cluster: Cluster) -> None:
        """Stops all strobes and restores the true time on every node."""
        for strobe in self._strobes.values():
            await _end(strobe)
        self._strobes.clear()
        self._hit.clear()
        for node, offset_ms in (await _clocks(cluster).offsets()).items():
            if offset_ms:
                await _clocks(cluster).skew(node, 0.0)

    def _strobe(self, id: str, clocks: Clocks, offsets: Mapping[str, float], period_s: float) -> None:
        flips = dict.fromkeys(offsets, 1)

        async def flip() -> None:
            off = True
            while True:
                await asyncio.sleep(period_s)
                off = not off
                for node, offset in offsets.items():
                    await clocks.skew(node, offset if off else 0.0)
                    flips[node] += 1

        self._strobes[id] = _Strobe(asyncio.create_task(flip(), name=id), flips)


async def _end(strobe: _Strobe) -> str:
    """Stops the task that switches the clocks between the true time and a wrong time.

    Returns a description of the error if the task had already failed. Otherwise returns an empty string.
    """
    strobe.task.cancel()
    [outcome] = await asyncio.gather(strobe.task, return_exceptions=True)
    return "" if isinstance(outcome, asyncio.CancelledError) else f"strobing had ended: {outcome}"


def _part(random: _random.Random, most: float) -> float:
    return (most if random.getrandbits(1) else -most) / (1 << random.randrange(HALVINGS_MAX + 1))


def _both(off: Evidence, back: Evidence) -> Evidence:
    """Combines the measurements of a clock jump (`off`) and of its correction (`back`) into one `Evidence`.

    The combined status is `applied` only if both steps were applied.
    """
    status = back.status if off.status is Status.APPLIED else off.status
    measured = {**off.measured, **{f"reset_{name}": value for name, value in back.measured.items()}}
    return Evidence(status, measured, off.why or back.why)


def _strobed(one: Evidence, flips: int, trouble: str) -> Evidence:
    return Evidence(one.status, {**one.measured, "flips": flips}, trouble or one.why)


def _drifted(one: Evidence, offset_ms: float) -> Evidence:
    return Evidence(one.status, {**one.measured, "drifted_to_ms": offset_ms}, one.why)


def _clocks(cluster: Cluster) -> Clocks:
    assert cluster.clocks is not None, "a run is refused before it starts on a cluster that cannot set clocks"
    return cluster.clocks
