"""The parts of a profile that describe a system: its services, and the kinds of request between them."""

from __future__ import annotations

from typing import Annotated

from pydantic import BaseModel, ConfigDict, Field

from splitbrain.harness.contracts.system import ALL_FAULTS, System

_Name = Annotated[str, Field(max_length=200)]


class Service(BaseModel):
    """The nodes of one role. No fault affects them if `is_spared`, and the clients call them if `is_entry`."""

    model_config = ConfigDict(frozen=True)

    role: _Name
    nodes: int = Field(ge=1)
    is_spared: bool = False
    is_entry: bool = False


def services_of(system: System, *, has_clients: bool) -> list[Service]:
    """Returns a service for each role of a system."""
    serving = set(system.serving) if has_clients else set()
    return [
        Service(
            role=role,
            nodes=len(names),
            is_spared=all(system.node(name).is_spared(ALL_FAULTS) for name in names),
            is_entry=not serving.isdisjoint(names),
        )
        for role, names in system.roles.items()
    ]
