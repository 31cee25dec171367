"""The cases of published defects that a later version fixed (`splitbrain bugs`).

Old versions have other defects too, so a run counts only if it has the symptom and the circumstances of the published
one, and if its plan does not cause the symptom in the fixed version.
"""

from __future__ import annotations

import json
import subprocess
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import yaml

from benchmarks.common import SPLITBRAIN
from benchmarks.searching.case import DEFECTS, Case, Subject, Workplace, digest, is_logged
from splitbrain.harness.batch.campaign._recording.record import Run
from splitbrain.harness.batch.published import catalog
from splitbrain.harness.running.execution._starting.installing import download
from splitbrain.harness.running.planning._resolving.experiment import resolve
from splitbrain.harness.running.planning.plan import Plan

_RESTARTS = ("kill", "power", "corruption")

_LOST_APPEND = ("G-single-item-realtime",)
"""A transaction does not see an append that was acknowledged before it began."""

_NEW_LOG = ("inconsistent-offset",)
"""A log that has vanished begins again, and gives its offsets to other messages."""

BUDGET_S = 300
"""Twice the usual budget, because whole databases cost more per run than the libraries do."""


@dataclass(frozen=True, slots=True)
class Circumstances:
    """What distinguishes a defect from others with the same symptom.

    The run must have applied one fault family from each element of `needs`, and none from `without`. `logged` is a
    regular expression for its logs. `is_single` tells whether it must have one node or several, if that matters.
    With `only_blackouts`, each of its faults must have hit all nodes at once. `also_shows_as` lists the names that
    workloads other than the written plan's have for the symptom.
    """

    needs: Sequence[Collection[str]] = ()
    without: Collection[str] = ()
    logged: str = ""
    is_single: bool | None = False
    only_blackouts: bool = False
    also_shows_as: Collection[str] = ()

    def fit(self, runs: Path, run: Run) -> bool:
        applied = set(run.applied)
        has_faults = not any(map(applied.isdisjoint, self.needs)) and applied.isdisjoint(self.without)
        if not has_faults or self.is_single not in (None, run.nodes == 1):
            return False
        if self.only_blackouts and not _has_only_blackouts(runs, run):
            return False
        return is_logged(self.logged, runs, run)


def _has_only_blackouts(runs: Path, run: Run) -> bool:
    faults = map(json.loads, (runs / run.folder / "faults.jsonl").read_text().splitlines())
    applied = [fault for fault in faults if fault["status"] == "applied"]
    return all(fault["family"] in _RESTARTS and len(fault["nodes"]) == run.nodes for fault in applied)


CIRCUMSTANCES = {
    "etcd-crash-in-defragmentation": Circumstances([["operator"], _RESTARTS], logged="defragmenting"),
    "etcd-members-disagree": Circumstances([_RESTARTS], without=["operator"]),
    "etcd-single-member": Circumstances([_RESTARTS], is_single=True, also_shows_as=_LOST_APPEND),
    "etcd-watch-back-in-time": Circumstances(logged="(?i)applying snapshot"),
    "nats-stream-vanishes": Circumstances([["kill"]], only_blackouts=True, also_shows_as=_NEW_LOG),
    "postgresql-unseen-insert": Circumstances(is_single=None),
    "pysyncobj-restart": Circumstances([_RESTARTS]),
    "zookeeper-hole-in-log": Circumstances([_RESTARTS], without=["power"]),
}
"""The fixed defects, except those of upgrades, which a campaign of one version cannot find."""


def cases() -> list[Case]:
    return [
        Case(
            name=bug.name,
            group=DEFECTS,
            system=target_of(bug, bug.broken),
            definition=digest(CIRCUMSTANCES[bug.name], bug.broken.version, bug.repaired.version, bug.shows_as),
            install=partial(install, bug),
            is_shown=partial(shows, bug),
            budget_s=BUDGET_S,
        )
        for bug in map(catalog.load, CIRCUMSTANCES)
    ]


def install(bug: catalog.PublishedBug, _workplace: Workplace) -> Subject:
    workload = bug.plan_of(bug.broken, 0).workload.name
    for release in (bug.broken, bug.repaired):
        download(resolve(Plan.build({"target": target_of(bug, release), "workload": workload})))
    return Subject(target_of(bug, bug.broken))


def target_of(bug: catalog.PublishedBug, release: catalog.Release) -> str:
    return f"{bug.plan_of(release, 0).target.name}@{release.version}"


def shows(bug: catalog.PublishedBug, runs: Path, run: Run) -> bool:
    """Returns whether a run of the affected version shows the published defect."""
    if not run.failures or not CIRCUMSTANCES[bug.name].fit(runs, run) or not has_symptom(bug, runs / run.folder):
        return False
    plan = yaml.safe_load((runs / run.folder / "plan.yaml").read_text())
    options = plan["target"] if isinstance(plan["target"], dict) else {}
    plan["target"] = options | {"name": target_of(bug, bug.repaired)}
    (control := runs / "control.yaml").write_text(yaml.safe_dump(plan))
    words = [*SPLITBRAIN, "run", "--plan", str(control), "--runs", str(runs / "controls"), "--json"]
    done = subprocess.run(words, capture_output=True, text=True, timeout=3600, check=False)
    if not (folder := json.loads(done.stdout or "{}").get("run")):
        raise SystemExit(f"the fixed version did not run:\n{done.stdout}{done.stderr}")
    return not has_symptom(bug, Path(folder))


def has_symptom(bug: catalog.PublishedBug, folder: Path) -> bool:
    failed = [one for one in json.loads((folder / "verdict.json").read_text())["claims"] if one["verdict"] == "fail"]
    checkers = {one["expect"] if isinstance(one["expect"], str) else next(iter(one["expect"])) for one in failed}
    anomalies = {anomaly["type"] for one in failed for anomaly in one["anomalies"]}
    return not (checkers | anomalies).isdisjoint([*bug.shows_as, *CIRCUMSTANCES[bug.name].also_shows_as])
