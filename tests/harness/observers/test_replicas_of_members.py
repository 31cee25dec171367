"""Which replicas have to hold the same data, and by when."""

import asyncio
from itertools import count
from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock

import pytest

from splitbrain.harness.basics.errors import NodeError
from splitbrain.harness.clusters.sim.loop import SimLoop
from splitbrain.harness.observers import replicas

NODES = ["n1", "n2", "n3"]


@pytest.mark.parametrize(("members", "skipped"), [(NODES, []), (NODES[:2], ["n3"]), (NodeError("no leader"), [])])
def test_an_old_copy_counts_unless_its_node_was_removed(
    members: Any, skipped: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    async def replica(cluster: Any, node: str) -> dict[str, str]:
        return {"key": "old" if node == "n3" else "new"}

    monkeypatch.setattr(replicas, "PAUSE_S", 0)
    target = SimpleNamespace(replica=replica, membership=SimpleNamespace(members=AsyncMock(side_effect=[members])))
    compared = asyncio.run(replicas.compare_replicas(target, SimpleNamespace(nodes=NODES)))
    assert (compared["unanswered"], bool(compared["different"])) == (skipped, not skipped)


@pytest.mark.parametrize(("may_extend", "lags", "agree"), [(False, 22, False), (True, 22, True), (True, 10**9, False)])
def test_a_lagging_replica_gets_more_time_if_the_run_may_be_extended(may_extend: bool, lags: int, agree: bool) -> None:
    asked = count(1)

    async def replica(cluster: Any, node: str) -> dict[str, str]:
        return {"key": "old" if node == "n3" and next(asked) < lags else "new"}

    target, cluster = SimpleNamespace(replica=replica, membership=None), SimpleNamespace(nodes=NODES)
    with asyncio.Runner(loop_factory=SimLoop) as runner:
        compared = runner.run(replicas.compare_replicas(target, cluster, may_extend=may_extend))
        assert runner.get_loop().time() <= replicas.LAG_S_MAX + replicas.LAG_PAUSE_S
    assert (not compared["different"]) is agree


@pytest.mark.parametrize(("lag_s", "agree"), [(80, True), (1000, False)])
def test_a_lagging_replica_gets_the_patience_of_the_run(lag_s: float, agree: bool) -> None:
    async def replica(cluster: Any, node: str) -> dict[str, str]:
        return {"key": "old" if node == "n3" and asyncio.get_running_loop().time() < lag_s else "new"}

    target, cluster = SimpleNamespace(replica=replica, membership=None), SimpleNamespace(nodes=NODES)
    with asyncio.Runner(loop_factory=SimLoop) as runner:
        compared = runner.run(replicas.compare_replicas(target, cluster, patience_s=85))
        assert runner.get_loop().time() <= min(lag_s, 85) + replicas.LAG_PAUSE_S
    assert (not compared["different"]) is agree
