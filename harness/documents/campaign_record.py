"""The lines of campaign.jsonl, and the types of their fields. The file is untrusted input, so sizes are limited.

A field of the type `Json` holds state of the search. Its own model validates it, so damage there does not cost more.
The type parameters stand for the dataclasses of `harness.search`, which read and write those parts of a line.
"""

from collections.abc import Mapping
from typing import Annotated, NotRequired, TypedDict, TypeVar

from pydantic import AfterValidator, Field, GetPydanticSchema

from splitbrain.harness.basics.json_types import Json, JsonObject, VerdictName
from splitbrain.harness.documents.campaign import OverloadResult

ITEMS_MAX = 256
CHARS_MAX = 2_000


def safe_text(stored: str) -> str:
    """Limits the length of a text, and replaces lone surrogates, which cannot be printed."""
    return stored.encode("utf-8", "replace").decode()[:CHARS_MAX]


_Item = TypeVar("_Item")

Text = Annotated[str, AfterValidator(safe_text)]
Count = Annotated[int, Field(strict=True, ge=0, le=(1 << 63) - 1)]
Seconds = Annotated[float, Field(strict=True, ge=0, lt=1e12)]
Items = Annotated[tuple[_Item, ...], Field(max_length=ITEMS_MAX)]
Named = Annotated[Mapping[Text, _Item], Field(max_length=ITEMS_MAX)]


def always_written(*names: str) -> GetPydanticSchema:
    """Makes the schema require fields whose defaults are only a convenience of the constructor."""
    return GetPydanticSchema(get_pydantic_json_schema=lambda kind, of: {"allOf": [of(kind), {"required": list(names)}]})


class TourEntry(TypedDict):
    """How the situations of a target are measured."""

    workload: Text
    obstacles: Named[Text]
    """The reason for each situation that is impossible."""


class ExcuseEntry(TypedDict):
    """A weakened promise of a vendor. An empty `workload` stands for a loss of writes, and no `faults` for none."""

    target: Text
    workload: Text
    faults: list[Text]
    promise: Text
    remedy: Text
    source: Text


class ProspectsEntry(TypedDict):
    """Where the runs of a target look for surprises."""

    excuses: Annotated[list[ExcuseEntry], Field(max_length=ITEMS_MAX)]
    gaps: Named[list[Text]]
    """The fault families under which no claim states the ideals of each workload. "" stands for no fault."""
    is_strict: NotRequired[bool]
    """Whether a surprise fails the invocation."""


class ProfileEntry[Essential = JsonObject](TypedDict, total=False):
    """The measurements of a target, or one of the last six fields. Older readers refuse new kinds of line."""

    target: str
    bounds: JsonObject
    measured: Json
    """As in `profiles` of `campaign --json`."""
    settings: str
    """A hash of the target's options."""
    files: Annotated[dict[str, str], Field(max_length=ITEMS_MAX)]
    """The SHA-256 hashes of further files that the runs of `target` have read, by path."""
    scope: Json
    """The experiments that the search can make."""
    essentials: Annotated[list[Essential], Field(max_length=ITEMS_MAX)]
    """What a pass of the latest invocation needs."""
    overload: OverloadResult
    prospects: ProspectsEntry
    stopped: VerdictName
    """The best verdict that is left to the invocation, because an interrupt or an error has ended it early."""


class RecordLine[Call = JsonObject, Run = JsonObject, Essential = JsonObject](TypedDict, total=False):
    """A line of a campaign's record. The first has `format` and `campaign`, and every other line has one field."""

    format: int
    campaign: str
    call: Call
    run: Run
    measuring: Run
    """A measuring run without a violation or an error."""
    profile: ProfileEntry[Essential]
