"""The target interface: a system under test, its clients, its claims and its optional abilities."""

import json
import logging
from abc import abstractmethod
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal, Protocol, Self, runtime_checkable

from splitbrain.harness.basics.plugins import NO_ENTRIES
from splitbrain.harness.contracts.client import CLIENT_FIELD, Endpoint, Failed, SentRequest
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.excuse import Excuse, Ideals
from splitbrain.harness.contracts.system import Layout, PlacedCommand, Service
from splitbrain.harness.history.events import Form, Variation
from splitbrain.harness.history.faults import nemesis_ops
from splitbrain.harness.history.operation import REPLICAS, Operation

if TYPE_CHECKING:
    from splitbrain.harness.contracts.checker import Claim
    from splitbrain.harness.contracts.client import Client, SyncClient
    from splitbrain.harness.contracts.system import CommandService
    from splitbrain.harness.contracts.workload import Workload
    from splitbrain.harness.history.history import History


class Membership(Protocol):
    """The interface for changing which nodes are members of a target's cluster during a run.

    The set of machines stays the same. The optional attribute `needs` names the capabilities that the changes require.
    """

    async def members(self, cluster: Cluster) -> Sequence[str]:
        """Returns the cluster's members, as reported by a majority of the nodes. Raises `NodeError` if no node
        responds."""
        ...

    async def leave(self, cluster: Cluster, node: str) -> None:
        """Removes a node from the membership. Raises `Failed` or `Indeterminate` (see `harness.contracts.client`)."""
        ...

    async def join(self, cluster: Cluster, node: str) -> None:
        """Adds a removed node to the membership again. The node's data directory is emptied first if the target
        requires that. Raises the same errors as `leave`, or `NodeError` if the node does not start."""
        ...


@runtime_checkable
class Replicated(Protocol):
    """A target whose nodes each hold a replica of the same data."""

    async def replica(self, cluster: Cluster, node: str) -> Mapping[str, str] | None:
        """Returns the node's local copy of the data as a map from keys to strings, without contacting other nodes.
        Returns None if the node does not respond."""
        ...


type ReadReplica = Callable[[Cluster, str], Awaitable[Mapping[str, str] | None]]


@dataclass(frozen=True, slots=True)
class OperatorCommand:
    """A maintenance command under which the target's claims must hold, such as a compaction or a planned failover.

    `run(cluster, node)` returns when the command has ended. It raises `Failed` if the command certainly had no effect,
    and otherwise `Indeterminate`. `on` is a role, a node, `primaries` or `followers`; by default, any node may run it.
    """

    run: Callable[[Cluster, str], Awaitable[object]]
    on: str = ""


@dataclass(frozen=True, slots=True)
class Bug:
    """A defect that is planted in a target on purpose, to show that the harness finds such defects.

    `story` describes the defect and its effect in one sentence. `shows_as` lists anomaly types or checker names, and a
    violation that matches any of them counts as finding the defect. `needs_repeats` is true if only duplicated messages
    trigger the defect. Such a defect cannot occur over TCP, because TCP never delivers duplicates.
    """

    name: str
    story: str
    shows_as: tuple[str, ...]
    needs_repeats: bool = field(default=False, kw_only=True)


@dataclass(frozen=True, slots=True)
class Trial:
    """A combination of workload and faults with which a target is tested by default.

    A trial consists of a workload, fault families (`nemeses`), other plan fields (`fields`) and target options
    (`options`). The options are chosen to provoke rare situations.

    A trial runs only for seeds with `seed % turns == turn`. Several trials can thus share the seeds, so that a new
    trial need not increase the number of runs.
    """

    workload: str
    nemeses: tuple[str, ...] = ()
    fields: Mapping[str, Any] = field(default_factory=dict)
    options: Mapping[str, Any] = field(default_factory=dict)
    turn: int = 0
    turns: int = 1

    def has(self, seed: int) -> bool:
        return seed % self.turns == self.turn

    def plan(self, target: str, seed: int, **options: Any) -> dict[str, Any]:
        """Returns the plan fields for one seed. `options` overrides the trial's target options."""
        options = {**self.options, **options}
        entry: Any = {"name": target, **options} if options else target
        return {
            "target": entry,
            "workload": self.workload,
            "nemeses": list(self.nemeses),
            "seed": seed,
            **self.fields,
        }


class Target:
    """A system under test, registered in the entry-point group `splitbrain.targets`.

    The registered object is called with the options of the plan's `target` entry. `workloads` lists the workloads for
    which the target has clients. Comparisons use the first workload by default, so list the most typical workload
    first.

    A method whose default is None is an ability that the harness tests for.
    """

    name: str
    claims: Sequence[Claim]
    workloads: Sequence[str]

    service: Service
    """The service that runs on each node."""

    trials: Sequence[Trial] = ()
    """The default tests for `splitbrain selftest`. At least one claim must apply to each test."""

    bugs: Sequence[Bug] = ()
    """The bugs that the option `bug` can plant in the target."""

    membership: Membership | None = None
    """The interface for membership changes, or None if the membership is fixed."""

    operator_commands: Mapping[str, OperatorCommand] = NO_ENTRIES

    promotion: OperatorCommand | None = None
    """The command that promotes a standby. A fault that waits for a failover runs it, by default on a standby."""

    rejoin: Rejoin | None = None
    """Makes the primary that `promotion` has replaced a standby. Without it, that node stays retired."""

    standbys_follow: bool = True
    """Whether the claims about replicas also cover a run with a promotion, which may leave standbys behind."""

    nodes_needed: int | None = None
    """The number of nodes, if it is fixed."""

    node_names: Sequence[str] | None = None
    """Fixed names, one for each of `nodes_needed`."""

    standalone: bool = False
    """Whether the target also works as a single node."""

    may_be_single: bool = False
    """Whether nothing says that the target has several nodes. If they share no data, a run is then inconclusive."""

    is_database: bool = False
    """Whether the target is a real database or message broker. A campaign then measures its failovers first."""

    every_node_serves: bool = False
    """Whether each node that has clients serves every operation on every key, unless a fault hinders it.

    A run then requires that after the faults, and sends no probes before the load to find the nodes' roles.
    """

    infers_leader: bool = False
    """Whether `primaries` guesses the leader from the messages between nodes. A pass then says so."""

    unknown_leader: str = ""
    """The latest answer in which `primaries` has found no node. A run that never knew its leader quotes it."""

    reuse_disks: bool | None = None
    """Whether a planned stop and a second start keep all effects of the setup, so that campaigns can skip it.

    With False, every run has a first start. With None, a campaign tries whether the disks before the setup will do.
    """

    recovery_s: float | None = None
    """The approximate time that the system needs to recover from a fault."""

    max_delay_s: float | None = None
    """The longest time for which a sweep may hold a message or stall a thread."""

    variants: Sequence[Mapping[str, Any]] = ()
    """Sets of target options under which the claims are the same. Campaigns test each."""

    isolation: str | None = None
    """The isolation level that the clients request, if they use transactions. Runs then report what they refute."""

    isolation_levels: Sequence[str] = ()
    """The values of the target's option `isolation` that a campaign covers, the strongest first."""

    replica_nodes: Sequence[str] = ()
    """The roles or nodes whose replicas are compared. By default, those that serve clients."""

    large_values: Sequence[str] = ()
    """The workloads whose clients accept the payloads of `harness.history.operation`."""

    deletions: Sequence[str] = ()
    """The workloads whose clients are known to delete a key at a `write` of null."""

    claim_reasons: Sequence[str] = ()
    """Sentences that say why the claims are weak, or what they assume. Every command that judges runs prints them."""

    claim_basis: str = ""
    """The product and the settings from which the claims follow. A run prints them if one of the claims fails."""

    ideals: Ideals = NO_ENTRIES
    """What users expect of each workload. A campaign reports a violation that no claim forbids as a surprise."""

    excuses: Sequence[Excuse] = ()
    """The vendor's reasons for promising less than the `ideals`. A campaign tests them first."""

    dropped_claims: Sequence[str] = ()
    """The default claims that the target does not make."""

    expected_exits: Sequence[str] = ()
    """Regular expressions for the end of a log. An exit with such a log is not a crash."""

    folder: Path | None = None
    """A directory of this machine that simulated nodes must be able to read."""

    log_files: Sequence[str] = ()
    """The files in which the programs log besides their output, relative to each node's data directory."""

    refutable_claims: Sequence[Claim] = ()
    """Claims that hold, but cannot pass, because the system refuses too much of the default load.

    They are checked only in a run that none of `claims` covers.
    """

    to_probe: Sequence[str] = ()
    """The workloads that cannot run before the target's protocol has probed the servers."""

    notebook: Notebook | None = None
    """The file with what was learned about the system, if the target has yet to read it."""

    may_have_commands: bool = False
    """Whether the target can have test commands, even if `command_suite` is empty for the current workload."""

    statement_forms: Sequence[Form] = ()
    """The forms of statements that the servers accept, or all forms until the servers have been probed."""

    vary: Callable[[Variation], None] | None = None
    """Receives the forms that the clients of a run mix, before its servers start."""

    replica: ReadReplica | None = None
    """See `Replicated`."""

    own_copies: Callable[[str, Cluster], Copies | None] | None = None
    """Returns, for a workload, clients that are bound to each copy of the data. Sends no request.

    The result is None if the servers are unknown, or if the workload's data cannot be read.
    """

    eviction: Callable[[Cluster], Awaitable[str | None]] | None = None
    """Returns a sentence if a server has evicted keys, "" if none has, and None if one did not answer."""

    upgraded: Callable[[], Target | None] | None = None
    """Returns the target with the same nodes at the next version, or None if its description has no such version."""

    @abstractmethod
    def client(self, workload: str, cluster: Cluster, node: str) -> Client | SyncClient:
        """Returns an unopened client for the workload, bound to `node`."""

    def for_layout(self, layout: Layout, chosen: Collection[str]) -> Self:
        """Returns the target with timeouts that suit the layout. The options in `chosen` are the user's, and stay."""
        return self

    def meet(self, workload: Workload) -> None:
        """Receives the workload before the run starts. Raises `Unsupported` if the clients cannot run it."""

    def build(self) -> None:
        """Builds any missing programs on this machine, before each run. Raises `ClusterError` or `Unsupported`."""

    async def ready(self, cluster: Cluster) -> None:
        """Waits until the target serves requests, as after a leader election. Raises `NodeError` on timeout."""

    async def node_ready(self, cluster: Cluster, node: str) -> None:
        """Waits until a restarted node serves requests, without changing the system. May raise `NodeError`."""

    async def primaries(self, cluster: Cluster) -> Sequence[str]:
        """Returns the nodes that currently have a special role, such as leader.

        The result is empty if the target has no such role, or if the role's holders are unknown.
        """
        return ()

    def positions(self, cluster: Cluster) -> Mapping[str, AskPosition]:
        """Returns the question for each node that holds a copy, if those nodes are known. Sends no request."""
        return {}

    def _confined_clients(self, workload: str, cluster: Cluster) -> Copies | None:
        """Returns readers that are each told about only one of the servers. A node may still pass their reads on."""
        return None

    def endpoint_of(self, nodes: Sequence[str], node: str) -> Endpoint | None:
        """Returns the port and the login of a node, if the target chooses them."""
        return None

    def command_suite(self, nodes: Sequence[str]) -> CommandSuite:
        """Returns the test commands for `nodes`. Raises `UsageError` if a command cannot run on those nodes."""
        return CommandSuite()

    def announced_faults(self) -> Sequence[object]:
        """Returns the nemeses that the test commands use, written as in a plan, so that the nodes are prepared."""
        return ()

    def caveats(self, nodes: Sequence[str]) -> list[str]:
        """Returns notes for the verdict on what the current run leaves untested."""
        return []

    def guesses_client(self) -> bool:
        """Returns whether the load is the default HTTP API, because the target's file describes no client."""
        return False

    def describes_requests(self, workload: str) -> bool:
        """Returns whether the target's file describes the clients of a workload."""
        return False

    def sent_request(self, workload: str, op: Operation) -> SentRequest:
        """Returns the request for an operation, for a message that blames it."""
        key = "" if op.key is None else f" of key {op.key}"
        value = "" if op.value is None else f" with the value {json.dumps(op.value)}"
        return SentRequest(CLIENT_FIELD, f"{op.f}{key}{value}")


# Reading each server's own copy of a workload's data, and asking a standby how much of its log it has received.

TRANSACTIONAL = ("append", "txn")
"""The workloads whose final reads `converges` can compare, although their `expectations` omit it."""

OUTDATED_PROBE = (
    "the default claims omit the standbys, because the plan holds the probe of an earlier release, "
    "which did not look for them; remove `accepted` to probe again"
)
"""The entry of `claim_reasons` with which a protocol says that it knows no copies, although there may be some."""


class OnAnotherShard(Failed):
    """The error of a reader whose server is not meant to hold the key."""

    def __init__(self, text: str = "") -> None:
        super().__init__(text)


@dataclass(frozen=True, slots=True)
class Copies:
    """The servers of a system, each named by its node, or by `node:port` if the node has several."""

    readers: Mapping[str, Callable[[], Client]]
    """Creates an unopened client that reads only from that server, whatever its role."""
    unread: Mapping[str, str] = field(default_factory=dict)
    """The reason for each server that has no copy to compare, such as an arbiter or a delayed replica."""
    serve_reads: bool = False
    """Whether the system sends a client's read to a copy of its own choice, so that the final reads can miss one."""


@dataclass(frozen=True, slots=True)
class Position:
    """How much of its primary's log a standby has, in any unit that grows with the log."""

    received: int
    log: str = ""
    """The name of the log, if standbys may follow different ones. Only positions in the same log can be compared."""
    backlog: int = 0
    """How much the standby must still apply before a promotion. It is 0 if a promotion applies the rest by itself."""


AskPosition = Callable[[], Awaitable[Position | None]]
"""Asks one server for its position. Returns None if the server does not answer, or does not say."""


def recorded_comparison(history: History) -> Mapping[str, Any] | None:
    """Returns the result of the comparison of the replicas, if the run has made one."""
    recorded = [op.value for op in nemesis_ops(history) if op.f == REPLICAS and isinstance(op.value, Mapping)]
    return recorded[-1] if recorded else None


def detached_nodes(history: History) -> set[str]:
    """Returns the former primaries, and their standbys, that were left out of the comparison as serving no client."""
    return {server.partition(":")[0] for server in (recorded_comparison(history) or {}).get("detached", ())}


def is_by_reads(comparison: Mapping[str, Any]) -> bool:
    """Returns whether the copies were read key by key. That comparison also waits for nodes that do not answer."""
    return "errors" in comparison


def serve_reads(comparison: Mapping[str, Any]) -> bool:
    """See `Copies.serve_reads`."""
    return bool(comparison.get("serve_reads"))


# A target's own test commands: executables that generate load or check the system, and must exit with status 0.

WORKLOAD = "commands"
"""The name of the workload that consists of a target's test commands."""

TIMEOUT_S = 120.0

OUTPUT = "output"
"""The value of `SuiteCommand.report` for a command that prints its report."""

EXECUTION = "{execution}"
"""The placeholder for the number of an execution, with which parallel executions keep their reports apart."""

Kind = Literal["first", "parallel", "serial", "singleton", "anytime", "eventually", "finally", "check"]
"""The kind of a test command, which determines when the command runs.

`check` commands run after the final reads of any workload. The other kinds run only in the `commands` workload, and
follow the rules of Antithesis test templates (docs/scenarios.md).
"""

DRIVERS: tuple[Kind, ...] = ("parallel", "serial", "singleton")


@dataclass(frozen=True, slots=True)
class SuiteCommand:
    """An executable that a target supplies to generate load or to check the system.

    Each execution takes place on one of `nodes`. `template` names the test template to which the command belongs, if
    any. An exit with a status in `indeterminate` is neither a success nor a violation. `report` is `OUTPUT`, or the
    path of the report as the user wrote it; `Command.report` has it without placeholders. A final check that
    `is_local` need not contact another node. `text` is the command as the user wrote it.
    """

    name: str
    kind: Kind
    nodes: tuple[str, ...]
    command: PlacedCommand
    template: str = ""
    indeterminate: frozenset[int] = frozenset()
    report: str | None = None
    is_local: bool = False
    text: str = ""


@dataclass(frozen=True, slots=True)
class CommandSuite:
    """The test commands of a target.

    If `awaits_setup` is true, nothing starts until a program reports that the setup is complete. `timeout_s` applies
    separately to three stages: the setup with the first command, the commands still running after the load, and the
    final commands. `ports` has the ports on which nodes without a health check must accept connections again after
    the faults.
    """

    commands: tuple[SuiteCommand, ...] = ()
    awaits_setup: bool = False
    timeout_s: float = TIMEOUT_S
    ports: Mapping[str, int] = field(default_factory=dict)


# The next version of a target, and the interfaces through which nodes change between two versions.

RERUN = "after_running"
"""The field of a fault's `resolved` that lists the one-shot nodes that the fault runs again, until they succeed."""


@dataclass(frozen=True, slots=True)
class Successor:
    """The next version of a target.

    `labels` maps each node that changes to the names of its old and its new version. `service()` downloads what the
    new version needs, and returns its service. `variables` are what a simulated harness needs to call `service`.
    """

    target: Target
    labels: Mapping[str, tuple[str, str]]
    service: Callable[[], CommandService]
    variables: Mapping[str, str] = field(default_factory=dict)


# Targets whose workload must first learn, by experiment, how to use the system.
#
# Learning is a run of its own, with one client, no faults and the workload option `learn`. Its operations have the name
# `LEARN`. Each completes with one of three values: `{"progress": TEXT}`, and at last `{"result": TEXT}` or `{"problem":
# TEXT}`. The result is kept in a file, and becomes part of the plan of every later run.

LEARN = "learn"

OUTDATED = "outdated"
"""The statistic of a claim that says what to do if the system no longer matches what was learned."""


class Notebook(Protocol):
    """The file with what was learned.

    `described` is the target's description as its plan has it, with references in place of secrets.
    """

    file: Path

    def recall(self, described: Mapping[str, Any]) -> dict[str, Any] | None:
        """Returns `described` with the contents of the file, or None if learning is due. Raises `UsageError`."""
        ...

    def store(self, described: Mapping[str, Any], result: str, hide: Callable[[Any], Any]) -> dict[str, Any]:
        """Writes and reports the result of learning, and returns the same as `recall`. `hide` masks secrets."""
        ...


@cache
def tell_once(text: str) -> None:
    """Prints a fact about what was learned. Gates and campaigns do not show the reason of a pass, which has it too."""
    if text:
        logging.getLogger("splitbrain").warning("%s", text)


Rejoin = Callable[[Cluster, str, str], Awaitable[object]]
"""Makes a retired primary a standby, given the cluster, that node and the new primary.

It raises the same errors as an operator command.
"""
