"""Executes a scenario as the load of a run.

pytest runs in a client program of the cluster (see `harness.pytest_plugin`). The test therefore has a main thread of
its own, cannot disturb the harness with its mocks, and can be killed. `ScenarioLoad` starts that program, and answers
the calls of its `system` fixture with a `control.Session`.
"""

import asyncio
import json
import site
import socket
import sys
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Unpack

from splitbrain.harness.basics.errors import HarnessError, SplitbrainError, Unsupported, UsageError
from splitbrain.harness.basics.units import format_duration
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.scenario import ERRORS, PROGRAM, RESULT_FILE, STACK_FILE
from splitbrain.harness.contracts.system import CommandService
from splitbrain.harness.documents.run_files import ScenarioResult
from splitbrain.harness.faults.timing import Until
from splitbrain.harness.generators import Generator, concat, sleep
from splitbrain.harness.history.events import COMMAND, COMMANDS, REQUESTS
from splitbrain.harness.history.operation import Operation, Type
from splitbrain.harness.interpreter.journal import Spawn
from splitbrain.harness.loads import command_results
from splitbrain.harness.loads.control import Controls, Session
from splitbrain.harness.loads.load import HARNESS, Load, PlannedFaults, Stage
from splitbrain.harness.plans.experiment import Experiment
from splitbrain.harness.plans.targets import Scenario

# The harness's end of the connection to the process of a test.

Handlers = Mapping[str, Callable[..., Awaitable[Any]]]

_LINE_BYTES_MAX = 64 << 20


class Channel:
    """A connection that answers calls. The threads of a test may have several calls in progress."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer
        self._answering: set[asyncio.Task[None]] = set()

    @classmethod
    async def over(cls, connected: socket.socket) -> Channel:
        return cls(*await asyncio.open_connection(sock=connected, limit=_LINE_BYTES_MAX))

    def send(self, message: Mapping[str, Any]) -> None:
        if not self._writer.is_closing():
            self._writer.write(json.dumps(message).encode() + b"\n")

    async def serve(self, handlers: Handlers, spawn: Spawn) -> None:
        """Answers calls until the process closes the connection. Raises `HarnessError`."""
        try:
            with suppress(ConnectionError):
                while (line := await self._reader.readline()).endswith(b"\n"):
                    task = spawn(self._answer(json.loads(line), handlers))
                    self._answering.add(task)
                    task.add_done_callback(self._answering.discard)
        except ValueError as problem:
            raise HarnessError(f"the process of the test sent an invalid message: {problem}") from problem
        finally:
            self._writer.close()

    async def abandon_calls(self) -> None:
        """Cancels the calls in progress, whose answers nobody awaits once the test has ended."""
        for task in self._answering:
            task.cancel()
        if self._answering:
            await asyncio.wait(self._answering)

    async def _answer(self, request: Mapping[str, Any], handlers: Handlers) -> None:
        try:
            answer = {"result": await handlers[request["call"]](**request["arguments"])}
        except SplitbrainError as problem:
            known = (name for name, error in ERRORS.items() if isinstance(problem, error))
            answer = {"error": next(known, HarnessError.__name__), "text": str(problem)}
        except Exception as problem:  # a defect of a nemesis, which the history has recorded
            answer = {"error": HarnessError.__name__, "text": f"{type(problem).__name__}: {problem}"}
        self.send({"id": request["id"], **answer})


# Drives the process of a test through the phases of a run.
#
# The test's fixtures are set up before the load phase, and torn down after the plan's faults have been healed. Those
# faults therefore only meet the test function. The whole test is recorded as one operation `command`.

_CLIENT = "scenario"

_GRACE_S = 30.0
"""The time that an interrupted test gets to tear down its fixtures, before its process is killed."""

_FOREVER_S = 1e9


class ScenarioLoad(Load):
    """A pytest function. It replaces the target's final commands too, which depend on the target's own load."""

    has_clients = False
    injects_faults = True

    @classmethod
    def admit(cls, experiment: Experiment) -> None:
        scenario = _scenario_of(experiment)
        if not Path(scenario.file).is_file():
            raise UsageError(f"the file of the test {scenario.test} is missing: {scenario.file}")
        if experiment.cluster_class.runs_programs:
            return
        if isinstance(experiment.target.service, CommandService):
            raise Unsupported(
                f"cluster {experiment.plan.cluster.name} cannot run a scenario: use sim, docker or process"
            )
        raise Unsupported(
            f"a scenario connects to real programs, but the nodes of {experiment.target.name} are Python objects: "
            "use the `cluster` fixture"
        )

    @classmethod
    def overtime_s(cls, experiment: Experiment) -> float:
        """Allows the test's limit for each of its setup, its body and its teardown."""
        return 3 * _scenario_of(experiment).limit_s(is_simulated=True)

    @classmethod
    def libraries(cls) -> Mapping[str, str]:
        """Returns every installed distribution. The names of their directories suffice, and are cheap to read."""
        records = (record for folder in site.getsitepackages() for record in Path(folder).glob("*-*.dist-info"))
        names = (record.stem.partition("-") for record in records)
        return dict(sorted((name, version) for name, _, version in names))

    def __init__(self, stage: Stage) -> None:
        super().__init__(stage)
        self._experiment = experiment = stage.experiment
        self._cluster = cluster = stage.cluster
        self._scenario = _scenario_of(experiment)
        self._journal = stage.journal
        self._spawn = stage.spawn
        self._is_simulated = experiment.cluster_class.is_supervised
        self._planned = PlannedFaults(cluster, stage.injectors, experiment.plan.time)
        self._controls = Controls(stage, self._planned)
        self._services = self._controls.services
        self._session = Session(self._controls, self._scenario.test)
        self._is_set_up = asyncio.Event()
        self._is_loading = asyncio.Event()
        self._load_end_ns: int | None = None
        self._lasts_whole_load = False
        self._advice: str | None = None
        """What a failure says about the plan's faults. It is fixed by a failed subtest, `stop_faults` or the end."""
        self._result: ScenarioResult | None = None
        self._is_over = False

    async def begin(self) -> None:
        """Starts the test, and returns once its fixtures are set up."""
        await self._services.await_ports()
        self._spawn(self._execute())
        await self._is_set_up.wait()

    def generator(self) -> Generator:
        """Returns the generator of the load phase, which ends with the test."""
        rest = Until(lambda: self._is_over, sleep(_FOREVER_S), self._planned.poll_ns)
        return concat(self._planned.generator(super().generator(), HARNESS), rest)

    def follow(self, op: Operation) -> None:
        self._planned.follow(op)
        if op.value == "load":
            self._load_end_ns = self._journal.now() + round(self._experiment.plan.time * 1e9)
            self._is_loading.set()

    async def _execute(self) -> None:
        name = self._scenario.test
        self._journal.mark(COMMANDS, {"all": [name], "load": [name], "final": []})
        invocation = self._journal.invoke(0, COMMAND, name, None)
        result = await self._run_pytest()
        self._planned.stop()
        stored = self._experiment.confidential.masks.encode_record(result)
        self.stage.folder.write(self.stage.folder.path / RESULT_FILE, json.dumps(stored, indent=1) + "\n")
        await self._session.close()
        self._journal.complete(invocation, *_completion(result, self._advice))
        if result["ending"] == "broken":
            raise HarnessError(f"{name} could not be executed: {result['text']}")
        await self._record_requests()
        self._is_over = True
        self._is_set_up.set()
        self._planned.wake_generators()

    async def _run_pytest(self) -> ScenarioResult:
        """Returns the result that the process of the test reports, or else says what became of that process."""
        cluster = self._cluster
        channel = await Channel.over(await cluster.start_client(_CLIENT, [sys.executable, "-P", "-m", PROGRAM]))
        channel.send(self._greeting(cluster))
        serving = self._spawn(channel.serve(self._handlers(), self._spawn))
        limit = self._spawn(self._interrupt_at_limit(channel))
        await asyncio.wait([serving, limit], return_when=asyncio.FIRST_COMPLETED)
        has_hung = limit.done()
        limit.cancel()
        await cluster.end_client(_CLIENT)
        serving.cancel()
        await channel.abandon_calls()
        if self._result is not None:
            return self._result
        if has_hung:
            text = f"{self._overdue()}, and could not be interrupted; its stack is in logs/clients/{STACK_FILE}"
            return {"ending": "failed" if self._is_set_up.is_set() else "broken", "text": text}
        return {"ending": "broken", "text": "its process ended early; its output is in logs/clients/clients.log"}

    def _greeting(self, cluster: Cluster) -> dict[str, Any]:
        nodes = self._experiment.system.nodes
        return {
            "scenario": self._scenario.model_dump(),
            "seed": self._experiment.load_streams.seed,
            "hosts": {node.name: cluster.address(node.name) for node in nodes},
            "endpoints": self._services.endpoints(),
            "names": {name: cluster.address(node.name) for node in reversed(nodes) for name in node.names},
            "is_simulated": self._is_simulated,
        }

    async def _interrupt_at_limit(self, channel: Channel) -> None:
        """Returns when the test has used up its time and its grace period.

        The fixtures have a limit of their own. The time under the plan's faults, or in `rounds`, does not count.
        """
        limit_s = self._scenario.limit_s(is_simulated=self._is_simulated)
        with suppress(TimeoutError):
            await asyncio.wait_for(self._is_set_up.wait(), limit_s)
            await self._planned.healed.wait()
            await asyncio.sleep(limit_s)
            if self._lasts_whole_load and not self._experiment.nemeses:
                await asyncio.sleep(self._experiment.plan.time)
        channel.send({"interrupt": f"{self._overdue()}: raise `time` in its marker if it only needs longer"})
        await asyncio.sleep(_GRACE_S)

    def _overdue(self) -> str:
        return f"the test did not end within {format_duration(self._scenario.limit_s(is_simulated=self._is_simulated))}"

    async def _record_requests(self) -> None:
        """Records the test's requests if the plan has faults. For its own faults, the test's assertions suffice."""
        if not self._experiment.nemeses:
            return
        now_ns = self._journal.now()
        epoch_ns = self._cluster.now() - now_ns
        commands = [(at_ns - epoch_ns, succeeded) for at_ns, succeeded in self._services.commands]
        if counted := await command_results.requests_of_scenario(self._cluster.network, commands, now_ns):
            self._journal.mark(REQUESTS, counted)

    def _handlers(self) -> Mapping[str, Any]:
        return {
            "begin": self._begin_load,
            "end": self._end_test,
            "note_faults": self._note_faults,
            "finish": self._finish,
            "inject": self._session.inject,
            "heal": self._session.heal,
            "kill": self._session.kill,
            "start": self._session.start,
            "has_matched": self._controls.has_matched,
            "stop_faults": self._stop_faults,
            "load_left_s": self._load_left_s,
            "run": self._services.run,
            "count_requests": self._services.count_requests,
            "logs": self._services.logs,
        }

    async def _begin_load(self) -> None:
        self._is_set_up.set()
        await self._is_loading.wait()

    async def _load_left_s(self) -> float:
        if self._load_end_ns is None:
            raise UsageError("rounds() belongs in the test function: the load begins after the fixtures are set up")
        self._lasts_whole_load = True
        return (self._load_end_ns - self._journal.now()) / 1e9

    async def _note_faults(self) -> None:
        if self._advice is None:
            self._advice = self._planned.advice()

    async def _end_test(self) -> None:
        await self._note_faults()
        self._planned.stop()
        await self._planned.healed.wait()

    async def _stop_faults(self) -> None:
        self._is_set_up.set()  # a fixture may call this before the load has begun
        self._advice = self._advice or ""
        await self._controls.stop_planned_faults()

    async def _finish(self, **result: Unpack[ScenarioResult]) -> None:
        self._result = result


def _scenario_of(experiment: Experiment) -> Scenario:
    if experiment.scenario is None:
        raise UsageError("the workload scenario needs a test as its target, such as tests/test_orders.py::test_crash")
    return experiment.scenario


def _completion(result: ScenarioResult, advice: str | None) -> tuple[Type, Any]:
    """Returns the outcome of the test, and its error. Only a failed test has a status, and is a violation."""
    match result["ending"]:
        case "passed":
            return Type.OK, None
        case "failed":
            text = f"{result['text']} ({advice})" if advice else result["text"]
            return Type.FAIL, {"type": "exit", "status": 1, "text": text, "log": result.get("log", [])}
        case ending:
            return Type.INFO, {"type": ending, "text": result["text"]}
