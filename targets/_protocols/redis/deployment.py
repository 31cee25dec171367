"""What the probe has found out about the servers, and what such servers guarantee."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Annotated, Any, Literal

from pydantic import BaseModel, ConfigDict, Field, field_validator, model_validator

from splitbrain.targets._promises.claims import lost_under, reason
from splitbrain.targets._promises.products.redis import REDIS
from splitbrain.targets._promises.terms import Terms
from splitbrain.targets._protocols.copies import Holders, agreement_claims
from splitbrain.targets._protocols.facts import FactsByNode
from splitbrain.targets._protocols.nodes import Address
from splitbrain.targets._protocols.redis import routes, slots
from splitbrain.targets._protocols.redis.access import Access, Endpoint
from splitbrain.targets._protocols.redis.clients import CLIENTS, RedisClient, RegisterClient
from splitbrain.targets._protocols.redis.dialect import Comparison, Dialect
from splitbrain.targets._protocols.redis.roles import RoleCommand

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
    tags: Annotated[tuple[Annotated[str, Field(pattern=r"^\w+$")], ...], Field(max_length=slots.SLOTS)] = ()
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
            return slots.BySlot(access, node)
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
            slots.OwnSlots(access, endpoint)
            if self.layout == "cluster"
            else routes.Fixed(lambda: access.open(endpoint))
        )
        return client_class(workload)(route, self.dialect(workload))


def client_class(workload: str) -> type[RedisClient]:
    return RegisterClient if workload == "read-write" else CLIENTS[workload]
