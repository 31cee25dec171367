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
import shlex
import socket
import zlib
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from dataclasses import asdict, dataclass
from functools import partial
from ipaddress import IPv4Address
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar

from splitbrain.harness.basics.errors import ClusterError, HarnessError, SplitbrainError, Unsupported, UsageError
from splitbrain.harness.clusters.agent import remote
from splitbrain.harness.clusters.agent.fanout import (
    SpreadClocks,
    SpreadDisks,
    SpreadFiles,
    SpreadLimits,
    SpreadNetwork,
    SpreadProcesses,
)
from splitbrain.harness.clusters.agent.protocol import CHUNK, StreamChannel, decode, encode, unpack_error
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
from splitbrain.harness.clusters.docker.image import context_files
from splitbrain.harness.clusters.linux import cluster, node_output
from splitbrain.harness.clusters.linux.commands import to_its_end
from splitbrain.harness.clusters.linux.node import check_on_host, dial, node_programs
from splitbrain.harness.clusters.linux.services import CLIENTS_FOLDER as CLIENT_LOGS
from splitbrain.harness.clusters.process.nodes import home_of
from splitbrain.harness.clusters.ssh import connection
from splitbrain.harness.clusters.ssh.agent import run_directory
from splitbrain.harness.clusters.ssh.clients import Clients
from splitbrain.harness.clusters.ssh.connection import Access, Host, Login, Session, Settings, plain_text
from splitbrain.harness.clusters.ssh.tunnel import Tunnel
from splitbrain.harness.contracts.abilities import CLIENTS, DISRUPTION_CAPABILITIES
from splitbrain.harness.contracts.cluster import CAPABILITIES
from splitbrain.harness.contracts.system import CommandService, NodeService, Place, System, system_of
from splitbrain.harness.contracts.target import Target

if TYPE_CHECKING:
    from splitbrain.harness.basics.randomness import Streams


# The controller's handle to one remote machine: a persistent SSH connection and the agent that runs there.

LEAVE_TIMEOUT_S = 40.0


class Machine:
    """A remote machine. `agent` and `tunnel` remain the same objects across reconnections.

    `attach` and `detach` belong to the event loop. The other methods block.
    """

    def __init__(self, host: Host, access: Access, run: str, *, lease_s: float = 60.0) -> None:
        self.host = host
        self.agent = Agent(lease_s=lease_s)
        self.tunnel = Tunnel(self.agent)
        self._access = access
        self._run = run
        self._lease_s = lease_s
        self._program = b""
        self._session: Session | None = None
        self._has_files = False

    def log_in(self, program: bytes) -> tuple[Login, Session]:
        """Connects to the machine, which then waits for `start` to upload `program`. Raises `SplitbrainError`."""
        self.hang_up()
        login = Login.of(self.host, self._access)
        sudo = login.user != "root" if self._access.sudo is None else self._access.sudo
        self._program = program
        self._session = Session(login, boot_command(self._run, len(program), sudo=sudo), silence_s=self._lease_s)
        return login, self._session

    def start(self, order: Mapping[str, Any]) -> dict[str, Any]:
        """Uploads the agent, sends it the configuration `order`, and returns its reply.

        If the agent replies with an error, raises that error with the machine's name as a prefix. Raises `ClusterError`
        if the agent does not start.
        """
        assert self._session is not None, "logged in"
        self._has_files |= order["do"] == "run"
        try:
            return _handshake(self._session, self._program + encode(order))
        except SplitbrainError as problem:
            self.hang_up()
            raise type(problem)(f"{self.host}: {problem}") from None
        except OSError as problem:
            self.hang_up()
            raise ClusterError(f"{self.host}: cannot start the agent: {problem}") from None

    async def attach(self) -> None:
        """Connects the `agent` handle to the started agent, until `detach` or the end of the connection."""
        assert self._session is not None, "started"
        self.agent.attach(StreamChannel(_Stream(*await asyncio.open_connection(sock=self._session.socket.dup()))))

    async def detach(self) -> None:
        """Ends the tunnel's connections, and the use of the `agent` handle. The agent keeps running."""
        self.agent.close()
        await self.tunnel.close()

    def end(self) -> None:
        """Undoes all changes on the machine, removes the run's files, and closes the connection. Idempotent. Raises
        `ClusterError` if the machine does not confirm the cleanup."""
        try:
            if self._has_files and not self.stop():
                self.clean(self._program)
        except HarnessError as problem:
            raise ClusterError(
                f"{problem}. The machine undoes all faults by itself within {self._lease_s:g} s; `splitbrain clean "
                f"--hosts {self.host}` removes the remaining files"
            ) from problem
        finally:
            self.hang_up()
        self._has_files = False

    def clean(self, program: bytes) -> list[str]:
        """Removes what this run and dead runs have left on the machine, and returns it. Raises `SplitbrainError`."""
        try:
            self.log_in(program)
            removed: list[str] = self.start({"do": "clean"})["removed"]
            self.stop()
            return removed
        finally:
            self.hang_up()

    def hang_up(self) -> None:
        """Closes the connection, which makes the agent exit. Idempotent."""
        session, self._session = self._session, None
        if session is not None:
            session.close()

    def stop(self) -> bool:
        """Tells the agent to stop, waits for its exit, and returns whether it has removed everything."""
        if self._session is None:
            return False
        with suppress(OSError):
            self._session.socket.settimeout(LEAVE_TIMEOUT_S)
            self._session.socket.sendall(encode({"do": "stop"}))
            while self._session.socket.recv(CHUNK):  # ssh exits only when its output has been read
                pass
        return self._session.exit_status() == 0


class _Stream:
    """A `harness.clusters.agent.protocol.Stream` over a socket."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer

    async def read(self) -> bytes:
        return await self._reader.read(CHUNK)

    async def write(self, data: bytes) -> None:
        if self._writer.is_closing():
            raise ConnectionResetError("the stream is closed")
        self._writer.write(data)
        await self._writer.drain()

    def close(self) -> None:
        self._writer.transport.abort()


def _handshake(session: Session, request: bytes) -> dict[str, Any]:
    with suppress(ConnectionError):  # the agent has already exited, and its output explains why
        # Unlike `sendall`, `send` has its own timeout for each part, so a slow upload succeeds.
        rest = memoryview(request)
        while rest:
            rest = rest[session.socket.send(rest) :]
    line = session.read_line()
    if not line:
        raise ClusterError(_refusal(session.errors()))
    try:
        reply = decode(line)
    except ValueError:
        raise ClusterError(f"expected the agent's response, but the machine printed: {line[:80]!r}") from None
    if isinstance(reply.get("error"), dict):
        raise unpack_error({name: plain_text(text) for name, text in reply["error"].items()})
    reply["removed"] = [plain_text(one) for one in reply.get("removed", ())]
    reply["powers"] = {name: why and plain_text(why) for name, why in reply.get("powers", {}).items()}
    return reply


def _refusal(errors: str) -> str:
    lines = errors.strip().splitlines()
    last_line = plain_text(lines[-1] if lines else "")[:200]
    if "sudo" in last_line:
        return f"{last_line} (the agent needs root: allow this user sudo without a password, or log in as root)"
    if "python3" in last_line:
        return f"{last_line} (the agent needs python3 3.11 or later)"
    return f"the agent exited at startup: {last_line or 'no output'}"


# The addresses of the machines, and the experiments that show who reaches them.
#
# Each agent listens on a free port of its address. The controller and the other agents try to connect to it. A route in
# the controller's table would prove nothing, because a default route matches every private address too.

DIRECT_TIMEOUT_S = 2.0
"""The time for the controller's attempt, which allows for one lost packet. A wrong result only costs speed."""

ANSWER_TIMEOUT_S = 10.0
"""The time for an agent's attempt. It allows for three lost packets (7 s), because a wrong result may refuse a run."""

_ADVICE = "set 'addresses' to the addresses at which the nodes reach each other"

Dial = Callable[[str, int], Awaitable[socket.socket]]


@dataclass(frozen=True, slots=True)
class Site:
    """A machine in its network. Its node uses `address`, and its SSH connection comes from `origin`.

    The address `is_guessed` if it is neither given nor the address of the host name.
    """

    machine: Machine
    address: str
    origin: str
    is_guessed: bool


@dataclass(frozen=True, slots=True)
class Reach:
    """Why the controller cannot connect to a machine's address by itself, and why other machines cannot. None if they
    can."""

    direct: str | None
    peers: str | None


def locate_site(machine: Machine, program: bytes, given: str | None) -> Site:
    """Logs in to a machine. Its default address is the one at which the connection arrives, which is the private one
    behind address translation or a jump host. Raises `SplitbrainError`."""
    login, session = machine.log_in(program)
    if given:
        return Site(machine, given, session.origin, is_guessed=False)
    named = _looked_up(login.host_name)
    address = session.arrival if _ipv4(session.arrival) else next(iter(named), None)
    if address is None:
        raise ClusterError(f"{machine.host}: no IPv4 address of the machine is known: {_ADVICE}")
    return Site(machine, address, session.origin, is_guessed=address not in named)


def check_site(site: Site, sites: Collection[Site]) -> None:
    """Raises `UsageError` if a machine cannot form a cluster with the other `sites`."""
    host, address = site.machine.host, _ipv4(site.address)
    for other in sites:
        if other is site:
            continue
        if other.address == site.address:
            raise UsageError(f"{host} has the same address as {other.machine.host}, {site.address}: {_ADVICE}")
        if address and address.is_loopback:
            raise UsageError(f"{host} has the address {address}, which no other machine can reach: {_ADVICE}")
        if other.address == site.origin:
            raise UsageError(
                f"the connection to {host} comes from {other.machine.host} ({other.address}), so a partition would cut "
                "it, too: neither the machine that runs splitbrain nor a jump host may be a node"
            )


async def survey_routes(site: Site, sites: Collection[Site]) -> Reach:
    """Tries to reach a machine from the controller, through its agent, and from the other `sites`. All agents must be
    attached. Raises `ClusterError` if clients have no way to reach the machine."""
    agent, addresses = site.machine.agent, {one.address for one in sites}
    port, word = await agent.call("tunnel.open_beacon", site.address)

    async def dial_from_outside(address: str, port: int) -> socket.socket:
        connected = await dial(address, port)
        if (source := connected.getsockname()[0]) in addresses - {address}:
            connected.close()
            raise ConnectionError(f"a partition would cut off its connections, which come from {source}")
        return connected

    async def attempt(dial: Dial, timeout_s: float = ANSWER_TIMEOUT_S) -> str | None:
        try:
            async with asyncio.timeout(timeout_s):
                with await dial(site.address, port) as connected:
                    heard = await asyncio.get_running_loop().sock_recv(connected, len(word))
        except TimeoutError:
            return f"no answer within {timeout_s:g} s"
        except OSError as problem:
            return plain_text(problem).removeprefix(f"{site.address}:{port}: ")
        return None if heard == word.encode() else "another machine has that address"

    others = [other.machine for other in sites if other is not site]
    direct, *answers = await asyncio.gather(
        attempt(dial_from_outside, DIRECT_TIMEOUT_S), *(attempt(other.tunnel.dial) for other in others)
    )
    if direct and (reason := await attempt(site.machine.tunnel.dial)):
        raise ClusterError(
            f"{site.machine.host}: clients cannot reach {site.address}, neither from this machine ({direct}) nor "
            f"through SSH ({reason})"
        )
    await agent.call("tunnel.close_beacon")
    cut_off = [f"{other.host} ({reason})" for other, reason in zip(others, answers, strict=True) if reason]
    detour = f"clients connect through SSH, because this machine cannot reach {site.address}: {direct}"
    isolation = (
        f"a test port of {site.address} cannot be reached from {', '.join(cut_off)}; unless a firewall admits only "
        f"the ports of the system, {_ADVICE}"
    )
    return Reach(detour if direct else None, isolation if cut_off else None)


def _ipv4(text: str) -> IPv4Address | None:
    with suppress(ValueError):
        return IPv4Address(text)
    return None


def _looked_up(name: str) -> list[str]:
    with suppress(OSError, UnicodeError):  # perhaps only a jump host knows the name
        return [str(found[4][0]) for found in socket.getaddrinfo(name, None, socket.AF_INET, socket.SOCK_STREAM)]
    return []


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


# The files that are uploaded to a remote machine: a zip archive of Python files, and a bootstrap script. The script
# unpacks the archive and starts the agent.


_AGENT_MODULES = ("clusters/process/nodes", "clusters/ssh/agent", "clusters/ssh/tunnel")
"""What an SSH agent needs beyond the modules of every agent."""

_BOOT = """
import sys
if sys.version_info < (3, 11):
    print('{"error": {"class": "Unsupported", "message": "its python3 is %d.%d, and at least 3.11 is needed"}}'
          % sys.version_info[:2])
    sys.exit(1)
import io, json, os, zipfile
run, size, data = sys.argv[1], int(sys.argv[2]), bytearray()
while len(data) < size:
    more = os.read(0, min(size - len(data), 1 << 20))
    if not more:
        sys.exit(1)
    data += more
try:
    if os.geteuid():
        raise OSError(0, "its agent must run as root: log in as root, or with sudo")
    top = "/var/lib/splitbrain"
    os.makedirs(top, 0o700, exist_ok=True)
    found = os.lstat(top)
    if found.st_uid or found.st_mode & 0o170022 != 0o040000:
        raise OSError(0, top + " is not a directory that only root can write to: inspect it and remove it")
    place = os.path.join(top, run)
    os.makedirs(place, 0o755, exist_ok=True)
    zipfile.ZipFile(io.BytesIO(data)).extractall(os.path.join(place, "program"))
except OSError as problem:
    print(json.dumps({"error": {"class": "ClusterError", "message": problem.strerror or str(problem)}}))
    sys.exit(1)
sys.path.insert(0, os.path.join(place, "program"))
from splitbrain.harness.clusters.ssh.agent import main
sys.exit(main(run))
"""


def pack_agent(packages: Sequence[str] = ()) -> bytes:
    """Returns an archive of the agent, the node runtime and `packages`. Raises `ClusterError` if a package is
    missing."""
    return remote.zip_archive(remote.agent_sources(*_AGENT_MODULES) | context_files(packages))


def boot_command(run: str, size: int, *, sudo: bool) -> str:
    """Returns the shell command that starts the agent. The command first reads a zip archive of `size` bytes from
    standard input."""
    words = ["python3", "-I", "-S", "-c", _BOOT, run, str(size)]
    return shlex.join(["exec", *(["sudo", "-n", "--"] if sudo else []), *words])
