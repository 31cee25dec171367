# mypy: disallow-any-explicit
"""Crashes and false assertions, which fail a case whatever it claims.

A claim such as `linearizable` says that the system works under the claim's faults, and one that crashes does not. The
runs of a gate therefore also expect `no-crash`, so that a crash is saved, reduced and replayed like any violation.
`assertions` cannot be expected of a system without an SDK, so its violations come from `JudgedRun.unclaimed`.

The claims file has the last word. If it has a case for one of these checkers, that case reports what happens in its
own runs, and its options and its entries in the baseline apply to all cases of the target.
"""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.json_types import Json
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.failure_identity import Judged, JudgedRun
from splitbrain.harness.contracts.checker import Expectation
from splitbrain.harness.history.events import ASSERTIONS, NO_CRASH

if TYPE_CHECKING:
    from splitbrain.harness.gate.claims_file import Case
    from splitbrain.harness.plans.experiment import Experiment

FALSE_ASSERTIONS = ("always-violated", "unreachable-reached")


@dataclass(slots=True, eq=False)
class Stated:
    """What a claims file says about the mishaps of one target: the names of such cases, and each checker's options."""

    cases: list[str] = field(default_factory=list)
    expectations: dict[str, Expectation] = field(default_factory=dict)


NOTHING_STATED = Stated()


def stated_in(cases: Iterable[Case]) -> dict[str, Stated]:
    """Returns what the cases say about each target. A regression test is about one plan only."""
    stated: defaultdict[str, Stated] = defaultdict(Stated)
    for case in cases:
        own, checker = stated[case.plan.target.name], checker_of(case)
        if checker in (NO_CRASH, ASSERTIONS) and not case.is_regression:
            own.cases.append(case.name)
            if case.expect.negated or case.expect.options:
                own.expectations.setdefault(checker, case.expect)
    return stated


def no_crash_of(experiment: Experiment) -> Expectation | None:
    """Returns `no-crash` with the exceptions that a target makes, or None if the target drops that claim."""
    target = experiment.target
    if NO_CRASH in target.dropped_claims:
        return None
    usual = {NO_CRASH: {"expected": list(target.expected_exits)}} if target.expected_exits else NO_CRASH
    own = (claim.expect for claim in experiment.offer.claims if claim.expect.name == NO_CRASH)
    return next((expect for expect in own if expect.negated or expect.options), Expectation.parse(usual))


def checker_of(case: Case) -> str:
    return plugins.spelled("checkers", case.expect.name)


def further_expectations(cases: Sequence[Case]) -> list[Json]:
    """Returns what the runs of some cases must check besides their claims."""
    if NO_CRASH in map(checker_of, cases):
        return []
    expectations = (_no_crash(case) for case in cases if _upholds(case, NO_CRASH))
    return [expect.to_json() for expect in expectations if expect][:1]


def _no_crash(case: Case) -> Expectation | None:
    return case.stated_mishaps.expectations.get(NO_CRASH, case.no_crash)


def _upholds(case: Case, checker: str) -> bool:
    """A known limit does not say that the system works. A regression test has its own `objections` to a pass."""
    expect = _no_crash(case) if checker == NO_CRASH else case.stated_mishaps.expectations.get(checker)
    is_expected = expect is not None and expect.negated
    return not (case.expect.negated or case.is_regression or is_expected or checker_of(case) == checker)


def in_run(run: JudgedRun, case: Case, reported: Iterable[Case] = ()) -> list[Judged]:
    """Returns the results that keep a case from passing. `reported` are the cases that speak for the run themselves."""
    results = [result for result in run.judged if result.claim in (NO_CRASH, ASSERTIONS)]
    if violations := tuple(violation for violation in run.unclaimed if violation.anomaly in FALSE_ASSERTIONS):
        results.append(Judged(ASSERTIONS, False, Verdict.FAIL, violations[0].message, violations, expect=ASSERTIONS))
    elsewhere = set(map(checker_of, reported))
    objecting = (result for result in results if result.verdict is Verdict.FAIL or _is_crash_loop(result))
    return [result for result in objecting if result.claim not in elsewhere and _upholds(case, result.claim)]


def _is_crash_loop(result: Judged) -> bool:
    return result.claim == NO_CRASH and result.verdict is Verdict.INCONCLUSIVE and result.is_outage
