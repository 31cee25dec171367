"""The effects of a history's operations (see `harness.contracts._data_effects`).

A marker `effect` with the value `{"f": "fetch", "effect": "read"}` gives the effect of the later invocations of `f`, up
to the next marker for that name. Before the first one, a name has its usual effect. A run records a marker just before
the invocation that needs it, so every beginning of a history is complete, and most histories have no marker.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from splitbrain.harness.contracts._data_effects import UNKNOWN, WITH_STEPS, DataEffect, usual_effect
from splitbrain.harness.contracts.observations import markers

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

EFFECT = "effect"


def recorded_effects(history: History, events: Sequence[int], names: Sequence[str]) -> Iterator[DataEffect]:
    """Yields the effect of each invocation. `events` are their indices in the order of the history."""
    indices, changes = history.column("index"), markers(history, EFFECT)
    change = next(changes, None)
    current = {f: usual_effect(f) for f in set(names).difference(WITH_STEPS)}
    for event, f in zip(events, names, strict=True):
        while change is not None and change.index < event:
            current[str(change.value.get("f"))] = _named_effect(change.value.get(EFFECT))
            change = next(changes, None)
        yield current.get(f) or usual_effect(f, history[bisect_left(indices, event)].value)


def declared_effects(history: History) -> dict[str, set[DataEffect]]:
    """Returns the effects that the markers give to each name."""
    declared: dict[str, set[DataEffect]] = {}
    for marker in markers(history, EFFECT):
        declared.setdefault(str(marker.value.get("f")), set()).add(_named_effect(marker.value.get(EFFECT)))
    return declared


def _named_effect(name: object) -> DataEffect:
    """Reads an effect from a marker, which another tool may have written."""
    return next((effect for effect in DataEffect if effect == name), UNKNOWN)
