# mypy: disallow-any-explicit
"""The work of `splitbrain shrink`: continues a `reduction` with its costly passes, and saves the smallest run."""

import json
import shutil
import signal
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from splitbrain.harness.basics.errors import HarnessError
from splitbrain.harness.basics.plugins import printed_expectation
from splitbrain.harness.basics.process import termination_as_interrupt
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.attempts import Attempt, Attempts, workers_for
from splitbrain.harness.batch.budget import Budget
from splitbrain.harness.batch.failure_identity import KnownFailure
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.commands import PlanSize, ShrinkDocument, Shrinking
from splitbrain.harness.documents.run import RunDocument
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.explaining.runs import execute, needs_replay, with_finding
from splitbrain.harness.failures import findings
from splitbrain.harness.failures.failing_run import keys_of
from splitbrain.harness.failures.findings import pass_on, publish
from splitbrain.harness.failures.minimizing import with_loads
from splitbrain.harness.failures.reduction import SHRUNK, Reduction, StoredReduction, keep_shrunk
from splitbrain.harness.failures.reliable_plans import with_extension
from splitbrain.harness.failures.terminal import AttemptsProgress, show_run
from splitbrain.harness.history.faults import family_of
from splitbrain.harness.launcher.moving import announce_needs
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.loads import forms_of
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.terminal import show
from splitbrain.harness.terminal.output import echo, say
from splitbrain.harness.terminal.progress import RunProgress, replay_for_messages
from splitbrain.harness.terminal.run_screen import note_other_version

_FINAL_LOADS, _FINAL_LOADS_IN_REAL_TIME = 16, 3
"""The load seeds for each form of the final plan. A script rounds the times to milliseconds, which may change a run."""


class Shrinker:
    """The state of one command, which can show its result at any time.

    On a real cluster, each plan runs up to `repeats` times.
    """

    def __init__(self, folder: RunFolder, failure: KnownFailure, tries: int, budget: Budget, repeats: int) -> None:
        self._folder, self._failure, self._budget = folder, failure, budget
        self._stored = stored = StoredReduction(folder, failure)
        self.original = self._smallest = failure.checked_by(stored.recorded.plan)
        self.is_simulated = self.original.cluster.name == "sim"
        # The record describes the old build, so the replays of a changed one stay out of it.
        self._reduction = Reduction(failure, stored.smallest) if stored.changed else stored
        self._reduction.repeats = 1 if self.is_simulated else repeats
        self._tries, self._made = tries, 0
        self._has_recurred = False
        self._is_stopped = True
        self._jobs: int | None = 1
        self._errors: list[str] = []
        self._repeated = self._failed = 0

    @property
    def has_smaller_plan(self) -> bool:
        return self._smallest != self.original

    def search(self, jobs: int | None, clients: int | None = None, ray: str | None = None) -> None:
        reduction, budget, limit = self._reduction, self._budget, self._budget.limit
        workers = workers_for(self.original, jobs, ray)
        self._jobs = None if ray else workers.count  # the saved run is reduced on this machine
        note_other_version(self._folder)
        announce_needs(self.original)
        self._keep_smallest()
        with (
            AttemptsProgress("shrinking", lambda: reduction.status, limit.wall_s, limit.cpu_s) as progress,
            Attempts(workers, self._failure, progress.tell) as pool,
        ):
            pool.budget = budget
            try:
                reduction.shrink(pool, budget.within, self._tries, clients, self._note)
            finally:
                self._made = reduction.replays
                self._keep_smallest()
            self._is_stopped = reduction.was_cut_short
            if plan := self._final_plan(pool):
                self._keep(plan)
        budget.release()

    def _note(self, attempt: Attempt) -> None:
        if attempt.verdict is Verdict.ERROR and attempt.is_valid:
            self._errors.append(attempt.why)
        elif attempt.shows_failure:
            findings.reserve_final_runs(attempt.plan, self._budget, self._reduction.repeats)

    def _keep_smallest(self) -> None:
        if self._reduction.is_reduced or self._stored.is_reduced:
            self._keep(self._failure.checked_by(self._reduction.smallest.plan))

    def _keep(self, plan: Plan) -> None:
        self._smallest, self._has_recurred = plan, True
        keep_shrunk(self._folder, plan)

    def _final_plan(self, pool: Attempts) -> Plan | None:
        """Returns the smallest plan in a form that checks only the claim, and that fails. A script is preferred."""
        run = self._reduction.smallest
        forms = [self._failure.checked_by(plan) for plan in (with_extension(run.with_only(run.ids)), run.plan)]
        loads = _FINAL_LOADS if self.is_simulated else _FINAL_LOADS_IN_REAL_TIME
        results = pool.of(with_loads(forms, loads))
        return next((attempt.plan for attempt in results if self._reduction.shows_same_defect(attempt)), None)

    def saved_run(self, runs_root: Path) -> Outcome | None:
        """Repeats the smallest plan as often as the budget allows, and returns the first run that shows the failure."""
        if not self._has_recurred and self._budget.is_spent:
            return None
        kept = None
        for _ in range(self._reduction.repeats):
            if not self._budget.affords(findings.cost_of_saved_run(self._smallest, self._budget)):
                break
            with RunProgress(self._smallest) as live:
                outcome = execute(resolve(self._smallest), runs_root, live, with_replay=False)
            fails = self._failure.occurs_in(outcome.claims)
            self._repeated += 1
            self._failed += fails
            if fails and kept is None:
                kept = outcome
                keep_shrunk(kept.folder, self._smallest)
            else:
                shutil.rmtree(outcome.folder.path)
        return kept

    def check_recurrence(self) -> None:
        """Raises `HarnessError` if the smallest plan has had all its runs, and none has shown the failure."""
        if self._repeated < self._reduction.repeats or self._failed:
            return
        how = f"in {self._repeated} runs"
        if self.is_simulated:
            how = "in a replay; use splitbrain replay to check whether the history is the same"
        claim = printed_expectation(self.original.expect[0])
        raise HarnessError(f"cannot shrink {self._folder.path}: the violation of {claim!r} did not recur {how}")

    def show_run(self, outcome: Outcome, as_json: bool) -> None:
        """Prints the smallest run with its cause, and replays it for its messages if the budget allows."""
        if self._budget.affords(findings.cost_of_replay(self._smallest, self._budget)):
            outcome = self._with_cause(replay_for_messages(outcome))
        else:
            outcome = with_finding(outcome)
            if needs_replay(outcome):
                command = f"splitbrain report --exchanges {outcome.folder.path}"
                echo(f"note: the budget left no time to record the messages; to get them, run: {command}", err=True)
        if as_json:
            document: ShrinkDocument = {**outcome.to_json(), "shrunk": self._to_json()}
            echo(json.dumps(document))
        else:
            show_run(outcome)
            self._show_lines()

    def _with_cause(self, outcome: Outcome) -> Outcome:
        """Finishes the reduction in what the budget has left. The saved run gets a copy of its record."""
        reduction = self._stored
        if findings.is_reduction_enabled(self.original):
            with suppress(KeyboardInterrupt), termination_as_interrupt():
                findings.continue_reduction(reduction, self._jobs, self._budget)
        if reduction.changed or outcome.finding is None:
            return outcome
        publish(reduction)
        return replace(outcome, finding=pass_on(reduction, outcome.folder) or outcome.finding)

    def show_plan(self, as_json: bool, *, is_interrupted: bool = False) -> None:
        """Prints the smallest plan so far, of which no run is saved."""
        self._is_stopped = True
        file = self._folder.path / SHRUNK
        if as_json:
            shrunk = self._to_json()
            if self._has_recurred:
                shrunk["plan"] = str(file)
            document: ShrinkDocument = {**reading.read(RunDocument, self._folder.verdict), "shrunk": shrunk}
            if is_interrupted:
                document["exit_code"] = 128 + signal.SIGINT
            echo(json.dumps(document))
        elif self._has_recurred:
            say("stopped before a run of the smallest plan was saved")
            self._show_lines()
        else:
            advice = "" if is_interrupted else ": give it a larger budget"
            say(f"stopped before a try had repeated the failure{advice}")
        if self._has_recurred:
            echo(f"the smallest failing plan so far: splitbrain run --plan {file}", err=True)

    def _to_json(self) -> Shrinking:
        shrinking: Shrinking = {
            "tries": self._made,
            "stopped": self._is_stopped,
            "repeated": self._repeated,
            "failed": self._failed,
            "from": self._sizes(self.original),
            "to": self._sizes(self._smallest),
            "errors": len(self._errors),
        }
        if self._reduction.repeats == 1:
            del shrinking["repeated"], shrinking["failed"]
        return shrinking

    def _sizes(self, plan: Plan) -> PlanSize:
        sizes: PlanSize = {
            "faults": "all" if (ids := _listed_faults(plan)) is None else ids,
            "time_s": plan.time,
            "nodes": plan.nodes,
            "concurrency": plan.concurrency,
            "keys": keys_of(plan),
        }
        target = resolve(plan).target
        if forms_of(self.original, target):
            sizes["statements"] = list(forms_of(plan, target))
        return sizes

    def _show_lines(self) -> None:
        say("the smallest failing run:")
        for line in self._lines():
            say(f"  {line}")
        if errors := self._errors:
            first = show.bare(errors[0].partition("\n")[0])
            say(f"  {len(errors)} of the tries ended with an error, so a smaller run may exist; the first: {first}")

    def _lines(self) -> list[str]:
        """Returns a summary with one line for each setting that was reduced, followed by the number of attempts."""
        before, after = self._sizes(self.original), self._sizes(self._smallest)
        faults = after["faults"]
        lines = [f"faults       {'all' if faults == 'all' else ', '.join(faults) or 'none needed'}"]
        if "statements" in after:
            lines.append(f"statements   {', '.join(after['statements']) or 'only the plain ones needed'}")
        for name, old, new, unit in (
            ("time", before["time_s"], after["time_s"], " s"),
            ("nodes", before["nodes"], after["nodes"], ""),
            ("clients", before["concurrency"], after["concurrency"], ""),
            ("keys", before["keys"], after["keys"], ""),
        ):
            if old is not None:
                was, now = f"{old:g}{unit}", f"{new:g}{unit}"
                lines.append(f"{name:<12} {now}" + (f", was {was}" if was != now else ""))
        if self._reduction.repeats > 1 and self._repeated:
            lines.append(f"failed       {self._failed} of {self._repeated} runs")
        ended = "; more tries or time may find a smaller one" if self._is_stopped else ""
        return [*lines, f"found in {self._made} tries{ended}"]


def _listed_faults(plan: Plan) -> list[str] | None:
    """Returns the IDs of the faults that a plan injects, or None if a schedule injects any number of them."""
    ids = plan.faults or list(plan.timed_faults)
    return ids if plan.faults or set(map(family_of, ids)) >= set(plan.families) else None
