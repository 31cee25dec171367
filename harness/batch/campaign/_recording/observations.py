"""The field `seen` of a campaign's record, which only a `Choice` with an observer writes, such as the guided search.

A record is untrusted input, so plans are never read from a record. The field `varied` holds only the seeds from which a
plan was generated. Only times and integers are read back.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Any

from splitbrain.harness.running.planning.plan import fault_id

FEATURES_MAX = 160
MOMENTS_MAX = 16
FAULTS_MAX = 64
TIME_MS_MAX = 1_000_000_000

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

    def to_json(self) -> dict[str, Any]:
        """Returns the observations as JSON, for the field `seen` of a campaign record."""
        fields: dict[str, Any] = {"features": self.features, "moments": self.moments, "faults": self.faults}
        if self.varied:
            fields["varied"] = [self.varied.base, self.varied.others, self.varied.seed, self.varied.load]
        return fields

    @classmethod
    def from_json(cls, raw: Any) -> Observations | None:
        """Parses the output of `to_json`. Returns None for invalid input."""
        try:
            varied = raw.get("varied")
            return cls(
                _numbers(raw["features"], FEATURES_MAX, 1 << 32),
                _numbers(raw["moments"], MOMENTS_MAX, TIME_MS_MAX),
                tuple(_fault(one) for one in _short(raw["faults"], FAULTS_MAX)),
                None if varied is None else _varied(varied),
            )
        except (KeyError, TypeError, ValueError, AttributeError):
            return None


def _varied(raw: Any) -> Derivation:
    base, others, seed, load = raw
    limit = 1 << 63
    return Derivation(
        _number(base, limit), _numbers(others, FAULTS_MAX, limit), _number(seed, limit), _number(load, limit)
    )


def _fault(raw: Any) -> FaultAt:
    id, at_ms, lasts_ms = raw
    return fault_id(id), _number(at_ms, TIME_MS_MAX), _number(lasts_ms, TIME_MS_MAX)


def _numbers(raw: Any, most: int, below: int) -> tuple[int, ...]:
    return tuple(_number(one, below) for one in _short(raw, most))


def _number(raw: Any, below: int) -> int:
    if type(raw) is not int or not 0 <= raw < below:
        raise ValueError("the value is not an integer, or is out of range")
    return raw


def _short(raw: Any, most: int) -> list[Any]:
    if not isinstance(raw, list) or len(raw) > most:
        raise ValueError("the value is not a list, or is too long")
    return raw
