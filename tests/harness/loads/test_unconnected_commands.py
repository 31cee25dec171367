"""Failed connections of test commands count, whichever nodes listen."""

import asyncio
from dataclasses import dataclass
from typing import Any

import pytest

from splitbrain.harness.contracts.cluster import Network
from splitbrain.harness.loads import command_results


@dataclass
class Unreachable(Network):
    """A network on which the commands of `tests` never connected to another node."""

    servers: list[str]
    failures: list[tuple[str, int, int]]

    async def requests(self) -> list[Any]:
        return []

    async def reach(self) -> dict[str, Any]:
        return {"unconnected": self.failures, "servers": self.servers, "datagram_senders": []}


@pytest.mark.parametrize("servers", [[], ["tests"]])
def test_failed_connections_count_although_no_other_node_listened(servers: list[str]) -> None:
    found = asyncio.run(command_results.requests_of_commands(Unreachable(servers, [("tests", 0, 2)]), ["tests"], 10**9))
    assert found == {"at_ms": [1000], "sent": [2], "served": [0], "unconnected": [2]}
    assert asyncio.run(command_results.requests_of_commands(Unreachable(servers, []), ["tests"], 10**9)) is None
