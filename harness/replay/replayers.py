"""Replays a simulated run, checks that it matches the recorded history, and keeps its traffic and core files.

`Listener` replays a run whose nodes are Python objects. `Overhearing` and `repeat_with_copies` replay a run of real
programs under the supervisor.
"""

import asyncio
import json
import math
import os
import shlex
import time
from bisect import bisect_right
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from splitbrain.harness.basics.errors import ClusterError, RecordingError
from splitbrain.harness.basics.json_types import JsonObject
from splitbrain.harness.clusters.programs.configuration import EPOCH_S
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.run_directory import Epoch, RunFolder
from splitbrain.harness.documents.run_files import CoreLine
from splitbrain.harness.history.events import STAND_INS
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Operation, Type
from splitbrain.harness.images import cache as images_cache
from splitbrain.harness.interpreter.workers import thread_of
from splitbrain.harness.observers.live_checks import Standings, watched_until_violation
from splitbrain.harness.plans.experiment import Experiment
from splitbrain.harness.plans.inputs import Inputs
from splitbrain.harness.replay.supervisor_logs import DiskQuery, Repetition, disk_calls_in, hear, with_qualified_keys
from splitbrain.harness.running.host_files import interpreters, on_host
from splitbrain.harness.running.lifecycle import Progress, run_on_cluster
from splitbrain.harness.running.simulation import simulate
from splitbrain.harness.timeline import exchanges, logs, packets
from splitbrain.harness.timeline.entries import EXCHANGE, Entry, duration, seconds
from splitbrain.harness.timeline.logs import DiskCalls
from splitbrain.harness.timeline.packets import CLIENT, Retention, Traffic
from splitbrain.harness.traffic.messages import BODY_CHARS_MAX, ENCRYPTED, Fate, Message, MessageRecorder
from splitbrain.harness.traffic.recording import Scene, Tap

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
        watched = watched_until_violation(experiment) if experiment.plan.stop_on_violation else {}
        with TemporaryDirectory(prefix="splitbrain-retrace-") as place:
            folder = RunFolder(Path(place) / run_id)
            folder.path.mkdir()
            with _stopping():
                run_on_cluster(experiment, folder, self, watched)
            return same_events(history, History.read(folder.history), self._events)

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
                self.traffic = packets.read_traffic(
                    repeated.messages, repeated.epoch_ns, self._end_ns, masks, self._moments_ns
                )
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
    at_ms, dumps = (_load_start_ns(epoch) + at_ns) / 1e6, folder.resolve() / CORES_DIRECTORY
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
        add_sysroots(dumps, Inputs.read(again) or Inputs())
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
    if epoch is None or not same_events(
        history, History.read(run.history), bisect_right(history.column("time"), end_ns)
    ):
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


def same_events(one: History, other: History, events: int) -> bool:
    """Returns whether the first `events` events of two histories are identical."""
    if min(len(one), len(other)) < events:
        return False
    parts = ((start, min(start + _ROWS_AT_ONCE, events)) for start in range(0, events, _ROWS_AT_ONCE))
    return all(one.core.render("jsonl", *part) == other.core.render("jsonl", *part) for part in parts)


# Turns the messages of a replay into the exchanges and the capture of a run directory.

_MESSAGES_MAX = 50_000
"""The number of messages of a Python store that are kept: those before each violation, and the last ones."""

_FATES = {
    Fate.HELD: "held at a paused node",
    Fate.CUT: "dropped",
    Fate.DOWN: "the node was down",
    Fate.CLOSED: "the connection was closed",
    Fate.LATE: "came too late",
    Fate.UNDER_WAY: "in transit",
}
_DELIVERED = (Fate.ARRIVED, Fate.HELD)
"""A paused node handles its messages when it resumes."""

_encode = json.JSONEncoder(ensure_ascii=False, separators=(",", ":"), default=repr).encode


class KeepingTap(Tap):
    """A `Tap` that also keeps the last messages before `end_ns` and before `moments_ns`, whatever they are about."""

    def __init__(
        self, scenes: Sequence[Scene], end_ns: int, hide: Callable[[Any], Any], moments_ns: Sequence[int] = ()
    ) -> None:
        super().__init__(scenes, caller=lambda: None, hide=hide)
        self.end_ns = end_ns
        self._kept = Retention[Message](moments_ns, _MESSAGES_MAX)
        self.count = 0

    @property
    def last(self) -> list[Message]:
        return [message for stretch in self._kept.stretches() for message in stretch]

    def sent(
        self,
        source: str,
        dest: str,
        body: Mapping[str, Any],
        now_ns: int,
        process: int | None = None,
        request: Mapping[str, Any] | None = None,
    ) -> Message | None:
        message = super().sent(source, dest, body, now_ns, process, request)
        if self.epoch_ns is None or (at_ns := now_ns - self.epoch_ns) > self.end_ns:
            return message
        if message is None:
            text = _encode(self._hide(body))
            message = Message(
                source, dest, at_ns, "", text[:BODY_CHARS_MAX], len(text) > BODY_CHARS_MAX, False, process
            )
        self._kept.add(at_ns, message)
        self.count += 1
        return message

    def entries(self, nodes: Sequence[str]) -> Iterator[Entry]:
        for one in self.last:
            node, peer = (name if name in nodes else CLIENT for name in (one.source, one.dest))
            outcome = _FATES.get(one.fate, one.fate.value) + (f" by {', '.join(one.faults)}" if one.faults else "")
            if one.fate is Fate.ARRIVED and one.ended_ns is not None:
                outcome += f" after {duration(one.ended_ns - one.sent_ns)}"
            source = "" if one.process is None else f"process {one.process}"
            is_error = one.fate not in (*_DELIVERED, Fate.UNDER_WAY)
            entry = Entry(one.sent_ns, EXCHANGE, node, source, one.body + " …" * one.cut, peer, "", outcome, is_error)
            yield replace(entry, arrived_ns=one.ended_ns) if one.fate in _DELIVERED else entry


def save_traffic(
    run: RunFolder, replay: Overhearing | Listener[KeepingTap], experiment: Experiment, last_ns: int
) -> None:
    """Writes exchanges.jsonl and, for real programs, the capture and the disk calls. The run ends at `last_ns`."""
    recorded = replay.traffic if isinstance(replay, Overhearing) else replay.tap
    if isinstance(recorded, KeepingTap):
        entries, omitted = list(recorded.entries(experiment.plan.node_names)), recorded.count - len(recorded.last)
    else:
        entries, omitted = list(exchanges.pair_exchanges(recorded)), recorded.omitted
        _write_capture(run, recorded)
    if isinstance(replay, Overhearing) and replay.disk_query:
        hide = cache(experiment.confidential.hide)
        calls = [replace(call, file=hide(call.file), new_name=hide(call.new_name)) for call in replay.disk_calls.calls]
        logs.write_disk_calls(run, replay.disk_calls._replace(calls=calls))
    notes = []
    if omitted:
        notes.append(f"{omitted:,} {exchanges.OMITTED_NOTE}. The latest are kept, and those before each violation.")
    if any(ENCRYPTED in (entry.text, entry.reply) for entry in entries):
        notes.append("Some exchanges are encrypted with TLS, so searches and stories cannot see what they say.")
    if recorded.end_ns < last_ns:
        notes.append(f"Exchanges were recorded until {seconds(recorded.end_ns)}, just after the last violation.")
    exchanges.write_exchanges(run, entries, notes)


def _write_capture(run: RunFolder, traffic: Traffic) -> None:
    epoch = run.epoch()
    if epoch is None or all(packet.connection.addresses[1].endswith(":0") for packet in traffic.packets):
        return
    draft = run.capture.with_name(f"{run.capture.name}.part")
    try:
        with draft.open("wb") as file:
            file.writelines(packets.pcapng_blocks(traffic, epoch.utc_ns))
        draft.replace(run.capture)
    except OSError as problem:
        raise RecordingError(f"cannot write {run.capture}: {problem.strerror}") from problem
    finally:
        with suppress(OSError):
            draft.unlink()


# Makes the core files that the supervisor wrote usable with a debugger.

CORES_DIRECTORY = "cores"
_INDEX = "cores.jsonl"


@dataclass(frozen=True, slots=True)
class Core:
    """The core file of a process. `sysroot` is a directory that mirrors the node's programs and libraries for gdb."""

    node: str
    file: Path
    executable: Path
    sysroot: Path
    command: str
    """The command that opens the core file."""


def add_sysroots(directory: Path, inputs: Inputs) -> None:
    """Creates a gdb sysroot for each node that has a core file, with links to the node's programs and libraries."""
    for entry in _entries(directory):
        image = inputs.images.get(entry["node"])
        mounts = inputs.layout.mounts if inputs.layout else []
        node = {"image": {"layers": images_cache.stack(image).layers}} if image else {"mounts": mounts}
        program = _file(node, entry["executable"])
        for path in (*entry["paths"], *(interpreters(program) if program else ())):
            if file := _file(node, path):
                root = directory / entry["node"]
                # A path with `..` needs each directory that it passes through.
                link, *parents = (Path(f"{root}{os.path.normpath(one)}") for one in (path, *Path(path).parents))
                for parent in parents:
                    parent.mkdir(parents=True, exist_ok=True)
                with suppress(FileExistsError):
                    link.symlink_to(file)


def _file(node: JsonObject, path: str) -> str | None:
    host, _ = on_host(node, path)
    return host if host and os.path.isfile(host) else None  # noqa: PTH113 - never raises


def _entries(directory: Path) -> list[CoreLine]:
    index = directory / _INDEX
    return list(reading.read_lines(CoreLine, index)) if index.exists() else []


def list_cores(directory: Path) -> list[Core]:
    cores = []
    for entry in _entries(directory):
        file, sysroot = directory / entry["file"], directory / entry["node"]
        executable = Path(f"{sysroot}{entry['executable']}")
        command = shlex.join(["gdb", "-iex", f"set sysroot {sysroot}", str(executable), str(file)])
        cores.append(Core(entry["node"], file, executable, sysroot, command))
    return cores
