"""Finds the fields that can be written and read back, and whose update leaves the others alone."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from itertools import islice
from typing import Any

from splitbrain.workloads._api.description.operations import Operation
from splitbrain.workloads._api.description.schemas import Schema
from splitbrain.workloads._api.description.values import Values
from splitbrain.workloads._api.learned import places, templates
from splitbrain.workloads._api.learned.items import Item, shows
from splitbrain.workloads._api.learned.model import Resource, Update
from splitbrain.workloads._api.learning import fields
from splitbrain.workloads._api.learning.changes import Change, changes
from splitbrain.workloads._api.learning.family import Located
from splitbrain.workloads._api.learning.laboratory import Laboratory, noted

_FIELDS_MAX = 3
_PROBES_MAX = 8


@dataclass
class Updater:
    laboratory: Laboratory
    item_paths: list[Located]
    values: Values
    item: Item
    """The item to experiment on. It is replaced if an update renames it."""

    async def find(self, resource: Resource) -> Resource:
        """Returns the resource with its fields, and with a note if it has fewer than two."""
        note = "the description has no update of a simple field that does not identify the item"
        for operation, path in self._operations():
            found, problem = await self._fields(resource, operation, path)
            note = problem or note
            if found:
                resource = resource.model_copy(update={"fields": found})
                break
        return resource if len(resource.fields) > 1 else noted(resource, note)

    def _operations(self) -> Iterator[tuple[Operation, str]]:
        for method in ("PATCH", "PUT", "POST"):
            for path in self.item_paths:
                operation = self.laboratory.description.paths[path.described].get(method)
                if operation and operation.body:
                    yield operation, path.filled

    async def _fields(self, resource: Resource, operation: Operation, path: str) -> tuple[dict[str, Update], str]:
        """Returns the fields of one operation, and the reason why there are no more."""
        assert operation.body
        found: dict[str, Update] = {}
        numbers: dict[str, int] = {}
        problem = ""
        before = await self.laboratory.look(resource, self.item)
        bodies = self._bases(resource, operation.body)
        for change in islice(changes(operation.body, before, _identifying(resource)), _PROBES_MAX):
            number = self.laboratory.number()
            for base in bodies:
                body = places.merged(base, places.nested(change.place, change.value))
                request = self.laboratory.template(operation, path, body)
                response = await self.laboratory.call(request, self.item, number)
                if response.ok:
                    bodies = [base]
                    break
            else:
                problem = problem or f"an update of {change.place} is refused: {response.summary()}"
                continue
            after = await self.laboratory.look(resource, self.item)
            if after is None:
                await self._replace_item(resource, found, numbers)
                continue
            if lost := overwritten(found, numbers, after):
                return found, f"an update of {change.place} also changes {lost[0]}, so it is not used"
            if shown := self._shown(change, number, after):
                place, reads = shown
                found[place], numbers[place] = Update(update=request, reads=reads), number
            problem = "only one field can be updated and read back" if found else "no update can be read back"
            if len(found) == _FIELDS_MAX:
                break
        return found, problem

    async def _replace_item(self, resource: Resource, found: dict[str, Update], numbers: dict[str, int]) -> None:
        self.item = await self.laboratory.create(resource.create)
        for place, field in found.items():
            await self.laboratory.call(field.update, self.item, numbers[place])

    def _bases(self, resource: Resource, schema: Schema) -> list[Any]:
        """Returns what to send along with a field: the required fields, or else those of the create too."""
        required = self.values.simplest(schema)
        required = self._as_created(required if isinstance(required, dict) else {}, "")
        created = resource.create.body if isinstance(resource.create.body, dict) else {}
        repeated = {name: value for name, value in created.items() if name in schema.properties}
        if "id" in schema.properties and "got.id" in self.item.values:
            repeated["id"] = "<got.id>"
        whole = places.merged(required, self._as_created(repeated, ""))
        return [required] if whole == required else [required, whole]

    def _as_created(self, template: Any, place: str) -> Any:
        """Replaces the values of a template by those that the item was created with."""
        if isinstance(template, dict):
            return {name: self._as_created(part, places.joined(place, name)) for name, part in template.items()}
        if isinstance(template, list):
            return [self._as_created(part, f"{place}.{position}") for position, part in enumerate(template)]
        for source in (f"sent.{place}", f"got.{place}"):
            if self.item.values.get(source) not in (None, "") and templates.PLACEHOLDER.fullmatch(f"<{source}>"):
                return f"<{source}>"
        return template

    def _shown(self, change: Change, number: int, after: Any) -> tuple[str, Any] | None:
        """Returns where and how a read shows the value that an update wrote."""
        if not templates.is_unique(change.value):
            is_shown = change.shown_at and places.at(after, change.shown_at) == change.value
            return (str(change.shown_at), change.value) if is_shown else None
        showing = self.laboratory.places_of(number, after)
        name = fields.leaf(change.place)
        best = min(showing, key=lambda place: (fields.leaf(place) != name, len(place)), default=None)
        return None if best is None else (best, showing[best])


def overwritten(updates: Mapping[str, Update], numbers: Mapping[str, int], read: Any) -> list[str]:
    """Returns the fields that do not show their last update. `numbers` holds the number of that update."""
    return [place for place, number in numbers.items() if not shows(updates[place], places.at(read, place), number)]


def _identifying(resource: Resource) -> set[str]:
    in_address = [found["name"] for found in resource.read.placeholders() if not found["parent"]]
    return {fields.leaf(place) for place in (resource.mark.place, *in_address)}
