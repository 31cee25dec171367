"""Turns the templates of a resource into requests for its items, and finds the items in responses."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import unquote

from splitbrain.workloads._api.learned import places, templates
from splitbrain.workloads._api.learned.model import Listing, Mark, Resource, Template, Update
from splitbrain.workloads._api.messages import Request, Response


class UnknownValue(LookupError):
    """A placeholder without a value, for example `<got.id>` of an item whose create got no response."""


@dataclass(frozen=True)
class Item:
    """One item of a resource. `values` holds the values of its placeholders, such as `got.id`."""

    number: int
    values: Mapping[str, Any] = field(default_factory=dict)

    @classmethod
    def sent(cls, number: int, create: Request) -> Item:
        """Returns what is known about an item before its create is answered."""
        return cls(number, places.scalars(create.body, "sent"))

    def answered(self, response: Response) -> Item:
        """Returns the item with the values of the successful response to its create."""
        values = {**self.values, **places.scalars(response.body, "got")}
        if location := response.headers.get("location"):
            values["got-location"] = unquote(location.partition("?")[0].rstrip("/").rpartition("/")[2])
        return Item(self.number, values)

    def listed(self, listing: Listing, row: Any) -> Item:
        """Returns the item with the values of its row, which may stand in for a lost response to its create."""
        if listing.row_as is None:
            return self
        return Item(self.number, {**places.scalars(row, places.joined("got", listing.row_as)), **self.values})


@dataclass(frozen=True)
class Scope:
    """The values that the templates of one resource refer to, apart from the item's own."""

    server: str
    """The value of `<server>`: the address and port of a node of the service."""
    parents: Mapping[str, Item] = field(default_factory=dict)

    @classmethod
    def of(cls, resource: Resource, server: str, items: Mapping[str, Item]) -> Scope:
        """Returns the scope of `resource`. `items` has an item of each ancestor, by the name of its resource."""
        return cls(server, {alias: items[parent] for alias, parent in resource.parents.items()})

    def request(self, template: Template, item: Item | None = None, number: int | None = None) -> Request:
        """Fills a template. Raises `UnknownValue`.

        `number` is the unique number of a create or an update. In a path, the item's own number takes precedence.
        """
        path = templates.fill_path(template.path, self._lookup(item, item.number if item else number))
        return Request(template.method, path, self.value(template.body, item, number), template.media_type)

    def value(self, template: Any, item: Item | None = None, number: int | None = None) -> Any:
        """Fills the template of a JSON value, such as `Update.reads`. Raises `UnknownValue`."""
        if number is None and item:
            number = item.number
        return templates.fill(template, self._lookup(item, number))

    def _lookup(self, item: Item | None, number: int | None) -> templates.Lookup:
        def lookup(placeholder: re.Match[str]) -> Any:
            if placeholder["name"] == "server":
                return self.server
            if placeholder["name"] == "host":
                return self.server.rpartition(":")[0]
            owner = self.parents.get(placeholder["parent"]) if placeholder["parent"] else item
            unique = owner.number if owner and placeholder["parent"] else number
            if placeholder["number"] and unique is not None:
                return templates.spelled(placeholder["number"], unique)
            if owner is None or placeholder["value"] not in owner.values:
                raise UnknownValue(f"there is no value for {placeholder[0]}")
            return owner.values[placeholder["value"]]

        return lookup


def marked(mark: Mark, value: Any) -> int | None:
    """Returns the number of the item that a response or a row shows, or None if it has no such mark."""
    return templates.number_in(mark.reads, places.at(value, mark.place))


def shows(field: Update, value: Any, number: int) -> bool:
    """Returns whether `value`, read from a field, is the one that the update with `number` wrote."""
    if templates.is_unique(field.reads):
        return templates.number_in(field.reads, value) == number
    return bool(value == field.reads)
