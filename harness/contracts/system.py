"""Describes a system for any cluster: its nodes, their programs, volumes, ports and regions."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from importlib import import_module
from pathlib import PurePosixPath
from typing import TYPE_CHECKING, Any, Literal

if TYPE_CHECKING:
    from splitbrain.harness.contracts.target import Target
    from splitbrain.harness.node import Node


# The limits on what a command on a node returns.

TAIL_BYTES = 32768
"""The size of the end of a log or an output that is kept as evidence."""

REPORT_BYTES_MAX = 10 << 20
"""The size limit for a test command's report and output. As JSON, they must fit into one message of an agent."""


# The ports that a compose file publishes, by which test commands reach its services on `localhost`.


@dataclass(frozen=True, slots=True)
class PublishedPorts:
    """A range of TCP ports on `localhost`, of which `first` leads to the port `target` of a node.

    `address` is the loopback or wildcard address that has the ports. By default, all loopback addresses have them.
    """

    first: int
    last: int
    target: int
    address: str | None = None


# A description of a system whose nodes have roles. Every target has one (see `system_of`).
#
# A `System` describes the nodes: their names, files, start order, and the faults from which they are exempt. The
# programs of each node come from `CommandService.daemons`, because they depend on addresses and paths that the cluster
# chooses.
#
# Clusters provide names, addresses, images and mounts. The harness applies the start order, health checks, setup steps
# and restart policies in the same way on every cluster (`harness.running.starting`).

ALL_FAULTS = "all"
"""The value in `SystemNode.spared` that exempts a node from every kind of fault."""

READY_S = 120.0
"""The default timeout for a system to become ready."""

NOT_FOUND, KILLED = 127, 137
"""The exit statuses for a program that was not found (127) and for a program killed by SIGKILL (137)."""

UNLIMITED = -1
"""The value in `Container.ulimits` that removes a limit."""

Condition = Literal["started", "healthy", "completed"]
"""The state that a node must reach before the nodes that depend on it are started.

A node has `started` once its programs run and accept connections on their ports. It is `healthy` once its health check
has also succeeded, if it has one. It has `completed` once its programs have exited with status 0.
"""


@dataclass(frozen=True, slots=True)
class Place:
    """The addresses and the data directory that the cluster assigned to a node.

    `addresses` covers all nodes. `data` is the path that this node's programs see.
    """

    node: str
    addresses: Mapping[str, str]
    data: str

    def data_of(self, node: str) -> str:
        """Returns another node's data directory.

        The path is either the same on all nodes or ends in `/NODE/data`.
        """
        own = f"/{self.node}/data"
        return f"{self.data.removesuffix(own)}/{node}/data" if self.data.endswith(own) else self.data


@dataclass(frozen=True, slots=True)
class Command:
    """A program that runs to completion on a node, without a shell.

    The command inherits the environment, user and working directory of the node's first program. `env` adds to that
    environment, and `user` and `directory` replace the inherited values (see `Daemon`). The command is killed after
    `timeout_s`. If `log` is set, the whole output is appended to `<log>.log` in the node's logs. `is_test` marks a test
    command, which sees the `published` ports of all nodes on its loopback addresses. `report` is a file, a directory
    or a glob that the command writes its results to. `output_bytes` limits the output that is returned.
    """

    argv: tuple[str, ...]
    env: Mapping[str, str] = field(default_factory=dict)
    user: str | None = None
    directory: str | None = None
    timeout_s: float | None = None
    log: str | None = None
    is_test: bool = False
    report: str | None = None
    output_bytes: int = TAIL_BYTES


PlacedCommand = Command | Callable[[Place], Command]
"""A command, or a function that builds the command from the node's addresses and paths."""


@dataclass(frozen=True, slots=True)
class Finished:
    """The result of a `Command`.

    `status` is the exit code, or 128 plus the number of the signal that ended the command. As in a shell, it is 126 or
    127 if the program could not be executed. `output` is the end of standard output and standard error, interleaved.
    `killed` is true if a fault stopped the node while the command ran. `report` has the files of `Command.report` that
    the command wrote, in Base64, unless there is a `report_problem`.
    """

    status: int
    output: str = ""
    killed: bool = False
    timed_out: bool = False
    report: Mapping[str, str] = field(default_factory=dict, hash=False)
    report_problem: str = ""


@dataclass(frozen=True, slots=True)
class Exit:
    """A record that a node's program exited without being stopped by splitbrain.

    `status` is as in `Finished`, or None if it is unknown. `log` holds up to 32 KiB from the end of the program's
    log. `at_ns` is the time on the cluster's clock at which the exit was noticed.
    """

    node: str
    program: str
    status: int | None
    log: str = ""
    at_ns: int = 0


@dataclass(frozen=True, slots=True)
class HealthCheck:
    """A command that exits with 0 once a node is healthy.

    The command runs `interval_s` after the node's start and after each failure. The start fails after `retries`
    failures, not counting those within `start_period_s` of the node's start. If `retries` is None, only
    `System.ready_timeout_s` limits the attempts. Within the start period, `start_interval_s` replaces `interval_s`.
    """

    command: PlacedCommand
    interval_s: float = 0.5
    retries: int | None = None
    start_period_s: float = 0.0
    start_interval_s: float | None = None


@dataclass(frozen=True, slots=True)
class Restart:
    """A node's restart policy.

    `when` is `no` (never restart), `on-failure` (restart after a nonzero exit status) or `always`. `limit` is the
    maximum number of restarts, or None for no limit.
    """

    when: Literal["no", "on-failure", "always"] = "no"
    limit: int | None = None

    def follows(self, status: int | None, restarts: int = 0) -> bool:
        """Returns whether to restart a node that exited with `status` after `restarts` earlier restarts."""
        applies = self.when == "always" or (self.when == "on-failure" and status != 0)
        return applies and (self.limit is None or restarts < self.limit)


@dataclass(frozen=True, slots=True)
class Mount:
    """A directory or file that is mounted at the path `at` in a container.

    Mounts with the same `volume` share their contents, also between nodes. The volume starts as a copy of the host path
    `source`, if any, and nothing is ever written to `source`. A `temporary` mount is in memory, like tmpfs. Any other
    empty volume is filled with the image's files at `at`, unless `no_copy` is true.

    - `contents`: the text of a mount that is a single file, and has no `source`.
    - `mode`, `owner`: the permissions, and the user and group IDs, of that file or of a temporary mount.
    - `size`: the capacity of a temporary mount, in bytes.
    - `secret`: whether the file must stay out of reports and exports.
    """

    at: str
    volume: str
    source: str | None = None
    read_only: bool = False
    temporary: bool = False
    contents: str | None = None
    mode: int | None = None
    owner: tuple[int, int] = (0, 0)
    size: int | None = None
    no_copy: bool = False
    secret: bool = False


@dataclass(frozen=True, slots=True)
class Container:
    """The container image, mounts and engine settings of a node.

    `image` is the image's ID, `source` is the reference by which the image was fetched, and `groups` holds
    supplementary group IDs.

    The node's programs are looked up in the image, and get exactly the environment that their `Daemon` lists. The node
    stops when one of its programs exits.

    - `capabilities`, `dropped_capabilities`: changes to Docker's default capabilities, such as `NET_ADMIN` or `ALL`.
    - `read_only`: whether only the mounts are writable.
    - `shm_size`, `memory_limit`: the capacity of /dev/shm, and the memory limit of the control group, in bytes.
    - `ulimits`: the soft and the hard limit of each resource, by Docker's name for it, such as `nofile`.
    - `no_new_privileges`: whether set-user-ID programs run without their privileges.
    - `engine_options`: more fields of the Docker API's `HostConfig`. Only the `docker` cluster applies them.
    """

    image: str
    mounts: tuple[Mount, ...] = ()
    init: bool = False
    privileged: bool = False
    capabilities: tuple[str, ...] = ()
    groups: tuple[int, ...] = ()
    source: str = ""
    dropped_capabilities: tuple[str, ...] = ()
    read_only: bool = False
    shm_size: int | None = None
    memory_limit: int | None = None
    ulimits: Mapping[str, tuple[int, int]] = field(default_factory=dict, hash=False)
    no_new_privileges: bool = False
    engine_options: Mapping[str, Any] = field(default_factory=dict, hash=False)


@dataclass(frozen=True, slots=True)
class SystemNode:
    """One node of a system.

    - `role`: the group of nodes that run the same software. Majorities are counted within each role.
    - `hostname`: the node's own host name. The default is `name`.
    - `aliases`: more host names, on all of the node's networks. Clients can use all of `names`.
    - `address`: a static IPv4 address. By default, the cluster chooses the address.
    - `container`: the node's image and mounts. By default, the node sees the files of the machine.
    - `after`: the nodes that must reach a condition before this node first starts.
    - `start_timeout_s`: the time within which the programs must accept connections. The cluster has a default.
    - `one_shot`: whether the programs run once, and must exit with 0 before the system is ready. No fault affects such
      a node.
    - `may_finish`: whether the programs may exit with 0 at any time. The node then stays stopped.
    - `spared`: the fault families that must not affect the node, or `ALL_FAULTS`.
    - `serves_clients`: whether the workload's clients are bound to this node.
    - `networks`: the networks that the node is on, with its additional host names on each. A node has the same address
      on all of them. It reaches only the nodes with which it has a network in common; clients reach every node. By
      default, all nodes are on one network, whose name is empty. A node without networks has only its loopback device.
    - `hidden_names`: those of the node's names that the name server omits, for each network.
    - `links`: host names that only this node resolves, with the nodes to which each refers.
    - `extra_hosts`: more lines for the node's /etc/hosts, as pairs of a host name and an IPv4 or IPv6 address.
    - `network_of`: the node whose network namespace this node uses, which is never a node that sets `network_of`. The
      two share their address, ports, loopback device, host name and name resolution. This node's other network
      settings have no effect.
    - `stop_signal`, `stop_grace_s`: the number of the signal that asks the programs to exit, and the time after which
      they are killed.
    - `ports`: the ports on which the node is declared to listen, if any are known.
    - `idle`: whether the node only waits for commands to be run on it.
    - `capacity`: the number of requests that the node answers in a second, if that is limited.
    - `restarts_unhealthy`: whether the node is restarted during the load if its health check keeps failing.
    - `published`: the ports by which test commands on any node reach this one. The real host never has them.
    - `is_on_host`: whether all of the node's programs see the published ports, as with `network_mode: host`.
    - `rejections`: texts that only those replies contain with which the node turns a request away.
    """

    name: str
    role: str = ""
    hostname: str | None = None
    aliases: tuple[str, ...] = ()
    address: str | None = None
    container: Container | None = None
    after: Mapping[str, Condition] = field(default_factory=dict)
    health: HealthCheck | None = None
    restart: Restart = Restart()
    start_timeout_s: float | None = None
    one_shot: bool = False
    may_finish: bool = False
    spared: frozenset[str] = frozenset()
    serves_clients: bool = True
    networks: Mapping[str, tuple[str, ...]] = field(default_factory=lambda: {"": ()})
    links: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    extra_hosts: tuple[tuple[str, str], ...] = ()
    network_of: str | None = None
    stop_signal: int = 15
    stop_grace_s: float = 10.0
    ports: tuple[int, ...] = ()
    idle: bool = False
    capacity: float | None = None
    restarts_unhealthy: bool = False
    published: tuple[PublishedPorts, ...] = ()
    is_on_host: bool = False
    rejections: tuple[str, ...] = ()
    hidden_names: Mapping[str, tuple[str, ...]] = field(default_factory=dict)

    @property
    def names(self) -> tuple[str, ...]:
        """The node's host names on all of its networks, beginning with its own host name."""
        return self.names_on(*self.networks)

    def names_on(self, *networks: str) -> tuple[str, ...]:
        """Returns the node's host names on some of its networks, beginning with its own host name."""
        local = (name for network in networks for name in self.networks[network])
        return tuple(dict.fromkeys((self.hostname or self.name, self.name, *self.aliases, *local)))

    def is_spared(self, family: str) -> bool:
        """Returns whether the node is exempt from the given kind of fault."""
        return self.one_shot or not self.spared.isdisjoint((family, ALL_FAULTS))

    def finishes(self, status: int | None) -> bool:
        """Returns whether exiting with `status` means that the node has finished normally."""
        return status == 0 and (self.one_shot or self.may_finish)


@dataclass(frozen=True, slots=True)
class SetupStep:
    """A command that runs on `node` once all nodes are healthy. It must succeed before the load starts.

    With `retry`, a failed command is repeated until `System.ready_timeout_s` has passed. `receive` gets the output.
    """

    node: str
    command: PlacedCommand
    retry: bool = True
    receive: Callable[[str], None] | None = None


@dataclass(frozen=True, slots=True)
class System:
    """The nodes of a system, and the steps that make the system ready.

    `ready_timeout_s` limits the time from the first start until the system is ready. `subnet` is the network of the
    static addresses. `start_s` is the Unix time at which a simulation begins; real clusters use the real time.
    """

    nodes: tuple[SystemNode, ...]
    setup: tuple[SetupStep, ...] = ()
    ready_timeout_s: float = READY_S
    subnet: str | None = None
    start_s: int | None = None

    @classmethod
    def of_equals(cls, names: Iterable[str]) -> System:
        """Returns a system of nodes that all have the same role and default settings."""
        return cls(tuple(map(SystemNode, names)))

    @property
    def names(self) -> list[str]:
        return [node.name for node in self.nodes]

    @property
    def serving(self) -> list[str]:
        """The nodes that accept client requests, or all nodes if none is marked with `serves_clients`."""
        return [node.name for node in self.nodes if node.serves_clients and not node.one_shot] or self.names

    @property
    def roles(self) -> dict[str, list[str]]:
        """The nodes of each role. Nodes that run once and then exit (`one_shot`) are omitted."""
        roles: dict[str, list[str]] = {}
        for node in self.nodes:
            if not node.one_shot:
                roles.setdefault(node.role, []).append(node.name)
        return roles

    def node(self, name: str) -> SystemNode:
        """Returns the named node. Raises KeyError."""
        return {node.name: node for node in self.nodes}[name]

    def select(self, names: Collection[str]) -> list[str]:
        """Returns the nodes whose name or role is in `names`."""
        return [node.name for node in self.nodes if node.name in names or node.role in names]

    def host_names(self) -> dict[str, Sequence[str]]:
        return {node.name: node.names for node in self.nodes}

    def network_owner(self, name: str) -> SystemNode:
        """Returns the node whose network namespace the named node uses. That is usually the node itself."""
        node = self.node(name)
        return self.node(node.network_of) if node.network_of else node

    def reachable_from(self, name: str) -> list[str]:
        """Returns the nodes that the named node can reach without faults, including itself."""
        owners = {node.name: node for node in self.nodes}
        own = self.network_owner(name)
        return [
            node.name
            for node in self.nodes
            if (owner := owners[node.network_of or node.name]) is own or owner.networks.keys() & own.networks.keys()
        ]

    def names_seen_by(self, name: str) -> dict[str, list[str]]:
        """Returns the host names that a name server resolves for the named node, with the nodes to which each refers.

        As in Docker, `NAME.NETWORK` resolves too, and a name that several networks know has its meaning on the first.
        The node's `extra_hosts` are not included. A node that sets `network_of` has no names of its own.
        """
        own = self.network_owner(name)
        seen = {link: list(nodes) for link, nodes in own.links.items()}
        for network in own.networks:
            here: dict[str, list[str]] = {}
            for node in self.nodes:
                for host in node.names_on(network) if network in node.networks and not node.network_of else ():
                    if host not in node.hidden_names.get(network, ()):
                        here.setdefault(host, []).append(node.name)
            qualified = {f"{host}.{network}": nodes for host, nodes in here.items() if network}
            for host, nodes in (qualified | here).items():
                seen.setdefault(host, nodes)
        return seen


# Services: descriptions of the software that a cluster runs on each node.


@dataclass(frozen=True, slots=True)
class NodeService:
    """A service implemented as a Python class on the node runtime. It runs on every cluster, including the simulator.

    `node_class` has the form `module:Class`. `packages` lists the source directories to copy into the container image,
    in addition to `harness.node`. `options` holds the JSON keyword arguments for the class.
    """

    node_class: str
    packages: tuple[str, ...] = ("splitbrain/targets/stores/servers",)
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

    `system(nodes)` describes the roles, start order and setup of the named nodes.
    """

    daemons: Callable[[str, Mapping[str, str], str], Sequence[Daemon]]
    packages: tuple[str, ...]
    programs: tuple[str, ...]
    files: tuple[str, ...] = ()
    image: str | None = None
    dockerfile: str | None = None
    downloads: tuple[Mapping[str, Any], ...] = ()
    system: Callable[[Sequence[str]], System] = System.of_equals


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


def system_of(target: Target, nodes: Sequence[str]) -> System:
    """Returns the target's `System` for the given nodes. By default, all nodes have the same role and settings."""
    service = getattr(target, "service", None)
    return service.system(nodes) if isinstance(service, CommandService) else System.of_equals(nodes)


# The layout of a run: the region of each node, and the round trips between regions.
#
# A client belongs to the region of the node to which it is bound. That node is the `node` of the client's operations.

Delays = Mapping[str, Mapping[str, float]]
"""The one-way delay in milliseconds from each sender to each receiver in another region."""


@dataclass(frozen=True, slots=True)
class Layout:
    """The nodes of each region, and the round trip in seconds between each pair of regions, in both orders.

    The layout of a plan without regions is empty, and false.
    """

    regions: Mapping[str, Sequence[str]] = field(default_factory=dict)
    round_trips_s: Mapping[tuple[str, str], float] = field(default_factory=dict)

    def __bool__(self) -> bool:
        return bool(self.regions)

    def region_of(self, node: str | None) -> str | None:
        """Returns the region of a node and of its clients, or None if it has none."""
        return next((region for region, nodes in self.regions.items() if node in nodes), None)

    def round_trip_s(self, region: str | None, other: str | None) -> float:
        """Returns the round trip between two regions. It is 0 within a region, and if the plan states none."""
        if region is None or other is None:
            return 0.0
        return self.round_trips_s.get((region, other), 0.0)

    @property
    def longest_round_trip_s(self) -> float:
        return max(self.round_trips_s.values(), default=0.0)

    def delays_ms(self) -> Delays:
        """Returns the delay of each link between regions, which is half of the round trip."""
        delays: dict[str, dict[str, float]] = {}
        for (region, other), round_trip_s in self.round_trips_s.items():
            for sender in self.regions[region] if round_trip_s else ():
                delays.setdefault(sender, {}).update(dict.fromkeys(self.regions[other], round_trip_s * 1000 / 2))
        return delays


# The volumes that make up the disk of a container.

Volumes = Mapping[str, Sequence[str]]
"""The mount points of volumes, each with the relative paths of the mounts inside it."""


def own_volumes(system: System, node: str) -> Volumes | None:
    """Returns the writable volumes that no other running node writes to, or None if the node is no container.

    Bind mounts are left out, because they typically hold code and configuration.
    """
    if (container := system.node(node).container) is None:
        return None
    others = [one.container for one in system.nodes if one.container and one.name != node and not one.one_shot]
    shared = {mount.volume for other in others for mount in other.mounts if not mount.read_only}
    points = [PurePosixPath(mount.at) for mount in container.mounts]
    return {
        mount.at: [str(one.relative_to(mount.at)) for one in points if PurePosixPath(mount.at) in one.parents]
        for mount in container.mounts
        if not (mount.source or mount.read_only or mount.temporary or mount.contents is not None)
        and mount.volume not in shared
    }
