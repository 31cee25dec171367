"""The bundled target `hashicorp-raft`: its options, claims and error codes, and the build of its server."""

import os
import pwd
import shutil
import subprocess
import tempfile
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from hashlib import sha256
from pathlib import Path

from splitbrain.harness.basics.errors import ClusterError, Unsupported
from splitbrain.harness.basics.options import integer
from splitbrain.harness.contracts.system import CommandService, Daemon
from splitbrain.targets.database import Database, release
from splitbrain.targets.protocols import line_protocol

FAULTS = ("partition", "kill", "pause", "clock", "packet", "power", "membership")
"""Power losses are included, because the library syncs log entries before acknowledging them."""

DEFINITE = frozenset(("not-leader", "no-leader", "busy"))
"""The server's error codes for requests that were not appended to the log."""


def hashicorp_raft(*, snapshot_count: int = 1000, version: str | None = None) -> Database:
    """hashicorp/raft: a Go library for Raft, wrapped in a key-value server that is built with Go on first use.

    Args:
        snapshot_count: number of log entries between snapshots.
        version: the release of the library to build with, 1.4.0 or later; by default 1.7.3.
    """
    entries = integer("hashicorp-raft", "snapshot_count", snapshot_count, min=2, max=10_000_000)
    version = None if version is None else release("hashicorp-raft", version)
    program = str(server_binary(version))

    def daemons(node: str, addresses: Mapping[str, str], data: str) -> Sequence[Daemon]:
        members = [f"{name}={address}" for name, address in addresses.items()]
        return [Daemon("raft", (program, node, data, str(entries), *members), line_protocol.PORT)]

    service = CommandService(daemons, packages=(), programs=(), files=(program,))
    library = line_protocol.raft_library("hashicorp-raft", service, faults=FAULTS, definite=DEFINITE)
    variants = ({"snapshot_count": 20}, {"snapshot_count": 100})
    return replace(library, standalone=True, variants=variants, build=partial(build_server, version))


# Compilation of the hashicorp/raft test server with the installed Go toolchain.
#
# One binary is cached for each combination of server sources and library version.

SOURCES = Path(__file__).with_name("server")

LIBRARY = "github.com/hashicorp/raft"

BUILD_S_MAX = 900


def server_binary(version: str | None = None) -> Path:
    """Returns the path of the compiled server. Ignores `HOME`, because that variable differs inside a simulation."""
    digest = sha256(b"".join(file.read_bytes() for file in sorted(SOURCES.iterdir()))).hexdigest()
    home = Path(pwd.getpwuid(os.getuid()).pw_dir)
    return home / ".cache" / "splitbrain" / f"hashicorp-raft-{digest[:12]}{'-' + version if version else ''}"


def build_server(version: str | None = None) -> None:
    """Builds the server, unless the binary is already cached.

    Raises `Unsupported` if Go is not installed, and `ClusterError` if the build fails.
    """
    made = server_binary(version)
    if made.exists():
        return
    if shutil.which("go") is None:
        raise Unsupported("hashicorp-raft needs Go 1.27 or later on this machine to build its server")
    try:
        made.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=made.parent) as place:
            for file in filter(Path.is_file, SOURCES.iterdir()):
                shutil.copyfile(file, Path(place, file.name))
            if version:
                _go(place, "mod", "edit", f"-replace={LIBRARY}={LIBRARY}@v{version}")
            _go(
                place,
                "build",
                "-mod=mod" if version else "-mod=readonly",
                "-trimpath",
                "-buildvcs=false",
                "-o",
                "server",
                ".",
            )
            Path(place, "server").replace(made)
    except subprocess.CalledProcessError as problem:
        raise ClusterError(f"cannot build the server of hashicorp-raft: {problem.stderr.strip()[-500:]}") from problem
    except (OSError, subprocess.TimeoutExpired) as problem:
        raise ClusterError(f"cannot build the server of hashicorp-raft: {problem}") from problem


def _go(folder: str, *words: str) -> None:
    env = {**os.environ, "CGO_ENABLED": "0"}  # link statically, since a container may lack the libraries
    subprocess.run(["go", *words], cwd=folder, env=env, check=True, capture_output=True, text=True, timeout=BUILD_S_MAX)
