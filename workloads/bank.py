"""Bank: clients transfer money between accounts and read all balances at once. No account may be overdrawn.

Transfers preserve the total balance. An audit that finds a different total shows that money was created or lost, and a
negative balance shows that money was spent twice (`checkers.bank`). Rejecting a transfer for insufficient funds is a
valid response and does not count as unavailability.

Every account starts with the balance `OPENING`, and the store holds only the difference from that balance. There are
therefore no initial deposits that a fault could lose.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from random import Random
from typing import Any, ClassVar

from splitbrain.harness.basics.options import integer
from splitbrain.harness.contracts.workload import Key, Probe
from splitbrain.harness.history.operation import READ, WRITE, Operation, Type
from splitbrain.workloads.base import BaseWorkload
from splitbrain.workloads.connected import Connected
from splitbrain.workloads.ledgers import Balances

OPENING = 10
"""Initial balance of each account, low enough that insufficient funds are common."""

ACCOUNTS_MAX = 400
"""Maximum number of accounts. The limit exists because an audit reads all accounts in one transaction."""


class Bank(BaseWorkload):
    """Bank: clients transfer money between accounts and read all balances at once. No account may be overdrawn.

    Operations are `transfer` of `{"from", "to", "amount"}`, and `read` of `{account: balance}` for all accounts.

    Args:
        accounts: number of accounts, from 2 to 400.
        amount: largest amount of a transfer; each account starts with 10.
        mix: relative frequency of `transfer` and `read`; `{transfer: 3, read: 1}` by default.
    """

    name: ClassVar[str] = "bank"
    model: ClassVar[str] = "bank"
    has_independent_operations: ClassVar[bool] = True
    _effects: ClassVar = {"read": READ, "transfer": WRITE}
    asks_for: ClassVar[Mapping[str, str]] = {"transfer": "transfers", "read": "audits"}
    invariants: ClassVar[Mapping[str, str]] = {"bank": "no money is made, lost or overdrawn"}
    expectations: ClassVar[Sequence[str]] = (
        "bank",
        "lost_writes",
        "availability",
        "recovers",
        "replicas-agree",
        "converges",
    )

    def __init__(
        self,
        *,
        accounts: int = 8,
        rate: float = 100,
        amount: int = 5,
        mix: Mapping[str, int] | None = None,
        concurrency: int = 10,
    ) -> None:
        super().__init__(rate=rate, concurrency=concurrency, mix=mix, default_mix={"transfer": 3, "read": 1})
        self.accounts = integer(self.name, "accounts", accounts, min=2, max=ACCOUNTS_MAX)
        self.amount = integer(self.name, "amount", amount, min=1, max=1_000_000)

    def draw(self, random: Random, fresh: int) -> Operation:
        if self.pick(random) == "read":
            return self._read()
        payer, payee = random.sample(range(self.accounts), 2)
        return Operation("transfer", None, {"from": payer, "to": payee, "amount": 1 + random.randrange(self.amount)})

    def probe_keys(self) -> Sequence[Key]:
        return range(self.accounts)

    def probe(self, key: Key, fresh: Iterator[int]) -> Probe:
        """Reads all balances, and transfers 1 from the richest of the other accounts to the account `key`."""
        audit = yield self._read()
        balances = audit.value if audit.type is Type.OK and isinstance(audit.value, Mapping) else {}
        known = {account: balance for account, balance in balances.items() if isinstance(balance, int)}
        others = (account for account in range(self.accounts) if account != key)
        payer = max(others, key=lambda account: known.get(str(account), OPENING))
        if self.mix["transfer"]:
            yield Operation("transfer", None, {"from": payer, "to": key, "amount": 1})
            yield self._read()

    def _ledger_of_conditions(self) -> Balances:
        return Balances(self.accounts, OPENING)

    def _read(self) -> Operation:
        return Operation("read", None, list(range(self.accounts)))

    def reads(self) -> Iterable[Operation]:
        return [self._read()]

    def checker_options(self, expectation: str) -> Mapping[str, Any]:
        if expectation == "lost_writes":
            return {"model": self.model, "initial": OPENING}
        if expectation != "bank":
            return {}
        return {"accounts": list(range(self.accounts)), "total": self.accounts * OPENING, "opening": OPENING}


class BankClient(Connected):
    """The `bank` client for bundled stores that support transactions."""

    async def invoke(self, op: Operation) -> Operation:
        """Executes a `transfer` or `read`. Raises `Failed` or `Indeterminate` on error.

        If the payer has insufficient funds, the error's `current` field holds the payer's balance minus `OPENING`.
        """
        if op.f == "read":
            changes = await self.transact(*(["r", _account(name), None] for name in op.value))
            return op.ok({str(name): OPENING + (change or 0) for name, change in zip(op.value, changes, strict=True)})
        payer, amount = _account(op.value["from"]), op.value["amount"]
        await self.transact(
            ["least", payer, amount - OPENING],
            ["add", payer, -amount],
            ["add", _account(op.value["to"]), amount],
        )
        return op.ok(op.value)


def _account(name: str | int) -> str:
    return f"account/{name}"
