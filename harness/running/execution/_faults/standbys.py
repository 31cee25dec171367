"""Finds out how far each standby has come, so that a promotion can choose the one with the most writes.

The standbys' own copies decide, because every database names its position in the log differently.
"""

from __future__ import annotations

import asyncio
import json
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass
from functools import partial

from splitbrain.harness.contracts._data_effects import writing_steps
from splitbrain.harness.contracts.client import Client
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.history import History
from splitbrain.harness.judging._impact.writes import writes_of
from splitbrain.harness.judging._pass_rule.attempts import TXN
from splitbrain.harness.running.execution._observing.copies import copies_of, readers_of
from splitbrain.harness.running.execution._observing.reading import client_of, node_of, read_copy, reads_of
from splitbrain.harness.running.planning._resolving.experiment import Experiment


@dataclass(frozen=True, slots=True)
class Standbys:
    """The number of `writes` on each standby that has answered. An `unread` one may have more than any of them."""

    writes: Mapping[str, int]
    unread: Collection[str] = ()


async def examine_standbys(
    experiment: Experiment, cluster: Cluster, history: History, nodes: Collection[str], running: Collection[str]
) -> Standbys:
    """Reads the copies of those `nodes` that have one. A single standby leaves no choice, and is not read."""
    readers, delayed = _readers(experiment, cluster, history)
    standbys = [node for node in nodes if node in readers or node in delayed]
    if len(standbys) < 2:
        return Standbys({})
    asked, reads = [node for node in standbys if node in readers and node in running], dict(reads_of(history))
    copies = await asyncio.gather(*(read_copy(readers[node], reads, experiment.plan.timeout) for node in asked))
    places = dict(_places_of_values(history))
    answered = ((node, copy) for node, copy in zip(asked, copies, strict=True) if not isinstance(copy, str))
    writes = {node: _writes_in(copy, places) for node, copy in answered}
    return Standbys(writes, [node for node in standbys if node not in writes])


def _readers(
    experiment: Experiment, cluster: Cluster, history: History
) -> tuple[Mapping[str, Callable[[], Client]], Collection[str]]:
    """Returns a reader for each node's copy, and the nodes whose copies lag on purpose."""
    if copies := copies_of(experiment, cluster):
        readers = {node_of(server): make for server, make in readers_of(experiment, copies, history).items()}
        return readers, copies.delayed
    serving = experiment.system.serving if experiment.load.has_clients else ()
    return {node: partial(client_of, experiment, cluster, node) for node in serving}, ()


def _writes_in(copy: Mapping[str, str], places: Mapping[tuple[str, str], int]) -> int:
    """A list has one element for each write. A single value stands for all writes of its key up to its own."""
    writes = 0
    for entry, text in copy.items():
        value = json.loads(text)
        writes += len(value) if isinstance(value, list) else places.get((entry, text), 0)
    return writes


def _places_of_values(history: History) -> Iterator[tuple[tuple[str, str], int]]:
    """Yields each entry and value that a client has written, with the number of writes to that entry until then."""
    counts = Counter[str]()
    for write in sorted(writes_of(history), key=lambda write: write.completed_ns or write.invoked_ns):
        op = history[write.row]
        steps = writing_steps(op.value) if op.f == TXN else [(op.f, op.key, op.value[1] if op.f == "cas" else op.value)]
        for _, key, value in steps:
            entry = f"key {key}"
            counts[entry] += 1
            yield (entry, json.dumps(value, sort_keys=True)), counts[entry]
