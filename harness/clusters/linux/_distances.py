"""The delays between regions on a real cluster.

Each node gets a delay daemon of its own for the whole run. That daemon sees a packet after the daemons of faults, and
before any qdisc, so faults add to the distance, and healing never touches it.
"""

from __future__ import annotations

from collections.abc import Mapping

from splitbrain.harness.clusters.linux import echo
from splitbrain.harness.clusters.linux.delays.started import Delays
from splitbrain.harness.clusters.linux.node import ServiceNode
from splitbrain.harness.contracts.errors import ClusterError


class Distances:
    """The daemons that delay each node's packets to other regions. Methods block."""

    def __init__(self, table: str, owner: str) -> None:
        self._table = table
        self._owner = owner
        self._daemons: list[Delays] = []
        self._delays_ms: dict[str, Mapping[str, float]] = {}

    def start(self, node: ServiceNode, delays_ms: Mapping[str, float]) -> None:
        """Delays the packets from `node` to each address in `delays_ms`. Raises `ClusterError`."""
        peers = [f"{address}@{delay_ms}" for address, delay_ms in delays_ms.items()]
        self._daemons.append(Delays(node.entering, self._table, self._owner, peers))
        self._delays_ms[node.name] = delays_ms

    def confirm(self, node: ServiceNode, *, share: float, spare_s: float) -> None:
        """Raises `ClusterError` if a test packet from `node` returns within `share` of the delay of its way out.

        The way back does not count, because the peer may have another agent that has not started its daemon yet.
        """
        delays_ms = self._delays_ms[node.name]
        wait_s = self.longest_round_trip_ms(node.name) / 1000 + spare_s
        for address, took_ms in echo.round_trips(node, list(delays_ms), wait_s).items():
            if took_ms < share * delays_ms[address]:
                raise ClusterError(f"a test packet from {node.name} to {address} took only {took_ms:g} ms")

    def round_trip_ms(self, node: str, address: str) -> float:
        """Returns the round trip from a node to an address, without faults. It is 0 within a region."""
        return 2 * self._delays_ms.get(node, {}).get(address, 0.0)

    def longest_round_trip_ms(self, node: str) -> float:
        return 2 * max(self._delays_ms.get(node, {}).values(), default=0.0)

    def close(self) -> None:
        while self._daemons:
            self._daemons.pop().stop()
