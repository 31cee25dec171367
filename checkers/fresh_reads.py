"""Fresh reads: every read of a collection reflects the changes that were acknowledged before the read began.

The other checkers of carts, chats and timelines allow a store to lag until the final reads. This one checks the reads
during the load too. The key identifies the collection. `add`, `send` and `post` take a unique item, `remove` returns
its item or null, and `read` returns the list of items.

    {process 0, ok, add, 7}   {process 0, ok, remove, 7}   {process 1, ok, read, [7]}     7 was already removed
"""

from collections import defaultdict
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from splitbrain.checkers.common.collection import count
from splitbrain.checkers.common.findings import Findings, at
from splitbrain.checkers.common.requests import Request, requests
from splitbrain.harness.contracts.checker import Budget, Checker, Result
from splitbrain.harness.history.faults import load_end_ns

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History


@dataclass(slots=True)
class _Collection:
    """The acknowledged changes of one collection so far, by item."""

    present: dict[Any, Request] = field(default_factory=dict)
    removed: dict[Any, Request] = field(default_factory=dict)


class FreshReads(Checker):
    """Fresh reads: every read of a collection reflects the changes that were acknowledged before the read began.

    An item is `missing` if a read lacks it, although no removal had begun. It is `removed` if a read still has it.
    """

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks all reads. `stats` has `reads` and a count per anomaly kind. Raises `HistoryError`."""
        every = [_valid(one) for one in requests(history, "add", "send", "post", "remove", "read") if not one.failed]
        effective = [one for one in every if not (one.f == "remove" and one.ok and one.got is None)]
        removals = {(one.key, one.asked): one.start for one in reversed(effective) if one.f == "remove"}
        collections: defaultdict[str | None, _Collection] = defaultdict(_Collection)
        findings, reads = Findings("missing", "removed"), 0
        end_ns, was_read_under_load = load_end_ns(history), False
        acknowledged = [one for one in effective if one.ok]
        for one in sorted(acknowledged, key=lambda one: one.start if one.f == "read" else one.end):
            known = collections[one.key]
            if one.f == "read":
                reads += bool(known.present or known.removed)
                was_read_under_load |= bool(known.present or known.removed) and not one.final and one.start_ns <= end_ns
                seen = set(one.got)
                for item in sorted(known.present.keys() - seen, key=str):
                    if removals.get((one.key, item), one.end) >= one.end:
                        findings.add(
                            "missing", _message(one, "lacks", known.present[item]), [known.present[item], one], one.key
                        )
                for item in sorted(seen & known.removed.keys(), key=str):
                    findings.add(
                        "removed", _message(one, "has", known.removed[item]), [known.removed[item], one], one.key
                    )
            elif one.f == "remove":
                known.present.pop(one.asked, None)
                known.removed.setdefault(one.asked, one)
            elif one.asked not in known.removed:
                known.present[one.asked] = one
        passed = f"{count(reads, 'read')} reflected every change that had been acknowledged"
        unproven = "" if was_read_under_load else "no read followed an acknowledged change during the load"
        return findings.result("fresh-reads", {"reads": reads}, passed=passed, unproven=unproven)


def _valid(request: Request) -> Request:
    items = request.got if request.f == "read" else [request.asked]
    if (request.ok or request.f != "read") and not (
        isinstance(items, list) and all(isinstance(item, int | str) for item in items)
    ):
        raise request.malformed("an item must be an integer or a string, and a read must return a list of items")
    return request


def _message(read: Request, verb: str, change: Request) -> str:
    done = "removed" if change.f == "remove" else "added"
    return (
        f"the read of {read.key} on {read.node} at {at(read.start_ns)} {verb} item {change.asked}, which was {done} at "
        f"{at(change.end_ns)}"
    )
