"""Services: descriptions of the software that a cluster runs on each node."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from importlib import import_module
from typing import TYPE_CHECKING, Any, Protocol

from splitbrain.harness.contracts.system import System

if TYPE_CHECKING:
    from splitbrain.harness.node import Node


@dataclass(frozen=True, slots=True)
class NodeService:
    """A service implemented as a Python class on the node runtime. It runs on every cluster, including the simulator.

    `node_class` has the form `module:Class`. `packages` lists the source directories to copy into the container image,
    in addition to `harness.node`. `options` holds the JSON keyword arguments for the class.
    """

    node_class: str
    packages: tuple[str, ...] = ("splitbrain/targets/bundled/servers",)
    options: Mapping[str, Any] = field(default_factory=dict)

    def load(self) -> type[Node]:
        """Imports and returns the node class. Raises ImportError or AttributeError."""
        module, _, name = self.node_class.partition(":")
        loaded: type[Node] = getattr(import_module(module), name)
        return loaded


@dataclass(frozen=True, slots=True)
class Daemon:
    """A program that runs in the foreground on a node.

    `argv` is executed without a shell. `files` maps paths in the node's data directory to file contents. Each of these
    files is written before a start, unless the file already exists. The program is ready once it accepts connections on
    `port` at the node's address, or as soon as it has started if `port` is None. If `unprivileged` is true, the program
    runs as a non-root user who owns the data directory.

    `user` is a numeric `UID` or `UID:GID`, and takes precedence over `unprivileged`. `directory` is the working
    directory, which is the data directory by default.
    """

    name: str
    argv: tuple[str, ...]
    port: int | None
    env: Mapping[str, str] = field(default_factory=dict)
    files: Mapping[str, str] = field(default_factory=dict)
    unprivileged: bool = False
    user: str | None = None
    directory: str | None = None


NOBODY = 65534
"""The user ID under which an unprivileged program appears to run."""


@dataclass(frozen=True, slots=True)
class CommandService:
    """A service made of real programs. In the simulator, the programs get virtual clocks, networks, disks and threads.

    `daemons(node, addresses, data)` returns a node's programs in start order. `addresses` maps node names to the
    addresses used between nodes (clients use `Cluster.dial`), and `data` is the node's data directory.

    A container image is built by installing the Debian `packages` on a base image. The base is `image` or is built from
    `dockerfile`. `files` lists absolute paths on this machine that are copied to the same paths in the image.

    Clusters without containers require the executables in `programs` to be installed. `downloads` lists registry
    packages to use instead of the installed programs, in the syntax of a plan's `packages`.

    `system(nodes)` describes the roles, start order and setup of the named nodes. If `system` is set, `Cluster.create`
    starts no node, and the harness starts the nodes in their order.
    """

    daemons: Callable[[str, Mapping[str, str], str], Sequence[Daemon]]
    packages: tuple[str, ...]
    programs: tuple[str, ...]
    files: tuple[str, ...] = ()
    image: str | None = None
    dockerfile: str | None = None
    downloads: tuple[Mapping[str, Any], ...] = ()
    system: Callable[[Sequence[str]], System] | None = None


@dataclass(frozen=True, slots=True)
class LineService:
    """A program that speaks the Maelstrom protocol: JSON lines on standard input and output.

    `argv` is executed without a shell. `latency_ms` is the mean latency of messages between nodes, and 0 selects the
    short delays of a real network. `distribution` is `constant`, `uniform` or `exponential`.

    `greetings(nodes)` returns setup requests. These requests are sent to every node once all nodes have started, and
    again to each restarted node. If `records` is true, all messages are saved with the logs.
    """

    argv: tuple[str, ...]
    latency_ms: float = 0.0
    distribution: str = "constant"
    greetings: Callable[[Sequence[str]], Sequence[Mapping[str, Any]]] = lambda nodes: ()
    records: bool = False


Service = NodeService | CommandService | LineService


class Deployable(Protocol):
    """The attributes of a target that a cluster needs to start the target's nodes."""

    @property
    def name(self) -> str: ...

    @property
    def service(self) -> Service: ...


def has_system(target: Deployable) -> bool:
    """Returns whether the target describes a `System`.

    The nodes of such a target are started by the harness, not by the cluster.
    """
    return getattr(getattr(target, "service", None), "system", None) is not None


def system_of(target: Deployable, nodes: Sequence[str]) -> System:
    """Returns the target's `System` for the given nodes. By default, all nodes have the same role and settings."""
    describe = getattr(getattr(target, "service", None), "system", None) or System.of_equals
    return describe(nodes)
