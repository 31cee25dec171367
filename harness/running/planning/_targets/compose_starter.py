"""What the reader of compose files tells `splitbrain new target --from`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any


@dataclass(frozen=True, slots=True)
class Starter:
    """The starting point for a test of a compose file.

    `settings` are the fields of a separate settings file, and `ports` has the declared ports of each role. The
    roles that clients are most likely to use come last.
    `can_partition` is true if the system has enough nodes for partitions. `guessed` lists the services that were taken
    for test services because of their names.
    """

    settings: Mapping[str, Any]
    ports: Mapping[str, Sequence[int]]
    can_partition: bool
    guessed: Sequence[str]
