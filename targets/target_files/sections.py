"""The nested sections of a target file, and their validation: nodes, operator commands, tests, trials and `api`."""

import os
import re
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from graphlib import CycleError, TopologicalSorter
from pathlib import Path, PurePosixPath
from typing import Annotated, Any, Literal, Protocol, Self

from pydantic import AfterValidator, BeforeValidator, Field, ValidationError, ValidationInfo, model_validator

from splitbrain.checkers.api import anomalies
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.text import did_you_mean, known_spelling, name_list, no_such, without_synonyms
from splitbrain.harness.basics.yaml_files import Location, as_list, read_by, with_command
from splitbrain.harness.contracts.system import Condition
from splitbrain.harness.contracts.target import EXECUTION, OUTPUT, Trial
from splitbrain.harness.history.events import DEFAULT_CLAIMS
from splitbrain.harness.plans.plan import NODES_MAX, Plan, PluginSpec
from splitbrain.targets.target_files import field_types, templates
from splitbrain.targets.target_files.field_types import (
    AS_TYPED,
    FOLDER,
    NODE,
    ONE,
    Count,
    Files,
    Names,
    NodeWords,
    Port,
    Strict,
    Template,
    Text,
    Words,
    check_placeholders,
    folder_of,
    invalid,
    missing,
)
from splitbrain.targets.target_files.templates import substituted

# The fields of a target file that describe nodes: their programs, roles and overrides.

# ruff: noqa: RUF012  (pydantic copies mutable defaults)


_NAMING = ("name", "number", "role")
_MERGED = ("environment", "files", "programs", "after")
"""The fields that are merged: a role or an override adds its entries to the default entries.

In all other fields, the new value replaces the default.
"""


def _each(each: str) -> str:
    check_placeholders(each, (*ONE, "data", FOLDER))
    return each


def _host_name(template: str) -> str:
    check_placeholders(template, _NAMING)
    if not templates.HOST_NAME.fullmatch(templates.fill(template, dict.fromkeys(_NAMING, "a"))):
        raise ValueError(f"expected a host name such as db{{number}}.example.test, got {template!r}")
    return template


def _identifier(name: str) -> str:
    if not templates.IDENTIFIER.fullmatch(name):
        raise ValueError(f"expected at most 40 letters, digits, '_' and '-', beginning with a letter, got {name!r}")
    return name


def _conditions(raw: object) -> object:
    names = [raw] if isinstance(raw, str) else raw
    return dict.fromkeys(map(str, names)) if isinstance(names, list) else raw


RoleName = Annotated[str, AfterValidator(_identifier)]
HostName = Annotated[str, AfterValidator(_host_name)]


class Peers(Strict):
    """The format of the node lists that replace the placeholders `{peers}` and `{nodes}`."""

    each: Annotated[str, AfterValidator(_each)] = "{name}={address}:{port}"
    """The text for one node, with the placeholders that describe a single node."""
    join: str = ","
    """The separator. With a space, each node is a separate argument of a command."""


class NodeList(Peers):
    """An entry of `lists`: a selection of nodes and their format."""

    nodes: Names = []
    """The roles or nodes to list; all by default."""


class ProgramFields(Strict):
    """An entry of `programs`. The node's `environment` and `unprivileged` apply to the program too."""

    command: NodeWords
    port: Port | None = None
    environment: dict[str, Template] = {}
    directory: Template | None = None
    unprivileged: bool | None = None


class NewVersion(Strict):
    """The field `upgrade`: the fields in which a node's next version differs."""

    command: NodeWords | None = None
    programs: dict[RoleName, Annotated[ProgramFields, BeforeValidator(with_command)]] = {}
    environment: dict[str, Template] = {}
    directory: Template | None = None
    health: NodeWords | None = None


class NodeFields(Strict):
    """The fields that describe one node."""

    command: NodeWords | None = None
    """The command that starts the server in the foreground. It may name files beside the target file."""
    programs: dict[RoleName, Annotated[ProgramFields, BeforeValidator(with_command)]] = {}
    """Further programs by name, each a command or a mapping with `command` and any of `port`, `environment`,
    `directory` and `unprivileged`. They share the node's data and faults, and have separate logs."""
    idle: bool = False
    """Whether the node has no program, and only runs setup steps and test commands. No fault affects it."""
    environment: dict[str, Template] = {}
    """Additional environment variables."""
    files: Files = {}
    """Text files to write under `{data}` before the first start. `{from: kv.conf}` reads the text from a file."""
    directory: Template | None = None
    """The working directory; `{data}` by default."""
    unprivileged: bool = False
    """Whether the server runs as an ordinary user."""
    hostname: HostName | None = None
    """The host name, such as `db{number}.example.test`; the node's name by default."""
    aliases: list[HostName] = []
    """Further host names that resolve to the node."""
    health: NodeWords | None = None
    """A command that exits with 0 once the node is healthy."""
    after: Annotated[dict[str, Condition | None], BeforeValidator(_conditions)] = {}
    """The roles or nodes for which the first start waits. A mapping gives each a condition: `started` once it accepts
    connections, `healthy`, or `completed` once it has exited with 0. The default is `completed` for a one-shot node,
    and otherwise `healthy`."""
    restart: Literal["no", "on-failure", "always"] = "no"
    """With `on-failure` or `always`, a node whose program exits starts again, as in Docker."""
    one_shot: bool = False
    """Whether the command runs once, and must exit with 0 before the load."""
    upgrade: NewVersion | None = None
    """The next version's `command`, `programs`, `environment`, `directory` and `health` (docs/faults.md)."""


class Override(NodeFields):
    """The fields in which one node differs from the rest of its role."""

    port: Port | None = None
    """The port for clients. A role has none unless the file sets one."""
    peers: Peers = Peers()
    """The format of `{peers}` and `{nodes}`."""


class Role(Override):
    """An entry of `roles`. It also takes the fields of a node."""

    count: Count | None = None
    """With a count, the role `db` has the nodes `db1`, `db2` and so on. Without one, it has the single node `db`."""
    overrides: dict[str, Override] = {}
    """The node fields of individual nodes of the role."""


class _TopLevel(Protocol):
    """The top-level fields of a target file that decide which nodes it has."""

    command: NodeWords | None
    one_shot: bool
    port: int | None
    count: int | None
    overrides: dict[str, Override]
    roles: dict[str, Role]
    variants: dict[str, Override]
    variant: str | None

    @property
    def model_fields_set(self) -> set[str]: ...


@dataclass(frozen=True, slots=True)
class Member:
    """One node of a target file. `fields` combines the file's defaults, the role and the node's overrides."""

    name: str
    role: str
    fields: Override
    location: Location

    @property
    def port(self) -> int | None:
        """The port for clients: the node's own `port`, or else the first port among its programs."""
        ports = (self.fields.port, *(program.port for program in self.fields.programs.values()))
        return next(filter(None, ports), None)

    def upgraded(self) -> Member:
        """Returns the node at its next version."""
        return Member(self.name, self.role, _merged({}, self.fields, self.fields.upgrade), self.location)


def nodes_of(fields: _TopLevel, names: Sequence[str] | None = None) -> list[Member]:
    """Returns the nodes of a target file. For a file without roles, `names` gives the node names; the default is `n1`
    to `nCOUNT`."""
    variant = fields.variants.get(fields.variant or "")
    if not fields.roles:
        names = names or [f"n{number}" for number in range(1, (fields.count or NODES_MAX) + 1)]
        port = {"port": fields.port} if fields.command and not fields.one_shot else {}
        usual = _merged(port, fields, variant)
        overridden = {name: _merged(port, fields, own, variant) for name, own in fields.overrides.items()}
        return [Member(name, "", overridden.get(name, usual), ()) for name in names]
    return [
        Member(name, role, _merged({}, fields, one, one.overrides.get(name), variant), ("roles", role))
        for role, one in fields.roles.items()
        for name in _names(role, one)
    ]


def _names(role: str, described: Role) -> list[str]:
    return [f"{role}{number}" for number in range(1, described.count + 1)] if described.count else [role]


def _merged(values: Mapping[str, Any], *layers: _TopLevel | NodeFields | NewVersion | None) -> Override:
    merged = dict(values)
    for layer in filter(None, layers):
        for name in layer.model_fields_set & Override.model_fields.keys():
            value = getattr(layer, name)
            merged[name] = {**merged.get(name, {}), **value} if name in _MERGED else value
    return Override.model_construct(**merged)


def awaited(node: Member, nodes: Sequence[Member]) -> dict[str, Condition]:
    """Returns the other nodes that `node` waits for, with the condition of each."""
    return {
        other.name: condition or ("completed" if other.fields.one_shot else "healthy")
        for name, condition in node.fields.after.items()
        for other in nodes
        if name in (other.name, other.role) and other.name != node.name
    }


def check_nodes(fields: _TopLevel) -> None:
    """Raises `ValidationError` if the nodes of a target file are incomplete or contradict each other."""
    for name in ("count", "overrides") if fields.roles else ():
        if getattr(fields, name):
            raise invalid((name,), "not allowed at the top level of a file with roles: move this field into a role")
    nodes = nodes_of(fields)
    if len(nodes) > NODES_MAX:
        raise invalid(("roles",), f"a system has at most {NODES_MAX} nodes, but the roles have {len(nodes)}")
    counts = Counter([*(node.name for node in nodes), *(role for role, one in fields.roles.items() if one.count)])
    if twice := [name for name, count in counts.items() if count > 1]:
        raise invalid(("roles",), f"the name {twice[0]!r} is used twice: rename one of the roles")
    for role, one in fields.roles.items() or [("", fields)]:
        own = [node.name for node in nodes if node.role == role]
        for name in one.overrides:
            location = (*(("roles", role) if role else ()), "overrides", name)
            _check_name(name, own, location, "node")
    for node in nodes:
        _check_programs(node)
        for name in node.fields.after:
            _check_name(name, list(counts), (*node.location, "after"), "role or node")
    try:
        TopologicalSorter({node.name: awaited(node, nodes) for node in nodes}).prepare()
    except CycleError as cycle:
        first = next(node for node in nodes if node.name == cycle.args[1][0])
        raise invalid((*first.location, "after"), f"nodes wait for each other: {', '.join(cycle.args[1])}") from None


def _check_name(name: str, known: Sequence[str], location: Location, what: str) -> None:
    if name not in known:
        some = name_list(known) if len(known) < NODES_MAX else "n1, n2 and so on"
        raise invalid(location, f"there is no {what} {name!r}: {did_you_mean(name, known)}expected one of {some}")


def _check_programs(node: Member) -> None:
    fields = node.fields
    if not (fields.command or fields.programs or fields.idle):
        raise missing((*node.location, "command"))
    if fields.idle and (fields.command or fields.programs or fields.one_shot):
        raise invalid((*node.location, "idle"), "an idle node has no command or programs, and is not one_shot")
    if node.port is None and any("{port}" in word for word in fields.command or ()):
        raise invalid((*node.location, "command"), f"{node.name} has no port for {{port}}: add the field port")


# The fields with which a target file describes its test commands and drops default claims.

# ruff: noqa: RUF012  (pydantic copies mutable defaults)


_PLACEHOLDERS = (*NODE, EXECUTION.strip("{}"))


def _test_words(words: tuple[str, ...]) -> tuple[str, ...]:
    check_placeholders(words, _PLACEHOLDERS)
    return field_types.with_scripts_escaped(words)


def _report(path: str) -> str:
    if f"{{{FOLDER}}}" in path:
        raise ValueError("parallel runs share {folder}: write the report to the working directory, or below {data}")
    if ".." in PurePosixPath(path).parts or not path.isprintable():
        raise ValueError(f"expected `{OUTPUT}`, or a path without `..`, read {path!r:.80}")
    if path in ("-", "stdout", "stderr", "/dev/stdout", "/dev/stderr", "junit", "tap", "json"):
        raise ValueError(f"expected where the report is, read {path!r}: write `{OUTPUT}`, or a path such as ./{path}")
    check_placeholders(path, _PLACEHOLDERS)
    return path


class SuiteEntry(Strict):
    """An entry of `test`: a command, or a mapping with exactly one of `command`, `service` and `templates`."""

    command: Annotated[Words, AfterValidator(_test_words)] | None = None
    """The command, with the placeholders of its node."""
    when: Literal["serial", "parallel", "once", "anytime", "final"] = "serial"
    """`serial` or `parallel` to repeat it during the load, alone or in up to `concurrency` copies; `anytime` to repeat
    it beside any other command; `once`, which is the default of a service; or `final`, after the faults."""
    service: str | None = None
    """A service of a compose file whose command runs the tests."""
    node: str | None = None
    """The node on which it runs, or a role for a random one of its nodes. The default is the first idle node, or else
    the first that is exempt from all faults, or else the first server."""
    name: Annotated[str, Field(min_length=1, max_length=100)] | None = None
    """The name in the history and the verdict; that of the program by default."""
    indeterminate: list[Annotated[int, Field(ge=1, le=255)]] = []
    """The exit codes that are neither a success nor a violation."""
    prepare: list[Any] = []
    """The nemeses that the command injects itself, and for which the nodes must be prepared, such as `[power]`."""
    report: Annotated[str, Field(min_length=1, max_length=1000), AfterValidator(_report)] | None = None
    """Where the command writes the results of its tests: `output`, or a file, a directory or a glob relative to its
    working directory. In a directory, the files `*.xml`, `*.tap`, `*.json` and `*.jsonl` are read."""
    local: bool = False
    """Whether a `final` command may pass without contacting a server, because it reads only files."""
    templates: str | None = None
    """The directory of Antithesis test templates."""
    files: dict[str, bool] = {}
    """Filled in from `templates`: whether each `TEMPLATE/NAME` is executable."""

    @model_validator(mode="before")
    @classmethod
    def _expanded(cls, raw: Any, info: ValidationInfo) -> Any:
        if not isinstance(raw, Mapping):
            return {"command": raw}
        if raw.get("service") is not None:
            return {"when": "once", **raw}
        if isinstance(raw.get("templates"), str) and (folder := folder_of(info)):
            directory = folder / raw["templates"]
            return {**raw, "templates": str(directory), "files": _listing(directory)}
        return raw

    @model_validator(mode="after")
    def _is_consistent(self) -> Self:
        if [self.command, self.service, self.templates].count(None) != 2:
            raise ValueError(
                "set exactly one of command, service and templates; `service` runs the command that a compose service "
                "has, and `node` says where another command runs"
            )
        if self.service is not None and self.node is not None:
            raise ValueError("node: not allowed with service, whose command runs in that service")
        if self.local and self.when != "final":
            raise ValueError("local: only a command with `when: final` can be local")
        if self.when == "parallel" and self.report not in (None, OUTPUT) and EXECUTION not in str(self.report):
            raise ValueError(
                f"report: parallel executions would overwrite each other's report: put {EXECUTION} into its path, "
                f"here and in the command, or write `report: {OUTPUT}`"
            )
        if self.templates is not None:
            if self.report is not None:
                raise ValueError("report: not allowed with templates, whose commands have only exit codes")
            if extra := sorted(self.model_fields_set & {"when", "name"}):
                raise ValueError(f"{extra[0]}: not allowed with templates; the file names determine when commands run")
            if not self.files:
                raise ValueError(
                    "templates: remove this entry; splitbrain finds the templates in an image automatically"
                )
        return self


def _listing(directory: Path) -> dict[str, bool]:
    paths = [path for path in sorted(directory.glob("*/*")) if path.is_file()]
    if not paths:
        raise ValueError(f"templates: expected commands such as {directory}/main/parallel_driver_load, found none")
    paths += [path for path in sorted(directory.glob("*")) if path.is_file()]  # a command there is a mistake
    return {str(path.relative_to(directory)): os.access(path, os.X_OK) for path in paths}


def _entries(raw: object) -> object:
    return raw if isinstance(raw, list | tuple) else [raw]


def _droppable(names: list[str]) -> list[str]:
    names = [known_spelling(name, DEFAULT_CLAIMS) for name in names]
    for name in names:
        if name not in DEFAULT_CLAIMS:
            hint = did_you_mean(name, DEFAULT_CLAIMS)
            raise ValueError(f"there is no default claim {name!r}: {hint}expected one of {name_list(DEFAULT_CLAIMS)}")
    return names


SuiteEntries = Annotated[list[SuiteEntry], BeforeValidator(_entries)]
DroppedClaims = Annotated[Names, AfterValidator(_droppable)]


# ruff: noqa: RUF012  (pydantic copies mutable defaults)


API_WORKLOAD = "api"

TOKEN_PLACEHOLDER = "token"
"""The placeholder of a header for the token that a setup step supplies."""

EVERYWHERE = "*"

LOCAL_HOST = "localhost"
HOST_REFUSALS = (400, 403, 421)
"""The statuses with which a server may refuse a `Host` header. By default, Django accepts only local names."""

_PATH = re.compile(r"/(?!/)[!-~]*")
_HEADER = re.compile(r"[\w!#$%&'*+.^`|~-]+: [^\r\n\0]*", re.ASCII)


def _location(text: str) -> str:
    if "://" in text or not text or (text.startswith("/") and not _PATH.fullmatch(text)):
        raise ValueError(
            f"expected a path on the service, such as /openapi.json, or a file, such as ./openapi.yaml, got {text!r}; "
            "requests go only to the nodes of the cluster"
        )
    return text


def _base(text: str) -> str:
    if text and not _PATH.fullmatch(text):
        raise ValueError(f"expected a path without a host, such as /api/v1, got {text!r}")
    return text


def _headers(headers: dict[str, str], info: ValidationInfo) -> dict[str, str]:
    for name, value in headers.items():
        if not _HEADER.fullmatch(f"{name}: {value}"):
            raise ValueError(f"expected a name without spaces and a value on one line for the header {name!r}")
    if not (info.context and info.context.get(AS_TYPED)):
        return headers
    check_placeholders(headers, [TOKEN_PLACEHOLDER])
    return {name: substituted(value) for name, value in headers.items()}


def _allowance(raw: object) -> object:
    """Expands the name of an anomaly, which accepts it in every resource."""
    return {raw: EVERYWHERE} if isinstance(raw, str) else raw


def _anomalies(allowance: dict[str, list[str]]) -> dict[str, list[str]]:
    allowance = {known_spelling(name, anomalies.ALL): resources for name, resources in allowance.items()}
    for name in allowance:
        if name not in anomalies.ALL:
            raise ValueError(no_such("anomaly", name, anomalies.ALL))
    return allowance


Allowance = Annotated[dict[str, Names], BeforeValidator(_allowance), AfterValidator(_anomalies)]


class ApiFields(Strict):
    """The setting `api`.

    A resource is named by the path at which it is created, or by the end of that path.
    """

    openapi: Annotated[str, AfterValidator(_location)]
    """The description: a path on the service if it begins with a slash, and otherwise a file."""
    base: Annotated[str, AfterValidator(_base)] | None = None
    """The prefix of all paths; by default, that of the description."""
    headers: Annotated[dict[str, Text], AfterValidator(_headers)] = {}
    """The headers of every request. They may use `${NAME}` and `{token}`, and replace generated ones such as `Host`."""
    examples: dict[str, dict[str, Any]] = {}
    """For each resource, the fields and path parameters that a create needs, but that learning did not find."""
    skip: Names = []
    """The resources to leave alone, with everything below their paths."""
    allow: Annotated[list[Allowance], BeforeValidator(as_list)] = []
    """Accepted anomalies, each with its resources. A name alone, as in `[lost-update]`, accepts it everywhere."""
    fresh_reads: bool = False
    """Whether the target also claims `no-stale-read`."""
    file: str | None = None
    """The learned file; by default `NAME.learned.yaml`, where `NAME` is the target's name."""
    learned: dict[str, Any] | None = None
    """Filled in by splitbrain: the contents of the learned file, in a stored plan."""

    @property
    def is_served(self) -> bool:
        return self.openapi.startswith("/")

    @property
    def needs_token(self) -> bool:
        return any(f"{{{TOKEN_PLACEHOLDER}}}" in value for value in self.headers.values())


def expand_api_shorthand(raw: object) -> Any:
    """Expands `api: /openapi.json`."""
    return raw if raw is None or isinstance(raw, Mapping | ApiFields) else {"openapi": raw}


# The fields with which a target file describes operator commands and membership changes.

LEADERSHIP = ("primaries", "followers")
"""The values of an operator command's `node` that depend on the current leader."""

_REQUEST = re.compile(r"[A-Z]+ /\S*")


class OperatorEntry(Strict):
    """An entry of `operator`: a command that runs on a node, or an HTTP request that is sent to a node.

    `node` is a role, a node, `primaries` or `followers`. By default, any node that serves clients is used.
    """

    command: NodeWords | None = None
    request: str | None = None
    node: str | None = None

    @model_validator(mode="after")
    def _one_kind(self) -> Self:
        if (self.command is None) == (self.request is None):
            raise ValueError("set exactly one of command and request")
        if self.request is not None and not _REQUEST.fullmatch(self.request):
            raise ValueError(f"request: write a method and a path, such as POST /compact, not {self.request!r}")
        return self


def _member_words(words: tuple[str, ...]) -> tuple[str, ...]:
    check_placeholders(words, (*NODE, "member", "member_address"))
    return field_types.with_scripts_escaped(words)


OperatorEntries = dict[RoleName, Annotated[OperatorEntry, BeforeValidator(with_command)]]
_MemberWords = Annotated[Words, AfterValidator(_member_words)]


class MembershipFields(Strict):
    """The `membership` field: the commands that list, remove and add members.

    `members` prints the name, host name or address of each member. In `leave` and `join`, `{member}` and
    `{member_address}` stand for the node that leaves or joins. The commands run on `node`, or else on another node of
    the same role, preferably the leader. With `fresh`, a node is stopped and wiped before `join`, and started after it.
    """

    members: NodeWords
    leave: _MemberWords
    join: _MemberWords
    node: str | None = None
    fresh: bool = False


# The field `trials` of a target file: parts of plans that every campaign runs.

_FAULTS = ("nemeses", "script", "fault_times")
_FIELDS = ("workload", *_FAULTS, "nodes", "concurrency", "time", "timeout", "settle", "value_size")


def _checked(fields: dict[str, Any]) -> dict[str, Any]:
    if unknown := [name for name in fields if name not in _FIELDS]:
        raise ValueError(f"a trial has no field {unknown[0]!r}; expected one of {name_list(_FIELDS)}")
    try:
        _plan(fields)
    except ValidationError as problem:
        first = problem.errors()[0]
        raise ValueError(": ".join([*map(str, first["loc"]), first["msg"].removeprefix("Value error, ")])) from None
    return fields


def _with_own_names(fields: Any) -> Any:
    return without_synonyms(fields, dict.fromkeys(_FIELDS, Any)) if isinstance(fields, Mapping) else fields


TrialFields = Annotated[dict[str, Any], read_by(_with_own_names), AfterValidator(_checked)]


def trial_of(fields: Mapping[str, Any], workloads: Sequence[str]) -> Trial:
    """Returns the trial of an entry. Raises `UsageError` if its workload is not one of the target's `workloads`."""
    workload = PluginSpec.of(fields.get("workload", workloads[0])).name
    if workload not in workloads:
        raise UsageError(
            f"trials: there is no client for workload {workload!r}; expected one of {name_list(workloads)}"
        )
    return Trial(workload, tuple(_plan(fields).families), fields)


def _plan(fields: Mapping[str, Any]) -> Plan:
    return Plan.model_validate({**fields, "target": "none", "seed": 0})
