"""Replays a simulated run up to a given time, and checks that the replay matches the recorded history.

`Listener` replays a run whose nodes are Python objects. `Overhearing` and `repeat_with_copies` replay a run of real
programs under the supervisor.
"""

from __future__ import annotations

import asyncio
import math
import time
from bisect import bisect_right
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from splitbrain.harness.clusters.supervised.configuration import EPOCH_S
from splitbrain.harness.contracts._load.arrivals import STAND_INS
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.errors import ClusterError
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.operation import Operation, Type
from splitbrain.harness.judging.messages import MessageRecorder, Scene, Tap
from splitbrain.harness.running._replay import cores
from splitbrain.harness.running._replay.disk_log import DiskQuery, disk_calls_in
from splitbrain.harness.running._replay.message_log import Repetition, hear, with_qualified_keys
from splitbrain.harness.running._timeline import packets
from splitbrain.harness.running._timeline.disk_calls import DiskCalls
from splitbrain.harness.running.execution.interpreter.workers import thread_of
from splitbrain.harness.running.execution.lifecycle import Progress, run_on_cluster
from splitbrain.harness.running.execution.live_checks import Standings
from splitbrain.harness.running.execution.streaming import ending
from splitbrain.harness.running.planning._resolving.experiment import Experiment
from splitbrain.harness.running.planning.inputs import Inputs
from splitbrain.harness.running.run_directory import Epoch, RunFolder
from splitbrain.harness.running.supervised.launcher import simulate

AFTER_NS = 2_000_000_000
"""At the end of a replay, the programs get this much extra virtual time to flush their logs."""

LOGS = "logs"

_ROWS_AT_ONCE = 4096


class _Reached(Exception):
    """The exception that stops a replay at the requested virtual time."""


class _Late(Exception):
    """The exception that stops a replay at the real-time limit.

    This class is not an `OSError`, because the run would treat an `OSError` as a disk failure.
    """


@contextmanager
def _stopping() -> Iterator[None]:
    """Catches the exceptions that stop a replay. Raises `TimeoutError` if the replay was too slow."""
    try:
        with suppress(_Reached):
            yield
    except _Late:
        raise TimeoutError from None


class _Until:
    """A `Progress` observer that stops a replay.

    The replay stops when virtual time passes `end_ns`, or when the monotonic clock passes `until_s`.
    """

    def __init__(self, end_ns: int, until_s: float, progress: Progress | None) -> None:
        self._end_ns, self._until_s, self._progress = end_ns, until_s, progress
        self.event: Callable[[Operation], None] | None = self._event

    def phase(self, name: str) -> None:
        if self._progress:
            self._progress.phase(name)

    def watch(self, watch: Standings) -> None:
        """Ignores the live checks, because the violations of a replayed run are already known."""

    def _event(self, op: Operation) -> None:
        if op.time > self._end_ns:
            raise _Reached
        if time.monotonic() > self._until_s:
            raise _Late
        if self._progress and self._progress.event:
            self._progress.event(op)


class Listener[Recorder: MessageRecorder](_Until):
    """Replays a run whose nodes are Python objects, and passes its messages to `tap` until `end_ns`."""

    def __init__(
        self, tap: Recorder, end_ns: int, experiment: Experiment, limit_s: float, progress: Progress | None = None
    ) -> None:
        super().__init__(end_ns, time.monotonic() + limit_s, progress)
        self.tap = tap
        self.tap.caller = self._caller
        self._experiment = replace(experiment, cluster=self._tapped(experiment.cluster))
        self._events = 0
        self._processes: dict[int, int] = {}
        self._now: Callable[[], int] = lambda: 0

    def follow(self, history: History, run_id: str) -> bool:
        """Replays the run and returns whether it matched `history`. Raises the errors of `run_on_cluster`."""
        experiment = self._experiment
        watched = ending(experiment) if experiment.plan.stop_on_violation else {}
        with TemporaryDirectory(prefix="splitbrain-retrace-") as place:
            folder = RunFolder(Path(place) / run_id)
            folder.path.mkdir()
            with _stopping():
                run_on_cluster(experiment, folder, self, watched)
            return same(history, History.read(folder.history), self._events)

    def _tapped(self, make: Callable[[str], Cluster]) -> Callable[[str], Cluster]:
        def made(run_id: str) -> Cluster:
            cluster = make(run_id)
            listening: Any = cluster  # only simulated runs are replayed, and the simulator supports taps
            listening.tap(self.tap)
            self._now = cluster.now
            return cluster

        return made

    def _event(self, op: Operation) -> None:
        if self.tap.epoch_ns is None:
            self.tap.epoch_ns = self._now() - op.time
        super()._event(op)
        self._events += 1
        if op.type is Type.INVOKE and op.process is not None and 0 <= op.process < STAND_INS.start:
            self._processes[op.process % self._experiment.plan.concurrency] = op.process

    def _caller(self) -> int | None:
        thread = thread_of(asyncio.current_task())
        return thread if thread is None or thread in STAND_INS else self._processes.get(thread)


class Overhearing:
    """A replayer that passes the messages of real programs to `tap`. The replay stops after the last scene.

    A scene is the part of a run that surrounds one violation. If `end_ns` is later, the replay continues until then.
    `traffic` then holds the packets of the replay, and always those just before each of `moments_ns`. If
    `disk_query` is set, `disk_calls` holds the calls that the nodes made on their files.
    """

    def __init__(
        self,
        scenes: Sequence[Scene],
        experiment: Experiment,
        limit_s: float,
        end_ns: int = 0,
        moments_ns: Sequence[int] = (),
    ) -> None:
        self.tap = Tap(
            [replace(scene, topic=with_qualified_keys(scene.topic, experiment.plan.workload.name)) for scene in scenes],
            caller=lambda: None,
            hide=experiment.confidential.hide,
        )
        self._experiment = experiment
        self._scenes = scenes
        self._moments_ns = moments_ns
        self._end_ns = max([end_ns, *(scene.end_ns for scene in scenes)])
        self._until_s = time.monotonic() + limit_s
        self.traffic = packets.Traffic((), 0, self._end_ns)
        self.logged: Repetition | None = None
        self._disk_log: Path | None = None
        self.disk_query: DiskQuery | None = None
        self.disk_calls = DiskCalls()

    def use_log(self, log: Path, run: RunFolder, disk_log: Path | None = None) -> None:
        """Takes the messages from the `log` that `run` has written, and the disk calls from its `disk_log`."""
        if epoch := run.epoch():
            self.logged = Repetition(log, _load_start_ns(epoch))
            self._disk_log = disk_log

    def follow(self, history: History, run_id: str) -> bool:
        """Replays the run and returns whether the replay matched `history`. Raises the errors of `repeat`.

        Nothing is replayed if `logged` holds the messages that the run itself has logged.
        """
        with TemporaryDirectory(prefix="splitbrain-retrace-") as place:
            run = RunFolder(Path(place) / run_id)
            run.path.mkdir()
            disk_log = self._disk_log or run.path.resolve() / "disk-log"
            settings: dict[str, Any] = {"disk_log": str(disk_log)} if self.disk_query else {}
            repeated = self.logged or repeat(
                self._experiment, history, run, self._end_ns, until_s=self._until_s, **settings
            )
            if repeated and self.disk_query and disk_log.exists():
                with disk_log.open("rb") as log:
                    self.disk_calls = disk_calls_in(log, repeated.epoch_ns, self.disk_query)
            if repeated:
                masks = self._experiment.confidential.masks
                self.traffic = packets.read(repeated.messages, repeated.epoch_ns, self._end_ns, masks, self._moments_ns)
            if repeated and self._scenes:
                start_ns, end_ns = min(one.start_ns for one in self._scenes), max(one.end_ns for one in self._scenes)
                hear(repeated, self.tap, history, end_ns, self._experiment.plan.workload.name, start_ns)
        return repeated is not None


def repeat_with_copies(
    experiment: Experiment,
    run: RunFolder,
    history: History,
    tap: MessageRecorder,
    at_ns: int,
    folder: Path,
    progress: Progress | None,
    core_nodes: Sequence[str] = (),
) -> bool:
    """Replays a run of real programs up to `at_ns`, and then copies each node's data and logs into `folder`.

    Also writes core files of `core_nodes`, and reports the messages up to that time to `tap`. Returns whether the
    replay matched `history`.
    """
    epoch = run.epoch()
    if epoch is None:
        raise ClusterError(f"{run.path} does not record the start time of the run")
    copies = [[name, str(folder.resolve() / name)] for name in (*experiment.plan.node_names, LOGS)]
    at_ms, dumps = (_load_start_ns(epoch) + at_ns) / 1e6, folder.resolve() / cores.DIRECTORY
    settings: dict[str, Any] = {"copy": {"at_ms": at_ms, "folders": copies}}
    if core_nodes:
        dumps.mkdir()
        settings["cores"] = {"at_ms": at_ms, "nodes": list(core_nodes), "directory": str(dumps)}
    with TemporaryDirectory(prefix="splitbrain-repeat-") as place:
        again = RunFolder(Path(place))
        repeated = repeat(experiment, history, again, at_ns, progress=progress, **settings)
        if repeated is None or again.epoch() != epoch:
            return False
        hear(repeated, tap, history, at_ns, experiment.plan.workload.name)
        cores.add_sysroots(dumps, Inputs.read(again) or Inputs())
    experiment.confidential.hide_in_files(folder / LOGS)
    return True


def repeat(
    experiment: Experiment,
    history: History,
    run: RunFolder,
    end_ns: int,
    *,
    until_s: float = math.inf,
    progress: Progress | None = None,
    **settings: Any,
) -> Repetition | None:
    """Replays a run of real programs in the empty directory `run`, with additional supervisor `settings`.

    Returns None if the replay diverges from `history` before `end_ns`. Raises the errors of `simulate`, and
    `TimeoutError` once the monotonic clock passes `until_s`.
    """
    messages = run.path / "messages"
    with _stopping():
        _, report = simulate(
            experiment, run, _Until(end_ns + AFTER_NS, until_s, progress), messages=str(messages.resolve()), **settings
        )
        if report["ended"] == "stuck":
            raise ClusterError(str(report["why"]))
    epoch = run.epoch()
    if epoch is None or not same(history, History.read(run.history), bisect_right(history.column("time"), end_ns)):
        return None
    return Repetition(messages, _load_start_ns(epoch))


def _load_start_ns(epoch: Epoch) -> int:
    """Returns the time from the start of a simulation to the start of its load.

    The plan does not say at which second the simulation's wall clock starts, because reused disks move it. The run's
    own record does: the cluster's clock starts with the harness, within the first moments of the simulation.
    """
    return begin_ns(epoch.utc_ns, (epoch.utc_ns - epoch.cluster_ns) // 1_000_000_000)


def begin_ns(utc_ns: int, epoch_s: int = EPOCH_S) -> int:
    """Converts a wall-clock time of the simulated harness to the time since the simulation started."""
    return utc_ns - epoch_s * 1_000_000_000


def same(one: History, other: History, events: int) -> bool:
    """Returns whether the first `events` events of two histories are identical."""
    if min(len(one), len(other)) < events:
        return False
    parts = ((start, min(start + _ROWS_AT_ONCE, events)) for start in range(0, events, _ROWS_AT_ONCE))
    return all(one.core.render("jsonl", *part) == other.core.render("jsonl", *part) for part in parts)
