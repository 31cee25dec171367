"""The findings that a default campaign can reach, and how to recognize each in a run. The rules are model-labelled."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass, replace
from pathlib import Path

from benchmarks.searching.case import digest
from benchmarks.searching.circumstances import Circumstances
from benchmarks.searching.defects import CIRCUMSTANCES, symptoms
from benchmarks.searching.watching import NAME
from benchmarks.systems.jepsen import deployments
from benchmarks.systems.jepsen.deployments import Deployment
from splitbrain.harness.campaign.surprises import BRIEF_MAX, distinct_surprises, occasion_of
from splitbrain.harness.documents.campaign import Surprise
from splitbrain.harness.impact.isolation import LOST_WRITE
from splitbrain.harness.search.record import FOLDER, Record
from splitbrain.harness.search.recorded_run import RECORD_FILE, Run


@dataclass(frozen=True, slots=True)
class Finding:
    """A finding of an analysis.

    A run shows it only with one of the `anomalies`, and in the `circumstances`. If isolation `levels` or a `workload`
    are given, the run must have those too.
    """

    name: str
    deployment: Deployment
    anomalies: Collection[str]
    circumstances: Circumstances
    levels: Collection[str] = ()
    workload: str = ""

    @property
    def definition(self) -> str:
        return digest(self.deployment.definition, self.anomalies, self.circumstances, self.levels, self.workload)

    def is_failure(self, runs: Path, run: Run) -> bool:
        """Returns whether a run violates a claim in the way of the finding."""
        if not run.failures or not self._fits(runs, run):
            return False
        return not (symptoms(runs / run.folder) - _only_surprising(run)).isdisjoint(self.anomalies)

    def is_surprise(self, runs: Path, run: Run) -> bool:
        """Returns whether the first screen names the finding as a surprise, once the run has ended."""
        shown = (surprise for surprise in _first_screen(runs, run) if surprise["when"] == occasion_of(run))
        is_named = any(not set(surprise["anomalies"]).isdisjoint(self.anomalies) for surprise in shown)
        return is_named and not _anomalies_of(run).isdisjoint(self.anomalies) and self._fits(runs, run)

    def is_reported(self, runs: Path, run: Run) -> bool:
        """Returns whether the first screen names the finding in either way."""
        return self.is_failure(runs, run) or self.is_surprise(runs, run)

    def _fits(self, runs: Path, run: Run) -> bool:
        level = run.isolation.requested if run.isolation else None
        if self.levels and level not in self.levels:
            return False
        return self.workload in ("", run.workload) and self.circumstances.fit(runs, run)


def _first_screen(runs: Path, run: Run) -> list[Surprise]:
    """Returns the surprises that the campaign would print by default if it ended with the run."""
    file = runs / FOLDER / NAME / RECORD_FILE
    if run.failures or not _anomalies_of(run):
        return []
    record = Record.read(file.read_bytes().splitlines(), str(file))
    so_far = record.runs[: record.runs.index(run) + 1]
    return distinct_surprises(replace(record, runs=so_far))[:BRIEF_MAX]


def _anomalies_of(run: Run) -> set[str]:
    lost = {LOST_WRITE} if run.impact and run.impact.lost_writes else set()
    return lost | {surprise.anomaly for surprise in run.surprises}


def _only_surprising(run: Run) -> set[str]:
    """Returns the names that are in a failed run's verdict only because it has also violated an ideal."""
    surprising = {name for surprise in run.surprises for name in (surprise.anomaly, surprise.claim)}
    return surprising - {name for failure in run.failures for name in (failure.anomaly, failure.claim)}


_LOSS = ("lost", LOST_WRITE)
_LOST_MESSAGES = (*_LOSS, "inconsistent-offset")
_LOST_UPDATE = ("lost-update",)
_STALE_READ = ("G-single-item-realtime", "stale-read")
_NO_SNAPSHOT = ("G-single-item", "G1a", "G1c", "incompatible-order", "internal", "duplicate-elements")

_DAMAGE = ("disk", "corruption", "wipe")
_CRASHES = ("kill", "exchange-kill", "sweep-kill", "power", *_DAMAGE)

_HEALTHY = Circumstances(without=_CRASHES, is_single=None)
"""For findings that need no fault. A crash can undo commits, which imitates most anomalies."""

_PARTITIONED = Circumstances([["partition"]], without=_CRASHES)
_BLACKOUT = Circumstances([["power"]], without=_DAMAGE, only_blackouts=True)
_CORRUPTED = Circumstances([["corruption"]], without=["power", "disk", "wipe"], only_minorities=True)
_DAMAGED_MESSAGES = replace(_CORRUPTED, evidence=r"/streams/[^/]+/msgs/\d+\.blk")
_DAMAGED_SNAPSHOTS = replace(_CORRUPTED, evidence=r"/snapshots/snap\.")

_REPEATABLE_READ, _SERIALIZABLE = "repeatable-read", "serializable"

FINDINGS = (
    # https://jepsen.io/blog/2026-03-16-mariadb-galera-cluster-12.1.2
    Finding("galera-unflushed-commits", deployments.GALERA, _LOSS, replace(_BLACKOUT, needs=[["kill", "power"]])),
    Finding("galera-lost-updates", deployments.GALERA, _LOST_UPDATE, _HEALTHY, [_REPEATABLE_READ, _SERIALIZABLE]),
    Finding("galera-stale-reads", deployments.GALERA, _STALE_READ, _HEALTHY),
    # https://jepsen.io/analyses/nats-2.12.1
    Finding(
        "nats-stream-vanishes",
        deployments.NATS_2_10,
        _LOST_MESSAGES,
        replace(CIRCUMSTANCES["nats-stream-vanishes"], without=["power", *_DAMAGE]),
    ),
    Finding("nats-power-loss", deployments.NATS_2_12, _LOST_MESSAGES, _BLACKOUT),
    Finding(
        "nats-power-loss-of-one",
        deployments.NATS_2_12,
        _LOST_MESSAGES,
        Circumstances([["power"]], without=_DAMAGE, only_minorities=True),
    ),
    Finding("nats-damaged-messages", deployments.NATS_2_12, _LOST_MESSAGES, _DAMAGED_MESSAGES),
    Finding("nats-damaged-snapshots", deployments.NATS_2_12, _LOST_MESSAGES, _DAMAGED_SNAPSHOTS),
    # https://jepsen.io/analyses/amazon-rds-for-postgresql-17.4
    Finding("postgresql-long-fork", deployments.POSTGRESQL_STANDBYS, ("long-fork",), _HEALTHY),
    # https://jepsen.io/analyses/bufstream-0.1.0
    Finding(
        "kafka-torn-transactions",
        deployments.KAFKA,
        ("torn", "aborted-read"),
        Circumstances(without=["power", *_DAMAGE]),
        workload="stream",
    ),
    # https://jepsen.io/analyses/mysql-8.0.34
    Finding("mysql-lost-updates", deployments.MYSQL, (*_LOST_UPDATE, "G-single-item"), _HEALTHY, [_REPEATABLE_READ]),
    Finding(
        "mysql-changing-reads", deployments.MYSQL, ("internal", "non-monotonic-read"), _HEALTHY, [_REPEATABLE_READ]
    ),
    # https://jepsen.io/analyses/postgresql-12.3
    Finding("postgresql-unseen-insert", deployments.POSTGRESQL, ("G2-item",), _HEALTHY, [_SERIALIZABLE]),
    Finding("postgresql-repeatable-read", deployments.POSTGRESQL, ("G2-item",), _HEALTHY, [_REPEATABLE_READ]),
    # https://jepsen.io/analyses/mongodb-4.2.6
    Finding("mongodb-lost-writes", deployments.MONGODB_DEFAULTS, _LOSS, _PARTITIONED),
    Finding(
        "mongodb-snapshot-needs-majority", deployments.MONGODB_SNAPSHOT, _NO_SNAPSHOT, _PARTITIONED, workload="append"
    ),
    Finding("mongodb-strongest-concerns", deployments.MONGODB_SHARDED, _NO_SNAPSHOT, _HEALTHY, workload="append"),
    # https://jepsen.io/blog/2020-01-30-etcd-3.4.3
    Finding("etcd-locks", deployments.ETCD, ("old-token", "lost-write"), _HEALTHY),
)
