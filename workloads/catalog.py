"""Product catalog: clients read products often and update them rarely. Some products are far more popular.

A visitor needs a response, but tolerates a price that is a few seconds old. `{availability: {of: read}}` checks that
reads succeed, and `staleness` checks the age of the values read. Every update writes a unique revision, so each read
identifies the update that it observed.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from random import Random
from typing import ClassVar

from splitbrain.harness.basics.options import integer
from splitbrain.harness.contracts.workload import Key, Probe
from splitbrain.harness.history.operation import READ, WRITE, Operation
from splitbrain.workloads.base import KEYS_MAX, BaseWorkload


class Catalog(BaseWorkload):
    """Product catalog: clients read products often and update them rarely. Some products are far more popular.

    Operations are `read` of a product, and `write` of its next revision (an integer). Half of all operations go to a
    quarter of the products.

    Args:
        products: number of products.
        mix: relative frequency of `read` and `write`; `{read: 9, write: 1}` by default.
    """

    name: ClassVar[str] = "catalog"
    asks_for: ClassVar[Mapping[str, str]] = {"read": "pages", "write": "updates"}
    model: ClassVar[str] = "register"
    has_independent_operations: ClassVar[bool] = True
    _effects: ClassVar = {"read": READ, "write": WRITE}
    invariants: ClassVar[Mapping[str, str]] = {
        "monotonic-reads": "no page goes back in time",
        "converges": "all nodes agree in the end",
    }
    expectations: ClassVar[Sequence[str]] = (
        "availability",
        "staleness",
        "stale_reads",
        "converges",
        "catches_up",
        "lost_writes",
        "linearizable",
        "sequential",
        "causal",
        "pram",
        "monotonic-reads",
        "read-your-writes",
        "recovers",
        "replicas-agree",
    )

    def __init__(
        self, *, products: int = 20, rate: float = 200, mix: Mapping[str, int] | None = None, concurrency: int = 10
    ) -> None:
        super().__init__(rate=rate, concurrency=concurrency, mix=mix, default_mix={"read": 9, "write": 1})
        self.products = integer(self.name, "products", products, min=1, max=KEYS_MAX)

    def draw(self, random: Random, fresh: int) -> Operation:
        product = int(random.random() ** 2 * self.products)
        if self.pick(random) == "read":
            return Operation("read", product)
        return Operation("write", product, fresh)

    def probe_keys(self) -> Sequence[Key]:
        return range(self.products)

    def probe(self, key: Key, fresh: Iterator[int]) -> Probe:
        if self.mix["write"]:
            yield Operation("write", key, next(fresh))
        yield Operation("read", key)

    def reads(self) -> Iterable[Operation]:
        return (Operation("read", product) for product in range(self.products))
