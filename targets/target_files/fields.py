"""The fields of a target file, and their validation."""

# ruff: noqa: RUF012  (pydantic copies mutable defaults)

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Annotated, Any, Literal, Self

from pydantic import (
    AfterValidator,
    BeforeValidator,
    ConfigDict,
    Field,
    ValidationError,
    ValidationInfo,
    model_validator,
)

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.options import JsonText
from splitbrain.harness.basics.plugins import printed_checker_name
from splitbrain.harness.basics.text import did_you_mean, known_spelling, name_list, no_such
from splitbrain.harness.basics.yaml_files import Location, with_command
from splitbrain.harness.contracts.checker import Expectation
from splitbrain.harness.contracts.protocol import WireProtocol
from splitbrain.harness.contracts.system import ALL_FAULTS
from splitbrain.harness.plans.capacity import ALL, Capacity
from splitbrain.harness.plans.plan import EXPECTATION
from splitbrain.targets.target_files import field_types, http, sections, templates
from splitbrain.targets.target_files.field_types import (
    AS_TYPED,
    NODE,
    ClientWords,
    Count,
    FileBeside,
    Names,
    NodeWords,
    Path_,
    Port,
    Seconds,
    Strict,
    Text,
    Words,
    beside,
    check_placeholders,
    folder_of,
    invalid,
)
from splitbrain.targets.target_files.operations import DELETING, OPERATIONS
from splitbrain.targets.target_files.protocol import PROTOCOL_KIND, described_protocol, filled_options, read_options
from splitbrain.targets.target_files.sections import (
    LEADERSHIP,
    DroppedClaims,
    MembershipFields,
    NodeFields,
    NodeList,
    OperatorEntries,
    Override,
    Peers,
    Role,
    RoleName,
    SuiteEntries,
    TrialFields,
    check_nodes,
    nodes_of,
)

PORT = 8080

OPERATION = ("key", "value", "from", "to", "amount", "id", "units")
"""The placeholders available in an HTTP request.

`key` and `value` are the operation's key and value. The other placeholders are parts of a structured value.
"""

DELETE = "delete"
"""The name of the request that deletes a key. The client sends this request when a workload writes null."""

_REQUEST = re.compile(r"([A-Z]+) (/\S*)")
_HEADER = re.compile(r"[\w!#$%&'*+.^`|~-]+: [^\r\n\0]*", re.ASCII)


def _statuses(raw: object) -> object:
    """Expands a shorthand such as `200` or `[200, 204]`. The result maps each status to the result path `body`."""
    if isinstance(raw, int):
        return {raw: "body"}
    return dict.fromkeys(raw, "body") if isinstance(raw, list) else raw


def _result(raw: Any) -> Any:
    if isinstance(raw, str):
        http.check_result_path(raw)
    return raw


Status = Annotated[int, Field(ge=100, le=599)]
Results = Annotated[dict[Status, Annotated[Any, AfterValidator(_result)]], BeforeValidator(_statuses)]


def _pattern(raw: str) -> str:
    try:
        re.compile(raw)
    except re.error as problem:
        raise ValueError(f"invalid regular expression {raw!r}: {problem}") from None
    return raw


class Case(Strict):
    """An entry of `cases`. It applies to a response that meets all of its conditions."""

    status: Status | None = None
    """The status that the response must have."""
    path: Annotated[str, AfterValidator(_result)] = "body"
    """The part of the body to test. If that part is absent, the case does not apply."""
    equals: Text | None = None
    """The text that the part must equal."""
    contains: Text | None = None
    """A text that the part must contain."""
    matches: Annotated[Text, AfterValidator(_pattern)] | None = None
    """A regular expression that must match somewhere in the part."""
    outcome: Literal["done", "refused", "indeterminate"]
    """`done`, `refused` if the operation certainly did not happen, or `indeterminate`."""
    result: Annotated[Any, AfterValidator(_result)] = "body"
    """The result, as a constant or a path."""


class Request(Strict):
    """The HTTP request for an operation, and the interpretation of the response."""

    request: str
    """The method and the path, such as `GET /kv/{key}`."""
    body: Annotated[Any, JsonText] = None
    """The body. A string is sent as it is, and any other value as JSON."""
    headers: dict[str, Text] = {}
    """Additional headers."""
    done: Results = {200: "body", 201: "body", 204: "body"}
    """The statuses that mean success. A mapping gives each its result: a constant, or a path such as `body.value`."""
    refused: Results = {}
    """The statuses that mean that the request certainly had no effect. `{409: body.value}` also extracts the current
    value, and `{404: null}` says that the key was absent; so does null with 410, but with no other status. Checkers
    verify that value, so extract it only if it caused the refusal."""
    optional: bool = False
    """Whether a result that is absent from the JSON body is null."""
    succeeded: Annotated[str, AfterValidator(_result)] | None = None
    """The path to a flag that must be true as well as the status. Otherwise, the operation did not happen."""
    cases: list[Case] = []
    """Rules that decide the outcome from the body. The first that applies takes precedence over the fields above."""

    @model_validator(mode="after")
    def _makes_sense(self) -> Request:
        if not _REQUEST.fullmatch(self.request):
            raise ValueError(f"request: write a method and a path, such as GET /kv/{{key}}, not {self.request!r}")
        if isinstance(self.body, Mapping) and list(self.body.values()) == [None]:
            raise ValueError(f'body: write "{{{next(iter(self.body))}}}" in quotes: without them it is a YAML mapping')
        check_placeholders([self.path, self.body, self.headers], OPERATION, templates.IN_REQUEST)
        for line in (f"{name}: {value}" for name, value in self.headers.items()):
            if not _HEADER.fullmatch(line):
                raise ValueError(f"headers: expected a name without spaces and a value on one line, got {line!r}")
        if both := sorted(self.done.keys() & self.refused.keys()):
            raise ValueError(f"status {both[0]} is listed under both done and refused")
        return self

    @property
    def method(self) -> str:
        return self.request.partition(" ")[0]

    @property
    def path(self) -> str:
        return self.request.partition(" ")[2]


CONVENTION: Mapping[str, Any] = {
    "read-write": {
        "read": {"request": "GET /kv/{key}", "done": {200: "body", 404: None}},
        "write": {"request": "PUT /kv/{key}", "body": "{value}", "done": [200, 201, 204]},
    }
}
"""The default HTTP API, used when a target file describes no client."""


def _requests(described: dict[str, dict[str, Request]]) -> dict[str, dict[str, Request]]:
    described = {_check_workload(workload): requests for workload, requests in described.items()}
    for workload, requests in described.items():
        known = OPERATIONS.get(workload, requests)
        named = [*known, DELETE] if workload in DELETING else known
        for f in requests:
            if f not in named:
                raise ValueError(
                    f"{workload} has no operation {f!r}: {did_you_mean(f, named)}it has {name_list(named)}"
                )
        if missing := [f for f in known if f not in requests]:
            raise ValueError(f"{workload} also needs a request for {name_list(missing)}")
    return described


def _check_workload(name: str) -> str:
    known = plugins.names("workloads")
    name = known_spelling(name, known)
    if name not in known:
        raise ValueError(no_such("workload", name, known))
    return name


def _class(raw: str, info: ValidationInfo) -> str:
    """Validates a class reference such as `client.py:Client`, and returns the reference with an absolute file path."""
    file, colon, name = raw.rpartition(":")
    if not colon or not name.isidentifier() or not file.endswith(".py"):
        raise ValueError(f"expected FILE:CLASS, such as client.py:Client, got {raw!r}")
    folder = folder_of(info)
    return f"{beside(folder, file)}:{name}" if folder is not None else raw


_KINDS = ("http", "command", "python")
"""The kinds of client other than a protocol."""


class Client(Strict):
    """The `client` field of a target file: a protocol, HTTP requests, a client program, or a Python class.

    A protocol is written as its name, or as a field with that name which holds its options.
    """

    model_config = ConfigDict(frozen=True, extra="allow")

    http: Annotated[dict[str, dict[str, Request]], AfterValidator(_requests)] | None = None
    """The request for each operation, grouped by workload."""
    command: ClientWords | None = None
    """A client program, which exchanges lines of JSON with splitbrain."""
    python: Annotated[str, AfterValidator(_class)] | None = None
    """A client class, such as `client.py:Client`."""
    shared: bool = False
    """Whether one process of `command` serves all clients."""
    workloads: list[Annotated[str, AfterValidator(_check_workload)]] = []
    """The workloads of a class or a program; `read-write` by default. For a protocol, a selection of its workloads."""

    @model_validator(mode="before")
    @classmethod
    def _names_exist(cls, raw: Any, info: ValidationInfo) -> Any:
        protocols = plugins.names(PROTOCOL_KIND)
        if isinstance(raw, str):
            if re.search("[@=]|:/|//", raw):  # not quoted, because it may hold a password
                raise ValueError(
                    f"expected the name of a protocol ({name_list(protocols)}), not a connection string: the nodes "
                    'supply the address, and a login is written as {postgresql: {user: app, password: "${PASSWORD}"}}'
                )
            if known_spelling(raw, protocols) not in protocols:
                raise ValueError(no_such("protocol", raw, protocols))
            raw = {raw: {}}
        if not isinstance(raw, Mapping):
            return raw
        known = [*cls.model_fields, *protocols]
        for name in raw:
            if known_spelling(str(name), known) not in known:
                raise invalid((name,), no_such("field or protocol", str(name), known))
        fields = {known_spelling(name, known): value for name, value in raw.items()}
        return fields | {name: read_options(name, fields[name], info) for name in protocols if name in fields}

    @model_validator(mode="after")
    def _one_kind(self) -> Client:
        kinds = [*(name for name in _KINDS if getattr(self, name) is not None), *(self.model_extra or ())]
        if len(kinds) != 1:
            found = " and ".join(kinds) or "none"
            raise ValueError(f"set exactly one of http, command, python and the name of a protocol; found {found}")
        if self.http is not None and self.workloads:
            raise ValueError("workloads: not allowed with http, because http already lists the workloads")
        if self.shared and self.command is None:
            raise ValueError("shared: only allowed with command")
        return self

    @model_validator(mode="after")
    def _protocol_accepts_options(self) -> Client:
        if not self.protocol:
            return self
        try:
            offered = self._described_protocol().workloads
        except UsageError as problem:
            raise invalid((self.protocol,), str(problem)) from None
        if others := [name for name in self.workloads if name not in offered]:
            raise invalid(("workloads",), f"{self.protocol} has no client for {others[0]}: it has {name_list(offered)}")
        return self

    @property
    def protocol(self) -> str | None:
        """The name of the protocol, if the client is one."""
        return next(iter(self.model_extra or ()), None)

    @property
    def protocol_options(self) -> dict[str, Any]:
        return filled_options(next(iter((self.model_extra or {}).values()), {}))

    @property
    def usual_port(self) -> int | None:
        """The port on which the servers of the protocol usually listen."""
        return self._described_protocol().port if self.protocol else None

    @property
    def served(self) -> tuple[str, ...]:
        """The workloads that the client supports."""
        usual = self._described_protocol().workloads if self.protocol else ("read-write",)
        return tuple(self.http or self.workloads or usual)

    def _described_protocol(self) -> WireProtocol:
        """Creates the protocol to read its attributes, which is possible before the secrets are known."""
        return described_protocol(str(self.protocol), self.protocol_options)


def _promise(raw: object) -> object:
    return raw if isinstance(raw, Mapping) and "expect" in raw else {"expect": raw}


def _expectation(raw: Any) -> Any:
    try:
        expected = Expectation.parse(raw)
    except UsageError as problem:
        raise ValueError(str(problem)) from None
    name = plugins.spelled("checkers", expected.name)
    if name not in plugins.names("checkers"):
        raise ValueError(no_such("checker", expected.name, map(printed_checker_name, plugins.names("checkers"))))
    return raw


_NO_FAULTS = "none"


def _claimed(names: list[str], info: ValidationInfo) -> list[str]:
    """Rejects a mistyped fault, with which no run would check the claim. A stored plan may name a missing plugin."""
    if names == [_NO_FAULTS]:
        return names
    known = plugins.names("nemeses")
    names = [known_spelling(name, known) for name in names]
    if info.context and info.context.get(AS_TYPED) and (unknown := [name for name in names if name not in known]):
        raise ValueError(no_such("nemesis", unknown[0], known))
    return names


class Promise(Strict):
    """An entry of `claims`: an expectation such as `linearizable`, or a mapping with these fields."""

    id: Annotated[str, Field(pattern=r"^[A-Za-z0-9][A-Za-z0-9._-]*$")] | None = None
    """The claim's ID; the name of its checker by default."""
    expect: Annotated[EXPECTATION, AfterValidator(_expectation)]
    """The expectation, as in a plan."""
    workload: Annotated[str, AfterValidator(_check_workload)] | None = None
    """The workload; by default, each that supports the checker."""
    nemeses: Annotated[list[str], AfterValidator(_claimed)] | None = None
    """The faults under which the claim holds, or `[none]`. By default, it holds under all but `corruption`, `wipe`
    and `surge`."""

    def faults(self, usual: Iterable[str]) -> frozenset[str]:
        """Returns the fault families under which the claim holds. `nemeses: [none]` means only without faults."""
        return frozenset(self.nemeses or usual) - {_NO_FAULTS}


class Leader(Strict):
    """The HTTP request that asks a node which node is the leader."""

    request: str
    """The method and the path."""
    value: Annotated[str, AfterValidator(_result)] = "body"
    """The path to the leader's name, address or URL, or to a flag that is true on the leader itself."""
    port: Port | None = None
    """The port for the request; by default, that of the clients."""
    equals: Text | None = None
    """If this is set, the leader is the node that returns this text."""


def _ready(raw: object) -> object:
    if isinstance(raw, str) and not raw.startswith("/"):
        raise ValueError(
            "write a path that every node answers with 200 once it is ready, such as /health, or else write "
            f"{{command: ...}} or {{operation: write}}; got {raw!r}"
        )
    return {"path": raw} if isinstance(raw, str) else raw


class Ready(Strict):
    """The check that must succeed before the load. It has exactly one of `path`, `command` and `operation`."""

    path: Annotated[str, Field(pattern="^/")] | None = None
    """A path that must answer `GET` with the status 200. `ready: /health` is short for it."""
    command: NodeWords | None = None
    """A command that must exit with 0 on the node."""
    operation: Literal["read", "write"] | None = None
    """`read` or `write`, which the client must perform successfully. `write` needs a client for `read-write` or
    `register`."""
    nodes: Names = []
    """The roles or nodes to check; by default, those that serve clients."""

    @model_validator(mode="after")
    def _one_kind(self) -> Ready:
        kinds = [name for name in ("path", "command", "operation") if getattr(self, name) is not None]
        if len(kinds) != 1:
            raise ValueError(f"set exactly one of path, command and operation; found {' and '.join(kinds) or 'none'}")
        return self


def _token_pattern(raw: bool | str) -> bool | str:
    if not isinstance(raw, str):
        return raw
    return raw.lower() == "true" if raw.lower() in ("true", "false") else _pattern(raw)


class Step(Strict):
    """An entry of `setup`: a command, or a mapping with these fields."""

    command: NodeWords
    """The command, which runs like the node's first program."""
    node: str | None = None
    """The node on which it runs; by default, the first that serves clients. A role stands for its first node."""
    retry: bool = True
    """Whether a failed step is repeated until `ready_timeout` expires."""
    token: Annotated[bool | str, AfterValidator(_token_pattern)] = False
    """Supplies `{token}` for the headers of `api`. `true` takes the last line of the output. A regular expression takes
    its last match, or the first group of that match."""


class Replica(Strict):
    """The `replica` field: a command, or a mapping with these fields.

    The result is a node's own copy of the data: a JSON object or list, or lines that each begin with a key.
    """

    command: NodeWords | None = None
    """A command that prints the copy. It may print 8,000 bytes, so print a digest of more."""
    request: Annotated[str, Field(pattern=r"^GET /\S*$")] | None = None
    """Instead of `command`, a request such as `GET /dump`."""
    value: Annotated[str, AfterValidator(_result)] = "body"
    """The path to the copy in the response."""
    nodes: Names = []
    """The roles or nodes to compare."""

    @model_validator(mode="after")
    def _one_kind(self) -> Replica:
        if (self.command is None) == (self.request is None):
            raise ValueError("set exactly one of command and request")
        return self


def _spared(raw: object) -> object:
    """Expands one role, or a list of roles and nodes, to a mapping that exempts each name from all faults."""
    names = [raw] if isinstance(raw, str) else raw
    return dict.fromkeys(map(str, names), ALL_FAULTS) if isinstance(names, list) else raw


def _families(names: list[str]) -> list[str]:
    known = [*plugins.names("nemeses"), ALL_FAULTS]
    names = [known_spelling(name, known) for name in names]
    if unknown := [name for name in names if name not in known]:
        raise ValueError(no_such("nemesis", unknown[0], known))
    return names


def _rejection_texts(texts: list[str]) -> list[str]:
    if not texts or not all(map(str.strip, texts)):
        raise ValueError("expected a text that only rejections contain, such as BUSY")
    return texts


def _rejoin_words(words: tuple[str, ...]) -> tuple[str, ...]:
    check_placeholders(words, (*NODE, "primary", "primary_address"))
    return field_types.with_scripts_escaped(words)


class TestFields(Strict):
    """The fields that describe how to test a system, rather than how to run it. Compose files have the same fields."""

    folder: str | None = None
    """The directory against which relative paths are resolved; by default, that of the file."""
    port: Port | None = PORT
    """The port for clients, or null. With a protocol as the `client`, its usual port is the default. A node is up when
    it accepts connections there."""
    peers: Peers = Peers()
    """The format of `{peers}` and `{nodes}`."""
    lists: dict[RoleName, NodeList] = {}
    """Named lists of nodes, for `{lists.NAME}`."""
    setup: list[Annotated[Step, BeforeValidator(with_command)]] = []
    """Commands that must succeed once, in this order, before the load. Their output is in `logs/NODE/setup.log`."""
    ready: Annotated[Ready | None, BeforeValidator(_ready)] = None
    """The check that precedes the load: an HTTP path, a command or an operation."""
    ready_timeout: Seconds | None = None
    """The time limit for the start and the setup, and again for `ready`; 60 s by default in a target file. If it is
    set, it also limits the wait for a node's ports."""
    start_date: Annotated[str, AfterValidator(field_types.normalized_date)] | None = None
    """The date at which a simulation begins, or `now`; by default 2026-01-01, or later if a TLS certificate needs
    that."""
    leader: str | Leader | None = None
    """The name of the leader, or the request that finds it, so that faults can aim at it."""
    spare: Annotated[dict[str, Annotated[Names, AfterValidator(_families)]], BeforeValidator(_spared)] = {}
    """The roles or nodes that faults must leave alone: `[web]`, or `{web: [kill, power]}` for only some faults."""
    logs: list[Path_] = []
    """Log files under `{data}` to save with the run. Standard output and standard error are always saved."""
    clients: Names = []
    """The roles or nodes to which clients connect; by default, those with a port."""
    client: Client = Client.model_validate({"http": CONVENTION})
    """The client that performs operations. By default, it sends `GET /kv/KEY` and `PUT /kv/KEY`."""
    api: Annotated[sections.ApiFields | None, BeforeValidator(sections.expand_api_shorthand)] = None
    """A test that is learned from an OpenAPI description. `api: /openapi.json` is short for its field `openapi`."""
    claims: list[Annotated[Promise, BeforeValidator(_promise)]] = []
    """The target's claims. The default is those of the protocol, or else the strongest claim of each workload."""
    drop_claims: DroppedClaims = []
    """The default claims that the target does not make, such as `no-crash`."""
    test: SuiteEntries = []
    """Your own test commands."""
    test_timeout: Seconds | None = None
    """The time for which a test command may outlast the load; 2 minutes by default. It also limits the setup of a
    template, and the total time of the final commands."""
    operator: OperatorEntries = {}
    """Maintenance commands that run as faults (docs/faults.md)."""
    promote: str | None = None
    """The name of the operator command that promotes a standby."""
    rejoin: Annotated[Words, AfterValidator(_rejoin_words)] | None = None
    """The command that makes the old primary a standby after a promotion. Without it, that node stays retired."""
    membership: MembershipFields | None = None
    """The commands that remove and add members (docs/faults.md)."""
    replica: Annotated[Replica | None, BeforeValidator(with_command)] = None
    """How to read a node's own copy of the data, for the claim `replicas-agree`."""
    capacity: Capacity = {}
    """The requests a second that each role or node answers in the simulator; unlimited by default."""
    rejections: dict[str, Annotated[Names, AfterValidator(_rejection_texts)]] = {}
    """For each role or node with a `capacity`, the texts that mark a reply as a cheap rejection."""
    restart_unhealthy: Names = []
    """The roles or nodes that are restarted if their health check keeps failing."""
    recovery_time: Seconds | None = None
    """The approximate time to recover from a fault, by which campaigns pace their faults; measured by default."""
    max_delay: Seconds | None = None
    """The longest time for which a sweep holds a message or stalls a thread; 2 minutes by default."""
    reuse_disks: bool | None = None
    """Whether the runs of a campaign begin with the disks of a finished setup. By default, a test run decides."""
    trials: list[TrialFields] = []
    """Parts of plans that every campaign also runs, with the fields `workload`, `nemeses`, `script`, `fault_times`,
    `nodes`, `concurrency`, `time`, `timeout`, `settle` and `value_size`."""

    @model_validator(mode="after")
    def _lists_exist(self) -> Self:
        for location, name in templates.lists_in(self.model_dump(exclude_unset=True)):
            if name not in self.lists:
                expected = f"expected one of {name_list(self.lists)}" if self.lists else "define it under lists"
                raise invalid(location, f"unknown list {{lists.{name}}}: {did_you_mean(name, self.lists)}{expected}")
        return self

    @model_validator(mode="after")
    def _promotion_exists(self) -> Self:
        if self.rejoin and self.promote is None:
            raise invalid(("rejoin",), "only a promotion retires a primary: set `promote` too, or remove `rejoin`")
        if (name := self.promote) is not None and name not in self.operator:
            expected = f"expected one of {name_list(self.operator)}" if self.operator else "define it under operator"
            raise invalid(
                ("promote",), f"unknown operator command {name!r}: {did_you_mean(name, self.operator)}{expected}"
            )
        return self

    @model_validator(mode="after")
    def _protocol_waits_by_itself(self) -> Self:
        if self.client.protocol and self.ready and self.ready.operation:
            raise invalid(("ready", "operation"), f"not needed: {self.client.protocol} waits until the servers answer")
        return self

    @model_validator(mode="after")
    def _token_is_supplied(self) -> Self:
        places = [place for place, step in enumerate(self.setup) if step.token]
        if self.api and self.api.needs_token and not places:
            raise invalid(("api", "headers"), "{token} needs a step in `setup` that has `token: true` and prints it")
        if places[1:]:
            raise invalid(("setup", places[1], "token"), "only one step can supply the token")
        if places and self.reuse_disks:
            raise invalid(("reuse_disks",), "not allowed with a step that supplies a token, since it skips the setup")
        return self

    def names(self) -> Iterator[tuple[Location, str]]:
        """Yields each mention of a role or a node in these fields, as `(location, name)`."""
        yield from ((("clients",), name) for name in self.clients)
        yield from ((("spare", name), name) for name in self.spare)
        yield from ((("capacity", name), name) for name in self.capacity if name != ALL)
        yield from ((("rejections", name), name) for name in self.rejections if name != ALL)
        yield from ((("restart_unhealthy",), name) for name in self.restart_unhealthy if name != ALL)
        yield from ((("setup", place, "node"), step.node) for place, step in enumerate(self.setup) if step.node)
        yield from ((("test", place, "node"), entry.node) for place, entry in enumerate(self.test) if entry.node)
        operated = {key: one.node for key, one in self.operator.items() if one.node not in LEADERSHIP}
        yield from ((("operator", key, "node"), name) for key, name in operated.items() if name)
        yield from ((("membership", "node"), one.node) for one in [self.membership] if one and one.node)
        yield from ((("test", place, "service"), one.service) for place, one in enumerate(self.test) if one.service)
        yield from ((("ready", "nodes"), name) for name in (self.ready.nodes if self.ready else ()))
        yield from ((("replica", "nodes"), name) for name in (self.replica.nodes if self.replica else ()))
        yield from ((("lists", key, "nodes"), name) for key, one in self.lists.items() for name in one.nodes)

    def check_names(self, known: Collection[str]) -> None:
        """Raises `ValidationError` if a field refers to a role or node that is not in `known`."""
        for location, name in self.names():
            if name not in known:
                hint = f"{did_you_mean(name, known)}expected one of {name_list(dict.fromkeys(known))}"
                raise invalid(location, f"there is no role or node {name!r}: {hint}")

    def check_health(self, unchecked: Iterable[tuple[str, str]]) -> None:
        """Raises `ValidationError` if one of the `unchecked` nodes, given with its role, needs a health check."""
        for name, role in unchecked:
            if {name, role, ALL}.intersection(self.restart_unhealthy):
                raise invalid(("restart_unhealthy",), f"{name} has no health check: add one, or leave the node out")


class Fields(TestFields, NodeFields):
    """The fields of a target file, except `name`.

    Without `roles`, the fields of `NodeFields` describe every node. With `roles`, they are defaults for each role.
    """

    count: Count | None = None
    """A fixed number of nodes, which are named `n1`, `n2` and so on. By default, the plan's `nodes` decides."""
    overrides: dict[str, Override] = {}
    """The node fields of individual nodes, such as `{n1: {command: ./kv --bootstrap}}`."""
    roles: dict[RoleName, Role] = {}
    """Groups of nodes, each with its own node fields."""
    packages: list[str] = []
    """For `docker`, the Debian packages that the program needs. If they include Python modules, `python3` and `python`
    are Debian's Python."""
    image: str | None = None
    """For `docker`, the base image; a slim Python image by default."""
    dockerfile: FileBeside | None = None
    """For `docker`, a Dockerfile instead of `image`. The file's directory is the build context, so exclude `runs` in
    `.dockerignore`."""
    standalone: bool = False
    """Whether campaigns also test a single node."""
    variants: dict[RoleName, Override] = {}
    """Named sets of node fields under which the claims hold too. Campaigns test each."""
    variant: str | None = None
    """The variant to run."""

    @model_validator(mode="before")
    @classmethod
    def _one_server_of_an_api(cls, fields: Any) -> Any:
        """Several copies of a web application would each have their own data, and so seem to lose writes."""
        has_own_size = not isinstance(fields, Mapping) or fields.keys() & {"count", "roles", "overrides", "standalone"}
        return fields if has_own_size or not fields.get("api") or "client" in fields else {**fields, "count": 1}

    @model_validator(mode="before")
    @classmethod
    def _port_of_the_protocol(cls, fields: Any, info: ValidationInfo) -> Any:
        """Makes the usual port the default, unless the ports of roles or programs decide."""
        if not isinstance(fields, Mapping) or "client" not in fields or fields.keys() & {"port", "roles", "programs"}:
            return fields
        try:
            port = Client.model_validate(fields["client"], context=info.context).usual_port
        except ValidationError:  # reported with the location of the field
            return fields
        return {**fields, "port": port} if port else fields

    @model_validator(mode="after")
    def _is_consistent(self, info: ValidationInfo) -> Fields:
        if self.image is not None and self.dockerfile is not None:
            raise ValueError("give an image or a dockerfile, not both")
        for place, entry in enumerate(self.test):
            if entry.service is not None:
                raise invalid(("test", place, "service"), "only a compose file has services: write `command`")
        if self.variant is not None and self.variant not in self.variants:
            raise invalid(("variant",), no_such("variant", self.variant, self.variants))
        if self.standalone and (self.count or self.roles):
            raise invalid(("standalone",), "not allowed with `count` or `roles`, which fix the number of nodes")
        check_nodes(self)
        nodes = nodes_of(self)
        known = [*self.roles, *(node.name for node in nodes)]
        if self.roles or self.count:
            self.check_names(known)
        self.check_health((node.name, node.role) for node in nodes if not node.fields.health)
        if isinstance(self.leader, str) and self.leader not in (node.name for node in nodes):
            example = f"such as {nodes[0].name}, or {{request: GET /leader}}"
            raise invalid(("leader",), f"write the name of a node, {example}, not {self.leader!r}")
        folder = folder_of(info)
        if folder is not None and self.start_date is None:
            date = field_types.after_certificates(self.model_dump(exclude_unset=True), folder)
            return self.model_copy(update={"start_date": date}) if date else self
        return self

    @model_validator(mode="after")
    def _with_tests_on_an_idle_node(self, info: ValidationInfo) -> Fields:
        """Names the idle node in the tests that would run on a spared server. A stored plan keeps its nodes."""
        if not (info.context and info.context.get(AS_TYPED) and self.test):
            return self
        names = {name for name, families in self.spare.items() if ALL_FAULTS in families}
        lasting = (node for node in nodes_of(self) if not node.fields.one_shot)
        spared = [node for node in lasting if node.fields.idle or names & {node.name, node.role}]
        idle = next((node for node in spared if node.fields.idle), None)
        if idle is None or idle is spared[0]:
            return self
        tests = [entry.model_copy(update={"node": entry.node or idle.name}) for entry in self.test]
        return self.model_copy(update={"test": tests})
