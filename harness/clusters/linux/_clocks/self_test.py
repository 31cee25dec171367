"""A self-test that checks whether the clocks of processes can be changed on this machine."""

from __future__ import annotations

import subprocess
import sys
import time
from contextlib import closing

from splitbrain.harness.clusters.linux._clocks import vdso
from splitbrain.harness.clusters.linux._clocks.handle import TracerHandle
from splitbrain.harness.contracts.errors import ClusterError

_PROGRAM = "import sys, time\nfor _ in sys.stdin: print(time.time_ns(), flush=True)"


def self_test() -> str | None:
    """Shifts the clock of a child process back and forth. Returns a description of the first failure, or None."""
    try:
        vdso.own_patch()
        with (
            subprocess.Popen(
                [sys.executable, "-I", "-S", "-c", _PROGRAM], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0
            ) as child,
            closing(TracerHandle()) as tracer,
        ):
            return _examine(child, tracer)
    except vdso.CannotPatch as problem:
        return str(problem)
    except (ClusterError, OSError, ValueError) as problem:
        return f"the clock of a child process cannot be changed: {problem}"


def _examine(child: subprocess.Popen[bytes], tracer: TracerHandle) -> str | None:
    assert child.stdin and child.stdout
    tracer.adopt([child.pid])
    for offset_ns in (3_600 * 10**9, -86_400 * 10**9 - 1, 0):
        if refusal := tracer.set(offset_ns):
            return refusal
        earliest = time.time_ns()
        child.stdin.write(b"?\n")
        if not earliest <= int(child.stdout.readline()) - offset_ns <= time.time_ns():
            return f"a child process does not observe its clock offset of {offset_ns} ns"
    return next(iter(tracer.flaws()), None)
