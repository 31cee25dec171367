"""Planted bugs for the Dynamo-style store. Each overrides one method."""

from __future__ import annotations

from typing import Any

from splitbrain.targets.bundled.servers.dynamo import EMPTY, Dynamo, Key
from splitbrain.targets.bundled.servers.siblings import Clock, Siblings, merge


class LastSiblingWins(Dynamo):
    """A merge that keeps only the concurrent value with the greatest write ID, like Riak with `allow_mult=false`."""

    def _merged(self, ours: Siblings, theirs: Siblings) -> Siblings:
        merged = merge(ours, theirs)
        return Siblings(merged.clock, dict(sorted(merged.values.items())[-1:]))


class ClockNotMerged(Dynamo):
    """A merge that copies the other replica's siblings but not its clock, so overwritten values are treated as new."""

    def _merged(self, ours: Siblings, theirs: Siblings) -> Siblings:
        return Siblings(ours.clock, merge(ours, theirs).values)


class ContextIgnored(Dynamo):
    """A write that uses the server's vector clock instead of the client's context.

    The write therefore replaces siblings that the client never read.
    """

    def _overwritten(self, held: Siblings, context: Clock) -> Siblings:
        return super()._overwritten(held, held.clock)


class TombstonesDropped(Dynamo):
    """A server that deletes the clock of a key without siblings, so a lagging replica resurrects removed values."""

    def _keep(self, key: Key, held: Siblings) -> None:
        super()._keep(key, held if held.values else EMPTY)


class AcknowledgedInMemory(Dynamo):
    """A server that acknowledges a write before it is durable or replicated."""

    async def _accept(self, key: Key, context: Clock, values: list[Any]) -> None:
        self.spawn(super()._accept(key, context, values))
