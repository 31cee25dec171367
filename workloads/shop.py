"""Shop: visitors browse a catalog, and some visitors place orders.

The two uses need different guarantees. A visitor who browses needs a response and tolerates stale data, whereas a
customer who orders relies on the confirmation. A shop can therefore keep its catalog available and its stock consistent
during a partition. The operations are those of `workloads.catalog` and `workloads.checkout`, in the flows `browse` and
`checkout` (`harness.contracts.workload`). A claim about `availability`, `recovers` or `converges` may name one flow,
and otherwise applies to both flows. Any other claim applies to the flow whose workload supports that kind of claim.

    {availability: {min: 0.99, flow: browse}}        no_oversell        {staleness: {max: 2}}
"""

from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from itertools import zip_longest
from typing import Any, ClassVar

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.options import number, weights
from splitbrain.harness.contracts import workload
from splitbrain.harness.contracts.client import Client
from splitbrain.harness.contracts.cluster import Connection
from splitbrain.harness.contracts.workload import Key, Probe, Workload
from splitbrain.harness.generators import Context, Generator
from splitbrain.harness.generators import any as any_of
from splitbrain.harness.generators.protocol import Answer, node
from splitbrain.harness.generators.sequence import concat
from splitbrain.harness.history.operation import Operation, Type
from splitbrain.workloads.base import RATE_MAX
from splitbrain.workloads.catalog import Catalog
from splitbrain.workloads.checkout import STOCK, Checkout, CheckoutClient
from splitbrain.workloads.ledgers import Stock
from splitbrain.workloads.register import RegisterClient

BROWSE, CHECKOUT = "browse", "checkout"


class Shop(Workload):
    """Shop: visitors browse a catalog, and some visitors place orders.

    It combines the workloads `catalog` and `checkout`.

    Args:
        products: number of products in the catalog.
        items: number of items that can be ordered, at least 5; there are 40 units of each.
        rate: operations per second, over all clients; from 0.001 to 1,000,000.
        mix: relative frequency of `browse` and `checkout`, each at least 1; `{browse: 3, checkout: 2}` by default.
        concurrency: number of clients, which the plan sets.
    """

    name: ClassVar[str] = "shop"
    model: ClassVar[str] = "shop"
    flows: ClassVar[Sequence[str]] = (BROWSE, CHECKOUT)
    asks_for: ClassVar[Mapping[str, str]] = {
        **{workload.key_in_flow(BROWSE, f): noun for f, noun in Catalog.asks_for.items()},
        **{workload.key_in_flow(CHECKOUT, f): noun for f, noun in Checkout.asks_for.items()},
    }
    invariants: ClassVar[Mapping[str, str]] = Checkout.invariants
    expectations: ClassVar[Sequence[str]] = tuple(dict.fromkeys((*Catalog.expectations, *Checkout.expectations)))

    def __init__(
        self,
        *,
        products: int = 20,
        items: int = 100,
        rate: float = 100,
        mix: Mapping[str, int] | None = None,
        concurrency: int = 10,
    ) -> None:
        self.rate = number(self.name, "rate", rate, min=0.001, max=RATE_MAX)
        self.mix = weights(self.name, "mix", mix or {BROWSE: 3, CHECKOUT: 2}, self.flows)
        if not all(self.mix.values()):
            raise UsageError(
                f"shop: mix weights of {' and '.join(self.flows)} must be at least 1, got {dict(self.mix)}"
            )
        self.concurrency = concurrency
        browsing, ordering = (self.rate * self.mix[flow] / sum(self.mix.values()) for flow in self.flows)
        checkout = Checkout(items=items, rate=ordering, concurrency=concurrency)
        self.parts: Mapping[str, Catalog | Checkout] = {
            BROWSE: Catalog(products=products, rate=browsing, concurrency=concurrency),
            CHECKOUT: checkout,
        }

    def generator(self) -> Generator:
        """Returns an endless generator that runs the browse and checkout operations in parallel."""
        return any_of(*(InFlow(flow, part.generator()) for flow, part in self.parts.items()))

    def final(self) -> Generator:
        """Returns a generator in which every worker reads every product and the orders of every item."""
        return concat(*(InFlow(flow, part.final()) for flow, part in self.parts.items()))

    def probe_keys(self) -> Sequence[Key]:
        """Alternates between the flows."""
        by_flow = (
            [workload.key_in_flow(flow, str(key)) for key in part.probe_keys()] for flow, part in self.parts.items()
        )
        return [key for keys in zip_longest(*by_flow) for key in keys if key is not None]

    def probe(self, key: Key, fresh: Iterator[int]) -> Probe:
        return self.parts[str(key).partition("/")[0]].probe(key, fresh)

    def _ledger_of_conditions(self) -> Stock:
        return Stock(STOCK)

    def effect_of(self, op: Operation) -> str | None:
        """Returns what the operation does in its flow."""
        part = self.parts.get(str(op.key).partition("/")[0])
        return part.effect_of(op) if part else None

    def checker_options(self, expectation: str) -> Mapping[str, Any]:
        """Returns the checker options for `expectation`.

        If exactly one flow (`browse` or `checkout`) supports the expectation, the options restrict the check to that
        flow and include that flow's own options. Otherwise the result is empty.
        """
        supporting = [flow for flow, part in self.parts.items() if expectation in part.expectations]
        if len(supporting) != 1:
            return {}
        return {workload.FLOW_OPTION: supporting[0], **self.parts[supporting[0]].checker_options(expectation)}


@node
class InFlow(Generator):
    """A generator that prefixes the key of each of `child`'s operations with a flow name, such as `browse/`.

    `child` receives only the events whose keys have that prefix.
    """

    flow: str
    child: Generator

    def op(self, ctx: Context) -> Answer:
        op, child = self.child.op(ctx)
        if type(op) is Operation and op.type is Type.INVOKE and op.key is not None:
            op = op._replace(key=workload.key_in_flow(self.flow, op.key))
        if child is None:
            return op, None
        return op, self if child is self.child else InFlow(self.flow, child)

    def update(self, ctx: Context, event: Operation) -> Generator:
        flow, slash, key = str(event.key).partition("/")
        if not slash or flow != self.flow:
            return self
        child = self.child.update(ctx, event._replace(key=key))
        return self if child is self.child else InFlow(self.flow, child)


class ShopClient:
    """The `shop` client for bundled stores.

    It wraps a catalog client and a checkout client. Each has its own connection to the node.
    """

    def __init__(self, connect: Callable[[], Awaitable[Connection]]) -> None:
        self._clients: Mapping[str, Client] = {BROWSE: RegisterClient(connect), CHECKOUT: CheckoutClient(connect)}

    async def open(self) -> None:
        for client in self._clients.values():
            await client.open()

    async def close(self) -> None:
        for client in self._clients.values():
            await client.close()

    async def invoke(self, op: Operation) -> Operation:
        """Executes `op` with the catalog client or the checkout client, as selected by the prefix of the key."""
        return await self._clients[str(op.key).partition("/")[0]].invoke(op)
