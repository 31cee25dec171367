"""Builds the marker `requests` for a scenario, as evidence that the system served it under the plan's faults."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

from splitbrain.harness.clusters.supervised.nodes import HARNESS
from splitbrain.harness.contracts.command_suite import CountsRequests


async def observed(
    network: object, commands: Iterable[tuple[int, bool]], since_ns: int, now_ns: int
) -> dict[str, list[int]] | None:
    """Returns the value of the marker, or None if the network does not count requests.

    `commands` has the time of each command that the test ran on a node, and whether it succeeded. It is a request too.
    """
    if not isinstance(network, CountsRequests):
        return None
    periods = [(at_ns, 1, int(succeeded)) for at_ns, succeeded in commands]
    periods += [
        (now_ns - age_ns, sent, served) for node, age_ns, sent, served in await network.requests() if node == HARNESS
    ]
    all_sent, all_served = Counter[int](), Counter[int]()
    for at_ns, sent, served in periods:
        if at_ns >= since_ns:
            all_sent[at_ns // 1_000_000] += sent
            all_served[at_ns // 1_000_000] += served
    times = sorted(all_sent) or [0]
    return {"at_ms": times, "sent": [all_sent[at] for at in times], "served": [all_served[at] for at in times]}
