"""Creates, updates and removes the nftables table that filters one node's incoming packets (see `inbound`)."""

from __future__ import annotations

from splitbrain.harness.clusters.linux import inbound, nft
from splitbrain.harness.clusters.linux.node import ServiceNode
from splitbrain.harness.clusters.linux.undo import UndoLog, no_table


class Filter:
    """One node's nftables table, which exists only while it has rules. Methods block."""

    def __init__(self, node: ServiceNode, table: nft.Table, log: UndoLog | None = None) -> None:
        """Creates the filter without changing the node. Pass an undo log as `log` if the node is a machine that
        outlives the run."""
        self._node = node
        self._log = log
        self._step = 0
        self._table = table
        self._made = False
        self._sets: set[str] = set()
        """The names of the nftables sets that exist in the kernel, including the sets of healed faults."""

    def change(self, rules: inbound.Rules) -> inbound.Reading:
        """Applies rules, and returns the table's state as read back from the kernel. The state includes the final
        counters of healed faults. Raises `ClusterError`; retrying is safe."""
        if not self._made and not rules:
            return inbound.Reading()
        enter = self._node.enter
        made = "" if self._made else inbound.create(self._table)
        if made and self._log is not None:
            self._step = self._log.add(no_table(self._table.family, self._table.name))
        nft.run(made + inbound.change(self._table, rules), enter=enter)
        self._made = True
        self._sets |= set(rules.sets)
        reading = inbound.parse(nft.listing("table", self._table.family, self._table.name, enter=enter))
        if not rules:
            nft.run(nft.delete(self._table.family, self._table.name), enter=enter)
            self._made, self._sets = False, set()
            if self._log is not None:
                self._log.strike(self._step)
        elif over := self._sets - set(rules.sets):
            nft.run(inbound.forget(self._table, sorted(over)), enter=enter)
            self._sets -= over
        return reading
