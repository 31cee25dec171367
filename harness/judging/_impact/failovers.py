"""The changes of the primary that a run saw, and its waits for them.

Both are markers in the history (see `harness.contracts.observations`), with these values:

    primary        {"primaries": ["n1"]} for the target's first report, and then {"former": "n1", "successor": "n2"};
                   {"rivals": ["n1", "n2"]} if both were still reported after the time to recover
    failover-wait  {"of": "partition-1", "since_ns": 3002000000, "ending": "failover"}: the end of a fault's wait; it
                   also has `promoted_on` or `problem` if the target has a command that promotes a standby
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum
from typing import TYPE_CHECKING

from splitbrain.harness.contracts.observations import markers

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

PRIMARY, WAIT = "primary", "failover-wait"

NO_LEADER = "no-leader"


@dataclass(frozen=True, slots=True)
class Failover:
    """Another node took over. `time_ns` is when the run saw that, which is late unless a fault waited for it."""

    time_ns: int
    former: str
    successor: str


class Ending(Enum):
    """Why a wait ended. `RESUMED` and `SERVED` rest on the clients alone, because the target reports no primary."""

    FAILOVER = "failover"
    RESUMED = "resumed"
    """A node whose writes had failed served one."""
    SERVED = "served"
    """The nodes that the fault spared served writes, and none was seen to have stopped."""
    TIME_UP = "time-up"


@dataclass(frozen=True, slots=True)
class Wait:
    """The time for which a fault with `until: failover` waited. `problem` says why a promotion failed."""

    fault: str
    seconds: float
    ending: Ending
    problem: str = ""
    is_promoted: bool = False

    @property
    def is_in_vain(self) -> bool:
        """Whether no failover came. After a failed promotion, served writes are no sign of one."""
        return self.ending is Ending.TIME_UP or (bool(self.problem) and self.ending is not Ending.FAILOVER)


def failovers(history: History) -> list[Failover] | None:
    """Returns the failovers in order, or None if the run does not know its primary.

    The target is asked only now and then, so a primary that came and went between two reports is missing.
    """
    reports = list(markers(history, PRIMARY))
    changes = (op for op in reports if {"former", "successor"} <= op.value.keys())
    return (
        [Failover(op.time, str(op.value["former"]), str(op.value["successor"])) for op in changes] if reports else None
    )


def unknown_leader(history: History) -> str:
    """Returns the answer that named no node, if the run never learned its leader."""
    return next((str(op.value.get("answer", "")) for op in markers(history, NO_LEADER)), "")


def waits(history: History) -> list[Wait]:
    """Returns the waits that came to an end."""
    return [
        Wait(
            op.value["of"],
            (op.time - op.value["since_ns"]) / 1e9,
            Ending(op.value["ending"]),
            op.value.get("problem", ""),
            "promoted_on" in op.value,
        )
        for op in markers(history, WAIT)
    ]
