"""What one run showed (`result_of`), and what many runs show together (`Tally`). See docs/verdicts.md."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple, Protocol

from splitbrain.harness.contracts.verdict import Verdict


class RunResult(NamedTuple):
    """What a run showed. An outage is an inconclusive result in which the system did not work again."""

    verdict: Verdict
    why: str = ""
    is_outage: bool = False


def result_of(claims: Sequence[RunResult], problem: str | None, about: Sequence[RunResult] | None = None) -> RunResult:
    """Returns what a run showed `about` some of its `claims`, by default all. `problem` is a failure of the harness.

    The other claims matter too. An error in any of them leaves only violations standing, and an outage in any of them
    is the reason why a claim is inconclusive.
    """
    about = claims if about is None else about
    verdict = Verdict.worst(claim.verdict for claim in about)
    if verdict is not Verdict.FAIL:
        if problem:
            return RunResult(Verdict.ERROR, problem)
        if errors := [claim for claim in claims if claim.verdict is Verdict.ERROR]:
            return errors[0]
    if verdict is Verdict.INCONCLUSIVE and (outages := [claim for claim in (*about, *claims) if claim.is_outage]):
        return outages[0]
    return next((claim for claim in about if claim.verdict is verdict), RunResult(verdict, "no claim was checked"))


class _HasResult(Protocol):
    @property
    def verdict(self) -> Verdict: ...

    @property
    def is_outage(self) -> bool: ...


@dataclass(slots=True)
class Tally[Run]:
    """The number of runs with each verdict, and the runs that decided nothing. `inconclusive` includes `outages`."""

    count: Counter[Verdict] = field(default_factory=Counter)
    errors: list[Run] = field(default_factory=list)
    inconclusive: list[Run] = field(default_factory=list)
    outages: list[Run] = field(default_factory=list)

    @staticmethod
    def of[Counted: _HasResult](runs: Iterable[Counted]) -> Tally[Counted]:
        tally: Tally[Counted] = Tally()
        for run in runs:
            tally.add(run, run)
        return tally

    def add(self, run: Run, result: _HasResult) -> None:
        """Counts a result. `run` is whatever the caller needs to name the run later."""
        self.count[result.verdict] += 1
        if result.verdict is Verdict.ERROR:
            self.errors.append(run)
        elif result.verdict is Verdict.INCONCLUSIVE:
            self.inconclusive.append(run)
            if result.is_outage:
                self.outages.append(run)

    @property
    def runs(self) -> int:
        return self.count.total()

    @property
    def passes(self) -> int:
        return self.count[Verdict.PASS]

    @property
    def veto(self) -> Verdict | None:
        """The verdict that no number of passes can improve, if there is one."""
        if self.count[Verdict.FAIL]:
            return Verdict.FAIL
        if self.count[Verdict.ERROR]:
            return Verdict.ERROR
        return Verdict.INCONCLUSIVE if self.outages else None

    def verdict(self, *, is_enough: bool) -> Verdict:
        """Returns the verdict on all runs. `is_enough` says whether they meet the caller's own threshold."""
        return self.veto or (Verdict.PASS if is_enough else Verdict.INCONCLUSIVE)
