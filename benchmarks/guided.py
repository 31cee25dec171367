"""Compares how many runs a campaign needs to find each bug, with a guided search and with a blind (random) search.

The benchmark covers all planted bugs, and the published bugs that violate a claim of their target. For each bug,
`--repeat` campaigns of each kind start from different seeds, and the median number of runs to the first violation is
printed. `>` means that the median exceeds `--runs`.
"""

from __future__ import annotations

import tempfile
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from statistics import geometric_mean

from benchmarks.common import Parser, positive
from splitbrain.harness.batch.campaign.features import Features
from splitbrain.harness.batch.campaign.guide import Blind, Guided
from splitbrain.harness.batch.campaign.observations import Observations
from splitbrain.harness.batch.campaign.search_space import Bounds, menu
from splitbrain.harness.batch.parallel import Lost, Task, perform, processors
from splitbrain.harness.batch.published import catalog
from splitbrain.harness.batch.selftest import APART, subjects
from splitbrain.harness.contracts.target import optional
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.downloads.package import Package
from splitbrain.harness.running.execution.determinism import pin_hashes
from splitbrain.harness.running.planning.experiment import resolve
from splitbrain.harness.running.planning.plan import Plan, PluginSpec
from splitbrain.harness.running.run import admit, attempt
from splitbrain.harness.running.run_directory import RunFolder

HARDEST = 10
SMOKE_BUG = "renews-stale"

Results = dict[str, tuple[bool, Observations | None]]
"""A cache of run results by plan. Runs are deterministic, and the two searches generate some identical plans."""


@dataclass(frozen=True, slots=True)
class Subject:
    """A target with a bug. `name` is the value that `--bug` selects."""

    name: str
    target: PluginSpec
    bounds: Bounds
    packages: tuple[Package, ...] = ()

    @property
    def label(self) -> str:
        return f"{self.target.name} {self.name}"


def planted() -> list[Subject]:
    return [
        Subject(bug.name, PluginSpec(name=name, options={"bug": bug.name}), Bounds())
        for name, target in subjects().items()
        for bug in optional(target, "bugs")
    ]


def published() -> list[Subject]:
    """Returns the published bugs, each with the affected version, node count and duration of its plan."""
    plans = {bug.name: bug.plan_of(bug.broken, 0) for bug in map(catalog.load, catalog.names())}
    return [
        Subject(name, plan.target, Bounds(nodes=plan.nodes, time_s=plan.time), tuple(plan.packages))
        for name, plan in plans.items()
        if not plan.expect
    ]


def run(plan: Plan) -> tuple[bool, Observations | None]:
    """Executes a plan. Returns whether a claim was violated, and the observations that guide the search."""
    experiment = resolve(plan)
    admit(experiment)
    observer = Features(experiment)
    with tempfile.TemporaryDirectory(prefix="splitbrain-guided-") as place:
        outcome = attempt(observer.experiment, RunFolder.create(Path(place), plan.target.name, plan.seed))
        return any(claim.verdict is Verdict.FAIL for claim in outcome.claims), observer.seen(outcome)


def campaign(subject: Subject, guided: bool, first: int, results: Results) -> Iterator[bool]:
    """Runs a campaign one step at a time. After each step, yields True if a violation has been found so far.

    Each step executes one run, until the first violation is found. Later steps yield True without running anything.
    """
    menus = [menu(subject.target, subject.bounds)]
    choice = Guided(menus, first, (), {}) if guided else Blind(menus)
    violated = False
    for seed in range(first, first + APART):
        if not violated:
            plan, varied = choice.plan(seed)
            if (key := plan.model_dump_json()) not in results:
                results[key] = run(plan.model_copy(update={"packages": list(subject.packages)}))
            violated, seen = results[key]
            choice.learn(seed, seen and seen.of(varied))
        yield violated


def median_runs(campaigns: Sequence[Iterator[bool]], runs_max: int) -> int:
    """Returns the median number of runs that the campaigns need to find a violation, capped at `runs_max` + 1.

    The campaigns advance in lockstep until a majority has found a violation, since the rest cannot change the median.
    """
    for runs in range(1, runs_max + 1):
        if 2 * sum(map(next, campaigns)) > len(campaigns):
            return runs
    return runs_max + 1


def search(subject: Subject, firsts: Sequence[int], runs_max: int) -> tuple[str, int, int]:
    """Searches for one bug with blind and with guided campaigns. Returns a label and each kind's median run count.

    One campaign of each kind starts at each seed in `firsts`.
    """
    results: Results = {}
    blind, guided = (
        median_runs([campaign(subject, guided, first, results) for first in firsts], runs_max)
        for guided in (False, True)
    )
    return subject.label, blind, guided


def parser() -> Parser:
    parser = Parser(__doc__, repeat=1, runs=1, jobs=1)
    parser.add_argument("--bug", action="append", help="measure only this bug; repeatable")
    parser.add_argument("--repeat", type=positive, default=5, help="campaigns of each kind per bug")
    parser.add_argument("--runs", type=positive, default=100, help="maximum number of runs per campaign")
    parser.add_argument("--seed", type=int, default=1, help="first seed of the first campaign")
    parser.add_argument("--jobs", type=positive, default=processors(), help="bugs to measure in parallel")
    return parser


def main() -> None:
    options = parser().parse()
    if options.runs > APART:
        parser().error(f"--runs must be at most {APART}, got {options.runs}")
    if options.smoke and not options.bug:
        options.bug = [SMOKE_BUG]
    known = [*planted(), *published()]
    if unknown := set(options.bug or ()) - {subject.name for subject in known}:
        parser().error(f"not a bug that a campaign can find: {', '.join(sorted(unknown))}")
    firsts = [options.seed + APART * number for number in range(options.repeat)]
    tasks = [
        Task(subject.label, search, (subject, firsts, options.runs))
        for subject in known
        if not options.bug or subject.name in options.bug
    ]
    medians: dict[str, tuple[int, int]] = {}
    for result in perform(tasks, options.jobs):
        if isinstance(result, Lost):
            raise SystemExit(f"{result.name}: {result.why}\n{result.traceback}")
        label, blind, guided = result
        medians[label] = blind, guided
    report(medians, options.runs)


def report(medians: Mapping[str, tuple[int, int]], runs_max: int) -> None:
    """Prints one line per bug, hardest first, followed by a summary."""
    ranked = sorted(medians, key=lambda bug: (-medians[bug][0], bug))
    print(f"{'bug':<42} {'blind':>7} {'guided':>7}  blind / guided")
    gains = []
    for bug in ranked:
        blind, guided = medians[bug]
        shown = [f"{'>' if runs > runs_max else ''}{min(runs, runs_max)}" for runs in (blind, guided)]
        gains.append(blind / guided)
        print(f"{bug:<42} {shown[0]:>7} {shown[1]:>7}  {gains[-1]:.2f}")
    hardest = gains[:HARDEST]
    print(f"geometric mean of blind / guided over the {len(hardest)} hardest: {geometric_mean(hardest):.2f}")
    print(f"lowest blind / guided: {min(gains):.2f}")


if __name__ == "__main__":
    from benchmarks import guided  # worker processes import task functions by module name

    pin_hashes()
    guided.main()
