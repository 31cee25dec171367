"""The slow preparation that this process is busy with, such as building an image, for its progress line."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field


@dataclass(frozen=True, slots=True, eq=False)
class Step:
    """A step such as "building the nodes' image", and the monotonic time at which it began."""

    text: str
    began_s: float = field(default_factory=time.monotonic)


_open: list[Step] = []


@contextmanager
def step(text: str) -> Iterator[None]:
    """Within the block, `current` returns this step, unless a later one is open. Works on any thread."""
    _open.append(opened := Step(text))
    try:
        yield
    finally:
        _open.remove(opened)


def current() -> Step | None:
    return next(reversed(_open.copy()), None)
