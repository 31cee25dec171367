"""The slow preparation that this process is busy with, such as building an image, for its progress line.

A budget never stops such a step, because later runs and commands reuse its result.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field

from splitbrain.harness.contracts._cost import Cost, process_clocks


@dataclass(frozen=True, slots=True, eq=False)
class Step:
    """A step such as "building the nodes' image", and the monotonic time at which it began."""

    text: str
    began_s: float = field(default_factory=time.monotonic)


@dataclass(frozen=True, slots=True)
class Finished:
    """What some steps have cost together, and the text of the last. The text is empty if there was no step."""

    cost: Cost = field(default_factory=Cost)
    last: str = ""


_open: list[Step] = []
_finished: list[Finished] = []


@contextmanager
def step(text: str) -> Iterator[None]:
    """Within the block, `current` returns this step, unless a later one is open. Works on any thread."""
    began, is_outermost = process_clocks(), not _open
    _open.append(opened := Step(text))
    try:
        yield
    finally:
        _open.remove(opened)
        if is_outermost:
            _finished.append(Finished(process_clocks() - began, text))


def current() -> Step | None:
    return next(reversed(_open.copy()), None)


def finished() -> Finished:
    """Returns the steps that have ended since the previous call."""
    steps = [_finished.pop(0) for _ in range(len(_finished))]
    return Finished(sum((step.cost for step in steps), Cost()), steps[-1].last if steps else "")
