"""Finds the transactions on registers and accounts that were acknowledged, and that the final reads do not reflect.

No isolation level notices such a loss, because it may place a reader before the lost writer. A bank keeps its total
too. Reads during the load prove nothing, because they may be stale.
"""

import json
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from math import ceil, inf
from typing import TYPE_CHECKING, Any, NamedTuple

from splitbrain.checkers.common.findings import at
from splitbrain.checkers.common.requests import Request, requests
from splitbrain.harness.basics.options import is_whole
from splitbrain.harness.contracts.checker import Anomaly, Loss
from splitbrain.harness.impact.losses import OVERWRITTEN

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

_LOST_WRITE = "lost-write"

_UNWRITTEN = Loss(None, "no write was acknowledged")

_SUMMED = "balances do not show which transfers they contain"


class _Step(NamedTuple):
    """A value of a key, as JSON, and the transaction that wrote or read it."""

    value: str
    request: Request


def of_registers(history: History, initial: str) -> Loss:
    """Returns the writes that began after the newest final value of their key had been acknowledged.

    `initial` is the first value of every register, as JSON. Raises `HistoryError`.
    """
    transactions = requests(history, "txn")
    writes: defaultdict[str, list[_Step]] = defaultdict(list)
    reads: defaultdict[str, list[_Step]] = defaultdict(list)
    for request in (request for request in transactions if not request.failed):
        for key, step in _steps(request, "w", request.asked):
            writes[key].append(step)
        for key, step in _steps(request, "r", request.got) if request.ok and request.final else ():
            reads[key].append(step)
    written = [key for key, steps in writes.items() if any(step.request.ok for step in steps)]
    if not written:
        return _UNWRITTEN
    lost: list[tuple[str, _Step, _Step]] = []
    partly_seen = 0
    for key in (key for key in written if key in reads):
        ends = _ends(writes[key], initial)
        if foreign := next((read for read in reads[key] if read.value not in ends), None):
            return Loss(None, f"a final read of key {key} returned {foreign.value}, which no transaction has stored")
        by_age = sorted(reads[key], key=lambda read: ends[read.value])
        oldest, newest = by_age[0], by_age[-1]
        begun = min(read.request.start for read in reads[key])
        due = [write for write in writes[key] if write.request.ok and write.request.end < begun]
        missed = [write for write in due if write.request.start > ends[oldest.value]]
        nowhere = [write for write in missed if write.request.start > ends[newest.value]]
        lost += [(key, write, newest) for write in nowhere]
        partly_seen += len(missed) - len(nowhere)
    unread = next((transactions.unread(f"key {key}") for key in written if key not in reads), "")
    why = unread or (OVERWRITTEN if any(len(steps) > 1 for steps in writes.values()) else "")
    if not lost:
        return Loss(None if unread else 0, why, partly_seen=partly_seen)
    events = frozenset(write.request.ops[0] for _, write, _ in lost)
    first = min(lost, key=lambda one: one[1].request.end)
    return Loss(len(lost), why, events, _lost_write(*first), may_be_late=True, partly_seen=partly_seen)


def _steps(request: Request, action: str, steps: Any) -> Iterator[tuple[str, _Step]]:
    for step in steps if isinstance(steps, list) else [steps]:
        match step:
            case ["r" | "w" as f, key, value]:
                if f == action:
                    yield str(key), _Step(json.dumps(value), request)
            case _:
                raise request.malformed(f"expected a read or a write of a register, read {step!r:.80}")


def _ends(writes: Sequence[_Step], initial: str) -> dict[str, float]:
    """Returns the row by which each value had been stored for the last time. An indeterminate write has no such row."""
    ends: dict[str, float] = {json.dumps(json.loads(initial)): -inf}
    for value, request in writes:
        ends[value] = max(ends.get(value, -inf), request.end if request.ok else inf)
    return ends


def _lost_write(key: str, write: _Step, read: _Step) -> Anomaly:
    message = (
        f"the write of {write.value} to key {key} was acknowledged at {at(write.request.end_ns)}, "
        f"but the final read on {read.request.node} returned the older {read.value}"
    )
    return Anomaly(_LOST_WRITE, message, (*write.request.ops, *read.request.ops), key)


def of_accounts(history: History, opening: int) -> Loss:
    """Returns the fewest lost transfers that explain the final read which is closest to the acknowledged ones.

    Raises `HistoryError`.
    """
    operations = requests(history, "transfer", "read")
    transfers = [request for request in operations if request.f == "transfer" and not request.failed]
    if not any(transfer.ok for transfer in transfers):
        return _UNWRITTEN
    audits = [request for request in operations if request.f == "read" and request.ok and request.final]
    ledger = _Ledger(transfers, opening, min((audit.start for audit in audits), default=inf))
    if not audits:
        return Loss(None, operations.unread("the accounts"))
    if not all(ledger.has_total(audit) for audit in audits):
        return Loss(None, "a final read has a wrong total, which the loss of whole transfers does not explain")
    closest, furthest = min(audits, key=ledger.lacking), max(audits, key=ledger.lacking)
    lost = ledger.lacking(closest)
    example = ledger.anomaly(closest) if lost else None
    return Loss(lost, _SUMMED, example=example, may_be_late=bool(lost), partly_seen=ledger.lacking(furthest) - lost)


class _Ledger:
    """The least and the greatest balance of each account, whichever of the indeterminate transfers took effect.

    A transfer that had not been acknowledged by the row `first_audit` counts as indeterminate.
    """

    def __init__(self, transfers: Sequence[Request], opening: int, first_audit: float) -> None:
        self._opening = opening
        self._least: Counter[str] = Counter()
        self._greatest: Counter[str] = Counter()
        self._amount_max = 1
        for transfer in transfers:
            match transfer.asked:
                case {"from": payer, "to": payee, "amount": int(amount)} if amount > 0:
                    self._add(str(payer), str(payee), amount, is_certain=transfer.ok and transfer.end < first_audit)
                case _:
                    raise transfer.malformed("expected a transfer with `from`, `to` and a positive `amount`")

    def _add(self, payer: str, payee: str, amount: int, *, is_certain: bool) -> None:
        self._least[payer] -= amount
        self._greatest[payee] += amount
        if is_certain:
            self._greatest[payer] -= amount
            self._least[payee] += amount
            self._amount_max = max(self._amount_max, amount)

    def has_total(self, audit: Request) -> bool:
        if not isinstance(audit.got, Mapping):
            return False
        balances = audit.got.values()
        return all(map(is_whole, balances)) and sum(balances) == self._opening * len(balances)

    def lacking(self, audit: Request) -> int:
        return ceil(max(self._gaps(audit).values(), default=0) / self._amount_max)

    def _gaps(self, audit: Request) -> dict[str, int]:
        changes = {account: balance - self._opening for account, balance in audit.got.items()}
        return {
            account: max(self._least[account] - change, change - self._greatest[account], 0)
            for account, change in changes.items()
        }

    def anomaly(self, audit: Request) -> Anomaly:
        gaps = self._gaps(audit)
        account = max(gaps, key=gaps.__getitem__)
        least, greatest = (self._opening + changes[account] for changes in (self._least, self._greatest))
        expected = f"{least:,}" if least == greatest else f"between {least:,} and {greatest:,}"
        message = (
            f"account {account} has {audit.got[account]:,} on {audit.node} at {at(audit.end_ns)}, "
            f"but the acknowledged transfers leave it {expected}"
        )
        return Anomaly(_LOST_WRITE, message, audit.ops)
