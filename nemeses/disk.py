"""Disk faults: the data directories of some nodes become full, read-only or slow, hang, or fail to sync.

It is correct for a store to stop when its disk fails. Healing therefore restarts services that have exited, unless
another fault keeps their nodes down.
"""

import errno
import random as _random
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from splitbrain.harness.basics import options
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.contracts.abilities import AIMED_FAULTS, FILLING
from splitbrain.harness.contracts.aimed_faults import FAILED_CALL
from splitbrain.harness.contracts.cluster import IMPAIRMENTS, Cluster, Disks, Impairment
from splitbrain.harness.contracts.nemesis import FaultImpact, Source, unless_chosen, unless_scheduled
from splitbrain.harness.history.faults import Effect, Evidence, Fault, FaultDescription, Injection, Status
from splitbrain.nemeses import down
from splitbrain.nemeses.targeted import Targeted
from splitbrain.nemeses.victims import resolve

_OF_FAILED_CALL = FaultDescription(
    {Effect.IMPAIRS, Effect.EXCUSES_EXIT, Effect.RESTARTS},
    "Fail one disk call of {nodes}",
    "cut the power and restart",
    like=["disk"],
)


class Disk(Targeted):
    """Disk faults: the data directories of some nodes become full, read-only or slow, hang, or fail to sync.

    Args:
        kinds: one or more of `full`, `read-only`, `hang`, `slow` and `error`; all by default. For real programs in the
            simulator also `filling`, with which the disk becomes full in the middle of a write, and `failed-call`,
            with which one write or sync fails with `EIO`, and the node loses power when the fault ends.
        delay: latency added to each sync on a slow disk, up to 60 s.
        error: errno name of the error with which a sync fails, such as `EIO` or `ENOSPC`.
    """

    family = "disk"
    description = FaultDescription({Effect.IMPAIRS}, "Impair the disk of {nodes}", "repair it", like=["disk"])

    def __init__(
        self,
        *,
        interval: float | str = 10,
        kinds: Any = None,
        targets: Any = None,
        delay: float | str = 0.2,
        error: str = "EIO",
    ) -> None:
        own = self.family
        super().__init__(interval=interval, targets=targets)
        known = (*IMPAIRMENTS, FILLING, FAILED_CALL)
        self.kinds = options.choices(own, "kinds", list(IMPAIRMENTS) if kinds is None else kinds, known)
        self.delay_ms = options.duration(own, "delay", delay, min_s=0.001, max_s=60) * 1000
        if error not in errno.errorcode.values():
            raise UsageError(f"{own}: error must be an errno name such as EIO or ENOSPC, not {error!r}")
        self.error = error
        self.needs = frozenset({"kill", *(f"disk-{kind}" for kind in self.kinds if kind != FAILED_CALL)})
        if FAILED_CALL in self.kinds:
            self.needs |= {AIMED_FAULTS, "power-loss"}
        self.outcomes = FAILED_CALL if set(self.kinds) == {FAILED_CALL} else ""
        self._hit: dict[str, list[str]] = {}

    def unused_options(self, source: Source) -> Mapping[str, str]:
        return unless_scheduled(source) | unless_chosen("kinds", self.kinds, delay=["slow"], error=["error"])

    def draw(self, random: _random.Random) -> Mapping[str, Any]:
        """Returns the random parameters of one fault: `kind`, `targets` and `seed`.

        The kind `slow` also has `delay_ms`, and the kind `error` also has `error`.
        """
        kind = self.kinds[random.randrange(len(self.kinds))]
        amounts: dict[str, dict[str, Any]] = {"slow": {"delay_ms": self.delay_ms}, "error": {"error": self.error}}
        return {"kind": kind} | amounts.get(kind, {}) | self.victims.draw(random)

    def describe(self, draw: Mapping[str, Any]) -> FaultDescription:
        """Allows a service to exit when its disk fails, but not when the disk is only slow."""
        if draw["kind"] == FAILED_CALL:
            return _OF_FAILED_CALL
        excuses = [Effect.EXCUSES_EXIT] if draw["kind"] != "slow" else []
        return replace(self.description, effects=[*self.description.effects, *excuses])

    def toll(self, nodes: Sequence[str], draw: Mapping[str, Any]) -> FaultImpact:
        """Counts the affected nodes as down until the fault is healed, because a store may exit when its disk fails.

        A slow disk does not take a node down.
        """
        return FaultImpact() if draw["kind"] == "slow" else FaultImpact.holding(resolve(draw, nodes))

    async def inject(self, cluster: Cluster, fault: Fault) -> Injection:
        nodes = resolve(fault.draw, cluster.nodes)
        what = {name: fault.draw[name] for name in ("kind", "delay_ms", "error") if name in fault.draw}
        self._hit[fault.id] = nodes
        evidence = await _disks(cluster).impair(fault.id, nodes, Impairment(**what))
        self._hit[fault.id] = [
            node for node in nodes if node not in evidence or evidence[node].status is not Status.SKIPPED
        ]
        return Injection({"nodes": nodes, **what}, evidence)

    async def heal(self, cluster: Cluster, fault: Fault) -> Mapping[str, Evidence]:
        evidence = dict(await _disks(cluster).repair(fault.id))
        started = await down.start_unheld(cluster, self._hit.get(fault.id, []))
        self._hit.pop(fault.id, None)  # only now, so that a failed start is retried
        for node, start in started.items():
            if start.status is not Status.SKIPPED and (repaired := evidence.get(node)):
                measured = {**repaired.measured, "started_again": dict(start.measured)}
                worse = start if start.status is Status.INDETERMINATE else repaired
                evidence[node] = Evidence(worse.status, measured, worse.why)
        return evidence

    async def teardown(self, cluster: Cluster) -> None:
        self._hit.clear()
        await down.start_unheld(cluster, cluster.nodes)


def _disks(cluster: Cluster) -> Disks:
    assert cluster.disks is not None, "a run is refused before it starts on a cluster without such faults"
    return cluster.disks
