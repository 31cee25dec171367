"""Features of a run: integers that summarize its behaviour. Runs that behave alike get the same features.

Anything that depends on wall time is excluded, so the features of a simulated run are deterministic.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import pairwise
from math import isfinite
from pathlib import Path
from typing import Any
from zlib import crc32

from splitbrain._compat.campaign.guided.message_counts import MessageCounts
from splitbrain.harness.batch.campaign._recording.observations import (
    FAULTS_MAX,
    MOMENTS_MAX,
    TIME_MS_MAX,
    FaultAt,
    Observations,
)
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.faults import Status, family_of, phases
from splitbrain.harness.contracts.faults.description import STOPPING, installed_description
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.observations import assertions
from splitbrain.harness.contracts.operation import Type
from splitbrain.harness.judging.messages import Tapped
from splitbrain.harness.running._launch.run import Outcome
from splitbrain.harness.running.planning._resolving.experiment import Experiment

MS_NS = 1_000_000

SILENCE_NS = 100 * MS_NS
"""The shortest gap between successful responses that counts as an outage."""

EACH_MAX = 24
"""Maximum number of features of each kind. Without a limit, features from a verbose log would outweigh the rest."""

LOG_BYTES_MAX = 1 << 18
"""The number of bytes read from the end of each log file."""

_VARYING = re.compile(r"0x[0-9a-f]+|\b[0-9a-f]{8,}\b|\d+")

_REAL_TIME = re.compile(r"seconds|_s$|_ms$|bytes")
"""Matches the names of checker statistics that measure the cost of checking."""


class Features:
    """An observer (`harness.batch._judged_runs.judged_run.Observer`) that extracts the features of one run."""

    def __init__(self, experiment: Experiment) -> None:
        self._message_counts = MessageCounts(experiment.plan.node_names)
        self.experiment = experiment
        if issubclass(experiment.cluster_class, Tapped):
            self.experiment = replace(experiment, cluster=self._tapped)
        self._make = experiment.cluster

    def _tapped(self, run_id: str) -> Cluster:
        cluster = self._make(run_id)
        assert isinstance(cluster, Tapped), "the cluster's class supports taps"
        cluster.tap(self._message_counts)
        return cluster

    def seen(self, outcome: Outcome) -> Observations | None:
        """Returns the features of the run, the times of its state changes, and its faults.

        Returns None if the history is empty.
        """
        if outcome.history is None or not len(outcome.history):
            return None
        load = phases(outcome.history).get("load")
        began_ns = load.time if load else 0
        faults = _faults(outcome.faults, began_ns)
        kinds = (
            _answers(outcome),
            _claims(outcome),
            _messages(self._message_counts),
            _overlaps(faults),
            _logs(outcome.folder.logs),
            (f"{one.kind} {one.message}" for one in assertions(outcome.history) if one.hit),
        )
        features = tuple(number for kind in kinds for number in _numbers(kind))
        epoch = outcome.folder.epoch()
        rare_ns = [at_ns - epoch.cluster_ns for at_ns in self._message_counts.rare(MOMENTS_MAX // 4)] if epoch else []
        moments = _moments([*rare_ns, *_recoveries(outcome.history)], faults, began_ns)
        return Observations(features, moments, faults)


def _numbers(features: Iterable[str]) -> list[int]:
    """Hashes feature names to integers, and returns the `EACH_MAX` lowest hashes.

    Choosing the lowest hashes makes similar runs keep the same features.
    """
    return sorted({crc32(name.encode()) >> 8 for name in features})[:EACH_MAX]


def _size(number: float) -> int:
    """Returns the order of magnitude of a number in base 2."""
    return int(number).bit_length()


def _answers(outcome: Outcome) -> Iterator[str]:
    """Yields features for each kind of error, for the maximum latencies, and for crashes."""
    for error in outcome.stats.get("errors", ()):
        yield f"error {error['f']} {error['type']} {_VARYING.sub('#', error['error'])} {_size(error['count'])}"
    for f, one in outcome.stats.get("by_f", {}).items():
        latency = one["latency_ms"]
        if latency["max"] is not None:
            yield f"latency {f} {_size(latency['max'])} {_size(latency['max'] / max(latency['p50'] or 0, 0.001))}"
        yield f"unknown {f} {_size(one['info'] + one['open'])}"
    yield f"crashes {len(outcome.stats.get('crashes', ()))}"


def _claims(outcome: Outcome) -> Iterator[str]:
    """Yields the run's features that describe its verdicts and checker statistics.

    The statistics show how close a claim came to being violated.
    """
    for claim in outcome.claims:
        yield f"claim {claim.id} {claim.verdict}"
        for name, value in claim.stats.items():
            if isinstance(value, int | float) and isfinite(value) and not _REAL_TIME.search(name):
                yield f"claim {claim.id} {name} {_size(abs(value) * (100 if isinstance(value, float) else 1))}"


def _messages(counts: MessageCounts) -> Iterator[str]:
    for kind, count in counts.kinds.items():
        yield f"message {kind} {_size(count)}"
    for before, kind in counts.pairs:
        yield f"message {kind} after {before}"


def _overlaps(faults: Sequence[FaultAt]) -> Iterator[str]:
    """Yields the run's fault features: which fault families overlapped, and how often nodes were stopped."""
    for number, (id, at_ms, lasts_ms) in enumerate(faults):
        family = family_of(id)
        for other, other_ms, _ in faults[number + 1 :]:
            if other_ms < at_ms + lasts_ms and family_of(other) != family:
                yield f"fault {family_of(other)} during {family}"
    yield f"stops {_size(sum(installed_description(family_of(id)).has(*STOPPING) for id, _, _ in faults))}"


def _logs(folder: Path) -> Iterator[str]:
    """Returns a feature for each distinct log line and its frequency. Numbers and identifiers are ignored."""
    lines: Counter[str] = Counter()
    for file in sorted(folder.rglob("*")):
        if file.is_file():
            with file.open("rb") as log:
                log.seek(max(file.stat().st_size - LOG_BYTES_MAX, 0))
                text = log.read().decode("utf-8", "replace")
            lines.update(_VARYING.sub("#", line) for line in text.splitlines())
    return (f"log {_size(count)} {line}" for line, count in lines.items())


def _faults(spans: Sequence[Mapping[str, Any]], began_ns: int) -> tuple[FaultAt, ...]:
    """Returns the faults that were not skipped, in order of injection."""
    injected = [
        (
            str(span["id"]),
            min(max(span["injected_at_ns"] - began_ns, 0) // MS_NS, TIME_MS_MAX - 1),
            min(max(span["end_ns"] - span["start_ns"], 0) // MS_NS, TIME_MS_MAX - 1),
        )
        for span in spans
        if span["status"] != Status.SKIPPED.value
    ]
    return tuple(sorted(injected, key=lambda fault: fault[1])[:FAULTS_MAX])


def _moments(changes_ns: Sequence[int], faults: Sequence[FaultAt], began_ns: int) -> tuple[int, ...]:
    """Returns the times of the system's state changes and of the ends of faults, in ms since the load started.

    At most `MOMENTS_MAX` times are returned.
    """
    found = [(at_ns - began_ns) // MS_NS for at_ns in changes_ns]
    found += [at_ms + lasts_ms for _, at_ms, lasts_ms in faults]
    usable = dict.fromkeys(ms for ms in found if 0 <= ms < TIME_MS_MAX)
    return tuple(sorted(list(usable)[:MOMENTS_MAX]))


def _recoveries(history: History) -> list[int]:
    """Returns the times at which successful responses resumed after an outage."""
    times, kinds, processes = history.column("time"), history.types(), history.column("process")
    ok = [times[row] for row, kind in enumerate(kinds) if kind == Type.OK and processes[row] >= 0]
    return [after for before, after in pairwise(ok) if after - before >= SILENCE_NS]
