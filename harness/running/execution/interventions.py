"""Interventions in a repeated run. Each waits until a given time, so the run is unchanged until then."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Callable
from dataclasses import asdict, dataclass

from splitbrain.harness.contracts.cluster import Cluster, Reseeds, RunsCommands
from splitbrain.harness.contracts.errors import NodeError
from splitbrain.harness.contracts.randomness import BranchingStreams
from splitbrain.harness.contracts.system import Command, Finished
from splitbrain.harness.running.planning._resolving.experiment import Experiment
from splitbrain.harness.running.run_directory import RunFolder

_QUESTION, _ANSWER = "question.json", "answer.json"


@dataclass(frozen=True, slots=True)
class Question:
    """A command to run on a node at a time of the history.

    The harness inside a simulation shares only files with the process that asks, so the question and its answer are
    files in the directory of the repeated run.
    """

    at_ns: int
    node: str
    argv: list[str]
    timeout_s: float

    def put(self, folder: RunFolder) -> None:
        folder.write(folder.path / _QUESTION, json.dumps(asdict(self)))


def answer_in(folder: RunFolder) -> Finished | None:
    """Returns the result of the question's command, or None until it has ended. Raises `NodeError` if it cannot run."""
    try:
        answer = json.loads((folder.path / _ANSWER).read_text(encoding="utf-8"))
    except FileNotFoundError:
        return None
    if "error" in answer:
        raise NodeError(answer["error"])
    return Finished(**answer)


def question_in(folder: RunFolder) -> Question | None:
    file = folder.path / _QUESTION
    return Question(**json.loads(file.read_text(encoding="utf-8"))) if file.exists() else None


async def ask(question: Question, cluster: Cluster, folder: RunFolder, now: Callable[[], int]) -> None:
    """Runs a question's command at its time, and stores the answer."""
    assert isinstance(cluster, RunsCommands), "questions are put only to real programs"
    await asyncio.sleep((question.at_ns - now()) / 1e9)
    try:
        command = Command(tuple(question.argv), timeout_s=question.timeout_s)
        answer = asdict(await cluster.execute(question.node, command))
    except NodeError as problem:
        answer = {"error": str(problem)}
    folder.write(folder.path / _ANSWER, json.dumps(answer))


async def branch(experiment: Experiment, cluster: Cluster, now: Callable[[], int]) -> None:
    """Replaces the seed of everything except the faults at the time of the plan's `branch`."""
    point, streams = experiment.plan.branch, experiment.load_streams
    assert point is not None, "called only for a plan with a branch"
    assert isinstance(streams, BranchingStreams), "`resolve` gives such a plan these streams"
    await asyncio.sleep(point.at - now() / 1e9)
    streams.reseed(point.load_seed)
    if isinstance(cluster, Reseeds):
        cluster.reseed(point.load_seed)
