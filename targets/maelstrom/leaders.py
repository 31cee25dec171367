"""Detection of a Maelstrom cluster's leader from message counts (`harness.running.execution.traffic`)."""

from __future__ import annotations

from collections.abc import Sequence

from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.running.execution import traffic
from splitbrain.harness.running.execution.traffic import LEAD as LEAD

LISTEN_S = 1.0
"""The number of seconds spent counting messages.

Even an idle leader is assumed to send messages within this period.
"""


async def busiest(cluster: Cluster) -> Sequence[str]:
    """Returns a list with the node that sends by far the most messages, or an empty list if there is none."""
    return await traffic.busiest(cluster, LISTEN_S)
