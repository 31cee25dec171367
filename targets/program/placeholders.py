"""The values of the placeholders, such as `{address}` and `{peers}`, for the nodes of a running system."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

from splitbrain.harness.contracts.system import Place, System
from splitbrain.targets.program import templates
from splitbrain.targets.program.field_types import FOLDER
from splitbrain.targets.program.fields import TestFields
from splitbrain.targets.program.node_fields import Peers


def number_of(name: str, role: str) -> str:
    """Returns the number in a node's name, or 1 if the node is the only one of its role."""
    return name.removeprefix(role or "n").lstrip("-_") or "1"


class Placeholders:
    """The placeholders of the node `place.node`.

    `port_of` returns a node's port. `peers` is the format of `{peers}` and `{nodes}`.
    """

    def __init__(
        self, fields: TestFields, system: System, place: Place, port_of: Callable[[str], int | None], peers: Peers
    ) -> None:
        self._nodes = {node.name: node for node in system.nodes}
        self._place = place
        self._port_of = port_of
        self._folder = {} if fields.folder is None else {FOLDER: fields.folder}
        role = system.select([self._nodes[place.node].role])
        lists = {
            "nodes": (role, peers),
            "peers": ([name for name in role if name != place.node], peers),
            **{
                templates.LISTS + name: (system.select(one.nodes) if one.nodes else system.names, one)
                for name, one in fields.lists.items()
            },
        }
        self._split = {f"{{{name}}}" for name, (_, form) in lists.items() if form.join.isspace()}
        self.values: dict[str, Any] = {
            **self._one(place.node),
            **{name: self._list(nodes, form) for name, (nodes, form) in lists.items()},
            "first": place.addresses[role[0]],
        }

    def text(self, template: str, **values: Any) -> str:
        """Returns the template with its placeholders replaced. `values` adds placeholders or overrides them."""
        return templates.fill(template, self.values | values)

    def words(self, command: Iterable[str], **values: Any) -> tuple[str, ...]:
        """Returns a command with its placeholders replaced.

        A word that is exactly a list of nodes becomes several words if the list's separator is whitespace.
        """
        filled = ((word, self.text(word, **values)) for word in command)
        return tuple(part for word, text in filled for part in (text.split() if word in self._split else [text]))

    def _one(self, name: str) -> Mapping[str, Any]:
        node, port = self._nodes[name], self._port_of(name)
        return {
            "name": name,
            "number": number_of(name, node.role),
            "role": node.role,
            "hostname": node.names[0],
            "address": self._place.addresses[name],
            "data": self._place.data_of(name),
            **({} if port is None else {"port": port}),
            **self._folder,
        }

    def _list(self, nodes: Sequence[str], form: Peers) -> str:
        return form.join.join(templates.fill(form.each, self._one(node)) for node in nodes)
