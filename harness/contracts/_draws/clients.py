"""What the harness knows of the faults that affect the clients' own connections, or wait for a test's message."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

CLIENTS_OF = "clients_of"
"""The field of a fault's `resolved` that names the nodes whose connections with the clients are disrupted."""


def clients_of(resolved: Mapping[str, Any]) -> list[str]:
    """Returns the nodes that may seem slow or dead to their clients during a fault, however healthy they are."""
    return str(resolved[CLIENTS_OF]).split(", ") if CLIENTS_OF in resolved else []


@dataclass(frozen=True, slots=True)
class Block:
    """The `with` block of a test whose fault waits for a message, which the block itself may have to cause.

    A nemesis with such faults has the method `block_of(fault_id)`. It sets `may_begin` if it goes on waiting while the
    block runs, and gives up at `has_ended`.
    """

    may_begin: asyncio.Event = field(default_factory=asyncio.Event)
    has_ended: asyncio.Event = field(default_factory=asyncio.Event)
