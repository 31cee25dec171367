"""The parameters of a fault (its draw) that the harness interprets, and the draw of a family's first fault.

The schedules that the values of `when` select are in `harness.running.execution._faults`.
"""

from __future__ import annotations

import random as _random
from collections.abc import Mapping
from typing import Any

from splitbrain.harness.contracts.nemesis import Nemesis

PRIMARIES = "primaries"
"""A fault parameter value that makes the fault affect the primary nodes.

The injector asks the target for the names of the primaries, and stores the names in the parameters under this key.
"""

FOLLOWERS = "followers"
"""A fault parameter value that makes the fault affect all nodes except the primaries.

The injector asks the target for the names of the primaries, and stores the names in the parameters.
"""

ONE_PRIMARY = "one_primary"
"""A value of `targets` that selects one of several primaries, such as those of shards (see `one_primary`)."""

LED = (PRIMARIES, ONE_PRIMARY, FOLLOWERS)
"""The values whose nodes depend on the current primaries."""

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


def is_led(draw: Mapping[str, Any]) -> bool:
    """Returns whether the nodes of a fault depend on the current primaries."""
    return any(value in LED for value in draw.values())


def opening(nemesis: Nemesis, random: _random.Random) -> Mapping[str, Any]:
    """Returns the parameters of a family's first fault. A fault that targets the primaries is preferred.

    A short run has only one or two faults per family, and a fault on the leader is the most informative.
    """
    draws = [nemesis.draw(random) for _ in range(OPENING_DRAWS)]
    return next((draw for draw in draws if PRIMARIES in draw.values()), draws[0])
