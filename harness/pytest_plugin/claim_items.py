"""Collects claims files: each file is a pytest collector, and each case is a test item.

Editors collect tests whenever a file is saved, so this module imports the code that makes runs only for a run.
"""

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, TypedDict, Unpack

import pytest

from splitbrain.harness.basics.errors import HarnessError, UsageError
from splitbrain.harness.gate import claims_file
from splitbrain.harness.gate.claims_file import Case
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.pytest_plugin import fitted_to_terminal

if TYPE_CHECKING:
    from _pytest._code.code import TerminalRepr, TracebackStyle

    from splitbrain.harness.pytest_plugin.claim_tests import ClaimRuns


class _NodeArguments(TypedDict):
    name: str
    parent: pytest.Collector


class ClaimsFile(pytest.File):
    """A pytest collector for a claims file. An invalid file causes the same error message as in `splitbrain lint`."""

    _runs: ClaimRuns | None = None

    def collect(self) -> Iterator[pytest.Item]:
        try:
            cases = claims_file.load(self.path, prepare=self._prepared)
        except (UsageError, HarnessError) as mistake:
            raise self.CollectError(str(mistake)) from None
        for case in cases:
            yield ClaimItem.from_parent(self, name=case.name, case=case, cases_of_file=cases)

    def test(self, item: ClaimItem) -> None:
        from splitbrain.harness.pytest_plugin.claim_tests import ClaimRuns

        if self._runs is None:
            own = (one for one in self.session.items if isinstance(one, ClaimItem) and one.parent is self)
            self._runs = ClaimRuns([one for one in own if not one.may_be_skipped])
        self._runs.test(item)

    def teardown(self) -> None:
        if self._runs:
            self._runs.stop_workers()

    def _prepared(self, plan: Plan) -> Plan:
        """Asks the running system, on whose answers the cases of `default-claims` depend."""
        from splitbrain.harness.running.run import prepare

        return prepare(resolve(plan), Path(self.config.getoption("--splitbrain-runs"))).plan


class ClaimFailed(Exception):
    """The exception raised if a test case from a claims file does not pass. Its message is shown to the user."""


class ClaimItem(pytest.Item):
    """A pytest item that executes all runs of one test case from a claims file."""

    def __init__(self, *, case: Case, cases_of_file: Sequence[Case] = (), **more: Unpack[_NodeArguments]) -> None:
        super().__init__(**more)
        self.case = case
        self.cases_of_file = cases_of_file or [case]

    @property
    def may_be_skipped(self) -> bool:
        return any(marker.name in ("skip", "skipif", "xfail") for marker in self.iter_markers())

    def runtest(self) -> None:
        assert isinstance(self.parent, ClaimsFile)
        self.parent.test(self)

    def repr_failure(
        self, excinfo: pytest.ExceptionInfo[BaseException], *more: TracebackStyle | None, **still: TracebackStyle | None
    ) -> str | TerminalRepr:
        """Returns the failure message of the test case, without a traceback of the harness's own code."""
        if isinstance(excinfo.value, ClaimFailed):
            return fitted_to_terminal(self.config, str(excinfo.value))
        return super().repr_failure(excinfo, *more, **still)

    def reportinfo(self) -> tuple[Path, int, str]:
        """Returns the claim's file, zero-based line and case name."""
        return self.path, self.case.line - 1, self.case.name
