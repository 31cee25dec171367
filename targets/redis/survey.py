"""Finds out how Redis servers are arranged and configured, and what such a deployment guarantees."""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import replace
from functools import partial
from typing import Annotated, Any, Literal, get_args

from pydantic import BaseModel, ConfigDict, Field, field_validator, model_validator

from splitbrain.harness.basics.errors import NodeError, UsageError
from splitbrain.harness.contracts.excuse import Excuse, Ideals
from splitbrain.targets.protocols.access import Address, LoginRefused
from splitbrain.targets.protocols.connections import Tls, Untrusted, demands_certificate
from splitbrain.targets.protocols.facts import FactsByNode, SelfReport
from splitbrain.targets.protocols.products import REDIS, VALKEY
from splitbrain.targets.protocols.promise_rows import UNREPORTED, lost_under, reason
from splitbrain.targets.protocols.promises import Terms
from splitbrain.targets.protocols.replicas import Holders, agreement_claims
from splitbrain.targets.protocols.request_errors import Broken, Malformed, NotSent, Refusal, Unanswered
from splitbrain.targets.redis import routes
from splitbrain.targets.redis.clients import CLIENTS, RedisClient, RegisterClient
from splitbrain.targets.redis.routes import SLOTS, SlotRange, primary_behind, slot_map, tags_of
from splitbrain.targets.redis.wire import (
    Access,
    Comparison,
    Dialect,
    Endpoint,
    Reply,
    Role,
    RoleCommand,
    Word,
    info_fields,
    pairs,
    role_of,
)

# What the probe has found out about the servers, and what such servers guarantee.

Layout = Literal["single", "replicas", "cluster", "writers", "unknown"]
"""One server; a primary with replicas; Redis Cluster; several primaries for the same keys; or, as behind a proxy, none
of these for certain."""

_STRONGEST: dict[str, Any] = {
    "set": {"set-full": {"linearizable": True}},
    "register": "linearizable",
    "read-write": "linearizable",
    "append": "strict-serializable",
    "lock": "linearizable",
}
"""The guarantee of one server for each workload. `set` is first because it needs only commands that every proxy has,
and because it shows every lost write."""

WORKLOADS = tuple(_STRONGEST)

IDEALS: Ideals = {workload: [expect] for workload, expect in _STRONGEST.items()}

ASYNCHRONOUS = Excuse(
    "replication is asynchronous, so a failover discards the writes that the replica lacks",
    faults=("partition", "pause", "kill"),
)

_BEFORE_FAULTS = {
    "id": "set-full-before-faults",
    "expect": {"set-full": {"linearizable": True, "before_faults": True}},
    "workload": "set",
}
"""The part of the strongest guarantee that remains under faults which may lose any write."""

_CONVERGING = ("set", "register", "read-write")

READABLE = (*_CONVERGING, "append")
"""The workloads whose clients can read a key."""

_KEEPING_MEMORY = ("partition", "packet", "pause", "clock")
"""The faults that one server survives without a disk. Each can cause a failover, which loses writes."""

_SURVIVED = (*_KEEPING_MEMORY, "kill")
"""Power losses and disk faults are missing, because Redis may then exit, or refuse to load its damaged file."""

_ONE_SHARD = "0"
"""The hash tag of all lists outside Redis Cluster, because a proxy may distribute the keys too."""


class Deployment(BaseModel):
    """The option `accepted`. The defaults stand for servers that have not been probed.

    `facts` are those of a single server. `has_several_nodes` means that clients are bound to more than one node, so
    that their reads can be compared. `sentinels` watch the servers to which the clients are bound. The settings of
    the `evicting` servers let them evict any key.
    """

    model_config = ConfigDict(frozen=True, extra="forbid")

    tls: bool = False
    layout: Layout = "unknown"
    role_command: RoleCommand | None = None
    sentinels: tuple[Address, ...] = ()
    tags: Annotated[tuple[Annotated[str, Field(pattern=r"^\w+$")], ...], Field(max_length=routes.SLOTS)] = ()
    facts: FactsByNode = {}
    has_several_nodes: bool = False
    compares_by: Comparison = "script"
    reports_holder: bool = True
    workloads: tuple[str, ...] = WORKLOADS
    holders: Holders | None = None
    evicting: list[Address] = []

    @model_validator(mode="before")
    @classmethod
    def _with_facts(cls, raw: Any) -> Any:
        """Converts the field `is_durable`, which releases up to 0.7 stored in place of the facts."""
        if not isinstance(raw, Mapping) or "is_durable" not in raw:
            return raw
        settings = {"appendonly": "yes", "appendfsync": "always"} if raw["is_durable"] else {}
        return {name: raw[name] for name in raw if name != "is_durable"} | {"facts": {"": REDIS.facts(settings)}}

    @field_validator("workloads")
    @classmethod
    def _have_clients(cls, workloads: tuple[str, ...]) -> tuple[str, ...]:
        if not workloads or not set(workloads) <= set(WORKLOADS):
            raise ValueError(f"expected some of {', '.join(WORKLOADS)}")
        return workloads

    @property
    def claims(self) -> list[dict[str, Any]]:
        """Until a fault, no acknowledged write is lost. After faults, the servers work and agree again."""
        safety = {"set": "set-final"} if self.layout == "writers" else _STRONGEST
        claims = [{"expect": safety[name], "workload": name, "nemeses": self._safe_under} for name in safety]
        if self.layout != "writers" and self._safe_under != list(_SURVIVED):
            claims.append({**_BEFORE_FAULTS, "nemeses": list(_SURVIVED)})
        has_one_copy = self.holders is not None and len(self.holders.readable) < 2
        recovery = "converges" if self.has_several_nodes and not has_one_copy else "works-again"
        claims += [{"expect": recovery, "workload": name, "nemeses": list(_SURVIVED)} for name in _CONVERGING]
        unjudged = [name for name in READABLE if recovery != "converges" or name not in _CONVERGING]
        claims += agreement_claims(self.holders, unjudged, _SURVIVED)  # `converges` compares the copies too
        return [claim for claim in claims if claim["workload"] in self.workloads]

    @property
    def claim_reasons(self) -> list[str]:
        if self.layout == "writers":
            return [reason("check only that writes are kept without faults", "several servers accept writes")]
        if self.layout == "unknown":
            cause = "the topology is unknown and is taken for asynchronous replication with failover"
            return [lost_under("under any fault", cause)]
        if self.layout != "single":
            return [lost_under("under any fault", "replication is asynchronous, and any fault can cause a failover")]
        return self._terms.reasons

    @property
    def excuses(self) -> list[Excuse]:
        if self.layout == "writers":
            return [Excuse("several servers accept writes", workload="register")]
        return self._terms.excuses if self.layout == "single" else [ASYNCHRONOUS]

    @property
    def claim_basis(self) -> str:
        return self._terms.basis if self.layout == "single" else f"the topology `{self.layout}`, whatever the settings"

    @property
    def _terms(self) -> Terms:
        return Terms(self.facts) if self.facts else Terms.assumed(REDIS)

    @property
    def _safe_under(self) -> list[str]:
        if self.layout != "single":
            return ["none"]
        return [fault for fault in _SURVIVED if fault not in self._terms.unsafe]

    def dialect(self, workload: str) -> Dialect:
        tags = self.tags or ((_ONE_SHARD,) if workload == "append" else ())
        return Dialect(tags=tags, compares_by=self.compares_by, reports_holder=self.reports_holder)

    def route(self, access: Access, node: str) -> routes.Route:
        if self.layout == "cluster":
            return routes.BySlot(access, node)
        if self.role_command and self.sentinels:
            return routes.BySentinels(access, self._sentinels_of(access, node), self.role_command)
        if self.role_command and self.layout in ("replicas", "unknown"):
            return routes.to_primary(access, node, self.role_command)
        return routes.Fixed(lambda: access.open(access.endpoint(node)))

    def _sentinels_of(self, access: Access, node: str) -> list[Endpoint]:
        """Returns the sentinels in the order in which the clients of a node ask them.

        The nodes begin with different sentinels, so that an outdated one has clients too.
        """
        sentinels = [Endpoint(*address) for address in self.sentinels]
        nodes = access.servers.nodes
        first = nodes.index(node) % len(sentinels) if node in nodes else 0
        return sentinels[first:] + sentinels[:first]

    def client(self, workload: str, access: Access, node: str) -> RedisClient:
        return client_class(workload)(self.route(access, node), self.dialect(workload))

    def reader(self, workload: str, access: Access, node: str, port: int) -> RedisClient:
        """Returns a client that reads the copy of one server."""
        endpoint = Endpoint(node, port)
        route = (
            routes.OwnSlots(access, endpoint)
            if self.layout == "cluster"
            else routes.Fixed(lambda: access.open(endpoint))
        )
        return client_class(workload)(route, self.dialect(workload))


def client_class(workload: str) -> type[RedisClient]:
    return RegisterClient if workload == "read-write" else CLIENTS[workload]


# Waits for the servers, and finds out how they are arranged.

PORT = 6379
_SENTINEL_PORT = 26379

ANSWER_S_MAX = 5.0
"""The timeout of one attempt before the load. A busy machine may need seconds."""

POLL_S = 0.2

_SHARE_OF_READY_TIMEOUT = 0.75
"""The wait ends before the harness gives up on the system, so that the message can quote the server."""

_ROLE_S_MAX = 1.0
"""The wait for a node's role during faults."""


async def patiently[Answer](access: Access, node: str, attempt: Callable[[], Awaitable[Answer]]) -> Answer:
    """Repeats an attempt while the servers may still be starting. Raises `UsageError` or `NodeError`."""
    limit_s = access.servers.system.ready_timeout_s * _SHARE_OF_READY_TIMEOUT
    clock = asyncio.get_running_loop().time
    deadline = clock() + limit_s
    reason = "it does not reply; check `port` and the option `tls`"
    while clock() < deadline:
        try:
            async with asyncio.timeout(ANSWER_S_MAX):
                return await attempt()
        except TimeoutError:
            pass
        except Unanswered as problem:
            _raise_if_lasting(node, problem)
            reason = str(problem)
            if isinstance(problem, Broken | Malformed):
                reason += "; check `port` and the option `tls`"
        await asyncio.sleep(POLL_S)
    raise NodeError(f"redis: {node} was not ready within {limit_s:g} s: {reason}")


def _raise_if_lasting(node: str, problem: Unanswered) -> None:
    if isinstance(problem, LoginRefused):
        raise UsageError(f'redis: {node} refuses the login: "{problem}"; set the options `password` and `user`')
    if isinstance(problem, Untrusted):
        raise UsageError(f"redis: {node}: {problem}")
    if isinstance(problem, Broken) and demands_certificate(problem):
        raise UsageError(f"redis: {node} demands a client certificate that it trusts; set tls.certificate and tls.key")


async def speaks_tls(access: Access, tls: Tls) -> bool:
    """Returns whether the servers need TLS. The password is not sent until that is known."""
    endpoint = access.endpoint(access.servers.nodes[0])

    async def ping(encryption: Tls | None) -> None:
        with closing(await replace(access, tls=encryption).connect(endpoint)) as line:
            await line.calls([("PING",)])

    async def attempt() -> bool:
        try:
            await ping(None)
        except (Broken, Malformed) as without_tls:
            try:
                await ping(tls)
            except Untrusted:
                raise
            except NotSent as with_tls:
                raise NotSent(f"without TLS, {without_tls}; with TLS, {with_tls}") from with_tls
            return True
        return False

    return await patiently(access, endpoint.node, attempt)


async def surveyed(access: Access) -> Deployment:
    """Returns the layout of the servers. Raises `UsageError` or `NodeError`."""
    bound = [access.endpoint(node) for node in access.servers.nodes]
    for endpoint in bound:
        await patiently(access, endpoint.node, partial(_enter, access, endpoint))
    plain = Deployment(tls=access.tls is not None, has_several_nodes=len(bound) > 1)
    if isinstance(await optional(access, bound[0], "CLUSTER", "SLOTS"), list):
        ranges = await patiently(access, bound[0].node, partial(_formed, access, bound[0]))
        command = await _role_command(access, bound)
        return plain.model_copy(update={"layout": "cluster", "tags": tuple(tags_of(ranges)), "role_command": command})
    command = await _role_command(access, bound)
    others = await _other_listeners(access, bound)
    layout = await _layout(access, command, bound, others)
    sentinels = await _sentinels(access, command, bound, others) if command and layout == "replicas" else ()
    return plain.model_copy(update={"layout": layout, "role_command": command, "sentinels": sentinels})


async def await_servers(access: Access, deployment: Deployment) -> None:
    """Waits until a cluster has formed and the replicas have their data. Raises `UsageError` or `NodeError`."""

    async def attempt(endpoint: Endpoint) -> None:
        if deployment.layout == "cluster":
            await _formed(access, endpoint)
        if deployment.role_command is None:
            await _enter(access, endpoint)
        elif not (await _role(access, deployment.role_command, endpoint)).is_synced:
            raise NotSent("it is a replica, and is not connected to its primary")

    for node in access.servers.nodes:
        await patiently(access, node, partial(attempt, access.endpoint(node)))


async def primaries(access: Access, deployment: Deployment) -> list[str]:
    """Returns the primary of each shard, or the primaries to which the most nodes lead."""

    async def view(endpoint: Endpoint) -> tuple[str, ...]:
        with suppress(Unanswered, TimeoutError):
            async with asyncio.timeout(_ROLE_S_MAX):
                if deployment.layout == "cluster":
                    return tuple(sorted({part.primary.node for part in await slot_map(access, endpoint)}))
                if deployment.role_command:
                    return ((await primary_behind(access, deployment.role_command, endpoint)).node,)
        return ()

    views = await asyncio.gather(*(view(access.endpoint(node)) for node in access.servers.nodes))
    votes = Counter(filter(None, views))
    most = max(votes.values(), default=0)
    return sorted({node for nodes, count in votes.items() if count == most for node in nodes})


async def optional(access: Access, endpoint: Endpoint, *command: Word) -> Reply:
    """Returns the reply to a command, or None if the server lacks it. Some proxies then hang up, or stay silent."""
    with suppress(Unanswered, TimeoutError):
        async with asyncio.timeout(ANSWER_S_MAX):
            return await access.ask(endpoint, *command)
    return None


async def _enter(access: Access, endpoint: Endpoint) -> None:
    (await access.open(endpoint)).close()


async def _role(access: Access, command: RoleCommand, endpoint: Endpoint) -> Role:
    with closing(await access.open(endpoint)) as line:
        return await role_of(line, command)


async def _optional_role(access: Access, command: RoleCommand, endpoint: Endpoint) -> Role | None:
    with suppress(Unanswered, TimeoutError):
        async with asyncio.timeout(ANSWER_S_MAX):
            return await _role(access, command, endpoint)
    return None


async def _role_command(access: Access, bound: Sequence[Endpoint]) -> RoleCommand | None:
    """Returns the first command to which all endpoints reply with a role, and so does a primary that they name."""
    commands: Sequence[RoleCommand] = get_args(RoleCommand)
    for command in commands:
        roles = await asyncio.gather(*(_optional_role(access, command, endpoint) for endpoint in bound))
        if not all(roles):
            continue
        try:
            async with asyncio.timeout(ANSWER_S_MAX):
                await primary_behind(access, command, bound[0])
        except Refusal:
            continue
        except Unanswered, TimeoutError:  # the trials wait for the primary, and report its absence
            pass
        return command
    return None


async def _formed(access: Access, endpoint: Endpoint) -> list[SlotRange]:
    """Returns the slots of a cluster. Raises `Unanswered` while it is not ready."""
    ranges = await slot_map(access, endpoint)
    assigned = sum(len(part.slots) for part in ranges)
    if assigned < SLOTS:
        raise NotSent(f"the cluster has assigned {assigned} of {SLOTS} slots; create it in a `setup` step")
    state = info_fields(await optional(access, endpoint, "CLUSTER", "INFO")).get("cluster_state", "ok")
    if state != "ok":
        raise NotSent(f"it reports cluster_state:{state}")
    return ranges


async def _layout(
    access: Access, command: RoleCommand | None, bound: Sequence[Endpoint], others: Sequence[Endpoint]
) -> Layout:
    is_only_node = not others and sum(not node.one_shot for node in access.servers.system.nodes) == 1
    if command is None:
        return "single" if is_only_node else "unknown"
    answers = await asyncio.gather(*(_optional_role(access, command, endpoint) for endpoint in (*bound, *others)))
    roles = [role for role in answers if role]
    primaries = [endpoint for endpoint, role in zip(bound, answers, strict=False) if role and role.kind == "primary"]
    if await _count_servers(access, primaries) > 1:
        return "writers"
    if any(role.kind != "primary" or role.has_replicas for role in roles):
        return "replicas"
    if command == "HELLO":  # it does not report replicas
        return "single" if is_only_node else "unknown"
    return "single" if await _count_servers(access, (*bound, *others)) == 1 else "unknown"


async def _sentinels(
    access: Access, command: RoleCommand, bound: Sequence[Endpoint], others: Sequence[Endpoint]
) -> tuple[Endpoint, ...]:
    """Returns the sentinels whose primary is one of `bound`. Clients that are bound to a proxy must not bypass it."""

    async def watches_bound(endpoint: Endpoint) -> bool:
        role = await _optional_role(access, command, endpoint)
        if role is None or role.kind != "sentinel" or role.primary is None:
            return False
        with suppress(Unanswered):
            return access.announced(endpoint.node, *role.primary) in bound
        return False

    declared = [access.endpoint(node.name) for node in access.servers.system.nodes if not (node.one_shot or node.idle)]
    candidates = sorted({*others, *declared} - set(bound))
    watching = await asyncio.gather(*map(watches_bound, candidates))
    return tuple(endpoint for endpoint, is_watching in zip(candidates, watching, strict=True) if is_watching)


async def _count_servers(access: Access, endpoints: Sequence[Endpoint]) -> int:
    """A server and its proxies report the same identity, and count once."""
    infos = [info_fields(await optional(access, endpoint, "INFO", "server")) for endpoint in endpoints]
    return len({info.get("run_id", endpoint) for endpoint, info in zip(endpoints, infos, strict=True)})


async def _other_listeners(access: Access, bound: Sequence[Endpoint]) -> list[Endpoint]:
    """Returns the endpoints on the ports of Redis to which no clients are bound, such as the servers behind a proxy."""

    async def listens(endpoint: Endpoint) -> bool:
        with suppress(OSError, TimeoutError):
            async with asyncio.timeout(ANSWER_S_MAX):
                (await access.servers.dial(*endpoint)).close()
                return True
        return False

    ports = sorted({PORT, _SENTINEL_PORT, *(endpoint.port for endpoint in bound)})
    nodes = [node.name for node in access.servers.system.nodes if not node.one_shot]
    candidates = [Endpoint(node, port) for node in nodes for port in ports if (node, port) not in bound]
    listening = await asyncio.gather(*map(listens, candidates))
    return [endpoint for endpoint, is_listening in zip(candidates, listening, strict=True) if is_listening]


# Asks a server of Redis's protocol which product it is, and how it persists its data.

_OF_COMPONENTS = ("redis_version", "gcc_version", "clang_version", "rdb_version")
"""The fields of `INFO` that look like a product's own version, and do not distinguish it from Redis."""


async def self_report(access: Access, endpoint: Endpoint) -> SelfReport:
    product, version = _identity(info_fields(await optional(access, endpoint, "INFO", "server")))
    settings = pairs(await optional(access, endpoint, "CONFIG", "GET", "append*"))
    directory = pairs(await optional(access, endpoint, "CONFIG", "GET", "dir")).get("dir")
    return SelfReport(product, version, {"appendonly": UNREPORTED, **settings}, [directory] if directory else [])


def _identity(info: Mapping[str, str]) -> tuple[str, str]:
    """A compatible server reports a version of Redis too, and its own in a field such as `dragonfly_version`."""
    for name, version in info.items():
        if name.endswith("_version") and name not in _OF_COMPONENTS:
            return VALKEY.name if name == "valkey_version" else name.removesuffix("_version"), version
    return (REDIS.name, info["redis_version"]) if "redis_version" in info else ("", "")
