"""Planted bugs for the Dynamo-style store. Each overrides one method."""

from __future__ import annotations

from typing import Any

from splitbrain.targets.bundled.servers.dynamo import EMPTY, Dynamo, Key
from splitbrain.targets.bundled.servers.siblings import Clock, Siblings, merge


class LastSiblingWins(Dynamo):
    """A server that keeps only one of several concurrent values, like Riak with `allow_mult=false`.

    The value with the greatest write ID wins.
    """

    def _merged(self, ours: Siblings, theirs: Siblings) -> Siblings:
        merged = merge(ours, theirs)
        return Siblings(merged.clock, dict(sorted(merged.values.items())[-1:]))


class ClockNotMerged(Dynamo):
    """A server that merges the values from another replica, but ignores that replica's vector clock.

    Values that were already overwritten then appear to be new.
    """

    def _merged(self, ours: Siblings, theirs: Siblings) -> Siblings:
        return Siblings(ours.clock, merge(ours, theirs).values)


class ContextIgnored(Dynamo):
    """A server that ignores the context of a write, and uses its own vector clock instead.

    The write therefore replaces siblings that the client never read.
    """

    def _overwritten(self, held: Siblings, context: Clock) -> Siblings:
        return super()._overwritten(held, held.clock)


class TombstonesDropped(Dynamo):
    """A server that forgets a key's vector clock once the key has no values.

    A lagging replica can then restore the removed values.
    """

    def _keep(self, key: Key, held: Siblings) -> None:
        super()._keep(key, held if held.values else EMPTY)


class AcknowledgedInMemory(Dynamo):
    """A server that acknowledges a write before it is durable or replicated."""

    async def _accept(self, key: Key, context: Clock, values: list[Any]) -> None:
        self.spawn(super()._accept(key, context, values))
