"""List-append transactions: each transaction appends to and reads a few lists.

Every element is unique, so a read shows all earlier appends to its list, in order. This reveals the dependencies
between transactions, so every isolation level can be checked (`checkers.list_append`).

Lists only grow. Each list ends up with `rate * appends per transaction * time / keys` elements, and a store that keeps
a list as one value transfers the whole list on every access. For long runs, use more `keys`, or set `writes_per_key`.
"""

from collections.abc import Mapping, Sequence
from typing import Any, ClassVar

from splitbrain.checkers.isolation import NAMED
from splitbrain.harness.contracts.client import Indeterminate
from splitbrain.harness.contracts.workload import LOST_UPDATES
from splitbrain.harness.history.operation import Operation
from splitbrain.workloads.connected import Connected
from splitbrain.workloads.transactions import Transactions


class Append(Transactions):
    """List-append transactions: each transaction appends to and reads a few lists.

    Operations are `txn`, whose value is a list of `["append", key, element]` and `["r", key, null]`. A completed read
    contains the list.

    Args:
        keys: number of lists.
        mix: relative frequency of steps that read (`r`) and that append (`append`); `{r: 1, append: 1}` by default.
    """

    name: ClassVar[str] = "append"
    writing: ClassVar[str] = "append"
    model: ClassVar[str] = "list-append"
    detects: ClassVar[Sequence[str]] = (LOST_UPDATES,)
    expectations: ClassVar[Sequence[str]] = (
        *NAMED,
        "list-append",
        "lost_writes",
        "availability",
        "recovers",
        "replicas-agree",
    )

    def checker_options(self, expectation: str) -> Mapping[str, Any]:
        return {"model": self.model} if expectation in (*NAMED, "lost_writes") else {}


class AppendClient(Connected):
    """The `append` client for bundled stores that support transactions."""

    async def invoke(self, op: Operation) -> Operation:
        """Executes a `txn` atomically. Raises `Failed` or `Indeterminate` on error.

        A read result of the wrong type also raises `Indeterminate`, because the response may belong to another client's
        transaction.
        """
        done = []
        for (f, key, value), result in zip(op.value, await self.transact(*op.value), strict=True):
            if f == "r" and result is not None and not self.may_hold(result):
                raise Indeterminate(
                    {"type": "malformed answer", "text": f"a read returned an invalid {type(result).__name__}"}
                )
            done.append([f, key, result if f == "r" else value])
        return op.ok(done)

    def may_hold(self, value: Any) -> bool:
        """Returns whether `value` is a possible read result: a list of integers."""
        return isinstance(value, list) and all(type(element) is int for element in value)


class RegistersClient(AppendClient):
    """The transaction client for workloads whose keys are registers."""

    def may_hold(self, value: Any) -> bool:
        """Returns whether `value` is a possible read result: an integer."""
        return type(value) is int
