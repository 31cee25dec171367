"""The runner keeps its workers busy, and its results depend neither on their number nor on their speed."""

from collections.abc import Callable
from itertools import count, islice

import pytest

from splitbrain.harness.basics import process
from splitbrain.harness.basics.errors import HarnessError, UsageError
from splitbrain.harness.batch.budget import Budget
from splitbrain.harness.batch.failure_identity import JudgedRun
from splitbrain.harness.batch.judged_run import Job
from splitbrain.harness.batch.pool import Done, Pool, WorkerDied
from splitbrain.harness.batch.runner import Runner, Steps
from splitbrain.harness.plans.plan import Plan

SIMULATED, REAL = (Plan.build({"target": "raft", "cluster": cluster}) for cluster in ("sim", "process"))


def job(seed: int, plan: Plan = SIMULATED) -> Job:
    return Job(plan.model_copy(update={"seed": seed}))


def passes(job: Job) -> Done:
    return Done(job, JudgedRun(job.plan.seed, (), "", "", 0, 0.0, 1.0, cpu_s=1.0))


class LatestFirst(Pool):
    """A pool in which the latest job ends first. `together` has the seeds that were in progress before each end."""

    def __init__(self, workers: int, end: Callable[[Job], Done] = passes) -> None:
        super().__init__(workers)
        self.together: list[list[int]] = []
        self._end = end
        self._jobs: list[Job] = []

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._jobs.clear()

    @property
    def tags(self):
        return list(self._jobs)

    def begin(self, tag, *_):
        self._jobs.append(tag)

    def done(self, timeout_s=None):
        self.together.append([job.plan.seed for job in self._jobs])
        yield self._end(self._jobs.pop())


@pytest.fixture(autouse=True)
def only_runs_cost_time(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(process, "process_cpu_s", lambda: 0.0)
    monkeypatch.setattr(process, "_account", process._Account())


def seeds(results) -> list[int]:
    return [run.seed for _, run in results]


@pytest.mark.parametrize("workers", [1, 2, 5])
def test_results_keep_the_order_of_their_jobs(workers: int) -> None:
    assert seeds(Runner(LatestFirst(workers)).results(map(job, range(30)))) == list(range(30))


def test_a_slow_run_holds_up_the_others_only_after_a_few_more() -> None:
    pool = LatestFirst(2)
    assert seeds(islice(Runner(pool).results(map(job, count())), 1)) == [0]
    assert pool.together == [*([0, seed] for seed in range(1, 8)), [0]]


def test_a_repeated_job_has_a_result_each_time() -> None:
    assert seeds(Runner(LatestFirst(2)).results(3 * [job(7)])) == [7, 7, 7]


def test_a_job_that_an_earlier_caller_has_left_is_neither_awaited_nor_yielded() -> None:
    runner = Runner(LatestFirst(2))
    assert seeds(islice(runner.as_completed(map(job, (0, 1))), 1)) == [1]
    assert seeds(runner.results([job(2)])) == [2]
    assert [left.plan.seed for left in runner.running] == [0]


def test_a_run_on_real_nodes_executes_alone() -> None:
    pool = LatestFirst(4)
    jobs = [job(0), job(1), job(2, REAL), job(3, REAL), job(4)]
    assert seeds(Runner(pool).results(jobs)) == [0, 1, 2, 3, 4]
    assert pool.together == [[0, 1], [0], [2], [3], [4]]


def test_results_end_where_the_budget_does() -> None:
    runner = Runner(LatestFirst(2), budget=Budget(cpu_s=3.5))
    assert seeds(runner.results(map(job, range(10)))) == [0, 1, 2]
    assert (runner.unfinished, runner.budget.is_spent, runner.run(job(3))) == (1, True, None)


def test_no_result_follows_a_run_that_was_stopped() -> None:
    runner = Runner(LatestFirst(3, lambda job: Done(job, is_stopped=True) if job.plan.seed == 1 else passes(job)))
    assert (seeds(runner.results(map(job, range(3)))), runner.unfinished) == ([0], 1)


@pytest.mark.parametrize(("error", "problem"), [(UsageError("no node"), "no node"), (KeyError(), "Traceback")])
def test_the_error_of_a_job_is_its_result(error: Exception, problem: str) -> None:
    run = Runner(LatestFirst(1, lambda job: Done(job, failure=error, traceback="Traceback"))).run(job(4))
    assert (run.seed, run.error, run.result.verdict.value, run.result.why) == (4, error, "error", problem)


def doubling(seed: int, runs: int) -> Steps[int]:
    for _ in range(runs):
        seed = 2 * (yield job(seed)).seed
    return seed


@pytest.mark.parametrize("workers", [1, 2])
def test_experiments_share_the_workers(workers: int) -> None:
    pool = LatestFirst(workers)
    experiments = {"long": doubling(1, 3), "empty": doubling(5, 0), "short": doubling(3, 1)}
    assert dict(Runner(pool).conduct(experiments)) == {"long": 8, "empty": 5, "short": 6}
    assert len(pool.together[0]) == workers


def test_an_experiment_that_the_budget_cuts_short_has_no_finding() -> None:
    runner = Runner(LatestFirst(1), budget=Budget(cpu_s=3.5))
    assert (dict(runner.conduct({"first": doubling(1, 2), "second": doubling(1, 2)})), runner.unfinished) == (
        {"first": 4},
        1,
    )


def test_workers_that_keep_dying_are_no_accident() -> None:
    runner = Runner(LatestFirst(1, lambda job: Done(job, failure=WorkerDied("killed"))))
    with pytest.raises(HarnessError, match="6 worker processes died, most recently in 5: killed"):
        list(runner.conduct({number: doubling(1, 1) for number in range(20)}))
