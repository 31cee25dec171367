"""How many runs a campaign needs to the first violation of each bug, guided against blind.

    python -m benchmarks.guided [--bug NAME ...] [--repeat 5] [--runs 100]

The bugs are all planted ones, and those of `splitbrain bugs` that break a claim of their target: a campaign looks for
no others. For each, `--repeat` campaigns of either kind start from different seeds, and the median of their runs is
printed; `>` means that it is more than `--runs`. Wanted: at least 3 times fewer runs in the geometric mean of the ten
bugs that take the blind search longest, and for no bug more than 1.2 times more.
"""

from __future__ import annotations

import argparse
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from statistics import geometric_mean

from splitbrain.harness.contracts.target import optional
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.many.campaign.features import Features
from splitbrain.harness.many.campaign.guide import Blind, Guided
from splitbrain.harness.many.campaign.menu import Bounds, menu
from splitbrain.harness.many.campaign.seen import Seen
from splitbrain.harness.many.parallel import Lost, Task, perform, processors
from splitbrain.harness.many.published import catalog
from splitbrain.harness.many.selftest import APART, subjects
from splitbrain.harness.running.determinism import pin_hashes
from splitbrain.harness.running.experiment import resolve
from splitbrain.harness.running.plan import Part, Plan
from splitbrain.harness.running.registries.package import Package
from splitbrain.harness.running.run import admit, attempt
from splitbrain.harness.running.runs import RunFolder

HARDEST = 10

Results = dict[str, tuple[bool, Seen | None]]
"""What `run` returned, by plan. Both searches make some of the same plans, and equal plans give equal runs."""


@dataclass(frozen=True, slots=True)
class Subject:
    """A target with a bug. `name` is what `--bug` selects."""

    name: str
    target: Part
    bounds: Bounds
    packages: tuple[Package, ...] = ()

    @property
    def label(self) -> str:
        """As the table shows it."""
        return f"{self.target.name} {self.name}"


def planted() -> list[Subject]:
    """All bugs of the bundled stores."""
    return [
        Subject(bug.name, Part(name=name, options={"bug": bug.name}), Bounds())
        for name, target in subjects().items()
        for bug in optional(target, "bugs")
    ]


def published() -> list[Subject]:
    """The affected versions, with the nodes and the length of each bug's plan; workload and faults are searched for."""
    plans = {bug.name: bug.plan_of(bug.broken, 0) for bug in map(catalog.load, catalog.names())}
    return [
        Subject(name, plan.target, Bounds(nodes=plan.nodes, time_s=plan.time), tuple(plan.packages))
        for name, plan in plans.items()
        if not plan.expect
    ]


def run(plan: Plan) -> tuple[bool, Seen | None]:
    """Whether a claim is violated, and what the search learns."""
    experiment = resolve(plan)
    admit(experiment)
    observer = Features(experiment)
    with tempfile.TemporaryDirectory(prefix="splitbrain-guided-") as place:
        outcome = attempt(observer.experiment, RunFolder.create(Path(place), plan.target.name, plan.seed))
        return any(claim.verdict is Verdict.FAIL for claim in outcome.claims), observer.seen(outcome)


def campaign(subject: Subject, guided: bool, first: int, results: Results) -> Iterator[bool]:
    """For run after run, whether a claim has been violated by then. No run is made after the first violation."""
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
    """The median number of runs; `runs_max` + 1 if it is more. The campaigns advance together until most have found a
    violation: the slower ones cannot change the median."""
    for runs in range(1, runs_max + 1):
        if 2 * sum(map(next, campaigns)) > len(campaigns):
            return runs
    return runs_max + 1


def search(subject: Subject, firsts: Sequence[int], runs_max: int) -> tuple[str, int, int]:
    """The subject's label, and the medians of blind and of guided campaigns that start from these seeds."""
    results: Results = {}
    blind, guided = (
        median_runs([campaign(subject, guided, first, results) for first in firsts], runs_max)
        for guided in (False, True)
    )
    return subject.label, blind, guided


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bug", action="append", help="only this one; may be given several times")
    parser.add_argument("--repeat", type=int, default=5)
    parser.add_argument("--runs", type=int, default=100)
    parser.add_argument("--seed", type=int, default=1, help="the first seed of the first campaign")
    parser.add_argument("--jobs", type=int, default=processors())
    asked = parser.parse_args()
    if not 0 < asked.runs <= APART:
        parser.error(f"--runs is 1 to {APART}")
    known = [*planted(), *published()]
    if unknown := set(asked.bug or ()) - {subject.name for subject in known}:
        parser.error(f"no campaign looks for {', '.join(sorted(unknown))}")
    firsts = [asked.seed + APART * number for number in range(asked.repeat)]
    tasks = [
        Task(subject.label, search, (subject, firsts, asked.runs))
        for subject in known
        if not asked.bug or subject.name in asked.bug
    ]
    medians: dict[str, tuple[int, int]] = {}
    for result in perform(tasks, asked.jobs):
        if isinstance(result, Lost):
            raise SystemExit(f"{result.name}: {result.why}\n{result.traceback}")
        label, blind, guided = result
        medians[label] = blind, guided
    report(medians, asked.runs)


def report(medians: Mapping[str, tuple[int, int]], runs_max: int) -> None:
    """One line a bug, the hardest first, and what they come to."""
    ranked = sorted(medians, key=lambda bug: (-medians[bug][0], bug))
    print(f"{'bug':<42} {'blind':>7} {'guided':>7}  blind / guided")
    gains = []
    for bug in ranked:
        blind, guided = medians[bug]
        shown = [f"{'>' if runs > runs_max else ''}{min(runs, runs_max)}" for runs in (blind, guided)]
        gains.append(blind / guided)
        print(f"{bug:<42} {shown[0]:>7} {shown[1]:>7}  {gains[-1]:.2f}")
    hardest = gains[:HARDEST]
    print(f"the {len(hardest)} hardest: {geometric_mean(hardest):.2f} times fewer runs in the geometric mean")
    print(f"the worst of all: {1 / min(gains):.2f} times more runs")


if __name__ == "__main__":
    from benchmarks import guided  # workers find its functions by the name of a module, not as a script's

    pin_hashes()
    guided.main()
