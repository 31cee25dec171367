"""Decides which faults can explain that a node does not answer, or lags behind."""

from __future__ import annotations

from splitbrain.harness.contracts.faults import Effect, FaultSpan

_MILD = frozenset({Effect.SKEWS, Effect.OPERATES})


def is_mild(fault: FaultSpan) -> bool:
    """Returns whether a fault leaves all nodes, links and resources in place, as a wrong clock does.

    Such a fault is usually harmless, so a claim must not pass only because it excuses something.
    """
    return _MILD.issuperset(fault.description.effects)
