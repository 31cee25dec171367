"""The sweep of requests: each kind of request on each dependency is disturbed in each way, many times in a run.

There are three nemeses, because a claim that tolerates lost messages need not tolerate pauses or crashes. The simulator
chooses the requests, and `harness.faults.sweeps` records each hit as a fault.
"""

import asyncio
import random as _random
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, ClassVar, cast

from splitbrain.harness.basics import options
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.contracts.abilities import EXCHANGES, Dependency
from splitbrain.harness.contracts.aimed_faults import (
    AT_REQUEST,
    FAMILY_OF,
    RESET_S,
    Aim,
    AimsAtRequests,
    Hit,
    Repetition,
    Row,
    merged_requests,
)
from splitbrain.harness.contracts.cluster import Cluster, Network
from splitbrain.harness.contracts.nemesis import FaultImpact, Source, unless_chosen
from splitbrain.harness.contracts.target import Target
from splitbrain.harness.history.faults import Effect, Evidence, Fault, FaultDescription, Injection, Status
from splitbrain.nemeses import down, graceful, grudges
from splitbrain.nemeses.endpoints import OnDependencies, skipped
from splitbrain.nemeses.victims import SEED_BITS

_MAX_DELAY_S = 120.0
"""The default limit on the delay of a message: the maximum segment lifetime of TCP."""

_HOLDS_S = (0.4, 2, 7)
"""The durations of a hold: within most timeouts, beyond the short ones, and beyond a lease of a few seconds."""

_DURATIONS_S: Mapping[str, Sequence[float]] = {
    "lose-request": (RESET_S,),
    "lose-reply": (RESET_S,),
    "hold-request": (1.2, 4, 11),  # the caller's time to give up: beyond the usual timeouts of 1, 3 and 10 s
    "hold-reply": _HOLDS_S,
    "stall-thread": _HOLDS_S,
    **dict.fromkeys(("kill-caller", "kill-callee", "stop-caller", "stop-callee"), (0.1,)),
    **dict.fromkeys(("pause-caller", "pause-callee", "isolate-caller", "isolate-callee"), _HOLDS_S),
}

_DELAYING = ("hold-request", "hold-reply", "stall-thread", "pause-caller", "pause-callee")

_ONLY_IF_NAMED = ("stop-", "pause-", "isolate-")
"""The behaviours that are no default. Each holds a node up for seconds, in which the others would get no hits."""

_OF_A_SERIES = ("interval", "tried", "eager", "rare", "then")
"""The options that choose among many hits."""

_KIND_FIELDS = ("caller", "callee", "request")

_ARRIVAL_S = 0.05
"""The time in which a late request takes effect, before an older one is delivered."""


class _OnRequests(OnDependencies):
    """A nemesis whose faults hit single requests. In a script, `request` or `containing` makes an entry a single hit.

    Args:
        interval: the usual time between two hits.
        request: the name of the only kind of request to hit, as a run reports it; by default, all kinds.
        containing: a text that a request, or its prepared statement, must contain.
        tried: the `request_kinds` of earlier runs. The pairs that they tried least are hit first.
    """

    allows_clients: ClassVar[bool] = True

    def __init__(
        self,
        *,
        interval: float | str = 0.5,
        callers: Any = None,
        callees: Any = None,
        behaviours: Any = None,
        request: Any = None,
        containing: Any = None,
        max_delay: float | str | None = None,
        tried: Any = None,
    ) -> None:
        super().__init__(interval=interval, callers=callers, callees=callees)
        own = [name for name, family in FAMILY_OF.items() if family == self.family]
        usual = [name for name in own if not name.startswith(_ONLY_IF_NAMED)]
        self.behaviours = options.choices(self.family, "behaviours", usual if behaviours is None else behaviours, own)
        self.request, self.containing = self._text("request", request), self._text("containing", containing)
        self.tried = self._rows(tried)
        self.max_delay_s: float | None = None
        if max_delay is not None:
            self.max_delay_s = options.duration(self.family, "max_delay", max_delay, min_s=0.001, max_s=86_400)

    def meet(self, target: Target) -> None:
        self.max_delay_s = self.max_delay_s or target.max_delay_s

    def unused_options(self, source: Source) -> Mapping[str, str]:
        if source == "test":
            return dict.fromkeys((*_OF_A_SERIES, "max_delay"), "in a test, whose fault hits one request until its heal")
        delaying = [behaviour for behaviour in _DELAYING if FAMILY_OF[behaviour] == self.family]
        unused = unless_chosen("behaviours", self.behaviours, max_delay=delaying)
        if source == "script" and (self.request or self.containing):
            unused |= dict.fromkeys(_OF_A_SERIES, "with `request` or `containing`, which make an entry a single hit")
        return unused

    def draw(self, random: _random.Random) -> Mapping[str, Any]:
        return {"when": AT_REQUEST, "seed": random.getrandbits(SEED_BITS)}

    async def choose(self, cluster: Cluster, draw: Mapping[str, Any]) -> Mapping[str, Any]:
        """Returns the order for the simulator, unless the fault is a hit already. A script sets `lasts_s`."""
        if "key" in draw:
            return {}
        aim = Aim(self.candidates(cluster.nodes), self.behaviours, self.request, self.containing, cluster.nodes)
        if "lasts_s" in draw and (self.request or self.containing):
            behaviour = _random.Random(draw["seed"]).choice(self.behaviours)
            durations_s = self._limited({behaviour: [draw["lasts_s"]]})
            return {"aim": replace(aim, behaviours=[behaviour], durations_s=durations_s)}
        return {"aim": replace(aim, durations_s=self._limited(_DURATIONS_S), repetition=self.repetition(draw["seed"]))}

    def repetition(self, seed: int) -> Repetition:
        return Repetition(self.interval_s, seed, self.tried, self.max_delay_s or _MAX_DELAY_S)

    def toll(self, nodes: Sequence[str], draw: Mapping[str, Any]) -> FaultImpact:
        return FaultImpact(down=frozenset([draw["victim"]] if draw.get("victim") else []))

    async def inject(self, cluster: Cluster, fault: Fault) -> Injection:
        hit = next((hit for hit in _network(cluster).hits() if hit.key == fault.draw.get("key")), None)
        if hit is None:
            wanted = self.request or self.containing
            what = f"no request `{wanted}`" if wanted else "no suitable request"
            return skipped(self.candidates(cluster.nodes), f"{what} was sent on the selected connections")
        return await self.complete(cluster, fault, hit)

    async def complete(self, cluster: Cluster, fault: Fault, hit: Hit) -> Injection:
        """Does what the simulator leaves to the harness, and returns the evidence."""
        return hit.injection()

    async def heal(self, cluster: Cluster, fault: Fault) -> Mapping[str, Evidence]:
        network, key = _network(cluster), fault.draw.get("key")
        was_active = any(hit.key == key and hit.held_ms is None for hit in network.hits())
        hit = None if key is None else await network.release(key)
        if hit and hit.is_abandoned and was_active:
            await asyncio.sleep(_ARRIVAL_S)
        return hit.healed() if hit else {}

    def _limited(self, durations_s: Mapping[str, Sequence[float]]) -> dict[str, Sequence[float]]:
        limit_s = self.max_delay_s or _MAX_DELAY_S
        return {
            behaviour: [min(seconds, limit_s) for seconds in choices] if behaviour in _DELAYING else choices
            for behaviour, choices in durations_s.items()
        }

    def _text(self, option: str, raw: Any) -> str:
        if raw is not None and not (isinstance(raw, str) and raw):
            raise UsageError(f"{self.family}: {option} must be a text such as 'UPDATE orders', not {raw!r:.80}")
        return raw or ""

    def _rows(self, raw: Any) -> list[Row]:
        rows = [] if raw is None else raw
        for row in rows if isinstance(rows, list | tuple) else [None]:
            if not _is_row(row):
                example = "{caller: api, callee: db, request: COMMIT, hits: {lose-reply: 2}}"
                raise UsageError(
                    f"{self.family}: tried must be a list of entries such as {example}, not {row or raw!r:.80}"
                )
        return merged_requests(rows)


class Sweep(_OnRequests):
    """A sweep of requests: each kind of request, and its reply, is lost and held back many times in a run.

    Only for real programs in the simulator.

    Args:
        behaviours: one or more of `lose-request`, `lose-reply`, `hold-request` and `hold-reply`, which are the default;
            and `isolate-caller` and `isolate-callee`, which cut that node off from the others as the reply is sent.
        max_delay: the longest delay; by default, the target's `max_delay`, or 2 minutes.
        eager: whether writes and rare requests are also hit at their first occurrence.
        rare: whether to hit each common kind of request only once, and the rare ones whenever they occur.
        then: the `caller`, `callee` and `request` of a kind, and optionally another `tried`. The run hits the first
            such request, and goes on as with `rare`.
    """

    family = "sweep"
    description = FaultDescription(
        {Effect.DEGRADES}, "Lose or hold one message", "", like=["partition", "packet"], on_request=True
    )
    needs = frozenset({EXCHANGES})

    def __init__(
        self,
        *,
        interval: float | str = 0.5,
        callers: Any = None,
        callees: Any = None,
        behaviours: Any = None,
        request: Any = None,
        containing: Any = None,
        max_delay: float | str | None = None,
        tried: Any = None,
        rare: bool = False,
        then: Any = None,
        eager: bool = False,
    ) -> None:
        super().__init__(
            interval=interval,
            callers=callers,
            callees=callees,
            behaviours=behaviours,
            request=request,
            containing=containing,
            max_delay=max_delay,
            tried=tried,
        )
        self.eager = options.flag(self.family, "eager", eager)
        self.rare = options.flag(self.family, "rare", rare)
        self.then = None if then is None else self._departure(then)

    def repetition(self, seed: int) -> Repetition:
        return replace(super().repetition(seed), eager=self.eager, rare=self.rare, then=self.then)

    def check_nodes(self, nodes: Sequence[str]) -> None:
        super().check_nodes(nodes)
        if len({*nodes, *self._others}) < 2 and any(name.startswith("isolate") for name in self.behaviours):
            raise UsageError(f"{self.family}: a single node cannot be isolated; add nodes, or change `behaviours`")

    def toll(self, nodes: Sequence[str], draw: Mapping[str, Any]) -> FaultImpact:
        return FaultImpact(drops=self._drops(nodes, draw["victim"])) if draw.get("victim") else FaultImpact()

    async def complete(self, cluster: Cluster, fault: Fault, hit: Hit) -> Injection:
        injection = hit.injection()
        if hit.victim is None:
            return injection
        drops = self._drops(cluster.nodes, hit.victim)
        evidence = await cast(Network, cluster.network).cut(fault.id, drops)
        await down.processes(cluster).resume([hit.victim])
        return replace(injection, resolved={**injection.resolved, "drops": drops}, nodes=evidence)

    async def heal(self, cluster: Cluster, fault: Fault) -> Mapping[str, Evidence]:
        released = await super().heal(cluster, fault)
        return await cast(Network, cluster.network).mend(fault.id) if fault.draw.get("victim") else released

    def _drops(self, nodes: Sequence[str], victim: str) -> dict[str, list[str]]:
        return grudges.split([*nodes, *self._others], [[victim]])

    def _departure(self, raw: Any) -> Row:
        if not (isinstance(raw, Mapping) and _names_kind(raw) and raw.keys() <= {*_KIND_FIELDS, "tried"}):
            example = "{caller: api, callee: db, request: COMMIT}"
            raise UsageError(f"{self.family}: then must be a kind of request such as {example}, not {raw!r:.80}")
        return {**raw, "tried": self._rows(raw.get("tried", self.tried))}


class _OnNodes(_OnRequests):
    """A nemesis whose hits act on the caller or the callee of a request."""

    def candidates(self, nodes: Sequence[str]) -> list[Dependency]:
        """Returns the dependencies of which a node may be hit. The other end may be a spared node."""
        ends = [int(behaviour.endswith("-callee")) for behaviour in self.behaviours]
        return [link for link in self.named_links() if any(link[end] in nodes for end in ends)]


class SweepPause(_OnNodes):
    """A sweep of stalls: at each kind of request, the thread that sent it or a whole node is suspended.

    Only for real programs in the simulator.

    Args:
        behaviours: one or more of `stall-thread`, `pause-caller` and `pause-callee`; `stall-thread` by default.
        max_delay: the longest delay; by default, the target's `max_delay`, or 2 minutes.
    """

    family = "sweep-pause"
    description = FaultDescription({Effect.PAUSES}, "Stall one thread", "resume it", like=["pause"], on_request=True)
    needs = frozenset({EXCHANGES})

    def __init__(
        self,
        *,
        interval: float | str = 3,
        callers: Any = None,
        callees: Any = None,
        behaviours: Any = None,
        request: Any = None,
        containing: Any = None,
        max_delay: float | str | None = None,
        tried: Any = None,
    ) -> None:
        super().__init__(
            interval=interval,
            callers=callers,
            callees=callees,
            behaviours=behaviours,
            request=request,
            containing=containing,
            max_delay=max_delay,
            tried=tried,
        )

    async def complete(self, cluster: Cluster, fault: Fault, hit: Hit) -> Injection:
        if not hit.has_halted:
            return hit.injection()
        return replace(hit.injection(), nodes={fault.draw["victim"]: Evidence(Status.APPLIED, {"state": "paused"})})

    async def heal(self, cluster: Cluster, fault: Fault) -> Mapping[str, Evidence]:
        key = fault.draw.get("key")
        hit = None if key is None else await _network(cluster).release(key, resume=True)
        return hit.healed() if hit else {}


class SweepKill(_OnNodes):
    """A sweep of restarts: at the reply to each kind of request, its caller or its callee is killed or stopped.

    A stop is a planned restart: the node gets its stop signal, and is killed after its grace period. Only for real
    programs in the simulator.

    Args:
        interval: the least time from a restart to the next hit, such as `5s`.
        behaviours: one or more of `kill-caller`, `kill-callee`, `stop-caller` and `stop-callee`; the kills by default.
    """

    family = "sweep-kill"
    description = FaultDescription({Effect.RESTARTS}, "Kill {nodes}", "restart", like=["kill"], on_request=True)
    needs = frozenset({EXCHANGES, "kill"})

    def __init__(
        self,
        *,
        interval: float | str = 5,
        callers: Any = None,
        callees: Any = None,
        behaviours: Any = None,
        request: Any = None,
        containing: Any = None,
        tried: Any = None,
    ) -> None:
        super().__init__(
            interval=interval,
            callers=callers,
            callees=callees,
            behaviours=behaviours,
            request=request,
            containing=containing,
            tried=tried,
        )
        self._target: Target

    def meet(self, target: Target) -> None:
        super().meet(target)
        self._target = target

    def toll(self, nodes: Sequence[str], draw: Mapping[str, Any]) -> FaultImpact:
        return FaultImpact.holding(super().toll(nodes, draw).down)

    async def complete(self, cluster: Cluster, fault: Fault, hit: Hit) -> Injection:
        victims = [fault.draw["victim"]]
        if hit.behaviour.startswith("stop"):
            await down.processes(cluster).resume(victims)  # it has to handle its signal
            evidence: Mapping[str, Evidence] = await graceful.stop(cluster, self._target, fault.id, victims)
        else:
            down.want(cluster, fault.id, victims)
            evidence = await down.processes(cluster).kill(victims)
            down.settle(cluster, fault.id, evidence)
        if any(found.status is Status.SKIPPED for found in evidence.values()):
            await _network(cluster).release(hit.key, resume=True)
        return replace(hit.injection(), nodes=evidence)

    async def heal(self, cluster: Cluster, fault: Fault) -> Mapping[str, Evidence]:
        try:
            return await down.release(cluster, fault.id)
        finally:
            await super().heal(cluster, fault)  # afterwards, because the interval counts from the release

    async def teardown(self, cluster: Cluster) -> None:
        await down.release_all(cluster, self.family)


def _names_kind(row: Row) -> bool:
    return all(isinstance(row.get(field), str) for field in _KIND_FIELDS)


def _is_row(row: Any) -> bool:
    if not isinstance(row, Mapping) or not isinstance(hits := row.get("hits"), Mapping):
        return False
    has_counts = all(type(number) is int and number >= 0 for number in (row.get("seen", 0), *hits.values()))
    return _names_kind(row) and has_counts and hits.keys() <= FAMILY_OF.keys()


def _network(cluster: Cluster) -> AimsAtRequests:
    return cast(AimsAtRequests, cluster.network)  # a run on any other cluster is refused before it starts
