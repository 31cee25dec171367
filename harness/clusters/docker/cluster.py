"""The `docker` cluster, whose nodes are containers.

A controller that runs as root injects `faults` from the host. Any other controller injects them through a `sidecar`
next to each node.

Any process can find and remove a run's resources. The network and the packet filter are recorded in the ledger before
they are created, and the containers and the network carry labels. The resources are removed by `destroy`, at the end of
`run`, or by a later run. Each run has an internal bridge network, so a node can reach only the other nodes and the
controller.
"""

import asyncio
import os
import socket
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import asdict
from functools import partial
from ipaddress import IPv4Network
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar

from splitbrain.harness.basics import invocation
from splitbrain.harness.basics.errors import ClusterError, HarnessError, Unsupported, UsageError
from splitbrain.harness.basics.procfs import Identity
from splitbrain.harness.clusters.agent.remote import AgentCluster
from splitbrain.harness.clusters.agent.server import LEASE_S
from splitbrain.harness.clusters.docker import engine, mounts, network, reaper
from splitbrain.harness.clusters.docker import image as node_image
from splitbrain.harness.clusters.docker.faults import RootFaults, SidecarFaults
from splitbrain.harness.clusters.docker.faults import ensure_image as ensure_sidecar_image
from splitbrain.harness.clusters.docker.launch import DATA
from splitbrain.harness.clusters.docker.network import ContainerProcesses, Published
from splitbrain.harness.clusters.docker.node import DockerNode, Placement
from splitbrain.harness.clusters.docker.reaper import Warden
from splitbrain.harness.clusters.linux import addresses, cluster, ledger, nftables, node_output
from splitbrain.harness.clusters.linux.capabilities import capability_problems
from splitbrain.harness.clusters.linux.commands import inherited_module_path, to_its_end
from splitbrain.harness.clusters.linux.disks import OF_A_VOLUME
from splitbrain.harness.clusters.linux.node import dial, node_programs
from splitbrain.harness.clusters.linux.services import CLIENTS_FOLDER as CLIENTS
from splitbrain.harness.clusters.linux.services import KeptPrograms
from splitbrain.harness.contracts.cluster import CAPABILITIES, IMPAIRMENTS, Network, Processes
from splitbrain.harness.contracts.system import (
    Command,
    Finished,
    NodeService,
    Place,
    Service,
    System,
    Volumes,
    system_of,
)
from splitbrain.harness.contracts.target import Target

if TYPE_CHECKING:
    from docker import APIClient

    from splitbrain.harness.basics.randomness import Streams
    from splitbrain.harness.clusters.agent.remote import Callee
    from splitbrain.harness.contracts.system import Delays


_OF_DISKS = frozenset({"power-loss", "corrupt", *(f"disk-{kind}" for kind in IMPAIRMENTS)})


class DockerCluster(AgentCluster):
    """One container per node, on a single Docker engine.

    The service runs as a separate process in its container, so a kill leaves the container's network and disk intact.

    Args:
        image: The base image of the nodes. The default is a slim Python image, which is pulled or built. A store on the
            node runtime needs `python3` 3.11 or later in the image.
    """

    name: ClassVar[str] = reaper.CLUSTER
    lease_s: ClassVar[float] = LEASE_S
    """The time that the `reaper` process waits after the controller dies, before it removes the run's resources. A
    later run or `splitbrain clean` may remove the resources sooner."""

    def __init__(self, nodes: Sequence[str], streams: Streams, run_id: str, image: str | None = None) -> None:
        super().__init__(nodes, run_id)
        if image is not None and (not isinstance(image, str) or not image):
            raise UsageError(f"the docker cluster's option 'image' must be the name of an image, not {image!r}")
        self._base = image
        self._controller = Identity.own()
        run = cluster.new_run()
        self._record = ledger.Record(run, self.name, str(self._controller))
        self._table = nftables.Table(nftables.PREFIX + run, str(self._controller))
        self._client_logs = self._record.scratch / CLIENTS
        modules = os.pathsep.join(inherited_module_path())
        self._clients = KeptPrograms(self._client_logs, {**os.environ, "PYTHONPATH": modules})
        self._open = ExitStack()
        self._reaper = Warden(lease_s=self.lease_s)
        self._members: dict[str, DockerNode] = {}
        self._system = System.of_equals(self.nodes)
        self._delays: Delays = {}
        self._faults: RootFaults | SidecarFaults
        if os.geteuid() == 0:
            self._faults = RootFaults(self._members, self.nodes, self._table, self._stop.is_set)
        else:
            self._faults = SidecarFaults(self.nodes, lease_s=self.lease_s)
        self._published = Published(self._system, (), self._faults.forward)
        self.processes: Processes = self._faults.processes
        self.clocks = self._faults.clocks
        self.limits = self._faults.limits
        self.disks = self._faults.disks
        self.files = self._faults.files

    @property
    def network(self) -> Network:  # type: ignore[override]
        return self._faults.network

    @property
    def run_name(self) -> str:
        """Returns the run's short name, which labels every resource that the run creates."""
        return self._record.run

    @property
    def members(self) -> Mapping[str, DockerNode]:
        """Returns the containers into which faults are injected. The mapping is empty before `create`."""
        return self._members

    @classmethod
    def probe(cls) -> Mapping[str, str | None]:
        if reason := engine.problem():
            return dict.fromkeys(("available", *CAPABILITIES), reason)
        if os.geteuid() != 0:
            return cls._probe_sidecar()
        return {"available": None, **capability_problems(at_bridge=True, has_name_server=True)}

    @classmethod
    def _probe_sidecar(cls) -> Mapping[str, str | None]:
        """Detects which faults a sidecar container can inject, by creating a temporary one-node cluster."""
        trial = cls(["n1"], None, "probe")  # type: ignore[arg-type]  # the random streams are unused

        async def ask() -> Mapping[str, str | None]:
            assert isinstance(trial._faults, SidecarFaults), "without root"
            await to_its_end(partial(trial._provision, None, with_volumes=False))
            await trial._begin(probe=True)
            return trial._faults.powers["n1"]

        try:
            return {"available": None, **asyncio.run(ask())}
        except HarnessError as problem:
            return dict.fromkeys(("available", *CAPABILITIES), str(problem))
        finally:
            trial._remove()

    @classmethod
    def sweep(cls) -> list[str]:
        return reaper.remove_dead_runs()

    def delay_links(self, delays: Delays) -> None:
        self._delays = delays

    async def create(self, target: Target, needs: frozenset[str] = frozenset()) -> None:
        service = self._service(target)
        self._system = system_of(target, self.nodes)
        self._published = Published(self._system, target.command_suite(self.nodes).commands, self._faults.forward)
        if needs & _OF_DISKS and any(node.container for node in self._system.nodes):
            raise Unsupported("the docker cluster cannot inject disk faults into a compose service: use --cluster sim")
        if reason := await to_its_end(engine.problem):
            raise ClusterError(reason)
        with_volumes = bool(needs & OF_A_VOLUME)
        await to_its_end(partial(self._provision, service, with_volumes=with_volumes), hurry=self._stop.set)
        await self._begin()
        await self._published.open({name: member.address for name, member in self._members.items()})
        if any(node.container for node in self._system.nodes):
            on_change = self._published.set_stopped
            self.processes = ContainerProcesses(self._faults.processes, self.network, self._system, on_change)
        if self._delays:
            await self._faults.network.set_distances(self._delays)

    def place(self, node: str) -> Place:
        return Place(node, {name: member.address for name, member in self._members.items()}, DATA)

    async def execute(self, node: str, command: Command) -> Finished:
        return await super().execute(node, self._published.marked(node, command))

    async def dial(self, node: str, port: int) -> socket.socket:
        self._check_node(node)
        return await dial(self._members[node].address, port)

    def address(self, node: str) -> str:
        """Returns a node's address. The host can reach this address, because the host is attached to the containers'
        network."""
        return self._members[node].address

    async def start_client(self, name: str, argv: Sequence[str]) -> socket.socket:
        # Use this thread, which lasts for the whole run, because the program is killed when its parent thread exits.
        return self._clients.start(name, argv)

    async def end_client(self, name: str) -> None:
        self._clients.end(name)

    async def fill_volumes(self, node: str, volumes: Volumes) -> None:
        await to_its_end(partial(mounts.refill_volumes, self._record, self._members[node].settings, volumes))

    async def collect_logs(self, directory: Path) -> None:
        saving = [partial(_save_logs, node, directory / node.name) for node in self._members.values()]
        await asyncio.gather(*map(to_its_end, saving))
        if self._client_logs.is_dir():
            node_output.copy_logs(self._client_logs, directory / CLIENTS)

    async def destroy(self) -> None:
        await to_its_end(self._remove)

    def _agents(self) -> Mapping[str, Callee]:
        return self._faults.agents

    def _provision(self, service: Service | None, *, with_volumes: bool) -> None:
        """Creates the image, network, packet filter, containers and volumes.

        Blocks for about a second, or for a minute if the base image is missing. If `service` is None, the nodes run no
        programs and serve only to detect capabilities.
        """
        with self._working:
            client = self._open.enter_context(engine.connected())
            # The reaper starts before the record is written, so that a kill in between leaves nothing.
            self._record = ledger.amend(self._record, agent=str(self._reaper.start(self._record)))
            if isinstance(self._faults, RootFaults):
                self._record = ledger.amend(self._record, tables=((self._table.family, self._table.name),))
                if with_volumes:
                    self._faults.give_volumes(self._record.scratch)
            scratch = ledger.make_scratch(self._record)
            self._check_not_stopped()
            image = self._image(client, service)
            self._check_not_stopped()
            run, by_node = self._record.run, self._make_network(client)
            self._check_not_stopped()
            placement = self._placement(run, image, by_node)
            self._faults.prepare(client, placement, self._stop)
            settings = mounts.prepare(client, self._system, self._record)
            for node in self._system.nodes:
                self._members[node.name] = DockerNode(
                    client=client,
                    name=node.name,
                    address=by_node[node.name],
                    daemons=node_programs(service, node.name, by_node, data=DATA, python="python3") if service else [],
                    speaks=isinstance(service, NodeService),
                    described=node,
                    logs=scratch / mounts.LOGS / node.name,
                    settings=settings[node.name],
                    start_timeout_s=node.start_timeout_s,
                )

            def make(node: DockerNode) -> None:
                self._check_not_stopped()
                node.create(placement)
                self._faults.take(client, node, placement)

            # The engine fills a new volume when it creates a container, and cannot do that twice at once.
            with ThreadPoolExecutor(max_workers=1 if mounts.share_a_volume(self._system) else 8) as pool:
                for is_guest in (False, True):  # a network namespace must exist before it is shared
                    nodes = [node for node in self._members.values() if bool(node.described.network_of) == is_guest]
                    list(pool.map(make, nodes))

    def _placement(self, run: str, image: str, addresses: Mapping[str, str]) -> Placement:
        system = self._system
        return Placement(
            run,
            self._controller,
            image,
            engine.network_name(run),
            {node.name: addresses[node.name] for node in system.nodes if network.is_attached(node)},
            wiring=network.network_settings(system, run, addresses),
            unreachable={name: self._published.unreachable(name, addresses) for name in system.names},
        )

    def _image(self, client: APIClient, service: Service | None) -> str:
        """Returns the image for nodes that do not specify an image, and builds it if necessary."""
        if service is None:
            return ensure_sidecar_image(client, self._record.scratch, self._stop)
        if all(node.container for node in self._system.nodes):
            return ""
        recipe = node_image.of_service(service)
        base = self._base or node_image.base_of(client, service)
        return node_image.ensure(client, recipe, base, self._record.scratch, self._stop)

    async def _begin(self, *, probe: bool = False) -> None:
        by_name = {name: node.address for name, node in self._members.items()}
        attached = {name: node.address for name, node in self._members.items() if network.is_attached(node.described)}
        await self._faults.begin(
            {
                name: {
                    "run": self._record.run,
                    "controller": str(self._controller),
                    "node": name,
                    "addresses": attached | {name: node.address},
                    "unreachable": self._published.unreachable(name, by_name),
                    "daemons": [asdict(daemon) for daemon in node.daemons],
                    "speaks": node.speaks,
                    "container": node.described.container and asdict(node.described.container),
                    "start_timeout_s": node.start_timeout_s,
                    "probe": probe,
                }
                for name, node in self._members.items()
            }
        )

    def _make_network(self, client: APIClient) -> dict[str, str]:
        """Creates the run's network, and returns the address of each node."""
        from docker.types import IPAMConfig, IPAMPool

        with ledger.locked("subnets"), engine.explained("creating the nodes' network"):
            taken = [IPv4Network(record.subnet) for record in ledger.records() if record.subnet]
            subnet, gateway, by_node = _addresses(
                self._system, [*taken, *addresses.routed_networks(), *_docker_subnets(client)]
            )
            self._record = ledger.amend(self._record, subnet=str(subnet))
            bridge = f"sb-{self._record.run}"
            client.create_network(
                engine.network_name(self._record.run),
                driver="bridge",
                internal=True,
                ipam=IPAMConfig(pool_configs=[IPAMPool(subnet=str(subnet), gateway=gateway)]),
                options={"com.docker.network.bridge.name": bridge},
                labels=engine.labels_for("network", self._record.run, self._controller),
            )
        if bridge not in (name for _, name in socket.if_nameindex()):  # /sys may show another namespace
            raise ClusterError(
                f"the Docker engine at {engine.endpoint()} created a network that is not visible on this machine; "
                + invocation.cluster_remedy(self.name)
            )
        return {name: by_node[self._system.network_owner(name).name] for name in by_node}

    def _remove(self) -> None:
        self._stop.set()
        self._clients.end_all()  # before their network is removed
        with self._working:
            self._faults.close()
            self._open.close()
            if self._record.directory.exists():
                reaper.remove_run(self._record)
            self._reaper.dismiss()


def _addresses(system: System, taken: Sequence[IPv4Network]) -> tuple[IPv4Network, str, dict[str, str]]:
    """Returns the subnet, the controller's address and the address of each node. Raises `ClusterError`."""
    if system.subnet is None:
        subnet = addresses.free_subnet(taken)
        by_node = {name: addresses.node_address(subnet, index) for index, name in enumerate(system.names)}
        return subnet, str(subnet[1]), by_node
    subnet = IPv4Network(system.subnet)
    if other := next((one for one in taken if one.overlaps(subnet)), None):
        raise ClusterError(
            f"the services have static addresses in {subnet}, but this machine already uses {other}: stop the compose "
            "project or the run that uses that subnet, or use --cluster sim"
        )
    static = {node.address for node in system.nodes}
    free = (address for address in map(str, subnet.hosts()) if address not in static)
    gateway, *others = [next(free, "") for _ in range(1 + sum(not node.address for node in system.nodes))]
    if not all((gateway, *others)):
        raise ClusterError(f"the subnet {subnet} is too small for the services and a gateway")
    return subnet, gateway, {node.name: node.address or others.pop(0) for node in system.nodes}


def _docker_subnets(client: APIClient) -> list[IPv4Network]:
    pools = [pool for network in client.networks() for pool in network["IPAM"].get("Config") or ()]
    return [IPv4Network(pool["Subnet"]) for pool in pools if "." in pool.get("Subnet", "")]


def _save_logs(node: DockerNode, directory: Path) -> None:
    try:
        node.save_logs(directory)
    except (ClusterError, OSError) as problem:
        node_output.note_missing_logs(directory, problem)
