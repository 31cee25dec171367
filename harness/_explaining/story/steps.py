"""A story and its steps, and the facts from which they are chosen."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from enum import IntEnum
from typing import NamedTuple

from splitbrain.harness.contracts.faults import FaultSpan


@dataclass(frozen=True, slots=True)
class Step:
    """Something that happened. The `sentence` names its nodes itself; `node` and `peer` are for diagrams.

    `fault` is the ID of the fault that the step tells of.
    """

    time_ns: int
    sentence: str
    node: str = ""
    peer: str = ""
    is_trouble: bool = False
    fault: str = ""


@dataclass(frozen=True, slots=True)
class Story:
    """The steps that concern `subject`, in order.

    `headline` says what went wrong with the subject. It is empty if the violation's proof says that itself.
    `suspects` are the IDs of the faults that hit something that mentions the subject, best first, and `suspicion` says
    what the best one did. `remedy` is set instead if the nodes never contacted each other.
    """

    subject: str
    steps: Sequence[Step]
    headline: str = ""
    suspects: tuple[str, ...] = ()
    suspicion: str = ""
    remedy: str = ""


class Weight(IntEnum):
    """The claim of a fact to a row, the strongest first."""

    PROOF = 0
    """It is a part of the violation itself."""
    HIT = 1
    """It is what a fault did to the subject."""
    DIFFERENCE = 2
    """It does not happen to an operation that goes well."""
    CONTEXT = 3
    ROUTINE = 4
    """It only fills a short story."""


class Harm(IntEnum):
    """How directly a fault hit the subject, the most direct first."""

    AIMED = 0
    """It made a call on its file fail, damaged that file, or was aimed at one of its messages."""
    DESTROYED = 1
    """It took a node's last copy, even if that was only in memory."""
    DAMAGED = 2
    """It took data from another file that the node needed."""
    STOPPED = 3
    """It stopped a node that had it, and that answered a client afterwards."""
    DISTURBED = 4
    """It kept one of its messages from arriving in time."""
    STOPPED_OTHER = 5
    """It stopped another node that had it."""
    PRESENT = 6
    """It affected one of its nodes meanwhile."""


class Hit(NamedTuple):
    """What a fault did to the subject. `deed` continues a sentence that begins with the fault's ID."""

    fault: FaultSpan
    harm: Harm
    deed: str


class Fact(NamedTuple):
    """A candidate for a step, or a reason to suspect a fault, or both."""

    weight: Weight
    step: Step | None
    hit: Hit | None = None
