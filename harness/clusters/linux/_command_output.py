"""Names the hidden file that receives the output of a running command.

When the command ends, its output is appended to its log. If the run is interrupted first, the name tells the collector
of the logs where the output belongs.
"""

from __future__ import annotations

import re
from typing import NamedTuple

_NAME = re.compile(r"\.([0-9]+)\.(.*)")


class UnfinishedOutput(NamedTuple):
    """The output of a node's command. `log` is the name of its log without `.log`, and is empty if it has none."""

    number: int
    log: str

    @property
    def file_name(self) -> str:
        return f".{self.number}.{self.log}"

    @classmethod
    def of(cls, file_name: str) -> UnfinishedOutput | None:
        """Parses a `file_name`. Returns None for any other name."""
        found = _NAME.fullmatch(file_name)
        return cls(int(found[1]), found[2]) if found else None
