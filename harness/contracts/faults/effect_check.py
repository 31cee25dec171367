"""Detection of faults that had no effect, such as a partition that dropped no packet."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from splitbrain.harness.contracts.faults.description import Effect, FaultDescription
from splitbrain.harness.contracts.faults.evidence import Evidence

_HAPPENED = {"loss": "lost_packets", "duplicate": "duplicated_packets", "reorder": "reordered_packets"}

_SHORTAGE = frozenset({"throttled_ms", "limit_hits", "oom_kills"})


def why_no_effect(description: FaultDescription, resolved: Mapping[str, Any], healed: Mapping[str, Evidence]) -> str:
    """Returns a message if the counters of a healed fault show that the fault had no effect.

    `healed` is the evidence that was collected when the fault was healed. Returns an empty string if the fault had an
    effect or the evidence has no counters.
    """
    if description.counter:
        idle = _counted(healed, description.counter.__eq__) == 0
        return f"no effect: the counter {description.counter} stayed at 0 while the fault was active" if idle else ""
    if description.has(Effect.CUTS) and _dropped(healed) == 0:
        return "no effect: nothing was dropped while the fault was active"
    if description.has(Effect.DEGRADES) and _shaped(healed, resolved.get("shape") or {}) == 0:
        return "no effect: no packet was affected while the fault was active"
    if description.has(Effect.IMPAIRS) and _counted(healed, _SHORTAGE.__contains__) == 0:
        return "no effect: the limit was never reached while the fault was active"
    if _counted(healed, "affected_accesses".__eq__) == 0:
        return "no effect: no access to the disk was affected while the fault was active"
    if _counted(healed, "injected_syncs".__eq__) == 0:
        return "no effect: nothing was synced to disk while the fault was active"
    return ""


def _dropped(healed: Mapping[str, Evidence]) -> float | None:
    """Returns how many packets a partition dropped or rejected, or None if the packets were not counted."""
    return _counted(healed, lambda name: name.startswith(("dropped", "rejected")))


def _counted(healed: Mapping[str, Evidence], counts: Callable[[str], bool]) -> float | None:
    values = [
        value
        for one in healed.values()
        for name, value in one.measured.items()
        if counts(name) and isinstance(value, int | float)
    ]
    return sum(values) if values else None


def _shaped(healed: Mapping[str, Evidence], shape: Mapping[str, Any]) -> float | None:
    """Returns how many packets were lost, duplicated or reordered by a packet fault.

    Only the effects that are enabled in `shape` are counted. If the evidence has no counter for those effects, returns
    the sum of all packet counters.
    """
    own = {_HAPPENED[name] for name in shape if name in _HAPPENED}
    happened = _counted(healed, own.__contains__)
    return happened if happened is not None else _counted(healed, lambda name: name.endswith("_packets"))
