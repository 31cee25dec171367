"""Applies the capacities of the nodes during the load, and records the traffic that explains an overload."""

from __future__ import annotations

from splitbrain.harness.contracts._abilities.capacity import ProvidesCapacity
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.judging._overload import TRAFFIC
from splitbrain.harness.running.execution.journal import Journal
from splitbrain.harness.running.planning._loads import capacity
from splitbrain.harness.running.planning._loads.open_load import claims_share
from splitbrain.harness.running.planning._resolving.experiment import Experiment


class Capacities:
    """The capacities of one run. The start and the final checks are free, because they are not part of the load."""

    def __init__(self, experiment: Experiment, cluster: Cluster, journal: Journal, epoch_ns: int) -> None:
        self._system = experiment.system
        self._capacities = capacity.of_nodes(self._system)
        is_wanted = self._capacities or any(map(claims_share, experiment.claims))
        self._cluster = cluster if is_wanted and isinstance(cluster, ProvidesCapacity) else None
        self._journal = journal
        self._epoch_ns = epoch_ns

    def follow(self, op: Operation) -> None:
        """Handles an operation of the harness's own thread, such as the start of a phase."""
        if self._cluster is None:
            return
        if op.value == "load":
            self._cluster.set_capacities(self._capacities)
        elif op.value == "settle":
            self._cluster.set_capacities({})
            counts = self._cluster.traffic()
            about = {
                "origin_ns": counts["origin_ns"] - self._epoch_ns,
                "capacity": self._capacities,
                "roles": {node.name: node.role for node in self._system.nodes if node.role},
            }
            self._journal.mark(TRAFFIC, {**counts, **about})
