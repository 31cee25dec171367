"""Keeps a partition from being reported as ineffective when the nodes sent no messages that it could have blocked."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from splitbrain.harness.contracts.faults import Evidence

COUNTS = ("dropped", "rejected")


def heard(evidence: Mapping[str, Evidence], messages: int) -> Mapping[str, Evidence]:
    """Returns a healed fault's evidence. Omits the counters of dropped packets if the nodes sent no messages.

    `messages` is the number of messages that the nodes have sent each other. If the nodes sent none, a counter of zero
    would wrongly mark the fault as ineffective.
    """
    if messages:
        return evidence
    return {node: replace(one, measured=_without_counts(one.measured)) for node, one in evidence.items()}


def _without_counts(measured: Mapping[str, object]) -> Mapping[str, object]:
    return {name: value for name, value in measured.items() if not name.startswith(COUNTS)}
