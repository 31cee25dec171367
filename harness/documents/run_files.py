"""The JSON files of a run directory other than its result, and the manifest of an exported run."""

from typing import Annotated, Literal, NotRequired, TypedDict

from splitbrain.harness.basics.json_types import Json, JsonObject, between, default


class EpochDocument(TypedDict):
    """epoch.json: the start of the run on the cluster's clock, and on the controller's."""

    cluster_ns: int
    utc_ns: int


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


class ExchangesHeader(TypedDict):
    """The first line of exchanges.jsonl."""

    format: int
    notes: list[str]


class DiskCallsHeader(TypedDict):
    """The first line of disk-calls.jsonl."""

    start_ns: int
    """From this time until `end_ns`, no call is missing."""
    end_ns: int
    values: list[str]
    """The values that were looked for in the written bytes."""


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


# simulation.json: the supervisor's report on a simulation of real programs.
#
# `SimulationDocument` is the whole file. Each reader validates only the part that it needs.


class SimulatedProgram(TypedDict):
    name: str
    node: NotRequired[str]
    pid: NotRequired[int]
    alive: NotRequired[bool]
    status: NotRequired[int | None]
    cpu_s: NotRequired[float | None]
    refused: NotRequired[list[str]]


class RefusalDocument(TypedDict):
    """The first time that the simulator refused a feature to a program."""

    program: str
    feature: str
    refused_ns: int
    kind: Literal["ordinary", "network", "local"]
    """`ordinary` if common machines refuse the feature too. Otherwise, whether it carries messages to other nodes."""
    reaction: Literal["none", "output", "exit"]
    """Whether a refused thread wrote a message or ended before it started other work."""


class ControlDocument(TypedDict):
    """The result of the same plan without faults. It is executed only if a refusal may explain a violation."""

    works: bool
    refused: list[str]
    """The features that were refused in that run."""


class ComparedShortfall(TypedDict):
    """An entry of control.json: what the same load without faults shows of the shortfall in a marker."""

    event: int
    figure: str
    is_shown: bool
    is_served: bool
    """Whether the control run served such requests on as many nodes as the run did before its faults."""


class DeathDocument(TypedDict):
    """A process that failed just after the simulator had refused it a feature."""

    node: str
    command: str
    feature: str
    refused_ns: int
    is_fatal: bool


class SimulationReport(TypedDict):
    """The fields of simulation.json that judging needs."""

    hash: str
    virtual_ns: int
    calls: int
    unsupported: dict[str, int]
    chance: dict[str, int]
    programs: list[SimulatedProgram]
    refusals: Annotated[list[RefusalDocument], default([])]
    control: NotRequired[ControlDocument]
    deaths: Annotated[list[DeathDocument], default([])]
    machine: Annotated[list[str], default([])]
    request_kinds: Annotated[list[JsonObject], default([])]
    crash_points: Annotated[list[JsonObject], default([])]
    foreign_changes: Annotated[dict[str, list[list[str]]], default({})]
    cpu_s: NotRequired[dict[str, float]]
    early_certificates: NotRequired[dict[str, int]]


class WaitDocument(TypedDict):
    """A wait of a second or more on a TCP connection. Times are those of the simulated wall clock."""

    node: str
    pid: int
    command: str
    peer: str
    port: int
    is_caller: bool
    awaited: str
    since_ns: int
    until_ns: int
    limit: str
    timeout_ns: int | None
    keepalive_s: int | None
    peer_states: list[list[int | str]]
    """Pairs of a time and a state."""


class RecordedWaits(TypedDict):
    found: list[WaitDocument]
    omitted: int


class WaitsReport(TypedDict):
    """The field of simulation.json that the diagnosis needs. Damage to it does not keep a run from being judged."""

    waits: RecordedWaits


class LinkDocument(TypedDict):
    """The calls from one node to another. A list of durations has pairs of milliseconds and a count."""

    caller: str
    callee: str
    calls: NotRequired[int]
    timeouts_ms: NotRequired[list[list[int]]]
    """The timeouts of waits for one reply. `unbounded` counts the waits that had none."""
    unbounded: NotRequired[int]
    loop_timeouts_ms: NotRequired[list[list[int]]]
    gave_up_ms: NotRequired[list[list[int]]]
    """The times after which the caller closed a stalled connection."""
    longest_ms: NotRequired[int]


class MeasuringReport(TypedDict, total=False):
    """The fields of simulation.json from which a campaign measures a target."""

    dependencies: list[LinkDocument]
    disks: dict[str, dict[str, int]]
    """The numbers of `syncs` and `renames` of each node."""
    with_workers: list[str]
    """The nodes whose programs have kept child processes, other than the only child of a wrapper."""
    activity: list[int]
    """The system calls in each tenth of a virtual second, for the first five minutes."""
    traffic: JsonObject
    """The requests between nodes in each second of that time."""
    cpu_samples: list[list[float]]
    """Pairs of a virtual time in nanoseconds and the CPU seconds that the simulation had used by then."""
    has_cached_disks: bool
    """Whether the reused disks with which the run began are in the cache."""


class SimulationDocument(SimulationReport, MeasuringReport):
    """The report on a simulation of real programs."""

    ended: Literal["until", "limit", "stop", "deadlock", "interrupted", "stuck"]
    """`until` if the harness exited, with `status`. For `stuck`, `why` has the reason."""
    status: int | None
    why: str | None
    wall_ns: int
    supervisor_s: float
    """The CPU time of the simulator itself."""
    shortcuts: int
    """The system calls that were skipped because they would have found no data."""
    clock_reads: int
    messages: int
    bytes: int
    refused: dict[str, int]
    """The system calls that failed as if the kernel did not implement them."""
    waits: NotRequired[RecordedWaits]
