"""Detection of a Maelstrom cluster's leader from message counts (`harness.running.execution._observing.traffic`)."""

from __future__ import annotations

from collections.abc import Sequence

from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.running.execution._observing import traffic
from splitbrain.harness.running.execution._observing.traffic import LEAD as LEAD

LISTEN_S = 1.0
"""The duration, in seconds, of the period in which messages are counted to find the leader.

Even an idle leader is assumed to send messages within this period.
"""


async def busiest(cluster: Cluster) -> Sequence[str]:
    """Returns `[node]` if one node sends far more messages than the others, and `[]` otherwise."""
    return await traffic.busiest(cluster, LISTEN_S)
