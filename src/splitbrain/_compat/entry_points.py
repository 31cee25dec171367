"""The reader of entry points of earlier releases, which `importlib.metadata` has replaced."""

from __future__ import annotations

from collections.abc import Iterator
from importlib import metadata
from pathlib import Path
from typing import Any, NamedTuple


class EntryPoint(NamedTuple):
    """An entry point. `value` is `module:object`, and `info` is the metadata directory of its package."""

    group: str
    name: str
    value: str
    info: Path | None = None

    def load(self) -> Any:
        return metadata.EntryPoint(self.name, self.value, self.group).load()

    @property
    def package(self) -> str:
        """The name of the package that declares the entry point."""
        return metadata.Distribution.at(self.info).name if self.info else "an unknown package"


def entry_points() -> Iterator[EntryPoint]:
    """Yields the entry points of all installed packages."""
    points = metadata.entry_points()
    for group in sorted(points.groups):
        for point in points.select(group=group):
            yield EntryPoint(group, point.name, point.value, getattr(point.dist, "_path", None))
