"""The nodes of a simulation of programs: their addresses, directories and daemons."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from ipaddress import IPv4Network
from itertools import islice
from pathlib import Path
from typing import Any

from splitbrain.harness.clusters import voidstar
from splitbrain.harness.clusters.linux import logs, sdk_output
from splitbrain.harness.clusters.linux.logs import TAIL_BYTES as TAIL_BYTES
from splitbrain.harness.clusters.supervised.control import ADDRESS
from splitbrain.harness.clusters.supervised.topology import network_settings
from splitbrain.harness.contracts.errors import ClusterError, Unsupported
from splitbrain.harness.contracts.system import System, SystemNode
from splitbrain.harness.contracts.target import Daemon

HARNESS = "harness"
"""The node name and program name under which the harness runs inside the simulation."""

HARNESS_ADDRESS = "10.0.0.253"

TAIL_LINES = 10

RESERVED_ADDRESSES = (HARNESS_ADDRESS, ADDRESS[0])
RESERVED_NAMES = (HARNESS, "clients", "logs", "run")
"""The node names that the simulation reserves for its own node and directories."""


def addresses(nodes: Sequence[str]) -> dict[str, str]:
    """Returns the default address of each node. The addresses exist only inside the simulation."""
    return addresses_of(System.of_equals(nodes))


def addresses_of(system: System) -> dict[str, str]:
    """Returns the address of each node of a system. Raises `Unsupported` if a name or an address is reserved, or if the
    subnet is too small."""
    taken = {*RESERVED_ADDRESSES, *(node.address for node in system.nodes)}
    hosts = IPv4Network(system.subnet or "10.0.0.0/16", strict=False).hosts()
    free = (host for host in map(str, islice(hosts, 1 if system.subnet else 0, None)) if host not in taken)
    found = {}
    for node in system.nodes:
        if node.name in RESERVED_NAMES or node.address in RESERVED_ADDRESSES:
            reserved = f"name {node.name}" if node.name in RESERVED_NAMES else f"address {node.address}"
            raise Unsupported(f"the simulator reserves the {reserved}: change it in the node's definition")
        if (address := node.address or next(free, None)) is None:
            raise Unsupported(f"the subnet {system.subnet} has no address left for {node.name}")
        found[node.name] = address
    return {node.name: found[node.network_of or node.name] for node in system.nodes}


@dataclass(frozen=True, slots=True)
class Node:
    """A simulated node.

    A power loss discards unsynced writes in the directory `data`. `logs` has one file per program. `described` holds
    the host names, container and timeouts.
    """

    name: str
    address: str
    data: Path
    logs: Path
    daemons: Sequence[Daemon] = ()
    described: SystemNode = field(default_factory=lambda: SystemNode(""))
    settings: Mapping[str, Any] = field(default_factory=dict)
    """Additional fields for the node in the supervisor's configuration."""

    @classmethod
    def of(cls, home: Path, name: str, address: str, daemons: Sequence[Daemon] = ()) -> Node:
        """Creates a node whose directories are below the simulation directory `home`."""
        return cls(name, address, home / name, home / "logs" / name, daemons, SystemNode(name))

    @classmethod
    def all_of(cls, home: Path, system: System) -> list[Node]:
        """Creates the nodes of a system, without their daemons. Raises `Unsupported`."""
        where, settings = addresses_of(system), network_settings(system)
        return [
            replace(
                cls.of(home, node.name, where[node.name]),
                described=node,
                settings=settings[node.name],
            )
            for node in system.nodes
        ]

    @property
    def sdk(self) -> Path:
        """The directory to which the node's programs write assertion results."""
        return self.logs / logs.SDK

    def program(self, daemon: Daemon) -> str:
        """Returns the name by which the supervisor identifies a daemon of this node, such as `n1.etcd`."""
        return f"{self.name}.{daemon.name}"

    def log(self, daemon: Daemon) -> Path:
        return self.logs / f"{daemon.name}.log"

    def make_folders(self) -> None:
        """Creates the data and log directories. Raises OSError."""
        self.data.mkdir(parents=True, exist_ok=True)
        sdk_output.prepare(self.sdk)
        if self.described.container is None:
            voidstar.install(self.sdk)

    def write_files(self, files: Mapping[str, str]) -> None:
        """Writes `files` to the data directory, skipping any that already exist.

        Each new file is synced, so that it survives a power loss. Raises `ClusterError` if writing fails.
        """
        for path, text in files.items():
            try:
                self._write(self.data / path, text)
            except OSError as problem:
                raise ClusterError(f"{self.name}: cannot write {path}: {problem.strerror}") from problem

    def log_tail(self) -> str:
        return "\n".join(filter(None, (logs.tail(self.log(daemon), TAIL_LINES) for daemon in self.daemons)))

    def _write(self, file: Path, text: str) -> None:
        file.parent.mkdir(parents=True, exist_ok=True)
        with suppress(FileExistsError), file.open("x", encoding="utf-8") as made:
            made.write(text)
            made.flush()
            os.fsync(made.fileno())
            folder = os.open(file.parent, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
            try:
                os.fsync(folder)
            finally:
                os.close(folder)
