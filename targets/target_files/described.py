"""The behaviour that target files and compose files share: clients, claims, readiness and finding the leader."""

import asyncio
import re
import sys
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from types import MappingProxyType
from typing import TYPE_CHECKING, Any

from pydantic import ValidationError

from splitbrain.harness.basics import plugins, yaml_files
from splitbrain.harness.basics.errors import NodeError, Unsupported, UsageError
from splitbrain.harness.basics.text import name_list
from splitbrain.harness.contracts.checker import Claim, Expectation
from splitbrain.harness.contracts.client import Client, SentRequest, SyncClient, remember_token
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.service_settings import ServiceSettings
from splitbrain.harness.contracts.system import Command, CommandService, Place, SetupStep, System, SystemNode, system_of
from splitbrain.harness.contracts.target import (
    WORKLOAD,
    AskPosition,
    CommandSuite,
    Copies,
    Trial,
)
from splitbrain.harness.contracts.workload import Workload, traits_of
from splitbrain.harness.history.events import HEALTHY, NO_CRASH
from splitbrain.harness.history.faults import installed_description
from splitbrain.harness.history.operation import Operation
from splitbrain.harness.plans import capacity
from splitbrain.targets.protocols.request_errors import Unanswered
from splitbrain.targets.target_files import field_types, node_control, suite
from splitbrain.targets.target_files.fields import DELETE, Leader, Promise, Ready, TestFields
from splitbrain.targets.target_files.fields import Client as ClientFields
from splitbrain.targets.target_files.http import Answer, Requests, text_at
from splitbrain.targets.target_files.http_client import HttpClient, HttpResults, _sent_request
from splitbrain.targets.target_files.line_client import LineClient, Programs
from splitbrain.targets.target_files.node_control import (
    DescribedMembership,
    Placeholders,
    copy_of,
    described_command,
    named_nodes,
    quotable,
    rejoin,
)
from splitbrain.targets.target_files.operations import DELETING, OPERATIONS
from splitbrain.targets.target_files.protocol import ProtocolService
from splitbrain.targets.target_files.sections import API_WORKLOAD as API
from splitbrain.targets.target_files.sections import HOST_REFUSALS, LOCAL_HOST, Peers, trial_of
from splitbrain.workloads.register import Register

if TYPE_CHECKING:
    from splitbrain.targets.target_files.api import ApiService


READY_S_MAX = 60.0
ANSWER_S_MAX = 1.0
POLL_S = 0.1


class Described(node_control.NodeAccess):
    """The base class of targets that a file describes.

    A subclass must set `service`, and pass its system through `completed`. It overrides `port_of` and `peers_of` if the
    port or the peer format differs between nodes.

    `templates` lists the test templates in the nodes' images. `has_api` is false if no node serves the default client.
    `configured` lists the services in which a protocol may find its login.
    """

    service: CommandService
    may_have_commands = True
    _test_services: Mapping[str, Sequence[str]] = MappingProxyType({})
    """The commands of the nodes that the `test` list names as a `service`."""

    def __init__(
        self,
        name: str,
        fields: TestFields,
        templates: suite.Listings | None = None,
        *,
        has_api: bool = True,
        has_upgrade: bool = False,
        configured: Iterable[ServiceSettings] = (),
    ) -> None:
        self._fields = fields
        self._has_upgrade = has_upgrade
        self._templates = templates or {}
        self.name = name
        self.folder = None if fields.folder is None else Path(fields.folder)
        has_load = suite.has_load(fields, self._templates)
        has_client = "client" in fields.model_fields_set or (has_api and not has_load and not fields.api)
        self._api = _api_of(name, fields)
        self.notebook = self._api.notebook if self._api else None
        self._protocol = self._protocol_of(fields.client, configured)
        self.is_database = self._protocol is not None
        self.to_probe = fields.client.served if self._protocol and self._protocol.needs_probe else ()
        self._has_load = has_load
        self._claimed = (*fields.client.served * has_client, *[API] * bool(fields.api))
        self._claimed += (WORKLOAD,) * (has_load or not self._claimed)
        self.workloads: Sequence[str] = tuple(dict.fromkeys((*self._claimed, *[WORKLOAD] * bool(fields.test))))
        self.dropped_claims = fields.drop_claims
        self.claims: Sequence[Claim] = self._all_claims()
        self.trials: Sequence[Trial] = [trial_of(one, self.workloads) for one in fields.trials]
        self.recovery_s = fields.recovery_time
        self.max_delay_s = fields.max_delay
        self.reuse_disks = fields.reuse_disks
        if fields.replica:
            self.replica = partial(copy_of, self, fields.replica)
            self.replica_nodes = fields.replica.nodes
        self.membership = DescribedMembership(self, fields.membership) if fields.membership else None
        self.operator_commands = {name: described_command(self, entry) for name, entry in fields.operator.items()}
        # A promotion at a random time would give a healthy system two primaries, so it is no maintenance command.
        self.promotion = self.operator_commands.pop(fields.promote or "", None)
        self.rejoin = partial(rejoin, self, fields.rejoin) if fields.rejoin else None
        self.standbys_follow = bool(fields.claims)  # no vendor promises that of a promotion by hand
        self.log_files: Sequence[str] = fields.logs
        self._programs: Programs | None = None
        self._results = {name: HttpResults(name) for name in fields.client.served}
        self._workload = self.workloads[0]
        self._has_clients = self._workload != WORKLOAD
        self.large_values = [name for name in self.workloads if name != API]
        self.deletions = [name for name, requests in (self._fields.client.http or {}).items() if DELETE in requests]
        if self._protocol:
            self._adopt(self._protocol)

    def _adopt(self, service: ProtocolService) -> None:
        """Takes the attributes and abilities that depend on the protocol."""
        protocol = service.protocol
        self.large_values = protocol.large_values
        self.isolation = protocol.isolation
        self.isolation_levels = protocol.isolation_levels
        self.statement_forms = protocol.statement_forms
        self.vary = protocol.vary
        self.own_copies = service.own_copies if protocol.own_copies else None
        self.eviction = service.eviction if protocol.may_evict else None
        self.ideals = protocol.ideals
        self.excuses = protocol.excuses
        if not self._fields.claims:
            self.claim_reasons = protocol.claim_reasons
            self.claim_basis = protocol.claim_basis

    def positions(self, cluster: Cluster) -> Mapping[str, AskPosition]:
        return self._protocol.positions(cluster) if self._protocol else {}

    def _protocol_of(self, client: ClientFields, configured: Iterable[ServiceSettings]) -> ProtocolService | None:
        if not client.protocol:
            return None
        system, promotes = partial(system_of, self), self._fields.promote is not None
        return ProtocolService(
            client.protocol, client.protocol_options, configured, system, self.port_of, promotes=promotes
        )

    def guesses_client(self) -> bool:
        return self._has_clients and self._workload != API and "client" not in self._fields.model_fields_set

    def describes_requests(self, workload: str) -> bool:
        return "client" in self._fields.model_fields_set and workload in self._fields.client.served

    def sent_request(self, workload: str, op: Operation) -> SentRequest:
        if requests := (self._fields.client.http or {}).get(workload):
            return _sent_request(workload, requests, op)
        return super().sent_request(workload, op)

    @property
    def _uses_protocol(self) -> bool:
        """Whether the protocol supplies the clients of the run's workload."""
        return self._protocol is not None and self._has_clients and self._workload in self._fields.client.served

    def port_of(self, node: str) -> int | None:
        """Returns the port on which a node serves clients, if any."""
        return self._fields.port

    def ports_of(self, node: str) -> Sequence[int]:
        """Returns the ports among which `port_of` has chosen. The result is empty if the file chooses the port."""
        return ()

    def caveats(self, nodes: Sequence[str]) -> list[str]:
        """Returns notes on what a run leaves untested although the file suggests otherwise."""
        if not self._has_clients:
            return []
        notes = [
            f"the clients connect to port {self.port_of(node)} of {node}, and never to {name_list(map(str, others))}: "
            "set `port` to choose"
            for node in system_of(self, nodes).serving
            if (others := sorted({*self.ports_of(node)} - {self.port_of(node)}))
        ]
        unused = f"only final test commands run with the workload {self._workload}: the others need --workload commands"
        return notes[:1] + [unused] * self._has_load

    def peers_of(self, node: str) -> Peers:
        """Returns the format of a node's `{peers}` and `{nodes}`."""
        return self._fields.peers

    def completed(self, system: System) -> System:
        """Applies the file's `setup`, `spare`, `clients`, `ready_timeout` and `start_date` to a system. Raises
        `PlanError` if the file names a role or node that the system lacks."""
        fields = self._fields
        try:
            fields.check_names([*filter(None, dict.fromkeys(node.role for node in system.nodes)), *system.names])
        except ValidationError as problem:
            raise yaml_files.as_plan_error(problem, None, type(fields)) from None
        system = replace(system, nodes=tuple(map(self._completed_node, system.nodes)))
        system = capacity.applied(fields.capacity or None, system)
        steps = [
            SetupStep(
                system.select([step.node])[0] if step.node else system.serving[0],
                partial(self.command, step.command),
                step.retry,
                partial(receive_token, step.token) if step.token else None,
            )
            for step in fields.setup
        ]
        return replace(
            system,
            setup=(*system.setup, *steps),
            ready_timeout_s=fields.ready_timeout or system.ready_timeout_s,
            start_s=field_types.unix_time(fields.start_date) if fields.start_date else system.start_s,
        )

    def _completed_node(self, node: SystemNode) -> SystemNode:
        fields, names = self._fields, {node.name, node.role}
        return replace(
            node,
            spared=node.spared.union(*(fields.spare.get(name, ()) for name in names)),
            serves_clients=not names.isdisjoint(fields.clients) if fields.clients else node.serves_clients,
            start_timeout_s=fields.ready_timeout or node.start_timeout_s,
            restarts_unhealthy=not {*names, capacity.ALL}.isdisjoint(fields.restart_unhealthy),
            rejections=tuple(
                text for name, texts in fields.rejections.items() if name in {*names, capacity.ALL} for text in texts
            ),
        )

    def placeholders(self, place: Place) -> Placeholders:
        """Returns the placeholders of a node."""
        system = system_of(self, list(place.addresses))
        return Placeholders(self._fields, system, place, self.port_of, self.peers_of(place.node))

    def command(self, words: Sequence[str], place: Place) -> Command:
        """Returns a command from the target file, after replacing its placeholders with the values for one node."""
        return Command(self.placeholders(place).words(words))

    def command_suite(self, nodes: Sequence[str]) -> CommandSuite:
        """Returns the target's test commands. Test templates are included only for a load without clients."""
        templates = {} if self._has_clients else self._templates
        return suite.suite_of(self._fields, templates, system_of(self, nodes), self.command, self._test_services)

    def announced_faults(self) -> Sequence[object]:
        return [nemesis for entry in self._fields.test for nemesis in entry.prepare]

    def meet(self, workload: Workload) -> None:
        """Raises `Unsupported` if the workload deletes keys but the target file has no delete request."""
        self._workload = workload.name
        self._has_clients = traits_of(workload).has_clients
        if not self._has_clients and WORKLOAD not in self._claimed:  # a file with a client claims this only on request
            self._claimed = (*self._claimed, WORKLOAD)
            self.claims = self._all_claims()
        if self._api:
            self._api.meet(workload)
        if self._protocol and self._uses_protocol:
            self._protocol.protocol.meet(workload)
        requests = self._fields.client.http
        if requests and isinstance(workload, Register) and workload.deletes and DELETE not in requests[workload.name]:
            raise Unsupported(
                f"{self.name} has no request that deletes: describe one beside read and write, such as "
                'delete: {request: "DELETE /kv/{key}", done: [200, 204, 404]}'
            )

    def client(self, workload: str, cluster: Cluster, node: str) -> Client | SyncClient:
        """Returns the client that the file's `client` field describes.

        Raises `Unsupported` if the client is a program or a Python class, and the cluster cannot start client programs.
        """
        if self._api and workload == API:
            host = cluster.address(node) if cluster.runs_programs else node
            return self._api.client(self._connection(cluster, node), f"{host}:{self.port_of(node)}")
        if self._protocol:
            return self._protocol.client(workload, cluster, node)
        return self._client(workload, cluster, node, self._results.get(workload))

    def _confined_clients(self, workload: str, cluster: Cluster) -> Copies | None:
        if self._protocol or workload == API:
            return None
        system = system_of(self, cluster.nodes)
        nodes = [*system.serving, *self._behind_proxies(system)]
        results = self._results.get(workload)
        return Copies(
            {node: partial(self._client, workload, cluster, node, results, set(nodes) - {node}) for node in nodes}
        )

    def _client(
        self,
        workload: str,
        cluster: Cluster,
        node: str,
        results: HttpResults | None = None,
        hidden: Collection[str] = (),
    ) -> Client:
        described = self._fields.client
        if described.http is not None:
            return HttpClient(workload, described.http[workload], self._connection(cluster, node), results)
        if not cluster.runs_programs:
            raise Unsupported(
                f"cluster {cluster.name} cannot start a client program or a Python client class: use HTTP "
                "requests, or choose --cluster sim, process or docker"
            )
        if self._programs is None:
            self._programs = Programs(shared=described.shared or described.python is not None)
        addresses = {name: cluster.address(name) for name in cluster.nodes}
        if described.command is not None:
            argv = self.placeholders(Place(node, addresses, "")).words(described.command, workload=workload)
        else:
            argv = (sys.executable, "-m", "splitbrain.targets.target_files.class_worker", str(described.python))
        nodes = [
            {"name": one.name, "role": one.role, "host": addresses[one.name], "port": self.port_of(one.name)}
            for one in system_of(self, cluster.nodes).nodes
            if not one.one_shot and one.name not in hidden
        ]
        where = {"node": node, "host": addresses[node], "port": self.port_of(node), "nodes": nodes}
        return LineClient(self._programs, cluster, argv, workload, where)

    async def ready(self, cluster: Cluster) -> None:
        """Waits until the `ready` check has succeeded on each of its nodes, and lets the protocol prepare them."""
        if check := self._fields.ready:
            system = system_of(self, cluster.nodes)
            nodes = system.select(check.nodes) or system.serving
            waits = [asyncio.create_task(self._wait_for(cluster, node, check)) for node in nodes]
            try:
                await asyncio.gather(*waits)
            finally:
                for wait in waits:
                    wait.cancel()
        if self._protocol and self._uses_protocol:
            await self._protocol.prepare(self._workload, cluster)

    async def node_ready(self, cluster: Cluster, node: str) -> None:
        """Waits until the `ready` check succeeds on a restarted node, if it applies to that node."""
        check, system = self._fields.ready, system_of(self, cluster.nodes)
        if check and node in (system.select(check.nodes) or system.serving):
            await self._wait_for(cluster, node, check)

    async def primaries(self, cluster: Cluster) -> Sequence[str]:
        """Returns the leaders, as determined by the `leader` field, or else by the protocol."""
        leader = self._fields.leader
        if leader is None and self._protocol:
            return await self._protocol.primaries(cluster)
        if not isinstance(leader, Leader):
            return [node for node in cluster.nodes if node == leader]
        system = system_of(self, cluster.nodes)
        address = cluster.address if cluster.runs_programs else str
        names = {node.name: {*node.names, address(node.name)} for node in system.nodes}
        for asked in system.serving, self._behind_proxies(system, on_any_port=bool(leader.port)):
            answers = set(filter(None, await asyncio.gather(*(self._leader(cluster, node, leader) for node in asked))))
            if named := named_nodes(answers, names):
                return named
            self.unknown_leader = quotable(answers) or self.unknown_leader
        return []

    def _behind_proxies(self, system: System, *, on_any_port: bool = False) -> list[str]:
        """Returns the nodes without clients that may understand the same requests, because they have the same port."""
        ports = {self.port_of(node) for node in system.serving}
        others = (node.name for node in system.nodes if node.name not in system.serving and not node.one_shot)
        return [node for node in others if on_any_port or self.port_of(node) in ports]

    def _all_claims(self) -> Sequence[Claim]:
        claims = [claim for promise in self._promises() for claim in self._claims(promise)]
        if self._api and not any(claim.expect.name == API for claim in claims):
            expectations = self._api.expectations().items()
            learned = [(id, self._claims(Promise(expect=expect, workload=API))) for id, expect in expectations]
            claims[:0] = [replace(claim, id=id) for id, [claim] in learned]
        return _distinct(claims)

    def _promises(self) -> Sequence[Promise]:
        """Returns the entries of the target file's `claims` list.

        If the list is empty, returns the usual entries. The workload `commands` always has an entry.
        """
        promises = self._fields.claims or self._usual_promises()
        return [*promises, *suite.promises(self._fields)] if WORKLOAD in self._claimed else promises

    def _usual_promises(self) -> list[Promise]:
        """Returns the protocol's claims, or else one entry per workload, with the first checker that it lists."""
        with_client = [name for name in self.workloads if name not in (WORKLOAD, API)]
        if self._protocol:
            promises = map(_promise_of_protocol, self._protocol.protocol.claims)
            return [promise for promise in promises if promise.workload in (*with_client, None)]
        return [Promise(expect=plugins.load("workloads", name).expectations[0], workload=name) for name in with_client]

    def _claims(self, promise: Promise) -> list[Claim]:
        """Converts one entry of the target file's `claims` list to `Claim` objects.

        If the entry names no workload, the result has a claim for each workload that supports the entry's checker.
        """
        written = Expectation.parse(promise.expect)
        name = plugins.spelled("checkers", written.name)
        expect = replace(written, name=name)
        able = [
            one for one in self._claimed if name in (*plugins.load("workloads", one).expectations, NO_CRASH, HEALTHY)
        ]
        described = {name: installed_description(name) for name in plugins.names("nemeses")}
        faults = [name for name, one in described.items() if one.claimed_by_default and not one.on_request]
        has_commands = bool(self._fields.operator.keys() - {self._fields.promote})
        faults += ["operator"] * has_commands + ["upgrade"] * self._has_upgrade
        faults += ["surge"] * (name == "recovers" and "share" in expect.options)
        return [
            Claim(promise.id or name, expect, workload, promise.faults(usual=faults))
            for workload in ([promise.workload] if promise.workload else able or self.workloads[:1])
        ]

    def _connection(self, cluster: Cluster, node: str, port: int | None = None) -> Requests:
        if (port := port or self.port_of(node)) is None:
            raise UsageError(
                f"{node} has no port for HTTP requests: set its `port`, or list other nodes under `clients`"
            )
        return Requests(partial(cluster.dial, node, port), f"{node}:{port}")

    async def ask(self, cluster: Cluster, node: str, path: str, port: int | None = None) -> Answer | None:
        """Sends a GET request. Returns None if the node does not answer within `ANSWER_S_MAX`."""
        connection = self._connection(cluster, node, port)
        try:
            async with asyncio.timeout(ANSWER_S_MAX):
                answer = await connection.ask("GET", path)
                if self._api and answer.status in HOST_REFUSALS:
                    return await connection.ask("GET", path, headers={"Host": LOCAL_HOST})
                return answer
        except Unanswered, TimeoutError:
            return None
        finally:
            connection.drop()

    async def _wait_for(self, cluster: Cluster, node: str, check: Ready) -> None:
        timeout_s = self._fields.ready_timeout or READY_S_MAX
        if check.path:
            failure = f"{node} did not respond to GET {check.path} with 200"
            await node_control.wait_for(partial(self._get, cluster, node, check.path), failure, timeout_s, POLL_S)
        elif check.command:
            argv = self.command(check.command, cluster.place(node)).argv
            attempt = partial(node_control.run_command, cluster, node, argv)
            await node_control.wait_for(attempt, f"{node} did not become ready", timeout_s)
        else:
            workload, op = self._probe(str(check.operation))
            request = self.sent_request(workload, op) if self.describes_requests(workload) else None
            await node_control.wait_for(
                lambda: node_control.perform_readiness_operation(self._client(workload, cluster, node), op, request),
                f"no {op.f} succeeded on {node}",
                timeout_s,
            )

    def _probe(self, f: str) -> tuple[str, Operation]:
        """Returns the workload and the operation for the `ready` check.

        The operation cannot affect the run's results.
        """
        if registers := [name for name in self.workloads if name in DELETING]:
            return registers[0], Operation(f, key=node_control.READINESS_KEY, value=1 if f == "write" else None)
        if f == "read" and f in OPERATIONS.get(self._workload, ()):
            return self._workload, Operation(f)
        raise UsageError(
            f"ready: a {f} needs a client for the workload read-write or register; use a command or a path"
        )

    async def _get(self, cluster: Cluster, node: str, path: str) -> str | None:
        if (answer := await self.ask(cluster, node, path)) is None:
            return ""
        return None if answer.status == 200 else f"{answer.status} {answer.text[:100]}".rstrip()

    async def _leader(self, cluster: Cluster, node: str, question: Leader) -> str | None:
        """Asks `node` for the leader. Returns the leader's name or address, or None if the request fails."""
        answer = await self.ask(cluster, node, question.request.removeprefix("GET "), question.port)
        reported = text_at(answer, question.value) if answer and answer.status == 200 else None
        if question.equals is not None:
            return node if reported == question.equals else None
        return node if reported in ("true", "1", "leader") else reported


def _promise_of_protocol(claim: Mapping[str, Any]) -> Promise:
    """An empty list of nemeses means "without faults" here. In a target file, it has always meant the usual ones."""
    is_calm = claim.get("nemeses") is not None and not claim["nemeses"]
    return Promise.model_validate({**claim, "nemeses": ["none"]} if is_calm else claim)


def _api_of(name: str, fields: TestFields) -> ApiService | None:
    if fields.api is None:
        return None
    from splitbrain.targets.target_files.api import ApiService  # other targets need none of its many modules

    return ApiService(name, fields.api, Path(fields.folder or "."))


def _distinct(claims: Iterable[Claim]) -> list[Claim]:
    """Numbers the claims of a workload that have the same checker, so that one verdict cannot replace another."""
    counts, found = Counter[tuple[str, str]](), []
    for claim in claims:
        counts[key := (claim.workload, claim.id)] += 1
        found.append(replace(claim, id=f"{claim.id}-{counts[key]}") if counts[key] > 1 else claim)
    return found


# Takes the token from the output of a setup step.


def receive_token(pattern: str | bool, output: str) -> None:
    """Remembers the last line, or else the last match of a pattern or of its first group. Raises `NodeError`."""
    matches = list(re.finditer(pattern if isinstance(pattern, str) else r".*\S", output, re.MULTILINE))
    token = (matches[-1][min(1, matches[-1].re.groups)] or "").strip() if matches else ""
    if not token or not token.isprintable():
        expected = f"a match of {pattern!r}" if isinstance(pattern, str) else "a line with the token"
        raise NodeError(f"the setup step printed no token: expected {expected}; its output is in the log `setup`")
    remember_token(token)
