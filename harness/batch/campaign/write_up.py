"""Turns a distinct failure of a campaign into a shrunk run with a Markdown report."""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Callable
from functools import partial
from pathlib import Path

from splitbrain.harness.batch._known_failures.known_failure import KnownFailure
from splitbrain.harness.batch._reducing.stored_reduction import StoredReduction
from splitbrain.harness.batch._shrink import TryLimit, aim, final_runs, shrink
from splitbrain.harness.batch._shrink.reductions import Failing
from splitbrain.harness.batch._shrink.tries import starting_plan
from splitbrain.harness.batch._workers import fingerprint
from splitbrain.harness.batch._workers.budget import Budget
from splitbrain.harness.batch.campaign._results.findings import Finding
from splitbrain.harness.contracts import plugins
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.running.planning._resolving.experiment import packages_of, resolve
from splitbrain.harness.running.planning.plan import Plan, load
from splitbrain.harness.running.run_directory import RunFolder


def saved_run(finding: Finding, runs_root: Path) -> RunFolder:
    """Returns the best run of a failure that is still saved below `runs_root`. Raises `UsageError`."""
    for run in (finding.best, *finding.recurrence.easiest_first(finding.runs)):
        folder = RunFolder(runs_root / run.folder)
        if run.folder and folder.path.resolve().is_relative_to(runs_root.resolve()) and folder.plan.is_file():
            return folder
    raise UsageError(f"none of its runs is saved in {runs_root}")


def shrunk(
    finding: Finding,
    folder: RunFolder,
    runs_root: Path,
    failing: Failing,
    limits: TryLimit,
    finish: Callable[[Plan], Plan] = lambda plan: plan,
    budget: Budget | None = None,
) -> RunFolder:
    """Shrinks the run in `folder`, and returns the smaller run's directory.

    Returns `folder` itself if no smaller run shows the same kind of anomaly, or if `budget` has no room for one.
    `finish` rewrites the smallest plan.
    """
    plan = aim(folder, finding.failure.claim)
    budget = budget or Budget()
    failure = KnownFailure.of(folder, finding.failure.claim, "shrink", finding.failure.subject)
    keep = partial(final_runs.reserve, budget=budget)
    smallest = finish(shrink(starting_plan(StoredReduction(folder, failure)), failing, limits, keep=keep))
    budget.release()
    outcome = None if smallest == plan else final_runs.saved(smallest, budget, runs_root)
    if outcome is None:
        return folder
    if any(finding.failure.matches(one) for claim in outcome.claims for one in claim.anomalies):
        return outcome.folder
    shutil.rmtree(outcome.folder.path)
    return folder


def write_up(finding: Finding, folder: RunFolder) -> Path:
    """Writes the Markdown report of a failure into the directory of one of its runs, and returns its path."""
    write = plugins.load("reports", "markdown")
    return Path(write(folder.path, versions=_versions(load(folder.plan)), wanted=finding.failure.matches))


def _versions(plan: Plan) -> dict[str, str]:
    """Identifies the installed programs that a plan tests. A downloaded release needs no further identification."""
    target = resolve(plan).target
    if packages_of(plan, target):
        return {}
    versions: dict[str, str] = {}
    owners = []
    for (kind, name), identity in fingerprint.parts_of([(plan.target.name, target)]).items():
        if identity and kind == fingerprint.PROGRAM:
            owners.append(debian_package(name))
            versions[Path(name).name] = f"{owners[-1] or 'as installed'} {identity}"
        elif identity and name != "splitbrain":
            versions[name] = f"as installed, {identity}"
    # The program may be only a runtime, such as Java. The system itself is then in another of the service's packages.
    for package in getattr(getattr(target, "service", None), "packages", ()) if all(owners) else ():
        if version := _dpkg_query("--show", "--showformat=${Version}", package):
            versions.setdefault(package, version)
    return versions


def debian_package(program: str) -> str | None:
    """Returns the name and version of the Debian package that installed a program, or None if no package did."""
    path = Path(shutil.which(program) or program).resolve()
    # A package may list a file of /usr/bin under /bin, which is a link to that directory.
    owners = _dpkg_query("--search", str(path)) or _dpkg_query("--search", str(path).removeprefix("/usr"))
    return _dpkg_query("--show", "--showformat=${Package} ${Version}", owners.partition(": ")[0]) if owners else None


def _dpkg_query(*arguments: str) -> str | None:
    try:
        done = subprocess.run(["dpkg-query", *arguments], capture_output=True, text=True, check=True, timeout=60)
    except OSError, subprocess.SubprocessError:
        return None
    return done.stdout
