"""The progress lines on standard error, for a single run, a batch of runs, and the preparation of a load."""

import math
import sys
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Sequence
from functools import cached_property, partial
from pathlib import Path
from types import TracebackType
from typing import TYPE_CHECKING, Self

import click

from splitbrain.harness.basics import invocation
from splitbrain.harness.basics.process import termination_as_interrupt
from splitbrain.harness.basics.text import printable
from splitbrain.harness.contracts.target import tell_once
from splitbrain.harness.contracts.workload import traits_of
from splitbrain.harness.explaining.runs import explain, needs_replay, with_finding
from splitbrain.harness.history.operation import Operation, Type
from splitbrain.harness.observers.live_checks import Standings, summary
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.factories import offer_of
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.running.run import _rehearse, prepare, probed_target
from splitbrain.harness.terminal.output import echo
from splitbrain.harness.terminal.run_screen import phase_in_words, tested

if TYPE_CHECKING:
    from rich.console import Console
    from rich.live import Live


# Words the part of a progress line that gives the share of the work that is done, and the time left.

_ESTIMATES_FROM_SHARE = 0.01
_ESTIMATES_FROM_S = 2.0
"""Before both are reached, the start of the worker processes would dominate an estimate."""

_STEP_S = 5
"""Seconds are rounded up to this step, so that the estimate does not flicker on a terminal."""


def share_and_time_left(share: float, elapsed_s: float, limit_s: float = math.inf, *, is_typical: bool = True) -> str:
    """Returns a text such as `42 % done, about 3 min left`, assuming that the rest of the work goes as fast.

    `share` is from 0 to 1. If a budget ends the work after `limit_s`, the share is at least that of the budget.
    Unless the work so far `is_typical` of the rest, there is no estimate.
    The text never says 100 %, because the command is still running.
    """
    share = min(max(share, elapsed_s / limit_s if limit_s else 1.0), 1.0)
    done = f"{min(math.floor(round(share * 100, 6)), 99)} % done"
    if share == 1:
        return f"{done}, finishing"
    if not is_typical or share < _ESTIMATES_FROM_SHARE or elapsed_s < _ESTIMATES_FROM_S:
        is_limited = math.isfinite(limit_s)
        return f"{done}, at most {_rounded(limit_s - elapsed_s)} left" if is_limited else f"{done}, time left unknown"
    return f"{done}, about {_rounded(elapsed_s * (1 - share) / share)} left"


def _rounded(seconds: float) -> str:
    """Formats a duration no more precisely than an estimate deserves."""
    stepped_s = math.ceil(round(seconds, 6) / _STEP_S) * _STEP_S
    if stepped_s < 120:
        return f"{max(stepped_s, _STEP_S)} s"
    minutes = round(seconds / 60)
    return f"{minutes} min" if minutes < 120 else f"{seconds / 3600:.1f} h"


# A progress line on standard error.
#
# On a terminal, the line is updated in place and erased at the end. In a log, the line is printed periodically.

REFRESH_PER_S = 4
PLAIN_EVERY_S = 10.0


class Ticker(ABC):
    """A context manager that shows the text from `line()` while the `with` block runs.

    On a terminal, text printed through `console` appears above the progress line.
    """

    plain = True
    """Whether to print the progress line periodically when standard error is not a terminal."""

    def __init__(self) -> None:
        self._over = threading.Event()
        self._printing: threading.Thread | None = None
        self._live: Live | None = None

    @cached_property
    def console(self) -> Console:
        from splitbrain.harness.terminal.show import ProseConsole

        return ProseConsole(stderr=True, markup=False)

    @abstractmethod
    def line(self) -> str:
        """Returns the current text of the progress line. A background thread calls this method."""

    def __enter__(self) -> Self:
        if sys.stderr.isatty():
            from rich.live import Live
            from rich.text import Text

            self._live = Live(
                console=self.console,
                get_renderable=lambda: Text(printable(self.line()), no_wrap=True, overflow="ellipsis"),
                refresh_per_second=REFRESH_PER_S,
                transient=True,
            )
            self._live.start()
        elif self.plain:
            self._printing = threading.Thread(target=self._print_periodically, daemon=True)
            self._printing.start()
        return self

    def __exit__(
        self, _type: type[BaseException] | None, _value: BaseException | None, _tb: TracebackType | None
    ) -> None:
        self._over.set()
        if self._live:
            self._live.stop()
        if self._printing:
            self._printing.join()

    def _print_periodically(self) -> None:
        while not self._over.wait(PLAIN_EVERY_S):
            echo(self.line(), err=True)


# Progress lines for runs: elapsed time, operation counts and active faults.

DONE_MIN = 0.02
"""The fraction of a run that must complete before the remaining time is estimated."""

_FAILED = "the run has failed; replaying it to record its messages"


class Overview(Ticker):
    """A context manager that shows the progress of several runs on one line."""

    def __init__(self, names: Sequence[str]) -> None:
        super().__init__()
        self._count = len(names)
        self._running: dict[str, tuple[str, float]] = {}
        self._seen: dict[str, None] = {}

    def hear(self, name: str, news: tuple[str, float]) -> None:
        """Records a run's phase and its elapsed time in seconds (0 if unknown)."""
        self._running[name] = news
        self._seen[name] = None

    def done(self, name: str) -> None:
        """Records that a run has finished and been checked."""
        self._running.pop(name, None)
        self._seen[name] = None

    def line(self) -> str:
        runs = " · ".join(
            f"{name}: {phase_in_words(phase)}" + (f" {now_s:.0f} s" if now_s else "")
            for name, (phase, now_s) in list(self._running.items())
        )
        done = len(self._seen) - len(self._running)
        return f"{done} of {self._count} done · {runs or 'starting'}"


class RunProgress(Ticker):
    """A context manager that shows the progress of one run (`harness.running.lifecycle.Progress`)."""

    def __init__(self, plan: Plan) -> None:
        super().__init__()
        self._plan = plan
        self._phase = "starting"
        self._completed = 0
        self._now_ns = self._startup_ns = 0
        self._remark = ""
        self._active_faults: dict[str, None] = {}
        self._watch: Standings | None = None
        self._began = time.monotonic()
        self.event: Callable[[Operation], None] | None = self._count
        """The callback that receives each event as the event is recorded."""

    def phase(self, name: str) -> None:
        """Records the run's current phase, such as "creating", "load", "heal" or "checking"."""
        self._phase = name
        if name == "load":  # the time that the nodes took to start says nothing about the pace of the load
            self._began = time.monotonic()

    def watch(self, watch: Standings) -> None:
        """Stores `watch`, so that the progress line can show the current status of each claim."""
        self._watch = watch

    def simulating(self, now_ns: int, is_loaded: bool, remark: str) -> None:
        """See `harness.running.inner_harness.ShowsTime`."""
        self._now_ns, self._startup_ns = (max(self._now_ns, now_ns), 0) if is_loaded else (0, now_ns)
        self._remark = remark

    def _count(self, op: Operation) -> None:
        self._now_ns = max(self._now_ns, op.time)
        if op.process is not None and op.process < 0:
            self._note_fault(op)
        elif op.type is not Type.INVOKE:
            self._completed += 1

    def _note_fault(self, op: Operation) -> None:
        if op.type is Type.INVOKE or not isinstance(op.value, dict) or "fault" not in op.value:
            return
        fault = str(op.value["fault"])
        if op.f.startswith("start-"):
            self._active_faults[fault] = None
        else:
            self._active_faults.pop(fault, None)

    def line(self) -> str:
        if step := invocation.current_step():
            return f"{tested(self._plan)}: {step.text} · {time.monotonic() - step.began_s:.0f} s"
        elapsed_s = max(time.monotonic() - self._began, 1e-3)
        now_s, whole_s = self._now_ns / 1e9, self._plan.time + self._plan.settle
        faults = ", ".join(list(self._active_faults))
        done = f"{now_s:5.1f} of {whole_s:.0f} s{_left(elapsed_s, now_s / whole_s if whole_s else 1.0)}"
        if now_s > whole_s + 1:  # the wait for a slow system has no known end
            done = f"{now_s:5.1f} s"
        parts = [
            f"{tested(self._plan)}: {phase_in_words(self._phase)}",
            f"{self._startup_ns / 1e9:5.1f} s of virtual time" if self._startup_ns else done,
            *filter(None, [self._remark]),
            f"{self._completed:,} operations, {self._completed / elapsed_s:,.0f}/s",
            f"active: {faults}" if faults else "no active fault",
        ]
        standings = self._watch.standings if self._watch else []
        # A narrow terminal truncates the line, so violations are placed near its start.
        if violated := [one for one in standings if one.found]:
            parts.insert(2, summary(violated))
        else:
            parts.append("checked at the end" if all(one.later for one in standings) else "no violation so far")
        return " · ".join(parts)


def replay_for_messages(outcome: Outcome) -> Outcome:
    """Replays a failed run to record its messages, and returns the outcome with its finding.

    The verdict is announced first, because the replay can take several times as long as the run. Ctrl-C ends only the
    replay, so the command still prints its finding, and exits with the code of its verdict.
    """
    if not needs_replay(outcome):
        return with_finding(outcome)
    try:
        with termination_as_interrupt():
            if outcome.experiment.message_log is None and not sys.stderr.isatty():
                echo(_FAILED, err=True)
            with _Replaying():
                return explain(outcome)
    except KeyboardInterrupt:
        echo("splitbrain: the replay was interrupted; `splitbrain report --exchanges RUN` repeats it", err=True)
        return with_finding(outcome)


class _Replaying(Ticker):
    def __init__(self) -> None:
        super().__init__()
        self._began = time.monotonic()

    def line(self) -> str:
        return f"{_FAILED} · {time.monotonic() - self._began:.0f} s"


def _left(elapsed_s: float, done: float) -> str:
    """Formats an estimate of a run's remaining wall-clock time. `done` is the completed fraction of the run.

    The estimate is extrapolated from `elapsed_s`, because virtual time has no fixed speed.
    """
    return f", about {elapsed_s * (1 - done) / done:.0f} s left" if DONE_MIN <= done < 1 else ""


# Prepares a load before a command hands plans to its workers, and shows the progress.


def probed_plan(plan: Plan, runs_root: Path, *, has_named_workload: bool = True) -> Plan:
    """Returns the plan with what its servers accept, on which the claims and the workloads of a protocol depend.

    A default workload that the servers cannot run is replaced. Raises `UsageError` or `HarnessError`.
    """
    before = offer_of(plan.target)
    if before.fitted(plan).workload.name not in before.to_probe:
        return plan
    command = click.get_current_context(silent=True)
    known = command.meta.setdefault("splitbrain.probes", {}) if command else {}
    with _Preparing(plan.target.name):
        plan = plan.model_copy(update={"target": probed_target(plan, partial(_rehearse, runs_root), known)})
    offer = offer_of(plan.target)
    if has_named_workload or offer.can_run(plan.workload.name):
        return plan
    return plan.model_copy(update={"workload": PluginSpec(name=offer.workloads[0], options=plan.workload.options)})


def prepared_plan(plan: Plan, runs_root: Path) -> Plan:
    """Returns the plan with what its load must know about the system. Raises `UsageError` or `HarnessError`."""
    plan = probed_plan(plan, runs_root)
    if not offer_of(plan.target).needs_preparation(plan.workload.name):
        return plan
    with _Preparing(plan.target.name):
        experiment = prepare(resolve(plan), runs_root)
    if scope := getattr(experiment.workload, "scope", ""):
        tell_once(f"{plan.target.name}: the runs cover at most {scope}")
    return plan.model_copy(update={"target": experiment.plan.target})


def prepared_target(
    target: PluginSpec, workloads: Collection[str], cluster: str, nodes: int | None, runs_root: Path
) -> PluginSpec:
    """Like `prepared_plan`, for a command that has yet to make its plans. Without `workloads`, it may use any."""
    fields = {"cluster": cluster, "seed": 0} | ({"nodes": nodes} if nodes else {})
    for workload in offer_of(target).workloads:
        is_used = not workloads or workload in workloads
        if is_used and offer_of(target).needs_preparation(workload):
            plan = Plan.model_validate({**fields, "target": target, "workload": workload})
            target = probed_plan(plan, runs_root).target
            if traits_of(workload).needs_preparation:
                target = prepared_plan(plan.model_copy(update={"target": target}), runs_root).target
    return target


class _Preparing(Ticker):
    def __init__(self, name: str) -> None:
        super().__init__()
        self._name = name
        self._began_s = time.monotonic()

    def line(self) -> str:
        step = invocation.current_step()
        return f"{self._name}: {step.text if step else 'starting'} · {time.monotonic() - self._began_s:.0f} s"
