"""The settings of the launcher's container: its privileges, and the directories and variables that it shares."""

import csv
import io
import os
import re
import sys
import tomllib
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path
from typing import TYPE_CHECKING, Any

from splitbrain.harness.basics.errors import PlanError, UsageError
from splitbrain.harness.basics.text import no_such
from splitbrain.harness.clusters.docker import engine
from splitbrain.harness.clusters.docker.engine import LABEL
from splitbrain.harness.documents.run_directory import DOCKER_FLAGS
from splitbrain.harness.launcher import messages
from splitbrain.harness.secrets import references

if TYPE_CHECKING:
    from docker import APIClient


# The user's project: its directory, and the table `[tool.splitbrain.linux]` of its pyproject.toml.

_FILE = "pyproject.toml"
_TABLE = "tool.splitbrain.linux"
_LISTS = ("requirements", "packages", "mounts")


@dataclass(frozen=True, slots=True)
class Project:
    """`root` is mounted in the container. The paths in `requirements` and `mounts` are relative to `folder`."""

    root: Path
    folder: Path
    image: str | None = None
    requirements: tuple[str, ...] = ()
    packages: tuple[str, ...] = ()
    mounts: tuple[str, ...] = ()

    @classmethod
    def around(cls, directory: Path) -> Project:
        """Returns the project that contains a directory, with the nearest settings. Raises `PlanError`."""
        # A repository of dotfiles must not make a project of the whole home directory.
        places = [directory, *(place for place in directory.parents if not Path.home().is_relative_to(place))]
        marked = (place for marker in (".git", _FILE) for place in places if (place / marker).exists())
        root = next(marked, directory)
        for place in places[: places.index(root) + 1]:
            if settings := _settings(place / _FILE):
                return cls(root, place, **settings)
        return cls(root, root)


def _settings(file: Path) -> dict[str, Any]:
    try:
        text = file.read_text(encoding="utf-8-sig")
        table: Any = tomllib.loads(text)
    except FileNotFoundError:
        return {}
    except (OSError, ValueError) as problem:
        raise PlanError(str(problem), file=str(file)) from None
    for key in _TABLE.split("."):
        table = table.get(key, {})
        if not isinstance(table, dict):
            raise PlanError(f"{_TABLE} must be a table", file=str(file), line=_line(text, key))
    for name, value in table.items():
        if mistake := _mistake(name, value):
            raise PlanError(f"{_TABLE}: {mistake}", file=str(file), line=_line(text, name))
    return {name: tuple(value) if name in _LISTS else value for name, value in table.items()}


def _mistake(name: str, value: object) -> str | None:
    if name == "image":
        return None if _is_text(value) else f"image must be the name of an image, not {value!r}"
    if name not in _LISTS:
        return no_such("setting", name, ("image", *_LISTS))
    if not isinstance(value, list) or not all(map(_is_text, value)):
        return f"{name} must be a list of strings, not {value!r}"
    return None


def _is_text(value: object) -> bool:
    return isinstance(value, str) and value.isprintable() and bool(value)


def _line(text: str, key: str) -> int | None:
    """Returns the line that sets a key of the table. tomllib reports no positions."""
    found = re.compile(rf"^[ \t]*{re.escape(key)}\s*=", re.MULTILINE).search(text, max(0, text.find(_TABLE)))
    return text.count("\n", 0, found.start()) + 1 if found else None


# The directories and variables that the container shares with the host. A directory has the same path in both.

# ruff: noqa: PTH110, PTH111 - `Path` raises for words that are no paths, and for unknown users


_SYSTEM = ("/bin", "/dev", "/etc", "/lib", "/lib64", "/proc", "/run", "/sbin", "/sys", "/usr")
_OWN = (*_SYSTEM, "/opt/splitbrain", "/var/cache", "/var/lib", "/var/run")
"""The container's own directories, which no mount may hide."""

_OF_THE_HOST = (
    *("PATH", "PWD", "OLDPWD", "SHELL", "SHLVL", "_", "TMPDIR", "TMP", "TEMP", "HOSTNAME", "LANG", "LC_*", "TERMINFO*"),
    *("XDG_*", "LD_*", "DYLD_*", "__*", "SSH_AUTH_SOCK", "BASH_ENV", "SPLITBRAIN_SIM_DIR", "SPLITBRAIN_SIM_CACHE"),
    *("DOCKER_HOST", "DOCKER_CONTEXT", "DOCKER_CONFIG", "DOCKER_CERT_PATH", "DOCKER_TLS*"),
    *("PYTHONHOME", "PYTHONPATH", "PYTHONPYCACHEPREFIX", "VIRTUAL_ENV", "CONDA_*", "MAMBA_*", "PIP_FIND_LINKS"),
    *("JAVA_HOME", "GOROOT", "GOPATH", "GOCACHE", "GOMODCACHE", "CARGO_HOME", "RUSTUP_HOME", "DOTNET_ROOT"),
    *("SSL_CERT_*", "*_CA_BUNDLE", "PIP_CERT", "NODE_EXTRA_CA_CERTS", "GIT_SSL_CAINFO"),
)
"""The variables that describe the host, and would be wrong in the container."""

_OUTPUT_FILES = ("GITHUB_OUTPUT", "GITHUB_STEP_SUMMARY")


def state_directory() -> Path:
    """Creates and returns the directory with the secrets of runs, which commands on both sides read."""
    directory = references.store_directory().parent
    directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    return directory


def mounts(project: Project, arguments: Sequence[str], needed: Iterable[str]) -> list[Path]:
    """Returns the paths to mount: the project's, the directories that `arguments` name, and those `needed` that exist.

    Raises `UsageError`.
    """
    chosen = [project.root, state_directory(), *(_absolute(path, project.folder) for path in project.mounts)]
    for path in chosen:
        if not os.path.exists(path):
            raise UsageError(f"cannot mount {path}: it does not exist")
        if _hides_the_system(path):
            raise UsageError(f"cannot mount {path}: it would hide the container's own files; use a project's directory")
    found = [*map(_nearest_directory, _named(arguments)), *map(Path, filter(os.path.exists, needed))]
    paths = {*chosen, *filter(_is_the_users, found)}
    # Below a mount, a symbolic link is followed in the container, so its destination must be there too.
    paths |= {real for path in paths if _is_the_users(real := path.resolve())}
    return sorted(path for path in paths if paths.isdisjoint(path.parents))


def outputs(arguments: Sequence[str]) -> list[Path]:
    """Returns the topmost files and directories that a command would create, if it wrote to the paths that it names."""
    steps = (step for path in _named(arguments) for step in (path, *path.parents))
    return [step for step in steps if os.path.exists(step.parent) and not os.path.lexists(step)]


def variables(mounted: Sequence[Path]) -> dict[str, str]:
    """Returns the command's variables. A compose file or a test may read any, so only the host's own are left out."""
    kept = {
        name: value for name, value in os.environ.items() if not any(fnmatchcase(name, one) for one in _OF_THE_HOST)
    }
    kept |= {"HOME": str(Path.home()), "XDG_STATE_HOME": str(state_directory().parent)}
    if modules := _module_directories(mounted):
        kept["PYTHONPATH"] = os.pathsep.join(modules)
    return kept


def is_mounted(path: str | Path, mounted: Iterable[str | Path]) -> bool:
    return any(map(Path(path).is_relative_to, mounted))


def _module_directories(mounted: Sequence[Path]) -> list[str]:
    """Returns the user's entries of `sys.path`, which come from PYTHONPATH and from editable installations."""
    entries = map(os.path.abspath, sys.path if sys.flags.safe_path else sys.path[1:])
    return [
        entry
        for entry in entries
        if is_mounted(entry, mounted)
        and not is_mounted(entry, (sys.prefix, sys.base_prefix))
        and not entry.endswith("site-packages")  # compiled for the host
        and not os.path.exists(Path(entry, "splitbrain", "__init__.py"))
    ]


def _named(arguments: Sequence[str]) -> list[Path]:
    """Reads every word as a path. A path may also be part of a word, as in --runs=DIRECTORY and FILE::TEST."""
    words = [*arguments, *(os.environ.get(name, "") for name in _OUTPUT_FILES)]
    return [_absolute(part, Path.cwd()) for word in words for part in re.split(r"[=:]", word)]


def _absolute(path: str, folder: Path) -> Path:
    return Path("/" + os.path.normpath(folder / os.path.expanduser(path)).lstrip("/"))


def _nearest_directory(path: Path) -> Path:
    return next(filter(os.path.isdir, (path, *path.parents)))


def _hides_the_system(path: Path) -> bool:
    return any(Path(own).is_relative_to(path) for own in _OWN)


def _is_the_users(path: Path) -> bool:
    return not _hides_the_system(path) and not is_mounted(path, _OWN)


# The options of `docker run` that each cluster needs. docs/install.md explains them to users.

LABEL_VALUE = "linux"
"""The value of splitbrain's label on the launcher's containers, images and volumes."""

FOR_NAMESPACES = "--cap-add=SYS_ADMIN"

_CGROUPS = "/sys/fs/cgroup"


def cluster_options(cluster: str, client: APIClient, info: Mapping[str, Any]) -> list[str]:
    """Returns the options for a container that runs a cluster, and creates the volumes that outlast it."""
    found = [
        *DOCKER_FLAGS.split(),
        "--security-opt=label=disable",  # SELinux would deny access to the project
        f"--volume={_volume(client, 'cache')['Name']}:{messages.CACHES}",
        # Nodes' disks need a real file system. These volumes are removed with the container.
        "--volume=/var/tmp",
        "--volume=/var/lib/splitbrain",
    ]
    if cluster != "sim":
        found += _for_real_nodes(info)
    if cluster == "docker":
        found += _for_containers(client, info)
    return found


def bind_option(source: str | Path, target: str | Path) -> str:
    """Returns the option for a bind mount. Unlike `--volume`, it allows any path, and never creates the source."""
    fields = io.StringIO()
    csv.writer(fields).writerow(["type=bind", f"source={source}", f"target={target}"])
    return "--mount=" + fields.getvalue().removesuffix("\r\n")


def _for_real_nodes(info: Mapping[str, Any]) -> list[str]:
    found = [FOR_NAMESPACES, "--cap-add=NET_ADMIN", "--cap-add=SYS_PTRACE"]
    if engine.is_rootless(info):  # it has neither control groups nor devices to give
        return found
    return [
        *found,
        "--cgroupns=host",
        f"--volume={_CGROUPS}:{_CGROUPS}",
        f"--device-cgroup-rule=b {messages.LOOP_MAJOR}:* rmw",
        "--device-cgroup-rule=c {}:{} rmw".format(*messages.LOOP_CONTROL),
    ]


def _for_containers(client: APIClient, info: Mapping[str, Any]) -> list[str]:
    socket = (
        messages.ENGINE_SOCKET if engine.has_own_machine(info) else engine.endpoint().removeprefix(engine.UNIX_SCHEME)
    )
    # Nodes mount parts of the controller's scratch directory, so it must have the same path for the engine.
    runs = _volume(client, "runs")
    # A rootless engine does not own its PID namespace, so it can only bind /proc. Old versions try to mount a new one.
    processes = [bind_option("/proc", "/proc")] if engine.is_rootless(info) else []
    return [
        "--pid=host",
        *processes,
        "--network=host",
        bind_option(socket, messages.ENGINE_SOCKET),
        f"--volume={runs['Name']}:{runs['Mountpoint']}",
        f"--env=_SPLITBRAIN_LEDGER={runs['Mountpoint']}",
    ]


def _volume(client: APIClient, name: str) -> Mapping[str, str]:
    return client.create_volume(f"splitbrain-linux-{name}", labels={LABEL: LABEL_VALUE})
