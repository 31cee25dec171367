"""Executes the plans of a campaign in parallel, and records the result of each run as soon as the run ends."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from splitbrain.harness.batch.campaign.guide import Blind, Choice
from splitbrain.harness.batch.campaign.observations import Derivation, Observations
from splitbrain.harness.batch.campaign.reached import Reached
from splitbrain.harness.batch.campaign.record import CHARS_MAX, Failure, Recorder, Run
from splitbrain.harness.batch.campaign.search_space import SearchSpace
from splitbrain.harness.batch.campaign.unchecked import Unplanned
from splitbrain.harness.batch.gate import judged_run
from splitbrain.harness.batch.gate.answer import fingerprint
from splitbrain.harness.batch.gate.judged_run import Judged, JudgedRun, Keep, Violation
from splitbrain.harness.batch.worker_processes import Done, Pool, WorkerPool
from splitbrain.harness.contracts.errors import HarnessError, SplitbrainError
from splitbrain.harness.contracts.observations import RECOVERY_S
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.running.planning import command_line
from splitbrain.harness.running.planning.plan import Plan

ERRORS_MAX = 5
"""The number of consecutive harness failures after which a campaign stops, since later runs would also fail."""

MESSAGE_CHARS_MAX = 1_000
"""The length limit for a violation's message. Messages can quote very large values. The run's report has more detail.
"""

_CLOSING_SHARE = 0.2
"""The last part of a campaign's runs or time. It is spent on the claims that no plan has covered, if there are any."""

_RECOVERIES = 10
"""A target gets at least this many times its usual recovery time to recover from all faults."""

Watch = Callable[[Sequence[Run], Sequence[Plan]], object]
"""A callback that reports a campaign's progress. It receives the runs finished so far and the plans now running."""


@dataclass(frozen=True, slots=True)
class Settings:
    """The limits for one `splitbrain campaign` command, and the policy for saving runs.

    No run starts after `budget_s` seconds of wall time. A run on real nodes starts only if enough of the budget is left
    to finish the run.
    """

    runs_root: Path
    workers: int
    runs_max: float = float("inf")
    budget_s: float = float("inf")
    keeping: Keep = Keep.FAILURES
    pool: Callable[[int], Pool] = WorkerPool
    quotas: Mapping[str, str] = field(default_factory=dict)
    value_size: int = 0
    recovery_s: float | None = None
    """The `recovery` of every plan. By default, it depends on the target."""


@dataclass(frozen=True, slots=True)
class StartedRun:
    """A run in progress.

    `seed` identifies the run in the campaign. `plan.seed` can differ, because a derived plan may keep the seed of the
    original run.
    """

    seed: int
    plan: Plan
    varied: Derivation | None
    is_searched: bool = True
    """False if the plan is not from the search, which therefore does not learn from the run."""


def run_campaign(
    menus: Sequence[SearchSpace],
    seeds: Iterator[int],
    recorder: Recorder,
    settings: Settings,
    watch: Watch,
    choice: Choice | None = None,
    unplanned: Unplanned | None = None,
) -> None:
    """Executes runs until the run limit or the time budget is reached.

    Seeds are assigned to the targets in turn. `choice` generates the plans, at random by default. The last runs check
    the claims that remain in `unplanned`. An interrupt stops the runs in progress and is re-raised; finished runs are
    already in the record. Raises `HarnessError` after `ERRORS_MAX` consecutive harness failures, and `RecordingError`
    if the record cannot be written.
    """
    search: Choice = choice or Blind(menus)
    seed = next(seeds)
    deadline = time.monotonic() + settings.budget_s
    width = settings.workers if all(menu.bounds.cluster == "sim" for menu in menus) else 1
    ended: list[Run] = []
    errors = 0
    reached = Reached()
    with settings.pool(width) as workers:

        def begin_next() -> bool:
            nonlocal seed
            if (runs_left := settings.runs_max - len(ended) - workers.busy) <= 0:
                return False
            if any(begun.seed < search.needs(seed) for begun in workers.tags):
                return False
            if unplanned and _is_closing(settings, runs_left, deadline - time.monotonic(), len(unplanned)):
                started = StartedRun(seed, unplanned.plan(seed), None, is_searched=False)
            else:
                started = StartedRun(seed, *search.plan(seed))
            fields = {
                "value_size": settings.value_size or started.plan.value_size,
                "recovery": _recovery_s(started.plan, menus, settings),
            }
            plan = started.plan.with_quotas(settings.quotas).model_copy(update=fields)
            started = replace(started, plan=plan)
            if time.monotonic() + _takes_s(plan) >= deadline:
                return False
            if unplanned:
                unplanned.started(plan)
            workers.begin(
                started,
                judged_run.run_and_judge,
                plan,
                [],
                settings.runs_root,
                settings.keeping,
                search.observe,
            )
            seed = next(seeds)
            return True

        for done in workers.results(begin_next, lambda: watch(ended, [begun.plan for begun in workers.tags])):
            run = _run(done, settings.runs_root)
            run = replace(run, properties=reached.news(run.target, done.result.properties if done.result else ()))
            seen = _seen(done)
            recorder.append({"run": run.to_json() | ({"seen": seen.to_json()} if seen else {})})
            search.learn(run.seed, seen)
            ended.append(run)
            is_nodes_doing = done.result is not None and done.result.has_exceeded_quota
            errors = errors + 1 if run.verdict is Verdict.ERROR and not is_nodes_doing else 0
            if errors >= ERRORS_MAX:
                raise HarnessError(f"the harness failed in {errors} runs in a row; last error: {run.problem}")


def _recovery_s(plan: Plan, menus: Sequence[SearchSpace], settings: Settings) -> float:
    """Returns the time within which the target of a plan must recover from all faults."""
    if settings.recovery_s is not None:
        return settings.recovery_s
    declared_s = max((menu.recovery_s or 0 for menu in menus if menu.target.name == plan.target.name), default=0)
    return plan.recovery or max(RECOVERY_S, _RECOVERIES * declared_s, 2 * plan.settle)


def _is_closing(settings: Settings, runs_left: float, left_s: float, claims: int) -> bool:
    """Returns whether the next run must check one of the `claims` that no plan has covered."""
    return runs_left <= min(claims, _CLOSING_SHARE * settings.runs_max) or left_s < _CLOSING_SHARE * settings.budget_s


def _takes_s(plan: Plan) -> float:
    """Returns a lower bound on a run's wall time, which is 0 for a simulated run."""
    return 0 if plan.cluster.name == "sim" else plan.time + plan.settle


def _run(done: Done, runs_root: Path) -> Run:
    begun: StartedRun = done.tag
    plan = begun.plan
    found: JudgedRun = done.result or _failed(begun.seed, done)
    promised = [judged for judged in found.judged if not judged.negated]
    verdicts = [judged.verdict for judged in promised] + ([Verdict.ERROR] if found.problem else [])
    failures = tuple(
        one for judged in found.judged if judged.verdict is Verdict.FAIL for one in _failures(plan, judged)
    )
    return Run(
        seed=begun.seed,
        target=plan.target.name,
        workload=plan.workload.name,
        nemeses=tuple(plan.families),
        applied=found.applied,
        nodes=plan.nodes,
        verdict=Verdict.worst([*verdicts, *([Verdict.FAIL] if failures else [])]),
        claims={one.claim: Verdict.worst(j.verdict for j in promised if j.claim == one.claim) for one in promised},
        limits={judged.claim: judged.verdict is Verdict.PASS for judged in found.judged if judged.negated},
        failures=failures,
        problem=(found.problem or _unjudged(promised))[:MESSAGE_CHARS_MAX],
        folder=_below(found.folder, runs_root),
        command=_command(plan, found.folder) if found.folder else "",
        ops=found.ops,
        wall_s=round(found.wall_s, 3),
        at_s=round(time.time(), 3),
        excused=tuple(judged.claim for judged in promised if judged.is_excused),
    )


def _seen(done: Done) -> Observations | None:
    found: JudgedRun | None = done.result
    return found.seen.of(done.tag.varied) if found and found.seen and done.tag.is_searched else None


def _unjudged(promised: Sequence[Judged]) -> str:
    return next((judged.why for judged in promised if judged.verdict is Verdict.ERROR), "")


def _failures(plan: Plan, judged: Judged) -> list[Failure]:
    """Returns the first violation of a claim. If the claim has subjects, such as assertions, returns one per subject.

    If the checker reported no anomaly, the reason for the verdict is used.
    """
    firsts: dict[str, Failure] = {}
    for one in judged.sightings or [Violation(judged.claim, judged.why, ())]:
        kind = f"{one.anomaly} {one.subject}" if one.subject else one.anomaly
        known = fingerprint(plan.target.name, judged.claim, kind, plan.workload.name, ())
        message = one.message[:MESSAGE_CHARS_MAX]
        firsts.setdefault(one.subject, Failure(judged.claim, one.anomaly, message, known, one.subject[:CHARS_MAX]))
    return list(firsts.values())


def _below(folder: str, runs_root: Path) -> str:
    return Path(folder).relative_to(runs_root).as_posix() if folder else ""


def _command(plan: Plan, folder: str) -> str:
    """Returns the command that replays a run.

    The command names the saved plan file if flags cannot express the plan.
    """
    command = command_line.command(plan)
    return f"splitbrain run --plan {folder}/plan.yaml" if "--plan" in command else command


def _failed(seed: int, done: Done) -> JudgedRun:
    """Returns the result of a run that raised an exception.

    The result contains the message of a `SplitbrainError`, or the traceback of any other exception.
    """
    problem = str(done.failure) if isinstance(done.failure, SplitbrainError) else done.traceback
    return JudgedRun(seed, (), problem[-MESSAGE_CHARS_MAX:], "", 0, 0.0, 0.0)
