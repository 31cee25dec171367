"""What a run was meant to do, as far as its history does not show that."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass

REMAINING = "remaining"
"""The field of a fault's `resolved` that lists the nodes which a rolling series has yet to reach."""

LEADER, UNKNOWN, RANDOM, INFERRED = "leader", "unknown", "random", "inferred"
"""The field of `resolved`, and its values, for a fault that needed a leader which the target had not reported.

`RANDOM` replaces `UNKNOWN` where a pass may rest on the node that stood in: in a script, or among other targets.
"""


@dataclass(frozen=True, slots=True)
class Planned:
    """The facts of a plan that the rule for a pass needs. The defaults suit a history without a plan."""

    roles: Collection[Sequence[str]] = ()
    """The nodes of each role."""

    listed: Collection[str] = ()
    """The families whose faults the plan lists one by one. A rolling series then ends where the list does."""

    marks_end: bool = False
    """Whether the history is that of a whole run, whose last phase is `end`."""

    awaits_every_node: bool = True
    """Whether the run waits for a node that lacks a write which another has. Some stored runs did not."""

    recorded_outage: str = ""
    """The outage of a run that an earlier release has recorded, in that release's words."""

    scripted: Collection[str] = ()
    """The IDs of the faults that the plan's script is to inject."""

    awaiting_failovers: Collection[str] = ()
    """Those of them that have `until: failover`."""

    served_min: float = 0.0
    """The share of operations that must succeed (see `few_successes`)."""

    may_overload: bool = False
    """Whether requests arrive at a fixed rate, or nodes have a capacity, so that requests may be shed or time out."""

    sweeping: Collection[str] = ()
    """The families that sweep all crash points. Their hits in the first start do not suffice for a pass."""
