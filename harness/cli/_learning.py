"""Learns an API before a command hands plans to its workers, and shows the progress."""

from __future__ import annotations

import time
from pathlib import Path

from splitbrain.harness.cli.ticker import Ticker
from splitbrain.harness.contracts import _steps
from splitbrain.harness.running._launch.learning import informed, notebook_of, setting_of, tell_once
from splitbrain.harness.running.planning._resolving.experiment import resolve
from splitbrain.harness.running.planning.plan import Plan, PluginSpec


def informed_plan(plan: Plan, runs_root: Path) -> Plan:
    """Returns the plan with what its target has learned. Raises `UsageError` or `HarnessError`."""
    if not setting_of(plan.target) or not notebook_of(experiment := resolve(plan)):
        return plan
    with _Learning(plan.target.name):
        experiment = informed(experiment, runs_root)
    if scope := getattr(experiment.workload, "scope", ""):
        tell_once(f"{plan.target.name}: the runs cover at most {scope}")
    return plan.model_copy(update={"target": experiment.plan.target})


def informed_target(target: PluginSpec, cluster: str, nodes: int | None, runs_root: Path) -> PluginSpec:
    """Like `informed_plan`, for a command that has yet to make its plans."""
    if not setting_of(target):
        return target
    fields = {"target": target, "cluster": cluster, "workload": "api", "seed": 0} | ({"nodes": nodes} if nodes else {})
    return informed_plan(Plan.model_validate(fields), runs_root).target


class _Learning(Ticker):
    def __init__(self, name: str) -> None:
        super().__init__()
        self._name = name
        self._began_s = time.monotonic()

    def line(self) -> str:
        step = _steps.current()
        return f"{self._name}: {step.text if step else 'starting'} · {time.monotonic() - self._began_s:.0f} s"
