# mypy: disallow-any-explicit
"""Runs the checkers of a workload on one history, each at most once."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from splitbrain.harness.contracts import plugins
from splitbrain.harness.contracts.checker import Budget, Checker, Result
from splitbrain.harness.contracts.errors import SplitbrainError
from splitbrain.harness.contracts.optional_attributes import OfChecker
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging import flows
from splitbrain.harness.judging._pass_rule import unfinished
from splitbrain.harness.judging._true_refusals import CountsTrueRefusals

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History
    from splitbrain.harness.contracts.workload import Workload
    from splitbrain.harness.judging.judge import ClaimVerdict

_DECIDED = (Verdict.PASS, Verdict.FAIL)


class Checks:
    """`names` are the workload's installed checkers. A decided claim without options is not checked again."""

    def __init__(
        self,
        history: History,
        workload: Workload,
        budget: Budget,
        claims: Sequence[ClaimVerdict] = (),
        *,
        is_cut_off: bool = False,
    ) -> None:
        self.history = history
        self.workload = workload
        self.budget = budget
        self.is_cut_off = is_cut_off
        installed = set(plugins.names("checkers"))
        self.names = [name for name in workload.expectations if name in installed]
        self.claimed = {
            claim.expect: Result(claim.verdict, claim.expect, claim.anomalies, claim.stats, claim.why)
            for claim in claims
            if isinstance(claim.expect, str) and claim.verdict in _DECIDED
        }
        self._results: dict[str, Result] = {}

    def result(self, name: str, options: Mapping[str, object] | None = None, seconds: float | None = None) -> Result:
        """Returns the result of a checker, which is an error if the checker cannot read the history."""
        if name in self.claimed and not options:
            return self.claimed[name]
        known = repr((name, sorted((options or {}).items())))
        if known not in self._results:
            checker, history = self.prepared(name, options)
            if self.is_cut_off:
                checker = unfinished.CutOff(name, checker)
            budget = self.budget if seconds is None else replace(self.budget, seconds=seconds)
            try:
                self._results[known] = checker.check(history, budget=budget)
            except SplitbrainError as problem:
                self._results[known] = Result(Verdict.ERROR, name, why=str(problem))
        return self._results[known]

    def prepared(self, name: str, options: Mapping[str, object] | None = None) -> tuple[Checker, History]:
        """Returns a checker with the options that the workload sets, and the part of the history that it judges."""
        flow, given = flows.separate({**self.workload.checker_options(name), **(options or {})}, self.workload)
        checker = plugins.load("checkers", name)(**given)
        if isinstance(checker, CountsTrueRefusals):
            checker = checker._for_workload(self.workload)
        return checker, flows.select(self.history, flow)


def statistic_of(checker: str, measure: str) -> Sequence[str] | None:
    """Returns the path of the statistic in which a checker reports a standard measure, if it does."""
    return OfChecker(plugins.load("checkers", checker)).measures.get(measure)
