"""The runner, which executes the jobs of every command with many runs, on local workers or on Ray.

A command only says which `Job` comes next, and gets a `JudgedRun` for each. It does so in one of three ways:

- `results` takes jobs that are known in advance, and yields the runs in their order.
- `conduct` takes experiments, in each of which the next job depends on the last run.
- `as_completed` serves a search, which chooses each job when a worker is free, from the runs that have ended by then.

None of them raises the error of a job. It is the run's `error`, because only the command knows what that means.
"""

from collections import deque
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Self, cast

from splitbrain.harness.basics.errors import HarnessError, SplitbrainError
from splitbrain.harness.batch import machines
from splitbrain.harness.batch.budget import Budget
from splitbrain.harness.batch.failure_identity import JudgedRun
from splitbrain.harness.batch.judged_run import Job, execute
from splitbrain.harness.batch.pool import Done, Pool, WorkerDied
from splitbrain.harness.plans.plan import Plan

_AHEAD = 4
"""How many results per worker may wait for that of an earlier job."""

_DEATHS_MAX = 5
"""More dead workers than this suggest a problem that would kill every worker."""

type Steps[Finding] = Generator[Job, JudgedRun, Finding]
"""An experiment. It yields what to run next, receives the run, and returns what it has found out.

It starts no run itself, so it knows nothing of workers and budgets, and a test can send it any results.
"""


class Runner:
    """A context manager that executes jobs within a budget. Leaving the block ends the runs in progress.

    An interrupt therefore needs no further handling: each run removes its cluster, and no worker remains.

    Attributes:
        budget: The limits of all jobs. A command may replace it between its stages.
        watch: A callback for a progress line. It gets the jobs in progress whenever no more can begin.
        unfinished: How often the budget has ended `results` or an experiment early.
    """

    def __init__(self, pool: Pool, runs_root: Path | None = None, budget: Budget | None = None) -> None:
        """Runs are saved below `runs_root`. Without it, no job may keep its run."""
        self.budget = budget or Budget()
        self.watch: Callable[[Sequence[Job]], object] = lambda jobs: None
        self.unfinished = 0
        self._pool = pool
        self._runs_root = runs_root

    def __enter__(self) -> Self:
        self._pool.__enter__()
        return self

    def __exit__(self, *_: object) -> None:
        self._pool.__exit__(None, None, None)
        self.budget.forget_running()

    def follow(self, hear: Callable[[Job, tuple[str, float]], object]) -> None:
        """Calls `hear` with the phase and the virtual time of each local job that `reports_progress`."""
        self._pool.hear = hear

    @property
    def running(self) -> list[Job]:
        return self._pool.tags

    def admits(self, plan: Plan) -> bool:
        """Returns whether a run may begin now. One on real nodes executes alone, because its latencies are checked."""
        plans = [plan, *(job.plan for job in self.running)]
        would_disturb = len(plans) > 1 and any(one.cluster.name != "sim" for one in plans)
        return not would_disturb and self.budget.admits(plan, self._pool)

    def as_completed(self, jobs: Iterator[Job | None]) -> Generator[tuple[Job, JudgedRun]]:
        """Begins a job whenever a worker is free, and yields each run as it ends. The caller may stop at any run.

        `jobs` must yield only what the runner `admits`. It yields None to wait until a run has ended. If none is in
        progress, that is the end.
        """
        own: set[Job] = set()  # the workers may still be busy with jobs that an earlier caller has left
        while True:
            try:
                while self._pool.free and (job := next(jobs)):
                    own.add(job)
                    cpu_limit_s = self.budget.begin(job, job.plan, self._pool)
                    self._pool.begin(job, execute, replace(job, tag=None), self._runs_root, cpu_limit_s)
            except StopIteration:
                if not own:
                    self.watch(())
                    return
            self.watch(self.running)
            if not self.running:
                return
            for done in list(self.budget.wait(self._pool)):
                if done.tag in own:
                    own.remove(done.tag)
                    yield done.tag, _run_of(done)

    def results(self, jobs: Iterable[Job]) -> Generator[tuple[Job, JudgedRun]]:
        """Yields whole runs in the order of their jobs, until the budget has no room. The caller may stop at any run.

        The order keeps conclusions independent of the number of workers, and of which runs end sooner.
        """
        begun: dict[Job, JudgedRun | None] = {}
        is_refused = False

        def admitted() -> Iterator[Job | None]:
            nonlocal is_refused
            for job in map(replace, jobs):  # a copy has its own identity, even if a job is repeated
                # The runs in progress may cost less than expected, or make this one needless.
                while is_refused := len(begun) >= _AHEAD * self._pool.count or not self.admits(job.plan):
                    yield None
                begun[job] = None
                yield job

        for ended, run in self.as_completed(admitted()):
            begun[ended] = run
            while begun and (oldest := begun[first := next(iter(begun))]):
                if oldest.is_cut_off:
                    self._give_up()
                    return
                del begun[first]
                yield first, oldest
        if is_refused:
            self._give_up()

    def run(self, job: Job) -> JudgedRun | None:
        """Executes one job. Returns None if the budget has no room for its whole run."""
        return next((run for _, run in self.results([job])), None)

    def conduct[Key, Finding](self, experiments: Mapping[Key, Steps[Finding]]) -> Generator[tuple[Key, Finding]]:
        """Executes experiments side by side, and yields the finding of each as it ends.

        They begin in their order. One for which the budget has no room yields nothing. Raises `HarnessError` if
        workers keep dying.
        """
        unbegun, findings = deque(experiments), deque[tuple[Key, Finding]]()
        waiting: deque[Job] = deque()

        def advance(key: Key, run: JudgedRun | None) -> None:
            try:
                waiting.append(replace(experiments[key].send(run) if run else next(experiments[key]), tag=key))
            except StopIteration as end:
                findings.append((key, end.value))

        def admitted() -> Iterator[Job | None]:
            while True:
                while unbegun and not waiting:
                    advance(unbegun.popleft(), None)
                yield waiting.popleft() if waiting and self.admits(waiting[0].plan) else None

        deaths = 0
        for job, run in self.as_completed(admitted()):
            deaths += isinstance(run.error, WorkerDied)
            if deaths > _DEATHS_MAX:
                raise HarnessError(f"{deaths} worker processes died, most recently in {job.tag}: {run.problem}")
            if run.is_cut_off:
                self._give_up()
            else:
                advance(job.tag, run)
            while findings:
                yield findings.popleft()
        yield from findings
        if waiting:
            self._give_up()

    def _give_up(self) -> None:
        self.unfinished += 1
        self.budget.is_exhausted = True


def runner_for(
    plans: Sequence[Plan],
    runs_root: Path | None = None,
    budget: Budget | None = None,
    *,
    jobs: int | None = None,
    ray: str | None = None,
) -> Runner:
    """Returns the runner for the options `--jobs` and `--ray`. For `plans` and the errors, see `choose_pool`."""
    count, pool = machines.choose_pool(ray, jobs, plans)
    return Runner(pool(count), runs_root, budget)


def _run_of(done: Done) -> JudgedRun:
    """The problem of a job that has raised is the message of a `SplitbrainError`, or else the traceback."""
    if done.result:
        return cast("JudgedRun", done.result)
    problem = str(done.failure) if isinstance(done.failure, SplitbrainError) else done.traceback
    nothing = JudgedRun(done.tag.plan.seed, (), problem, "", 0, 0.0, 0.0)
    if done.is_stopped:
        return replace(nothing, is_cut_off=True, is_abandoned=True)
    return replace(nothing, error=done.failure, traceback=done.traceback)


def step_through[Step, Result, Finding](
    steps: Generator[Step, Result, Finding], execute: Callable[[Step], Result]
) -> Finding:
    """Executes an experiment whose steps need not be single jobs, and returns its finding."""
    try:
        step = next(steps)
        while True:
            step = steps.send(execute(step))
    except StopIteration as end:
        return cast("Finding", end.value)
