"""A counter that is read at the end: every acknowledged addition counts exactly once.

The operations are those of `counter-bounds`, but only the final reads are checked, so an eventually consistent store
may return stale values earlier in the run. Final reads are those invoked after the event
`{"process": "nemesis", "type": "info", "f": "phase", "value": "final"}`. splitbrain records this event in every run. An
imported history must also include the event.

    {process 0, ok, add, 5}   {process 1, info, add, 2}   {process 2, ok, read, 8}     above 7: something counted twice

Indeterminate additions may or may not count. The lowest valid read is the acknowledged sum plus all negative
indeterminate additions. The highest is the acknowledged sum plus all positive indeterminate additions. With `exact`, a
read must equal the acknowledged sum plus some subset of the indeterminate additions.
"""

from collections import defaultdict
from typing import TYPE_CHECKING, Annotated

from splitbrain.checkers.common.collection import count
from splitbrain.checkers.common.findings import Findings, at
from splitbrain.checkers.common.requests import Request, Requests, requests
from splitbrain.checkers.losses import counters
from splitbrain.harness.basics.options import FLAG, WHOLE, Takes, declared
from splitbrain.harness.contracts.checker import Budget, Checker, Loss, Result
from splitbrain.harness.verdicts.failovers import without_former_members

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

SUMS_SPAN_MAX = 1 << 18
"""The widest range of possible counter values for which the `exact` check runs.

If the range is wider, a read only has to lie within the range.
"""


class CounterFinal(Checker):
    """A counter that is read at the end: every acknowledged addition counts exactly once.

    Args:
        initial: value before the first addition.
        exact: whether a read must be a sum that the indeterminate additions can produce.
    """

    judges_final_reads = True

    @declared("counter-final")
    def __init__(
        self, *, initial: Annotated[int, Takes(WHOLE)] = 0, exact: Annotated[bool, Takes(FLAG)] = False
    ) -> None:
        self.initial = initial
        self.exact = exact

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks the final reads. `stats` has `adds`, `final_reads` and a count per anomaly kind.

        The result is inconclusive if nothing was added, or a counter has no final read. Raises `HistoryError`.
        """
        adds: dict[str | None, list[Request]] = defaultdict(list)
        reads: dict[str | None, list[Request]] = defaultdict(list)
        found = _operations(without_former_members(history), self.initial)
        for request in found:
            if request.f == "add" and not request.failed:
                adds[request.key].append(request)
            elif request.f == "read" and request.ok and request.final:
                reads[request.key].append(request)
        findings = Findings("below-bounds", "above-bounds", *(["impossible-sum"] if self.exact else []))
        for key, final in reads.items():
            _judge(key, adds[key], final, findings, self.initial, exact=self.exact)
        read = sum(map(len, reads.values()))
        stats = {"adds": sum(map(len, adds.values())), "final_reads": read}
        unread = [key for key, added in adds.items() if added and key not in reads]
        unproven = "" if stats["adds"] else "nothing was added"
        if unread:
            unproven = found.unread(count(len(unread), "counter"))
        passed = f"{count(read, 'final read')} returned the sum of {count(stats['adds'], 'addition')}"
        return findings.result("counter-final", stats, passed=passed, unproven=unproven)

    def _losses(self, history: History, budget: Budget) -> Loss:
        return counters.loss(_operations(history, self.initial), self.initial)


def _operations(history: History, initial: int) -> Requests:
    found = requests(history, "add", "read")
    for place, request in enumerate(found):
        if request.f == "read" and request.ok and request.got is None:  # the counter does not exist
            found[place] = request._replace(got=initial)
            continue
        number = request.asked if request.f == "add" else request.got if request.ok else 0
        if isinstance(number, bool) or not isinstance(number, int):
            raise request.malformed("the values of a counter must be integers")
    return found


def _sums(summands: list[int]) -> int:
    """Returns the sums of all subsets of `summands` as a bit mask.

    Bit i is set if some subset adds up to `lowest + i`, where `lowest` is the lowest possible sum.
    """
    sums = 1
    for summand in summands:
        sums |= sums << abs(summand)
    return sums


def _judge(
    key: str | None, adds: list[Request], final: list[Request], findings: Findings, initial: int, *, exact: bool
) -> None:
    sure = initial + sum(add.asked for add in adds if add.ok)
    unsure = [add.asked for add in adds if not add.ok]
    least, most = sure + sum(min(0, n) for n in unsure), sure + sum(max(0, n) for n in unsure)
    sums = _sums(unsure) if exact and most - least <= SUMS_SPAN_MAX else None
    for read in final:
        if least <= read.got <= most:
            if sums is not None and not sums >> (read.got - least) & 1:
                message = (
                    f"counter {key} is {read.got:,} on {read.node} at {at(read.end_ns)}, but acknowledged additions "
                    f"sum to {sure:,}, and no subset of the indeterminate ones makes up the difference"
                )
                findings.add("impossible-sum", message, [read], key)
            continue
        kind, bound = (
            ("below-bounds", f"at least {least:,}") if read.got < least else ("above-bounds", f"at most {most:,}")
        )
        message = f"counter {key} is {read.got:,} on {read.node} at {at(read.end_ns)}, but must be {bound} in the end"
        findings.add(kind, message, [read], key)
