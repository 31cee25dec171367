"""The field `trials` of a target file: parts of plans that every campaign runs."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Annotated, Any

from pydantic import AfterValidator, ValidationError

from splitbrain.harness.contracts._synonyms import without_synonyms
from splitbrain.harness.contracts._validation import read_by
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.suggestions import listed
from splitbrain.harness.contracts.target import Trial
from splitbrain.harness.running.planning.plan import Plan, PluginSpec

_FAULTS = ("nemeses", "script", "fault_times")
_FIELDS = ("workload", *_FAULTS, "nodes", "concurrency", "time", "timeout", "settle", "value_size")


def _checked(fields: dict[str, Any]) -> dict[str, Any]:
    if unknown := [name for name in fields if name not in _FIELDS]:
        raise ValueError(f"a trial has no field {unknown[0]!r}; expected one of {listed(_FIELDS)}")
    try:
        _plan(fields)
    except ValidationError as problem:
        first = problem.errors()[0]
        raise ValueError(": ".join([*map(str, first["loc"]), first["msg"].removeprefix("Value error, ")])) from None
    return fields


def _with_own_names(fields: Any) -> Any:
    return without_synonyms(fields, dict.fromkeys(_FIELDS, Any)) if isinstance(fields, Mapping) else fields


TrialFields = Annotated[dict[str, Any], read_by(_with_own_names), AfterValidator(_checked)]


def trial_of(fields: Mapping[str, Any], workloads: Sequence[str]) -> Trial:
    """Returns the trial of an entry. Raises `UsageError` if its workload is not one of the target's `workloads`."""
    workload = PluginSpec.of(fields.get("workload", workloads[0])).name
    if workload not in workloads:
        raise UsageError(f"trials: there is no client for workload {workload!r}; expected one of {listed(workloads)}")
    return Trial(workload, tuple(_plan(fields).families), fields)


def _plan(fields: Mapping[str, Any]) -> Plan:
    return Plan.model_validate({**fields, "target": "none", "seed": 0})
