"""Tells which nodes cannot return with another address, because the system's configuration holds the first one."""

from ipaddress import IPv4Address

from splitbrain.harness.contracts.system import CommandService, System, SystemNode
from splitbrain.harness.contracts.target import Target

_FIRST_STAND_IN = IPv4Address("198.18.100.100")
"""The cluster has not chosen the addresses yet. The stand-ins have equal lengths, so that none is part of another."""

_OFFERED = ("NODES", "PEERS")
"""A target file gives every program these variables. Only its calls show whether it uses their addresses."""


def fixed_addresses(target: Target, system: System) -> dict[str, str]:
    """Returns the reason for each node that must keep its address.

    A node gets its own address anew at each start, except in its files, which are written only once.
    """
    service = target.service
    if not isinstance(service, CommandService):
        return dict.fromkeys(system.names, "its peers do not look up its name")
    addresses = {name: str(_FIRST_STAND_IN + number) for number, name in enumerate(system.names)}
    fixed = {node.name: why for node in system.nodes if (why := _fixed_by_network(node, system))}
    for holder in system.names:
        for daemon in service.daemons(holder, addresses, "/data"):
            variables = (value for name, value in daemon.env.items() if name not in _OFFERED)
            files, others = " ".join(daemon.files.values()), " ".join([*daemon.argv, *variables])
            for node, address in addresses.items():
                if address in files or (node != holder and address in others):
                    fixed.setdefault(node, f"its address is in the configuration of {holder}")
    return fixed


def _fixed_by_network(node: SystemNode, system: System) -> str:
    if node.address:
        return "it has a static address"
    if node.network_of or any(other.network_of == node.name for other in system.nodes):
        return "it shares its address with another node"
    return ""
