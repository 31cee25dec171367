"""Finds the fields that can be written and read back, and whose update leaves the others alone."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import islice
from typing import Any

from splitbrain.workloads._api.description.operations import Operation
from splitbrain.workloads._api.description.schemas import Schema
from splitbrain.workloads._api.description.values import Values
from splitbrain.workloads._api.description.words import words
from splitbrain.workloads._api.learned import places, templates
from splitbrain.workloads._api.learned.items import Item, shows
from splitbrain.workloads._api.learned.model import Resource, Update
from splitbrain.workloads._api.learning import fields
from splitbrain.workloads._api.learning.family import Located
from splitbrain.workloads._api.learning.laboratory import Laboratory, noted

_FIELDS_MAX = 3
_PROBES_MAX = 8
_PROSE = {"description", "body", "note", "comment", "content", "summary", "text", "message", "value"}
_STATES = {
    *("active", "enable", "enabled", "disable", "disabled", "paused", "suspended", "locked", "prohibit", "login"),
    *("archive", "archived", "closed", "deleted", "hidden", "visible", "draft", "published", "default", "admin"),
}
"""Words of flags that change how an item behaves, or that change other items."""


@dataclass
class Updater:
    laboratory: Laboratory
    item_paths: list[Located]
    values: Values
    item: Item
    """The item to experiment on. It is replaced if an update renames it."""

    async def find(self, resource: Resource) -> Resource:
        """Returns the resource with its fields, and with a note if it has fewer than two."""
        note = "the description has no update of a text or a flag, apart from those that identify the item"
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
        bases = self._bases(resource, operation.body)
        for place, value in islice(self._choices(resource, operation.body, before), _PROBES_MAX):
            number = self.laboratory.number()
            for base in bases:
                body = places.merged(base, places.nested(place, value))
                request = self.laboratory.template(operation, path, body)
                response = await self.laboratory.call(request, self.item, number)
                if response.ok:
                    bases = [base]
                    break
            else:
                problem = problem or f"an update of {place} is refused: {response.summary()}"
                continue
            after = await self.laboratory.look(resource, self.item)
            if after is None:
                self.item, numbers = await self.laboratory.create(resource.create), {}
                continue
            if lost := [
                other for other, old in numbers.items() if not shows(found[other], places.at(after, other), old)
            ]:
                return (
                    found,
                    f"an update of {place} also changes {lost[0]}, so concurrent updates are not checked for it",
                )
            if shown := self._shown(place, value, number, after):
                found[shown[0]], numbers[shown[0]] = Update(update=request, reads=shown[1]), number
            problem = "only one field can be updated and read back" if found else "no update can be read back"
            if len(found) == _FIELDS_MAX:
                break
        return found, problem

    def _bases(self, resource: Resource, schema: Schema) -> list[Any]:
        """Returns what to send along with a field: the required fields, or else those of the create too."""
        required = self.values.simplest(schema)
        required = self._as_created(required if isinstance(required, dict) else {}, "")
        created = resource.create.body if isinstance(resource.create.body, dict) else {}
        repeated = {name: value for name, value in created.items() if name in schema.properties}
        identifiers = {
            name: f"<got.{name}>" for name in schema.properties if name == "id" and "got.id" in self.item.values
        }
        whole = places.merged(required | identifiers, self._as_created(repeated, ""))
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

    def _choices(self, resource: Resource, schema: Schema, before: Any) -> Iterator[tuple[str, Any]]:
        """Yields fields and new values. Flags come after the texts that a read shows, and before the other texts."""
        visible = {fields.leaf(place): value for place, value in places.scalars(before).items() if place.count(".") < 2}
        in_address = {fields.leaf(found["name"]) for found in resource.read.placeholders() if not found["parent"]}
        identifying = {fields.leaf(resource.mark.place), *in_address}
        texts = {place: text for place, text in fields.texts(schema).items() if fields.leaf(place) not in identifying}
        ordered = sorted(texts.items(), key=lambda entry: not _PROSE & set(words(fields.leaf(entry[0]))[-1:]))
        yield from ((place, text) for place, text in ordered if fields.leaf(place) in visible)
        flags = [place for place, part in fields.fields(schema) if part.type == "boolean"]
        flags = [place for place in flags if not _STATES & set(words(place))]
        for place in sorted(flags, key=lambda place: len(words(place)))[:_FIELDS_MAX]:
            if isinstance(places.at(before, place), bool):
                yield place, not places.at(before, place)
        yield from ((place, text) for place, text in ordered if fields.leaf(place) not in visible)

    def _shown(self, place: str, value: Any, number: int, after: Any) -> tuple[str, Any] | None:
        """Returns where and how a read shows the value that an update wrote."""
        if isinstance(value, bool):
            return (place, value) if places.at(after, place) is value else None
        showing = self.laboratory.places_of(number, after)
        best = min(showing, key=lambda other: (fields.leaf(other) != fields.leaf(place), len(other)), default=None)
        return None if best is None else (best, showing[best])
