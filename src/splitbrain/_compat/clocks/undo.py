"""The undo step that removes the patch. Importing this module adds it to the steps that an undo log accepts."""

from __future__ import annotations

from splitbrain._compat.clocks import vdso
from splitbrain._compat.clocks.vdso_image import CannotPatch
from splitbrain.harness.clusters.linux.undo import ACTS, Step, _of_process, _same
from splitbrain.harness.contracts.errors import ClusterError


def true_clock(pid: int) -> Step:
    """Returns a step that removes the clock patch from a process."""
    return _of_process("true_clock", pid)


def _true_clock(step: Step) -> bool:
    if not _same(step):
        return False
    try:
        return vdso.restore(step["pid"])
    except ProcessLookupError:
        return False
    except CannotPatch as problem:
        raise ClusterError(str(problem)) from problem


ACTS["true_clock"] = _true_clock
