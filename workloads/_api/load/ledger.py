"""What the workload knows about its items, and the operations on them (see `checkers._api.operations`).

The ledger only steers the load and the audit. The verdict comes from the history.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from itertools import cycle
from typing import Any

from splitbrain.checkers._api.operations import CREATE, DELETE, LIST, READ, UPDATE, key_of
from splitbrain.harness.contracts.operation import Operation
from splitbrain.workloads._api.learned import templates
from splitbrain.workloads._api.learned.items import Item, Scope, UnknownValue
from splitbrain.workloads._api.learned.model import Learned, Resource, Template
from splitbrain.workloads._api.load.script import Reply
from splitbrain.workloads._api.messages import JSON

SERVER = "<host>:<port>"
"""These placeholders stay in the history. The client replaces them with the address of its node."""

_FIRST_NUMBER = 200_000
"""Learning uses smaller numbers, which the learned file quotes."""


@dataclass(eq=False)
class Record:
    """One item. `exists` is None while a create or delete is unacknowledged.

    `fields` has the acknowledged value of each field that no unacknowledged update may have changed. `thread` is the
    client that saw something wrong, if any.
    """

    name: str
    resource: Resource
    item: Item
    ancestors: Mapping[str, Record]
    exists: bool | None = None
    was_deleted: bool = False
    may_be_created_again: bool = False
    """Whether an update is pending that would rightly undo a delete."""
    fields: dict[str, Any] = field(default_factory=dict)
    thread: int | None = None

    @property
    def number(self) -> int:
        return self.item.number

    @property
    def scope(self) -> Scope:
        return Scope.of(self.resource, SERVER, {name: ancestor.item for name, ancestor in self.ancestors.items()})

    @property
    def parents(self) -> list[int]:
        """The numbers of the items that select the list of this item."""
        if not (listing := self.resource.list):
            return []
        aliases = {placeholder["parent"] for placeholder in listing.request.placeholders()}
        return [self.ancestors[name].number for alias, name in self.resource.parents.items() if alias in aliases]

    @property
    def has_address(self) -> bool:
        try:
            self.read()
        except UnknownValue:
            return False
        return True

    def operation(self, f: str, template: Template, number: int | None = None, **more: Any) -> Operation:
        """Returns an operation on this item. Raises `UnknownValue`."""
        request = self.scope.request(template, self.item, number)
        value: dict[str, Any] = {"request": f"{request.method} {request.path}"}
        if request.body is not None:
            value["body"] = request.body
        if request.media_type != JSON:
            value["media_type"] = request.media_type
        return Operation(f, self.name if f == LIST else key_of(self.name, self.number), value | more)

    def create(self, **more: Any) -> Operation:
        return self.operation(CREATE, self.resource.create, parents=self.parents, **more)

    def read(self, **more: Any) -> Operation:
        return self.operation(READ, self.resource.read, **more)

    def update(self, place: str, number: int) -> Operation:
        updated = self.resource.fields[place]
        writes = number if templates.is_unique(updated.reads) else updated.reads
        return self.operation(UPDATE, updated.update, number, field=place, writes=writes)

    def delete(self, **more: Any) -> Operation:
        assert self.resource.delete, "only called for a resource with a delete"
        return self.operation(DELETE, self.resource.delete, **more)

    def listing(self, **more: Any) -> Operation:
        assert self.resource.list, "only called for a resource with a list"
        return self.operation(LIST, self.resource.list.request, parents=self.parents, **more)

    def learn(self, values: Mapping[str, Any]) -> None:
        """Adds the values of the response to a create, or of a row."""
        self.item = Item(self.number, {**values, **self.item.values})

    def contradicts(self, read: Mapping[str, Any]) -> bool:
        """Returns whether the result of a read differs from what was acknowledged."""
        if self.exists is not None and read["found"] != self.exists:
            return True
        return bool(read["found"]) and any(read["fields"].get(place) != value for place, value in self.fields.items())


class Ledger:
    """The items of one run."""

    def __init__(self, learned: Learned) -> None:
        self.learned = learned
        self.records: list[Record] = []
        self.fixtures: dict[str, Record] = {}
        """For each resource, the item under which the items of its children are created. It is never deleted."""
        self.successes = Counter[tuple[str, str]]()
        """The successful operations of each resource and kind."""
        self.seen_fields: set[tuple[str, str]] = set()
        """The resources and fields for which a read has shown an update."""
        self.attempted: set[str] = set()
        """The resources for which a create was drafted."""
        self.clients: dict[str | None, int] = {}
        """A client thread of each node."""
        self._numbers: Iterator[int] = cycle(range(_FIRST_NUMBER, templates.NUMBERS.stop))

    def number(self) -> int:
        return next(self._numbers)

    def draft(self, name: str, ancestors: Mapping[str, Record]) -> Record:
        """Returns an item that is about to be created. Raises `UnknownValue`."""
        self.attempted.add(name)
        record = Record(name, self.learned.resources[name], Item(self.number()), ancestors)
        record.item = Item.sent(record.number, record.scope.request(record.resource.create, record.item))
        return record

    def note(self, record: Record, reply: Reply) -> None:
        """Takes note of the reply to an operation in the life of an item."""
        self.clients.setdefault(reply.event.node, reply.thread)
        if not reply.ok:
            return
        f, value = reply.event.f, reply.event.value
        self.successes[record.name, f] += f != READ or value["found"]
        if f == CREATE:
            record.exists = True
            record.learn(value["values"])
        elif f == UPDATE:
            record.fields[value["field"]] = value["writes"]
        elif f == DELETE:
            record.exists = False
        elif f == READ and value["found"]:
            seen = (place for place, writes in record.fields.items() if value["fields"].get(place) == writes)
            self.seen_fields.update((record.name, place) for place in seen)


def functions_of(resource: Resource) -> list[str]:
    """Returns the kinds of operation that a resource has."""
    optional = {UPDATE: resource.fields, LIST: resource.list, DELETE: resource.delete}
    return [CREATE, READ, *(f for f, part in optional.items() if part)]
