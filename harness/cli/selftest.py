# mypy: disallow-any-explicit
"""The work of `splitbrain selftest`, and its progress output."""

import json
import sys
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path

from splitbrain.harness.basics import invocation, plugins
from splitbrain.harness.basics.outline import Detail, Outline, Row, Section, Span, Table, Text
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.budget import Budget
from splitbrain.harness.batch.runner import runner_for
from splitbrain.harness.cli.options import limit_s
from splitbrain.harness.documents.commands import BugSearches, LostTask, SelftestDocument
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.selftest import selftest
from splitbrain.harness.selftest.selftest import BugRow, Scorecard, Task, TrialRow
from splitbrain.harness.terminal import show
from splitbrain.harness.terminal.output import echo, saving
from splitbrain.harness.terminal.progress import Ticker


def run_selftest(
    targets: tuple[str, ...],
    bugs: tuple[str, ...],
    seeds: int,
    clean_seeds: int | None,
    repeat: int,
    programs: bool,
    jobs: int | None,
    pages: tuple[Path, ...],
    as_json: bool,
    budget: str | None,
    cpu_budget: str | None,
    gate: bool,
    ray: str | None,
) -> int:
    """Executes the searches and the runs of correct stores, and returns the exit code."""
    if programs:
        invocation.announce_need(invocation.Needs())
    began = time.monotonic()
    nodes = selftest.PROGRAMS if programs else selftest.OBJECTS
    if clean_seeds is None:
        clean_seeds = 1 if gate else 10  # one gate has many runs
    make_tasks = selftest.gate_tasks if gate else partial(selftest.tasks, seeds_max=seeds)
    tasks = list(make_tasks(targets, clean_seeds=clean_seeds, repeats=repeat, only_bugs=bugs, nodes=nodes))
    if repeat and (skipped := selftest.unreachable(targets, nodes)):
        echo(f"note: skipped {', '.join(skipped)}: TCP never duplicates messages", err=True)
    card = Scorecard({task.row for task in tasks}, unstarted=len(tasks))
    plans = [Plan.build({"target": target, **nodes}) for target in {row.target for row in card.rows}]
    runner = runner_for(plans, budget=Budget(limit_s(budget), limit_s(cpu_budget)), jobs=jobs, ray=ray)
    with Progress(tasks) as progress, runner:
        for task, lost in runner.conduct({task: task.perform() for task in tasks}):
            card.unstarted -= 1
            card.lost += [lost] if lost else []
            progress.take(task.row, lost)
    card.wall_s = time.monotonic() - began
    if as_json:
        echo(json.dumps(card.to_json()))
    else:
        show.draw(outline(card.to_json()))
    for page in pages:
        with saving():
            plugins.load("outputs", "selftest")(page, outline(card.to_json()))
            echo(f"splitbrain: wrote {page}", err=True)
    return card.verdict.exit_code


def outline(document: SelftestDocument) -> Outline:
    """Returns the answer, what is wrong, and a row for each planted bug and each trial of a correct store."""
    counts = ("runs", "pass", "fail", "inconclusive", "error")
    bugs = Table(
        ("store", "bug", "found", "seeds", "virtual s", "wall s", "faults", "workload", "found as"),
        list(map(_bug_row, document["bugs"])),
    )
    trials = Table(
        ("store", "trial", "workload", "faults", *counts, "wall s per run"),
        [
            [row["target"], str(row["trial"]), row["workload"], ", ".join(row["nemeses"]) or "none"]
            + [f"{row[name]:,g}" for name in ("runs", "pass", "fail", "inconclusive", "error", "wall_s")]
            for row in document["stores"]
        ],
    )
    blocks = [
        Section("what is wrong", [Row("", problem) for problem in _problems(document)], id="wrong"),
        Section("planted bugs", [bugs], id="bugs"),
        Section("correct stores", [trials], id="correct"),
    ]
    return Outline("selftest", document["verdict"], document["told"], f"{document['wall_s']:,.1f} s", blocks)


def _bug_row(row: BugSearches) -> list[Text]:
    example = row["example"]
    return [
        row["target"],
        [row["bug"], Span(row["story"], "note", detail=Detail.PAGE)],
        f"{row['found']}/{row['hunts']}",
        "-" if row["median_seeds"] is None else f"{row['median_seeds']:g}",
        f"{row['virtual_s']:g}",
        f"{row['wall_s']:g}",
        ", ".join(example["nemeses"]) if example else "-",
        example["workload"] if example else "-",
        example["anomaly"] if example else Span("not found", "bad"),
    ]


def _problems(document: SelftestDocument) -> Iterator[str]:
    for bug in document["bugs"]:
        if missed := bug["hunts"] - bug["found"]:
            searches = "1 search" if bug["hunts"] == 1 else f"{bug['hunts']} searches"
            yield f"{bug['target']} {bug['bug']}: not found in {missed} of {searches}"
    yield from (f"{row['target']} trial {row['trial']}: {why}" for row in document["stores"] for why in row["whys"])
    yield from (f"crashed: {task['name']}: {task['why']}" for task in document["lost"])


class Progress(Ticker):
    """The progress of a selftest. Missed bugs, false alarms and crashes are printed at once.

    On a terminal, one line is updated in place. A log gets a line whenever all tasks of a bug or a trial have ended.
    """

    plain = False

    def __init__(self, tasks: Sequence[Task]) -> None:
        super().__init__()
        self._due = Counter(task.row for task in tasks)
        self._began = time.monotonic()
        self._done = self._found = self._passed = self._wrong = 0

    def take(self, row: BugRow | TrialRow, lost: LostTask | None = None) -> None:
        """Counts the latest result of a row, or a task that was lost instead."""
        self._done += 1
        problem = f"CRASHED {lost['name']}: {lost['why']}" if lost else _latest_problem(row)
        if problem:
            self._wrong += 1
            self.console.print(show.bare(problem), style="bold red")
        elif isinstance(row, BugRow):
            self._found += 1
        else:
            self._passed += 1
        for line in lost["traceback"].splitlines() if lost else ():
            self.console.print(f"  {show.bare(line)}")
        if len(row.results) == self._due[row] and not sys.stderr.isatty():
            wall_s = sum(result.wall_s for result in row.results)
            self.console.print(f"[{self._done}/{self._due.total()}] {row.target} {_summary(row)} ({wall_s:.1f} s)")

    def line(self) -> str:
        elapsed_s = time.monotonic() - self._began
        return (
            f"{self._done} of {self._due.total()} done in {elapsed_s:.0f} s · {self._found} bugs found · "
            f"{self._passed} runs of correct stores passed · {self._wrong} problems"
        )


def _latest_problem(row: BugRow | TrialRow) -> str:
    """Describes a missed bug or a run that did not pass. Returns an empty string for any other result."""
    if isinstance(row, BugRow):
        search = row.results[-1]
        why = f"; a run crashed: {search.problem}" if search.problem else ""
        return "" if search.found else f"NOT FOUND {row.target} {row.bug.name} in {search.seeds} seeds{why}"
    run = row.results[-1]
    verdict = run.result.verdict
    word = "FALSE ALARM" if verdict is Verdict.FAIL else verdict.value.upper()
    which = f"{row.target} trial {row.trial} ({row.workload}) seed {run.seed}"
    return "" if verdict is Verdict.PASS else f"{word} {which}: {selftest.why_of(run)}"


def _summary(row: BugRow | TrialRow) -> str:
    if isinstance(row, TrialRow):
        return f"trial {row.trial} ({row.workload}): {row.to_json()['pass']} of {len(row.results)} passed"
    finds = [search.found for search in row.results if search.found]
    how = f" in {' '.join(str(one['seeds']) for one in finds)} seeds, as {finds[0]['anomaly']}" if finds else ""
    return f"{row.bug.name}: found {len(finds)} of {len(row.results)}{how}"
