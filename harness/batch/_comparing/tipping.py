# mypy: disallow-any-explicit
"""The highest load that a contender with a capacity serves, and the highest from which it recovers."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from splitbrain.harness.batch._overload import Gauge, Reading, Search, Step, Subject, TippingPoint, share_claims
from splitbrain.harness.contracts._documents.comparison import Targets
from splitbrain.harness.running._launch.run import launch, record_and_judge
from splitbrain.harness.running.planning._resolving.experiment import resolve
from splitbrain.harness.running.planning.plan import Plan

FIELD: Final = "overload"
"""The field of a contender's figures that holds its `TippingPoint`."""


def subject_of(plan: Plan) -> Subject | None:
    """Returns what to search, if a contender has a capacity and its workload has a rate."""
    experiment = resolve(plan)
    subject = Subject(experiment, next(iter(share_claims(experiment.claims)), None))
    return subject if subject.capacities and subject.has_rate else None


def search(plan: Plan, tell: Callable[[tuple[str, float]], None]) -> TippingPoint:
    """Executes the search for a plan that has a subject. Its runs are not saved."""

    def execute(step: Step) -> Reading:
        tell((f"{step.plan.workload.options['rate']:g} requests a second", 0.0))
        with launch(resolve(step.plan)) as run:
            return Gauge(run.experiment).seen(record_and_judge(run.experiment, run.folder))

    subject = subject_of(plan)
    assert subject is not None, "the caller has asked for the subject"
    return Search(subject, execute).tipping_point()


def table(targets: Targets) -> list[list[str]]:
    """Returns the headings and the rows of the table of loads, or no rows at all if no contender has a capacity."""
    rows = []
    for label, figures in targets.items():
        if FIELD in figures:
            found = TippingPoint.model_validate(figures[FIELD])
            tipped = f"{found.trigger} at {found.tipped:g}/s" if found.tipped else ""
            remark = "; ".join(filter(None, (tipped, found.gap))) or "none seen"
            rows.append([label, found.served_text, found.recovered_text, remark])
    return (
        [["target", "highest load served", "highest load recovered from", "lasting overload after"], *rows]
        if rows
        else []
    )
