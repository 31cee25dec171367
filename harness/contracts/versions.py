"""The next version of a target, and the interfaces through which nodes change between two versions."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Protocol, runtime_checkable

if TYPE_CHECKING:
    from splitbrain.harness.contracts.service import CommandService, Daemon
    from splitbrain.harness.contracts.target import Target

RERUN = "after_running"
"""The field of a fault's `resolved` that lists the one-shot nodes that the fault runs again, until they succeed."""


@dataclass(frozen=True, slots=True)
class Successor:
    """The next version of a target.

    `labels` maps each node that changes to the names of its old and its new version. `service()` downloads what the
    new version needs, and returns its service. `variables` are what a simulated harness needs to call `service`.
    """

    target: Target
    labels: Mapping[str, tuple[str, str]]
    service: Callable[[], CommandService]
    variables: Mapping[str, str] = field(default_factory=dict)


@runtime_checkable
class HasUpgrade(Protocol):
    """A target whose description includes its next version."""

    def upgraded(self) -> Target | None:
        """Returns the target with the same nodes at the next version, or None if there is no such version."""
        ...


@runtime_checkable
class Upgrades(Protocol):
    """A nemesis that moves nodes between two versions. The cluster that it receives is a `SwitchesVersions`.

    The next version is the target with the option `version` and with `packages`, if those are set, and otherwise the
    one that the target describes.
    """

    version: str | None
    packages: Sequence[Mapping[str, Any]]

    def meet_successor(self, successor: Successor) -> None:
        """Receives the next version once, before the run starts."""
        ...


@runtime_checkable
class SwitchesVersions(Protocol):
    """A cluster whose nodes can run either of two versions."""

    async def switch(self, node: str, *, is_new: bool) -> None:
        """Selects the version with which a stopped node starts. The node keeps its address and its data."""
        ...


@runtime_checkable
class ReplacesPrograms(Protocol):
    """The `Processes` of a cluster with the capability `signal`."""

    async def replace(self, node: str, daemons: Sequence[Daemon]) -> Sequence[Daemon]:
        """Sets the programs with which a stopped node starts, and returns the previous programs."""
        ...
