"""The model of the learned file: how to use each resource of an API, and what holds for it."""

import re
from collections.abc import Iterator
from typing import Any, Final, Literal, Self

from pydantic import BaseModel, ConfigDict, Field, field_validator, model_serializer, model_validator

from splitbrain.harness.basics.text import did_you_mean
from splitbrain.workloads.api.learned import places, templates
from splitbrain.workloads.api.messages import JSON

_REQUEST_LINE = re.compile(r"(GET|POST|PUT|PATCH|DELETE) /(?!/)[!-~]*")
_HEADER = re.compile(r"[\w!#$%&'*+.^`|~-]+: [ -~]*", re.ASCII)
_IDENTIFIER = re.compile(r"<got[^<>]*>")

VERSION: Final = 2


class _Part(BaseModel):
    model_config = ConfigDict(extra="forbid", frozen=True)


class Template(_Part):
    """The template of a request. If it has only a request line, it is written as that line."""

    request: str
    """The method and the path, such as `GET /orgs/<sent.name>`."""
    body: Any = None
    """The body, which is sent as JSON."""
    media_type: str = Field(default=JSON, pattern=r"^[\w.+-]+/[\w.+-]+$")
    """The media type of the body."""
    headers: dict[str, str] = {}
    """Additional headers. Here, the unique number is a new one in each request."""
    if_match: bool = False
    """Whether the item is read first, and its ETag is sent as `If-Match`."""
    copies: tuple[str, ...] = ()
    """The places of the body that get their values from such a read."""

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

    @field_validator("headers")
    @classmethod
    def _check_headers(cls, headers: dict[str, str]) -> dict[str, str]:
        for name, value in headers.items():
            if not _HEADER.fullmatch(f"{name}: {value}"):
                raise ValueError(f"expected a name without spaces and a value on one line for the header {name!r}")
        return headers

    @model_serializer(mode="wrap")
    def _to_line(self, serialize: Any) -> Any:
        is_line = self.body is None and not self.headers and not self.reads_first
        return self.request if is_line else serialize(self)

    @property
    def reads_first(self) -> bool:
        return self.if_match or bool(self.copies)

    @property
    def method(self) -> str:
        return self.request.partition(" ")[0]

    @property
    def path(self) -> str:
        return self.request.partition(" ")[2]

    def placeholders(self) -> Iterator[re.Match[str]]:
        return templates.placeholders([self.request, self.body, self.headers])


def _as_json(value: Any) -> Any:
    """Replaces the values that YAML has and JSON lacks, such as dates, by their text."""
    if isinstance(value, dict):
        return {str(name): _as_json(part) for name, part in value.items()}
    if isinstance(value, list):
        return [_as_json(part) for part in value]
    return value if isinstance(value, str | int | float | None) else str(value)


class Mark(_Part):
    """The value by which an item is recognized: its place, and its template.

    The template has the item's unique number. If no field has room for that, it is the server's identifier.
    """

    place: str
    reads: str

    @field_validator("reads")
    @classmethod
    def _check_unique(cls, reads: str) -> str:
        if not templates.is_unique(reads) and not _IDENTIFIER.fullmatch(reads):
            raise ValueError(f"expected a value with <n>, or an identifier such as <got.id>, read {reads!r}")
        return reads

    @property
    def identifier(self) -> str:
        """The name of the item's value that is its mark, such as `got.id`. It is empty if the mark is a number."""
        return self.reads[1:-1] if _IDENTIFIER.fullmatch(self.reads) else ""


class Update(_Part):
    """How to write one field. In both templates, the unique number is that of the update, not that of the item."""

    update: Template
    reads: str | bool | int | float
    """What a read then returns. A constant, such as `true`, differs from the value of a new item."""
    renames: bool = False
    """Whether the field is a mark. Its new value then has the item's number (see `templates.varied`)."""


class Paging(_Part):
    """How to get the next page of a list."""

    kind: Literal["page", "offset", "cursor", "link"]
    """`page` or `offset` if `parameter` counts pages or rows, `cursor` if it repeats a value of the response, or `link`
    if the response names a URL, of which only the query is used."""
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
    """The request for the first page."""
    rows: str = ""
    """The place of the array in the response."""
    mark: Mark
    """How to recognize an item in a row."""
    longest: int = Field(ge=1)
    """The most rows that were seen in one response. A response with fewer rows was not cut off."""
    paging: Paging | None = None
    """How to get the further pages."""
    eventual: bool = False
    """Whether the list shows a create or a delete only after a delay."""
    fields: dict[str, str] = {}
    """For each field that the rows show, its place in a row."""
    row_as: str | None = None
    """The place in the response to a create that a row corresponds to, if a row gives the address of its item."""
    location: str = ""
    """The place in a row that ends like the `Location` header of the item's create."""


class Job(_Part):
    """How to get the identifier of an item whose create only starts a job. An empty place is the `Location` header."""

    id: str = ""
    """The place in the response to the create that gives `<got.job>`."""
    read: Template
    """The request that reads the job."""
    result: str = ""
    """The place in the response to `read` that gives `<got-location>`, once the job has finished."""


class Resource(_Part):
    """A kind of item that can be created and read. Everything here held for one client without faults."""

    parents: dict[str, str] = {}
    """The resources of which an item must exist first, by the names that the templates use for them."""
    own_parents: tuple[str, ...] = ()
    """The parents of which each item needs a new one, as in a one-to-one relation."""
    create: Template
    """The request that creates an item."""
    job: Job | None = None
    """The job that a create starts, if it does not create the item at once."""
    extras: dict[str, Any] = {}
    """Further fields for the body of `create`. An item that is to be a parent does not get them."""
    read: Template
    """The request that reads an item."""
    mark: Mark
    """How to recognize the item in the response to `read`: a `place`, and the value that it `reads`. That value has
    `<n>`, or is an identifier such as `<got.id>`."""
    parts: dict[str, Template] = {}
    """Further reads that show what a create stored. `content` treats each as a field with the given name."""
    content: dict[str, Any] = {}
    """What a read shows of a create with `extras`, by place. `*` stands for all elements of an array, null for any
    value, and `<origin>` for the scheme and the host of a URL."""
    overwritten: tuple[str, ...] = ()
    """The places of `content` that an update of another field changes."""
    fields: dict[str, Update] = {}
    """For each place in the response to `read`, the `update` that writes only that field, and what a read then `reads`.
    With `renames`, the field is the mark."""
    list: Listing | None = None
    """How to list the items."""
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
    reuses_ids: bool = False
    """Whether a new item may get the identifier of a deleted one. This matters only if that is the mark."""
    redirects: bool = False
    """Whether the status 303 acknowledges a write."""
    delay: float = Field(default=0, ge=0, le=60)
    """The seconds after which a read shows a write."""
    views: tuple[Template, ...] = ()
    """Other reads that succeed for every item."""
    notes: tuple[str, ...] = ()
    """What does not hold, and is therefore not checked. A note that begins with `suspected` prevents a pass."""

    @field_validator("extras", "content")
    @classmethod
    def _check_values(cls, values: dict[str, Any]) -> Any:
        return _as_json(values)

    @property
    def full_create(self) -> Template:
        if not self.extras:
            return self.create
        return self.create.model_copy(update={"body": places.merged(self.create.body, self.extras)})

    def placeholders(self) -> Iterator[re.Match[str]]:
        yield from templates.placeholders([self.extras, self.content, self.mark.reads])
        for template in self._requests():
            yield from template.placeholders()

    def _requests(self) -> Iterator[Template]:
        yield self.create
        yield from self.parts.values()
        yield self.read
        yield from (field.update for field in self.fields.values())
        yield from self.views
        if self.job:
            yield self.job.read
        if self.list:
            yield self.list.request
        if self.delete:
            yield self.delete

    @model_validator(mode="after")
    def _check_placeholders(self) -> Self:
        uses = [(placeholder[0], placeholder["parent"]) for placeholder in self.placeholders()]
        for user, parent in (*uses, *(("`own_parents`", parent) for parent in self.own_parents)):
            if parent and parent not in self.parents:
                hint = did_you_mean(parent, self.parents)
                raise ValueError(f"{user} refers to {parent!r}: {hint}expected a name in `parents`")
        for template in (self.create, self.full_create, *([self.list.request] if self.list else [])):
            if template.reads_first:
                raise ValueError("`create` and `list` have no item, so they cannot use `if_match` or `copies`")
            for placeholder in template.placeholders():
                if placeholder["value"] and not placeholder["parent"]:
                    raise ValueError(f"`create` and `list` have no item, so they cannot use {placeholder[0]}")
        if not self.mark.identifier and not templates.is_unique([self.create.request, self.create.body]):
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

    version: Literal[1, 2] = VERSION
    host: str = Field(default="", pattern=r"^[\w.-]*$")
    """The name in the `Host` header, if the service refuses that of its node."""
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
