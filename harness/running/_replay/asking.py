"""Replays a simulated run up to a given time, and runs the user's command on a node at that time."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory

from splitbrain.harness.contracts.cluster import SupervisedCluster
from splitbrain.harness.contracts.errors import ClusterError, NodeError, Unsupported, UsageError
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.contracts.suggestions import no_such
from splitbrain.harness.contracts.system import Finished
from splitbrain.harness.running._replay.replayers import same
from splitbrain.harness.running.execution._starting.admission import admit
from splitbrain.harness.running.execution.interventions import Question, answer_in
from splitbrain.harness.running.execution.lifecycle import Progress
from splitbrain.harness.running.execution.live_checks import Standings
from splitbrain.harness.running.planning import plan_file
from splitbrain.harness.running.planning._resolving.experiment import resolve
from splitbrain.harness.running.run_directory import RunFolder
from splitbrain.harness.running.supervised.launcher import simulate

_TIMEOUT_S = 60.0

_FLUSHED_NS = 1_000_000_000
"""The replay continues for this long after the question, so that the history before it has been written."""


def ask(run: RunFolder, at_s: float, node: str, argv: Sequence[str], progress: Progress) -> Finished:
    """Returns the result of a command that starts at `at_s`, or at the end of a shorter run. `run` is not changed.

    The load and the faults continue while the command runs. Raises `UsageError` if the command cannot run, and
    `ClusterError` if the replay diverges.
    """
    experiment = resolve(plan_file.to_repeat(run))
    if not issubclass(experiment.cluster_class, SupervisedCluster):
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
        if answer is None or not same(history, History.read(again.history), bisect_left(times, at_ns)):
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
