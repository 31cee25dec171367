"""Describes a simulation to the supervisor: its nodes, their network, files and command lines."""

import json
import os
import re
import shutil
import sys
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass, field, replace
from ipaddress import IPv4Network
from itertools import islice, pairwise
from pathlib import Path
from typing import Any

from splitbrain.harness.basics.errors import ClusterError, Unsupported
from splitbrain.harness.basics.files import cache
from splitbrain.harness.clusters import helper_files
from splitbrain.harness.clusters.linux import namespaces, node_output
from splitbrain.harness.clusters.linux.namespaces import TEMPORARY_DIRECTORIES, exists, named_paths
from splitbrain.harness.clusters.programs import supervisor
from splitbrain.harness.clusters.programs.supervisor import CONTROL_ADDRESS
from splitbrain.harness.contracts.system import Daemon, System, SystemNode
from splitbrain.harness.documents import run_directory
from splitbrain.harness.images import roots

# The nodes of a simulation of programs: their addresses, directories and daemons.

HARNESS = "harness"
"""The node name and program name under which the harness runs inside the simulation."""

HARNESS_ADDRESS = "10.0.0.253"

TAIL_LINES = 10

RESERVED_ADDRESSES = (HARNESS_ADDRESS, CONTROL_ADDRESS[0])
RESERVED_NAMES = (HARNESS, "clients", "logs", "run")
"""The node names that the simulation reserves for its own node and directories."""


def free_addresses(system: System, used: Iterable[str]) -> Iterator[str]:
    """Returns the addresses of a system's subnet that are neither `used` nor reserved."""
    taken = {*RESERVED_ADDRESSES, *used}
    hosts = IPv4Network(system.subnet or "10.0.0.0/16", strict=False).hosts()
    return (host for host in map(str, islice(hosts, 1 if system.subnet else 0, None)) if host not in taken)


def addresses_of(system: System) -> dict[str, str]:
    """Returns the address of each node of a system. Raises `Unsupported` if a name or an address is reserved, or if the
    subnet is too small."""
    free = free_addresses(system, [node.address for node in system.nodes if node.address])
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
        return self.logs / node_output.SDK_FOLDER

    def program(self, daemon: Daemon) -> str:
        """Returns the name by which the supervisor identifies a daemon of this node, such as `n1.etcd`."""
        return f"{self.name}.{daemon.name}"

    def log(self, daemon: Daemon) -> Path:
        return self.logs / f"{daemon.name}.log"

    def make_folders(self) -> None:
        """Creates the data and log directories. Raises OSError."""
        self.data.mkdir(parents=True, exist_ok=True)
        node_output.prepare_sdk_output(self.sdk)
        if self.described.container is None:
            helper_files.install_voidstar(self.sdk)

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
        return "\n".join(filter(None, (node_output.log_tail(self.log(daemon), TAIL_LINES) for daemon in self.daemons)))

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


# The configuration that the supervisor reads to run a simulation.

PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

EPOCH_S = 1_767_225_600
"""The wall-clock time at the start of a simulation: 2026-01-01T00:00:00Z."""

OWN_MODULES = "SPLITBRAIN_PYTHONPATH"
"""The environment variable that passes a PYTHONPATH into the simulation, for use by the programs under test."""


def environment(path: str = PATH) -> dict[str, str]:
    """Returns the environment variables for every simulated program.

    The variables are stored in a program's memory and can thus affect the run. Variables that differ between terminals
    are therefore left out.
    """
    kept = {name: os.environ[name] for name in ("LD_LIBRARY_PATH",) if name in os.environ}
    return {
        "PATH": path,
        "LANG": "C.UTF-8",
        "PYTHONDONTWRITEBYTECODE": "1",
        "PYTHONHASHSEED": "0",
        "PYTHONPATH": os.pathsep.join(_modules()),
        "TZ": "UTC",
        **kept,
    }


def own_modules() -> str:
    """Returns the PYTHONPATH for the programs under test: the downloaded modules and the user's own PYTHONPATH."""
    downloaded = [entry for entry in sys.path if Path(entry).is_relative_to(cache())]
    return os.environ.get(OWN_MODULES, os.pathsep.join(filter(None, [*downloaded, os.environ.get("PYTHONPATH")])))


def _modules() -> list[str]:
    """Returns the entries of `sys.path` that lie outside the interpreter's own directories."""
    own = tuple(dict.fromkeys((sys.prefix, sys.base_prefix)))
    entries = dict.fromkeys(os.path.abspath(entry) for entry in sys.path if entry)  # noqa: PTH100
    return [entry for entry in entries if not entry.startswith(own)]


def configuration(
    home: Path,
    nodes: Sequence[Node],
    harness: Sequence[str],
    *,
    seed: int,
    limit_s: float,
    env: Mapping[str, str],
    disks: bool,
    **settings: Any,
) -> dict[str, Any]:
    """Returns the supervisor's configuration for a simulation in the directory `home`.

    The simulation ends when the command `harness` exits. If `disks` is true, disk faults and power loss can be
    injected.
    """
    return {
        "seed": seed,
        "directory": str(home),
        "nodes": [
            *(
                {"name": node.name, "address": node.address, "stalls": True}
                | ({"disk": str(node.data)} if disks else {"watched": [str(node.data)]})
                | dict(node.settings)
                for node in nodes
            ),
            {"name": HARNESS, "address": HARNESS_ADDRESS, "harness": True},
        ],
        "control": ":".join(map(str, CONTROL_ADDRESS)),
        "programs": [
            {
                "name": HARNESS,
                "node": HARNESS,
                "argv": list(harness),
                "env": {**env, "HOME": str(home), OWN_MODULES: own_modules()},
                "directory": str(home),
                "log": str(home / "harness.log"),
            }
        ],
        "until": HARNESS,
        "epoch_s": EPOCH_S,
        "limit_ms": round(limit_s * 1000),
        **settings,
    }


# Maps the host's files to fixed paths inside simulated nodes.
#
# A path is stored in a program's memory, where it can change the order of a hash table or the time of a garbage
# collection. Nodes therefore see fixed paths, whatever the user, the installation and the simulation's directory.

VIEW_FILE = "view.json"
"""The name of the file in the simulation's directory that stores the `View`."""

TOP = "/splitbrain.d"
"""The parent of all fixed paths inside a node.

`/splitbrain` is avoided because a container may keep a checkout there.
"""

DATA, SDK, CACHE = f"{TOP}/data", f"{TOP}/sdk", f"{TOP}/cache"
FILES = f"{TOP}/files"
"""The directory inside a node that holds mounts of host directories. A host directory is mounted here if one of the
node's command lines refers to it. The mounts are numbered from 0."""

_SYSTEM = ("/bin", "/dev", "/etc", "/lib", "/lib64", "/nix", "/proc", "/run", "/sbin", "/snap", "/sys", "/usr", "/var")
"""System directories, which need no translation because their paths are the same on all machines."""

_COMPILED = (b"\x7fELF", b"PK\x03\x04")
"""The magic numbers of ELF executables and Java archives."""


@dataclass(frozen=True, slots=True)
class View:
    """A translation from host paths to node paths.

    `own` maps each node's own directories, and `paths` maps the directories that all nodes share. `mounts` lists the
    shared directories' mounts, in the supervisor's format. Without namespaces (`isolated` is false), nodes see the
    host's paths.
    """

    isolated: bool = False
    own: Mapping[str, str] = field(default_factory=dict)
    paths: Mapping[str, str] = field(default_factory=dict)
    mounts: Sequence[Mapping[str, Any]] = ()

    @classmethod
    def of(
        cls,
        own: Mapping[str, str],
        texts: Iterable[str],
        *,
        cache: Path,
        visible: Iterable[str] = (),
        given: Iterable[str] = (),
    ) -> View:
        """Creates a view that translates each host path in `texts`. The texts are arguments, variables and files.

        `cache` is the directory of downloaded programs. The paths in `visible` stay accessible, but are not translated.
        `given` has the texts whose directories a program may copy, so that they must not look like symbolic links.
        """
        texts = map(cls(True, own).inside, dict.fromkeys(texts))
        named = list(dict.fromkeys(path for text in texts for path in named_paths(text)))
        mounts: list[Mapping[str, Any]] = [{"at": TOP}, *namespaces.own_directory_mounts([*named, *map(Path, visible)])]
        paths = {}
        if any(path.is_relative_to(cache) for path in named):
            paths[str(cache)] = CACHE
            mounts.append({"at": CACHE, "from": str(cache)})
        roots = _roots([path for path in named if not path.is_relative_to(cache)])
        handed_over = {path for text in dict.fromkeys(given) for path in named_paths(text)}
        for number, (root, files) in enumerate(roots.items()):
            paths[str(root)] = at = f"{FILES}/{number}"
            if _is_self_contained(root, files):
                mounts.append({"at": at, "from": str(root)})
            elif root in handed_over:  # `cp -r` would copy a link to the directory, and not its files
                paths[str(root)] = f"{at}/{root.name}"
                mounts.append({"at": at, "link": str(root.parent)})
            else:
                mounts.append({"at": at, "link": str(root)})
        return cls(True, own, paths, mounts)

    @classmethod
    def load(cls, home: Path) -> View:
        return cls(**json.loads((home / VIEW_FILE).read_text(encoding="utf-8")))

    def save(self, home: Path) -> None:
        (home / VIEW_FILE).write_text(json.dumps(asdict(self)), encoding="utf-8")

    def inside(self, text: str) -> str:
        """Replaces the host paths in `text` with the paths that nodes see. A path with `..` stays unchanged."""
        places = {**self.own, **self.paths}
        present = sorted((path for path in places if path in text), key=len, reverse=True)
        if not present:
            return text
        starts = [re.escape(path) if path in self.own else rf"(?<![\w.]){re.escape(path)}" for path in present]
        return re.sub(rf"(?:{'|'.join(starts)})(?![\w.-]|/\.\.)", lambda match: places[match[0]], text)


def _roots(paths: Sequence[Path]) -> dict[Path, list[Path]]:
    """Maps each host directory that must be mounted to the members of `paths` that it contains.

    Paths in system directories need no mount and are left out. The directories are in the order of their first
    appearance in `paths`.
    """
    roots: dict[Path, list[Path]] = {}
    for path in paths:
        if not exists(path) or any(map(path.is_relative_to, _SYSTEM)):
            continue
        root = path if path.is_dir() else path.parent
        root = root.parent if root.name in ("bin", "sbin") else root
        if len(root.parts) > 2:  # a top-level name, such as /data, is more likely a key or a URL's path
            roots.setdefault(root, []).append(path)
    return roots


def _is_self_contained(root: Path, files: Sequence[Path]) -> bool:
    """Returns whether the programs in a directory still work if the directory is mounted at another path.

    If not, the directory is reached through a symbolic link, which reveals its real path.

    Scripts often refer to their parent directories, which a mount would hide.
    """
    starts = [_first_bytes(file) for file in files if file.resolve().is_relative_to(root.resolve())]
    has_script = any(file.suffix in (".py", ".js", ".rb", ".sh") for file in files) or b"#!" in (s[:2] for s in starts)
    return len(starts) == len(files) and not has_script and any(start in _COMPILED for start in starts)


def _first_bytes(path: Path) -> bytes:
    try:
        if not path.is_file():
            return b""
        with path.open("rb") as file:
            return file.read(4)
    except OSError:
        return b""


def is_native(program: str) -> bool:
    """Returns whether `program` is a compiled executable other than Python or a shell."""
    is_interpreter = Path(program).name.startswith(("python", "pypy")) or Path(program).name in ("sh", "bash", "env")
    return _first_bytes(Path(program)) == _COMPILED[0] and not is_interpreter


# Lays out the file systems of simulated nodes for the supervisor's configuration.

_NOT_FOR_COPYING = ("cd", "-cp", "-classpath", "--class-path")
"""The words that precede a directory in which to work or to search."""

_DIRECTORY_NOT_FOR_COPYING = re.compile(rf"(?<![\w-])(?:{'|'.join(_NOT_FOR_COPYING)})\s+\S+")


def lay_out(home: Path, nodes: Sequence[Node], path: str, *, disks: bool, folders: Iterable[Path] = ()) -> list[Node]:
    """Creates the nodes' directories in `home`, saves their `View` there, and returns the nodes with their mounts.

    `path` is the nodes' PATH variable, and `folders` are host paths that later commands may name. If `disks` is
    true, the nodes' disks are simulated. Raises `ClusterError`, or `Unsupported` if an image cannot be mounted here.
    """
    for node in nodes:
        node.make_folders()
    containers = {node.name: node.described.container for node in nodes if node.described.container}
    if not supervisor.machine_support().isolated:
        if containers:
            raise Unsupported(f"the simulator needs namespaces to run images: {run_directory.namespaces_remedy()}")
        View().save(home)
        own_files = _own_directories(home, *TEMPORARY_DIRECTORIES)
        return [replace(node, settings={**node.settings, "own": own_files}) for node in nodes]
    own = {str(host): seen for node in nodes for host, seen in ((node.data, DATA), (node.sdk, SDK))}
    texts = [
        *(text for node in nodes if node.name not in containers for text in _texts(node, path)),
        *map(str, folders),
    ]
    given = [text for node in nodes if node.name not in containers for text in _arguments(node)]
    modules = sys.path if sys.executable in texts else ()
    view = View.of(own, texts, cache=cache(), visible=filter(None, modules), given=given)
    view.save(home)
    images = roots.lay_out(home / "images", containers) if containers else {}
    return [replace(node, settings={**node.settings, **_fields(home, node, view, images, disks)}) for node in nodes]


def _texts(node: Node, path: str) -> Iterator[str]:
    for daemon in node.daemons:
        launch = host_launch(node, daemon, path)
        yield from (*launch["argv"], *launch["env"].values(), launch["directory"], *daemon.files.values())


def _arguments(node: Node) -> Iterator[str]:
    """Yields the texts in which a node's programs are told of files, other than where to work and what to search."""
    for daemon in node.daemons:
        words = [word for before, word in pairwise(("", *daemon.argv)) if before not in _NOT_FOR_COPYING]
        yield from (_DIRECTORY_NOT_FOR_COPYING.sub("", text) for text in (*words, *daemon.files.values()))
        yield from (value for name, value in daemon.env.items() if not name.endswith("PATH"))


def _own_directories(home: Path, *more: str) -> list[str]:
    """Returns the directories in which a node's changes end with the run. Its logs are in `home`."""
    return [str(home.resolve()), "/dev", "/proc", "/sys", *more]


def _fields(home: Path, node: Node, view: View, images: Mapping[str, Mapping[str, Any]], disks: bool) -> dict[str, Any]:
    # A container has only copies of the host's files, so all that it can change is its own.
    fields = images.get(node.name) or {
        "mounts": [*view.mounts, {"at": DATA, "from": str(node.data)}],
        "disk": [DATA],
        "own": _own_directories(home, DATA, SDK),
    }
    mounts = [*fields["mounts"], {"at": SDK, "from": str(node.sdk)}]
    unsimulated = {} if disks else {"disk": [], "watched": fields["disk"]}
    return {**fields, "mounts": mounts, **unsimulated}


# Builds the arguments, environment and working directory of a program on a simulated node.


def launch(node: Node, daemon: Daemon, path: str, view: View) -> dict[str, Any]:
    """Returns `argv`, `env` and `directory` for the supervisor's start command, with paths as the node sees them."""
    if node.described.container is not None:
        return {"argv": daemon.argv, "env": dict(daemon.env), "directory": daemon.directory or "/"}
    fields = host_launch(node, daemon, path)
    return {
        "argv": [view.inside(word) for word in fields["argv"]],
        "env": {name: view.inside(value) for name, value in fields["env"].items()},
        "directory": view.inside(fields["directory"]),
    }


def host_launch(node: Node, daemon: Daemon, path: str) -> dict[str, Any]:
    """Returns `argv`, `env` and `directory` for a program installed on the host, with untranslated host paths."""
    directory, program = daemon.directory or str(node.data), daemon.argv[0]
    if "/" in program:
        program = str(Path(directory, program))
    else:
        program = shutil.which(program, path=daemon.env.get("PATH", path)) or program
    env = {**_variables(program, path), "HOME": str(node.data), **daemon.env}
    return {"argv": [program, *daemon.argv[1:]], "env": env, "directory": directory}


def _variables(program: str, path: str) -> dict[str, str]:
    """Returns a program's environment. PYTHONPATH includes splitbrain only if `program` is `sys.executable`."""
    env = environment(path)
    if program != sys.executable:
        del env["PYTHONPATH"]
        if (modules := own_modules()) and not is_native(program):
            env["PYTHONPATH"] = modules
    return env


# The place of each simulated node in the network: the nodes that it reaches, and the names that it resolves.


def network_settings(system: System) -> dict[str, dict[str, Any]]:
    """Returns the fields of each node in the supervisor's configuration that describe its names and networks."""
    is_flat = all(map(_has_default_network, system.nodes))
    forwards = [{"node": node.name, **asdict(ports)} for node in system.nodes for ports in node.published]
    shared = {"forwards": forwards} if forwards else {}
    return {
        node.name: _names(system, node) | shared | ({} if is_flat else _network(system, node)) for node in system.nodes
    }


def _has_default_network(node: SystemNode) -> bool:
    return set(node.networks) == {""} and not (node.links or node.extra_hosts or node.network_of)


def _names(system: System, node: SystemNode) -> dict[str, Any]:
    names = system.network_owner(node.name).names[:1] if node.network_of else node.names
    return {} if names == (node.name,) else {"hostname": names[0], "aliases": names[1:]}


def _network(system: System, node: SystemNode) -> dict[str, Any]:
    owner = system.network_owner(node.name)
    network = {
        "namespace_of": node.network_of,
        "networks": list(owner.networks),
        "names": system.names_seen_by(node.name),
        "hosts": owner.extra_hosts,
    }
    return {"network": network}
