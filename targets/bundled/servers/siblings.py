"""The immutable state of one key in `dynamo`: concurrent values (siblings) and a vector clock."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

Clock = dict[str, int]
"""A vector clock. For example, `{"a": 3}` covers writes 1, 2 and 3 of the actor `a`."""

Values = dict[str, Any]
"""The concurrent values of a key, indexed by dot (the ID of a write).

A dot is the string `actor:number`, because JSON keys must be strings.
"""


@dataclass(frozen=True, slots=True)
class Siblings:
    """The concurrent values of a key, with a vector clock. The clock covers all known writes, even overwritten ones."""

    clock: Clock
    values: Values

    def in_order(self) -> list[Any]:
        """Returns the key's concurrent values, in the same order on every server."""
        return [self.values[dot] for dot in sorted(self.values)]

    def plus(self, actor: str, value: Any) -> Siblings:
        """Returns a copy with `value` added as a concurrent value.

        The value's ID is the next write number of `actor`.
        """
        number = self.clock.get(actor, 0) + 1
        return Siblings({**self.clock, actor: number}, {**self.values, f"{actor}:{number}": value})


def merge(ours: Siblings, theirs: Siblings) -> Siblings:
    """Merges two states of a key.

    A value is kept if both states have it. A value that only one state has is kept unless the other state's clock
    covers that write, which shows that the value was overwritten. The merge is commutative, associative and idempotent.
    """
    values = {
        dot: value for dot, value in ours.values.items() if dot in theirs.values or not covers(theirs.clock, dot)
    } | {dot: value for dot, value in theirs.values.items() if dot in ours.values or not covers(ours.clock, dot)}
    return Siblings(joined(ours.clock, theirs.clock), values)


def without(held: Siblings, context: Clock) -> Siblings:
    """Returns a copy of `held` without the values that are covered by the vector clock `context`.

    The copy's clock includes `context`, so a covered value that arrives later also counts as overwritten.
    """
    values = {dot: value for dot, value in held.values.items() if not covers(context, dot)}
    return Siblings(joined(held.clock, context), values)


def joined(one: Clock, other: Clock) -> Clock:
    """Returns the componentwise maximum of two clocks."""
    return {actor: max(one.get(actor, 0), other.get(actor, 0)) for actor in sorted({*one, *other})}


def covers(clock: Clock, dot: str) -> bool:
    """Returns whether a vector clock includes a write. `dot` is the write's ID, in the form `actor:number`."""
    actor, _, number = dot.rpartition(":")
    return clock.get(actor, 0) >= int(number)
