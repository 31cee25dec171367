"""The files that are uploaded to a remote machine: a zip archive, and a script that unpacks it and starts the agent."""

import shlex
from collections.abc import Sequence

from splitbrain.harness.clusters.agent import remote
from splitbrain.harness.clusters.docker.image import context_files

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
