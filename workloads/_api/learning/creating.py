"""Finds a create that the server accepts, and a read that returns its unique value."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from itertools import islice, product
from typing import Any

from splitbrain.workloads._api.description.operations import PARAMETER
from splitbrain.workloads._api.description.schemas import Schema
from splitbrain.workloads._api.description.values import Values
from splitbrain.workloads._api.description.words import words
from splitbrain.workloads._api.learned import places, templates
from splitbrain.workloads._api.learned.items import Item, UnknownValue
from splitbrain.workloads._api.learned.model import Mark, Resource, Template
from splitbrain.workloads._api.learning import fields
from splitbrain.workloads._api.learning.candidates import Candidate
from splitbrain.workloads._api.learning.family import IDENTIFIERS, Located
from splitbrain.workloads._api.learning.laboratory import Laboratory, LeftOut
from splitbrain.workloads._api.learning.repairs import Repairer, message_in
from splitbrain.workloads._api.messages import NO_ANSWER

_VARIANTS_MAX = 3
_REPAIRS_MAX = 8
"""A server often reports one problem at a time, and a field has up to seven values to try."""
_SOURCES_MAX = 4
_ADDRESSES_MAX = 12
_HOPELESS = (NO_ANSWER, 401, 405, 415, 429, 501)
"""Statuses that no other body would change."""
_INITIALIZING = {"init", "initialize", "initialise", "bootstrap", "seed"}


@dataclass(frozen=True)
class Created:
    resource: Resource
    item_path: Located
    items: list[Item]
    """Two items that nothing has changed."""


@dataclass(frozen=True)
class Creator:
    laboratory: Laboratory
    candidate: Candidate
    path: Located
    values: Values
    example: Mapping[str, Any]
    """The fields of the body that the user chose."""
    is_parent: bool

    async def find(self) -> Created:
        """Raises `LeftOut`, with the failure of the attempt that got furthest."""
        assert self.candidate.create.body
        refusals: list[LeftOut] = []
        unread: list[LeftOut] = []
        tried: list[Any] = []
        for schema in self.candidate.create.body.variants()[:_VARIANTS_MAX]:
            repairer = Repairer(schema, self.values, set(places.scalars(self.example)) | set(self.example))
            for body in self._first_bodies(schema):
                if body in tried:
                    continue
                tried.append(body)
                try:
                    create, item = await self._accepted(body, repairer)
                except LeftOut as refusal:
                    refusals.append(refusal)
                    if self.laboratory.last and self.laboratory.last[1].status in _HOPELESS:
                        raise
                    continue
                try:
                    return await self._read(create, item)
                except LeftOut as failure:
                    unread.append(failure)
        raise (unread or refusals)[0]

    def _first_bodies(self, schema: Schema) -> Iterator[Any]:
        """Yields a small body, then one with all texts, and then the description's own example."""
        simplest = self.values.simplest(schema) if schema.type else {}
        if not isinstance(simplest, dict):
            yield simplest
            return
        texts = fields.texts(schema)
        chosen: dict[str, Any] = {place: text for place, text in texts.items() if _is_name(place)}
        if not chosen and not templates.is_unique([simplest, self.path.filled]):
            chosen = dict(islice(texts.items(), 1))
        if self.is_parent:  # Children often need a parent with initial contents, such as a repository with a commit.
            flags = [place for place, part in fields.fields(schema) if part.type == "boolean"]
            chosen |= {place: True for place in flags if _INITIALIZING & set(words(fields.leaf(place)))}
        for added in (chosen, texts):
            yield places.merged(self._extended(schema, simplest, added), dict(self.example))
        for example in self.values.alternatives(schema, "")[1:2]:
            if isinstance(example, dict):
                yield places.merged(self._extended(schema, simplest | example, chosen), dict(self.example))

    def _extended(self, schema: Schema, body: Any, added: Mapping[str, Any]) -> Any:
        """Adds optional fields. The envelope of such a field gets its required fields too."""
        for place, value in added.items():
            envelope = place.partition(".")[0]
            if envelope != place and envelope not in body:
                body = body | {envelope: self.values.simplest(schema.property_named(envelope))}
            if not templates.is_unique(places.at(body, place)):
                body = places.merged(body, places.nested(place, value))
        return body

    async def _accepted(self, body: Any, repairer: Repairer) -> tuple[Template, Item]:
        refusals: dict[int, LeftOut] = {}
        for _ in range(1 + _REPAIRS_MAX):
            create = self.laboratory.template(self.candidate.create, self.path.filled, body)
            if item := await self.laboratory.try_create(create):
                return create, item
            assert self.laboratory.last
            response = self.laboratory.last[1]
            message = message_in(response.body)
            advice = self._advice(response.status, repairer.named(body, message))
            refusal = LeftOut("the server refuses to create an item", advice, self.laboratory.last)
            refusals.setdefault(len(places.scalars(body)), refusal)
            body = None if response.status in _HOPELESS else repairer.repaired(body, message)
            if body is None:
                break
        # The first body with all fields that the server asked for has the most plausible values.
        raise refusals[max(refusals)]

    def _advice(self, status: int, named: list[str]) -> str:
        if status == NO_ANSWER:
            return "see the service's log for the reason"
        if status == 401 or (status == 403 and not named):
            return "put credentials with this permission in `headers`, or add the path to `skip`"
        if not named:
            return f"give the fields of a valid request in `examples`, under {self.candidate.name!r}"
        fields_named = ", ".join(f"{name}: ..." for name in dict.fromkeys(place.split(".")[0] for place in named))
        return f"give a valid value: `examples: {{{self.candidate.name!r}: {{{fields_named}}}}}`"

    async def _read(self, create: Template, first: Item) -> Created:
        advice = "give a field that a read returns a value with <n> in `examples`"
        if not templates.is_unique([create.request, create.body]):
            raise LeftOut("no field of a create accepts a unique value", advice, self.laboratory.last)
        second = await self.laboratory.create(create)
        for described in self.candidate.item_paths:
            operation = self.laboratory.description.paths[described]["GET"]
            for filled in islice(self._addresses(described, second), _ADDRESSES_MAX):
                read = self.laboratory.template(operation, filled)
                response = await self.laboratory.call(read, second)
                mark = best_mark(self.laboratory.places_of(second.number, response.body)) if response.ok else None
                resource = mark and Resource.model_construct(create=create, read=read, mark=mark)
                if resource and await self._shows(resource, first):
                    return Created(resource, Located(described, filled), [first, second])
        raise LeftOut("an item is created, but no read returns its unique value", advice, self.laboratory.last)

    async def _shows(self, resource: Resource, item: Item) -> bool:
        try:
            return await self.laboratory.look(resource, item) is not None
        except UnknownValue:
            return False

    def _addresses(self, described: str, item: Item) -> Iterator[str]:
        """Yields the ways to fill an item's path from the request and the response of its create."""
        path = self.path.fill_start(described)
        names = PARAMETER.findall(path)
        sources = [self._sources(name, item, is_last=name == names[-1]) for name in names]
        for choice in product(*sources):
            filled = path
            for name, source in zip(names, choice, strict=True):
                filled = filled.replace(f"{{{name}}}", source)
            yield filled

    def _sources(self, parameter: str, item: Item, *, is_last: bool) -> list[str]:
        """Returns placeholders with different values for a path parameter, the likeliest first."""
        unique = [place for place, value in item.values.items() if self.laboratory.places_of(item.number, value)]
        usable = [
            place
            for place, value in item.values.items()
            if isinstance(value, str | int) and not isinstance(value, bool) and re.fullmatch(r"[^\s/]+", str(value))
            if re.fullmatch(r"[\w.@:$-]+", place) and (_is_identifier(place, parameter) or place in unique)
        ]
        by_value: dict[Any, str] = {}
        for place in sorted(usable, key=lambda place: _rank(place, parameter, is_last)):
            by_value.setdefault(item.values[place], self._known_beforehand(item, place))
        return list(by_value.values())[:_SOURCES_MAX]

    def _known_beforehand(self, item: Item, place: str) -> str:
        """Prefers an equal value of the request, so that an item can be read even if its create got no response."""
        value = item.values[place]
        sent = [f"<{other}>" for other in item.values if other.startswith("sent.")]
        in_path = [placeholder[0] for placeholder in templates.placeholders(self.path.filled)]
        if isinstance(value, str) or value == item.number:  # Small numbers are often equal by accident.
            for placeholder in (*sent, *in_path):
                if self.laboratory.scope.value(placeholder, item) == value:
                    return placeholder
        return f"<{place}>"


def _is_name(place: str) -> bool:
    return words(fields.leaf(place)) in (["name"], ["title"], ["display", "name"])


def _is_identifier(place: str, parameter: str) -> bool:
    name = words(fields.leaf(place))
    return place in ("got", "got-location") or name == words(parameter) or "".join(name[-1:]) in IDENTIFIERS


def _rank(place: str, parameter: str, is_last: bool) -> tuple[Any, ...]:
    """The item's own identifier is near the top, and a parent's is in a field that is named like the parameter."""
    name, wanted = words(fields.leaf(place)), words(parameter)
    is_named = name in (wanted, wanted[-1:])
    if not is_last:
        is_named = wanted in map(words, place.split("."))
    # In a new database, a number within the parent equals the ID by accident. If the ID is meant, the name says so.
    is_ordinal = name in (["number"], ["iid"], ["index"])
    depth = place.count(".")
    return (is_last and depth > 2, not is_named, depth, not is_ordinal, place.startswith("sent"), len(place))


def best_mark(found: Mapping[str, str]) -> Mark | None:
    """Chooses among the places that show the unique number. A name is the least likely to be changed or left out."""

    def rank(place: str) -> tuple[Any, ...]:
        return (place.count("."), fields.leaf(place) not in IDENTIFIERS, len(found[place]), len(place), place)

    place = min(found, key=rank, default=None)
    return None if place is None else Mark(place=place, reads=found[place])
