"""Faults on one exchange between two nodes: a request or its reply is lost or late, or a node is killed just after it.

The simulator finds messages by the turns that the two ends of a connection take, and never interprets their bytes. It
gives a rare kind of message, such as a payment, the same chance as a frequent one, such as a poll.
"""

import random as _random
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, ClassVar

from splitbrain.harness.basics import options
from splitbrain.harness.contracts.abilities import (
    CLIENTS,
    EXCHANGES,
    Dependency,
    Intercepted,
    Interception,
)
from splitbrain.harness.contracts.cluster import Cluster, Network
from splitbrain.harness.contracts.nemesis import Block, FaultImpact, Source, unless_chosen, unless_scheduled
from splitbrain.harness.history.faults import Effect, Evidence, Fault, FaultDescription, Injection, Status
from splitbrain.nemeses import down
from splitbrain.nemeses.endpoints import LINKS, OnDependencies, links_of, pick, skipped
from splitbrain.nemeses.victims import SEED_BITS

_LOSSES = ("lose-request", "lose-reply")
_DELAYS = ("delay-request", "delay-reply")
_BEHAVIOURS = (*_LOSSES, *_DELAYS)
_ENDINGS = ("reset", "silence")
_SIDES = ("caller", "callee")

_PATIENCE_S_MAX = 5.0
_RESET_MS = 20
"""The time from the loss of a message to the reset. It lets the callee read a request that is still on its way."""

_GRACES_MS = {"callee": (0, 0.1), "caller": (0, 3)}
"""The possible times from the sending of a reply to the kill. The longer ones let the callee finish a reply of several
writes, and let the caller receive the reply."""

_MESSAGES = {
    "request": "a request of {size} bytes from {caller} to {callee}:{port}",
    "reply": "a reply of {size} bytes from {callee}:{port} to {caller}",
}


class _OnExchanges(OnDependencies):
    """A nemesis that waits for a message, for at most one interval or 5 s."""

    allows_clients: ClassVar[bool] = True

    def __init__(self, *, interval: float | str = 10, callers: Any = None, callees: Any = None) -> None:
        super().__init__(interval=interval, callers=callers, callees=callees)
        self._blocks: dict[str, Block] = {}

    def unused_options(self, source: Source) -> Mapping[str, str]:
        """A test's own message is awaited until the heal. Any other is awaited for at most one interval."""
        return unless_scheduled(source, waits=source != "test" or not self._clients)

    def block_of(self, fault: str) -> Block:
        """Makes a fault wait for its message until the end of a test's `with` block."""
        return self._blocks.setdefault(fault, Block())

    async def intercept(
        self, cluster: Cluster, fault: Fault, links: Sequence[Dependency], message: str, action: str
    ) -> Intercepted | None:
        patience_s = min(self.interval_s, _PATIENCE_S_MAX)
        how = Interception(message, action, fault.draw.get("after_ms"), patience_s, fault.draw["seed"])
        block, hit = self._blocks.pop(fault.id, None), None
        if not (block and self._clients):  # a test sends nothing while it waits to enter its block
            hit = await _network(cluster).intercept(fault.id, links, how)
        if block and not hit:
            block.may_begin.set()
            hit = await _network(cluster).intercept(fault.id, links, replace(how, until=block.has_ended))
        return hit


class Exchange(_OnExchanges):
    """Lost and late messages: one request, or one reply, on a connection between two nodes is lost or delayed.

    Only for real programs in the simulator.

    Args:
        behaviours: the kinds of fault, from which each fault picks one.
        endings: what follows a loss: `reset` resets the connection at once, and `silence` only when the fault is
            healed.
        delay: the time by which a message is delayed, such as `2s`. By default, and at the latest, the message arrives
            when the fault is healed.
    """

    family = "exchange"
    description = FaultDescription(
        {Effect.DEGRADES}, "Lose or delay one message", "", like=["partition", "packet"], on_request=True
    )
    needs = frozenset({EXCHANGES})

    def __init__(
        self,
        *,
        interval: float | str = 10,
        callers: Any = None,
        callees: Any = None,
        behaviours: Any = _BEHAVIOURS,
        endings: Any = _ENDINGS,
        delay: float | str | None = None,
    ) -> None:
        super().__init__(interval=interval, callers=callers, callees=callees)
        self.kinds = options.choices(self.family, "behaviours", behaviours, _BEHAVIOURS)
        self.endings = options.choices(self.family, "endings", endings, _ENDINGS)
        self.delay_s = None if delay is None else options.duration(self.family, "delay", delay, min_s=0.001, max_s=3600)

    def unused_options(self, source: Source) -> Mapping[str, str]:
        unused = unless_chosen("behaviours", self.kinds, endings=_LOSSES, delay=_DELAYS)
        return {**super().unused_options(source), **unused}

    def draw(self, random: _random.Random) -> Mapping[str, Any]:
        """Returns the random parameters of one fault: `kind`, `seed` and, if it ends before the heal, `after_ms`."""
        kind, ending, seed = random.choice(self.kinds), random.choice(self.endings), random.getrandbits(SEED_BITS)
        after_ms = round((self.delay_s or 0) * 1000) if kind.startswith("delay") else _RESET_MS * (ending == "reset")
        return {"kind": kind, "seed": seed} | ({"after_ms": after_ms} if after_ms else {})

    def describe(self, draw: Mapping[str, Any]) -> FaultDescription:
        action, message = draw["kind"].split("-")
        words = f"{action.capitalize()} {_MESSAGES[message]}"
        ending = "deliver it" if action == "delay" else "reset the connection"
        if "after_ms" not in draw:
            return replace(self.description, action=words, undo=ending, counter="messages")
        return replace(
            self.description, action=f"{words}, and {ending} after {draw['after_ms']} ms", counter="messages"
        )

    def toll(self, nodes: Sequence[str], draw: Mapping[str, Any]) -> FaultImpact:
        """Returns an empty impact, because only one connection is affected."""
        return FaultImpact()

    async def inject(self, cluster: Cluster, fault: Fault) -> Injection:
        action, message = fault.draw["kind"].split("-")
        links = self.candidates(cluster.nodes)
        hit = await self.intercept(cluster, fault, links, message, action)
        if hit is None:
            return skipped(links, f"no {message} was sent on the selected connections")
        evidence = Evidence(Status.APPLIED, {"port": hit.port, "message_bytes": hit.size})
        return Injection(_resolved(hit, [hit.caller, hit.callee]), {hit.callee: evidence})

    async def heal(self, cluster: Cluster, fault: Fault) -> Mapping[str, Evidence]:
        assert cluster.network is not None, "a run is refused before it starts on a cluster without a network"
        return await cluster.network.mend(fault.id)


class ExchangeKill(_OnExchanges):
    """Crashes after an exchange: a node is killed just after one reply, and restarted when the fault is healed.

    The caller dies before it has recorded what the callee did, or the callee dies before it has done what it promised.
    Only for real programs in the simulator.

    Args:
        sides: the node to kill. Each fault picks one.
    """

    family = "exchange-kill"
    description = FaultDescription(
        {Effect.RESTARTS}, f"Kill {{nodes}} just after {_MESSAGES['reply']}", "restart", like=["kill"], on_request=True
    )
    needs = frozenset({EXCHANGES, "kill"})

    def __init__(
        self, *, interval: float | str = 10, callers: Any = None, callees: Any = None, sides: Any = _SIDES
    ) -> None:
        super().__init__(interval=interval, callers=callers, callees=callees)
        self.sides = options.choices(self.family, "sides", sides, _SIDES)

    def draw(self, random: _random.Random) -> Mapping[str, Any]:
        """Returns the random parameters of one fault: `side`, `after_ms` and `seed`."""
        side = random.choice(self.sides)
        return {"side": side, "after_ms": random.choice(_GRACES_MS[side]), "seed": random.getrandbits(SEED_BITS)}

    def candidates(self, nodes: Sequence[str]) -> list[Dependency]:
        """Returns the dependencies of which a node may be killed. The other end may be a spared node."""
        return [link for link in self.named_links() if any(link[_SIDES.index(side)] in nodes for side in self.sides)]

    async def choose(self, cluster: Cluster, draw: Mapping[str, Any]) -> Mapping[str, Any]:
        """Selects the node to kill, and its dependencies. Takes the other side if all of this side is spared."""
        for side in sorted(self.sides, key=draw["side"].__ne__):
            end = _SIDES.index(side)
            if links := [link for link in self.named_links() if link[end] in cluster.nodes]:
                break
        node = pick(links, await _network(cluster).conversations(), draw["seed"])[end]
        return {"side": side, "node": node, LINKS: [link for link in links if link[end] == node]}

    def toll(self, nodes: Sequence[str], draw: Mapping[str, Any]) -> FaultImpact:
        return FaultImpact.holding([draw["node"]] if "node" in draw else [])

    async def inject(self, cluster: Cluster, fault: Fault) -> Injection:
        node, links = fault.draw["node"], links_of(fault.draw)
        hit = await self.intercept(cluster, fault, links, "reply", f"pause-{fault.draw['side']}")
        if hit is None:
            return skipped(links, "no reply was sent on the selected connections")
        down.want(cluster, fault.id, [node])
        evidence = await down.processes(cluster).kill([node])
        down.settle(cluster, fault.id, evidence)
        return Injection(_resolved(hit, [node]), evidence)

    async def heal(self, cluster: Cluster, fault: Fault) -> Mapping[str, Evidence]:
        return await down.release(cluster, fault.id)

    async def teardown(self, cluster: Cluster) -> None:
        await down.release_all(cluster, self.family)


def _resolved(hit: Intercepted, nodes: Sequence[str]) -> dict[str, Any]:
    message = {"caller": hit.caller, "callee": hit.callee, "port": hit.port, "size": hit.size}
    return {"nodes": [node for node in nodes if node != CLIENTS], **message}


def _network(cluster: Cluster) -> Network:
    network = cluster.network
    assert network is not None, "a run is refused before it starts on any other cluster"
    return network
