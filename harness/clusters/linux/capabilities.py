"""The fault capabilities for nodes whose processes are visible on this machine.

The network capability is not included, because its implementation differs between clusters. The capability objects live
in the controller if the controller runs as root on the nodes' machine, and otherwise in an agent.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Mapping
from typing import Any

from splitbrain.harness.clusters.linux import cgroups, disruptions, nft, packets
from splitbrain.harness.clusters.linux._clocks.capability import PatchedClocks
from splitbrain.harness.clusters.linux._clocks.self_test import self_test
from splitbrain.harness.clusters.linux.cgroups import Group
from splitbrain.harness.clusters.linux.disks import capability as disks
from splitbrain.harness.clusters.linux.disks.volume import Volume
from splitbrain.harness.clusters.linux.files import DataFiles
from splitbrain.harness.clusters.linux.host_network import HostNetwork
from splitbrain.harness.clusters.linux.limits import CgroupLimits
from splitbrain.harness.clusters.linux.network import BridgeNetwork
from splitbrain.harness.clusters.linux.node import ServiceNode
from splitbrain.harness.clusters.linux.services import Services


class NodeCapabilities:
    """The process, clock, limit, disk and file capabilities of a set of nodes.

    `group` is a function that returns a node's control group (see `CgroupLimits`). If `nodes` is still empty and will
    be filled in later, `names` must list the names of all nodes. `closing` is a function that returns whether the
    cluster is being removed.
    """

    def __init__(
        self,
        nodes: Mapping[str, ServiceNode],
        group: Callable[[ServiceNode], Group],
        *,
        names: Iterable[str] | None = None,
        closing: Callable[[], bool] = lambda: False,
    ) -> None:
        locks = {name: asyncio.Lock() for name in (nodes if names is None else names)}
        self.volumes: dict[str, Volume] = {}
        """The dedicated file system of each node, keyed by node name. Nodes without a dedicated file system are
        omitted."""
        self.clocks = PatchedClocks(nodes, locks)
        self.limits = CgroupLimits(nodes, locks, group)
        self.processes = Services(nodes, locks, self.clocks, closing, self.limits)
        self.disks = disks.Disks(nodes, locks, self.processes, self.volumes)
        self.files = DataFiles(nodes)

    def served(self, network: BridgeNetwork | HostNetwork) -> dict[str, Any]:
        """Returns all capabilities, keyed by their names in `agent.protocol.METHODS`."""
        return {
            "network": network,
            "processes": self.processes,
            "clocks": self.clocks,
            "limits": self.limits,
            "disks": self.disks,
            "files": self.files,
        }


def problems(*, at_bridge: bool, has_name_server: bool = False) -> dict[str, str | None]:
    """Maps each of `harness.contracts.cluster.CAPABILITIES` to the reason why it is unavailable. An available
    capability maps to None.

    `at_bridge` is true if a bridge on this machine connects the nodes, so that links can also be cut at the bridge.
    `has_name_server` is true if the nodes find each other through Docker's DNS server.
    """
    families = ("bridge", "inet") if at_bridge else ("inet",)
    refused = [nft.problem(family) for family in families]
    return {
        "partition": None if None in refused else refused[-1],
        **packets.problems(),
        **disruptions.problems(has_name_server=has_name_server),
        "kill": None,
        "signal": None,
        "pause": None,
        "memory": cgroups.problem("memory"),
        "cpu": cgroups.problem("cpu"),
        "clock": self_test(),
        **disks.problems(),
    }
