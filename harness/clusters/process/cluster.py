"""The `process` cluster: nodes that run in Linux namespaces on this machine, without root.

An `agent` process creates the nodes inside new namespaces. These namespaces disappear when the agent exits. Only the
nodes' data and logs are on disk. The directory for these files is recorded in the ledger before being created.
"""

import asyncio
import os
import shutil
import signal
import socket
import subprocess
import sys
import sysconfig
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict
from functools import partial
from itertools import chain
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar

import splitbrain
from splitbrain.harness.basics import invocation, procfs
from splitbrain.harness.basics.errors import ClusterError, HarnessError, Unsupported
from splitbrain.harness.basics.procfs import Identity
from splitbrain.harness.clusters.agent.protocol import UnixChannel, decode, encode, unpack_error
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
from splitbrain.harness.clusters.linux import addresses, cluster, ledger, limits, namespaces, node_output, volume
from splitbrain.harness.clusters.linux.commands import inherited_module_path, to_its_end
from splitbrain.harness.clusters.linux.node import check_on_host, node_programs, not_installed
from splitbrain.harness.clusters.linux.services import CLIENTS_FOLDER as CLIENTS
from splitbrain.harness.clusters.process.agent import FOREIGN_FILES
from splitbrain.harness.clusters.process.nodes import by_name, home_of, logs_of
from splitbrain.harness.contracts.cluster import CAPABILITIES, Cluster
from splitbrain.harness.contracts.system import (
    CommandService,
    LineService,
    NodeService,
    Place,
    Service,
    System,
    system_of,
)
from splitbrain.harness.contracts.target import Target

if TYPE_CHECKING:
    from splitbrain.harness.basics.randomness import Streams
    from splitbrain.harness.contracts.system import Delays


NAME = "process"

_RESOLVER = "/etc/resolv.conf"
"""A file that programs read without naming it. It is often a link into /run."""


class NamespaceCluster(AgentCluster):
    """Local processes, with separate namespaces for each node.

    Each node has its own network, mounts, pids and host name, and runs the programs installed on this machine.
    """

    name: ClassVar[str] = NAME
    nodes: tuple[str, ...]

    def __init__(self, nodes: Sequence[str], streams: Streams, run_id: str) -> None:
        super().__init__(nodes, run_id)
        self._record = ledger.Record(cluster.new_run(), NAME, str(Identity.own()))
        self._process = AgentProcess()
        self._agent = Agent()
        self._delays: Delays = {}
        self.network: RemoteNetwork = RemoteNetwork(self._agent)
        self.processes: RemoteProcesses = RemoteProcesses(self._agent)
        self.clocks = RemoteClocks(self._agent)
        self.limits = RemoteLimits(self._agent)
        self.disks = RemoteDisks(self._agent)
        self.files = RemoteFiles(self._agent)

    @property
    def run_name(self) -> str:
        """Returns the run's short name, which labels every resource that the run creates."""
        return self._record.run

    @classmethod
    def probe(cls) -> Mapping[str, str | None]:
        """Detects capabilities by creating a temporary one-node cluster. Creating a cluster is the only reliable way to
        test whether namespaces are supported."""
        if reason := invocation.cluster_obstacle(NAME):
            return dict.fromkeys(("available", *CAPABILITIES), reason)
        trial = cls(["n1"], None, "probe")  # type: ignore[arg-type]  # the random streams are unused
        try:
            powers: Mapping[str, str | None] = trial._build({"n1": []}, speaks=False, probe=True)["powers"]
        except HarnessError as problem:
            return dict.fromkeys(("available", *CAPABILITIES), str(problem))
        finally:
            trial._remove()
        return {"available": None, **powers}

    @classmethod
    def sweep(cls) -> list[str]:
        """Removes the control groups and files of dead runs. Also removes the shared routing rule (see `put_barrier`).

        The namespaces of a dead run need no cleanup, because they disappear when the run's agent exits.
        """
        if not sys.platform.startswith("linux"):
            return []
        removed = []
        for record in ledger.records():
            if record.cluster == NAME and not record.identity.alive():
                volume.thaw_below(record.scratch)
                if record.agent and (end := end_orphan(Identity.parse(record.agent))):
                    removed.append(end)
                removed += limits.remove_cgroups(record.run)
                volume.wait_released(record.scratch)
                ledger.strike(record)
                removed += [f"files {record.scratch}", f"undo record {record.directory}"]
        ledger.drop_unused()
        return removed + addresses.drop_barrier(NAME)

    def delay_links(self, delays: Delays) -> None:
        self._delays = delays

    async def create(self, target: Target, needs: frozenset[str] = frozenset()) -> None:
        service = self._service(target)
        system = system_of(target, self.nodes)
        check_on_host(system, NAME)
        _check_programs(target.name, service)
        with addresses.allowing_addresses():
            nodes = {node: self._programs(service, node) for node in self.nodes}
        speaks, folder = isinstance(service, NodeService), target.folder
        files = service.files if isinstance(service, CommandService) else ()
        build = partial(self._build, nodes, speaks=speaks, needs=needs, system=system, folder=folder, files=files)
        await to_its_end(build, hurry=self._stop.set)
        self._agent.attach(UnixChannel(self._process.control()))
        await self._agent.call("nodes.prepare")
        if self._delays:
            await self._agent.call("network.set_distances", self._delays)

    def place(self, node: str) -> Place:
        return Place(node, by_name(list(self.nodes)), str(home_of(self._record.scratch, node)))

    async def dial(self, node: str, port: int) -> socket.socket:
        """Returns a socket that is connected to a node. The agent opens the connection from inside the agent's network
        namespace."""
        self._check_node(node)
        made: socket.socket = await self._agent.call("nodes.dial", node, port)
        return made

    def address(self, node: str) -> str:
        return by_name(list(self.nodes))[node]

    async def start_client(self, name: str, argv: Sequence[str]) -> socket.socket:
        """Starts a client program through the agent, inside the agent's network namespace."""
        made: socket.socket = await self._agent.call("nodes.start_client", name, argv)
        return made

    async def end_client(self, name: str) -> None:
        await self._agent.call("nodes.end_client", name)

    async def collect_logs(self, directory: Path) -> None:
        clients = [CLIENTS] if logs_of(self._record.scratch, CLIENTS).is_dir() else []
        await asyncio.gather(
            *(
                to_its_end(partial(_copy_logs, logs_of(self._record.scratch, name), directory / name))
                for name in (*self.nodes, *clients)
            )
        )
        with suppress(OSError):  # the file exists only if there is something to report
            shutil.copyfile(self._record.scratch / FOREIGN_FILES, directory / FOREIGN_FILES)

    async def destroy(self) -> None:
        self._agent.close()
        await to_its_end(self._remove)

    def _agents(self) -> Mapping[str, Agent]:
        return dict.fromkeys(self.nodes, self._agent)

    def _programs(self, service: Service, node: str) -> list[dict[str, Any]]:
        place = self.place(node)
        return [
            asdict(one) for one in node_programs(service, node, place.addresses, data=place.data, python=sys.executable)
        ]

    def _build(
        self,
        nodes: Mapping[str, Sequence[Mapping[str, Any]]],
        *,
        speaks: bool,
        needs: frozenset[str] = frozenset(),
        probe: bool = False,
        system: System | None = None,
        folder: Path | None = None,
        files: Sequence[str] = (),
    ) -> dict[str, Any]:
        """Starts the agent, which creates the nodes' namespaces. Blocks for a few tenths of a second."""
        system = system or System.of_equals(nodes)
        with self._working:
            self._check_not_stopped()
            ledger.write(self._record)
            if not probe:
                addresses.guard_addresses(programs=not addresses.put_barrier())
            directory = ledger.make_scratch(self._record)
            self._process.spawn(directory / "agent.log")
            self._record = ledger.amend(self._record, agent=str(self._process.identity))
            texts = (*_texts(nodes), *node_environment().values(), *files, _RESOLVER)
            named = [directory, *filter(None, [folder]), *chain(*map(namespaces.named_paths, texts))]
            self._check_not_stopped()
            return self._process.build(
                {
                    "run": self._record.run,
                    "controller": self._record.controller,
                    "directory": str(directory),
                    "nodes": nodes,
                    "environment": node_environment(),
                    "speaks": speaks,
                    "names": system.host_names(),
                    "start_timeouts": {node.name: node.start_timeout_s for node in system.nodes},
                    "needs": sorted(needs),
                    "mounts": namespaces.own_directory_mounts(named, (*namespaces.TEMPORARY_DIRECTORIES, "/dev/shm")),
                    "probe": probe,
                    "folder": folder and str(folder.resolve()),
                }
            )

    def _remove(self) -> None:
        self._stop.set()
        self._agent.close()
        with self._working:
            # Thaw first: the freezer processes die with the agent, and writers to a frozen disk cannot be killed.
            volume.thaw_below(self._record.scratch)
            self._process.end()
            volume.wait_released(self._record.scratch)
            limits.remove_cgroups(self._record.run)
            if self._record.directory.exists():
                ledger.strike(self._record)
                addresses.drop_barrier(NAME)


def _texts(nodes: Mapping[str, Sequence[Mapping[str, Any]]]) -> Iterator[str]:
    """Yields the texts in which the nodes' programs may name files of the host."""
    for program in chain(*nodes.values()):
        yield from (*program["argv"], *program["env"].values(), *program["files"].values(), program["directory"] or "")


def _check_programs(target: str, service: Service) -> None:
    """Raises `Unsupported` if a program of the service is not installed on this machine."""
    if isinstance(service, CommandService):
        path = node_environment()["PATH"]
        missing = [program for program in service.programs if shutil.which(program, path=path) is None]
        if missing:
            raise Unsupported(not_installed(target, missing, service.packages))


def _copy_logs(source: Path, directory: Path) -> None:
    try:
        node_output.copy_logs(source, directory)
    except OSError as problem:
        node_output.note_missing_logs(directory, problem)


# Starts and stops the agent of a `process` cluster, from the controller.

BUILD_TIMEOUT_S = 30.0
LEAVE_TIMEOUT_S = 2.0
END_TIMEOUT_S = 5.0
_ANSWER_BYTES_MAX = 1 << 20

AGENT_MODULE = "splitbrain.harness.clusters.process.agent"

_OURS = Path(splitbrain.__file__).parent.parent


def node_environment() -> dict[str, str]:
    """Returns the environment variables for the nodes' programs. They include search paths and the locale, but nothing
    that could be a secret.

    The interpreter finds the modules of its own installation by itself, and another Python could not load all of them.
    """
    modules = (entry for entry in _module_path() if not Path(entry).is_relative_to(sysconfig.get_path("platlib")))
    path = os.environ.get("PATH", os.defpath)
    return {
        "PATH": f"{path}:/usr/local/sbin:/usr/sbin:/sbin",
        "LANG": os.environ.get("LANG", "C.UTF-8"),
        "PYTHONPATH": os.pathsep.join(modules),
        "PYTHONDONTWRITEBYTECODE": "1",
    }


def _module_path() -> list[str]:
    return [*inherited_module_path(), str(_OURS)]


def end_orphan(agent: Identity) -> str | None:
    """Waits for the agent of a dead controller to exit, and kills the agent after a timeout.

    An agent normally exits by itself, but cannot do so while it is paused by a signal. Returns a description of the
    agent if the agent had to be killed, and None otherwise.
    """
    if not agent.alive() or not procfs.wait_gone([agent.pid], LEAVE_TIMEOUT_S):
        return None
    for number in (signal.SIGTERM, signal.SIGKILL):
        if agent.alive():
            procfs.send_signal([agent.pid], number)
            procfs.send_signal([agent.pid], signal.SIGCONT)
            procfs.wait_gone([agent.pid], LEAVE_TIMEOUT_S)
    return f"agent {agent.pid}"


class AgentProcess:
    """A handle to an agent process and to everything that runs in its namespaces. Methods block."""

    def __init__(self) -> None:
        self._process: subprocess.Popen[bytes] | None = None
        self._control: socket.socket | None = None
        self._log = Path(os.devnull)

    @property
    def identity(self) -> Identity:
        """Returns the identity of the agent's outermost process. Raises `ClusterError` if it has already exited."""
        assert self._process is not None, "spawned"
        try:
            return Identity.of(self._process.pid)
        except ProcessLookupError as gone:
            raise ClusterError(f"the nodes' agent exited at startup{self._log_tail()}") from gone

    def spawn(self, log: Path) -> None:
        """Starts the agent, which logs to `log` and waits for the description of the nodes."""
        self._log = log
        self._control, theirs = socket.socketpair()
        with theirs, log.open("ab") as errors:
            # -S skips `site`, which takes as long as creating the nodes; the agent needs no third-party packages. A new
            # session keeps Ctrl-C from reaching the agent, so that the controller can shut it down in order.
            self._process = subprocess.Popen(
                [sys.executable, "-S", "-m", AGENT_MODULE, str(theirs.fileno())],
                env={**os.environ, **node_environment(), "PYTHONPATH": os.pathsep.join(_module_path())},
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                stderr=errors,
                pass_fds=[theirs.fileno()],
                start_new_session=True,
            )

    def build(self, order: Mapping[str, Any]) -> dict[str, Any]:
        """Asks the agent to create the nodes, and returns the agent's reply. If the agent replies with an error, raises
        that error. Raises `ClusterError` if the agent does not reply."""
        assert self._control is not None, "spawned"
        self._control.settimeout(BUILD_TIMEOUT_S)
        answer = bytearray()
        try:
            self._control.sendall(encode(order))
            while not answer.endswith(b"\n"):
                data = self._control.recv(_ANSWER_BYTES_MAX)
                if not data:
                    raise ClusterError(f"the nodes' agent exited at startup{self._log_tail()}")
                answer += data
        except OSError as problem:
            raise ClusterError(f"the nodes' agent does not respond: {problem}{self._log_tail()}") from problem
        reply = decode(bytes(answer))
        if "error" in reply:
            raise unpack_error(reply["error"])
        return reply

    def control(self) -> socket.socket:
        """Returns the socket to the agent, transferring ownership to the caller."""
        assert self._control is not None, "spawned"
        control, self._control = self._control, None
        return control

    def end(self) -> None:
        """Stops the agent and waits until all of the agent's processes have exited. Idempotent. Raises `ClusterError`
        if the agent does not exit in time and has to be killed."""
        if self._control is not None:
            self._control.close()
            self._control = None
        if self._process is None:
            return
        try:
            self._process.terminate()
            self._process.wait(END_TIMEOUT_S)
        except subprocess.TimeoutExpired as resisting:
            self._process.kill()
            raise ClusterError(f"the nodes' agent (process {self._process.pid}) had to be killed") from resisting

    def _log_tail(self) -> str:
        try:
            lines = self._log.read_text(encoding="utf-8", errors="replace").splitlines()
        except OSError:
            lines = []
        return f"; its last output:\n{chr(10).join(lines[-10:])}" if lines else ""


# The `process` plugin, which selects the cluster class for a target.


class ProcessCluster(NamespaceCluster):
    __doc__ = NamespaceCluster.__doc__

    @classmethod
    def kinds(cls) -> Mapping[str, type[Cluster]]:
        """Returns an empty mapping. The cluster's Maelstrom variant is not listed, because it has the same capabilities
        as the cluster itself."""
        return {}

    @classmethod
    def kind_for(cls, target: Target, options: Mapping[str, Any]) -> type[Cluster]:
        """Returns the cluster class that runs the target."""
        if not isinstance(getattr(target, "service", None), LineService):
            return cls
        from splitbrain.harness.clusters.process.maelstrom import RelayedLines, line_service

        line_service(target)  # rejects unsupported latencies before anything starts
        return RelayedLines
