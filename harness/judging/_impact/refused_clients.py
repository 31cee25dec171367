# mypy: disallow-any-explicit
"""Who was refused, and for how long: the times in which the clients of a node asked for writes, and got none accepted.

Such a time is an outage (see `outage`) among the writes of one node's clients, so those of another node never end it.
A write that is lost later counts as accepted, because its clients were not refused.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, NamedTuple

from splitbrain.harness.contracts.faults import Effect, FaultSpan, Status, load_end_ns, spans
from splitbrain.harness.contracts.faults.description import STOPPING
from splitbrain.harness.judging import partition_sides
from splitbrain.harness.judging._impact.impact import SIDES, RefusedClients
from splitbrain.harness.judging._impact.outage import Outage, of_all_keys
from splitbrain.harness.judging._impact.writes import Write, rejected_writes
from splitbrain.harness.judging._stalls import Stalls

if TYPE_CHECKING:
    from splitbrain.harness.contracts._documents.run import SideName
    from splitbrain.harness.contracts.history import History

_NOTICEABLE_NS = 1_000_000_000
"""A shorter time counts only if a write failed under a fault. It may otherwise be latency, or a conflict."""


class _Refusal(NamedTuple):
    node: str
    outage: Outage


def refused_clients(history: History, writes: Sequence[Write], true_refusals: Collection[int]) -> list[RefusedClients]:
    """Returns the longest refusal on each side that had one, in the order of `SIDES`."""
    faults = [fault for fault in spans(history) if fault.status is not Status.SKIPPED]
    of_nodes, rejected = _by_node(writes), _by_node(rejected_writes(history))
    nodes = partition_sides.cluster_nodes(list(filter(None, of_nodes)), faults)
    end_ns, stalls = load_end_ns(history), Stalls.of(history)
    of_sides: defaultdict[SideName, list[_Refusal]] = defaultdict(list)
    for node, own in of_nodes.items():
        for gap in of_all_keys(own, rejected[node], (), true_refusals, end_ns):
            asked = _without_overtaken_writes(gap, own)
            if asked and _is_refusal(found := _without_idle_end(asked, own), faults):
                outage = replace(found, stalled_ns=stalls.lost_ns(found.start_ns, found.end_ns))
                of_sides[_side(node, outage, faults, nodes)].append(_Refusal(node, outage))
    return [_longest(side, of_sides[side], faults) for side in SIDES if side in of_sides]


def _by_node(writes: Iterable[Write]) -> defaultdict[str, list[Write]]:
    grouped = defaultdict(list)
    for write in writes:
        grouped[write.node].append(write)
    return grouped


def _without_overtaken_writes(outage: Outage, writes: Sequence[Write]) -> Outage | None:
    """Lets no write begin an outage if it has hung while the node served others, as it does behind a full pool."""
    recent_ns = outage.start_ns - _NOTICEABLE_NS
    if outage.asked[0].invoked_ns >= recent_ns:
        return outage
    first, stop = (bisect_left(writes, ns, key=lambda write: write.invoked_ns) for ns in (recent_ns, outage.end_ns))
    waiting = (write for write in writes[first:stop] if (write.completed_ns or outage.end_ns) > outage.start_ns)
    asked = next(waiting, None)
    return asked and replace(outage, start_ns=max(outage.start_ns, asked.invoked_ns), asked=(asked,))


def _without_idle_end(outage: Outage, writes: Sequence[Write]) -> Outage:
    """Ends an outage with its last failed write if nobody asked for a while afterwards, as under a thin load."""
    asked_again_ns = outage.after.invoked_ns if outage.after else outage.end_ns
    if outage.end_ns - outage.start_ns < _NOTICEABLE_NS or outage.end_ns - asked_again_ns >= _NOTICEABLE_NS:
        return outage
    stop = bisect_left(writes, asked_again_ns, key=lambda write: write.invoked_ns)
    failed = writes[bisect_left(writes, outage.asked[0]) : stop]
    idle_ns = max((write.completed_ns or outage.end_ns for write in failed), default=asked_again_ns)
    return replace(outage, end_ns=idle_ns) if asked_again_ns - idle_ns >= _NOTICEABLE_NS else outage


def _is_refusal(outage: Outage, faults: Sequence[FaultSpan]) -> bool:
    """A node that refuses its very first writes, before any fault, is still starting or is a standby."""
    has_failed = not outage.asked[0].is_acknowledged
    if outage.before is None and has_failed and all(outage.start_ns < fault.injected_at_ns for fault in faults):
        return False
    is_noticeable = outage.end_ns - outage.start_ns >= _NOTICEABLE_NS
    return is_noticeable or (has_failed and any(_overlap_ns(outage, fault) > 0 for fault in faults))


def _overlap_ns(outage: Outage, fault: FaultSpan) -> int:
    return min(outage.end_ns, fault.healed_at_ns or outage.end_ns) - max(outage.start_ns, fault.injected_at_ns)


def _side(node: str, outage: Outage, faults: Sequence[FaultSpan], nodes: Sequence[str]) -> SideName:
    """Returns the node's side under the partition or the stop that covers most of the outage."""
    splitting = [fault for fault in faults if fault.has(Effect.CUTS, *STOPPING) and _overlap_ns(outage, fault) > 0]
    if not splitting:
        return "connected"
    fault = max(splitting, key=lambda fault: _overlap_ns(outage, fault))
    if fault.has(*STOPPING) and node in fault.nodes and fault.nodes[node].status is not Status.SKIPPED:
        return "down"
    cut = set(_cut_links(fault))
    is_minority = partition_sides.sides(nodes, (), cut).get(node) is partition_sides.Side.MINORITY
    return "cut off" if is_minority else "connected"


def _cut_links(fault: FaultSpan) -> Iterator[tuple[str, str]]:
    for receiver, senders in fault.resolved.get("drops", {}).items():
        yield from ((receiver, sender) for sender in senders)


def _shared_ns(one: Outage, other: Outage) -> int:
    return min(one.end_ns, other.end_ns) - max(one.start_ns, other.start_ns)


def _longest(side: SideName, refusals: Sequence[_Refusal], faults: Sequence[FaultSpan]) -> RefusedClients:
    """Also names the side's other nodes whose clients were refused for at least half of the same time."""
    worst = max((refusal.outage for refusal in refusals), key=lambda outage: outage.seconds)
    nodes = {node for node, outage in refusals if 2 * _shared_ns(outage, worst) >= worst.end_ns - worst.start_ns}
    return RefusedClients(
        side=side,
        nodes=tuple(sorted(filter(None, nodes))),
        seconds=worst.seconds,
        is_open=worst.is_open,
        lasts_until_heal=any(worst.start_ns + _NOTICEABLE_NS <= fault.end_ns <= worst.end_ns for fault in faults),
    )
