# mypy: disallow-any-explicit
"""What users expect of a database, and the vendor's reasons for promising less."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from splitbrain.harness.basics.json_types import Json

Ideals = Mapping[str, Sequence[Json]]
"""The strongest expectations of each workload, as in a claims file, whether or not the vendor promises them."""


@dataclass(frozen=True, slots=True)
class Excuse:
    """A weakened promise. It predicts that a run will violate an ideal.

    Attributes:
        promise: What the vendor says, as a clause.
        remedy: The setting that avoids the violation, if there is one.
        workload: The workload whose ideals are violated. If it is empty, the prediction is a loss of writes.
        faults: The fault families of which one is needed. If it is empty, none is.
        source: The address of the vendor's statement.
    """

    promise: str
    remedy: str = ""
    workload: str = ""
    faults: tuple[str, ...] = ()
    source: str = ""
