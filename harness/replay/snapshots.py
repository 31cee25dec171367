# mypy: disallow-any-explicit
"""Replays a simulated run up to a given time, and then saves its state or runs a command on a node."""

import math
import os
import shutil
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

from splitbrain.harness.basics.errors import ClusterError, NodeError, Unsupported, UsageError
from splitbrain.harness.basics.text import no_such
from splitbrain.harness.basics.units import format_duration
from splitbrain.harness.contracts.system import Finished
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Operation
from splitbrain.harness.observers.live_checks import Standings
from splitbrain.harness.plans import stored
from splitbrain.harness.plans.experiment import Experiment, resolve
from splitbrain.harness.replay import replayers
from splitbrain.harness.replay.replayers import Core, Listener, repeat_with_copies, same_events
from splitbrain.harness.running import own_files
from splitbrain.harness.running.admission import admit
from splitbrain.harness.running.lifecycle import Progress, Question, answer_in
from splitbrain.harness.running.simulation import simulate
from splitbrain.harness.traffic.messages import Message
from splitbrain.harness.traffic.recording import Transcript

HISTORY, MESSAGES, LOGS = "history.jsonl", "messages.txt", "logs"


@dataclass(frozen=True, slots=True)
class Moment:
    """A snapshot of a run at `at_ns`, stored in `folder`.

    `is_end` is true if the run ended at that time. `data` has the copy of each node's data directory. It is empty if
    the nodes are Python objects.
    """

    folder: Path
    at_ns: int
    is_end: bool
    data: Mapping[str, Path]
    events: int
    messages: int
    last: list[Message]
    cores: list[Core]

    @property
    def nodes(self) -> list[str]:
        return list(self.data)


def save_snapshot(
    run: RunFolder, at_s: float, *, last: int, progress: Progress | None = None, core_nodes: Sequence[str] = ()
) -> Moment:
    """Saves a snapshot of a run at `at_s` seconds. Includes core files for the nodes in `core_nodes`.

    If the run is shorter than `at_s`, the snapshot shows the end of the run. Replaces an earlier snapshot of the same
    time. Raises `Unsupported` for a run on a real cluster, and `ClusterError` if the replay diverges.
    """
    experiment = resolve(stored.plan_to_repeat(run))
    if not experiment.cluster_class.is_simulated:
        raise Unsupported(
            f"a run on the cluster {experiment.plan.cluster.name} cannot be replayed to a given time, because it is "
            "not deterministic: run the same plan in the simulator with --cluster sim"
        )
    core_nodes = list(dict.fromkeys(core_nodes))
    _check_core_nodes(experiment, core_nodes)
    admit(experiment)
    history = History.read(run.history)
    if not len(history):
        raise UsageError(f"{run.path} cannot be replayed: its history is empty")
    times = history.column("time")
    at_ns = min(round(at_s * 1e9), times[-1])
    folder = run.path / f"until-{format_duration(at_ns / 1e9)}"
    _require_replaceable(run, folder)
    draft = folder.with_name(f"{folder.name}.{os.urandom(4).hex()}.part")
    draft.mkdir()
    try:
        with (draft / MESSAGES).open("w", encoding="utf-8") as file:
            transcript = Transcript(file, at_ns, last=last, hide=experiment.confidential.hide)
            if not _repeat(experiment, run, history, transcript, at_ns, draft, progress, core_nodes):
                raise ClusterError(
                    "the replay diverged from the recorded run, so the state at that time is unknown; "
                    "run `splitbrain replay` without --until to see where and why it diverged"
                )
            transcript.close()
        events = bisect_right(times, at_ns)
        history.select(range(events)).write(draft / HISTORY, "jsonl")
        if folder.exists():
            shutil.rmtree(folder)
        draft.rename(folder)
        own_files.note(run, folder)
    finally:
        shutil.rmtree(draft, ignore_errors=True)
    data = {node: folder / node for node in experiment.plan.node_names if (folder / node).is_dir()}
    dumped = replayers.list_cores(folder / replayers.CORES_DIRECTORY)
    return Moment(folder, at_ns, at_ns == times[-1], data, events, transcript.count, list(transcript.last), dumped)


def _check_core_nodes(experiment: Experiment, nodes: Sequence[str]) -> None:
    if nodes and not experiment.cluster_class.is_supervised:
        raise Unsupported("the nodes of this run are Python objects, so they have no core files")
    if unknown := [node for node in nodes if node not in experiment.plan.node_names]:
        raise UsageError(no_such("node", unknown[0], experiment.plan.node_names))


def _require_replaceable(run: RunFolder, folder: Path) -> None:
    """Raises `UsageError` if `folder` exists and is not an earlier snapshot, or if the user has changed that."""
    if not os.path.lexists(folder):
        return
    is_folder = folder.is_dir() and not folder.is_symlink()
    if not is_folder or (any(folder.iterdir()) and not (folder / MESSAGES).is_file()):
        raise UsageError(f"{folder} exists and was not written by `splitbrain replay --until`: move it elsewhere")
    if added := own_files.of_user(run, folder):
        raise UsageError(f"{own_files.describe(run, added)}, so it will not replace {folder}: move that elsewhere")


def _repeat(
    experiment: Experiment,
    run: RunFolder,
    history: History,
    transcript: Transcript,
    at_ns: int,
    folder: Path,
    progress: Progress | None,
    core_nodes: Sequence[str],
) -> bool:
    """Replays the run, and returns whether the replay matched `history`.

    For real programs, also copies the data directories and logs to `folder`.
    """
    if not experiment.cluster_class.is_supervised:
        return Listener(transcript, at_ns, experiment, math.inf, progress).follow(history, run.path.name)
    return repeat_with_copies(experiment, run, history, transcript, at_ns, folder, progress, core_nodes)


_TIMEOUT_S = 60.0

_FLUSHED_NS = 1_000_000_000
"""The replay continues for this long after the question, so that the history before it has been written."""


def ask(run: RunFolder, at_s: float, node: str, argv: Sequence[str], progress: Progress) -> Finished:
    """Returns the result of a command that starts at `at_s`, or at the end of a shorter run. `run` is not changed.

    The load and the faults continue while the command runs. Raises `UsageError` if the command cannot run, and
    `ClusterError` if the replay diverges.
    """
    experiment = resolve(stored.plan_to_repeat(run))
    if not experiment.cluster_class.is_supervised:
        raise Unsupported("--exec needs a run of real programs in the simulator")
    if node not in experiment.plan.node_names:
        raise UsageError(no_such("node", node, experiment.plan.node_names))
    admit(experiment)
    history = History.read(run.history)
    times = history.column("time")
    at_ns = min(round(at_s * 1e9), times[-1] if len(times) else 0)
    with TemporaryDirectory(prefix="splitbrain-repeat-") as place:
        again = RunFolder(Path(place))
        Question(at_ns, node, list(argv), _TIMEOUT_S).put(again)
        try:
            with suppress(_Answered):
                simulate(experiment, again, _UntilAnswered(again, at_ns + _FLUSHED_NS, progress))
            answer = answer_in(again)
        except NodeError as problem:
            raise UsageError(f"cannot run the command at {at_ns / 1e9:g} s: {problem}") from None
        if answer is None or not same_events(history, History.read(again.history), bisect_left(times, at_ns)):
            raise ClusterError(
                "the replay diverged from the recorded run, so the state at that time is unknown; "
                "run `splitbrain replay` without --until to see where and why it diverged"
            )
    return answer


class _Answered(Exception):
    """The exception that stops the replay."""


class _UntilAnswered:
    """A `Progress` observer that stops the replay at the first event after both `end_ns` and the answer."""

    def __init__(self, folder: RunFolder, end_ns: int, progress: Progress) -> None:
        self._folder, self._end_ns, self._progress = folder, end_ns, progress
        self.event: Callable[[Operation], None] | None = self._event

    def phase(self, name: str) -> None:
        self._progress.phase(name)

    def watch(self, watch: Standings) -> None:
        """Ignores the live checks, because the violations of a replayed run are already known."""

    def _event(self, op: Operation) -> None:
        if op.time > self._end_ns and answer_in(self._folder):
            raise _Answered
        if self._progress.event:
            self._progress.event(op)
