"""Builds the marker `requests` for a scenario, as evidence that the system served it under the plan's faults."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

from splitbrain.harness.clusters.supervised.nodes import HARNESS
from splitbrain.harness.running.execution._loads.commands import requests

_COLUMNS = ("sent", "served", "unconnected")


async def observed(network: object, commands: Iterable[tuple[int, bool]], now_ns: int) -> dict[str, list[int]] | None:
    """Returns the value of the marker, or None if the test's requests cannot be observed.

    `commands` has the time of each command that the test ran on a node, and whether it succeeded. It is a request too.
    """
    if (of_test := await requests.observed(network, [HARNESS], now_ns)) is None:
        return None
    columns = {name: Counter(dict(zip(of_test["at_ms"], of_test[name], strict=True))) for name in _COLUMNS}
    for at_ns, succeeded in commands:
        columns["sent"][at_ns // 1_000_000] += 1
        columns["served"][at_ns // 1_000_000] += succeeded
    times = sorted(columns["sent"])
    return {"at_ms": times, **{name: [counts[at_ms] for at_ms in times] for name, counts in columns.items()}}
