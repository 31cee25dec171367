"""Targets whose nodes are Python classes running on splitbrain's node runtime, such as the bundled stores.

To test your own store, write a subclass of `harness.node.Node` that handles `read`, `write` and `cas`. Then write a
function that returns a `Toy` with the store's claims.
"""

import asyncio
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from importlib import import_module
from typing import TYPE_CHECKING, Any, cast

from splitbrain.harness.basics.errors import NodeError, UnknownName
from splitbrain.harness.basics.text import is_same_name
from splitbrain.harness.contracts.checker import Claim
from splitbrain.harness.contracts.client import Client
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.system import Layout, NodeService
from splitbrain.harness.contracts.target import Bug, Membership, OperatorCommand, Rejoin, Target, Trial
from splitbrain.harness.node import RpcError

if TYPE_CHECKING:
    from splitbrain.harness.contracts.workload import Workload
    from splitbrain.workloads.log import Log

Connect = Callable[[], Any]


def _client(place: str) -> Callable[[Connect], Client]:
    """Returns a factory for the client class whose import path is `place`.

    `place` has the form `module:Class`, relative to the `workloads` package. The module is imported on first use.
    """
    module, _, name = place.partition(":")

    def make(connect: Connect) -> Client:
        made: Client = getattr(import_module(f"splitbrain.workloads.{module}"), name)(connect)
        return made

    return make


CLIENTS: dict[str, Callable[[Connect], Client]] = {
    "register": _client("register:RegisterClient"),
    "read-write": _client("register:RegisterClient"),
    "siblings": _client("siblings:SiblingsClient"),
    "lock": _client("lock:LockClient"),
    "append": _client("append:AppendClient"),
    "txn": _client("append:RegistersClient"),
    "long-fork": _client("append:RegistersClient"),
    "set": _client("set:SetClient"),
    "broadcast": _client("set:SetClient"),
    "counter": _client("counter:CounterClient"),
    "queue": _client("queue:QueueClient"),
    "log": _client("log:LogClient"),
    "unique-ids": _client("unique_ids:UniqueIdsClient"),
    "bank": _client("bank:BankClient"),
    "checkout": _client("checkout:CheckoutClient"),
    "catalog": _client("register:RegisterClient"),
    "dns": _client("register:RegisterClient"),
    "chat": _client("feed:FeedClient"),
    "timeline": _client("feed:FeedClient"),
    "orders": _client("feed:FeedClient"),
    "cart": _client("cart:CartClient"),
    "shop": _client("shop:ShopClient"),
}
"""The client factory for each workload that the bundled stores support."""

REGISTERS = ("register", "read-write", "lock", "catalog", "dns")
"""The workloads whose clients use only `read`, `write` and `cas`."""

TRANSACTIONS = tuple(name for name in CLIENTS if name not in (*REGISTERS, "siblings", "shop"))
"""The workloads whose clients send transactions (`targets.stores.servers.state_machine`)."""

EVERYTHING = (*REGISTERS, *TRANSACTIONS, "shop")
"""The workloads of a store that supports both registers and transactions."""

READY_S_MAX = 30.0
ASK_S_MAX = 1.0
POLL_S = 0.1


@dataclass(frozen=True, slots=True)
class Planted(Bug):
    """A bug that can be planted in a bundled store.

    `node_class` names the faulty server subclass as `module:Class`. `options` holds the server options that the bug
    requires.
    """

    node_class: str = ""
    options: Mapping[str, Any] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Toy(Target):
    """A target that runs an instance of a Python class on each node.

    `round_trips` names the server options, in milliseconds, that follow the layout of a plan with regions. Each lasts
    at least the given number of the longest round trip, unless the plan sets it. `variants` are other options of the
    target under which its claims hold too.

    `refutable_claims` hold as well, but the store refuses too much of the default load for a pass. They are checked
    only in a run that none of `claims` covers. `promotion` promotes a standby of a store that does not fail over by
    itself, and `rejoin` makes the old primary a standby.
    """

    name: str
    service: NodeService
    claims: Sequence[Claim]
    workloads: Sequence[str] = ("register",)
    trials: Sequence[Trial] = ()
    bugs: Sequence[Planted] = ()
    membership: Membership | None = None
    round_trips: Mapping[str, float] = field(default_factory=dict)
    variants: Sequence[Mapping[str, Any]] = ()
    refutable_claims: Sequence[Claim] = ()
    promotion: OperatorCommand | None = None
    rejoin: Rejoin | None = None
    every_node_serves: bool = False

    def for_layout(self, layout: Layout, chosen: Collection[str]) -> Toy:
        options = dict(self.service.options)
        for name, count in self.round_trips.items():
            if name not in chosen:
                options[name] = max(options.get(name, 0), round(count * layout.longest_round_trip_s * 1000))
        return replace(self, service=replace(self.service, options=options))

    def with_bug(self, name: str | None) -> Toy:
        """Returns a copy of this store with the named bug planted. If `name` is None, returns the store unchanged.

        Raises `UnknownName` if the store has no such bug.
        """
        if name is None:
            return self
        found = next((bug for bug in self.bugs if is_same_name(bug.name, name)), None)
        if found is None:
            available = ", ".join(bug.name for bug in self.bugs) or "none"
            raise UnknownName(f"{self.name} has no bug called {name!r}; available bugs: {available}")
        options = {**self.service.options, **found.options}
        return replace(self, service=replace(self.service, node_class=found.node_class, options=options))

    def meet(self, workload: Workload) -> None:
        """Tells the `log` workload that its client reads whole lists, from which nothing is removed."""
        if workload.name == "log":
            cast("Log", workload).retained = True

    def client(self, workload: str, cluster: Cluster, node: str) -> Client:
        if workload not in self.workloads or workload not in CLIENTS:
            raise UnknownName(
                f"{self.name} has no client for workload {workload!r}; supported workloads: {', '.join(self.workloads)}"
            )
        return CLIENTS[workload](lambda: cluster.connect(node))

    async def ready(self, cluster: Cluster) -> None:
        """Waits until every node has served a read.

        If the store has leaders, also waits until every node reports a leader.
        """
        try:
            async with asyncio.timeout(READY_S_MAX):
                await asyncio.gather(*(_wait_until_ready(cluster, node) for node in cluster.nodes))
        except TimeoutError:
            raise NodeError(
                f"{self.name} did not become ready: not every node answered a read within {READY_S_MAX:g} s"
            ) from None

    async def primaries(self, cluster: Cluster) -> Sequence[str]:
        """Returns the nodes that report being the leader.

        If several do, returns only the nodes with the highest term.
        """
        return await leaders(cluster)


async def leaders(cluster: Cluster) -> list[str]:
    """Returns the nodes that report being the leader. If several do, returns only the nodes with the highest term."""
    answers = await asyncio.gather(*(_ask(cluster, node, {"type": "status"}) for node in cluster.nodes))
    terms = {
        node: term
        for node, answer in zip(cluster.nodes, answers, strict=True)
        if answer is not None and answer.get("role") == "leader" and isinstance(term := answer.get("term", 0), int)
    }
    latest = max(terms.values(), default=0)
    return [node for node, term in terms.items() if term == latest]


async def _wait_until_ready(cluster: Cluster, node: str) -> None:
    for _ in range(round(READY_S_MAX / POLL_S)):
        if await _ask(cluster, node, {"type": "read", "key": "ready"}) is not None:
            status = await _ask(cluster, node, {"type": "status"}) or {}
            if status.get("leader", "not needed") is not None:
                return
        await asyncio.sleep(POLL_S)
    raise TimeoutError


async def _ask(cluster: Cluster, node: str, body: dict[str, Any]) -> dict[str, Any] | None:
    """Sends one request on a new connection, and returns the response, or None on error or timeout."""
    try:
        async with asyncio.timeout(ASK_S_MAX):
            connection = await cluster.connect(node)
            try:
                return await connection.call(body)
            finally:
                await connection.close()
    except TimeoutError, OSError, RpcError:
        return None
