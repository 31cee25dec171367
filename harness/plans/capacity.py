"""The setting `capacity` of plans, target files and compose files: the requests that a node answers in a second.

    capacity: {db: 50, web1: 200}

The setting of a plan replaces that of its target.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Annotated

from pydantic import BeforeValidator

from splitbrain.harness.basics.errors import PlanError
from splitbrain.harness.basics.text import did_you_mean, name_list
from splitbrain.harness.basics.yaml_files import Document
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.system import System

FIELD = "capacity"

ALL = "all"
"""The name that stands for every node without a capacity of its own or of its role."""

_RATE_MIN, _RATE_MAX = 0.1, 1_000_000


def _rate(raw: object) -> object:
    if isinstance(raw, bool) or not isinstance(raw, int | float) or not _RATE_MIN <= raw <= _RATE_MAX:
        raise ValueError(f"expected a number of requests a second from {_RATE_MIN} to {_RATE_MAX:,}, read {raw!r:.80}")
    return raw


def _mapping(raw: object) -> object:
    if not isinstance(raw, Mapping):
        example = f"such as {{db: 50}} or {{{ALL}: 50}}"
        raise ValueError(f"expected the requests a second of roles or nodes, {example}, read {raw!r:.80}")
    return raw


Capacity = Annotated[dict[str, Annotated[float, BeforeValidator(_rate)]], BeforeValidator(_mapping)]


@dataclass(frozen=True, slots=True)
class Origin:
    """Where a capacity was written. It can be checked only later, once the nodes and the cluster are known."""

    document: Document | None = field(default=None, compare=False)

    @classmethod
    def within(cls, document: Document | None) -> Origin:
        if document is None or (FIELD,) not in document.lines:
            return cls()
        lines = {location: line for location, line in document.lines.items() if location[:1] == (FIELD,)}
        return cls(Document(document.file, None, lines))

    def error(self, message: str, *location: str) -> PlanError:
        text = f"{FIELD}: {message}"
        error = self.document.error(text, (FIELD, *location)) if self.document else PlanError(text)
        error.fields = (FIELD,)
        return error


origins_in_targets: dict[str, Origin] = {}
"""The origin in the file that was last read for each target's name. A plan holds only the values of such a file."""


def applied(capacity: Mapping[str, float] | None, system: System) -> System:
    """Returns the system with the given capacities in place of its own. None keeps its own."""
    if capacity is None:
        return system
    nodes = [
        replace(node, capacity=capacity.get(node.name) or capacity.get(node.role) or capacity.get(ALL))
        for node in system.nodes
    ]
    return replace(system, nodes=tuple(nodes))


def of_nodes(system: System) -> dict[str, float]:
    """Returns the capacity of each node that has one."""
    return {node.name: node.capacity for node in system.nodes if node.capacity and not node.one_shot}


def check_names(capacity: Mapping[str, float], system: System, origin: Origin) -> None:
    """Raises `PlanError` for a name that is neither a role nor a node."""
    known = list(dict.fromkeys([*filter(None, system.roles), *system.names, ALL]))
    for name in capacity:
        if name not in known:
            hint = f"{did_you_mean(name, known)}expected one of {name_list(known)}"
            raise origin.error(f"there is no role or node {name!r}: {hint}", name)


def check_cluster(system: System, cluster: type[Cluster], cluster_name: str, origin: Origin) -> None:
    """Raises `PlanError` if a node has a capacity that the cluster cannot provide."""
    if of_nodes(system) and not cluster.is_simulated:
        raise origin.error(
            f"cluster {cluster_name} cannot provide a capacity: use `sim`, or set `capacity: {{}}` in the plan"
        )
