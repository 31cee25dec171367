# mypy: disallow-any-explicit
"""The outages of writes: the times in which clients asked for writes to some keys, and the system kept none of them.

A write is *kept* if it was acknowledged during the load, and was not lost afterwards. An outage ends with the
acknowledgement of a kept write, or else with the load. It begins with the previous such acknowledgement. If no write
was in flight at that moment, it begins only with the next invocation of a write.

A correct refusal, such as "sold out", requests no write. A long series of them also ends an outage.

Outages are measured for all keys together, and for each group of keys that failed while others were served (see
`key_groups`). A group is written less often, so its outage lasts only from its first failed write to its last one.

The longest outage of a healthy system is therefore about its highest latency, however thin the load is.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from heapq import merge, nsmallest
from itertools import groupby
from operator import itemgetter
from typing import TYPE_CHECKING

from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.faults import load_end_ns
from splitbrain.harness.judging._impact.key_groups.demand import Demand, demands_of
from splitbrain.harness.judging._impact.key_groups.failed_over import of_failovers
from splitbrain.harness.judging._impact.key_groups.search import inferred
from splitbrain.harness.judging._impact.key_groups.shards import of_shards
from splitbrain.harness.judging._impact.key_groups.stretches import Stretch
from splitbrain.harness.judging._impact.losses import Loss
from splitbrain.harness.judging._impact.survivors import recorded_rivals
from splitbrain.harness.judging._impact.wording import seconds
from splitbrain.harness.judging._impact.writes import Write, rejected_writes, why_writes_are_unknown

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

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
            f"for {seconds(self.seconds)}, from {self.start_ns / 1e9:.3f} s to {end}, "
            f"{subject} were requested, and none was acknowledged and kept"
        )
        if self.stalled_ns:
            message += f"; that leaves out {seconds(self.stalled_ns / 1e9)} in which splitbrain itself was late"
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
        observed = list(of_shards(demand)) or list(of_failovers(history, demand))
        guessed = inferred(demand, max(map(_length_ns, found), default=0))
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


def longest(found: Sequence[Outage]) -> Outage | None:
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
