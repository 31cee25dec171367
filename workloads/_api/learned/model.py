"""The model of the learned file: how to use each resource of an API, and what holds for it."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any, Literal, Self

from pydantic import BaseModel, ConfigDict, Field, field_validator, model_serializer, model_validator

from splitbrain.harness.contracts.suggestions import did_you_mean
from splitbrain.workloads._api.learned import templates
from splitbrain.workloads._api.messages import JSON

_REQUEST_LINE = re.compile(r"(GET|POST|PUT|PATCH|DELETE) /(?!/)[!-~]*")


class _Part(BaseModel):
    model_config = ConfigDict(extra="forbid", frozen=True)


class Template(_Part):
    """The template of a request. One without a body is written as its request line alone."""

    request: str
    """The method and the path, such as `GET /orgs/<sent.name>`."""
    body: Any = None
    media_type: str = Field(default=JSON, pattern=r"^[\w.+-]+/[\w.+-]+$")

    @model_validator(mode="before")
    @classmethod
    def _from_line(cls, value: Any) -> Any:
        return {"request": value} if isinstance(value, str) else value

    @field_validator("request")
    @classmethod
    def _check_line(cls, line: str) -> str:
        plain = templates.PLACEHOLDER.sub("x", line)
        if not _REQUEST_LINE.fullmatch(plain):
            raise ValueError(f"expected a method and a path without a host, such as 'GET /items', read {line!r}")
        if unknown := re.search(r"<[^>]*>?|\{[^}]*\}?", plain):
            raise ValueError(f"expected a placeholder such as <n>, <sent.name> or <got.id>, read {unknown[0]!r}")
        return line

    @field_validator("body")
    @classmethod
    def _check_body(cls, body: Any) -> Any:
        return _as_json(body)

    @model_serializer(mode="wrap")
    def _to_line(self, serialize: Any) -> Any:
        return self.request if self.body is None else serialize(self)

    @property
    def method(self) -> str:
        return self.request.partition(" ")[0]

    @property
    def path(self) -> str:
        return self.request.partition(" ")[2]

    def placeholders(self) -> Iterator[re.Match[str]]:
        return templates.placeholders([self.request, self.body])


def _as_json(value: Any) -> Any:
    """Replaces the values that YAML has and JSON lacks, such as dates, by their text."""
    if isinstance(value, dict):
        return {str(name): _as_json(part) for name, part in value.items()}
    if isinstance(value, list):
        return [_as_json(part) for part in value]
    return value if isinstance(value, str | int | float | None) else str(value)


class Mark(_Part):
    """The value by which an item is recognized: its place, and its template with the item's unique number."""

    place: str
    reads: str

    @field_validator("reads")
    @classmethod
    def _check_unique(cls, reads: str) -> str:
        if not templates.is_unique(reads):
            raise ValueError(f"expected a value with <n>, read {reads!r}")
        return reads


class Update(_Part):
    """How to write one field. In both templates, the unique number is that of the update, not that of the item."""

    update: Template
    reads: str | bool | int
    """What a read then returns. A constant, such as `true`, differs from the value of a new item."""


class Paging(_Part):
    """How to get the next page of a list."""

    kind: Literal["page", "offset", "cursor", "link"]
    """`parameter` counts pages, counts rows, or repeats a value of the response; or the response names a URL."""
    parameter: str = ""
    """The query parameter that selects the page."""
    first: int = 1
    """The number of the first page, if `kind` is `page`."""
    past_end: int | None = None
    """The status of a page after the last one, if the server refuses it instead of sending no rows."""
    place: str = ""
    """The place of the cursor or the URL in the response."""
    header: str = ""
    """The header with the cursor or the URL, if it is not in the body."""

    @model_validator(mode="after")
    def _check_complete(self) -> Self:
        if self.kind != "link" and not self.parameter:
            raise ValueError(f"paging by {self.kind} needs `parameter`, the name of the query parameter")
        if self.kind in ("cursor", "link") and not (self.place or self.header):
            raise ValueError(f"paging by {self.kind} needs `place` or `header`, which says where the {self.kind} is")
        return self


class Listing(_Part):
    """How to list the items of a resource."""

    request: Template
    rows: str = ""
    """The place of the array in the response."""
    mark: Mark
    """How to recognize an item in a row."""
    longest: int = Field(ge=1)
    """The most rows that were seen in one response. A response with fewer rows was not cut off."""
    paging: Paging | None = None
    eventual: bool = False
    """Whether the list shows a create or a delete only after a delay."""
    fields: dict[str, str] = {}
    """For each field that the rows show, its place in a row."""
    row_as: str | None = None
    """The place in the response to a create that a row corresponds to, if a row gives the address of its item."""


class Resource(_Part):
    """A kind of item that can be created and read. Everything here held for one client without faults."""

    parents: dict[str, str] = {}
    """The resources of which an item must exist first, by the names that the templates use for them."""
    create: Template
    read: Template
    mark: Mark
    """How to recognize the item in the response to `read`. No update changes it."""
    fields: dict[str, Update] = {}
    """The fields that can be written, by their place in the response to `read`. Each update leaves the others alone."""
    list: Listing | None = None
    delete: Template | None = None
    """A delete after which the item is neither read nor listed."""
    updates_create: bool = False
    """Whether an update of a deleted item creates it again, as PUT often does."""
    absent: tuple[int, ...] = (404, 410)
    """The statuses of `read` that mean that the item does not exist."""
    unique_names: bool = False
    """Whether two creates with the same number give only one item."""
    reusable_names: bool = False
    """Whether a create with the number of a deleted item succeeds."""
    views: tuple[Template, ...] = ()
    """Other reads that succeed for every item."""
    notes: tuple[str, ...] = ()
    """What does not hold, and is therefore not checked."""

    def requests(self) -> Iterator[Template]:
        yield self.create
        yield self.read
        yield from (field.update for field in self.fields.values())
        yield from self.views
        if self.list:
            yield self.list.request
        if self.delete:
            yield self.delete

    @model_validator(mode="after")
    def _check_placeholders(self) -> Self:
        for template in self.requests():
            for placeholder in template.placeholders():
                parent = placeholder["parent"]
                if parent and parent not in self.parents:
                    hint = did_you_mean(parent, self.parents)
                    raise ValueError(f"{placeholder[0]} refers to {parent!r}: {hint}expected a name in `parents`")
        for template in (self.create, *([self.list.request] if self.list else [])):
            for placeholder in template.placeholders():
                if placeholder["value"] and not placeholder["parent"]:
                    raise ValueError(f"`create` and `list` have no item, so they cannot use {placeholder[0]}")
        if not templates.is_unique([self.create.request, self.create.body]):
            raise ValueError("`create` needs <n> in its path or body, so that its items can be told apart")
        for field in self.list.fields if self.list else ():
            if field not in self.fields:
                raise ValueError(f"the list shows the field {field!r}, which is not in `fields`")
        return self


class Unusable(_Part):
    """Why a resource is left out."""

    reason: str
    request: str = ""
    """The last request that was tried."""
    answer: str = ""
    """The status and the start of the server's response."""
    advice: str = ""
    """What to add to the settings."""


class Learned(_Part):
    """Everything that was learned about an API. Resources are named by the description's path for creating them."""

    version: Literal[1] = 1
    digest: str = ""
    """A hash of the description."""
    writing_operations: int = Field(default=0, ge=0)
    """The number of POST, PUT, PATCH and DELETE operations in the description."""
    resources: dict[str, Resource] = {}
    """Parents come before their children."""
    unusable: dict[str, Unusable] = {}
    skipped: tuple[str, ...] = ()
    checksums: dict[str, str] = {}
    """Hashes that tell the user's corrections from what was learned, and show a change of the settings."""

    @field_validator("resources")
    @classmethod
    def _check_parents(cls, resources: dict[str, Resource]) -> dict[str, Resource]:
        earlier: set[str] = set()
        for name, resource in resources.items():
            for parent in resource.parents.values():
                if parent not in earlier:
                    problem = "must come before it" if parent in resources else "is not in `resources`"
                    raise ValueError(f"{name} has the parent {parent}, which {problem}")
            earlier.add(name)
        return resources

    def ancestors(self, name: str) -> list[str]:
        """Returns the resources of which an item must exist before one of `name`, in the order of creation."""
        needed = {name}
        for other in reversed(self.resources):
            if other in needed:
                needed.update(self.resources[other].parents.values())
        return [other for other in self.resources if other in needed and other != name]
