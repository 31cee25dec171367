"""The planted bugs of Python stores: the bundled ones without their trials, and one that relies on leases."""

import re
from collections.abc import Collection
from functools import partial
from pathlib import Path

from benchmarks.searching.case import CONTROLS, LOCKS, STORES, Case, Subject, Workplace, digest, has_failed
from splitbrain.harness.contracts.target import Bug, Target
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.selftest.selftest import subjects

_FOLDER = Path(__file__).parents[1] / "systems" / "stores"

_RUNS, _BUDGET_S = 12, 600
"""These campaigns are limited by their runs. The budget should not cut them short."""

_OF_LOCKS = re.compile(r"\b(lock|lease)")


def cases() -> list[Case]:
    return [*_bundled(), *map(_of_leases, ("no-fence", "holder-checks-expiry", ""))]


def _of_leases(bug: str) -> Case:
    """Returns a case of the store `leases`. Without a bug, it is a control."""
    return Case(
        name=f"leases/{bug or 'correct'}",
        group=LOCKS if bug else CONTROLS,
        system="leases",
        definition=digest((_FOLDER / "leases.py").read_bytes()),
        install=lambda _workplace: Subject("leases:target", {"PYTHONPATH": str(_FOLDER), "BUG": bug}),
        is_shown=partial(_violates, ["linearizable"]) if bug else has_failed,
        budget_s=_BUDGET_S,
        runs_max=_RUNS,
    )


def _bundled() -> list[Case]:
    return [
        Case(
            name=f"{store}/{bug.name}",
            group=LOCKS if _OF_LOCKS.search(f"{bug.name} {bug.story}") else STORES,
            system=store,
            definition=digest(_telling_claims(target, bug)),
            install=partial(_install, store, bug),
            is_shown=partial(_violates, _telling_claims(target, bug)),
            budget_s=_BUDGET_S,
            runs_max=_RUNS,
        )
        for store, target in subjects().items()
        for bug in target.bugs
    ]


def _install(store: str, bug: Bug, _workplace: Workplace) -> Subject:
    return Subject("without_trials:target", {"PYTHONPATH": str(_FOLDER), "STORE": store, "BUG": bug.name})


def _telling_claims(target: Target, bug: Bug) -> list[str]:
    """Returns the claims whose violation shows a bug. The anomalies that it declares are only those of one workload.

    Availability counts only if the bug declares it, because earlier releases can fail a correct store on that claim.
    """
    return [claim.id for claim in target.claims if claim.expect.name != "availability" or "unavailable" in bug.shows_as]


def _violates(claims: Collection[str], _runs: Path, run: Run) -> bool:
    return any(failure.claim in claims for failure in run.failures)
