"""Runs the programs that build and transfer images: `docker`, `podman` and `skopeo`.

These programs use the user's own credentials, mirrors and proxies. Their output goes to a pipe, so if splitbrain is
killed, their next write ends them.
"""

from __future__ import annotations

import io
import shutil
import subprocess
import tempfile
import threading
import time
from collections.abc import Mapping, Sequence
from typing import IO

from splitbrain.harness.contracts.foreign_text import printable

TRANSFER_S_MAX = 3600.0
ANSWER_S_MAX = 30.0
LINES_SHOWN = 10


class ToolError(Exception):
    """The error raised when a program is missing or fails. The message ends with the program's last lines of output."""


def run(
    argv: Sequence[str],
    *,
    stdin: IO[bytes] | None = None,
    timeout_s: float = TRANSFER_S_MAX,
    env: Mapping[str, str] | None = None,
) -> str:
    """Runs a program and returns its standard output. Raises `ToolError`."""
    output = io.BytesIO()
    copy(argv, output, stdin=stdin, timeout_s=timeout_s, env=env)
    return output.getvalue().decode("utf-8", "replace").strip()


def copy(
    argv: Sequence[str],
    output: IO[bytes],
    *,
    stdin: IO[bytes] | None = None,
    timeout_s: float = TRANSFER_S_MAX,
    env: Mapping[str, str] | None = None,
) -> None:
    """Runs a program and copies its standard output to a file. Raises `ToolError`, or OSError if writing fails."""
    if shutil.which(argv[0]) is None:
        raise ToolError(f"{argv[0]} is not installed")
    with (
        tempfile.TemporaryFile() as errors,
        subprocess.Popen(
            argv, stdin=stdin or subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=errors, env=env
        ) as program,
    ):
        assert program.stdout is not None
        deadline = time.monotonic() + timeout_s
        timer = threading.Timer(timeout_s, program.kill)
        timer.start()
        try:
            shutil.copyfileobj(program.stdout, output)
            status = program.wait()
        finally:
            timer.cancel()
            program.kill()
        if status and time.monotonic() >= deadline:
            raise ToolError(f"{argv[0]} {argv[1]} did not finish within {timeout_s:g} s")
        if status:
            errors.seek(0)
            lines = errors.read().decode("utf-8", "replace").strip().splitlines()[-LINES_SHOWN:]
            raise ToolError(printable("\n".join(lines), keep="\n") or f"{argv[0]} exited with status {status}")
