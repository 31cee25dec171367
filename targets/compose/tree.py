"""The values of a compose file as a tree in which each value knows its file and line, also after files are merged."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from splitbrain.harness.contracts.errors import PlanError
from splitbrain.harness.running.planning._reading.documents import DEPTH_MAX, Document, Location

RESET, OVERRIDE = "!reset", "!override"
"""The YAML tags with which a value removes or replaces an earlier value, instead of being merged with it."""

VALUES_MAX = 100_000
CHARS_MAX = 8_000_000


@dataclass(slots=True)
class Node:
    """A scalar, a list of nodes, or a mapping from names to nodes. Nodes are shared, and never changed.

    `line` is the line of the value's key, or the value's own line if there is no key. `values` and `chars` give the
    size that the node has when every shared node in it is counted as a copy.
    """

    value: Any
    file: str
    line: int
    tag: str | None = None
    values: int = field(init=False, compare=False)
    chars: int = field(init=False, compare=False)

    def __post_init__(self) -> None:
        is_mapping = isinstance(self.value, dict)
        inner = self.value.values() if is_mapping else self.value if isinstance(self.value, list) else ()
        texts = self.value if is_mapping else [self.value] if isinstance(self.value, str) else ()
        self.values = 1 + sum(one.values for one in inner)
        self.chars = sum(map(len, texts)) + sum(one.chars for one in inner)

    @property
    def entries(self) -> dict[str, Node]:
        """The entries of a mapping, without those that are reset. Other values have no entries."""
        found = self.value if isinstance(self.value, dict) else {}
        return {name: inner for name, inner in found.items() if inner.tag != RESET}

    def holding(self, value: Any) -> Node:
        """Returns a node with the same origin and tag, but another value. `value` may mix nodes and plain values."""
        if isinstance(value, dict):
            value = {name: self._child(inner) for name, inner in value.items()}
        elif isinstance(value, list):
            value = list(map(self._child, value))
        return replace(self, value=value)

    def plain(self) -> Any:
        """Returns the value without its origins."""
        if isinstance(self.value, dict):
            return {name: inner.plain() for name, inner in self.entries.items()}
        return [inner.plain() for inner in self.value] if isinstance(self.value, list) else self.value

    def error(self, location: Location, message: str) -> PlanError:
        """Returns an error with the node's file and line. `location` names the field."""
        return PlanError(f"{'.'.join(map(str, location))}: {message}", file=self.file, line=self.line)

    def _child(self, value: Any) -> Node:
        return value if isinstance(value, Node) else Node(None, self.file, self.line).holding(value)


@dataclass(slots=True)
class Budget:
    """Limits the size to which aliases, variables, `extends`, `include` and `env_file` can expand a project."""

    values: int = 0
    chars: int = 0

    def spend(self, values: int, chars: int, file: str, line: int | None) -> None:
        """Counts more values and characters. Raises `PlanError` if there are too many."""
        self.values += values
        self.chars += chars
        if self.values > VALUES_MAX or self.chars > CHARS_MAX:
            limit = f"{VALUES_MAX} values" if self.values > VALUES_MAX else f"{CHARS_MAX} characters"
            message = f"with its aliases, variables and other files expanded, the project exceeds the limit of {limit}"
            raise PlanError(message, file=file, line=line)

    def copy(self, node: Node, at: Node) -> None:
        """Counts a copy of `node` that `at` asks for. Raises `PlanError`."""
        self.spend(node.values, node.chars, at.file, at.line)


@dataclass(frozen=True, slots=True)
class Sourced(Document):
    """A document whose values may come from several files. `nodes` has the node at each location."""

    nodes: Mapping[Location, Node] = field(default_factory=dict)

    @classmethod
    def of(cls, root: Node, file: str) -> Sourced:
        """Converts a tree. Raises `PlanError` if it is nested too deeply."""
        nodes: dict[Location, Node] = {}
        pending: list[tuple[Location, Node]] = [((), root)]
        for location, node in pending:
            if len(location) > DEPTH_MAX:
                raise PlanError(f"the file is nested more than {DEPTH_MAX} levels deep", file=node.file, line=node.line)
            nodes[location] = node
            inner = enumerate(node.value) if isinstance(node.value, list) else node.entries.items()
            pending += [((*location, name), one) for name, one in inner]
        return cls(file, root.plain(), {location: node.line for location, node in nodes.items()}, nodes)

    def error(self, message: str, location: Location = ()) -> PlanError:
        location = self.as_written(location)
        while location and location not in self.nodes:
            location = location[:-1]
        return PlanError(message, file=self.nodes[location].file if location else self.file, line=self.line(location))


def tree_of(document: Document) -> Node:
    """Converts a document to a tree, with the tags that it was read with."""
    nodes = document.nodes if isinstance(document, Sourced) else {}

    def node(value: Any, location: Location) -> Node:
        origin = nodes.get(location) or Node(None, document.file, document.line(location))
        if isinstance(value, dict):
            read = origin.value if isinstance(origin.value, dict) else {}
            reset = {name: inner for name, inner in read.items() if inner.tag == RESET}
            value = reset | {name: node(inner, (*location, name)) for name, inner in value.items()}
        elif isinstance(value, list):
            value = [node(inner, (*location, place)) for place, inner in enumerate(value)]
        return replace(origin, value=value)

    return node(document.value, ())
