"""A budget begins only the runs that fit, and stops those that outlast it."""

import math
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from itertools import count
from pathlib import Path
from random import Random
from types import SimpleNamespace
from typing import Any, Self

import pytest

from splitbrain.harness.basics import invocation, process
from splitbrain.harness.basics.process import Cost
from splitbrain.harness.batch.budget import Budget, Estimates
from splitbrain.harness.batch.failure_identity import JudgedRun
from splitbrain.harness.batch.judged_run import Job
from splitbrain.harness.batch.pool import Done, Pool, WorkerPool, spare_task
from splitbrain.harness.batch.runner import Runner
from splitbrain.harness.plans.plan import Plan
from tests.harness.batch.test_worker_processes import linger, until

SIMULATED = Plan.build({"target": "raft", "time": 4})


def real(time_s: float) -> Plan:
    return Plan.build({"target": "raft", "cluster": "process", "time": time_s, "settle": 2})


def test_a_real_run_takes_its_own_time_and_the_observed_start_and_teardown() -> None:
    estimates = Estimates()
    assert estimates.of(real(10)) == Cost(wall_s=12)
    estimates.learn(real(10), Cost(wall_s=42, cpu_s=1))
    assert estimates.of(real(60)).wall_s == 92
    assert estimates.of(SIMULATED) == Cost()


def test_an_estimate_follows_the_size_of_the_plan_and_ignores_an_outlier() -> None:
    estimates = Estimates()
    estimates.size_of = lambda plan: plan.time
    for cpu_s in (2, 50, 2):
        estimates.learn(SIMULATED, Cost(2 * cpu_s, cpu_s))
    assert estimates.of(SIMULATED.model_copy(update={"time": 12})) == Cost(12, 6)


class Machine(Pool):
    """A pool in virtual time, in which each task uses one core for a random duration."""

    def __init__(self, workers: int, random: Random, mean_s: float, *, sees_cpu_time: bool) -> None:
        super().__init__(workers)
        self.now_s = 0.0
        self.sees_cpu_time = sees_cpu_time
        self._random, self._mean_s = random, mean_s
        self._tasks: dict[int, tuple[float, float]] = {}

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        pass

    @property
    def tags(self) -> list[Any]:
        return list(self._tasks)

    def begin(self, tag: Any, function: Callable[..., Any], *args: Any) -> None:
        limit_s = math.inf if self.sees_cpu_time else args[-1]
        self._tasks[tag] = self.now_s, self.now_s + min(self._random.expovariate(1 / self._mean_s), limit_s)

    def done(self, timeout_s: float | None = None) -> Iterator[Done]:
        tag = min(self._tasks, key=lambda tag: self._tasks[tag][1])
        began_s, end_s = self._tasks[tag]
        self.now_s = min(end_s, self.now_s + (timeout_s or math.inf))
        if self.now_s == end_s:
            del self._tasks[tag]
            yield Done(tag, JudgedRun(1, (), "", "", 0, 0.0, end_s - began_s, cpu_s=end_s - began_s))

    def running_cpu_s(self) -> float:
        return sum(self.now_s - began_s for began_s, _ in self._tasks.values()) if self.sees_cpu_time else 0


class LocalMachine(Machine):
    def stop(self) -> None:
        self._tasks = {tag: (began_s, self.now_s) for tag, (began_s, _) in self._tasks.items()}


@pytest.mark.parametrize("sees_cpu_time", [True, False], ids=["local", "remote"])
@pytest.mark.parametrize("limit", [Cost(100, math.inf), Cost(math.inf, 100), Cost(50, 100)], ids=str)
def test_parallel_runs_of_any_cost_use_a_budget_and_stay_within_a_tenth_of_it(
    monkeypatch: pytest.MonkeyPatch, limit: Cost, sees_cpu_time: bool
) -> None:
    monkeypatch.setattr(process, "process_cpu_s", lambda: 0.0)
    monkeypatch.setattr(process, "_account", process._Account())
    monkeypatch.setattr("splitbrain.harness.batch.budget.local_processors", lambda: 16)
    for seed in range(15):
        random = Random(seed)
        mean_s = random.choice([5, 20, 500])
        machine = LocalMachine if sees_cpu_time else Machine
        pool = machine(random.randint(1, 16), random, mean_s, sees_cpu_time=sees_cpu_time)
        monkeypatch.setattr(process, "time", SimpleNamespace(monotonic=lambda pool=pool: pool.now_s))
        budget = Budget(limit.wall_s, limit.cpu_s)
        run_all(budget, pool)
        assert budget.used.is_below(limit * 1.1), seed
        assert budget.used_share > (0.75 if mean_s == 5 else 0), seed


def test_a_long_run_on_an_idle_machine_earns_no_time_for_a_busy_one(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(process, "process_cpu_s", lambda: 0.0)
    monkeypatch.setattr(process, "_account", process._Account())
    pool = LocalMachine(1, Random(1), mean_s=1e6, sees_cpu_time=True)
    monkeypatch.setattr(process, "time", SimpleNamespace(monotonic=lambda: pool.now_s))
    budget = Budget(wall_s=60)
    budget.made_up_s_max = 540
    run_all(budget, pool)
    assert 60 <= pool.now_s <= 66


def test_a_wait_for_runs_that_cannot_be_stopped_is_announced_once(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    pool = Machine(1, Random(0), mean_s=1e6, sees_cpu_time=False)
    monkeypatch.setattr(process, "_account", process._Account())
    monkeypatch.setattr(process, "time", SimpleNamespace(monotonic=lambda: pool.now_s))
    budget = Budget(wall_s=100)
    pool.begin("late", print, 200)
    assert [done.tag for done in budget.wait(pool)] == ["late"]
    assert caplog.text.count("runs that cannot be stopped") == 1


def run_all(budget: Budget, pool: Machine) -> None:
    runner = Runner(pool, budget=budget)
    list(runner.as_completed(Job(SIMULATED) if runner.admits(SIMULATED) else None for _ in count()))


def compute_in_a_child(ended: str) -> None:
    child = subprocess.Popen([sys.executable, "-c", "while True: pass"])
    try:
        child.wait()
    finally:
        child.kill()
        child.wait()
        Path(ended).touch()


@pytest.mark.system
@pytest.mark.linux
@pytest.mark.spawned_workers
def test_the_children_of_a_run_in_progress_count_and_the_run_cleans_up(tmp_path: Path) -> None:
    with WorkerPool(1) as pool:
        pool.begin("ready", real, 1)  # the import of this module must not use up the budget
        list(pool.done())
        budget = Budget(cpu_s=0.5)
        pool.begin("endless", compute_in_a_child, str(tmp_path / "ended"))
        [done] = budget.wait(pool)
        assert (done.tag, done.is_stopped, pool.busy) == ("endless", True, 0)
    assert (tmp_path / "ended").exists()
    assert budget.used.cpu_s >= 0.4
    assert not budget.fits(SIMULATED)


def start_and_linger(folder: Path) -> None:
    with invocation.slow_step("simulating the first start"):
        (folder / "began").touch()
        until(folder / "go on")
        (folder / "finished").touch()
    linger(str(folder / "lingers"), str(folder / "ended"))


def find_a_violation(folder: Path) -> str:
    spare_task()
    (folder / "began").touch()
    until(folder / "go on")
    return "violation"


def outlasting(task: Callable[[Path], object], folder: Path) -> Done:
    """Returns the end of a task that is still at work half a second after it was asked to stop."""
    budget = Budget(wall_s=0.001)
    with WorkerPool(1) as pool:
        pool.begin("task", task, folder)
        assert until(folder / "began")
        pool.stop()
        time.sleep(0.5)
        (folder / "go on").touch()
        [done] = budget.wait(pool)
    return done


@pytest.mark.system
def test_a_first_start_is_finished_before_its_run_is_stopped(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    assert outlasting(start_and_linger, tmp_path).is_stopped
    assert (tmp_path / "finished").exists()
    assert "the budget was exceeded to finish simulating the first start" in caplog.text


@pytest.mark.system
def test_a_run_that_has_found_a_violation_is_not_stopped(tmp_path: Path) -> None:
    assert outlasting(find_a_violation, tmp_path).result == "violation"
