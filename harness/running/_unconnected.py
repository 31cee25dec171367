# mypy: disallow-any-explicit
"""The finding that the nodes of a run never contacted each other, as all outputs state it."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING

from splitbrain.harness.contracts._documents import reading
from splitbrain.harness.contracts._documents.run import UnconnectedDocument
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.observations import CRASH, FAILED_RESTART

if TYPE_CHECKING:
    from splitbrain.harness.contracts.checker import Anomaly
    from splitbrain.harness.running.run_directory import RunFolder

FILE = "unconnected.json"

HEADLINE = "no node ever contacted another"


@dataclass(frozen=True, slots=True)
class Unconnected:
    """Nodes between which nothing was sent. They `are_copies` if several have one role, or serve the same clients."""

    nodes: tuple[str, ...]
    are_copies: bool
    remedy: str

    @classmethod
    def read(cls, folder: RunFolder | None) -> Unconnected | None:
        """Returns the finding of a run, if it has one. It decides no verdict, so a damaged file is ignored."""
        with suppress(UsageError):
            if folder and (stored := reading.read_if_present(UnconnectedDocument, folder.path / FILE)):
                return cls(tuple(stored["nodes"]), stored["are_copies"], stored["remedy"])
        return None

    @property
    def message(self) -> str:
        return (
            f"{HEADLINE}, so these {len(self.nodes)} nodes are separate systems, unless they share data through "
            "their clients, a file or an outside service"
        )

    @property
    def text(self) -> str:
        """The message and the remedy."""
        return f"{self.message}. {self.remedy}"

    def may_explain(self, anomaly: Anomaly) -> bool:
        """Returns whether a violation may come from copies that disagree. A crash concerns only its own node."""
        return self.are_copies and anomaly.type not in (CRASH, FAILED_RESTART)

    def to_json(self) -> UnconnectedDocument:
        return {
            "message": self.message,
            "remedy": self.remedy,
            "nodes": list(self.nodes),
            "are_copies": self.are_copies,
        }
