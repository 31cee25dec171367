"""Clock faults: the wall clocks of some nodes jump, or run too fast or too slow.

- `bump`: each clock gets its own offset, forwards or backwards, until the fault is healed.
- `strobe`: each clock alternates between the true time and an offset, so time goes backwards many times a second.
- `drift`: each clock runs fast or slow at its own rate, starting from its current offset, until the fault is healed.
- `reset`: each clock jumps and is corrected immediately, as a time daemon would do.
- `step`: each clock jumps and stays there for the rest of the run. Later faults start from the stepped time.

An offset is the option `max`, halved a random number of times (at most ten). A rate is derived from the option `drift`
in the same way. Small errors, which pass plausibility checks, are therefore as common as large errors. Halving also
gives exactly the same result on every machine. The option `offset` sets the size exactly instead. Healing undoes
every kind but `step`.

Monotonic clocks are unaffected, unless the option `monotonic` is set. The rate is then exactly `drift`, because a
safety margin is tested at its limit.
"""

import asyncio
import random as _random
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, ClassVar
from weakref import WeakKeyDictionary

from splitbrain.harness.basics import options
from splitbrain.harness.contracts.abilities import CLOCK_RATE
from splitbrain.harness.contracts.cluster import Clocks, Cluster, whole
from splitbrain.harness.contracts.nemesis import FaultImpact, Source, unless_chosen, unless_scheduled
from splitbrain.harness.history.faults import Effect, Evidence, Fault, FaultDescription, Injection, Status
from splitbrain.nemeses.targeted import Targeted
from splitbrain.nemeses.victims import resolve

KINDS = ("bump", "strobe", "reset", "drift")
_STEP = "step"
_JUMPS = ("bump", "strobe", "reset", _STEP)
_DIRECTIONS = {"both": 0, "forward": 1, "backward": -1}
_OFFSET_S_MAX = 10 * 365 * 86_400
_STEPS_MS_MAX = 3 * _OFFSET_S_MAX * 1000
"""The limit on the sum of a clock's steps, which keeps the clock after 1970."""
TARGETS = ("one", "minority", "majority", "primaries", "all")
HALVINGS_MAX = 10
PERIODS_MS = (10, 20, 50, 100, 200, 500)
"""The possible intervals of a strobe fault. After each interval, the clock switches from true to wrong time or back."""

_steps_of_clusters: WeakKeyDictionary[Cluster, defaultdict[str, float]] = WeakKeyDictionary()
"""The sum of each node's steps, in milliseconds. A script has one nemesis for each set of options, and all share it."""


@dataclass(slots=True)
class _Strobe:
    task: asyncio.Task[None]
    flips: dict[str, int] = field(default_factory=dict)


class Clock(Targeted):
    """Clock faults: the wall clocks of some nodes jump, or run too fast or too slow.

    Args:
        max: largest offset of a clock, up to 10 years.
        drift: largest error of a clock's rate, as a fraction from 0.001 to 0.9.
        kinds: one or more of `bump` (an offset until healed), `strobe` (an offset that toggles many times a second),
            `reset` (a jump that is corrected immediately), `drift` (a wrong rate) and `step` (a jump that is never
            undone); all but `step` by default.
        offset: exact size of every jump, in place of a random one.
        direction: `forward`, `backward` or `both`; a drifting clock runs fast if it is `forward`.
        together: whether all affected clocks change by the same amount; `targets` is then `all` by default.
        monotonic: whether monotonic clocks and timers drift too, by exactly `drift`; `kinds` is then `drift` by
            default. Needs the `sim` cluster, and an expectation.
    """

    family = "clock"
    description = FaultDescription({Effect.SKEWS}, "Change the clock of {nodes}", "reset it", like=["clock"])
    usual_targets: ClassVar[Sequence[str]] = TARGETS
    needs: frozenset[str] = frozenset({"clock"})

    def __init__(
        self,
        *,
        interval: float | str = 10,
        max: float | str = 60,
        drift: float = 0.1,
        kinds: Any = None,
        targets: Any = None,
        offset: float | str | None = None,
        direction: str = "both",
        together: bool = False,
        monotonic: bool = False,
    ) -> None:
        together = options.flag(self.family, "together", together)
        super().__init__(interval=interval, targets="all" if together and targets is None else targets)
        [direction] = options.choices(self.family, "direction", [direction], tuple(_DIRECTIONS))
        self._chosen: dict[str, Any] = {"direction": direction} if direction != "both" else {}
        self._chosen |= {"together": True} if together else {}
        if offset is not None:
            max = options.duration(self.family, "offset", offset, min_s=0.001, max_s=_OFFSET_S_MAX)
            self._chosen["exact"] = True
        self.max_ms = options.duration(self.family, "max", max, min_s=0.001, max_s=_OFFSET_S_MAX) * 1000
        self.max_ppm = round(options.number(self.family, "drift", drift, min=0.001, max=0.9) * 1_000_000)
        monotonic = options.flag(self.family, "monotonic", monotonic)
        usual_kinds = ["drift"] if monotonic else list(KINDS)
        self.kinds = options.choices(self.family, "kinds", usual_kinds if kinds is None else kinds, (*KINDS, _STEP))
        if monotonic and "drift" in self.kinds:
            self._chosen["monotonic"] = True
            self.needs |= {CLOCK_RATE}
        self._steps_ms: defaultdict[str, float] = defaultdict(float)
        self._hit: dict[str, list[str]] = {}
        self._strobes: dict[str, _Strobe] = {}
        self._drifts: set[str] = set()

    def unused_options(self, source: Source) -> Mapping[str, str]:
        unused = unless_scheduled(source)
        if "exact" in self._chosen:
            unused["max"] = "with `offset`, which sets the exact size"
        if self.victims.is_one_node:
            unused["together"] = "if `targets` selects one node"
        unused |= unless_chosen("kinds", self.kinds, max=_JUMPS, offset=_JUMPS)
        return unused | unless_chosen("kinds", self.kinds, drift=["drift"], monotonic=["drift"])

    def draw(self, random: _random.Random) -> Mapping[str, Any]:
        """Returns the random parameters of one fault: `kind`, `targets`, `seed` and `max_ms`.

        A drift has `max_ppm` instead of `max_ms`. The seed determines the nodes, offsets, rates and strobe period.
        """
        kind = self.kinds[random.randrange(len(self.kinds))]
        most = {"max_ppm": self.max_ppm} if kind == "drift" else {"max_ms": self.max_ms}
        return {"kind": kind} | most | self._chosen | self.victims.draw(random)

    def describe(self, draw: Mapping[str, Any]) -> FaultDescription:
        """Words the faults whose size, direction or permanence was chosen."""
        if draw.get("kind") == _STEP:
            return replace(self.description, action="Set the clock of {nodes} {change}, for good", undo="")
        if draw.get("kind") == "drift" and draw.get("monotonic"):
            return replace(self.description, action="Run the clocks and timers of {nodes} {change}", undo="reset them")
        if draw.get("kind") != "drift" and _is_chosen(draw):
            return replace(self.description, action="Set the clock of {nodes} {change}")
        return self.description

    def toll(self, nodes: Sequence[str], draw: Mapping[str, Any]) -> FaultImpact:
        """Returns an empty impact, because a node with a wrong clock still serves requests."""
        return FaultImpact()

    async def setup(self, cluster: Cluster) -> None:
        """Prepares the clocks of real nodes, so that faults begin on time, and on all of their nodes at once."""
        await super().setup(cluster)
        self._steps_ms = _steps_of_clusters.setdefault(whole(cluster), self._steps_ms)
        clocks = cluster.clocks
        if clocks:
            await asyncio.gather(*map(clocks.prepare, cluster.nodes))

    async def inject(self, cluster: Cluster, fault: Fault) -> Injection:
        clocks, draw = _clocks(cluster), fault.draw
        nodes = resolve(draw, cluster.nodes)
        random = _random.Random(draw["seed"] + 1)
        if draw["kind"] == _STEP:
            return await self._step(clocks, _amounts(random, draw, nodes))
        self._hit[fault.id] = nodes
        if draw["kind"] == "drift":
            rates = {node: round(ppm) for node, ppm in _amounts(random, draw, nodes).items()}
            self._drifts.add(fault.id)
            if draw.get("monotonic"):
                return await _drift_all(clocks, rates)
            drifting = {node: await clocks.drift(node, ppm) for node, ppm in rates.items()}
            return Injection({"nodes": nodes, "ppm": rates}, drifting)
        offsets = _amounts(random, draw, nodes)
        resolved: dict[str, Any] = {"nodes": nodes, "offsets_ms": offsets}
        resolved |= {"change": _in_words(offsets)} if _is_chosen(draw) else {}
        evidence = {node: await self._skew(clocks, node, offset) for node, offset in offsets.items()}
        if draw["kind"] == "reset":
            back = {node: await self._skew(clocks, node, 0.0) for node in nodes}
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
        evidence = {
            node: await self._skew(clocks, node, 0.0) for node in self._hit.get(fault.id, []) if node not in others
        }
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
        self._steps_ms.clear()
        for node, offset_ms in (await _clocks(cluster).offsets()).items():
            if offset_ms:
                await _clocks(cluster).skew(node, 0.0)

    async def _skew(self, clocks: Clocks, node: str, offset_ms: float) -> Evidence:
        """Sets a clock's offset from the time to which it has been stepped."""
        return await clocks.skew(node, self._steps_ms[node] + offset_ms)

    async def _step(self, clocks: Clocks, steps_ms: Mapping[str, float]) -> Injection:
        evidence = dict.fromkeys(steps_ms, Evidence(Status.SKIPPED, why="the clock would be wrong by over 30 years"))
        for node, step_ms in steps_ms.items():
            if abs(self._steps_ms[node] + step_ms) <= _STEPS_MS_MAX:
                self._steps_ms[node] += step_ms
                evidence[node] = await self._skew(clocks, node, 0.0)
        return Injection({"nodes": list(steps_ms), "offsets_ms": steps_ms, "change": _in_words(steps_ms)}, evidence)

    def _strobe(self, id: str, clocks: Clocks, offsets: Mapping[str, float], period_s: float) -> None:
        flips = dict.fromkeys(offsets, 1)

        async def flip() -> None:
            off = True
            while True:
                await asyncio.sleep(period_s)
                off = not off
                for node, offset in offsets.items():
                    await self._skew(clocks, node, offset if off else 0.0)
                    flips[node] += 1

        self._strobes[id] = _Strobe(asyncio.create_task(flip(), name=id), flips)


async def _drift_all(clocks: Clocks, rates: Mapping[str, int]) -> Injection:
    change = _listed([f"{abs(ppm) / 10_000:g} % too {'fast' if ppm > 0 else 'slow'}" for ppm in rates.values()])
    evidence = {node: await clocks.drift_all(node, ppm) for node, ppm in rates.items()}
    return Injection({"nodes": list(rates), "ppm": rates, "change": change}, evidence)


async def _end(strobe: _Strobe) -> str:
    """Stops the task that switches the clocks between the true time and a wrong time.

    Returns a description of the error if the task had already failed. Otherwise returns an empty string.
    """
    strobe.task.cancel()
    [outcome] = await asyncio.gather(strobe.task, return_exceptions=True)
    return "" if isinstance(outcome, asyncio.CancelledError) else f"strobing had ended: {outcome}"


def _is_chosen(draw: Mapping[str, Any]) -> bool:
    return not draw.keys().isdisjoint(("exact", "direction", "together"))


def _amounts(random: _random.Random, draw: Mapping[str, Any], nodes: Sequence[str]) -> dict[str, float]:
    """Returns each node's offset in milliseconds, or its drift in parts per million."""

    def amount() -> float:
        sign, halvings = 1 if random.getrandbits(1) else -1, random.randrange(HALVINGS_MAX + 1)
        most: float = draw["max_ppm" if draw["kind"] == "drift" else "max_ms"]
        is_exact = draw.get("monotonic" if draw["kind"] == "drift" else "exact")
        return (_DIRECTIONS[draw.get("direction", "both")] or sign) * most / (1 if is_exact else 1 << halvings)

    return dict.fromkeys(nodes, amount()) if draw.get("together") else {node: amount() for node in nodes}


def _in_words(offsets_ms: Mapping[str, float]) -> str:
    """Describes jumps, as in `forward by 90 days`. Different jumps are listed in the order of their nodes."""

    def one(offset_ms: float) -> str:
        units = (("days", 86_400_000), ("hours", 3_600_000), ("minutes", 60_000), ("s", 1000))
        unit, ms = next((pair for pair in units if abs(offset_ms) >= 2 * pair[1]), ("ms", 1))
        return f"{'forward' if offset_ms > 0 else 'back'} by {abs(offset_ms) / ms:.4g} {unit}"

    return _listed([one(offset_ms) for offset_ms in offsets_ms.values()])


def _listed(words: Sequence[str]) -> str:
    return words[0] if len(set(words)) == 1 else ", ".join(words)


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
