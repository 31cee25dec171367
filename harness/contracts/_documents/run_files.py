"""The JSON files of a run folder other than its result, and the manifest of an exported run."""

from __future__ import annotations

from typing import Annotated, Literal, NotRequired, TypedDict

from splitbrain.harness.contracts._documents.fields import Json, JsonObject, between, default


class EpochDocument(TypedDict):
    """epoch.json: the start of the run on the cluster's clock, and on the controller's."""

    cluster_ns: int
    utc_ns: int


class OriginDocument(TypedDict):
    """origin.json: the command that made the run."""

    command: str
    """Its name without any arguments, such as `splitbrain gate`."""
    invocation: str
    """A random ID, which all runs of one invocation share."""


class StatementsLine(TypedDict):
    """A line of statements.jsonl: the SQL statements that one operation has sent."""

    index: int
    """The index of the operation's invocation in the history."""
    statements: list[str]


class MessagesHeader(TypedDict):
    """The first line of messages.jsonl."""

    format: int
    why: NotRequired[str]
    """Why the file has no messages."""


class SceneLine(TypedDict):
    """The line of messages.jsonl that precedes the messages around one violation."""

    scene: int
    type: str
    key: Json
    ops: list[int]
    start_ns: int
    end_ns: int
    left_out: int


class MessageDocument(TypedDict):
    """A network message."""

    source: str
    dest: str
    sent_ns: int
    ended_ns: int | None
    fate: Literal["arrived", "held", "cut", "lost", "down", "closed", "late", "under way"]
    faults: list[str]
    type: str
    body: str
    cut: bool
    """Whether the body is truncated."""
    about: bool
    """Whether the message concerns the violation."""
    process: int | None


class MessageLine(MessageDocument):
    scene: int


class ExchangesHeader(TypedDict):
    """The first line of exchanges.jsonl."""

    format: int
    notes: list[str]


class _EntryFields(TypedDict):
    kind: str
    node: str
    source: str
    """The log, fault, claim, process or connection."""
    text: str
    peer: NotRequired[str]
    reply: NotRequired[str]
    outcome: NotRequired[str]
    is_error: NotRequired[bool]
    plain_text: NotRequired[str]
    """The text without the framing of its protocol."""
    plain_reply: NotRequired[str]
    arrived_ns: NotRequired[int | None]
    answered_ns: NotRequired[int | None]
    replied_ns: NotRequired[int | None]


class TimelineEntry(_EntryFields):
    """Something that happened in a run. Optional fields are absent if they are empty."""

    time_ns: int | None
    """Counts from the start of the load. Null for a log line whose time is unknown."""


class ExchangeLine(_EntryFields):
    """A request and its reply in exchanges.jsonl."""

    time_ns: int


DiskAction = Literal[
    "open", "create", "link", "write", "begin-sync", "sync", "truncate", "rename", "exchange", "remove", "loss"
]


class DiskCallsHeader(TypedDict):
    """The first line of disk-calls.jsonl."""

    start_ns: int
    """From this time until `end_ns`, no call is missing."""
    end_ns: int
    values: list[str]
    """The values that were looked for in the written bytes."""


class ValuePlace(TypedDict):
    """The bytes of a file in which a value of a violation was found."""

    value: str
    """The key and the value, as in `4=57`, or an ID."""
    offset: int
    size: int


class DiskCallLine(TypedDict):
    """A call that a node made on a file, or what a power loss left of a file, in disk-calls.jsonl."""

    time_ns: int
    node: str
    action: DiskAction
    """`begin-sync` is a sync that never ended."""
    file: str
    """The name that the file had at that time. The name of a directory ends with `/`, and `/` is the whole disk."""
    offset: NotRequired[int]
    """The start of a write, or of a sync that covers only a part of its file."""
    size: NotRequired[int]
    """The length of a write or of such a sync, or the size after a truncation or a loss. A loss without it has removed
    the name."""
    error: NotRequired[str]
    """The error of a failed call, such as `EIO`. The rest of a short write is a failed write of its own."""
    new_name: NotRequired[str]
    began_ns: NotRequired[int]
    """The time at which a sync began. It covers the writes until then."""
    is_mapped: NotRequired[bool]
    """Whether a write consists of stores to mapped memory, which are noticed up to five seconds late."""
    lost: NotRequired[list[list[int]]]
    """The start and the end of each range within the file that a loss has changed."""
    values: NotRequired[list[ValuePlace]]
    """The values in a write, or in the file after a loss."""


class CoreLine(TypedDict):
    """A line of a snapshot's cores.jsonl. `paths` are the files that the process has mapped."""

    node: str
    file: str
    executable: str
    paths: list[str]


class ProtocolProblem(TypedDict):
    """One kind of a node's violations of the protocol. `text` quotes the first."""

    node: str
    text: str
    count: int


class NetworkSummary(TypedDict):
    """logs/network/messages.json: the numbers of messages of Maelstrom nodes, and their violations of the protocol."""

    between_nodes: int
    with_clients: NotRequired[int]
    """Absent in the runs of early releases."""
    late_answers: int
    services: Annotated[list[str], default([])]
    problems: list[ProtocolProblem]


class ScenarioResult(TypedDict):
    """pytest.json: how the test of a scenario ended, whatever its `xfail` marker expects."""

    ending: Literal["passed", "failed", "skipped", "undecided", "broken"]
    """`undecided` if a fault was not applied, and `broken` if the test could not be executed."""
    text: str
    log: NotRequired[list[str]]
    """The failed statement and its exception."""
    details: NotRequired[str]
    """Why the test's file could not be collected."""
    reports: NotRequired[list[JsonObject]]
    """The serialized reports of pytest. Absent if the test's process hung or died."""
    observed: NotRequired[JsonObject]
    """What may make the test differ from the one that the user's session collected."""


class ExportManifest(TypedDict):
    """export.json, in the file that `splitbrain export` writes."""

    format: int
    target: NotRequired[str]
    seed: Annotated[int, between(0, (1 << 63) - 1)]
    withheld: Annotated[list[str], default([])]
    """The files that were left out because they may hold a secret."""
    masked: Annotated[list[str], default([])]
    """The files whose copies have masks in place of secrets."""
    origins: Annotated[list[str], default([])]
    """The files from which the plan's secrets come."""
    variables: Annotated[dict[str, str], default({})]
    """The values that `--include` added."""
