"""The shell script that starts a program in a container. The script writes the program's files and then executes the
program.

All paths are resolved inside the container. A symbolic link that the service has created can therefore lead only to
files that the service could already access. A node with a user's image may have no shell, and does not use the script.
"""

from __future__ import annotations

import time
from collections.abc import Sequence
from pathlib import Path

from splitbrain.harness.clusters.linux import processes, sdk_output
from splitbrain.harness.clusters.linux._clocks import gate
from splitbrain.harness.clusters.linux.node import ServiceNode
from splitbrain.harness.clusters.linux.programs import user_of
from splitbrain.harness.contracts.errors import ClusterError
from splitbrain.harness.contracts.system import Container
from splitbrain.harness.contracts.target import NOBODY, Daemon

DATA = "/var/lib/splitbrain"
LOGS = "/var/log/splitbrain"
SDK_OUTPUT = "/.splitbrain/sdk"
"""The directory of `harness.clusters.linux.sdk_output` in a container."""

AGENT_LOGS = "/var/log/node"
"""The path inside a sidecar at which the controller's log directory for the node is mounted."""

OF_THE_AGENT = ("NET_ADMIN", "SYS_PTRACE")
"""The Linux capabilities that a sidecar container has in addition to those of its node's container."""

_SCRIPT = """
log=$1 data=$2 owner=$3 directory=$4 files=$5
exec >>"$log" 2>&1
cd "$data" || exit 1
shift 5
while [ "$files" -gt 0 ]; do
    [ -e "$1" ] || { mkdir -p "${1%/*}" && printf %s "$2" >"$1" && sync "$1" "${1%/*}"; } || exit 1
    shift 2
    files=$((files - 1))
done
[ -z "$owner" ] || chown -R "$owner" . || exit 1
cd "$directory" || exit 1
exec "$@"
"""

SHELL = ("/bin/sh", "-c", _SCRIPT, "sh")


def _as_user(user: int, group: int) -> tuple[str, ...]:
    return ("setpriv", f"--reuid={user}", f"--regid={group}", "--clear-groups")


UNPRIVILEGED = _as_user(NOBODY, NOBODY)

SETTLE_TIMEOUT_S = 10.0
POLL_S = 0.002


def command_line(daemon: Daemon) -> list[str]:
    """Returns the command line that starts a program in the container."""
    files = [word for path, text in daemon.files.items() for word in (f"{DATA}/{path}", text)]
    user = user_of(daemon)
    owner, become = (f"{user[0]}:{user[1]}", _as_user(*user)) if user else ("", ())
    places = (f"{LOGS}/{daemon.name}.log", DATA, owner, daemon.directory or DATA)
    return [*SHELL, *places, str(len(daemon.files)), *files, *become, *daemon.argv]


def environment(daemon: Daemon, start: int) -> dict[str, str]:
    """Returns the environment variables that are added to the container's environment for a program."""
    return {"HOME": DATA, **daemon.env, **sdk_output.variables(SDK_OUTPUT, daemon.name, start)}


def isolate(node: ServiceNode, addresses: Sequence[str]) -> None:
    """Removes a node's routes to some addresses. Raises `ClusterError`."""
    routes = "".join(f"route add unreachable {address}\n" for address in addresses)
    if routes and (done := node.enter(["ip", "-batch", "-"], routes.encode(), SETTLE_TIMEOUT_S)).code:
        raise ClusterError(f"cannot separate {node.name} from the nodes on other networks: {done.complaint}")


def wait_for_program(pid: int, *before: Sequence[str]) -> None:
    """Waits until a process has executed the node's program or has exited.

    `before` lists the command prefixes of any other launchers that run before the shell.
    """
    deadline = time.monotonic() + SETTLE_TIMEOUT_S
    while time.monotonic() < deadline:
        try:
            line = processes.command_line(pid)
        except ProcessLookupError:
            return
        starting = any(line[: len(words)] == list(words) for words in ([gate.PATH], SHELL, UNPRIVILEGED[:1], *before))
        if not processes.alive(pid) or (line and not starting):
            return
        time.sleep(POLL_S)


def written_paths(root: Path, logs: Path, container: Container | None) -> tuple[list[Path], list[Path]]:
    """Returns the log directories and the volumes of a node whose root directory is `root`."""
    if container is None:
        return [logs, root / LOGS.lstrip("/")], [root / DATA.lstrip("/")]
    return [logs], [root / mount.at.lstrip("/") for mount in container.mounts if not mount.read_only]
