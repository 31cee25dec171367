"""The functions with which earlier releases scheduled faults and judged their effect."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from splitbrain.harness.contracts.faults import Evidence
from splitbrain.harness.contracts.faults.description import implied
from splitbrain.harness.contracts.faults.effect_check import why_no_effect
from splitbrain.harness.contracts.generators.context import Context
from splitbrain.harness.contracts.generators.protocol import Answer, Generator, node
from splitbrain.harness.contracts.nemesis import Nemesis
from splitbrain.harness.contracts.randomness import Streams
from splitbrain.harness.running.execution._faults.schedule import FAILOVER, HANDOVER, ROTATION, schedule, when_of


def why_never_bit(family: str, resolved: Mapping[str, Any], healed: Mapping[str, Evidence]) -> str:
    return why_no_effect(implied(family), resolved, healed)


def fails_over(nemesis: Nemesis, streams: Streams) -> bool:
    return bool(when_of(nemesis, streams) == FAILOVER)


def hands_over(nemesis: Nemesis, streams: Streams) -> bool:
    return bool(when_of(nemesis, streams) == HANDOVER)


def rotates(nemesis: Nemesis, streams: Streams) -> bool:
    return bool(when_of(nemesis, streams) == ROTATION)


@node
class Schedule(Generator):
    """The ordinary schedule of a nemesis, beginning with the pause before fault `number`."""

    nemesis: Nemesis
    streams: Streams
    only: frozenset[str]
    number: int
    stage: str
    due: int

    def op(self, ctx: Context) -> Answer:
        return schedule(self.nemesis, self.streams, self.only, first=self.number).op(ctx)
