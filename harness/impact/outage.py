# mypy: disallow-any-explicit
"""Measures the outages of writes, for all clients and for those of each node."""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from heapq import merge, nsmallest
from itertools import groupby
from operator import itemgetter
from typing import TYPE_CHECKING, NamedTuple

from splitbrain.harness.contracts.checker import Anomaly, Loss
from splitbrain.harness.documents.run import RefusedClientsDocument, SideName
from splitbrain.harness.history.faults import STOPPING, Effect, FaultSpan, Status, fault_spans, load_end_ns
from splitbrain.harness.impact.figures import SIDES, seconds_in_words
from splitbrain.harness.impact.losses import recorded_rivals
from splitbrain.harness.impact.shards import (
    Demand,
    Stretch,
    demands_of,
    inferred_stretches,
    stretches_of_failovers,
    stretches_of_shards,
)
from splitbrain.harness.impact.writes import Write, rejected_writes, why_writes_are_unknown
from splitbrain.harness.verdicts import partition_sides
from splitbrain.harness.verdicts.stalls import Stalls

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History


# The outages of writes: the times in which clients asked for writes to some keys, and the system kept none of them.
#
# A write is *kept* if it was acknowledged during the load, and was not lost afterwards. An outage ends with the
# acknowledgement of a kept write, or else with the load. It begins with the previous such acknowledgement. If no write
# was in flight at that moment, it begins only with the next invocation of a write.
#
# A correct refusal, such as "sold out", requests no write. A long series of them also ends an outage.
#
# Outages are measured for all keys together, and for each group of keys that failed while others were served (see
# `shards`). A group is written less often, so its outage lasts only from its first failed write to its last one.
#
# The longest outage of a healthy system is therefore about its highest latency, however thin the load is.

OUTAGE = "outage"
"""The name of the checker that bounds outages, and the type of its anomaly."""

_NAMED_MAX = 8
"""The number of keys that a message lists."""

_REFUSALS_MIN = 20
"""So many correct refusals in a row show that the data allows no write. Fewer may come from a read-only replica."""


@dataclass(frozen=True, slots=True)
class Part:
    """The `keys` that an outage affected, and the number of all keys that clients tried to write meanwhile."""

    keys: frozenset[str]
    key_count: int

    def __str__(self) -> str:
        named = nsmallest(_NAMED_MAX, self.keys, key=lambda key: (len(key), key))
        more = ", ..." if len(self.keys) > len(named) else ""
        return f"{len(self.keys):,} of {self.key_count:,} keys ({', '.join(named)}{more})"


@dataclass(frozen=True, slots=True)
class Outage:
    """A time without a kept write. It `is_open` if it lasted until the load ended. Without a `part`, it hit all keys.

    `asked` holds a write that was waiting as the outage began and, for a part, the last one that was refused. `before`
    and `after` are the kept writes around the outage. Its length leaves out `stalled_ns`, in which the harness stalled.
    """

    start_ns: int
    end_ns: int
    is_open: bool
    before: Write | None
    asked: tuple[Write, ...]
    after: Write | None
    part: Part | None = None
    stalled_ns: int = 0

    @property
    def seconds(self) -> float:
        return round(_length_ns(self) / 1e9, 6)

    @property
    def share(self) -> float | None:
        return len(self.part.keys) / self.part.key_count if self.part else None

    def concerns(self, keys: Iterable[str]) -> bool:
        return self.part is None or not self.part.keys.isdisjoint(keys)

    def is_unresolved_at(self, time_ns: int) -> bool:
        """Returns whether the outage had begun by that time, and no kept write had shown its end yet."""
        resumed_ns = self.after.completed_ns if self.after else None
        return self.start_ns < time_ns and (self.is_open or time_ns <= (resumed_ns or self.end_ns))

    def proof(self, history: History) -> Anomaly:
        end = "the end of the load" if self.is_open and not self.part else f"{self.end_ns / 1e9:.3f} s"
        subject = f"writes to {self.part}" if self.part else "writes"
        message = (
            f"for {seconds_in_words(self.seconds)}, from {self.start_ns / 1e9:.3f} s to {end}, "
            f"{subject} were requested, and none was acknowledged and kept"
        )
        if self.stalled_ns:
            message += (
                f"; that leaves out {seconds_in_words(self.stalled_ns / 1e9)} in which splitbrain itself was late"
            )
        invocations = {write.row for write in (self.before, *self.asked, self.after) if write}
        rows = invocations | {row for row in map(history.completion, invocations) if row is not None}
        return Anomaly(OUTAGE, message, tuple(history[row].index for row in sorted(rows)))


def why_unmeasurable(history: History, loss: Loss) -> str:
    """Returns why the history does not show which writes were kept, or "" if it does."""
    if loss.count is None and recorded_rivals(history):
        return "a deposed primary went on acknowledging writes, and it is unknown which of them were kept"
    return why_writes_are_unknown(history)


def outages(
    history: History, writes: Sequence[Write], lost: Collection[int], refused: Collection[int] = ()
) -> list[Outage]:
    """Returns outages, among them the longest and the open ones.

    `lost` holds the indices of the lost invocations, and `refused` those of the true refusals among `writes`.
    """
    end_ns = load_end_ns(history)
    of_load = [write for write in writes if write.invoked_ns < end_ns]
    found = list(of_all_keys(of_load, rejected_writes(history), lost, refused, end_ns))
    for demand in demands_of(history, of_load, {write.event for _, write in _kept(of_load, lost, end_ns)}, end_ns):
        observed = list(stretches_of_shards(demand)) or list(stretches_of_failovers(history, demand))
        guessed = inferred_stretches(demand, max(map(_length_ns, found), default=0))
        stretches = [*observed, *(guess for guess in guessed if not any(seen.explains(guess) for seen in observed))]
        found += filter(None, (_of_part(demand, stretch) for stretch in stretches))
    return found


def of_all_keys(
    writes: Sequence[Write], rejected: Iterable[Write], lost: Collection[int], refused: Collection[int], end_ns: int
) -> Iterator[Outage]:
    """Yields every outage among the given writes, whatever their keys. The load ends at `end_ns`."""
    of_load = [write for write in writes if write.invoked_ns < end_ns]
    requested = [write for write in of_load if write.event not in refused]
    refusals = merge(rejected, (write for write in of_load if write.event in refused))
    served = sorted([*_kept(of_load, lost, end_ns), *_long_series(refusals, requested, end_ns)])
    return _between(requested, served, end_ns)


def longest_outage(found: Sequence[Outage]) -> Outage | None:
    """Returns None if no write was requested during the load."""
    return max(found, key=_length_ns, default=None)


def _kept(writes: Iterable[Write], lost: Collection[int], end_ns: int) -> Iterator[tuple[int, Write]]:
    """Yields the end and the write of each acknowledgement during the load that was not lost."""
    for write in writes:
        if write.is_acknowledged and write.event not in lost and _has_ended(write, end_ns):
            yield write.completed_ns or 0, write


def _long_series(refusals: Iterable[Write], others: Iterable[Write], end_ns: int) -> Iterator[tuple[int, Write]]:
    """Yields the end and the write of each refusal in a long series that no other write interrupts."""
    writes = merge(((write, True) for write in refusals), ((write, False) for write in others))
    for are_refusals, group in groupby(writes, key=itemgetter(1)):
        series = [write for write, _ in group] if are_refusals else []
        if len(series) >= _REFUSALS_MIN:
            yield from ((write.completed_ns or 0, write) for write in series if _has_ended(write, end_ns))


def _between(writes: Sequence[Write], kept: Sequence[tuple[int, Write]], end_ns: int) -> Iterator[Outage]:
    previous_ns, before, oldest = -1, None, 0
    for until_ns, after in (*kept, (end_ns, None)):
        while oldest < len(writes) and _has_ended(writes[oldest], previous_ns):
            oldest += 1
        if oldest == len(writes):
            return
        asked = writes[oldest]
        yield Outage(max(previous_ns, asked.invoked_ns), until_ns, after is None, before, (asked,), after)
        previous_ns, before = until_ns, after


def _of_part(demand: Demand, stretch: Stretch) -> Outage | None:
    """Returns None if no other key was served between the group's failures. The outage is then one of all keys."""
    meanwhile = demand.requests[stretch.span.start : stretch.span.stop]
    if not any(request.is_served and stretch.keys.isdisjoint(request.keys) for request in meanwhile):
        return None
    written = stretch.keys.union(key for request in meanwhile for key in request.keys)
    asked = meanwhile[0].write, meanwhile[-1].write
    before, after = (request.write if request else None for request in (stretch.before, stretch.after))
    part = Part(stretch.keys, len(written))
    return Outage(asked[0].invoked_ns, stretch.end_ns, stretch.is_open, before, asked, after, part)


def _length_ns(outage: Outage) -> int:
    return outage.end_ns - outage.start_ns - outage.stalled_ns


def _has_ended(write: Write, time_ns: int) -> bool:
    return write.completed_ns is not None and write.completed_ns <= time_ns


# Who was refused, and for how long: the times in which the clients of a node asked for writes, and got none accepted.
#
# Such a time is an outage (see `outage`) among the writes of one node's clients, so those of another node never end it.
# A write that is lost later counts as accepted, because its clients were not refused.

_NOTICEABLE_NS = 1_000_000_000
"""A shorter time counts only if a write failed under a fault. It may otherwise be latency, or a conflict."""


class _Refusal(NamedTuple):
    node: str
    outage: Outage


def refused_clients(
    history: History, writes: Sequence[Write], true_refusals: Collection[int]
) -> list[RefusedClientsDocument]:
    """Returns the longest refusal on each side that had one, in the order of `SIDES`."""
    faults = [fault for fault in fault_spans(history) if fault.status is not Status.SKIPPED]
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


def _longest(side: SideName, refusals: Sequence[_Refusal], faults: Sequence[FaultSpan]) -> RefusedClientsDocument:
    """Also names the side's other nodes whose clients were refused for at least half of the same time."""
    worst = max((refusal.outage for refusal in refusals), key=lambda outage: outage.seconds)
    nodes = {node for node, outage in refusals if 2 * _shared_ns(outage, worst) >= worst.end_ns - worst.start_ns}
    return RefusedClientsDocument(
        side=side,
        nodes=sorted(filter(None, nodes)),
        seconds=worst.seconds,
        is_open=worst.is_open,
        lasts_until_heal=any(worst.start_ns + _NOTICEABLE_NS <= fault.end_ns <= worst.end_ns for fault in faults),
    )
