"""Decides when each fault of a nemesis starts and ends.

A schedule alternates between pauses and faults of about equal length until the load ends. Each fault has its own random
stream (such as `faults/partition/3`). The stream determines the pause before the fault, the fault's duration, and the
fault's parameters (called the "draw"). For a given seed, the third partition is therefore always the same, whatever
happened earlier in the run. Separate streams make runs comparable. They also let `harness.batch.shrink` omit one fault
without changing the other faults. If a plan lists the faults to inject, the other faults keep their time slots but are
not injected.
"""

from __future__ import annotations

import random as _random
from collections.abc import Collection, Mapping
from typing import Any

from splitbrain.harness.contracts.generators import nemesis as on_nemesis
from splitbrain.harness.contracts.generators.context import Context
from splitbrain.harness.contracts.generators.protocol import PENDING, Answer, Generator, Pending, node
from splitbrain.harness.contracts.nemesis import Nemesis
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.contracts.randomness import Streams

PRIMARIES = "primaries"
"""A fault parameter value that makes the fault affect the primary nodes.

The injector asks the target for the names of the primaries, and stores the names in the parameters under this key.
"""

FOLLOWERS = "followers"
"""A fault parameter value that makes the fault affect all nodes except the primaries.

The injector asks the target for the names of the primaries, and stores the names in the parameters.
"""

ELECTION = "election"
"""A fault parameter value that delays the fault until a new leader is elected."""

HANDOVER = "handover"
"""A fault parameter value that selects a series of three faults, each targeting a new leader (see `handover`).

A fault with the parameter `reign_s` waits until a new leader has led for that many seconds, and then targets that
leader.
"""

FAILOVER = "failover"
"""A fault parameter value that makes each fault target the current leader until the next one (see `failover`)."""

ROTATION = "rotation"
"""A fault parameter value that keeps a different majority of the nodes running in each round (see `rotation`)."""

OPENING_DRAWS = 64
"""The number of random candidates that are generated to choose the first fault of a nemesis.

Even if the family has a dozen kinds of fault, each kind is almost certain to be a candidate.
"""

_PAUSE, _STARTING, _HOLD, _STOPPING = "pause", "starting", "hold", "stopping"


def schedule(nemesis: Nemesis, streams: Streams, only: Collection[str] = (), *, first: int = 1) -> Generator:
    """Returns an endless generator of `start-<family>` and `stop-<family>` operations on the nemesis's thread.

    If `only` is not empty, only those faults are injected. Pauses and faults last between 0.5 and 1.5 times the
    nemesis's interval. The first pause is shorter, so that short runs also get a fault. Faults are numbered from
    `first`.
    """
    return on_nemesis(nemesis.family, Schedule(nemesis, streams, frozenset(only), first, _PAUSE, -1))


def first_start_s(nemesis: Nemesis, streams: Streams) -> float:
    """Returns the number of seconds from the start of the load to the first fault of a nemesis."""
    pause_ns, _, _ = Schedule(nemesis, streams, frozenset(), 1, _PAUSE, -1)._fault()
    return pause_ns / 1e9


@node
class Schedule(Generator):
    """The generator that `schedule` returns.

    `number` is the number of the current fault. `stage` is the stage of that fault. `due` is the time at which the
    stage ends, or -1 if that time is not known yet.
    """

    nemesis: Nemesis
    streams: Streams
    only: frozenset[str]
    number: int
    stage: str
    due: int

    def op(self, ctx: Context) -> Answer:
        if self.stage in (_STARTING, _STOPPING):
            return PENDING, self
        if self.due < 0:
            return self._waiting(ctx.time).op(ctx)
        if ctx.time < self.due:
            return Pending(self.due), self
        family = self.nemesis.family
        if self.stage == _PAUSE and self.only and self._id() not in self.only:
            return self._without().op(ctx)
        value: dict[str, Any] = {"fault": self._id()}
        if self.stage == _HOLD:
            return Operation(f"stop-{family}", value=value), self._at(_STOPPING, -1)
        _, _, draw = self._fault()
        return Operation(f"start-{family}", value=value | {"draw": draw}), self._at(_STARTING, -1)

    def update(self, ctx: Context, event: Operation) -> Generator:
        if event.type is Type.INVOKE or event.process is None or event.process >= 0:
            return self
        if self.stage == _STARTING and event.f == f"start-{self.nemesis.family}":
            _, hold_ns, _ = self._fault()
            return self._at(_HOLD, ctx.time + hold_ns)
        if self.stage == _STOPPING and event.f == f"stop-{self.nemesis.family}":
            return self._next()
        return self

    def _id(self) -> str:
        return f"{self.nemesis.family}-{self.number}"

    def _at(self, stage: str, due: int) -> Schedule:
        return Schedule(self.nemesis, self.streams, self.only, self.number, stage, due)

    def _next(self) -> Schedule:
        return Schedule(self.nemesis, self.streams, self.only, self.number + 1, _PAUSE, -1)

    def _waiting(self, now: int) -> Schedule:
        """Returns the schedule in its waiting state, for a pause that starts at `now`."""
        pause_ns, _, _ = self._fault()
        return self._at(_PAUSE, now + pause_ns)

    def _without(self) -> Schedule:
        """Skips the current fault, and returns the schedule that waits for the next fault."""
        _, hold_ns, _ = self._fault()
        return self._next()._waiting(self.due + hold_ns)

    def _fault(self) -> tuple[int, int, Mapping[str, Any]]:
        """Returns a tuple for the current fault: (preceding pause, duration, parameters).

        The times are in nanoseconds. The result is deterministic.
        """
        random = self.streams.stream(f"faults/{self.nemesis.family}/{self.number}")
        interval_ns = max(round(self.nemesis.interval_s * 1e9), 10)
        pause_ns = interval_ns // 2 + random.randrange(interval_ns)
        hold_ns = interval_ns // 2 + random.randrange(interval_ns)
        if self.number == 1:
            return pause_ns * 2 // 5, hold_ns, opening(self.nemesis, random)
        return pause_ns, hold_ns, self.nemesis.draw(random)


def draw_of(nemesis: Nemesis, streams: Streams, number: int) -> Mapping[str, Any]:
    """Returns the random parameters of fault `number`. The parameters do not depend on when the fault starts."""
    _, _, draw = Schedule(nemesis, streams, frozenset(), number, _PAUSE, -1)._fault()
    return draw


def opening(nemesis: Nemesis, random: _random.Random) -> Mapping[str, Any]:
    """Returns the parameters of a family's first fault. A fault that targets the primaries is preferred.

    A short run has only one or two faults per family, and a fault on the leader is the most informative.
    """
    draws = [nemesis.draw(random) for _ in range(OPENING_DRAWS)]
    return next((draw for draw in draws if PRIMARIES in draw.values()), draws[0])
