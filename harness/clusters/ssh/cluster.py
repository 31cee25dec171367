"""The `ssh` cluster: nodes on remote machines, which outlive the run.

The controller keeps one connection open to each machine. It uses the connection to upload and control an `agent`.
Clients connect to a node directly if the controller reaches its address, and otherwise through that agent. If a
connection is lost, the agent undoes its changes. The controller then reconnects once and restarts the node's service on
the existing data. A service that a fault has killed is not restarted.
"""

import asyncio
import base64
import logging
import os
import socket
import zlib
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from dataclasses import asdict
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar

from splitbrain.harness.basics.errors import ClusterError, HarnessError, SplitbrainError, Unsupported, UsageError
from splitbrain.harness.clusters.agent.fanout import (
    SpreadClocks,
    SpreadDisks,
    SpreadFiles,
    SpreadLimits,
    SpreadNetwork,
    SpreadProcesses,
)
from splitbrain.harness.clusters.agent.remote import (
    Agent,
    AgentCluster,
    RemoteClocks,
    RemoteDisks,
    RemoteFiles,
    RemoteLimits,
    RemoteNetwork,
    RemoteProcesses,
)
from splitbrain.harness.clusters.linux import cluster, node_output
from splitbrain.harness.clusters.linux.commands import to_its_end
from splitbrain.harness.clusters.linux.node import check_on_host, dial, node_programs
from splitbrain.harness.clusters.linux.services import CLIENTS_FOLDER as CLIENT_LOGS
from splitbrain.harness.clusters.process.nodes import home_of
from splitbrain.harness.clusters.ssh import connection
from splitbrain.harness.clusters.ssh.agent import run_directory
from splitbrain.harness.clusters.ssh.clients import Clients
from splitbrain.harness.clusters.ssh.connection import Settings
from splitbrain.harness.clusters.ssh.machine import Machine
from splitbrain.harness.clusters.ssh.sites import Site, check_site, locate_site, survey_routes
from splitbrain.harness.clusters.ssh.upload import pack_agent
from splitbrain.harness.contracts.abilities import CLIENTS, DISRUPTION_CAPABILITIES
from splitbrain.harness.contracts.cluster import CAPABILITIES
from splitbrain.harness.contracts.system import CommandService, NodeService, Place, System, system_of
from splitbrain.harness.contracts.target import Target

if TYPE_CHECKING:
    from splitbrain.harness.basics.randomness import Streams

_log = logging.getLogger(__name__)

LOG_CHUNK = 1 << 20
"""The number of bytes of a log that are fetched per request."""


class SshCluster(AgentCluster):
    """Remote machines reached over SSH, one per node, in the order listed.

    Args:
        hosts: The machines, each written `user@host:port`, or as an alias of your SSH configuration. Required.
        addresses: The IPv4 addresses at which the nodes reach each other. The default is the address at which each
            machine receives the SSH connection.
        key: The path of the private key for login. The default is the keys that `ssh` would use.
        known_hosts: The path of the only file of trusted host keys. The default is the files that `ssh` would use.
        host_keys: `known` refuses a machine with an unknown key, and `accept-new` records its key. The default is
            `known`, unless `known_hosts` is omitted and your SSH configuration accepts new keys.
        sudo: Whether to use `sudo` on the machines. The default is true unless the user is root.
        install: Whether to install missing Debian packages on the machines. False by default.
        lease: The time after which a machine undoes all faults if the controller is unreachable. 60s by default.
    """

    name: ClassVar[str] = "ssh"
    threads_per_node: ClassVar[int] = 3
    has_real_network = True
    """Whether the machines have their own distances, so that a plan's regions only label them."""

    def __init__(self, nodes: Sequence[str], streams: Streams, run_id: str, **options: Any) -> None:
        self.check_options(nodes, options)
        super().__init__(nodes, run_id)
        settings = self._settings = Settings.of(options)
        self.run_name = cluster.new_run()
        """The run's short name, which labels the run's resources on the machines."""
        self._program = b""
        self._orders: dict[str, dict[str, Any]] = {}
        self._addresses: dict[str, str] = {}
        self._tunneled: set[str] = set()
        self._clients = Clients(self._addresses.values(), self._dial_address)
        self._tasks: list[asyncio.Task[None]] = []
        self.machines = {
            node: Machine(host, settings.access, self.run_name, lease_s=settings.lease_s)
            for node, host in zip(self.nodes, settings.hosts, strict=True)
        }
        agents = self._agents()
        self.network = SpreadNetwork({node: RemoteNetwork(agent) for node, agent in agents.items()})
        self.processes: SpreadProcesses = SpreadProcesses(
            {node: RemoteProcesses(agent) for node, agent in agents.items()}
        )
        self.clocks = SpreadClocks({node: RemoteClocks(agent) for node, agent in agents.items()})
        self.limits = SpreadLimits({node: RemoteLimits(agent) for node, agent in agents.items()})
        self.disks = SpreadDisks({node: RemoteDisks(agent) for node, agent in agents.items()})
        self.files = SpreadFiles({node: RemoteFiles(agent) for node, agent in agents.items()})

    @classmethod
    def check_options(cls, nodes: Sequence[str], options: Mapping[str, Any]) -> None:
        cluster.check_nodes(nodes, cls.name)
        found = len(Settings.of(options).hosts)
        if found != len(nodes):
            raise UsageError(f"the plan has {len(nodes)} nodes but {found} machines: each node needs its own machine")

    @classmethod
    def probe(cls) -> Mapping[str, str | None]:
        """Checks only that SSH is usable. The capabilities of each machine are checked when a run begins, or by
        `probe_hosts`."""
        return {
            "available": connection.problem(),
            **dict.fromkeys((*CAPABILITIES, *DISRUPTION_CAPABILITIES)),
            CLIENTS: "a fault on the clients would also hit the SSH connections; use --cluster sim or docker",
        }

    @classmethod
    def sweep(cls) -> list[str]:
        """Does nothing. The next agent on a machine removes the leftovers of dead runs (see also `clean_hosts`)."""
        return []

    @classmethod
    def probe_hosts(cls, options: Mapping[str, Any]) -> Mapping[str, Mapping[str, str | None]]:
        """Returns each machine's capabilities, in the format of `probe`, and what concerns its connections. For a
        machine that cannot be used, every capability maps to the reason."""
        settings, program = Settings.of(options), pack_agent()
        machines = [Machine(host, settings.access, cluster.new_run()) for host in settings.hosts]
        given = dict(zip(machines, settings.addresses, strict=False))
        problems: dict[Machine, SplitbrainError] = {}

        def start(machine: Machine) -> Mapping[str, str | None]:
            check_site(sites[machine], sites.values())
            powers: Mapping[str, str | None] = machine.start({"do": "probe", "address": sites[machine].address})[
                "powers"
            ]
            return powers

        try:
            sites = _try_all(lambda machine: locate_site(machine, program, given.get(machine)), machines, problems)
            powers = _try_all(start, sites, problems)
            notes = asyncio.run(_examine([sites[machine] for machine in powers]))
            _on_all(Machine.stop, powers)
        finally:
            for machine in machines:
                machine.hang_up()
        found = {one: {"available": None, **powers[one], **noted} for one, noted in zip(powers, notes, strict=True)}
        for machine, problem in problems.items():
            found[machine] = dict.fromkeys(("available", *CAPABILITIES), str(problem).removeprefix(f"{machine.host}: "))
        return {str(machine.host): found[machine] for machine in machines}

    @classmethod
    def clean_hosts(cls, options: Mapping[str, Any]) -> Mapping[str, Sequence[str]]:
        """Undoes the changes of dead runs on the machines, removes their files, and returns what was removed. Every
        machine is tried. If any machine fails, raises an error at the end."""
        settings, program = Settings.of(options), pack_agent()
        machines = {str(host): Machine(host, settings.access, cluster.new_run()) for host in settings.hosts}
        return _on_all(lambda host: machines[host].clean(program), machines)

    async def create(self, target: Target, needs: frozenset[str] = frozenset()) -> None:
        service = self._service(target)
        system = system_of(target, self.nodes)
        check_on_host(system, self.name)
        sites = await to_its_end(partial(self._locate, service), hurry=self._stop.set)
        answers = await to_its_end(partial(self._provision, service, system, needs), hurry=self._stop.set)
        for node, answer in answers.items():
            for need in sorted(needs):
                if reason := answer["powers"].get(need, "not supported by its agent"):
                    raise Unsupported(f"{node} ({self.machines[node].host}) does not support {need}: {reason}")
        for machine in self.machines.values():
            await machine.attach()
        await self._choose_routes(sites)
        await asyncio.gather(*(machine.agent.call("nodes.prepare") for machine in self.machines.values()))
        self._tasks = [asyncio.create_task(self._reconnect_once(node)) for node in self.nodes]

    def place(self, node: str) -> Place:
        return Place(node, self._addresses, str(home_of(run_directory(self.run_name), node)))

    async def dial(self, node: str, port: int) -> socket.socket:
        self._check_node(node)
        connect = self.machines[node].tunnel.dial if node in self._tunneled else dial
        return await connect(self._addresses[node], port)

    def address(self, node: str) -> str:
        return self._addresses[node]

    async def start_client(self, name: str, argv: Sequence[str]) -> socket.socket:
        return await self._clients.start(name, argv)

    async def end_client(self, name: str) -> None:
        self._clients.end(name)

    async def collect_logs(self, directory: Path) -> None:
        await asyncio.gather(*(self._fetch_logs(node, directory / node) for node in self.machines))
        self._clients.copy_logs(directory / CLIENT_LOGS)

    async def destroy(self) -> None:
        self._stop.set()
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        await asyncio.gather(*(machine.detach() for machine in self.machines.values()))
        await to_its_end(self._remove)

    def _agents(self) -> Mapping[str, Agent]:
        return {node: machine.agent for node, machine in self.machines.items()}

    def _locate(self, service: NodeService | CommandService) -> dict[str, Site]:
        """Logs in to every machine, and determines the nodes' addresses."""
        given = dict(zip(self.nodes, self._settings.addresses, strict=False))
        with self._working:
            self._check_not_stopped()
            self._program = pack_agent(service.packages if isinstance(service, NodeService) else ())
            sites = _on_all(lambda node: locate_site(self.machines[node], self._program, given.get(node)), self.nodes)
        for node, site in sites.items():
            check_site(site, sites.values())
            self._addresses[node] = site.address
        return sites

    def _provision(
        self, service: NodeService | CommandService, system: System, needs: frozenset[str]
    ) -> dict[str, dict[str, Any]]:
        """Uploads and starts an agent on every machine. Blocks for about a second."""
        with self._working:
            self._check_not_stopped()
            for node in self.nodes:
                daemons = node_programs(service, node, self._addresses, data=self.place(node).data, python="python3")
                command = service if isinstance(service, CommandService) else None
                self._orders[node] = {
                    "do": "run",
                    "node": node,
                    "addresses": self._addresses,
                    "names": system.host_names(),
                    "start_timeout_s": system.node(node).start_timeout_s,
                    "daemons": [asdict(daemon) for daemon in daemons],
                    "speaks": command is None,
                    "programs": list(command.programs) if command else [],
                    "packages": list(command.packages) if command else [],
                    "install": self._settings.install,
                    "needs": sorted(needs),
                    "lease_s": self._settings.lease_s,
                }
            return _on_all(lambda node: self.machines[node].start(self._orders[node]), self.nodes)

    async def _choose_routes(self, sites: Mapping[str, Site]) -> None:
        """Decides which nodes the clients reach through SSH. Raises `ClusterError` if a guessed address is wrong."""
        found = await asyncio.gather(*(survey_routes(site, sites.values()) for site in sites.values()))
        for (node, site), reach in zip(sites.items(), found, strict=True):
            if reach.peers and site.is_guessed:
                raise ClusterError(f"{site.machine.host}: {reach.peers}")
            for note in filter(None, (reach.direct, reach.peers)):
                _log.warning("note: %s: %s", node, note)
            if reach.direct:
                self._tunneled.add(node)

    async def _dial_address(self, address: str, port: int) -> socket.socket:
        return await self.dial(next(node for node in self.nodes if self._addresses[node] == address), port)

    async def _reconnect_once(self, node: str) -> None:
        """Reconnects once if the connection to a node is lost.

        Losing the connection ends the node's active faults. The evidence of their heal reports that they ended early.
        """
        machine = self.machines[node]
        await machine.agent.ended()
        if self._stop.is_set():
            return
        with suppress(HarnessError):  # later requests to this node report the failure
            await machine.detach()
            await to_its_end(partial(self._open_again, node))
            await machine.attach()
            await machine.agent.call("nodes.prepare")
            if node in self.processes.wanted:
                await self.processes.start([node])

    def _open_again(self, node: str) -> None:
        with self._working:
            self._check_not_stopped()
            self.machines[node].log_in(self._program)
            self.machines[node].start(self._orders[node])

    async def _fetch_logs(self, node: str, directory: Path) -> None:
        try:
            directory.mkdir(parents=True, exist_ok=True)
            found = await self.machines[node].agent.call("nodes.logs")
            for name in list(filter(node_output.is_harmless_name, found))[: node_output.FILES_MAX]:
                await self._fetch_log(node, name, int(found[name]), directory / name)
        except (SplitbrainError, OSError, ValueError, TypeError, zlib.error) as problem:
            with suppress(OSError):
                node_output.note_missing_logs(directory, problem)

    async def _fetch_log(self, node: str, name: str, size: int, copy: Path) -> None:
        agent, begin = self.machines[node].agent, max(0, size - node_output.FILE_BYTES_MAX)
        with copy.open("wb") as file:
            while file.tell() < node_output.FILE_BYTES_MAX:
                packed = base64.b64decode(await agent.call("nodes.read", name, begin + file.tell()))
                piece = zlib.decompressobj().decompress(packed, LOG_CHUNK)
                if not piece:
                    break
                if piece.strip(b"\0"):
                    file.write(piece)
                else:
                    file.truncate(file.seek(len(piece), os.SEEK_CUR))  # preserve holes in sparse files

    def _remove(self) -> None:
        self._stop.set()
        self._clients.close()
        with self._working:
            _on_all(Machine.end, self.machines.values())


async def _examine(sites: Sequence[Site]) -> list[dict[str, str | None]]:
    """Makes the experiments of a run with each machine's agent, and tries to start the gateway of client programs."""
    if not sites:
        return []
    with closing(Clients([site.address for site in sites], dial)) as clients:
        programs = await clients.problem()

    async def notes(site: Site) -> dict[str, str | None]:
        try:
            reach = await survey_routes(site, sites)
        except ClusterError as problem:
            return {"available": str(problem).removeprefix(f"{site.machine.host}: ")}
        return {"direct-route": reach.direct, "peers": reach.peers, "client-programs": programs}

    for site in sites:
        await site.machine.attach()
    try:
        return await asyncio.gather(*map(notes, sites))
    finally:
        await asyncio.gather(*(site.machine.detach() for site in sites))


def _try_all[K, R](act: Callable[[K], R], items: Iterable[K], problems: dict[K, SplitbrainError]) -> dict[K, R]:
    """Calls `act` for all items in parallel. Returns the results, and adds the errors to `problems`."""
    items = list(items)
    with ThreadPoolExecutor(max_workers=len(items) or 1) as pool:
        working = {item: pool.submit(act, item) for item in items}
    results = {}
    for item, work in working.items():
        try:
            results[item] = work.result()
        except SplitbrainError as problem:
            problems[item] = problem
    return results


def _on_all[K, R](act: Callable[[K], R], items: Iterable[K]) -> dict[K, R]:
    """Calls `act` for all items in parallel, and raises all errors as one after the calls have finished."""
    problems: dict[K, SplitbrainError] = {}
    results = _try_all(act, items, problems)
    if errors := list(problems.values()):
        raise type(errors[0])("\n".join(dict.fromkeys(map(str, errors))))
    return results
