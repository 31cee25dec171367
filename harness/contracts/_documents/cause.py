"""The cause of a violation, and the replays that support it."""

from __future__ import annotations

from typing import Literal, NotRequired, TypeAlias, TypedDict

Standing: TypeAlias = Literal["confirmed", "suspected", "no-fault", "unknown"]


class Trial(TypedDict):
    """A replay with some of the run's faults."""

    faults: list[str]
    """The IDs of the faults that it kept."""
    failed: bool
    """Whether the violation recurred."""
    doubt: NotRequired[str]
    """Why the replay counts neither as a failure nor as a pass, such as `ended in an outage`."""


class FailingShare(TypedDict):
    """How many of some runs showed the failure."""

    failed: int
    runs: int


class Delay(TypedDict):
    """The time that a system took to settle in a replay which waited longer, and then passed."""

    allowed_s: float
    """The time after the last heal for which the failing run has waited."""
    needed_s: float
    """The time after the last heal at which the replay ended."""
    may_hide_failure: NotRequired[bool]
    """Present if only the smallest run passed with that wait, and the recorded run did not."""


class Cause(TypedDict):
    """The faults that a violation is blamed on, and the replays that have tested them."""

    standing: Standing
    """`confirmed` by replays, `no-fault` if the violation needs none, or `unknown`. Only release 0.8.0 `suspected`."""
    faults: list[str]
    """The IDs of the blamed faults. Empty unless the cause is confirmed."""
    trials: list[Trial]
    injected: NotRequired[int]
    """The number of faults that the plan of the recorded run has injected."""
    fewest: NotRequired[list[str]]
    """The IDs of the fewest of them with which a run has failed."""
    rate: NotRequired[FailingShare]
    """The variations of the plan that fails most reliably with those types of fault."""
    without: NotRequired[dict[str, FailingShare]]
    """The variations of that plan without each type of fault."""
    conditions: NotRequired[dict[str, str]]
    """The unusual conditions of the run, such as a slow disk: a description of each by its name."""
    under_only: NotRequired[dict[str, FailingShare]]
    """The variations of the reliable plan under `none` of these conditions, and under only one."""
    kill_suffices: NotRequired[bool]
    """Present if a replay has also failed with kills in place of the power losses."""
    delay: NotRequired[Delay]
    """Present if the system was only late."""
