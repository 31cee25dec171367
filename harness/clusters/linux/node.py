"""A real node as faults see it: its programs, their processes, its ports and its status."""

from __future__ import annotations

import asyncio
import json
import os
import signal
import socket
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path, PurePosixPath
from typing import TYPE_CHECKING, Any, Protocol, TypeVar
from urllib.parse import urlsplit

from splitbrain.harness.basics import procfs
from splitbrain.harness.basics.errors import ClusterError, Unsupported, UsageError
from splitbrain.harness.clusters.linux.namespaces import in_network_of
from splitbrain.harness.clusters.linux.node_output import log_tail
from splitbrain.harness.contracts.abilities import CALLS_URL
from splitbrain.harness.contracts.system import (
    NOBODY,
    TAIL_BYTES,
    Command,
    CommandService,
    Daemon,
    Exit,
    LineService,
    NodeService,
    Service,
    System,
)
from splitbrain.harness.node.wire import Lines, Malformed, decode, encode

# The interface through which faults act on a Linux node. A node can list and start the processes of its service, and
# can run programs in its network namespace.


@dataclass(frozen=True, slots=True)
class Done:
    """The result of a finished program: its exit code (negative for a signal) and its output."""

    code: int
    out: bytes
    err: bytes

    @property
    def complaint(self) -> str:
        """Returns the first line of standard error, or else the exit status, for use in messages."""
        lines = self.err.decode("utf-8", "replace").strip().splitlines()
        return lines[0] if lines else f"exit status {self.code}"


class ServiceNode(Protocol):
    """A node whose processes are visible on this machine. Methods block. Any thread may call the methods, but calls for
    the same node must not overlap. `port` is 0 if no program of the node has a port."""

    name: str
    address: str
    port: int

    @property
    def data(self) -> Path:
        """Returns a path to the node's data directory that is valid on this machine."""
        ...

    def pids(self) -> list[int]:
        """Returns the host pids of all live processes of the service, including forked and daemonised ones."""
        ...

    def launch(self) -> Sequence[int]:
        """Starts the service's programs in order, and returns their pids once every new process has called exec. A
        program that has already exited is reported with pid 0. Raises `ClusterError`."""
        ...

    def answers(self) -> bool:
        """Returns whether the service responds to requests. The check times out after about a second."""
        ...

    def wall_ns(self) -> int | None:
        """Returns the time that the service reports, in nanoseconds since the epoch, or None if the service does not
        report the time."""
        ...

    def log_tail(self) -> str:
        """Returns the last lines of the service's log, or an empty string if the log is unavailable."""
        ...

    def entering(self, argv: Sequence[str]) -> list[str]:
        """Returns a command line that runs a host program in the node's network namespace, without entering the node's
        other namespaces. The program sees the host's files and the node's network interfaces."""
        ...

    def enter(self, argv: Sequence[str], stdin: bytes = b"", timeout_s: float = 10.0) -> Done:
        """Runs a host program in the node's network namespace. Raises `ClusterError` if the program cannot start or
        times out."""
        ...


# Tracks the processes of a Linux node, to distinguish service programs from commands, and crashes from kills.

_T = TypeVar("_T")

LEFTOVERS_S = 0.1
"""The time that the processes which outlive a node's failed program get. A logger has yet to write its last words."""


class CannotExecute(ClusterError):
    """The error for a program that does not exist or is not executable."""


@dataclass(slots=True, kw_only=True)
class TrackedNode(ABC):
    """The base class for nodes that run commands and track process exits. Methods block.

    A subclass provides the attributes `name` to `data`, and starts each process in a new session. It identifies the
    process by a handle, such as its pid inside the node.
    """

    if TYPE_CHECKING:
        name: str = field(init=False)
        address: str = field(init=False)
        port: int = field(init=False)
        speaks: bool = field(init=False)
        daemons: Sequence[Daemon] = field(init=False)
        logs: Path = field(init=False)

        @property
        def data(self) -> Path: ...

    start_timeout_s: float | None = None
    kills: int = 0
    _starts: int = 0
    _was_reached: bool = False
    _asking: threading.RLock = field(default_factory=threading.RLock)
    _started: dict[int, Daemon] = field(default_factory=dict)
    """The programs whose exit has not been recorded yet, keyed by process handle."""
    _commands: dict[int, int] = field(default_factory=dict)
    """The session ID of each running command, keyed by process handle."""
    _exits: list[Exit] = field(default_factory=list)
    _adopt: Callable[[Sequence[int]], object] | None = None
    """If set, `_spawn` passes it the new process or its parent before the program runs."""

    @abstractmethod
    def pids(self) -> list[int]:
        """Returns the pids of all processes of the node's programs and commands."""

    @abstractmethod
    def status(self, pid: int) -> int | None:
        """Returns the exit status of the process with the handle `pid`, or None while the process runs."""

    @abstractmethod
    def _spawn(self, daemon: Daemon, output: Path) -> int:
        """Starts a program with its output appended to `output`, and returns its handle. Raises `CannotExecute`."""

    def _outer(self, pid: int) -> int:
        """Translates the process handle `pid` to a pid on this machine. Returns 0 if the process has exited."""
        return pid

    def has_ended(self) -> bool:
        """Returns whether the node's program was PID 1 and has exited, which kills the node's commands."""
        return False

    def answers(self) -> bool:
        has_answered = self._ask(self._answers)
        self._was_reached |= has_answered
        return has_answered

    def _ask(self, question: Callable[[], _T]) -> _T:
        """Asks from inside the node once it has been reached, because a fault on the clients may block the way in."""
        pids = self.pids() if self._was_reached else []
        return in_network_of(pids[0], question) if pids else question()

    def _answers(self) -> bool:
        if self.speaks:
            return ask_status(self.name, self.address, self.port) is not None
        return all(accepts_connections(self.address, daemon.port) for daemon in self.daemons if daemon.port)

    def wall_ns(self) -> int | None:
        return self._ask(lambda: wall_ns(self.name, self.address, self.port)) if self.speaks else None

    def written_paths(self) -> tuple[list[Path], list[Path]]:
        """Returns the directories with the node's logs, and those with its other files, as paths on this machine."""
        return [self.logs], [self.data]

    def clear_memory(self) -> None:  # noqa: B027 (most nodes have no such directories)
        """Empties /run and /dev/shm, as a power loss does, if they outlive the programs and are the node's own."""

    def program_pids(self) -> list[int]:
        """Returns the pids of the service's programs. The pids of one-off commands are not included."""
        with self._asking:
            return [pid for pid in self.pids() if _session(pid) not in self._commands.values()]

    def follow(self, adopt: Callable[[Sequence[int]], object]) -> list[int]:
        """Lets a tracer adopt each future program and command before it runs. Returns the present processes."""
        with self._asking:
            self._adopt = adopt
            return self.pids()

    def is_paused(self) -> bool:
        """Returns whether the node has at least one program and all of its programs are stopped by a signal."""
        pids = self.program_pids()
        return bool(pids) and all(map(procfs.is_stopped, pids))

    def launch(self) -> list[int]:
        with self._asking:
            self._collect_exits()
            inner = [self._spawn(daemon, self._log(daemon)) for daemon in self.daemons]
            self._started = dict(zip(inner, self.daemons, strict=True))
        return [self._outer(pid) for pid in inner]

    def before_kill(self) -> None:
        """Records the processes that have already exited, so that their exits are not attributed to the next kill."""
        with self._asking:
            self._collect_exits()
            self._started.clear()
            self.kills += 1

    def before_signal(self) -> dict[int, int]:
        """Acts like `before_kill`, and returns the pid of each running program's first process by its handle."""
        with self._asking:
            self._collect_exits()
            first = {handle: self._outer(handle) for handle in self._started if self.status(handle) is None}
            self.before_kill()
        return first

    def take_exits(self) -> list[Exit]:
        """Returns the programs that have exited by themselves since the previous call."""
        with self._asking:
            self._collect_exits()
            exits, self._exits = self._exits, []
        return exits

    def start_command(self, program: Daemon, output: Path) -> int:
        """Starts a command, and returns its handle. Raises `CannotExecute`."""
        with self._asking:
            pid = self._spawn(program, output)
            self._commands[pid] = self._outer(pid)
        return pid

    def end_command(self, pid: int, *, kill: bool) -> None:
        """Stops tracking a command. If `kill` is true, first kills all processes in the command's session."""
        with self._asking:
            session = self._commands.pop(pid)
            if kill:
                members = [one for one in self.pids() if _session(one) == session]
                procfs.send_signal(members, signal.SIGKILL)
                procfs.wait_gone(members, 1.0)

    def _collect_exits(self) -> None:
        for pid, daemon in list(self._started.items()):
            code = self.status(pid)
            # A program that moves to the background exits with 0, and its node keeps running.
            if code is None or (code == 0 and daemon.port and len(self.daemons) == 1 and self.program_pids()):
                continue
            del self._started[pid]
            if code != 0 and not self._started:  # its leftover processes would keep the node from being restarted
                procfs.wait_gone(self.program_pids(), LEFTOVERS_S)
                procfs.send_signal(self.program_pids(), signal.SIGKILL)
            self._exits.append(Exit(self.name, daemon.name, code, self._tail(daemon)))

    def _tail(self, daemon: Daemon, lines: int = TAIL_BYTES) -> str:
        return log_tail(self._log(daemon), lines)

    def _log(self, daemon: Daemon) -> Path:
        return self.logs / f"{daemon.name}.log"


def _session(pid: int) -> int | None:
    try:
        return os.getsid(pid)
    except ProcessLookupError:
        return None


# The list of programs that run on a node, in start order, for any kind of service.

PORT = 7000
"""The port on which the nodes of a bundled store listen."""


def not_installed(target: str, missing: Sequence[str], packages: Sequence[str]) -> str:
    """Returns the message for programs that a target needs but this machine lacks. `packages` may be empty."""
    advice = f" (on Debian: apt-get install {' '.join(packages)})" if packages else ""
    return f"{target} needs {', '.join(missing)} on this machine{advice}"


def node_programs(service: Service, node: str, addresses: Mapping[str, str], *, data: str, python: str) -> list[Daemon]:
    """Returns the programs of one node. `data` and `python` are the paths of the data directory and the Python
    interpreter on the node. Raises `UsageError` for duplicate program names or for files outside the data directory."""
    service = on_network(service)
    if isinstance(service, NodeService):
        return [_on_the_node_runtime(service, node, addresses, data, python)]
    daemons = list(service.daemons(node, addresses, data))
    if not daemons:
        raise UsageError(f"the target defines no program for {node}")
    if len({daemon.name for daemon in daemons}) != len(daemons):
        raise UsageError(f"two programs of {node} have the same name: {', '.join(daemon.name for daemon in daemons)}")
    for daemon in daemons:
        check_name(daemon.name)
        for file in daemon.files:
            check_path(file)
    return daemons


def as_program(command: Command, first: Daemon) -> Daemon:
    """Converts `command` to a program. Any setting that `command` omits is taken from `first`, which is the node's
    first program."""
    return replace(
        first,
        name=command.log or "command",
        argv=tuple(command.argv),
        port=None,
        env=_bypassing_proxies({**first.env, **command.env}),
        files={},
        user=command.user or first.user,
        directory=command.directory or first.directory,
    )


def _bypassing_proxies(env: dict[str, str]) -> dict[str, str]:
    """Returns an environment in which the calls of the fault API are not sent to the node's HTTP proxy."""
    if CALLS_URL not in env or not any(name.lower() in ("http_proxy", "all_proxy") for name in env):
        return env
    host = urlsplit(env[CALLS_URL]).hostname or ""
    bypassed = {}
    for name, other in (("no_proxy", "NO_PROXY"), ("NO_PROXY", "no_proxy")):
        hosts = env.get(name) or env.get(other)
        bypassed[name] = hosts if hosts == "*" else ",".join(filter(None, (hosts, host)))
    return env | bypassed


def user_of(daemon: Daemon) -> tuple[int, int] | None:
    """Returns the user and group IDs under which a program must run, or None to use the cluster's user."""
    if daemon.user is None:
        return (NOBODY, NOBODY) if daemon.unprivileged else None
    user, _, group = daemon.user.partition(":")
    return int(user), int(group or user)


def check_on_host(system: System, cluster: str) -> None:
    """Raises `Unsupported` if a node needs an image or a static address, which the named cluster cannot provide."""
    for node in system.nodes:
        if node.container or node.address:
            needed = "an image" if node.container else "a static address"
            raise Unsupported(
                f"{node.name} has {needed}, which the {cluster} cluster does not support: use --cluster sim or docker"
            )


def hosts_file(addresses: Mapping[str, str], names: Mapping[str, Sequence[str]]) -> str:
    """Returns the contents of /etc/hosts. `names` lists the host names of each node that has aliases."""
    lines = (f"{address} {' '.join(names.get(node, [node]))}\n" for node, address in addresses.items())
    return "127.0.0.1 localhost\n" + "".join(lines)


def on_network(service: Service) -> NodeService | CommandService:
    """Returns the service unchanged. Raises `Unsupported` if the service's nodes do not communicate over the
    network."""
    if isinstance(service, LineService):
        raise Unsupported(
            "programs that communicate over standard input and output run only on the sim, process and local clusters"
        )
    return service


def check_name(name: str) -> None:
    """Raises `UsageError` unless a program's name can also be used as the name of a log file."""
    if name != PurePosixPath(name).name or name in ("", ".", "..") or not name.isprintable():
        raise UsageError(f"invalid program name {name!r}: the name must also be valid as a log file name")


def check_path(path: str) -> None:
    """Raises `UsageError` unless a path is relative and stays inside a node's data directory."""
    parts = PurePosixPath(path).parts
    if not parts or path.startswith("/") or ".." in parts or "\0" in path:
        raise UsageError(f"{path!r} is not a path below a node's data directory")


def _on_the_node_runtime(
    service: NodeService, node: str, addresses: Mapping[str, str], data: str, python: str
) -> Daemon:
    peers = ",".join(f"{name}={address}:{PORT}" for name, address in addresses.items())
    argv: Sequence[str] = (
        *(
            python,
            "-m",
            "splitbrain.harness.node",
            service.node_class,
            "--name",
            node,
            "--listen",
            f"{addresses[node]}:{PORT}",
        ),
        *("--peers", peers, "--data", data, "--options", json.dumps(dict(service.options))),
    )
    return Daemon("node", tuple(argv), PORT)


# Functions that query the status of a node and block until it responds. All of them except `accepts_connections`
# require a node that runs on splitbrain's node runtime (`harness.node`).

STATUS_TIMEOUT_S = 1.0


def ask_status(name: str, address: str, port: int) -> dict[str, Any] | None:
    """Returns a node's response to `node_status` (see `harness.node`), or None if the node is down or still
    starting."""
    question = encode("splitbrain", name, {"type": "node_status", "msg_id": 1})
    lines = Lines()
    deadline = time.monotonic() + STATUS_TIMEOUT_S
    try:
        with socket.create_connection((address, port), timeout=STATUS_TIMEOUT_S) as connection:
            connection.sendall(question)
            while (left_s := deadline - time.monotonic()) > 0:
                connection.settimeout(left_s)
                data = connection.recv(65536)
                if not data:
                    return None
                for line in lines.feed(data):
                    body = decode(line).body
                    return body if body["type"] == "node_status_ok" else None
    except (OSError, Malformed):
        pass
    return None


def wall_ns(name: str, address: str, port: int) -> int | None:
    """Returns the time that a node reports, in nanoseconds since the epoch, or None if the node does not report the
    time."""
    wall = (ask_status(name, address, port) or {}).get("wall")
    return wall if isinstance(wall, int) else None


def accepts_connections(address: str, port: int) -> bool:
    """Returns whether a TCP port accepts connections."""
    try:
        with socket.create_connection((address, port), timeout=STATUS_TIMEOUT_S):
            return True
    except OSError:
        return False


# Connections from the controller to a node's ports, as plain sockets that any client library can use.


async def dial(address: str, port: int, *, priority: int = 0) -> socket.socket:
    """Returns a connected, non-blocking socket with TCP_NODELAY. Raises `ConnectionError`, including for an unreachable
    host. Only the kernel's connect timeout applies. `priority` sets `SO_PRIORITY`."""
    made = socket.socket(socket.AF_INET, socket.SOCK_STREAM)
    made.setblocking(False)
    try:
        made.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if priority:
            made.setsockopt(socket.SOL_SOCKET, socket.SO_PRIORITY, priority)
        await asyncio.get_running_loop().sock_connect(made, (address, port))
    except ConnectionError:
        made.close()
        raise
    except OSError as problem:
        made.close()
        raise ConnectionError(f"{address}:{port}: {problem.strerror}") from problem
    except BaseException:
        made.close()
        raise
    return made
