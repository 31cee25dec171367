# mypy: disallow-any-explicit
"""The load and the rows that tell the isolation levels of transactional databases apart."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from splitbrain.harness.batch import _contention
from splitbrain.harness.contracts._documents.comparison import Targets
from splitbrain.harness.contracts.cluster import SupervisedCluster
from splitbrain.harness.judging._isolation import TRANSACTIONAL, Reading, level_in_words, model_after, requested_by
from splitbrain.harness.running.planning._resolving.clusters import cluster_class
from splitbrain.harness.running.planning._resolving.factories import make
from splitbrain.harness.running.planning.plan import Plan, PluginSpec

_NOT_TESTED = "not tested"


def with_contention(written: Sequence[Plan], completed: Sequence[Plan], stated: Collection[str]) -> list[Plan]:
    """Makes the transactions conflict if the contenders request different levels. What the user has `written` stays."""
    levels = {requested_by(make("targets", plan.target)) for plan in written} - {None}
    if len(levels) < 2:
        return list(completed)
    is_calm = not any(plan.families for plan in completed)
    return [_contended(*plans, stated, is_calm=is_calm) for plans in zip(written, completed, strict=True)]


def _contended(written: Plan, plan: Plan, stated: Collection[str], *, is_calm: bool) -> Plan:
    """Faults need a longer load, which is affordable only at its usual rate."""
    workload = make("workloads", plan.workload, concurrency=plan.concurrency)
    if workload.model not in TRANSACTIONAL:
        return plan
    load = _contention.loads(workload)[0] | ({"rate": _contention.rate_on(plan.cluster.name)} if is_calm else {})
    options = plan.workload.options | load | written.workload.options
    fields: dict[str, object] = {"workload": PluginSpec(name=plan.workload.name, options=options)}
    times = {"time": _contention.TIME_S, "timeout": _contention.TIMEOUT_S} if is_calm else {}
    fields |= {name: seconds for name, seconds in times.items() if name not in stated}
    is_simulated = issubclass(cluster_class(plan.cluster, make("targets", plan.target)), SupervisedCluster)
    if is_simulated and plan.cluster.options.keys().isdisjoint(_contention.LATENCY):
        fields["cluster"] = PluginSpec(name=plan.cluster.name, options=plan.cluster.options | _contention.LATENCY)
    return plan.model_copy(update=fields)


def isolation_rows(targets: Targets) -> list[list[str]]:
    """Returns rows with a heading and a cell for each target, or none unless a run has checked transactions."""
    readings = [Reading.from_json(column.get("isolation")) for column in targets.values()]
    if not any(reading and (reading.is_tested or reading.anomalies) for reading in readings):
        return []
    columns = [("isolation requested", "isolation not refuted", "anomalies"), *map(_cells, readings)]
    return [list(row) for row in zip(*columns, strict=True)]


def _cells(reading: Reading | None) -> tuple[str, str, str]:
    if reading is None:
        return "none", _NOT_TESTED, _NOT_TESTED
    anomalies = ", ".join(reading.anomalies)
    if not reading.is_tested:
        return level_in_words(reading.requested), _NOT_TESTED, anomalies or _NOT_TESTED
    return (
        level_in_words(reading.requested),
        level_in_words(model_after(reading.refuted) or "none"),
        anomalies or "none",
    )
