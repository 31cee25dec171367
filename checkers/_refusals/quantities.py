"""Refusals for insufficient funds or stock.

Neither `bank` nor `no-oversell` promises fresh reads, so a store may overlook any deposit. It may also reserve the
amount of a request that fails later. A refusal is wrong only if enough was left even then, or if it says so itself.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping

from splitbrain.checkers._refusals.reasons import Refusal, Usage
from splitbrain.checkers._refusals.results import WrongRefusal
from splitbrain.checkers._refusals.totals import Amount, Taken
from splitbrain.checkers.requests import Request
from splitbrain.harness.contracts.option_signatures import is_whole


def of_item(usage: Usage, *, stock: int) -> Iterator[WrongRefusal]:
    orders = Usage([request for request in usage.requests if request.f == "order"], usage.refused("order"))
    return _of_supply(orders, lambda order: order.asked["units"], stock, "stock")


def of_bank(usage: Usage, *, opening: int | None) -> Iterator[WrongRefusal]:
    payers: dict[str, Usage] = defaultdict(Usage)
    transfers = [request for request in usage.requests if request.f == "transfer"]
    for transfer in filter(_is_payment, transfers):
        payers[str(transfer.asked["from"])].requests.append(transfer)
    for refusal in usage.refused("transfer"):
        if _is_payment(refusal.request):
            payers[str(refusal.request.asked["from"])].refusals.append(refusal)
    if not all(map(_is_payment, transfers)):
        opening = None  # any account may have paid any amount
    for payments in payers.values():
        yield from _of_supply(payments, lambda transfer: transfer.asked["amount"], opening, "balance")


def _is_payment(transfer: Request) -> bool:
    asked = transfer.asked
    return isinstance(asked, Mapping) and "from" in asked and is_whole(asked.get("amount")) and asked["amount"] >= 0


def _of_supply(withdrawals: Usage, amount: Amount, initial: int | None, noun: str) -> Iterator[WrongRefusal]:
    taken = Taken(withdrawals.requests, (refusal.request for refusal in withdrawals.refusals), amount)
    for refusal in withdrawals.refusals:
        request = refusal.request
        reported = _reported(refusal, initial)
        if reported is not None and reported >= amount(request):
            yield WrongRefusal(request, f"the refusal itself reports a {noun} of {reported:,}")
        elif initial is not None and taken.most_during(request) <= initial:
            others = taken.most_during(request) - amount(request)
            although = f"the {noun} began at {initial:,}, and other {request.f}s had taken at most {others:,}"
            yield WrongRefusal(request, although)


def _reported(refusal: Refusal, initial: int | None) -> int | None:
    """Returns the quantity that was left according to the refusal, or None if that is unknown.

    An error with a `step` is from a transaction of the bundled protocol, whose stores hold only the change so far.
    """
    current = refusal.current
    if "step" not in refusal.error:
        return current if is_whole(current) else None
    if current is None:
        return initial
    return initial + current if initial is not None and is_whole(current) else None
