"""Decides whether a design can lose an acknowledged write, from the rules for ext4 in core/supervisor/README.md.

It shares no code with the simulator. A file is a list of writes, of which a crash leaves any part that includes the
synced ones. Directory operations survive in order up to any point, and every sync makes them all durable.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import chain, product

from tests.quality.engines.designs import Design

_CYCLE = [*["commit", "commit", "checkpoint"] * 2, "compaction"]
"""Two of these cycles both create and replace each file."""


@dataclass
class _File:
    writes: list[int] = field(default_factory=list)
    synced: int = 0

    def remains(self) -> list[list[int]]:
        return [self.writes[:count] for count in range(self.synced, len(self.writes) + 1)]


class _Machine:
    """An engine on its disk. `directories` has the durable directory, and its state after each later operation."""

    def __init__(self) -> None:
        self.opened = {"log": _File()}
        self.directories = [dict(self.opened)]
        self.latest = self.acknowledged = self.compacted = 0

    def perform(self, verb: str, name: str = "", new_name: str = "") -> None:
        directory = dict(self.directories[-1])
        match verb:
            case "open":
                self.opened[name] = directory[name] = directory.get(name, _File()) if name == "log" else _File()
            case "write":
                since = {"log": self.latest - 1, "next": self.compacted, "merged": 0}[name]
                self.opened[name].writes += range(since + 1, self.latest + 1)
            case "sync":
                self.directories.clear()
                if file := self.opened.get(name):
                    file.synced = len(file.writes)
            case "rename":
                directory[new_name] = directory.pop(name)
            case "remove":
                directory.pop(name, None)
            case "reply":
                self.acknowledged = self.latest
        self.directories.append(directory)

    def recoveries(self) -> Iterator[set[int]]:
        """Yields the writes that the engine finds in each state that a power loss can leave now."""
        for directory in self.directories:
            files = [directory[name].remains() for name in ("base", "delta", "log") if name in directory]
            yield from (set(chain(*contents)) for contents in product(*files))


def can_lose_data(design: Design) -> bool:
    machine = _Machine()
    for procedure in _CYCLE * 2:
        machine.latest += procedure == "commit"
        for step in design[procedure]:
            machine.perform(*step.split())
            if not all(writes.issuperset(range(1, machine.acknowledged + 1)) for writes in machine.recoveries()):
                return True
        if procedure == "compaction":
            machine.compacted = machine.latest
    return False
