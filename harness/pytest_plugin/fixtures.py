"""The pytest fixtures: `run_test` executes and checks a run, and `cluster` starts a cluster."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness._explaining import finding_text
from splitbrain.harness.batch._judged_runs import judged_run
from splitbrain.harness.batch._judged_runs.judged_run import Keep
from splitbrain.harness.batch._known_failures.run_results import JudgedRun
from splitbrain.harness.batch._workers.worker_processes import WorkerPool
from splitbrain.harness.contracts import _origin
from splitbrain.harness.contracts._checker_names import printed_expectation
from splitbrain.harness.contracts.claims import Expectation
from splitbrain.harness.contracts.cluster import Cluster, SupervisedCluster
from splitbrain.harness.contracts.errors import HarnessError, Unsupported
from splitbrain.harness.contracts.target import Built
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.running.execution._starting.admission import admit
from splitbrain.harness.running.execution._starting.installing import installed
from splitbrain.harness.running.execution._starting.running_system import RunningSystem
from splitbrain.harness.running.planning import command_line
from splitbrain.harness.running.planning._nemeses.unused_options import refuse_unused_options
from splitbrain.harness.running.planning._reading.overriding import merged
from splitbrain.harness.running.planning._resolving.claims import claims_of
from splitbrain.harness.running.planning._resolving.experiment import Experiment, resolve
from splitbrain.harness.running.planning.plan import Plan


class RunTest:
    """The `run_test` fixture, which executes a run in a separate process as `splitbrain run` would.

    Keyword arguments are plan fields, and override the fields given in the `splitbrain` marker. Without `expect`, the
    target's own claims are checked.
    """

    def __init__(self, fields: Mapping[str, Any], runs_root: Path, node: pytest.Item) -> None:
        self._fields = fields
        self._runs_root = runs_root
        self._node = node

    def __call__(self, **fields: Any) -> JudgedRun:
        """Executes the run and returns its result. If the run does not pass, fails the test with the counterexample.

        Raises `UsageError` for an invalid plan, and `HarnessError` if the harness failed.
        """
        __tracebackhide__ = True
        experiment = _admitted(merged(self._fields, fields, Path.cwd()))
        plan = experiment.plan
        expects = [claim.expect.to_json() for claim in claims_of(plan, experiment.target)]
        with _origin.attributed_to_pytest(), WorkerPool(1) as workers:
            workers.begin(None, judged_run.run_and_judge, plan, expects, self._runs_root, Keep.TELLING)
            [done] = workers.done()
        if done.failure is not None:
            raise done.failure
        found: JudgedRun = done.result
        self._node.user_properties += [("seed", found.seed), ("operations", found.ops)]
        if found.result.verdict is Verdict.ERROR:
            raise HarnessError(found.result.why)
        if failures := _failures(plan, expects, found):
            pytest.fail(failures, pytrace=False)
        return found


class StartCluster:
    """The `cluster` fixture. It starts the target that is named in the marker, and runs a coroutine function.

    The function receives the cluster (see `harness.contracts.cluster`). The cluster is always destroyed afterwards.
    Simulated clusters use virtual time. If the function injects faults, list their families in the marker's `nemeses`,
    so that the cluster can prepare for those faults. Real programs need a real cluster, or the `system` fixture.
    """

    def __init__(self, fields: Mapping[str, Any]) -> None:
        self._fields = fields

    def __call__[T](self, story: Callable[[Cluster], Awaitable[T]], **fields: Any) -> T:
        """Starts the cluster, runs `story(cluster)` and returns the result. Exceptions from `story` propagate."""
        # A plan needs an expectation. Every workload supports `availability`, and this fixture never checks it.
        experiment = _admitted(merged({**self._fields, "expect": ["availability"]}, fields, Path.cwd()))
        if issubclass(experiment.cluster_class, SupervisedCluster):
            raise Unsupported(
                f"the `cluster` fixture cannot simulate the real programs of {experiment.plan.target.name}: use the "
                '`system` fixture (docs/scenarios.md), or add cluster="docker" or cluster="process" to the marker'
            )
        if isinstance(experiment.target, Built):
            experiment.target.build()
        with installed(experiment) as ready:
            cluster = ready.cluster(f"pytest-{ready.plan.seed}")
            return cluster.run(lambda: _live(ready, cluster, story))


async def _live[T](experiment: Experiment, cluster: Cluster, story: Callable[[Cluster], Awaitable[T]]) -> T:
    running = RunningSystem(experiment, cluster)
    try:
        await running.start(experiment.needs)
        return await story(cluster)
    finally:
        await running.stop_restarting()
        await cluster.destroy()


def _admitted(fields: Mapping[str, Any]) -> Experiment:
    experiment = resolve(Plan.build(fields))
    refuse_unused_options(experiment)
    admit(experiment)
    return experiment


def _failures(plan: Plan, expects: list[Any], found: JudgedRun) -> str:
    """Returns a description of each expectation that did not hold, or an empty string if all held."""
    lines: list[str] = []
    for expect, judged in zip(expects, found.judged, strict=False):
        if judged.verdict is Verdict.PASS:
            continue
        expected = printed_expectation(Expectation.parse(expect).to_json())
        lines.append(f"{expected}: {judged.verdict.value}: {judged.why}")
        for sighting in judged.sightings[:1]:
            details = finding_text.lines(sighting.finding, sighting.witness) if sighting.finding else sighting.witness
            lines += [f"    {line}" for line in details]
    if lines:
        lines.append(f"replay: {command_line.command(plan)}")
        lines.append(f"report: {found.folder}/report.html")
    return "\n".join(lines)
