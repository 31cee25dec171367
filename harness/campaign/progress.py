# mypy: disallow-any-explicit
"""What a campaign prints while it runs: the progress line, and the rows of its tables that are already known."""

import math
import re
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.units import format_duration
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.budget import Budget
from splitbrain.harness.campaign import situations as campaign_situations
from splitbrain.harness.campaign import tables
from splitbrain.harness.campaign.coverage import one_line
from splitbrain.harness.campaign.isolation import ISOLATION_HEADINGS, SURVEY_SCHEDULE, isolation_table, tables_by_target
from splitbrain.harness.campaign.results import Finding, findings
from splitbrain.harness.campaign.runner import Invocation
from splitbrain.harness.campaign.situations import NOT_MEASURED, Cell, situation_table
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.explaining.finding import stored_finding
from splitbrain.harness.failures.findings import budget_cpu_s
from splitbrain.harness.failures.terminal import Reducing
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.search.record import FIRST_RUNS, Essential, Record
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.terminal.output import echo
from splitbrain.harness.terminal.progress import Ticker, share_and_time_left
from splitbrain.harness.terminal.run_screen import phase_in_words, workload_in_words

# The rows of a campaign's tables as single lines, which are printed while the campaign is still running.

_FIGURE = re.compile(r"(?:0\.|[1-9])[\d,.]*(?: m?s\b)?")
"""A count other than 0, or a duration."""


class KnownRows:
    """Follows the tables of one invocation. `record` has that invocation's call, but none of its runs.

    A row is news when it becomes known, and again when it says something else, such as a loss or a weaker model.
    A figure that merely grows is left to the final table, because nearly every run changes one.
    """

    def __init__(self, record: Record) -> None:
        self._record = record
        self._runs_seen = 0
        self._gists = set(map(_gist, _lines(record)))

    def news(self, ended: Sequence[Run]) -> list[str]:
        """Returns a line for each row that is news, given all finished runs of the invocation.

        The tables are computed only after their own runs. The search has so many that it would slow down.
        """
        new_runs, self._runs_seen = ended[self._runs_seen :], len(ended)
        if not any(run.is_measuring or run.schedule == SURVEY_SCHEDULE for run in new_runs):
            return []
        lines = list(_lines(replace(self._record, runs=(*self._record.runs, *ended))))
        news = [line for line in lines if _gist(line) not in self._gists]
        self._gists = set(map(_gist, lines))
        return news


def _lines(record: Record) -> Iterator[str]:
    """A situation is known once it has had a run of its own, because the runs of the search measure no outage."""
    measured = {(run.target, run.situation) for run in record.runs if run.is_controlled}
    situations = [row for row in situation_table(record) if (row["target"], row["situation"]) in measured]
    for target, table in campaign_situations.by_target(situations).items():
        yield from (_line(f"{target}, {row[0].text}", campaign_situations.HEADINGS, row) for row in table.rows)
    levels = [row for row in isolation_table(record) if row["anomalies"] is not None]
    for target, rows in tables_by_target(levels).items():
        yield from (_line(f"{target} at {row[0].text}", ISOLATION_HEADINGS, row) for row in rows)


def _line(name: str, headings: Sequence[str], row: Sequence[Cell]) -> str:
    cells = zip(headings[1:], row[1:], strict=True)
    return " · ".join([name, *(f"{heading}: {cell.text}" for heading, cell in cells if cell != NOT_MEASURED)])


def _gist(line: str) -> str:
    name, _, cells = line.partition(" · ")
    return name + _FIGURE.sub("#", cells)


_MEASURING_WEIGHT = 0.2
"""The cost of a measuring run, in runs of the search. Most have a load of two seconds, and no faults."""

_TYPICAL_RUNS = 5
"""The runs of the search that an estimate needs. The first ones are short, and one of them has the first start."""

_TYPICAL_SHARE = 0.25
"""The share of a budget that an estimate needs. The start uses CPU time at another rate than parallel runs do."""


class CampaignProgress(Ticker):
    """A context manager that shows a campaign's share done, time left, run counts, failures and current runs."""

    def __init__(
        self,
        name: str,
        runs_max: float,
        budget_s: float,
        rows: KnownRows | None = None,
        runs_root: Path = Path("runs"),
        *,
        is_test: bool = False,
    ) -> None:
        super().__init__()
        self._rows = rows
        self._runs_root = runs_root
        self._title = f"{'test' if is_test else 'campaign'} {name}"
        self._is_test = is_test
        self._runs_max = runs_max
        self._budget_s = budget_s
        self._began = time.monotonic()
        self._runner: Invocation | None = None
        self._measuring_expected = 0
        self._share = 0.0
        self._searched = 0
        self._status = "starting"
        self._heard: dict[object, str] = {}
        self._failures_announced = 0
        self._missing = FIRST_RUNS.text
        self.reducing = Reducing()

    def follow(self, runner: Invocation, measuring_expected: int) -> None:
        """Also counts a runner's CPU budget and its measuring runs, of which about `measuring_expected` are due."""
        self._runner, self._measuring_expected = runner, measuring_expected

    def announce(self, missing: Sequence[Essential]) -> None:
        self._missing = one_line((essential.text, essential.role) for essential in missing)

    def end_measuring(self) -> None:
        self._measuring_expected = 0

    def end_search(self) -> None:
        self._share, self._status, self._missing, self._heard = 1, "writing the reports", "", {}

    def hear(self, job: object, news: tuple[str, float]) -> None:
        """Notes how far a run has come. The line follows the first that is heard of after the end of a run."""
        phase, now_s = news
        self._heard = {**self._heard, job: f", {phase_in_words(phase)}" + (f" {now_s:.0f} s" if now_s else "")}

    def watch(self, ended: Sequence[Run], plans: Sequence[Plan]) -> None:
        for line in self._rows.news(ended) if self._rows else ():
            echo(line, err=True)  # on a terminal, it appears above the progress line
        searched = [run for run in ended if not run.is_measuring]
        measured = len(ended) - len(searched) + (self._runner.unrecorded if self._runner else 0)
        done = len(searched) + _MEASURING_WEIGHT * measured
        total = self._runs_max + _MEASURING_WEIGHT * max(measured, self._measuring_expected)
        self._share, self._searched = done / total, len(searched)
        if self._is_test:  # its summary counts the first runs too
            counts = f"{tables.runs_in_words(len(ended))} done"
        elif not searched and (measured or self._measuring_expected):
            counts = f"measuring the system: {tables.runs_in_words(measured)} done"
        else:
            counts = self._counts(searched)
        distinct = len(self._announced_failures(ended))
        parts = [
            counts,
            f"{distinct} distinct failure{'s' * (distinct > 1)}" if distinct else "",
            f"now with {workload_in_words(plan.workload.name for plan in plans)}" if plans else "",
        ]
        self._status, self._heard = " · ".join(filter(None, parts)), {}

    def _announced_failures(self, ended: Sequence[Run]) -> list[Finding]:
        """Returns the distinct failures, and prints those that are new. Without replays, the answer follows at once."""
        distinct = findings(ended)
        news, self._failures_announced = distinct[self._failures_announced :], len(distinct)
        for run in (failure.runs[0] for failure in news if budget_cpu_s()):
            with suppress(UsageError):  # the run may not be saved
                if run.folder and (finding := stored_finding(RunFolder(self._runs_root / run.folder))):
                    self.reducing.announce(finding)
        return distinct

    def _counts(self, searched: Sequence[Run]) -> str:
        count = Counter(run.verdict for run in searched)
        verdicts = ", ".join(f"{count[verdict]} {verdict.value}" for verdict in reversed(Verdict) if count[verdict])
        is_limited = math.isfinite(self._runs_max)
        runs = (
            f"{len(searched)} of {tables.runs_in_words(int(self._runs_max))}"
            if is_limited
            else tables.runs_in_words(len(searched))
        )
        return f"{runs}: {verdicts}" if verdicts else runs

    def line(self) -> str:
        if reducing := self.reducing.line():
            return f"{self._title}: {reducing}"
        status = self._status + next(iter(self._heard.values()), "")
        budget = self._runner.budget if self._runner and self._runner.budget.is_limited else None
        elapsed_s = budget.used.wall_s if budget else time.monotonic() - self._began
        spent = budget.used_share if budget else 0
        if budget and spent >= 1 and budget.overtime.wall_s and self._missing:
            return f"{self._title}: {elapsed_s:.0f} s{self._overtime(budget)} · {status}"
        if budget and budget.made_up_s and elapsed_s > self._budget_s:
            reason = "going on, because the machine is busy"
            return f"{self._title}: {elapsed_s:.0f} s · {min(spent, 1) * 100:.0f} % done · {reason} · {status}"
        is_typical = spent > max(self._share, _TYPICAL_SHARE) or self._searched >= _TYPICAL_RUNS
        of_budget = f" of {format_duration(self._budget_s)}" if math.isfinite(self._budget_s) else ""
        limit_s = self._budget_s
        if budget and math.isfinite(budget.limit.cpu_s):
            of_budget += f", CPU budget {format_duration(budget.limit.cpu_s)}"
            limit_s = math.inf  # the CPU time may end long before the wall time
        left = share_and_time_left(max(self._share, spent), elapsed_s, limit_s, is_typical=is_typical)
        return f"{self._title}: {elapsed_s:.0f} s{of_budget} · {left} · {status}"

    def _overtime(self, budget: Budget) -> str:
        """Says why the command has outlasted its budget. Only the run that it must finish gets further CPU time."""
        if budget.overtime.cpu_s:
            return " · going on beyond the budget until one run has ended"
        minutes = (self._budget_s + budget.overtime.wall_s) / 60
        return f" of at most {minutes:.0f} min · going on, because a pass needs {self._missing}"
