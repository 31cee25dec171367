# mypy: disallow-any-explicit
"""What `splitbrain explain` measured about a failed run, as stored in explanation.json and shown by the reports."""

from __future__ import annotations

from typing import Literal

from pydantic import BaseModel

from splitbrain.harness.contracts._documents import reading
from splitbrain.harness.contracts._documents.cause import Cause
from splitbrain.harness.contracts._documents.failures import ExplanationDocument
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.running.run_directory import RunFolder

FILE = "explanation.json"


class Share(BaseModel):  # type: ignore[explicit-any]  # in Pydantic's base class
    """How many of some runs showed the failure."""

    failed: int = 0
    runs: int = 0

    @property
    def is_likely(self) -> bool:
        return 2 * self.failed >= self.runs > 0

    def __str__(self) -> str:
        return f"{self.failed} of {self.runs} runs"


class Continuation(Share):  # type: ignore[explicit-any]
    """The runs that repeated the recorded run until `at_s`, and then continued with other seeds."""

    at_s: float


class TellingLine(BaseModel):  # type: ignore[explicit-any]  # in Pydantic's base class
    """A log line or error of the recorded run, and the number of other failing runs that have a similar one."""

    source: str
    text: str
    failing: int


class Explanation(BaseModel):  # type: ignore[explicit-any]  # in Pydantic's base class
    """The results of the experiments. `ExplanationDocument` describes the fields."""

    format: Literal[1] = 1
    claim: str
    subject: str = ""
    sentences: list[str] = []
    injected: list[str] = []
    needed: list[str] = []
    untested: list[str] = []
    cause: Cause | None = None
    without_faults: Share = Share()
    with_needed: Share = Share()
    without: dict[str, Share] = {}
    continuations: list[Continuation] = []
    lines: list[TellingLine] = []
    failing: int = 0
    passing: int = 0
    runs: int = 0
    is_complete: bool = False

    def write(self, folder: RunFolder) -> None:
        folder.write(folder.path / FILE, self.model_dump_json(indent=1) + "\n")

    @classmethod
    def read(cls, folder: RunFolder) -> Explanation | None:
        """Returns the explanation of a run, or None if it has none that can be read."""
        try:
            return cls.model_validate(reading.read(ExplanationDocument, folder.path / FILE))
        except UsageError:
            return None
