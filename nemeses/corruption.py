"""File corruption: a node is killed, its data files are damaged, and it is restarted.

- `flip`: single bits are inverted, as by bit rot.
- `truncate`: the end of a file is removed.
- `rollback`: parts of a file revert to older contents, as on a disk that lost the later writes. The option `age` sets
  how old those contents are.

A running service rarely rereads its files, so each fault kills the node, and healing restarts the node. A node that
detects the damage and refuses to start behaves correctly. The fault's evidence records the refusal, and the node then
counts as down.

Damage is never repaired. The first corruption fault of a run therefore selects a set of nodes, and all later faults
stay within that set, as with Jepsen's `nodes-gen`. By default the set is a minority, so a fully replicated store should
lose nothing. `targets: all` allows damage on every node.
"""

import asyncio
import random as _random
from collections.abc import Mapping, Sequence
from typing import Any, ClassVar

from splitbrain.harness.basics import options
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.contracts.cluster import Cluster, Disks
from splitbrain.harness.contracts.cluster import Corruption as Damage
from splitbrain.harness.contracts.nemesis import FaultImpact, Source, unless_chosen, unless_scheduled
from splitbrain.harness.history.faults import Effect, Evidence, Fault, FaultDescription, Injection
from splitbrain.nemeses import down
from splitbrain.nemeses.targeted import Targeted
from splitbrain.nemeses.victims import resolve

KINDS = ("flip", "truncate", "rollback")


class Corruption(Targeted):
    """File corruption: a node is killed, its data files are damaged, and it is restarted.

    Args:
        kinds: one or more of `flip` (inverts single bits), `truncate` (removes the end of a file) and `rollback`
            (restores older contents); all by default.
        targets: the nodes whose files may be damaged, one node per fault.
        files: a glob pattern for the files to damage, relative to the data directory, such as `*.wal`.
        probability: probability that each chunk of a file is damaged, from 0 to 1.
        chunk_bytes: size of a chunk, in bytes.
        age: age of the contents that a rollback restores, up to an hour.
    """

    family = "corruption"
    description = FaultDescription(
        {Effect.RESTARTS, Effect.DAMAGES},
        "Corrupt the files of {nodes}",
        "restart",
        like=["corruption"],
        claimed_by_default=False,
    )
    usual_targets: ClassVar[Sequence[str]] = ("minority",)
    needs = frozenset({"corrupt", "kill"})

    def __init__(
        self,
        *,
        interval: float | str = 10,
        kinds: Any = None,
        targets: Any = "minority",
        files: str = "*",
        probability: float = 0.01,
        chunk_bytes: int = 4096,
        age: float | str = 1,
    ) -> None:
        own = self.family
        super().__init__(interval=interval, targets=targets)
        self.kinds = options.choices(own, "kinds", list(KINDS) if kinds is None else kinds, KINDS)
        if len(self.victims.specs) > 1:
            raise UsageError(f"{own}: targets must be a single value, not {targets!r}")
        if not isinstance(files, str) or not files:
            raise UsageError(f"{own}: files must be a pattern such as *.wal, not {files!r}")
        self.files = files
        self.probability = options.number(own, "probability", probability, min=0, max=1)
        self.chunk_bytes = options.integer(own, "chunk_bytes", chunk_bytes, min=1, max=1 << 30)
        self.age_s = options.duration(own, "age", age, min_s=0.001, max_s=3600)
        self._ever: tuple[str, ...] = ()

    def unused_options(self, source: Source) -> Mapping[str, str]:
        unused = unless_chosen("kinds", self.kinds, probability=["flip", "rollback"], age=["rollback"])
        return unless_scheduled(source) | unused

    def draw(self, random: _random.Random) -> Mapping[str, Any]:
        return {"kind": self.kinds[random.randrange(len(self.kinds))]} | self.victims.draw(random)

    def toll(self, nodes: Sequence[str], draw: Mapping[str, Any]) -> FaultImpact:
        return FaultImpact.holding([self._victim(draw, nodes)])

    async def inject(self, cluster: Cluster, fault: Fault) -> Injection:
        self._ever = self._ever or tuple(resolve(fault.draw, cluster.nodes))
        seed = fault.draw["seed"]
        node = self._victim(fault.draw, cluster.nodes)
        kind = fault.draw["kind"]
        kept: Mapping[str, Evidence] = {}
        if kind == "rollback":
            kept = await self._damage(cluster, node, "snapshot", seed)
            await asyncio.sleep(self.age_s)
        down.want(cluster, fault.id, [node])
        killed = await down.processes(cluster).kill([node])
        down.settle(cluster, fault.id, killed)
        damaged = await self._damage(cluster, node, "restore" if kind == "rollback" else kind, seed)
        one = damaged[node]
        measured = {**one.measured, "killed": dict(killed[node].measured)} if one.measured else {}
        why = one.why or next((each.why for each in kept.values()), "")
        resolved = {"nodes": [node], "kind": kind, "ever": list(self._ever)}
        return Injection(resolved, {node: Evidence(one.status, measured, why)})

    async def heal(self, cluster: Cluster, fault: Fault) -> Mapping[str, Evidence]:
        return await down.release(cluster, fault.id)

    async def teardown(self, cluster: Cluster) -> None:
        """Tries to restart the nodes that are still down."""
        await down.release_all(cluster, self.family)

    def _victim(self, draw: Mapping[str, Any], nodes: Sequence[str]) -> str:
        """Returns the node whose files are to be damaged. The set of candidate nodes is fixed for the whole run."""
        ever, seed = self._ever or resolve(draw, nodes), int(draw["seed"])
        return ever[seed % len(ever)]

    async def _damage(self, cluster: Cluster, node: str, kind: str, seed: int) -> Mapping[str, Evidence]:
        damage = Damage(kind, self.files, self.probability, self.chunk_bytes, seed)
        return await _disks(cluster).corrupt([node], damage)


def _disks(cluster: Cluster) -> Disks:
    assert cluster.disks is not None, "a run is refused before it starts on a cluster without such faults"
    return cluster.disks
