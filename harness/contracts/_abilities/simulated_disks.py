"""Faults that require intercepting system calls. Only the simulator for real programs can inject these faults.

One fault discards all unsynced data. The others are triggered by an event, such as a sync.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Protocol, runtime_checkable

from splitbrain.harness.contracts.faults import Evidence

AIMED_FAULTS = "aimed-faults"
"""The cluster capability that a nemesis needs to trigger a fault at an event, such as a sync."""

EVENTS = {
    "before-sync": "just before {node} synced {file}",
    "during-sync": "while {node} was syncing {file}",
    "after-sync": "just after {node} synced {file}",
    "before-rename": "just before {node} renamed a file to {file}",
    "after-rename": "just after {node} renamed a file to {file}",
    "unsynced-send": "just after {node} sent a message to another node, with unsynced data in {file}",
    "unsynced-reply": "just after {node} replied to a client, with unsynced data in {file}",
}
"""Maps each event that can trigger a fault to a message template for that event."""

ACROSS_PAGES, ACROSS_FILES = "sync-across-pages", "sync-across-files"

TEARING_EVENTS = {
    ACROSS_PAGES: "while {node} was syncing several pages of {file}",
    ACROSS_FILES: "while {node} was syncing {file}, with unsynced data in several files",
}
"""The cases of `during-sync` at which a power loss keeps a part of the data."""

FILLING = "filling"
"""The kind of impairment with which a disk becomes full in the middle of a write."""


@dataclass(frozen=True, slots=True)
class Aim:
    """The trigger of a fault: an event to wait for, and how long to wait.

    Attributes:
        event: One of `EVENTS` or `TEARING_EVENTS`.
        patience_s: The maximum time to wait for the event.
        selective_s: The initial part of the wait, during which events on frequently used files are ignored.
        grace_s: The extra time to wait for other nodes after the event has occurred on the first node.
        sync_delay_s: For each node, the delay that is added to every sync during the wait.
    """

    event: str
    patience_s: float
    selective_s: float
    grace_s: float
    sync_delay_s: Mapping[str, float]


@runtime_checkable
class SimulatedDisks(Protocol):
    """Simulated disks that track which changes have been synced."""

    async def lose_all_unsynced(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        """Simulates a power loss like `Disks.lose_power`, but always discards every unsynced change."""
        ...

    async def sync_all(self) -> None:
        """Makes every change on every disk durable."""
        ...

    async def pause_at(self, fault: str, nodes: Sequence[str], aim: Aim) -> Mapping[str, str]:
        """Pauses each of `nodes` at the moment when the event `aim.event` occurs on that node.

        Returns the file involved in the event for each paused node. The result is empty if the wait timed out.
        """
        ...


@dataclass(frozen=True, slots=True)
class SyncCount:
    """How often one process has synced one file.

    `ports` are those on which the process listens. A worker that a server has forked has the ports of that server.
    """

    node: str
    ports: Sequence[int]
    file: str
    count: int


@runtime_checkable
class CountsSyncs(Protocol):
    """Disks that know which process has synced which file."""

    def take_sync_counts(self) -> Sequence[SyncCount]:
        """Returns the syncs since the previous call. The first call begins the counting."""
        ...
