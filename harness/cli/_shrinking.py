# mypy: disallow-any-explicit
"""The implementation of `splitbrain shrink`, which can show its result at any time."""

from __future__ import annotations

import json
import shutil
import signal
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path

from splitbrain.harness._explaining.runs import execute, needs_replay, with_finding
from splitbrain.harness.batch._known_failures.attempts import attempts, jobs_for
from splitbrain.harness.batch._known_failures.known_failure import KnownFailure
from splitbrain.harness.batch._reducing import automatic
from splitbrain.harness.batch._reducing.findings import pass_on, publish
from splitbrain.harness.batch._reducing.stored_reduction import SHRUNK, StoredReduction
from splitbrain.harness.batch._shrink import TryLimit, aim, final_runs, shrink
from splitbrain.harness.batch._shrink.scripting import listed_faults, scripted
from splitbrain.harness.batch._shrink.tries import first_failing, keep_shrunk, remove_faults, starting_plan
from splitbrain.harness.batch._workers.budget import Budget
from splitbrain.harness.cli import show
from splitbrain.harness.cli._failed_runs import show_run
from splitbrain.harness.cli._linux import announce_needs
from splitbrain.harness.cli._other_versions import note_other_version
from splitbrain.harness.cli._prose import say
from splitbrain.harness.cli.live import Live, replay_for_messages
from splitbrain.harness.cli.output import echo
from splitbrain.harness.cli.shrink_progress import ShrinkProgress
from splitbrain.harness.clusters.linux.interruption import termination_as_interrupt
from splitbrain.harness.contracts._checker_names import printed_expectation
from splitbrain.harness.contracts._documents import reading
from splitbrain.harness.contracts._documents.failures import PlanSize, ShrinkDocument, Shrinking
from splitbrain.harness.contracts._documents.run import RunDocument
from splitbrain.harness.contracts.errors import HarnessError
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.running._launch.run import Outcome
from splitbrain.harness.running.planning._resolving.experiment import resolve
from splitbrain.harness.running.planning.plan import Plan
from splitbrain.harness.running.run_directory import RunFolder


class Shrinker:
    """The state of one command. Raises `UsageError` if the run in `folder` did not violate the claim."""

    def __init__(self, folder: RunFolder, claim: str | None, tries: int, budget: Budget) -> None:
        self.original = aim(folder, claim)
        self.limit = TryLimit(tries, budget.within)
        self._folder = folder
        self._failure = KnownFailure.of(folder, claim, "shrink")
        self._reduction = StoredReduction(folder, self._failure)
        self._budget = budget
        self._smallest = self.original
        self._has_recurred = False
        self._is_stopped = True
        self._jobs = 1
        self._errors: list[str] = []
        self._repeated = self._failed = 0

    def search(self, jobs: int | None, clients: int | None) -> None:
        self._jobs = jobs_for(self.original, jobs)
        note_other_version(self._folder)
        announce_needs(self.original)
        with (
            ShrinkProgress(self.limit) as progress,
            attempts(self._jobs, self._failure, progress.tell) as pool,
        ):
            pool.budget = self._budget
            failing = partial(first_failing, pool, errors=self._errors)
            try:
                remove_faults(self._reduction, pool, self.limit)
            finally:
                if self._reduction.is_reduced and not self._reduction.changed:
                    self._keep(starting_plan(self._reduction))

            def keep(plan: Plan) -> None:
                if pool.last_failure and self._reduction.is_same_build():
                    self._reduction.note(pool.last_failure)
                self._keep(plan)

            smallest = shrink(self._smallest, failing, self.limit, clients, keep)
            self._is_stopped = self.limit.reached
            self.limit.made -= pool.unfinished
            if self._has_recurred:
                keep(scripted(pool, smallest))
        self._budget.release()

    def _keep(self, plan: Plan) -> None:
        self._smallest, self._has_recurred = plan, True
        keep_shrunk(self._folder, plan)
        final_runs.reserve(plan, self._budget, self.limit.repeats)

    def saved_run(self, runs_root: Path) -> Outcome | None:
        """Repeats the smallest plan as often as the budget allows, and returns the first run that fails.

        Returns None if the budget allows no run. Raises `HarnessError` if the failure does not recur.
        """
        if not self._has_recurred and self._budget.is_spent:
            return None
        kept = None
        for _ in range(self.limit.repeats):
            if not self._budget.affords(final_runs.of_saved_run(self._smallest, self._budget)):
                break
            with Live(self._smallest) as live:
                outcome = execute(resolve(self._smallest), runs_root, live, with_replay=False)
            fails = outcome.verdict is Verdict.FAIL
            if kept is None:
                kept = outcome
            elif fails and not self._failed:
                shutil.rmtree(kept.folder.path)
                kept = outcome
            else:
                shutil.rmtree(outcome.folder.path)
            self._repeated += 1
            self._failed += fails
        if kept is None:
            return None
        if self._failed:
            keep_shrunk(kept.folder, self._smallest)
            return kept
        if self._repeated == self.limit.repeats:
            raise self._lost_failure(kept)
        shutil.rmtree(kept.folder.path)
        return None

    def _lost_failure(self, outcome: Outcome) -> HarnessError:
        is_real = self.original.cluster.name != "sim"
        how = f"in {self._repeated} runs" if is_real else "in a replay"
        advice = "" if is_real else "; use splitbrain replay to check whether the history is the same"
        return HarnessError(
            f"cannot shrink {self._folder.path}: the violation of {printed_expectation(self.original.expect[0])!r} "
            f"did not recur {how} (the verdict of {outcome.folder.path} is {outcome.verdict}){advice}"
        )

    def show_run(self, outcome: Outcome, as_json: bool) -> None:
        """Prints the smallest run with its cause, and replays it for its messages if the budget allows."""
        if self._budget.affords(final_runs.of_replay(self._smallest, self._budget)):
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
        reduction = self._reduction
        if automatic.is_enabled(self.original):
            with suppress(KeyboardInterrupt), termination_as_interrupt():
                automatic.replay(reduction, self._jobs, self._budget)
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
            "tries": self.limit.made,
            "stopped": self._is_stopped,
            "repeated": self._repeated,
            "failed": self._failed,
            "from": self._sizes(self.original),
            "to": self._sizes(self._smallest),
            "errors": len(self._errors),
        }
        if self.limit.repeats == 1:
            del shrinking["repeated"], shrinking["failed"]
        return shrinking

    def _sizes(self, plan: Plan) -> PlanSize:
        sizes: PlanSize = {
            "faults": "all" if (ids := listed_faults(plan)) is None else ids,
            "time_s": plan.time,
            "nodes": plan.nodes,
            "concurrency": plan.concurrency,
            "keys": plan.workload.options.get("keys"),
        }
        if self.original.statements:
            sizes["statements"] = list(plan.statements or ())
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
        if self.limit.repeats > 1 and self._repeated:
            lines.append(f"failed       {self._failed} of {self._repeated} runs")
        ended = "; more tries or time may find a smaller one" if self._is_stopped else ""
        return [*lines, f"found in {self.limit.made} tries{ended}"]
