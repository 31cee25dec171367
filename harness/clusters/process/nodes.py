"""The nodes of a `process` cluster: their namespaces, their bridge, and the init process of each."""

from __future__ import annotations

import json
import os
import signal
import socket
import subprocess
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from ipaddress import IPv4Network
from pathlib import Path
from typing import Any

from splitbrain.harness.basics import procfs
from splitbrain.harness.basics.errors import ClusterError
from splitbrain.harness.clusters.linux import addresses, commands, namespaces, node_output, volume
from splitbrain.harness.clusters.linux.namespaces import TEMPORARY_DIRECTORIES
from splitbrain.harness.clusters.linux.node import CannotExecute, Done, TrackedNode, hosts_file, user_of
from splitbrain.harness.clusters.linux.volume import Volume
from splitbrain.harness.contracts.system import Daemon

# A node's init process, which starts the node's programs, reaps their processes and reports their exit statuses.
#
# The init is forked from the agent and creates the node's namespaces. All of the node's processes descend from the
# init, and the kernel kills them when the init exits.

REQUEST_BYTES_MAX = 1 << 20

OOM_SCORE_ADJ = 500
"""The OOM score adjustment of node processes (see proc(5)). It is positive so that the kernel prefers to kill a node's
process, not the controller, when memory runs out."""

IN_MEMORY = ("/dev/shm", "/run")
"""The directories whose files end with a power loss."""

STATUSES_MAX = 4096
_statuses: dict[int, int] = {}
"""The exit statuses of the most recently reaped children of this init process, keyed by pid."""


@dataclass(frozen=True, slots=True)
class Setting:
    """The configuration of a node's namespaces.

    `hosts` is the file to mount as /etc/hosts. `links` holds commands for `ip -batch`. If `links` is None, the node
    shares the machine's network and host name. `mounts` describes the node's own directories.
    """

    name: str
    hosts: str
    links: str | None
    mounts: Sequence[Mapping[str, Any]] = ()

    @property
    def namespaces(self) -> int:
        """Returns the flags of the namespaces to create for the node."""
        own = namespaces.NEWNS | namespaces.NEWIPC | namespaces.NEWPID
        return own if self.links is None else own | namespaces.NEWNET | namespaces.NEWUTS


def start_init(setting: Setting, requests: socket.socket) -> int:
    """Forks the init process of a new node, and returns the init's pid once the node's namespaces exist.

    The init configures the namespaces only after receiving one byte on `requests`. It waits because `setting.links` may
    name devices that the caller has not created yet. The caller must be single-threaded and must own the other end of
    `requests`. Raises OSError.
    """
    read, write = os.pipe()
    middle = os.fork()
    if middle == 0:
        _exit_after(_unshare_and_fork, setting, requests, write)
    os.close(write)
    with os.fdopen(read, "rb") as pipe:
        reply = pipe.read()
    os.waitpid(middle, 0)
    if not reply.startswith(b"pid "):
        raise OSError(0, reply.decode() or "the process ended without a message")
    return int(reply.split()[1])


def _unshare_and_fork(setting: Setting, requests: socket.socket, pipe: int) -> None:
    try:
        namespaces.unshare(setting.namespaces)
        child = os.fork()
    except OSError as problem:
        os.write(pipe, str(problem.strerror).encode())
        return
    if child:
        # Only this intermediate process has the init's pid in the agent's namespace.
        os.write(pipe, f"pid {child}".encode())
        return
    os.close(pipe)
    _serve(setting, requests)


def _serve(setting: Setting, requests: socket.socket) -> None:
    for descriptor in map(int, os.listdir("/proc/self/fd")):  # noqa: PTH208 - only names are needed
        if descriptor > 2 and descriptor != requests.fileno():
            with suppress(OSError):  # the descriptor that listdir used is already closed
                os.close(descriptor)
    requests.recv(1)
    try:
        _configure(setting)
        # The sources are opened first, because the node's own directories hide some of them.
        sources = {mount["at"]: os.open(mount["from"], os.O_PATH) for mount in setting.mounts if "from" in mount}
        _mount(setting.mounts, sources)
    except (OSError, subprocess.SubprocessError) as problem:
        requests.send(json.dumps({"error": str(problem)}).encode())
        return
    requests.send(b"{}")
    signal.signal(signal.SIGCHLD, _reap)
    while True:
        raw, descriptors, _, _ = socket.recv_fds(requests, REQUEST_BYTES_MAX, 1)
        if not raw:
            return
        request = json.loads(raw)
        answer: dict[str, Any] = {}
        if "status" in request:
            answer = {"status": _statuses.get(request["status"])}
        elif "clear_memory" in request:
            _clear_memory(setting.mounts, sources)
        else:
            answer = _spawn(request, descriptors[0])
            os.close(descriptors[0])
        requests.send(json.dumps(answer).encode())


def _configure(setting: Setting) -> None:
    Path("/proc/self/oom_score_adj").write_text(str(OOM_SCORE_ADJ), encoding="ascii")  # inherited by children
    namespaces.receive_mounts_only()
    namespaces.mount_proc()
    namespaces.mount(setting.hosts, "/etc/hosts", None, namespaces.MS_BIND)
    if setting.links is None:
        return
    namespaces.set_host_name(setting.name)
    for which, disabled in (("all", "1"), ("default", "1"), ("lo", "0")):
        # The rules match IPv4 addresses, so nodes must not reach each other over link-local IPv6.
        setting_file = Path(f"/proc/sys/net/ipv6/conf/{which}/disable_ipv6")
        if setting_file.exists():
            setting_file.write_text(disabled, encoding="ascii")
    done = subprocess.run(
        ["ip", "-batch", "-"], input=setting.links, capture_output=True, text=True, timeout=10, check=False
    )
    if done.returncode:
        raise OSError(0, f"ip: {done.stderr.strip()}")


def _mount(mounts: Sequence[Mapping[str, Any]], sources: Mapping[str, int]) -> None:
    for mount in mounts:
        at = Path(mount["at"])
        at.parent.mkdir(parents=True, exist_ok=True)
        if "link" in mount:
            at.symlink_to(mount["link"])
        elif "directory" in mount:
            at.mkdir()
            at.chmod(0o1777)  # a daemon may have changed to a user of its own
        elif "from" in mount:
            source = Path(f"/proc/self/fd/{sources[mount['at']]}")
            if source.is_dir():
                at.mkdir(exist_ok=True)
            else:
                at.touch()
            namespaces.mount(str(source), str(at), None, namespaces.MS_BIND | namespaces.MS_REC)
        else:
            namespaces.mount("tmpfs", str(at), "tmpfs", namespaces.MS_NOSUID | namespaces.MS_NODEV)


def _clear_memory(mounts: Sequence[Mapping[str, Any]], sources: Mapping[str, int]) -> None:
    for directory in (mount["at"] for mount in mounts if mount["at"] in IN_MEMORY):
        namespaces.detach(directory)
        _mount([mount for mount in mounts if Path(mount["at"]).is_relative_to(directory)], sources)


def _spawn(request: Mapping[str, Any], log: int) -> dict[str, Any]:
    # Popen raises exec errors in the parent.
    try:
        child = subprocess.Popen(
            request["argv"],
            env=request["env"],
            cwd=request["cwd"],
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            start_new_session=True,
        )
    except OSError as problem:
        return {"failure": f"{problem.filename or request['argv'][0]}: {problem.strerror}"}
    child.returncode = 0  # `_reap` waits for the child
    return {"pid": child.pid}


def _reap(number: int, frame: object) -> None:
    with suppress(ChildProcessError):
        while (ended := os.waitpid(-1, os.WNOHANG))[0]:
            code = os.waitstatus_to_exitcode(ended[1])
            _statuses[ended[0]] = code if code >= 0 else 128 - code
            if len(_statuses) > STATUSES_MAX:
                del _statuses[next(iter(_statuses))]


def _exit_after(act: Any, *arguments: Any) -> None:
    """Calls a function and then always exits, so that a forked child never returns into its parent's code."""
    try:
        act(*arguments)
    finally:
        os._exit(0)


# The agent's view of one node: an init process in separate namespaces, and the node's programs.

TAIL_LINES = 10
ANSWER_BYTES_MAX = 65536
SPAWN_TIMEOUT_S = 10.0


def _as_user(user: int, group: int) -> tuple[str, ...]:
    """Returns the command prefix that runs a program in a user namespace, where that user owns the node's files."""
    return ("unshare", "--user", f"--map-user={user}", f"--map-group={group}", "--")


@dataclass(slots=True)
class RoomNode(TrackedNode):
    """A `harness.clusters.linux.node.ServiceNode` in its own namespaces.

    `home` is the path of the data directory inside the node. The node's programs use this directory as their working
    directory and HOME. `logs` holds one file per program. `speaks` is true if the node's only program runs on
    splitbrain's node runtime (`harness.node`) and thus responds to status requests.
    """

    name: str
    address: str
    daemons: Sequence[Daemon]
    home: Path
    logs: Path
    speaks: bool
    environment: dict[str, str]
    init: int
    requests: socket.socket
    namespace: int = field(init=False)
    port: int = field(init=False)

    def __post_init__(self) -> None:
        node_output.prepare_sdk_output(self.logs / node_output.SDK_FOLDER)
        self.namespace = procfs.pid_namespace(self.init)
        self.port = next((daemon.port for daemon in self.daemons if daemon.port), 0)

    @property
    def data(self) -> Path:
        """Returns a path under /proc/PID/root through which the agent reaches the node's data directory."""
        return Path(f"/proc/{self.init}/root{self.home}")

    def pids(self) -> list[int]:
        return [pid for pid in procfs.pids_in_namespace(self.namespace) if pid != self.init]

    def status(self, pid: int) -> int | None:
        """Returns the exit status of a process that the node's init started, or None while the process runs."""
        with self._asking:
            self.requests.send(json.dumps({"status": pid}).encode())
            return answer_of(self.requests, self.name)["status"]

    def clear_memory(self) -> None:
        with self._asking:
            self.requests.send(json.dumps({"clear_memory": True}).encode())
            answer_of(self.requests, self.name)

    def log_tail(self) -> str:
        return "\n".join(filter(None, (node_output.log_tail(self._log(daemon), TAIL_LINES) for daemon in self.daemons)))

    def entering(self, argv: Sequence[str]) -> list[str]:
        return ["nsenter", f"--net=/proc/{self.init}/ns/net", "--", *argv]

    def enter(self, argv: Sequence[str], stdin: bytes = b"", timeout_s: float = 10.0) -> Done:
        return commands.run(self.entering(argv), stdin, timeout_s)

    def _spawn(self, daemon: Daemon, output: Path) -> int:
        """Starts a program, and returns its pid inside the node."""
        for path, text in daemon.files.items():
            self._write(self.data / path, text)
        if self._adopt:
            self._adopt([self.init])
        user = user_of(daemon)
        self._starts += 1
        reporting = node_output.sdk_variables(str(self.logs / node_output.SDK_FOLDER), daemon.name, self._starts)
        request = {
            "argv": [*(_as_user(*user) if user else ()), *daemon.argv],
            "env": {**self.environment, "HOME": str(self.home), **daemon.env, **reporting},
            "cwd": daemon.directory or str(self.home),
        }
        log = os.open(output, os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_CLOEXEC, 0o644)
        try:
            socket.send_fds(self.requests, [json.dumps(request).encode()], [log])
            answer = answer_of(self.requests, self.name)
        finally:
            os.close(log)
        if "failure" in answer:
            raise CannotExecute(f"{self.name}: {answer['failure']}")
        return answer["pid"]

    def _outer(self, pid: int) -> int:
        """Takes a process's pid inside the node, and returns its pid in the agent's pid namespace.

        Returns 0 if the process has already exited.
        """
        try:
            return procfs.number_of(pid, self.namespace)
        except ProcessLookupError:
            return 0

    def _write(self, file: Path, text: str) -> None:
        """Creates a file unless it already exists. Does not follow a symbolic link at that path."""
        try:
            file.parent.mkdir(parents=True, exist_ok=True)
            with file.open("x", encoding="utf-8") as made:
                made.write(text)
                made.flush()
                os.fsync(made.fileno())  # the file must survive a simulated power loss
            folder = os.open(file.parent, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
            try:
                os.fsync(folder)
            finally:
                os.close(folder)
        except FileExistsError:
            pass
        except OSError as problem:
            raise ClusterError(f"{self.name}: cannot write {file.name}: {problem.strerror}") from problem


def answer_of(requests: socket.socket, name: str) -> dict[str, int]:
    """Returns the next reply from a node's init process. Raises `ClusterError`."""
    requests.settimeout(SPAWN_TIMEOUT_S)
    try:
        raw = requests.recv(ANSWER_BYTES_MAX)
    except OSError as problem:
        raise ClusterError(f"the init process of {name} does not respond: {problem}") from problem
    if not raw:
        raise ClusterError(f"the init process of {name} has ended")
    answer: dict[str, int] = json.loads(raw)
    if "error" in answer:
        raise ClusterError(f"{name}: {answer['error']}")
    return answer


# The topology of a `process` cluster: namespaces for each node, and a bridge that connects them.
#
# The bridge is in the agent's network namespace, because in the host's namespace a Docker engine's rules may drop
# forwarded packets. The controller's packets originate at the bridge's own address, so the rules for traffic between
# nodes never match them.

BRIDGE = "nodes"
NETWORK = addresses.ENCLOSED
"""The subnet of the nodes. Every run can use the same subnet, because it is invisible outside the run's own
namespaces."""

PREFIX = NETWORK.prefixlen


@dataclass(frozen=True, slots=True)
class Plan:
    """The description of the nodes to create. `directory` is the run's scratch directory, and the nodes' programs
    inherit `environment`. `names` and `start_timeouts` hold the nodes' host names and start timeouts. `mounts`
    describes each node's own directories."""

    nodes: Mapping[str, list[Daemon]]
    directory: Path
    environment: Mapping[str, str]
    speaks: bool
    names: Mapping[str, Sequence[str]] = field(default_factory=dict)
    start_timeouts: Mapping[str, float | None] = field(default_factory=dict)
    mounts: Sequence[Mapping[str, Any]] = ()


def by_name(nodes: list[str], network: IPv4Network = NETWORK) -> dict[str, str]:
    return {node: addresses.node_address(network, index) for index, node in enumerate(nodes)}


def home_of(directory: Path, node: str) -> Path:
    return directory / node / "data"


def logs_of(directory: Path, node: str) -> Path:
    """Returns a node's log directory, which holds one file per program."""
    return directory / node / "logs"


def build_nodes(plan: Plan) -> dict[str, RoomNode]:
    """Creates the nodes and the bridge, without starting any programs. Raises `ClusterError`.

    The caller must be single-threaded and must run in its own namespaces. Everything that this function creates
    disappears with those namespaces.
    """
    found = by_name(list(plan.nodes))
    hosts = plan.directory / "hosts"
    made: dict[str, RoomNode] = {}
    try:
        hosts.write_text(hosts_file(found, plan.names), encoding="ascii")
        namespaces.mount(str(hosts), "/etc/hosts", None, namespaces.MS_BIND)  # for client programs
        for node, daemons in plan.nodes.items():
            home_of(plan.directory, node).mkdir(parents=True, exist_ok=True)
            logs_of(plan.directory, node).mkdir(parents=True, exist_ok=True)
            ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
            mounts = [_on_disk(mount, plan.directory / node) for mount in plan.mounts]
            setting = Setting(plan.names.get(node, [node])[0], str(hosts), _inside(found[node]), mounts)
            pid = start_init(setting, theirs)
            theirs.close()
            made[node] = RoomNode(
                name=node,
                address=found[node],
                daemons=daemons,
                home=home_of(plan.directory, node),
                logs=logs_of(plan.directory, node),
                speaks=plan.speaks,
                environment=dict(plan.environment),
                init=pid,
                requests=ours,
                start_timeout_s=plan.start_timeouts.get(node),
            )
        _ip(_bridge() + "".join(_joined(index, node.init) for index, node in enumerate(made.values())))
        for room in made.values():
            room.requests.send(b"!")
        for room in made.values():
            answer_of(room.requests, room.name)
    except OSError as problem:
        raise ClusterError(f"cannot create the nodes' namespaces: {problem.strerror}") from problem
    return made


def give_volume(node: RoomNode, images: Path) -> Volume:
    """Mounts a dedicated file system on a node's data directory. Call this before the node's programs start.

    If this process runs as root, the file system is stored in an image file under `images`. Otherwise the file system
    is a tmpfs. Raises `ClusterError`.
    """
    image = images / f"{node.name}.ext4" if volume.problem() is None else None
    made = Volume(node.name, node.data, str(node.home), node.init, image)
    made.make()
    return made


def _on_disk(mount: Mapping[str, Any], folder: Path) -> Mapping[str, Any]:
    """Moves a temporary directory from memory to a node's `folder`. Returns any other mount unchanged."""
    if mount["at"] not in TEMPORARY_DIRECTORIES:
        return mount
    source = folder / mount["at"].lstrip("/")
    source.mkdir(parents=True)
    source.chmod(0o1777)
    return {**mount, "from": str(source)}


def _bridge() -> str:
    return (
        "link set lo up\n"
        f"link add {BRIDGE} type bridge stp_state 0 forward_delay 0 mcast_snooping 0\n"
        f"addr add {NETWORK[1]}/{PREFIX} dev {BRIDGE}\n"
        f"link set {BRIDGE} up\n"
    )


def _joined(index: int, pid: int) -> str:
    return (
        f"link add node{index} type veth peer name eth0 netns {pid}\nlink set node{index} master {BRIDGE}\n"
        f"link set node{index} up\n"
    )


def _inside(address: str) -> str:
    return f"link set lo up\naddr add {address}/{PREFIX} dev eth0\nlink set eth0 up\n"


def _ip(commands: str) -> None:
    try:
        done = subprocess.run(
            ["ip", "-batch", "-"], input=commands, capture_output=True, text=True, timeout=30, check=False
        )
    except FileNotFoundError as absent:
        raise ClusterError("ip is not installed (on Debian: apt-get install iproute2)") from absent
    except subprocess.TimeoutExpired as slow:
        raise ClusterError("ip did not create the nodes' network within 30 s") from slow
    if done.returncode:
        raise ClusterError(f"cannot create the nodes' network: ip: {done.stderr.strip()}")
