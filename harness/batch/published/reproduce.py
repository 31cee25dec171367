# mypy: disallow-any-explicit
"""Reproduces a published bug by trying seeds until the bug occurs, and then checks that the fixed version passes."""

from __future__ import annotations

import math
import time
from collections import deque
from collections.abc import Generator, Iterable, Iterator
from contextlib import closing
from dataclasses import dataclass, replace
from pathlib import Path

from splitbrain.harness.batch._judged_runs.judged_run import Keep, run_and_judge
from splitbrain.harness.batch._known_failures.run_results import Judged
from splitbrain.harness.batch._workers.budget import Budget
from splitbrain.harness.batch._workers.worker_processes import WorkerPool
from splitbrain.harness.batch.published.catalog import PublishedBug, Release
from splitbrain.harness.contracts._documents.self_checks import ReproductionDocument, SeedDocument
from splitbrain.harness.contracts.errors import SplitbrainError
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._pass_rule.tally import Tally
from splitbrain.harness.running.execution._starting.installing import download
from splitbrain.harness.running.planning._resolving.experiment import resolve


@dataclass(frozen=True, slots=True)
class SeedResult:
    """The result of a run with one seed.

    If the bug occurred, `shown` is a pair of the violated claim's id and the violation's message. `problem` is the
    reason for an inconclusive run or an error.
    """

    seed: int
    verdict: Verdict
    shown: tuple[str, str] | None
    problem: str
    folder: str
    wall_s: float
    cpu_s: float = 0.0
    is_outage: bool = False

    def to_json(self) -> SeedDocument:
        claim, message = self.shown or (None, None)
        return {
            "seed": self.seed,
            "verdict": self.verdict.value,
            "claim": claim,
            "message": message,
            "problem": self.problem or None,
            "run": self.folder or None,
            "wall_s": round(self.wall_s, 1),
        }


@dataclass(frozen=True, slots=True)
class Reproduction:
    """The runs of a bug's affected version (`broken`) and fixed version (`repaired`).

    The affected version is run until the bug occurs, so only the last run in `broken` can show the bug.
    """

    bug: PublishedBug
    broken: tuple[SeedResult, ...]
    repaired: tuple[SeedResult, ...]
    seconds: float
    """The wall time until the bug occurred, excluding downloads."""
    is_cut_short: bool = False
    """True if a budget prevented some runs."""

    @property
    def found(self) -> SeedResult | None:
        return next((one for one in self.broken if one.shown), None)

    @property
    def verdict(self) -> Verdict:
        """The verdict of the reproduction. A pass needs the bug, and one pass of the fixed version if that ran."""
        is_searched = any(run.verdict in (Verdict.PASS, Verdict.FAIL) for run in self.broken)
        if self.found is None and is_searched and not self.is_cut_short:
            return Verdict.FAIL
        fixed = Tally.of(self.repaired)
        has_held = fixed.passes > 0 or not fixed.runs
        return fixed.verdict(is_enough=self.found is not None and has_held and not self.is_cut_short)

    def to_json(self) -> ReproductionDocument:
        return {
            "bug": self.bug.name,
            "verdict": self.verdict.value,
            "seconds": round(self.seconds, 1),
            "broken": {"version": self.bug.broken.version, "runs": [one.to_json() for one in self.broken]},
            "repaired": {"version": self.bug.repaired.version, "runs": [one.to_json() for one in self.repaired]},
        }


def reproduce(
    bug: PublishedBug,
    *,
    seeds_max: int,
    clean_seeds: int,
    jobs: int,
    runs: Path,
    budget_s: float = math.inf,
    cpu_budget_s: float = math.inf,
) -> Iterator[tuple[Release, SeedResult] | Reproduction]:
    """Yields the release and result of each finished run. The last item is the overall `Reproduction`.

    Raises an error if `download` fails or the plan is unsupported.
    """
    tried: dict[str, list[SeedResult]] = {"broken": [], "repaired": []}
    _download(bug, bug.broken)
    began = time.monotonic()
    budget = Budget(budget_s, cpu_budget_s)
    with closing(_runs(bug, bug.broken, range(seeds_max), jobs, runs, budget)) as results:
        for one in results:
            tried["broken"].append(one)
            yield bug.broken, one
            if one.shown:
                break
    seconds = time.monotonic() - began
    first = tried["broken"][-1].seed if tried["broken"] else 0
    if clean_seeds:
        _download(bug, bug.repaired)
    for one in _runs(bug, bug.repaired, range(first, first + clean_seeds), jobs, runs, budget):
        tried["repaired"].append(one)
        yield bug.repaired, one
    is_searched = len(tried["broken"]) == seeds_max or any(run.shown for run in tried["broken"])
    is_cut_short = not is_searched or len(tried["repaired"]) < clean_seeds
    yield Reproduction(bug, tuple(tried["broken"]), tuple(tried["repaired"]), seconds, is_cut_short)


def _download(bug: PublishedBug, release: Release) -> None:
    """Downloads a release before its runs start.

    A download failure is then reported only once, and the download does not count as run time.
    """
    download(resolve(bug.plan_of(release, 0)))


def _runs(
    bug: PublishedBug, release: Release, seeds: Iterable[int], jobs: int, runs: Path, budget: Budget
) -> Generator[SeedResult]:
    """Executes one run per seed in parallel, and yields the results in order of completion."""
    waiting = deque(seeds)
    budget.release()
    with WorkerPool(jobs) as workers:

        def begin_next() -> bool:
            if not (waiting and budget.admits(plan := bug.plan_of(release, waiting[0]), workers)):
                return False
            seed = waiting.popleft()
            budget.begin(seed, plan, workers)
            workers.begin(seed, _run, bug, release, seed, runs)
            return True

        for done in budget.results(workers, begin_next):
            if done.is_stopped:
                continue
            if isinstance(done.failure, SplitbrainError):
                raise done.failure
            yield done.result or SeedResult(done.tag, Verdict.ERROR, None, done.traceback or str(done.failure), "", 0.0)


def _run(bug: PublishedBug, release: Release, seed: int, runs: Path) -> SeedResult:
    plan = bug.plan_of(release, seed)
    expected = {claim.id: claim.expect.name for claim in resolve(plan).claims}
    run = run_and_judge(plan, plan.expect, runs, Keep.FAILURES)
    shown = next(filter(None, (_shown(bug, expected.get(one.claim, one.claim), one) for one in run.judged)), None)
    result = run.result_for([one if shown or one.claim in expected else _as_unrelated(one) for one in run.judged])
    problem = run.problem if result.verdict in (Verdict.PASS, Verdict.FAIL) else result.why
    return SeedResult(seed, result.verdict, shown, problem, run.folder, run.wall_s, run.cpu_s, result.is_outage)


def _as_unrelated(default: Judged) -> Judged:
    """Makes a violation of a default claim inconclusive. A crash, for example, usually comes from another defect."""
    if not default.sightings:
        return default
    return replace(default, verdict=Verdict.INCONCLUSIVE, why=default.sightings[0].message)


def _shown(bug: PublishedBug, check: str, judged: Judged) -> tuple[str, str] | None:
    if judged.verdict is not Verdict.FAIL:
        return None
    fitting = [one.message for one in judged.sightings if one.anomaly in bug.shows_as or check in bug.shows_as]
    if not fitting and check in bug.shows_as:
        fitting = [judged.why]
    return (judged.claim, fitting[0]) if fitting else None
