# mypy: disallow-any-explicit
"""What really happened when a run tried to bring about its situation."""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated, Self

from pydantic import BaseModel, ConfigDict, Field, ValidationError

if TYPE_CHECKING:
    from splitbrain.harness.contracts._documents.fields import Json

TEXT_CHARS_MAX = 300

_Text = Annotated[str, Field(max_length=TEXT_CHARS_MAX)]


class Circumstances(BaseModel):  # type: ignore[explicit-any]  # in Pydantic's base class
    """A field of a run's line in the record. The defaults also stand for the runs of earlier releases.

    Attributes:
        primaries: The number of primaries that the target reported, or 0 if it reported none.
        vain_wait_s: The time for which the script's fault waited for a failover that did not come.
        is_promoted: Whether the operator's command promoted a standby.
        problem: The reason why that command failed, or why the fault had no effect.
        missed: The situation that the run would have had if its fault had taken effect.
        combined: The situations of the single faults, in a run that counts as "other faults".
        stayed_down: A sentence about the nodes that a fault stopped, and that never started again.
    """

    model_config = ConfigDict(frozen=True, defer_build=True)

    primaries: int = Field(default=0, ge=0, lt=1 << 31)
    vain_wait_s: Annotated[float, Field(ge=0, lt=1 << 63, allow_inf_nan=False)] | None = None
    is_promoted: bool = False
    problem: _Text = ""
    missed: _Text = ""
    combined: tuple[_Text, ...] = Field(default=(), max_length=100)
    stayed_down: _Text = ""

    @classmethod
    def from_json(cls, raw: Json) -> Self:
        """Returns the defaults for invalid input."""
        try:
            return cls.model_validate(raw or {})
        except ValidationError:
            return cls()
