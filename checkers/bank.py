"""Bank accounts: transfers preserve the total, so every read of all accounts returns the same sum.

Operations follow Jepsen's bank workload. `transfer` has the value `{from, to, amount}`. `read` returns `{account:
balance}`, or a list of the balances of accounts 0, 1 and so on.

    {process 0, invoke, transfer, {"from": 0, "to": 1, "amount": 3}}   {process 0, ok, ...}
    {process 1, invoke, read}     {process 1, ok, read, {"0": 7, "1": 0}}     3 of 10 are missing

If `accounts` or `total` is not given, the checker assumes that the most common read result is correct. The
counterexample is then a pair of reads that differ.
"""

from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from splitbrain.checkers.common.collection import CollectionChecker, count
from splitbrain.checkers.common.prefixes import PrefixStream
from splitbrain.checkers.common.requests import Request, requests
from splitbrain.checkers.data_types import SUMMAND
from splitbrain.checkers.refusals import WRONG_REFUSAL, of_bank, with_refusals
from splitbrain.harness import native
from splitbrain.harness.basics.options import FLAG, Takes, declared, is_whole, list_of
from splitbrain.harness.contracts.checker import Budget, Result
from splitbrain.harness.history.faults import phase_marks

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

KINDS = ("wrong-total", "wrong-accounts", "missing-balance", "negative-balance")


_ACCOUNTS = list_of("names or numbers, such as [0, 1, 2]", lambda name: isinstance(name, str) or is_whole(name))


class Bank(CollectionChecker):
    """Bank accounts: transfers preserve the total, so every read of all accounts returns the same sum.

    Args:
        accounts: names or numbers of all accounts; by default, the accounts that most reads returned.
        total: sum of all balances; by default, the sum that most reads returned.
        negative_balances: whether a balance may be below zero.
        opening: initial balance of every account, for checking refusals.
    """

    name: ClassVar[str] = "bank"
    kinds: ClassVar[tuple[str, ...]] = KINDS
    figures: ClassVar[Mapping[str, str]] = {
        "units of money made": "money_made",
        "units of money lost": "money_lost",
        "transfers that overdrew an account": "overdrafts",
        "audits that found a wrong total": "wrong_total",
        "audits that found an account overdrawn": "negative_balance",
    }
    totals: ClassVar[Mapping[str, str]] = {
        "units of money made": "money",
        "units of money lost": "money",
        "transfers that overdrew an account": "transfers",
        "audits that found a wrong total": "reads",
        "audits that found an account overdrawn": "reads",
    }

    @declared("bank")
    def __init__(
        self,
        *,
        accounts: Annotated[Sequence[str | int] | None, Takes(_ACCOUNTS)] = None,
        total: Annotated[int | None, Takes(SUMMAND)] = None,
        negative_balances: Annotated[bool, Takes(FLAG)] = False,
        opening: Annotated[int | None, Takes(SUMMAND)] = None,
    ) -> None:
        self.accounts = None if accounts is None else sorted({str(account) for account in accounts})
        self.total = total
        self.negative_balances = negative_balances
        self.opening = opening

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks the total of every read, and the refusals for insufficient funds.

        `stats` has `reads`, `transfers` (acknowledged) and a count per anomaly kind. If the option `total` is not set,
        `total_taken_for_right` is the sum that the checker assumed. If `total` is set, it is `money`, and `money_made`
        and `money_lost` are the largest surplus and shortfall in the final reads. If `opening` is set, `overdrafts`
        counts the acknowledged transfers that certainly left their payer below zero, even if no read saw that.

        The result is inconclusive if there is no read, or only one read and no `total`. Raises `HistoryError`.
        """
        result = super().check(history, budget=budget)
        result = with_refusals(result, history, partial(of_bank, opening=self.opening))
        overdrafts = None if self.opening is None else len(self._overdrafts(history))
        money = {"money": self.total, "overdrafts": overdrafts, **self._ending(history)}
        return replace(result, stats={**result.stats, **money})

    def report(self, history: History) -> native.CollectionReport:
        return native.check_bank(
            history.core, accounts=self.accounts, total=self.total, negative_balances=self.negative_balances
        )

    def passed(self, stats: Mapping[str, Any]) -> str:
        return f"{count(stats['reads'], 'read')} found the same total, during {count(stats['transfers'], 'transfer')}"

    def _excesses(self, history: History) -> Mapping[str, set[int]]:
        return {"overdrawn": self._overdrafts(history)}

    def _overdrafts(self, history: History) -> set[int]:
        """Keeps the highest balances that are possible: a transfer may arrive at once, and is paid when it is `ok`."""
        transfers = [one for one in requests(history, "transfer", "read") if one.f == "transfer" and not one.failed]
        if self.opening is None or self.negative_balances or not all(map(_is_complete, transfers)):
            return set()
        credits = [(transfer.start_ns, False, transfer) for transfer in transfers]
        debits = [(transfer.end_ns, True, transfer) for transfer in transfers if transfer.ok]
        gained: Counter[str] = Counter()
        found = set()
        for _, is_debit, transfer in sorted(credits + debits, key=lambda entry: entry[:2]):
            account = str(transfer.asked["from" if is_debit else "to"])
            gained[account] += -transfer.asked["amount"] if is_debit else transfer.asked["amount"]
            if is_debit and self.opening + gained[account] < 0:
                found.add(transfer.ops[0])
        return found

    def _ending(self, history: History) -> dict[str, int | None]:
        """Returns the largest surplus and the largest shortfall of money among the final reads.

        Both values are None if there is no final read or the expected total is not given.
        """
        mark = phase_marks(history).get("final")
        if mark is None or self.total is None:
            return {"money_made": None, "money_lost": None}
        end = history.select(range(bisect_left(history.column("index"), mark.index), len(history)))
        reads = [balances for read in requests(end, "transfer", "read") if (balances := _balances(read)) is not None]
        off = [sum(balances) - self.total for balances in reads]
        return {
            "money_made": max(0, *off) if off else None,
            "money_lost": -min(0, *off) if off else None,
        }

    def stream(self, so_far: Callable[[], History]) -> PrefixStream | None:
        """Returns an incremental checker for a live run, or None if `accounts` or `total` is not set."""
        if self.accounts is None or self.total is None:
            return None
        return PrefixStream(self, (*KINDS, WRONG_REFUSAL), so_far)


def _is_complete(transfer: Request) -> bool:
    asked = transfer.asked
    return isinstance(asked, dict) and {"from", "to"} <= asked.keys() and is_whole(asked.get("amount"))


def _balances(request: Request) -> list[int] | None:
    """Returns the balances of a successful read. Returns None for any other operation, or if a balance is missing."""
    if request.f != "read" or not request.ok:
        return None
    found = list(request.got.values()) if isinstance(request.got, dict) else request.got
    return found if isinstance(found, list) and all(map(is_whole, found)) else None
