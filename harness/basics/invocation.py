# mypy: disallow-any-explicit
"""The state of the running command: its origin, its need for Linux, and its slow steps."""

import json
import os
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path
from typing import TypedDict

from splitbrain.harness.basics import files
from splitbrain.harness.basics.process import Cost, process_clocks

# Lets a command move to a Linux container when it finds out that it needs one.
#
# Only a resolved plan shows what a command needs, so the code that learns of a need calls `announce_need`. The command
# line listens, and may abandon the command to start it again elsewhere. Needs are therefore announced before a run
# begins.

LINUX_CLUSTERS = ("sim", "process", "docker")
"""The clusters that need Linux. The privileges of each include those of the previous ones."""

GRANTED_VARIABLE = "_SPLITBRAIN_GRANTED"
"""The variable that names the cluster for which the launcher's container was made."""


@dataclass(frozen=True, slots=True)
class Needs:
    """Linux with the privileges of `cluster`, these Debian packages, and these paths of the user's machine."""

    cluster: str = "sim"
    packages: frozenset[str] = frozenset()
    paths: frozenset[str] = frozenset()

    def __or__(self, other: Needs) -> Needs:
        cluster = max(self.cluster, other.cluster, key=LINUX_CLUSTERS.index)
        return Needs(cluster, self.packages | other.packages, self.paths | other.paths)


class Move(BaseException):
    """Abandons a command, which starts again where its needs are met. Like an interrupt, it passes error handlers."""

    def __init__(self, needs: Needs, reason: str) -> None:
        super().__init__(reason)
        self.needs = needs
        self.reason = reason


Listener = Callable[[Needs, bool], None]

_listener: ContextVar[Listener | None] = ContextVar("listener", default=None)


def announce_need(needs: Needs, *, only_to_run: bool = False) -> None:
    """Tells the listener of a need. With `only_to_run`, a command that merely reads a plan does not have the need."""
    if listener := _listener.get():
        listener(needs, only_to_run)


@contextmanager
def listening_for_needs(listener: Listener) -> Iterator[None]:
    token = _listener.set(listener)
    try:
        yield
    finally:
        _listener.reset(token)


def is_launched() -> bool:
    """Returns whether this process runs in the launcher's container."""
    return GRANTED_VARIABLE in os.environ


def cluster_obstacle(cluster: str) -> str | None:
    """Returns how to start a command that cannot use one of `LINUX_CLUSTERS` where it is, or None if it may try."""
    granted = Needs(os.environ.get(GRANTED_VARIABLE, LINUX_CLUSTERS[-1]))
    if granted | Needs(cluster) != granted:
        return f"this container lacks the privileges; {cluster_remedy(cluster)}"
    return None if sys.platform == "linux" else f"it needs Linux; {cluster_remedy(cluster)}"


def cluster_remedy(cluster: str) -> str:
    option = "" if cluster == "sim" else f" --cluster {cluster}"
    return f"put `splitbrain linux{option}` before the command (docs/install.md)"


# The slow preparation that this process is busy with, such as building an image, for its progress line.
#
# A budget never stops such a step, because later runs and commands reuse its result.


@dataclass(frozen=True, slots=True, eq=False)
class Step:
    """A step such as "building the nodes' image", and the monotonic time at which it began."""

    text: str
    began_s: float = field(default_factory=time.monotonic)


@dataclass(frozen=True, slots=True)
class FinishedStep:
    """What some steps have cost together, and the text of the last. The text is empty if there was no step."""

    cost: Cost = field(default_factory=Cost)
    last: str = ""


_open: list[Step] = []
_finished: list[FinishedStep] = []


@contextmanager
def slow_step(text: str) -> Iterator[None]:
    """Within the block, `current_step` returns this step, unless a later one is open. Works on any thread."""
    began, is_outermost = process_clocks(), not _open
    _open.append(opened := Step(text))
    try:
        yield
    finally:
        _open.remove(opened)
        if is_outermost:
            _finished.append(FinishedStep(process_clocks() - began, text))


def current_step() -> Step | None:
    return next(reversed(_open.copy()), None)


def finished_steps() -> FinishedStep:
    """Returns the steps that have ended since the previous call."""
    steps = [_finished.pop(0) for _ in range(len(_finished))]
    return FinishedStep(sum((step.cost for step in steps), Cost()), steps[-1].last if steps else "")


# The invocation of a command that makes runs. Each run stores it, so that `serve` can group the runs.
#
# Workers inherit it through the environment. The command's arguments are left out, because they may hold a password.

ORIGIN_FILE = "origin.json"

_VARIABLE = "_SPLITBRAIN_ORIGIN"


def new_invocation() -> str:
    return os.urandom(8).hex()


@contextmanager
def attributed_to(command: str, invocation: str) -> Iterator[None]:
    """Attributes the runs within the block to one invocation of a command, such as `splitbrain gate`."""
    origin: OriginDocument = {"command": command, "invocation": invocation}
    outer = os.environ.get(_VARIABLE)
    os.environ[_VARIABLE] = json.dumps(origin)
    try:
        yield
    finally:
        os.environ.pop(_VARIABLE, None)
        if outer:
            os.environ[_VARIABLE] = outer


def attributed_to_pytest() -> AbstractContextManager[None]:
    """Attributes the runs to this session of pytest. The workers of pytest-xdist belong to one session."""
    return attributed_to("pytest", os.environ.get("PYTEST_XDIST_TESTRUNUID") or _invocation_of_process())


_invocation_of_process = cache(new_invocation)


def store_origin(run: Path) -> None:
    """Writes the origin to a run's directory, if a command is making the run. Raises `RecordingError`."""
    if origin := os.environ.get(_VARIABLE):
        files.write(run / ORIGIN_FILE, origin + "\n")


class OriginDocument(TypedDict):
    """origin.json: the command that made the run."""

    command: str
    """Its name without any arguments, such as `splitbrain gate`."""
    invocation: str
    """A random ID, which all runs of one invocation share."""
