"""Keeps a partition from being reported as ineffective when the nodes sent no messages for it to drop."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from splitbrain.harness.contracts.faults import Evidence

COUNTS = ("dropped", "rejected")


def heard(evidence: Mapping[str, Evidence], messages: int) -> Mapping[str, Evidence]:
    """Returns the evidence of a healed fault, without the counters of dropped packets if `messages` is 0.

    `messages` is the number of messages that the nodes have sent each other. If the nodes sent none, a counter of zero
    would wrongly mark the fault as ineffective.
    """
    if messages:
        return evidence
    return {node: replace(one, measured=_without_counts(one.measured)) for node, one in evidence.items()}


def _without_counts(measured: Mapping[str, object]) -> Mapping[str, object]:
    return {name: value for name, value in measured.items() if not name.startswith(COUNTS)}
