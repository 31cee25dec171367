"""Faults that only the simulator for real programs can inject, because they need to intercept system calls.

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
"""The events that can trigger a fault. Each value is a template that describes one occurrence of the event."""


@dataclass(frozen=True, slots=True)
class Aim:
    """The event that triggers a fault, and the timing of the wait for that event.

    Attributes:
        event: One of `EVENTS`.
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

    async def pause_at(self, fault: str, nodes: Sequence[str], aim: Aim) -> Mapping[str, str]:
        """Waits for the event in `aim`, and pauses each of `nodes` at the moment when the event occurs on that node.

        Returns the file involved in the event for each paused node. The result is empty if the wait timed out.
        """
        ...
