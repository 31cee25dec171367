"""Calls a function in the network namespace of another process."""

from __future__ import annotations

import ctypes
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import TypeVar

from splitbrain.harness.clusters.linux.namespaces import NEWNET

T = TypeVar("T")


def in_network_of(pid: int, function: Callable[[], T]) -> T:
    """Calls `function` on a new thread that has entered the network namespace of `pid`.

    The thread stays where it is if the process has exited, or if it may not enter. A sidecar is there already.
    """

    def enter_and_call() -> T:
        with suppress(OSError), Path(f"/proc/{pid}/ns/net").open("rb") as namespace:
            ctypes.CDLL(None).setns(namespace.fileno(), NEWNET)
        return function()

    with ThreadPoolExecutor(max_workers=1) as thread:
        return thread.submit(enter_and_call).result()
