# mypy: disallow-any-explicit
"""Collection of claims files: each file is a pytest collector, and each case is a test item."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import date
from itertools import starmap
from pathlib import Path
from typing import TYPE_CHECKING, TypedDict, Unpack

import pytest

from splitbrain.harness.batch._gate import answer, baseline, claims_file, gate_scheduler, wording
from splitbrain.harness.batch._gate.claims_file import Case
from splitbrain.harness.batch._gate.memory import Memory
from splitbrain.harness.batch._gate.recheck import State
from splitbrain.harness.batch._workers.parallel import processors
from splitbrain.harness.contracts import _origin
from splitbrain.harness.contracts.errors import HarnessError, UsageError
from splitbrain.harness.contracts.units import duration_s
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.pytest_plugin._terminal import fitted
from splitbrain.harness.pytest_plugin.failure_text import proof
from splitbrain.harness.running._launch.run import prepare
from splitbrain.harness.running.execution._starting.admission import admit
from splitbrain.harness.running.planning._resolving.experiment import resolve
from splitbrain.harness.running.planning.plan import Plan

if TYPE_CHECKING:
    from _pytest._code.code import TerminalRepr, TracebackStyle


class _NodeArguments(TypedDict):
    name: str
    parent: pytest.Collector


class ClaimsFile(pytest.File):
    """A pytest collector for a claims file. An invalid file causes the same error message as in `splitbrain lint`."""

    def collect(self) -> Iterator[pytest.Item]:
        try:
            cases = claims_file.load(self.path, prepare=self._prepared)
        except (UsageError, HarnessError) as mistake:
            raise self.CollectError(str(mistake)) from None
        for case in cases:
            yield ClaimItem.from_parent(self, name=case.name, case=case, cases_of_file=cases)

    def _prepared(self, plan: Plan) -> Plan:
        """Asks the running system, on whose answers the cases of `default-claims` depend."""
        return prepare(resolve(plan), Path(self.config.getoption("--splitbrain-runs"))).plan


class ClaimFailed(Exception):
    """The exception raised if a test case from a claims file does not pass. Its message is shown to the user."""


class ClaimItem(pytest.Item):
    """A pytest item that executes all runs of one test case from a claims file."""

    def __init__(self, *, case: Case, cases_of_file: Sequence[Case] = (), **more: Unpack[_NodeArguments]) -> None:
        super().__init__(**more)
        self.case = case
        self._cases_of_file = cases_of_file or [case]

    def runtest(self) -> None:
        """Runs the case. Raises `ClaimFailed` for any verdict other than a pass, including an inconclusive verdict."""
        settings = self._settings()
        try:
            prepared = self._prepared(settings.runs_root)
        except (UsageError, HarnessError) as problem:
            raise ClaimFailed(f"{self.case.where}: {problem}") from problem
        began = time.monotonic()
        with _origin.attributed_to_pytest():
            standings = gate_scheduler.run_cases([prepared], settings)
        found = answer.document(self.case.file, standings, settings.accepted, settings.today, time.monotonic() - began)
        [case] = found["cases"]
        for name in ("runs", "clean", "bound"):
            self.user_properties.append((name, case[name]))
        if shown := case["shown"]:
            self.user_properties += [("seed", shown["seed"]), ("fingerprint", shown["fingerprint"])]
        for failure in found["earlier_failures"]:
            if failure["state"] == State.UNSEEN.value:
                self.warn(pytest.PytestWarning(wording.earlier_failure(failure)))
        for entry in found["baseline"]:
            if "warning" in entry:  # a warning of pytest would fail a project that turns warnings into errors
                self.add_report_section("call", "baseline", f"{wording.entry_name(entry)}: {entry['warning']}")
        if case["verdict"] != Verdict.PASS.value:
            raise ClaimFailed(proof(case))
        if settings.memory and settings.memory.damaged:
            raise ClaimFailed("\n".join(starmap(wording.damaged_failure, settings.memory.damaged.items())))

    def _prepared(self, runs_root: Path) -> Case:
        """Admits the case. A real cluster is probed here, because each run would otherwise probe it again."""
        plan = self.case.plan
        experiment = resolve(plan.model_copy(update={"expect": [self.case.expect.to_json()]}))
        admit(experiment)
        if plan.cluster.name == "sim" or plan.workload.name not in experiment.offer.to_probe:
            return self.case
        return replace(self.case, plan=plan.model_copy(update={"target": prepare(experiment, runs_root).plan.target}))

    def _settings(self) -> gate_scheduler.Settings:
        option = self.config.getoption
        budget, known = option("--splitbrain-budget"), option("--splitbrain-baseline")
        runs_root = Path(option("--splitbrain-runs"))
        return gate_scheduler.Settings(
            runs_root=runs_root,
            memory=Memory(runs_root, self.path, self._cases_of_file),
            workers=1 if os.environ.get("PYTEST_XDIST_WORKER") else processors(),
            budget_s=float("inf") if budget is None else duration_s(budget),
            accepted=baseline.load(Path(known), self._cases_of_file) if known else (),
            today=date.today(),
        )

    def repr_failure(
        self, excinfo: pytest.ExceptionInfo[BaseException], *more: TracebackStyle | None, **still: TracebackStyle | None
    ) -> str | TerminalRepr:
        """Returns the failure message of the test case, without a traceback of the harness's own code."""
        if isinstance(excinfo.value, ClaimFailed):
            return fitted(self.config, str(excinfo.value))
        return super().repr_failure(excinfo, *more, **still)

    def reportinfo(self) -> tuple[Path, int, str]:
        """Returns the claim's file, zero-based line and case name."""
        return self.path, self.case.line - 1, self.case.name
