"""The matrix: each fault on each kind of cluster, as the node that suffers it sees it.

A fault is a row of a table: how it is injected and healed through a capability, a probe asked of the nodes themselves,
and what the probe must find before, while it is in force, and after. The same row is played on every cluster. What a
cluster cannot do is what its `probe` gives a reason for, and nothing else.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, replace
from types import SimpleNamespace
from typing import Any

import pytest
from stages import Stage

from splitbrain.harness.basics.errors import Unsupported
from splitbrain.harness.basics.plugins import adapted
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.nemesis import Nemesis
from splitbrain.harness.history.faults import Evidence, Status
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running.admission import admit
from tests.support.tiers import unavailable

Act = Callable[[Any], Awaitable[Mapping[str, Evidence]]]
Seen = Callable[[Any, Any], bool]

PATIENCE_S = 60.0
"""How long the nodes may take to be as before: connections that starved come back when their next packet is due."""

ANSWER_S = 60.0
"""The timeout for a node that should answer. Only a node that should be silent gets a short one."""

CANNOT = {
    ("sim", "reject"): "messages in the simulator have no connections",
    ("sim", "memory"): "share one process's memory",
    ("sim", "cpu"): "use no virtual CPU time",
}
"""What no machine changes. Every other refusal is a lack of this machine, which in CI there is none of."""


@dataclass(frozen=True)
class Fault:
    """One row. `before`, `during` and `after` judge what the probe saw, given also what it saw at first; `after` is
    `before` where the fault leaves no trace."""

    name: str
    needs: str
    probe: Callable[[Any], Awaitable[Any]]
    before: Seen
    inject: Act
    during: Seen
    heal: Act
    after: Seen | None = None

    def __str__(self) -> str:
        return self.name


def play(stage: Stage, fault: Fault) -> None:
    """One cell of the matrix."""
    reason = stage.powers[fault.needs]
    expected = CANNOT.get((stage.name, fault.needs))
    if expected is not None:
        assert reason is not None and expected in reason
    if reason is None:
        stage.play(lambda cluster: _whole(cluster, fault))
        return
    _is_refused(stage, fault, reason)
    if expected is None:
        unavailable(f"{stage.name} cannot do {fault.needs} here: {reason}")


async def _whole(cluster: Cluster, fault: Fault) -> None:
    first = await _soon(cluster, fault, fault.before, None)
    _applied(await fault.inject(cluster))
    try:
        seen = await fault.probe(cluster)
        assert fault.during(seen, first), f"in force, the nodes see {seen}; before it was {first}"
    finally:
        healed = await fault.heal(cluster)
    _applied(healed)
    await _soon(cluster, fault, fault.after or fault.before, first)


async def _soon(cluster: Cluster, fault: Fault, wanted: Seen, first: Any) -> Any:
    until = cluster.now() + round(PATIENCE_S * 1e9)
    while True:
        seen = await fault.probe(cluster)
        if wanted(seen, seen if first is None else first):
            return seen
        assert cluster.now() < until, f"{'whole' if first is None else 'healed'}, the nodes see {seen}, not {first}"
        await asyncio.sleep(0.1)


def _applied(evidence: Mapping[str, Evidence]) -> None:
    for node, found in evidence.items():
        assert found.status is Status.APPLIED, f"{node}: {found}"


def _is_refused(stage: Stage, fault: Fault, reason: str) -> None:
    """A plan that asks for it ends before anything starts, with the reason."""
    plan = Plan.build({"target": "raft", "cluster": stage.name, "seed": 1})
    asking: Any = [adapted(SimpleNamespace(family=fault.name, needs=frozenset({fault.needs})), Nemesis)]
    with pytest.raises(Unsupported) as refusal:
        admit(replace(resolve(plan), nemeses=asking))
    assert reason in str(refusal.value)


async def ask(cluster: Any, node: str, what: str, timeout_s: float = ANSWER_S, **given: Any) -> Any:
    """A node's answer; None when it is not there, or says nothing for so long."""
    try:
        async with asyncio.timeout(timeout_s):
            connection = await cluster.connect(node)
            try:
                return await connection.call({"type": what, **given})
            finally:
                await connection.close()
    except ConnectionError, TimeoutError:
        return None
