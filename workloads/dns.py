"""Name service: each name is updated by one client and looked up by all clients.

Every node should always respond (`availability`). The records should be recent (`staleness`), should never go back in
time (`monotonic-reads`), and should soon agree across nodes (`converges`). An always available store suits this use.
All updates to a name come from one client through one node, so updates never conflict (`lost_writes`).
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import ClassVar

from splitbrain.harness.basics.options import integer
from splitbrain.harness.contracts.workload import Key, Probe
from splitbrain.harness.generators import Context, Generator
from splitbrain.harness.generators.protocol import PENDING, Answer, node, pick
from splitbrain.harness.history.operation import READ, WRITE, Operation
from splitbrain.workloads.base import KEYS_MAX, BaseWorkload


class Dns(BaseWorkload):
    """Name service: each name has one client that updates it, and all clients look it up.

    Operations are `read`, which looks a name up, and `write`, which gives it a new record (an integer).

    Args:
        names: number of names, at least one for each client; twice the number of clients by default.
        mix: relative frequency of `read` and `write`; `{read: 19, write: 1}` by default.
    """

    name: ClassVar[str] = "dns"
    asks_for: ClassVar[Mapping[str, str]] = {"read": "lookups", "write": "updates"}
    model: ClassVar[str] = "register"
    _effects: ClassVar = {"read": READ, "write": WRITE}
    invariants: ClassVar[Mapping[str, str]] = {
        "lost_writes": "no name loses its last update",
        "monotonic-reads": "no record goes back in time",
        "converges": "all nodes agree in the end",
    }
    expectations: ClassVar[Sequence[str]] = (
        "availability",
        "staleness",
        "stale_reads",
        "converges",
        "catches_up",
        "lost_writes",
        "monotonic-reads",
        "linearizable",
        "sequential",
        "causal",
        "pram",
        "recovers",
        "replicas-agree",
    )

    def __init__(
        self,
        *,
        names: int | None = None,
        rate: float = 200,
        mix: Mapping[str, int] | None = None,
        concurrency: int = 10,
    ) -> None:
        super().__init__(rate=rate, concurrency=concurrency, mix=mix, default_mix={"read": 19, "write": 1})
        self.concurrency = integer(self.name, "concurrency", concurrency, min=1, max=KEYS_MAX)
        wanted = 2 * self.concurrency if names is None else names
        self.names = integer(self.name, "names", wanted, min=self.concurrency, max=2 * KEYS_MAX)

    def operations(self) -> Generator:
        return Load(self.names, self.concurrency, self.mix["read"] / sum(self.mix.values()), 1)

    def probe_keys(self) -> Sequence[Key]:
        return range(self.names)

    def probe(self, key: Key, fresh: Iterator[int]) -> Probe:
        """Looks a name up before and after an update. A client may update only its own names, so it picks one."""
        read = yield Operation("read", key)
        if self.mix["write"]:
            owned = range((read.process or 0) % self.concurrency, self.names, self.concurrency)
            yield Operation("write", owned[int(key or 0) % len(owned)], next(fresh))
            yield Operation("read", key)

    def reads(self) -> Iterable[Operation]:
        return (Operation("read", name) for name in range(self.names))


@node
class Load(Generator):
    """A generator of name lookups and updates.

    `reads` is the fraction of lookups. The names are divided among `owners` workers, and each worker updates only its
    own names. `fresh` is the next unused record value.

    Lookups ask for the names that have been `updated`. Under fixed arrivals, most workers are spares that send nothing,
    and a lookup of their names would test nothing.
    """

    names: int
    owners: int
    reads: float
    fresh: int
    updated: tuple[int, ...] = ()

    def op(self, ctx: Context) -> Answer:
        if not ctx.free:
            return PENDING, self
        random = ctx.random.random
        if random() < self.reads:
            names = self.updated or range(self.names)
            return ctx.assign(Operation("read", names[int(random() * len(names))])), self
        thread = pick(ctx.free, ctx.random)
        owned = range(thread % self.owners, self.names, self.owners)
        name = owned[int(random() * len(owned))]
        update = Operation("write", name, self.fresh, ctx.crew.processes[thread])
        updated = self.updated if name in self.updated else (*self.updated, name)
        return update, Load(self.names, self.owners, self.reads, self.fresh + 1, updated)
