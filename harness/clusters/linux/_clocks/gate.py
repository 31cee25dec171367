"""The gate, a tiny program that lets the tracer adopt a process before that runs its real program.

A container's programs are started by the engine, which is not traced. The gate (`Abi.gate_code`) stops itself, and
executes the program when it is continued. Its arguments are the paths to try, an empty word, and the command line.
"""

from __future__ import annotations

import os
import signal
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from splitbrain.harness.clusters.linux import processes

PATH = "/.splitbrain/gate"
"""The gate's path in a container."""

_TIMEOUT_S = 60.0


def command_line(argv: Sequence[str], environment: Mapping[str, str], init: int) -> list[str]:
    """Returns a command line that runs `argv` behind the gate. `environment` adds to that of the process `init`."""
    words = os.fsdecode(Path(f"/proc/{init}/environ").read_bytes()).split("\0")
    inherited = {name: value for name, _, value in (word.partition("=") for word in words)}
    folders = os.get_exec_path({**inherited, **environment})
    paths = [argv[0]] if "/" in argv[0] else [f"{folder or '.'}/{argv[0]}" for folder in folders]
    return [PATH, *paths, "", *argv]


def let_through(pid: int, adopt: Callable[[Sequence[int]], object]) -> None:
    """Waits until a process has reached the gate, has it adopted, and continues it. A pid of 0 is ignored."""
    if not pid:
        return
    processes.wait_stopped([pid], _TIMEOUT_S)
    try:
        adopt([pid])
    finally:
        processes.send([pid], signal.SIGCONT)
