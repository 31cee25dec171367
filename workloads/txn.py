"""Register transactions: each transaction writes and reads a few keys.

Every value is unique, so a read identifies the write that it observed. Registers reveal less than lists
(`workloads.append`), because the order of two writes is known only if a transaction read the key between those writes
(`checkers.rw_register`). This workload suits stores that hold only single values.
"""

from collections.abc import Mapping, Sequence
from typing import Any, ClassVar

from splitbrain.checkers.isolation import NAMED
from splitbrain.harness.contracts.workload import LOST_UPDATES
from splitbrain.workloads.transactions import Transactions


class Txn(Transactions):
    """Register transactions: each transaction writes and reads a few keys.

    Operations are `txn`, whose value is a list of `["w", key, value]` and `["r", key, null]`. A completed read contains
    the value. No transaction writes a key twice.

    Args:
        keys: number of registers.
        mix: relative frequency of steps that read (`r`) and that write (`w`); `{r: 1, w: 1}` by default.
    """

    name: ClassVar[str] = "txn"
    writing: ClassVar[str] = "w"
    model: ClassVar[str] = "rw-register"
    detects: ClassVar[Sequence[str]] = (LOST_UPDATES,)
    expectations: ClassVar[Sequence[str]] = (
        *NAMED,
        "rw-register",
        "lost_writes",
        "availability",
        "recovers",
        "replicas-agree",
    )

    def checker_options(self, expectation: str) -> Mapping[str, Any]:
        """Returns the checker option `model`, which selects registers for the checkers of isolation and of losses.

        For strict serializability, the result also sets `linearizable_keys`. That level implies that each register is
        linearizable, so the option adds no assumption. The option lets the checker order two versions even if no
        transaction read the first version and wrote the second. As a side effect, the report may list weaker levels as
        violated although they hold.
        """
        if expectation == "strict-serializable":
            return {"model": self.model, "linearizable_keys": True}
        return {"model": self.model} if expectation in (*NAMED, "lost_writes") else {}
