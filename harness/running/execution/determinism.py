"""Disables Python's hash randomization, which would make two simulated runs of the same plan differ."""

from __future__ import annotations

import os
import sys

_PINNED = "0"


def pin_hashes() -> None:
    """Restarts this process with PYTHONHASHSEED=0, unless the variable already has that value.

    The iteration order of a set of strings depends on a per-process hash seed. With a random seed, a store or plugin
    that iterates over such a set is nondeterministic. The seed can only be set before the interpreter starts. Call this
    function early, because every module imported so far is imported again.
    """
    if os.environ.get("PYTHONHASHSEED") == _PINNED or not sys.orig_argv:
        return
    for stream in filter(None, (sys.stdout, sys.stderr)):  # None: closed
        stream.flush()
    os.execve(sys.executable, [sys.executable, *sys.orig_argv[1:]], {**os.environ, "PYTHONHASHSEED": _PINNED})
