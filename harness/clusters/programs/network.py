"""Network faults between simulated programs: on links, on connections, and on single requests."""

import asyncio
import time
from collections import Counter
from collections.abc import Awaitable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass
from itertools import permutations
from typing import Any

from splitbrain.harness.basics.errors import UsageError, check_nodes
from splitbrain.harness.clusters.programs.configuration import HARNESS
from splitbrain.harness.clusters.programs.supervisor import Control
from splitbrain.harness.contracts import cluster as contracts
from splitbrain.harness.contracts.abilities import CLIENTS, Dependency, Disruption, Intercepted, Interception
from splitbrain.harness.contracts.aimed_faults import NODES, RESET_S, Aim, Hit, Repetition
from splitbrain.harness.contracts.cluster import Drops, Shape
from splitbrain.harness.contracts.system import System
from splitbrain.harness.history.faults import Evidence, Status

# Passes the orders for faults on single requests to the supervisor, and collects their hits.


class Aiming:
    """The part of the simulated network that implements `harness.contracts.aimed_faults.AimsAtRequests`."""

    _control: Control
    _known_hits: Sequence[Hit] = ()
    _known_notices = 0

    async def describe_system(self, system: System, secrets: Iterable[str]) -> None:
        roles = {node.name: node.role or NODES for node in system.nodes} | {HARNESS: CLIENTS}
        texts = [secret.encode(errors="ignore").decode() for secret in secrets]  # JSON has no lone surrogates
        self._control.ask("sweep-describe", roles=roles, secrets=texts)

    def time_ns(self) -> int:
        return time.monotonic_ns()

    async def aim(self, name: str, aim: Aim) -> None:
        await self.aim_all({name: aim})

    async def aim_all(self, aims: Mapping[str, Aim]) -> None:
        self._control.ask("sweep-arm", orders=[_order(name, aim) for name, aim in aims.items()])

    async def disarm(self, names: Sequence[str]) -> None:
        self._control.ask("sweep-disarm", names=names)
        self._collect_hits()

    def hits(self) -> Sequence[Hit]:
        if self._known_notices != self._control.subscription.hit_notices:
            self._collect_hits()
        return self._known_hits

    async def release(self, key: int, *, resume: bool = False) -> Hit | None:
        released = self._control.ask("sweep-release", key=key)
        self._known_hits = [hit for hit in self._known_hits if hit.key != key]
        hit = _hit(released) if released else None
        if hit and resume and hit.has_halted:
            self._control.ask("resume", node=hit.victim)
        return hit

    async def hit_of(self, name: str) -> Hit | None:
        self._collect_hits()
        return next((hit for hit in self._known_hits if hit.order == name), None)

    def _collect_hits(self) -> None:
        self._known_notices = self._control.subscription.hit_notices
        self._known_hits = [_hit(fields) for fields in self._control.ask("sweep-hits")]


def _order(name: str, aim: Aim) -> dict[str, Any]:
    def durations_ms(behaviour: str) -> list[float]:
        usual_s = [RESET_S] if behaviour.startswith("lose") else []
        return [round(seconds * 1000, 3) for seconds in (aim.durations_s or {}).get(behaviour, usual_s)]

    from_ns, until_ns = aim.period_ns or (None, None)
    return {
        "name": name,
        "links": [(HARNESS if caller == CLIENTS else caller, callee) for caller, callee in aim.links],
        "exposed": list(aim.exposed),
        "behaviours": {behaviour: durations_ms(behaviour) for behaviour in aim.behaviours},
        "request": aim.request,
        "containing": aim.containing,
        "from_ns": from_ns,
        "until_ns": until_ns,
    } | (_repeating(aim.repetition) if aim.repetition else {})


def _repeating(repetition: Repetition) -> dict[str, Any]:
    return {
        "interval_ms": repetition.interval_s * 1000,
        "seed": repetition.seed,
        "tried": list(repetition.tried),
        "abandoned_ms": None if repetition.max_delay_s is None else repetition.max_delay_s * 1000,
        "first": repetition.first,
        "only": list(repetition.only),
        "eager": repetition.eager,
        "rare": repetition.rare,
        "then": repetition.then,
    }


def _hit(fields: Mapping[str, Any]) -> Hit:
    named: dict[str, Any] = {**fields, "caller": CLIENTS if fields["caller"] == HARNESS else fields["caller"]}
    return Hit(**named)


# Faults on the connections between simulated programs, and on single messages of those connections.

_RECENT_MS = 10_000
"""The time for which a dependency, or a kind of message, counts as in use."""

_POLL_S = 0.005
_POLL_SHARE = 0.01
"""In a wait without a limit, the pause between polls grows by this fraction of the time so far."""


class Dependencies:
    """The part of the simulated network that implements the protocols of `harness.contracts.abilities`."""

    def __init__(self, control: Control, nodes: Sequence[str]) -> None:
        self._control = control
        self._nodes = nodes
        self._disruptions: dict[str, Disruption] = {}
        self._interceptions: set[str] = set()

    async def dependencies(self) -> Sequence[Dependency]:
        links = self._control.ask("dependencies", recent_ms=_RECENT_MS, idle=True)
        return sorted((caller, callee) for caller, callee in links if HARNESS not in (caller, callee))

    async def conversations(self) -> Sequence[Dependency]:
        links = self._control.ask("dependencies", recent_ms=_RECENT_MS)
        return sorted((_named(caller), callee) for caller, callee in links if callee != HARNESS)

    async def requests(self) -> Sequence[tuple[str, int, int, int]]:
        return [(node, age_ns, sent, served) for node, age_ns, sent, served in self._control.ask("requests")]

    async def reach(self) -> Mapping[str, Any]:
        found: Mapping[str, Any] = self._control.ask("requests", reach=True)
        return found

    async def disrupt(self, fault: str, links: Sequence[Dependency], disruption: Disruption) -> Mapping[str, Evidence]:
        check_nodes(self._nodes, [node for link in links for node in link if node != CLIENTS])
        if CLIENTS not in self._nodes:
            links = _simulated(links)
        found = self._control.ask("disrupt", fault=fault, links=links, **asdict(disruption))
        self._disruptions[fault] = disruption
        callers: dict[str, list[str]] = {}
        for caller, callee, _ in found:
            callers.setdefault(callee, []).append(_named(caller))
        return {callee: Evidence(Status.APPLIED, {"callers": names}) for callee, names in callers.items()}

    async def intercept(self, fault: str, links: Sequence[Dependency], how: Interception) -> Intercepted | None:
        """Waits for the kind of message that the supervisor picks. After half of the time, any message will do."""
        self._interceptions.add(fault)
        self._control.ask(
            "intercept",
            fault=fault,
            links=_simulated(links),
            message=how.message,
            action=how.action,
            after_ms=how.after_ms,
            seed=how.seed,
            recent_ms=_RECENT_MS,
            selective_ms=0 if how.until else how.patience_s * 1000 / 2,
        )
        pauses = how.action.startswith("pause")
        try:
            for wait in _waits(how):
                await wait
                hit = self._control.ask("intercepted", fault=fault)
                if hit and not (pauses and hit["after_ms"] is None):
                    break
        except asyncio.CancelledError:
            if pauses and (hit := self._release(fault)) and hit["after_ms"] is not None:
                self._control.ask("resume", node=hit[how.action.removeprefix("pause-")])
            raise
        if pauses or not hit:
            self._release(fault)
        if not hit or (pauses and hit["after_ms"] is None):
            return None
        return Intercepted(_named(hit["caller"]), hit["callee"], hit["port"], hit["bytes"])

    async def mend(self, fault: str) -> Mapping[str, Evidence]:
        """Heals a disruption or an interception. Ignores unknown fault ids."""
        if fault in self._interceptions and (hit := self._release(fault)):
            return {hit["callee"]: Evidence(Status.APPLIED, {"messages": 1, "held_ms": hit["after_ms"]})}
        if (disruption := self._disruptions.pop(fault, None)) is None:
            return {}
        counts: Counter[str] = Counter()
        for _, callee, count in self._control.ask("restore", fault=fault):
            counts[callee] += count
        return {callee: Evidence(Status.APPLIED, {disruption.counter: count}) for callee, count in counts.items()}

    def _release(self, fault: str) -> Any:
        self._interceptions.discard(fault)
        return self._control.ask("release", fault=fault)


def _waits(how: Interception) -> Iterator[Awaitable[None]]:
    """Yields the wait before each poll for an intercepted message."""
    if how.until is None:
        yield from (asyncio.sleep(_POLL_S) for _ in range(max(1, round(how.patience_s / _POLL_S))))
        return
    pause_s = _POLL_S
    while not how.until.is_set():
        yield _sleep_unless(how.until, pause_s)
        pause_s *= 1 + _POLL_SHARE
    yield asyncio.sleep(_POLL_S)  # the pause of a node may still be due


async def _sleep_unless(event: asyncio.Event, seconds: float) -> None:
    with suppress(TimeoutError):
        async with asyncio.timeout(seconds):
            await event.wait()


def _simulated(links: Sequence[Dependency]) -> list[Dependency]:
    return [(HARNESS if caller == CLIENTS else caller, callee) for caller, callee in links]


def _named(caller: str) -> str:
    return CLIENTS if caller == HARNESS else caller


# Partitions and packet faults between simulated programs.

Link = tuple[str, str]
"""A (source, destination) pair of nodes."""

_COUNTING = "contacts"
"""The id of a packet fault without any effect, whose counters show which nodes contact each other."""


@dataclass(frozen=True, slots=True)
class _Cut:
    """A partition and the links that it blocks.

    `does` and `did` are key prefixes for its evidence, such as "drops" and "dropped".
    """

    links: Sequence[Link]
    does: str
    did: str


class Network(Dependencies, Aiming, contracts.Network):
    """The capability to inject network faults between simulated programs. If a partition blocks data, the sender's TCP
    keeps retransmitting the data until the partition is healed."""

    def __init__(self, control: Control, nodes: Sequence[str]) -> None:
        super().__init__(control, nodes)
        self._cut: dict[str, _Cut] = {}
        self._shaped: dict[str, list[Link]] = {}

    def count_contacts(self) -> None:
        """Begins to count the packets for `contacts`. Call it before the nodes start."""
        self._control.ask("shape", fault=_COUNTING, links=list(permutations(self._nodes, 2)), **asdict(Shape()))

    async def contacts(self) -> Sequence[Link] | None:
        counted = self._control.ask("mend", fault=_COUNTING)["links"]
        return [(source, dest) for source, dest, packets in counted if packets] if counted else None

    async def cut(self, fault: str, drops: Drops) -> Mapping[str, Evidence]:
        """See `harness.contracts.cluster.Network`."""
        return self._cut_links(fault, drops, reject=False)

    async def reject(self, fault: str, drops: Drops) -> Mapping[str, Evidence]:
        """See `harness.contracts.cluster.Network`."""
        return self._cut_links(fault, drops, reject=True)

    async def shape(self, fault: str, nodes: Sequence[str], shape: Shape) -> Mapping[str, Evidence]:
        """See `harness.contracts.cluster.Network`."""
        self._check(fault, nodes)
        links = [(node, other) for node in dict.fromkeys(nodes) for other in self._nodes if other != node]
        found = self._control.ask("shape", fault=fault, links=links, **asdict(shape))
        self._shaped[fault] = links
        return {
            source: _read({"links": dests, **asdict(shape)}, complete=len(dests) == len(self._nodes) - 1)
            for source, dests in _grouped(_links(found, links), nodes, by=0).items()
        }

    async def mend(self, fault: str) -> Mapping[str, Evidence]:
        """See `harness.contracts.cluster.Network`. Counts the packets that the fault blocked, lost or delayed."""
        cut, shaped = self._cut.pop(fault, None), self._shaped.pop(fault, [])
        if cut is None and not shaped:
            return await super().mend(fault)
        counts = {(source, dest): count for source, dest, count in self._control.ask("mend", fault=fault)["links"]}
        evidence = self._restored(cut, counts) if cut else {}
        for source, dests in _grouped(shaped, (), by=0).items():
            affected = sum(counts.get((source, dest), 0) for dest in dests)
            evidence[source] = Evidence(Status.APPLIED, {"shaped_packets": affected})
        return evidence

    def _restored(self, cut: _Cut, counts: Mapping[Link, int]) -> dict[str, Evidence]:
        others = [link for one in self._cut.values() if one.does == cut.does for link in one.links]
        evidence = {}
        for dest, sources in _grouped(cut.links, (), by=1).items():
            still = sorted({source for source, other in others if other == dest})
            stopped = {source: counts.get((source, dest), 0) for source in sources}
            total = {f"{cut.did}_packets": sum(stopped.values()), f"{cut.did}_by_source": stopped}
            evidence[dest] = Evidence(Status.APPLIED, {f"{cut.does}_from": still} | total)
        return evidence

    def _cut_links(self, fault: str, drops: Drops, *, reject: bool) -> Mapping[str, Evidence]:
        wanted = {dest: sorted(set(sources)) for dest, sources in drops.items()}
        self._check(fault, [*wanted, *(source for sources in wanted.values() for source in sources)])
        links = [(source, dest) for dest, sources in wanted.items() for source in sources]
        found = self._control.ask("cut", fault=fault, links=links, reject=reject)
        does, did = ("rejects", "rejected") if reject else ("drops", "dropped")
        self._cut[fault] = _Cut(links, does, did)
        return {
            dest: _read({f"{does}_from": sorted(sources)}, complete=set(sources) >= set(wanted[dest]))
            for dest, sources in _grouped(_links(found, links), wanted, by=1).items()
        }

    def _check(self, fault: str, nodes: Iterable[str]) -> None:
        if fault in self._cut or fault in self._shaped:
            raise UsageError(f"the fault {fault!r} is already active on the network; each fault needs its own id")
        check_nodes(self._nodes, nodes)


def _links(found: Mapping[str, Any] | None, links: Sequence[Link]) -> Sequence[Link]:
    """Returns those of `links` that the supervisor reports as affected by a fault."""
    reported = {(source, dest) for source, dest, *_ in (found or {}).get("links", links)}
    return [link for link in links if link in reported]


def _grouped(links: Iterable[Link], ends: Iterable[str], *, by: int) -> dict[str, list[str]]:
    """Groups links by one of their ends. With `by=0`, maps each source node to its destinations. With `by=1`, maps each
    destination node to its sources. Every node in `ends` gets an entry, even if the node has no links."""
    grouped: dict[str, list[str]] = {end: [] for end in ends}
    for link in links:
        grouped.setdefault(link[by], []).append(link[1 - by])
    return grouped


def _read(measured: Mapping[str, Any], *, complete: bool) -> Evidence:
    if complete:
        return Evidence(Status.APPLIED, measured)
    return Evidence(Status.INDETERMINATE, measured, "the supervisor reports fewer links than were asked for")
