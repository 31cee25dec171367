"""Lets a command move to a Linux container when it finds out that it needs one.

Only a resolved plan shows what a command needs, so the code that learns of a need calls `announce`. The command line
listens, and may abandon the command to start it again elsewhere. Needs are therefore announced before a run begins.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass

CLUSTERS = ("sim", "process", "docker")
"""The clusters that need Linux. The privileges of each include those of the previous ones."""

GRANTED = "_SPLITBRAIN_GRANTED"
"""The variable that names the cluster for which the launcher's container was made."""


@dataclass(frozen=True, slots=True)
class Needs:
    """Linux with the privileges of `cluster`, these Debian packages, and these paths of the user's machine."""

    cluster: str = "sim"
    packages: frozenset[str] = frozenset()
    paths: frozenset[str] = frozenset()

    def __or__(self, other: Needs) -> Needs:
        cluster = max(self.cluster, other.cluster, key=CLUSTERS.index)
        return Needs(cluster, self.packages | other.packages, self.paths | other.paths)


class Move(BaseException):
    """Abandons a command, which starts again where its needs are met. Like an interrupt, it passes error handlers."""

    def __init__(self, needs: Needs, reason: str) -> None:
        super().__init__(reason)
        self.needs = needs
        self.reason = reason


Listener = Callable[[Needs, bool], None]

_listener: ContextVar[Listener | None] = ContextVar("listener", default=None)


def announce(needs: Needs, *, only_to_run: bool = False) -> None:
    """Tells the listener of a need. With `only_to_run`, a command that merely reads a plan does not have the need."""
    if listener := _listener.get():
        listener(needs, only_to_run)


@contextmanager
def listening(listener: Listener) -> Iterator[None]:
    token = _listener.set(listener)
    try:
        yield
    finally:
        _listener.reset(token)


def is_launched() -> bool:
    """Returns whether this process runs in the launcher's container."""
    return GRANTED in os.environ


def obstacle(cluster: str) -> str | None:
    """Returns how to start a command that cannot use one of `CLUSTERS` where it is, or None if it may try."""
    granted = Needs(os.environ.get(GRANTED, CLUSTERS[-1]))
    if granted | Needs(cluster) != granted:
        return f"this container lacks the privileges; {remedy(cluster)}"
    return None if sys.platform == "linux" else f"it needs Linux; {remedy(cluster)}"


def remedy(cluster: str) -> str:
    option = "" if cluster == "sim" else f" --cluster {cluster}"
    return f"put `splitbrain linux{option}` before the command (docs/platforms.md)"
