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
from collections.abc import Collection, Mapping, Sequence
from typing import Any

from splitbrain.harness.contracts.generators.protocol import Generator
from splitbrain.harness.contracts.nemesis import Nemesis
from splitbrain.harness.contracts.randomness import Streams
from splitbrain.harness.running.execution.faults.series import Step, series

PRIMARIES = "primaries"
"""A fault parameter value that makes the fault affect the primary nodes.

The injector asks the target for the names of the primaries, and stores the names in the parameters under this key.
"""

FOLLOWERS = "followers"
"""A fault parameter value that makes the fault affect all nodes except the primaries.

The injector asks the target for the names of the primaries, and stores the names in the parameters.
"""

ELECTION = "election"
"""The value of a fault's parameter `when` that delays the fault until a new leader is elected."""

HANDOVER = "handover"
"""The value of `when` that selects a series of three faults, each targeting a new leader (see `handover`).

A fault with the parameter `reign_s` waits until a new leader has led for that many seconds, and then targets that
leader.
"""

FAILOVER = "failover"
"""The value of `when` that makes each fault target the current leader until the next one (see `failover`)."""

ROTATION = "rotation"
"""The value of `when` that keeps a different majority of the nodes running in each round (see `rotation`)."""

ROLLING = "rolling"
"""The value of `when` that visits every node in turn (see `rolling`)."""

IN_ORDER = "in-order"
"""The value of `when` for short faults whose order matters (see `rolling`). Each gets the parameter `number`."""

COMMAND = "command"
"""The value of `when` that delays a fault until an operator command is running (see `interrupting`)."""

OPERATED = "operated"
"""A value of `targets` that selects the node on which that command runs. The node is stored under this key."""

OPENING_DRAWS = 64
"""The number of random candidates that are generated to choose the first fault of a nemesis.

Even if the family has a dozen kinds of fault, each kind is almost certain to be a candidate.
"""


def schedule(nemesis: Nemesis, streams: Streams, only: Collection[str] = (), *, first: int = 1) -> Generator:
    """Returns an endless generator of `start-<family>` and `stop-<family>` operations on the nemesis's thread.

    If `only` is not empty, only those faults are injected. Pauses and faults last between 0.5 and 1.5 times the
    nemesis's interval. The first pause is shorter, so that short runs also get a fault. Faults are numbered from
    `first`.
    """

    def is_skipped(number: int) -> bool:
        return bool(only) and number >= first and f"{nemesis.family}-{number}" not in only

    def steps_of(count: int) -> Sequence[Step]:
        number = first + count
        pause_s, hold_s, draw = _fault(nemesis, streams, number)
        start = Step(pause_s, number, draw)
        if is_skipped(number - 1):
            start = Step(_fault(nemesis, streams, number - 1)[1] + pause_s, number, draw, since="due")
        return [start] if is_skipped(number) else [start, Step(hold_s, number)]

    return series(nemesis.family, steps_of, only, nemesis)


def first_start_s(nemesis: Nemesis, streams: Streams) -> float:
    """Returns the number of seconds from the start of the load to the first fault of a nemesis."""
    return _fault(nemesis, streams, 1)[0]


def draw_of(nemesis: Nemesis, streams: Streams, number: int) -> Mapping[str, Any]:
    """Returns the random parameters of fault `number`. The parameters do not depend on when the fault starts."""
    return _fault(nemesis, streams, number)[2]


def when_of(nemesis: Nemesis, streams: Streams) -> Any:
    """Returns the parameter `when` of a nemesis's faults, or None."""
    return draw_of(nemesis, streams, 2).get("when")


def _fault(nemesis: Nemesis, streams: Streams, number: int) -> tuple[float, float, Mapping[str, Any]]:
    """Returns the pause before fault `number` and its duration, both in seconds, and its parameters."""
    random = streams.stream(f"faults/{nemesis.family}/{number}")
    interval_ns = max(round(nemesis.interval_s * 1e9), 10)
    pause_ns = interval_ns // 2 + random.randrange(interval_ns)
    hold_ns = interval_ns // 2 + random.randrange(interval_ns)
    if draw_numbered := getattr(nemesis, "draw_numbered", None):  # see `harness.running.planning.turns`
        draw = draw_numbered(random, number)
    else:
        draw = opening(nemesis, random) if number == 1 else nemesis.draw(random)
    pause_ns = pause_ns * 2 // 5 if number == 1 else pause_ns
    return pause_ns / 1e9, hold_ns / 1e9, {**draw, "number": number} if draw.get("when") == IN_ORDER else draw


def opening(nemesis: Nemesis, random: _random.Random) -> Mapping[str, Any]:
    """Returns the parameters of a family's first fault. A fault that targets the primaries is preferred.

    A short run has only one or two faults per family, and a fault on the leader is the most informative.
    """
    draws = [nemesis.draw(random) for _ in range(OPENING_DRAWS)]
    return next((draw for draw in draws if PRIMARIES in draw.values()), draws[0])
