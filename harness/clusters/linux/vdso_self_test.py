"""A self-test that checks whether clocks can be patched on this machine."""

from __future__ import annotations

import subprocess
import sys
import time
from contextlib import closing

from splitbrain.harness.clusters.linux import vdso
from splitbrain.harness.clusters.linux.vdso_image import CannotPatch, image_of, own_layout


def self_test() -> str | None:
    """Patches a child process, shifts its clock back and forth, and removes the patch. Returns a description of the
    first failure, or None."""
    program = (
        "import sys, time\n"
        "for _ in sys.stdin: print(time.time_ns(), time.clock_gettime_ns(time.CLOCK_MONOTONIC), flush=True)"
    )
    arguments = [sys.executable, "-I", "-S", "-c", program]
    with subprocess.Popen(arguments, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as child:
        try:
            return _examine(child)
        except (CannotPatch, OSError, ValueError) as problem:
            return f"the clock of a child process cannot be patched: {problem}"
        finally:
            child.kill()


def _examine(child: subprocess.Popen[bytes]) -> str | None:
    assert child.stdin and child.stdout
    stdin, stdout = child.stdin, child.stdout

    def shifted_by(wanted_ns: int, clock_id: int, field: int) -> bool:
        """Returns whether the child's clock is `wanted_ns` ahead of the parent's clock.

        The parent reads its own clock before and after the child's reading. The result therefore does not depend on the
        speed of the machine.
        """
        earliest = time.clock_gettime_ns(clock_id)
        stdin.write(b"?\n")
        read = int(stdout.readline().split()[field])
        return earliest <= read - wanted_ns <= time.clock_gettime_ns(clock_id)

    def wall_shifted_by(wanted_ns: int) -> bool:
        return shifted_by(wanted_ns, time.CLOCK_REALTIME, 0)

    if not wall_shifted_by(0):
        return "the clock of an unpatched child process differs from its parent's"
    with closing(vdso.attach(child.pid)) as clock:
        for wanted_ns in (0, 3_600 * 10**9, -86_400 * 10**9 - 1, 0):
            clock.set(wanted_ns)
            if not wall_shifted_by(wanted_ns) or clock.offset_ns() != wanted_ns:
                return f"a child process does not observe its clock offset of {wanted_ns} ns"
            if not shifted_by(0, time.CLOCK_MONOTONIC, 1):
                return "patching the wall clock moved the monotonic clock"
        clock.restore()
    restored = image_of(child.pid) == own_layout().image and wall_shifted_by(0)
    return None if restored else "the patch could not be removed"
