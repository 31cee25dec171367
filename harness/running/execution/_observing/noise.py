# mypy: disallow-any-explicit
"""Starts the noise of a run with its load, and records at the end how much there was."""

from __future__ import annotations

from collections.abc import Iterable

from splitbrain.harness.contracts._abilities.noise import NOISE, AddsNoise, Place, is_noisy
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.running.execution.journal import Journal
from splitbrain.harness.running.planning._resolving.experiment import Experiment

_SEED_BITS = 53
"""JSON keeps integers of this size exact."""

_QUOTED_BYTES = 24
"""The bytes that are kept on each side of a place. They fit into one sentence."""

_PIECE_CHARS = 4
"""An earlier split may have left only the end of a secret, so even this much of one is not quoted."""


class Noise:
    """The noise of one run. The first start has none, so that a race among start scripts cannot spoil the run."""

    def __init__(self, experiment: Experiment, cluster: Cluster, journal: Journal) -> None:
        is_wanted = is_noisy(experiment.plan.cluster.options)
        self._cluster = cluster if is_wanted and isinstance(cluster, AddsNoise) else None
        self._streams = experiment.load_streams
        self._secrets = experiment.confidential.masks.texts
        self._journal = journal

    def follow(self, op: Operation) -> None:
        """Handles an operation of the harness's own thread, such as the start of a phase."""
        if self._cluster is None:
            return
        if op.value == "load":
            self._cluster.begin_noise(self._streams.stream(NOISE).getrandbits(_SEED_BITS))
        elif op.value == "end":
            noise = self._cluster.noise()
            for series in noise.values():
                series["last"] = series["last"] and quotable(series["last"], self._secrets)
            self._journal.mark(NOISE, noise)


def quotable(place: Place, secrets: Iterable[str]) -> Place:
    """Keeps a few bytes around a place, unless they are near a secret. A part of one could not be masked."""
    before, after = place.get("delivered", ""), place["data"] or ""
    has_secret = any(piece in before + after for secret in secrets for piece in _pieces(secret))
    shortened = place.copy()
    shortened["data"] = None if has_secret else after[:_QUOTED_BYTES] + "…" * (len(after) > _QUOTED_BYTES)
    if before:
        shortened["delivered"] = "…" if has_secret else "…" * (len(before) > _QUOTED_BYTES) + before[-_QUOTED_BYTES:]
    return shortened


def _pieces(secret: str) -> list[str]:
    """Returns the pieces of a secret, with its bytes decoded like those of a place."""
    text = secret.encode(errors="ignore").decode("latin-1")
    return [text[start : start + _PIECE_CHARS] for start in range(max(len(text) - _PIECE_CHARS, 0) + 1)]
