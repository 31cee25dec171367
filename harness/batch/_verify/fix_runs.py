# mypy: disallow-any-explicit
"""Keeps the runs of a changed build in the record of a failure, so that the next command goes on from them.

They are kept only for simulated programs, whose build can be shown to be the same: no file that the runs have read has
changed, and an exact replay of one run makes the same system calls. That replay notices a file that was added.
"""

from __future__ import annotations

import hashlib

from splitbrain.harness.batch._known_failures.attempts import Attempt, Attempts
from splitbrain.harness.batch._known_failures.known_failure import KnownFailure
from splitbrain.harness.batch._reducing import builds, record
from splitbrain.harness.batch._reducing.failing_run import BUILD
from splitbrain.harness.batch._reducing.failure_rate import FailureRate
from splitbrain.harness.contracts._documents.failures import FixRuns
from splitbrain.harness.running.planning._resolving.experiment import secrets_of
from splitbrain.harness.running.planning._targets import given_options
from splitbrain.harness.running.planning.inputs import REVISION
from splitbrain.harness.running.planning.plan import Plan
from splitbrain.harness.running.run_directory import RunFolder


def earlier(folder: RunFolder, failure: KnownFailure, build: Plan, rate: FailureRate, pool: Attempts) -> FixRuns:
    """Returns the stored runs of the same build with the same plan, or else no runs."""
    settings = _digest(build, rate)
    stored = record.read(folder, failure).get("fix")
    is_alike = stored and stored["build"] == settings and not builds.changed_files(stored["files"])
    if stored and is_alike and (sample := stored.get("sample")):
        plan = rate.model_copy(update={"plan": sample["plan"]}).plan_of(build)
        if [attempt.calls_hash for attempt in pool.of([plan])] == [sample["hash"]]:
            return stored
    return {
        "build": settings,
        "files": {},
        "tried": 0,
        "passed": 0,
        "with_known_gap": 0,
        "tried_as_recorded": 0,
        "passed_as_recorded": 0,
        "tried_harder": 0,
        "passed_harder": 0,
        "has_substitutes": False,
    }


def store(folder: RunFolder, failure: KnownFailure, runs: FixRuns, latest: Attempt) -> None:
    """Stores counts that include the `latest` run."""
    if not latest.calls_hash:
        return
    runs["files"] |= latest.files
    runs.setdefault("sample", {"plan": latest.plan.model_dump(mode="json", exclude=BUILD), "hash": latest.calls_hash})
    record.write(folder, {**record.read(folder, failure), "fix": runs})


def discard(folder: RunFolder, failure: KnownFailure) -> None:
    """Forgets the passes of a build that has since failed or hung."""
    stored = record.read(folder, failure)
    if stored.pop("fix", None):
        record.write(folder, stored)


def _digest(build: Plan, rate: FailureRate) -> str:
    """Covers the references to the variables of the target, and the keys of their values, but no secret itself."""
    options = {name: value for name, value in build.target.options.items() if name != given_options.GIVEN}
    settings = build.target.name, options, secrets_of(build).remember(), build.packages, rate.plan, REVISION
    return hashlib.sha256(repr(settings).encode()).hexdigest()
