# mypy: disallow-any-explicit
"""The field `seen` of a campaign's record, which only a `Choice` with an observer writes, such as the guided search.

A record is untrusted input, so plans are never read from a record. The field `varied` holds only the seeds from which a
plan was generated. Only times and integers are read back.
"""

from __future__ import annotations

from dataclasses import dataclass, replace

from splitbrain.harness.contracts._documents import reading
from splitbrain.harness.contracts._documents.campaign_record import FAULTS_MAX as FAULTS_MAX
from splitbrain.harness.contracts._documents.campaign_record import FEATURES_MAX as FEATURES_MAX
from splitbrain.harness.contracts._documents.campaign_record import MOMENTS_MAX as MOMENTS_MAX
from splitbrain.harness.contracts._documents.campaign_record import TIME_MS_MAX as TIME_MS_MAX
from splitbrain.harness.contracts._documents.campaign_record import ObservationsEntry
from splitbrain.harness.contracts._documents.fields import Json
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.running.planning.plan import fault_id

REMEMBERED = 1024
"""The number of most recent runs from which new plans can be derived."""

KEPT = 2 * REMEMBERED
"""Reading a campaign record keeps the observations of only this many runs. A record may hold a million runs."""

FaultAt = tuple[str, int, int]
"""A fault's id, its start in ms since the start of the load, and its duration in ms."""


@dataclass(frozen=True, slots=True)
class Derivation:
    """The seeds needed to rebuild a plan that was derived from earlier runs.

    The seed `base` determines the workload, options and faults. The seeds in `others` add more fault families. `seed`
    and `load` are the plan's seed and load seed.
    """

    base: int
    others: tuple[int, ...]
    seed: int
    load: int


@dataclass(frozen=True, slots=True)
class Observations:
    """The data that guided search collects from one run.

    `features` are hashes of the run's behaviour. `moments` are the times of state changes, in ms. `faults` are the
    injected faults. `varied` is None unless the run's plan was derived from another plan.
    """

    features: tuple[int, ...]
    moments: tuple[int, ...]
    faults: tuple[FaultAt, ...]
    varied: Derivation | None = None

    def of(self, varied: Derivation | None) -> Observations:
        return replace(self, varied=varied)

    def to_json(self) -> ObservationsEntry:
        """Returns the observations as JSON, for the field `seen` of a campaign record."""
        fields: ObservationsEntry = {
            "features": list(self.features),
            "moments": list(self.moments),
            "faults": list(self.faults),
        }
        if self.varied:
            fields["varied"] = self.varied.base, list(self.varied.others), self.varied.seed, self.varied.load
        return fields

    @classmethod
    def from_json(cls, raw: Json) -> Observations | None:
        """Parses the output of `to_json`. Returns None for invalid input."""
        try:
            entry = reading.validate(ObservationsEntry, raw, "seen")
            faults = tuple((fault_id(id), at_ms, lasts_ms) for id, at_ms, lasts_ms in entry["faults"])
        except UsageError, ValueError:
            return None
        observations = cls(tuple(entry["features"]), tuple(entry["moments"]), faults)
        if "varied" not in entry:
            return observations
        base, others, seed, load = entry["varied"]
        return observations.of(Derivation(base, tuple(others), seed, load))
