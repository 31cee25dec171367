"""Faults that need a simulator which sees every system call: total power losses, and faults aimed at events."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Protocol, runtime_checkable

from splitbrain.harness.contracts.faults import Evidence

AIMED_FAULTS = "aimed-faults"
"""The capability that a nemesis needs in order to aim at events."""

EVENTS = {
    "before-sync": "just before {node} synced {file}",
    "during-sync": "while {node} was syncing {file}",
    "after-sync": "just after {node} synced {file}",
    "before-rename": "just before {node} renamed a file to {file}",
    "after-rename": "just after {node} renamed a file to {file}",
    "unsynced-send": "just after {node} sent a message to another node, with unsynced data in {file}",
    "unsynced-reply": "just after {node} replied to a client, with unsynced data in {file}",
}
"""The events at which a fault can be aimed, each with the words that describe an occurrence."""


@dataclass(frozen=True, slots=True)
class Aim:
    """How a fault waits for its event.

    Attributes:
        event: One of `EVENTS`.
        patience_s: The longest wait.
        selective_s: The time at the beginning of the wait during which only events at seldom-used files count.
        grace_s: The time that the other nodes have to meet the event once one node has met it.
        sync_delay_s: The time that is added to each sync during the wait, by node.
    """

    event: str
    patience_s: float
    selective_s: float
    grace_s: float
    sync_delay_s: Mapping[str, float]


@runtime_checkable
class SimulatedDisks(Protocol):
    """Disks that know which changes are durable."""

    async def lose_all_unsynced(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        """Does what `Disks.lose_power` does, but keeps none of the unsynced changes."""
        ...

    async def pause_at(self, fault: str, nodes: Sequence[str], aim: Aim) -> Mapping[str, str]:
        """Waits until one of the nodes meets an event, and returns the file at which each node met it.

        Those nodes were paused at that very moment, and stay paused. The result is empty if the wait timed out.
        """
        ...
