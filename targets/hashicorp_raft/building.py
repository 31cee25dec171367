"""Compilation of the hashicorp/raft test server with the installed Go toolchain.

One binary is cached for each combination of server sources and library version.
"""

from __future__ import annotations

import os
import pwd
import shutil
import subprocess
import tempfile
from hashlib import sha256
from pathlib import Path

from splitbrain.harness.contracts.errors import ClusterError, Unsupported

SOURCES = Path(__file__).with_name("server")

LIBRARY = "github.com/hashicorp/raft"

BUILD_S_MAX = 900


def binary(version: str | None = None) -> Path:
    """Returns the path of the compiled server. Ignores `HOME`, because that variable differs inside a simulation."""
    digest = sha256(b"".join(file.read_bytes() for file in sorted(SOURCES.iterdir()))).hexdigest()
    home = Path(pwd.getpwuid(os.getuid()).pw_dir)
    return home / ".cache" / "splitbrain" / f"hashicorp-raft-{digest[:12]}{'-' + version if version else ''}"


def build(version: str | None = None) -> None:
    """Builds the server, unless the binary is already cached.

    Raises `Unsupported` if Go is not installed, and `ClusterError` if the build fails.
    """
    made = binary(version)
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
