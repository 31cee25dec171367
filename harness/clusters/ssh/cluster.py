"""The ssh cluster: nodes on remote machines, which outlive the run.

The controller keeps one connection open to each machine. It uses the connection to upload and control an `agent`.
Clients connect to the nodes directly. If a connection is lost, the agent undoes its changes. The controller then
reconnects once and restarts the node's service on the existing data. A service that a fault has killed is not
restarted.
"""

from __future__ import annotations

import asyncio
import base64
import os
import socket
import zlib
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import asdict
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, TypeVar

from splitbrain.harness.clusters.linux import logs, naming
from splitbrain.harness.clusters.linux.agent.commands import AgentCluster
from splitbrain.harness.clusters.linux.agent.proxies import (
    RemoteClocks,
    RemoteDisks,
    RemoteFiles,
    RemoteLimits,
    RemoteNetwork,
    RemoteProcesses,
)
from splitbrain.harness.clusters.linux.agent.remote import Agent
from splitbrain.harness.clusters.linux.dialing import dial
from splitbrain.harness.clusters.linux.fanout import SpreadNetwork
from splitbrain.harness.clusters.linux.per_node_agents import (
    SpreadClocks,
    SpreadDisks,
    SpreadFiles,
    SpreadLimits,
    SpreadProcesses,
)
from splitbrain.harness.clusters.linux.programs import PORT, check_on_host, programs
from splitbrain.harness.clusters.linux.work import to_its_end
from splitbrain.harness.clusters.process import topology
from splitbrain.harness.clusters.ssh import cleanup, connection, upload
from splitbrain.harness.clusters.ssh.hosts import Settings
from splitbrain.harness.clusters.ssh.machine import Machine
from splitbrain.harness.contracts.cluster import CAPABILITIES
from splitbrain.harness.contracts.dependencies import CLIENTS, DISRUPTION_CAPABILITIES
from splitbrain.harness.contracts.errors import ClusterError, HarnessError, SplitbrainError, Unsupported, UsageError
from splitbrain.harness.contracts.service import CommandService, NodeService, has_system, system_of
from splitbrain.harness.contracts.system import Place, System

if TYPE_CHECKING:
    from splitbrain.harness.contracts.randomness import Streams
    from splitbrain.harness.contracts.service import Deployable

T = TypeVar("T")
R = TypeVar("R")

LOG_CHUNK = 1 << 20
"""The number of bytes of a log that are fetched per request."""


class SshCluster(AgentCluster):
    """Remote machines reached over SSH, one per node, in the order listed.

    Args:
        hosts: The machines, each written `user@host:port`. `--hosts` also sets this option. Required.
        addresses: The IPv4 addresses at which the nodes reach each other, if these differ from `hosts`.
        key: The path of the private key for login. The default is the SSH agent's keys and the user's own.
        known_hosts: The path of the file of trusted host keys. The default is the user's and the system's files.
        host_keys: `known` (the default) refuses a machine with an unknown key, and `accept-new` records its key.
        sudo: Whether to use `sudo` on the machines. The default is true unless the user is root.
        install: Whether to install missing Debian packages on the machines. False by default.
        lease: The time after which a machine undoes all faults if the controller is unreachable. 60s by default.
    """

    name: ClassVar[str] = "ssh"
    threads_per_node: ClassVar[int] = 3
    has_real_network: ClassVar[bool] = True
    """Whether the machines have their own distances, so that a plan's regions only label them."""

    def __init__(self, nodes: Sequence[str], streams: Streams, run_id: str, **options: Any) -> None:
        self.check_options(nodes, options)
        super().__init__(nodes, run_id)
        settings = self._settings = Settings.of(options)
        self.run_name = naming.new_run()
        """The run's short name, which labels the run's resources on the machines."""
        self._program = b""
        self._orders: dict[str, dict[str, Any]] = {}
        self._addresses: dict[str, str] = {}
        self._tasks: list[asyncio.Task[None]] = []
        self.machines = {
            node: Machine(host, settings.access, self.run_name, lease_s=settings.lease_s)
            for node, host in zip(self.nodes, settings.hosts, strict=True)
        }
        agents = self._agents()
        self.network = SpreadNetwork({node: RemoteNetwork(agent) for node, agent in agents.items()})
        self.processes = SpreadProcesses({node: RemoteProcesses(agent) for node, agent in agents.items()})
        self.clocks = SpreadClocks({node: RemoteClocks(agent) for node, agent in agents.items()})
        self.limits = SpreadLimits({node: RemoteLimits(agent) for node, agent in agents.items()})
        self.disks = SpreadDisks({node: RemoteDisks(agent) for node, agent in agents.items()})
        self.files = SpreadFiles({node: RemoteFiles(agent) for node, agent in agents.items()})

    @classmethod
    def check_options(cls, nodes: Sequence[str], options: Mapping[str, Any]) -> None:
        naming.check_nodes(nodes, cls.name)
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
        """Returns each machine's capabilities, in the format of `probe`. For an unreachable machine, every capability
        maps to the connection error."""

        def powers(answer: dict[str, Any] | SplitbrainError) -> Mapping[str, str | None]:
            if isinstance(answer, SplitbrainError):
                return dict.fromkeys(("available", *CAPABILITIES), str(answer))
            return {"available": None, **answer["powers"]}

        return {host: powers(answer) for host, answer in cls._ask_hosts(options, "probe").items()}

    @classmethod
    def clean_hosts(cls, options: Mapping[str, Any]) -> Mapping[str, Sequence[str]]:
        """Undoes the changes of dead runs on the machines, removes their files, and returns what was removed. Every
        machine is tried. If any machine fails, raises `ClusterError` at the end."""
        answers = cls._ask_hosts(options, "clean")
        if problems := [str(answer) for answer in answers.values() if isinstance(answer, SplitbrainError)]:
            raise ClusterError("\n".join(problems))
        return {host: answer["removed"] for host, answer in answers.items() if isinstance(answer, dict)}

    @classmethod
    def _ask_hosts(cls, options: Mapping[str, Any], do: str) -> dict[str, dict[str, Any] | SplitbrainError]:
        settings, program = Settings.of(options), upload.pack()
        machines = [Machine(host, settings.access, naming.new_run()) for host in settings.hosts]

        def ask(machine: Machine) -> dict[str, Any] | SplitbrainError:
            try:
                return machine.ask(do, program)
            except SplitbrainError as problem:
                return problem

        with ThreadPoolExecutor(max_workers=len(machines)) as pool:
            return {
                str(machine.host): answer for machine, answer in zip(machines, pool.map(ask, machines), strict=True)
            }

    async def create(self, target: Deployable, needs: frozenset[str] = frozenset()) -> None:
        service = self._service(target)
        system = system_of(target, self.nodes)
        check_on_host(system, self.name)
        if reason := connection.problem():
            raise ClusterError(reason)
        answers = await to_its_end(partial(self._provision, service, system, needs), hurry=self._stop.set)
        for node, answer in answers.items():
            for need in sorted(needs):
                if reason := answer["powers"].get(need, "not supported by its agent"):
                    raise Unsupported(f"{node} ({self.machines[node].host}) does not support {need}: {reason}")
        for machine in self.machines.values():
            machine.attach()
        await asyncio.gather(*(machine.agent.call("nodes.prepare") for machine in self.machines.values()))
        if not has_system(target):
            await self.processes.start(self.nodes)
        self._tasks = [asyncio.create_task(self._reconnect_once(node)) for node in self.nodes]

    def place(self, node: str) -> Place:
        """See `harness.contracts.cluster.RunsCommands`."""
        return Place(node, self._addresses, str(topology.home(cleanup.directory(self.run_name), node)))

    async def dial(self, node: str, port: int) -> socket.socket:
        self._check_node(node)
        return await dial(self._addresses[node], port)

    async def collect_logs(self, directory: Path) -> None:
        await asyncio.gather(*(self._fetch_logs(node, directory / node) for node in self.machines))

    async def destroy(self) -> None:
        self._stop.set()
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        await to_its_end(self._remove)

    def _agents(self) -> Mapping[str, Agent]:
        return {node: machine.agent for node, machine in self.machines.items()}

    def _provision(
        self, service: NodeService | CommandService, system: System, needs: frozenset[str]
    ) -> dict[str, dict[str, Any]]:
        """Uploads and starts an agent on every machine. Blocks for about a second."""
        with self._working:
            self._addresses = self._find_addresses()
            packages = service.packages if isinstance(service, NodeService) else ()
            self._program = upload.pack(packages)
            for node in self.nodes:
                daemons = programs(service, node, self._addresses, data=self.place(node).data, python="python3")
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
            return self._on_all(self._open)

    def _open(self, node: str) -> dict[str, Any]:
        self._check_not_stopped()
        return self.machines[node].open(self._orders[node], self._program)

    def _find_addresses(self) -> dict[str, str]:
        """Returns the IPv4 address at which peers and clients reach each node."""
        given = self._settings.addresses or tuple(map(self._looked_up, self._settings.hosts))
        found = dict(zip(self.nodes, given, strict=True))
        if len(set(found.values())) != len(found):
            raise UsageError(f"two machines have the same address: {', '.join(found.values())}")
        own = set(map(_source_toward, found.values()))
        for node, address in found.items():
            if address in own:
                raise UsageError(
                    f"{node} ({address}) is the machine that splitbrain runs on: a partition would cut off the "
                    "controller, too; run splitbrain on a machine that is not a node"
                )
        return found

    @staticmethod
    def _looked_up(host: Any) -> str:
        try:
            return str(socket.getaddrinfo(host.name, host.port, socket.AF_INET, socket.SOCK_STREAM)[0][4][0])
        except OSError as problem:
            raise ClusterError(
                f"cannot resolve an IPv4 address for {host}: {problem.strerror}; if the nodes use other addresses, set "
                "'addresses'"
            ) from problem

    async def _reconnect_once(self, node: str) -> None:
        """Reconnects once if the connection to a node is lost.

        Losing the connection ends the node's active faults. The evidence of their heal reports that they ended early.
        """
        machine = self.machines[node]
        await machine.agent.ended()
        if self._stop.is_set():
            return
        with suppress(HarnessError):  # later requests to this node report the failure
            await to_its_end(partial(self._open_again, node))
            machine.attach()
            await machine.agent.call("nodes.prepare")
            if node in self.processes.wanted:
                await self.processes.start([node])

    def _open_again(self, node: str) -> None:
        with self._working:
            self._open(node)

    async def _fetch_logs(self, node: str, directory: Path) -> None:
        try:
            directory.mkdir(parents=True, exist_ok=True)
            found = await self.machines[node].agent.call("nodes.logs")
            for name in list(filter(logs.is_harmless, found))[: logs.FILES_MAX]:
                await self._fetch_log(node, name, int(found[name]), directory / name)
        except (SplitbrainError, OSError, ValueError, TypeError, zlib.error) as problem:
            with suppress(OSError):
                logs.note_missing(directory, problem)

    async def _fetch_log(self, node: str, name: str, size: int, copy: Path) -> None:
        agent, begin = self.machines[node].agent, max(0, size - logs.FILE_BYTES_MAX)
        with copy.open("wb") as file:
            while file.tell() < logs.FILE_BYTES_MAX:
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
        with self._working:
            self._on_all(lambda node: self.machines[node].end(self._program))

    def _on_all(self, act: Callable[[str], R]) -> dict[str, R]:
        """Calls `act` for all nodes in parallel, and raises any errors after all calls have finished."""
        with ThreadPoolExecutor(max_workers=len(self.nodes)) as pool:
            working = {node: pool.submit(act, node) for node in self.nodes}
        problems = [error for each in working.values() if (error := each.exception()) is not None]
        if len(problems) > 1 and all(isinstance(error, SplitbrainError) for error in problems):
            raise type(problems[0])("\n".join(map(str, problems)))
        if problems:
            raise problems[0]
        return {node: each.result() for node, each in working.items()}


def _source_toward(address: str) -> str:
    """Returns the local address used to reach `address`, or an empty string if there is no route. Sends nothing."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        try:
            probe.connect((address, PORT))
        except OSError:
            return ""
        return str(probe.getsockname()[0])
