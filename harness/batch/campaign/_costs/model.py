"""The costs of the parts of a run.

A cost is in *nominal CPU seconds*: counted work at a fixed price. It approximates the CPU time on a current server, but
is the same on every machine, so plans may depend on it. `timing` corrects a cost that the counts miss by far.
"""

from __future__ import annotations

from typing import Annotated

from pydantic import BaseModel, ConfigDict, Field

_Cost = Annotated[float, Field(ge=0, le=1e6)]


class Costs(BaseModel):
    """The costs of one target.

    Attributes:
        nodes: The number of nodes with which the costs were measured.
        fixed: Starting the nodes, and the final reads and checks.
        idle: One virtual second without load.
        commands: One virtual second of the test commands, in addition to `idle`.
        operation: One operation of a client.
        restart: Restarting one node.
    """

    model_config = ConfigDict(frozen=True)

    nodes: int = Field(ge=1)
    fixed: _Cost
    idle: _Cost
    commands: _Cost = 0
    operation: _Cost = 0
    restart: _Cost = 0

    def with_nodes(self, nodes: int) -> Costs:
        """Returns the costs of a cluster of another size. Each node is assumed to do the same work."""
        factor = nodes / self.nodes
        scaled = {"fixed": self.fixed * factor, "idle": self.idle * factor, "operation": self.operation * factor}
        return self.model_copy(update={"nodes": nodes, **scaled})

    def loaded(self, rate: float | None) -> float:
        """Returns the cost of one virtual second at `rate` operations a second. None stands for the test commands."""
        return self.idle + (self.commands if rate is None else rate * self.operation)

    def line(self) -> str:
        """Returns a sentence for the campaign's output."""
        load = f"{60 * self.commands:.2g} for a minute of test commands" if self.commands else ""
        operations = f"{1000 * self.operation:.2g} for 1,000 operations" if self.operation else ""
        parts = [f"{self.fixed:.2g} for a run's start and end", load, operations]
        parts.append(f"{60 * self.idle:.2g} for an idle minute")
        return f"estimated CPU seconds: {', '.join(filter(None, parts))}"


USUAL = Costs(nodes=3, fixed=2, idle=0.03, commands=0.1, operation=0.003, restart=0.2)
"""The costs that are assumed for a target that has not been measured: those of a small replicated server."""
