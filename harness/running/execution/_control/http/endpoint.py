"""Gives each execution of a test command its URL, and takes it back when the command has ended."""

from __future__ import annotations

import asyncio
import secrets
from collections.abc import AsyncIterator, Iterable, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from functools import cached_property, partial
from itertools import count
from typing import TYPE_CHECKING, Any

from splitbrain.harness.contracts._abilities.calls import URL, Line, Listener, MeasuresOutput
from splitbrain.harness.contracts._load.command_suite import DRIVERS, SuiteCommand
from splitbrain.harness.contracts.cluster import SupervisedCluster
from splitbrain.harness.contracts.errors import HarnessError, SplitbrainError
from splitbrain.harness.contracts.operation import Type
from splitbrain.harness.contracts.suggestions import listed
from splitbrain.harness.judging._test_results.recorded import BAD_REPORT
from splitbrain.harness.running.execution._control.attempts import FaultNotApplied
from splitbrain.harness.running.execution._control.controls import Controls
from splitbrain.harness.running.execution._control.http import listening
from splitbrain.harness.running.execution._control.http.caller import Caller
from splitbrain.harness.running.execution._control.planned_faults import PlannedFaults

if TYPE_CHECKING:
    from splitbrain.harness.running.execution._loads.load import Stage

_CONNECTIONS_MAX = 256
"""The open connections of one listener. It is well below the usual limit of 1,024 open files."""

_NAMES_MAX = 5


@dataclass(slots=True)
class Access:
    """What one execution of a command gets: the variables in `env`. Without a `caller`, there are none."""

    env: dict[str, str] = field(default_factory=dict)
    caller: Caller | None = None
    problem: SplitbrainError | None = None

    @property
    def printed_before_missing_fault(self) -> int:
        """The size of the output that no missing fault can have influenced, if `outcome` has found one. Otherwise 0."""
        return self.caller.printed_before_refusals if self.caller and isinstance(self.problem, FaultNotApplied) else 0

    @property
    def advice(self) -> dict[str, str]:
        """The field that a failure gets if the command's faults overlap with those of the plan."""
        advice = self.caller and self.caller.controls.advice("/stop-faults")
        return {"advice": advice} if advice else {}

    async def outcome(self, type: Type, error: Any, failed_tests: Sequence[str]) -> tuple[Type, Any]:
        """Returns the outcome of the command, given that of its process.

        A command that went without a fault has not passed. Nor has it failed: the refusal may have ended it, and may
        have left a fault behind for the next test. If more tests failed than faults were refused, no other execution
        can make up for this one.
        """
        if self.caller is None:
            return type, error
        self.problem = await self.caller.end(has_failed=type is Type.FAIL)
        if self.problem is None and type is Type.FAIL and self.caller.has_asked_for_faults:
            return type, error | self.advice
        if self.problem is None or type is Type.INFO:
            return type, error
        if not isinstance(self.problem, FaultNotApplied):
            return Type.INFO, {"type": "broken", "text": str(self.problem)}
        if len(failed_tests) > self.caller.refusals:
            names = listed(failed_tests[:_NAMES_MAX])
            text = f"{self.problem}; more tests failed than that explains, such as {names}: run them separately"
            return Type.INFO, {"type": BAD_REPORT, "text": text}
        return Type.INFO, {"type": "undecided", "text": str(self.problem)}


class FaultApi:
    """The endpoint of one run. `planned` has the faults that a command of the load may stop."""

    def __init__(self, stage: Stage, planned: PlannedFaults | None = None) -> None:
        self._stage = stage
        self._planned = planned
        self._is_simulated = issubclass(stage.experiment.cluster_class, SupervisedCluster)
        self._listeners: dict[str, Listener] = {}
        self._callers: dict[str, Caller] = {}
        self._closing = 0
        self._has_had_fault_tests = False
        self._numbers = count(1)

    @property
    def has_fault_tests(self) -> bool:
        """Whether a command that has asked for faults is still running, or its faults are being healed."""
        return self._closing > 0 or any(caller.has_asked_for_faults for caller in self._callers.values())

    def supersedes(self, requests: Mapping[str, Sequence[int]]) -> bool:
        """Returns whether the commands' own assertions replace the marker `requests` as evidence.

        As in a scenario, they do if all faults are their own. The system must still have served some request.
        """
        return self._has_had_fault_tests and not self._stage.injectors and any(requests["served"])

    async def await_ports(self) -> None:
        """Waits for the services without a health check, and learns by which port a restarted one is ready."""
        await self._controls.services.await_ports()

    async def open(self, commands: Iterable[SuiteCommand]) -> None:
        """Listens for the calls of these commands, until the run ends."""
        if not (nodes := dict.fromkeys(node for command in commands for node in command.nodes)):
            return
        if self._is_simulated:
            self._listeners = listening.in_simulator(nodes)
        else:
            self._listeners = await listening.on_nodes(self._stage.cluster, nodes)
        for listener in dict.fromkeys(self._listeners.values()):
            self._stage.spawn(self._accept(listener))

    @asynccontextmanager
    async def access(self, command: SuiteCommand, node: str) -> AsyncIterator[Access]:
        """Admits one execution of a command. Raises `HarnessError` afterwards if the command has misused the API."""
        if node not in self._listeners:
            yield Access()
            return
        # In the simulator, only commands can connect, and a secret would make each replay differ.
        key = str(next(self._numbers)) if self._is_simulated else secrets.token_hex(16)
        may_inject = command.kind in (*DRIVERS, "anytime")
        url = f"http://{self._listeners[node].address}/{key}"
        printed_bytes = partial(self._printed_bytes, url)
        self._callers[key] = caller = Caller(self._controls, command.name, node, printed_bytes, may_inject=may_inject)
        access = Access({URL: url}, caller)
        try:
            yield access
        finally:
            del self._callers[key]
            await self._close(caller)
        if access.problem is not None and not isinstance(access.problem, FaultNotApplied):
            raise HarnessError(f"the test command {command.name} was refused by ${URL}: {access.problem}")

    def _printed_bytes(self, url: str) -> int:
        cluster = self._stage.cluster
        return cluster.printed_bytes(url) if isinstance(cluster, MeasuresOutput) else 0

    @cached_property
    def _controls(self) -> Controls:
        return Controls(self._stage, self._planned or PlannedFaults(self._stage.cluster, (), 0))

    async def _close(self, caller: Caller) -> None:
        """Heals what a command has left, even if the command's time runs out meanwhile."""
        if not caller.has_asked_for_faults:
            await caller.close()
            return
        self._has_had_fault_tests = True
        self._closing += 1
        try:
            await caller.close()
        except asyncio.CancelledError:
            await caller.close()
            raise
        finally:
            self._closing -= 1

    async def _accept(self, listener: Listener) -> None:
        vacancies = asyncio.Semaphore(_CONNECTIONS_MAX)
        try:
            with suppress(HarnessError):  # the node's agent is lost, which ends its commands too
                while await vacancies.acquire():
                    serving = self._stage.spawn(self._serve(await listener.accept()))
                    serving.add_done_callback(lambda _: vacancies.release())
        finally:
            with suppress(HarnessError):
                await listener.close()

    async def _serve(self, line: Line) -> None:
        from splitbrain.harness.running.execution._control.http import server  # most runs never need it

        try:
            with suppress(OSError, HarnessError):
                await server.serve(line, self._callers, self._stage.spawn)
        finally:
            with suppress(HarnessError):
                await line.close()
