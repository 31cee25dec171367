"""The plans of a target's schedules, and the runs that measure it."""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence
from pathlib import Path
from random import Random
from typing import Any

from splitbrain.harness.batch.judged_run import Observe
from splitbrain.harness.batch.runner import step_through
from splitbrain.harness.plans import targets
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.search.catalogue import catalogue
from splitbrain.harness.search.drafts import drafts
from splitbrain.harness.search.measuring import Batch, measuring_runs
from splitbrain.harness.search.plans import plan_of
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.readings import Instruments, Readings
from splitbrain.harness.search.space import Bounds, SearchSpace, menu

Execute = Callable[[Sequence[Plan], Observe[Readings | None]], Sequence[Readings | None]]
"""A function that runs plans with an observer. It returns what the observer saw, or None for a run that did not end."""


def described(folder: Path, **fields: Any) -> SearchSpace:
    """The search space of a target file with the given fields."""
    (folder / "system.yaml").write_text(json.dumps(fields))
    return menu(PluginSpec.of(targets.expand_target({"name": str(folder / "system.yaml")}, folder)), Bounds())


def first_plans(space: SearchSpace, profile: Profile, depth: int = 0, seed: int = 1) -> list[tuple[str, Plan]]:
    """The name of each possible schedule, with the plan of its first draft."""
    random = Random(seed)
    return [
        (schedule.name, plan_of(space, profile, draft, seed, depth))
        for schedule in catalogue(space, profile, depth, random)
        for draft in drafts(space, schedule, random)[:1]
    ]


def plans_named(name: str, space: SearchSpace, profile: Profile, **options: int) -> list[Plan]:
    return [plan for schedule, plan in first_plans(space, profile, **options) if schedule == name]


def measure(menu: SearchSpace, first_seed: int, execute: Execute, try_out: Execute | None = None) -> Profile:
    """Executes the runs that measure, and returns what they showed. Without `try_out`, the trials are omitted."""

    def readings_of(batch: Batch) -> Sequence[Readings | None]:
        run = try_out if batch.is_trial else execute
        return run(batch.plans, Instruments) if run else [None] * len(batch.plans)

    return step_through(measuring_runs(menu, first_seed), readings_of)
