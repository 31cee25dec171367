"""Shared code for the operator commands of real systems."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.target import OperatorCommand
from splitbrain.targets.request_errors import Unanswered, failure


def operator_command(request: Callable[[Cluster, str], Awaitable[object]], on: str = "") -> OperatorCommand:
    """Returns the command that sends a request to a node. `request` raises `Unanswered`."""

    async def run(cluster: Cluster, node: str) -> None:
        try:
            await request(cluster, node)
        except Unanswered as problem:
            raise failure(problem, "refusal", lambda _: False, harmless=False) from problem

    return OperatorCommand(run, on)
