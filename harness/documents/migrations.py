# mypy: disallow-any-explicit
"""Brings the JSON documents of earlier releases into today's form. `reading` applies this to every valid document.

A figure that a release did not measure becomes null, and a finding that it did not check becomes `untested`.
A field that only needs a constant has its `default` in the document's type.
"""

from copy import deepcopy
from typing import cast

from splitbrain.harness.basics.json_types import Json, VerdictName
from splitbrain.harness.documents.comparison import (
    ComparisonDocument,
    Damage,
    FindingDocument,
    Harm,
    RunFigures,
    TargetFigures,
)
from splitbrain.harness.documents.run import Finding, RunDocument

_NOT_RECORDED = "an earlier release recorded these results"

_OF_ANY_RUN: RunFigures = {
    "lost_writes": None,
    "staleness_ms": None,
    "figures": {},
    "failovers": None,
    "outage_s": None,
    "refused_clients": None,
    "loss_duration_s": None,
    "acknowledged_writes": None,
    "invariant": None,
    "gap": None,
    "outage": "",
    "faults": [],
    "unrestarted": {},
    "sides": {"majority": {}, "minority": {}},
    "lower_bounds": {},
}

_OF_A_SEED: RunFigures = {"stale_reads": None, "is_outage": False, "latency_ms_by_f": {}, "served": {}, "regions": {}}

_OF_A_TARGET: TargetFigures = {
    "stance": "not tested",
    "rule": {"name": "consistency", "words": "the workload's rule", "is_invariant": True, "hides_losses": False},
    "is_single_server": False,
    "writes_became_visible": None,
    "may_have_diverged": False,
    "has_claims": True,
    "unconfirmed_faults": 0,
    "isolation": None,
    "options": {},
    "doubts": {},
    "anomalies": {},
    "nouns": {},
    "limits": [],
    "seeds": [],
    "runs": [],
    "extra_runs": [],
    "extra_run_of": {},
    "spread": {},
    "conditions": {},
}


def migrate(kind: type, document: Json) -> None:
    """Changes a valid document of the given kind in place. One of today stays as it is."""
    if kind is Finding:
        _finding(cast("Finding", document))
    elif kind is RunDocument:
        _finding(cast("RunDocument", document).get("finding"))
    elif kind is ComparisonDocument:
        for column in cast("ComparisonDocument", document)["targets"].values():
            _column(column)


def _finding(finding: Finding | None) -> None:
    """Release 0.8.0 named suspects that no replay had tested, and did not list the fewest faults."""
    if finding is None:
        return
    cause = finding["cause"]
    if cause["standing"] == "suspected":
        cause.update({"standing": "unknown", "faults": []})
    elif cause["standing"] == "confirmed":
        cause.setdefault("fewest", list(cause["faults"]))


def _column(column: TargetFigures) -> None:
    for run in (column, *column.get("runs", ())):
        _add_absent(run, _OF_ANY_RUN | _OF_A_SEED)
    for extra in column.get("extra_runs", ()):
        _add_absent(extra, _OF_ANY_RUN)
    column.setdefault("is_partitioned", column.get("availability", {}).get("minority") is not None)
    _add_absent(column, _OF_A_TARGET)
    rule = column["rule"]
    rule.setdefault("name", "invariant" if rule["is_invariant"] else rule["words"])
    column.setdefault("model_workload", column.get("workload", ""))
    column.setdefault("models", _models(column))
    column.setdefault("model_results", _model_results(column))
    column.setdefault("damage", _damage(column))
    untested = FindingDocument(status="untested", why=_NOT_RECORDED)
    _add_absent(column, {"consistent": untested, "consistent_in_plan": untested, "available": untested})


def _add_absent(figures: Harm, absent: RunFigures | TargetFigures) -> None:
    fields = cast("dict[str, Json]", figures)
    for name, value in absent.items():
        if name in fields:
            continue
        fields[name] = deepcopy(value)
        if value is None:
            figures.setdefault("unmeasured", {})[name] = _NOT_RECORDED


def _models(column: TargetFigures) -> dict[str, VerdictName] | None:
    """Returns the verdicts that the other figures imply, or None if the run has recorded nothing."""
    models: dict[str, VerdictName] = {}
    if violation := column.get("violation"):
        models[violation["model"]] = "fail"
    if strongest := column.get("strongest_model"):
        models[strongest] = "pass"
    return None if column.get("problem") and not models else models


def _model_results(column: TargetFigures) -> dict[str, FindingDocument]:
    """Before models had findings, the strongest one could itself be undecided."""
    strongest, doubt = column.get("strongest_model"), column.get("undecided")
    return {strongest: {"status": "untested", "why": doubt}} if strongest and doubt else {}


def _damage(column: TargetFigures) -> list[Damage]:
    def of(run: Harm, conditions: str) -> Damage:
        harm = {name: value for name, value in run.items() if name in Harm.__annotations__}
        return cast("Damage", harm | {"conditions": conditions, "is_partitioned": column["is_partitioned"]})

    return [of(column, ""), *(of(run, f"in an extra run of {run['workload']}") for run in column["extra_runs"])]
