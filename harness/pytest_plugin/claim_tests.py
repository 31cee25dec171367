"""The tests that execute in the user's own session: claims files, and those with `run_test` or `cluster`."""

import os
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from datetime import date
from itertools import starmap
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics import invocation
from splitbrain.harness.basics.errors import HarnessError, Unsupported, UsageError
from splitbrain.harness.basics.plugins import printed_expectation
from splitbrain.harness.basics.text import printable
from splitbrain.harness.basics.units import duration_s
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.failure_identity import JudgedRun
from splitbrain.harness.batch.judged_run import Job, Keep
from splitbrain.harness.batch.pool import LastingPool, local_processors
from splitbrain.harness.batch.runner import runner_for
from splitbrain.harness.contracts.checker import Expectation
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.documents.gate import CaseDocument
from splitbrain.harness.explaining import cause
from splitbrain.harness.gate import baseline, document, scheduler, wording
from splitbrain.harness.gate.case import CaseStatus
from splitbrain.harness.gate.claims_file import Case
from splitbrain.harness.gate.memory import Memory
from splitbrain.harness.gate.recheck import State
from splitbrain.harness.gate.series import kind_of_runs
from splitbrain.harness.plans import stored
from splitbrain.harness.plans.admission import refuse_unused_options
from splitbrain.harness.plans.claims import claims_of
from splitbrain.harness.plans.experiment import Experiment, resolve
from splitbrain.harness.plans.plan import Plan, with_overrides
from splitbrain.harness.pytest_plugin.claim_items import ClaimFailed, ClaimItem
from splitbrain.harness.running.admission import admit, with_packages
from splitbrain.harness.running.run import prepare
from splitbrain.harness.running.starting import RunningSystem


class ClaimRuns:
    """Makes the runs for the selected tests of one claims file. As in a gate, cases with the same plan share them."""

    def __init__(self, selected: Sequence[ClaimItem]) -> None:
        is_distributed = bool(os.environ.get("PYTEST_XDIST_WORKER"))  # a worker cannot tell which tests it will get
        self._pool = LastingPool(1 if is_distributed else local_processors())
        self._waiting = {} if is_distributed else {item: kind_of_runs(item.case) for item in selected}
        self._decided: dict[ClaimItem, tuple[CaseStatus, scheduler.Settings]] = {}

    def test(self, item: ClaimItem) -> None:
        """Raises `ClaimFailed` for any verdict other than a pass, including an inconclusive verdict."""
        if item not in self._decided:
            self._decide(item)
        _report(item, *self._decided.pop(item))

    def stop_workers(self) -> None:
        self._pool.close()

    def _decide(self, item: ClaimItem) -> None:
        settings, kind = _settings(item, self._pool), self._waiting.pop(item, None)
        try:
            cases = {item: _prepared(item, settings.runs_root)}
        except (UsageError, HarnessError) as problem:
            raise ClaimFailed(f"{item.case.where}: {problem}") from problem
        for other in [other for other, its_kind in self._waiting.items() if its_kind == kind]:
            del self._waiting[other]
            with suppress(UsageError, HarnessError):  # its own test will report that
                cases[other] = _prepared(other, settings.runs_root)
        with invocation.attributed_to_pytest():
            standings = scheduler.run_cases(list(cases.values()), settings)
        self._decided |= {one: (standing, settings) for one, standing in zip(cases, standings, strict=True)}


def _report(item: ClaimItem, standing: CaseStatus, settings: scheduler.Settings) -> None:
    found = document.document(item.case.file, [standing], settings.accepted, settings.today, standing.wall_s)
    [case] = found["cases"]
    for name in ("runs", "clean", "bound"):
        item.user_properties.append((name, case[name]))
    if shown := case["shown"]:
        item.user_properties += [("seed", shown["seed"]), ("fingerprint", shown["fingerprint"])]
    for failure in found["earlier_failures"]:
        if failure["state"] == State.UNSEEN.value:
            item.warn(pytest.PytestWarning(wording.earlier_failure(failure)))
    for entry in found["baseline"]:
        if "warning" in entry:  # a warning of pytest would fail a project that turns warnings into errors
            item.add_report_section("call", "baseline", f"{wording.entry_name(entry)}: {entry['warning']}")
    if case["verdict"] != Verdict.PASS.value:
        raise ClaimFailed(proof(case))
    if settings.memory and settings.memory.damaged:
        raise ClaimFailed("\n".join(starmap(wording.damaged_failure, settings.memory.damaged.items())))


def _prepared(item: ClaimItem, runs_root: Path) -> Case:
    """Admits the case. A real cluster is probed here, because each run would otherwise probe it again."""
    plan = item.case.plan
    experiment = resolve(plan.model_copy(update={"expect": [item.case.expect.to_json()]}))
    admit(experiment)
    if plan.cluster.name == "sim" or plan.workload.name not in experiment.offer.to_probe:
        return item.case
    return replace(item.case, plan=plan.model_copy(update={"target": prepare(experiment, runs_root).plan.target}))


def _settings(item: ClaimItem, pool: LastingPool) -> scheduler.Settings:
    option = item.config.getoption
    budget, known = option("--splitbrain-budget"), option("--splitbrain-baseline")
    runs_root = Path(option("--splitbrain-runs"))
    return scheduler.Settings(
        runs_root=runs_root,
        memory=Memory(runs_root, item.path, item.cases_of_file),
        workers=pool.count,
        pool=lambda _count: pool,
        budget_s=float("inf") if budget is None else duration_s(budget),
        accepted=baseline.load(Path(known), item.cases_of_file) if known else (),
        today=date.today(),
    )


# The pytest fixtures: `run_test` executes and checks a run, and `cluster` starts a cluster.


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
        experiment = _admitted(with_overrides(self._fields, fields, Path.cwd()))
        plan = experiment.plan
        expects = [claim.expect.to_json() for claim in claims_of(plan, experiment.target)]
        with invocation.attributed_to_pytest(), runner_for([plan], self._runs_root) as runner:
            [(_, found)] = runner.results([Job(plan, expects, Keep.TELLING)])
        if found.error:
            raise found.error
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
        experiment = _admitted(with_overrides({**self._fields, "expect": ["availability"]}, fields, Path.cwd()))
        if experiment.cluster_class.is_supervised:
            raise Unsupported(
                f"the `cluster` fixture cannot simulate the real programs of {experiment.plan.target.name}: use the "
                '`system` fixture (docs/scenarios.md), or add cluster="docker" or cluster="process" to the marker'
            )
        experiment.target.build()
        with with_packages(experiment) as ready:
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
            details = cause.finding_lines(sighting.finding, sighting.witness) if sighting.finding else sighting.witness
            lines += [f"    {line}" for line in details]
    if lines:
        lines.append(f"replay: {stored.command_line(plan)}")
        lines.append(f"report: {found.folder}/report.html")
    return "\n".join(lines)


# The message of a failed test: verdict, location, counterexample and replay command.


def proof(case: CaseDocument) -> str:
    """Formats the result of one test case from a claims file (see `harness.gate.document`) as text."""
    lines = [f"{case['file']}:{case['line']}: {case['name']}: {case['verdict']}", case["why"]]
    if shown := case["shown"]:
        headline, *details = wording.explanation(shown)
        lines += ["", f"{shown['anomaly']}: {headline}", *(f"    {line}" for line in details)]
        lines += [f"replay: {shown['command']}"]
        lines += [f"report: {shown['run']}/report.html"] if shown["run"] else []
    lines += wording.follow_up(case)
    return printable("\n".join(lines), keep="\n\t")
