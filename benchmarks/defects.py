"""Measures how much CPU time the default campaign needs to find a published defect in the affected version.

A NAME is a defect that a later version fixed (`splitbrain bugs`). A campaign ends at the first violation that has the
defect's symptom, or when it has used `--budget`.
"""

from __future__ import annotations

import tempfile
from functools import partial
from pathlib import Path

from benchmarks.common import Parser, one_of, positive
from benchmarks.mutation.first_violation import search
from splitbrain.harness.batch.campaign.record import Run
from splitbrain.harness.batch.published import catalog
from splitbrain.harness.batch.selftest import APART
from splitbrain.harness.contracts.faults import RESTARTS
from splitbrain.harness.running.execution.installing import download
from splitbrain.harness.running.planning.experiment import Experiment, resolve
from splitbrain.harness.running.planning.plan import Plan

SMOKE_DEFECT = "pysyncobj-restart"


def shows(bug: catalog.PublishedBug, experiment: Experiment, run: Run) -> bool:
    """Returns whether a run shows the bug's symptom and injected at least one fault that the bug needs.

    A defect that needs a restart counts only in runs with a restart. A defect of a single node counts only in runs with
    a single node, and a defect of a cluster only in the others.
    """
    checkers = {claim.id: claim.expect.name for claim in experiment.target.claims}
    symptoms = {name for one in run.failures for name in (one.anomaly, checkers.get(one.claim))}
    plan = bug.plan_of(bug.broken, 0)
    needed = set(plan.families).intersection(RESTARTS) or set(plan.families)
    is_alike = (run.nodes == 1) == (plan.nodes == 1) and not needed.isdisjoint(run.applied)
    return not symptoms.isdisjoint(bug.shows_as) and (is_alike or not plan.families)


def fixed_defects() -> dict[str, catalog.PublishedBug]:
    return {bug.name: bug for bug in map(catalog.load, catalog.names()) if bug.kind is catalog.Kind.FIXED}


def parser() -> Parser:
    parser = Parser(__doc__, runs=1)
    parser.add_argument("names", nargs="*", metavar="NAME", type=one_of(*fixed_defects()), help="by default, all")
    parser.add_argument("--budget", type=positive, default=600, help="CPU seconds per campaign")
    parser.add_argument("--runs", type=positive, default=APART, help="maximum number of runs per campaign")
    parser.add_argument("--seed", type=positive, default=1, help="first seed")
    parser.add_argument("--work", type=Path, help="directory that retains the runs")
    return parser


def main() -> None:
    options = parser().parse()
    fixed = fixed_defects()
    with tempfile.TemporaryDirectory(prefix="splitbrain-defects-") as temporary:
        work = (options.work or Path(temporary)).resolve()
        for bug in (fixed[name] for name in options.names or ([SMOKE_DEFECT] if options.smoke else fixed)):
            plan = bug.plan_of(bug.broken, 0)
            target = f"{plan.target.name}@{bug.broken.version}"
            experiment = resolve(Plan.build({"target": target, "workload": plan.workload.name}))
            download(experiment)  # beforehand, so that it is not measured
            is_sought = partial(shows, bug, experiment)
            done = search(target, work / bug.name, options.seed, options.budget, options.runs, is_sought=is_sought)
            print(f"{bug.name:26} {done}", flush=True)


if __name__ == "__main__":
    main()
