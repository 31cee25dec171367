"""Executes test commands on nodes, and records each execution as an operation."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Mapping
from contextlib import nullcontext
from dataclasses import replace

from splitbrain.harness.contracts._load.command_suite import EXECUTION, SuiteCommand
from splitbrain.harness.contracts._output_limits import REPORT_BYTES_MAX
from splitbrain.harness.contracts.cluster import RunsCommands
from splitbrain.harness.contracts.errors import NodeError
from splitbrain.harness.contracts.observations import COMMAND
from splitbrain.harness.contracts.operation import Type
from splitbrain.harness.contracts.system import Command, Finished
from splitbrain.harness.judging._test_results.recorded import NO_CONTACT, OF_LATER_TESTS
from splitbrain.harness.running.execution._control.http.endpoint import Access, FaultApi
from splitbrain.harness.running.execution._loads.commands import requests
from splitbrain.harness.running.execution._loads.commands.endings import Ending, Endings
from splitbrain.harness.running.execution.journal import Journal

_NO_CONTACT = "it contacted no server; if it only has to read files, add `local: true`"


class Launcher:
    """A launcher of test commands. `was_killed` becomes true when any command is killed.

    If `as_clients` is false, another workload owns the client processes. The commands must then run one at a time. They
    are recorded under a negative process number, which that workload's checkers ignore.
    """

    def __init__(
        self, cluster: RunsCommands, journal: Journal, *, as_clients: bool, api: FaultApi | None = None
    ) -> None:
        self._api = api
        self._cluster = cluster
        self._journal = journal
        self._as_clients = as_clients
        self._network: object = getattr(cluster, "network", None)
        self._idle: list[int] = []
        self._processes = 0
        self._executions = 0
        self._endings = Endings(journal)
        self.was_killed = False
        self.last_outcome: Type | None = None

    async def run(self, one: SuiteCommand, node: str, env: Mapping[str, str]) -> None:
        """Executes a command with additional environment variables. Cancelling the call kills the command."""
        async with self._api.access(one, node) if self._api else nullcontext(Access()) as access:
            await self._run(one, node, {**env, **access.env}, access)

    async def _run(self, one: SuiteCommand, node: str, env: Mapping[str, str], access: Access) -> None:
        command = self._command(one, node, env)
        is_check = one.kind == "check" and not one.is_local
        contacts = await requests.contacts_of(self._network, node) if is_check else None
        process = self._process()
        invocation = self._journal.invoke(process, COMMAND, one.name, node)
        finished = None
        try:
            finished = await self._cluster.execute(node, command)
        except NodeError as problem:
            ending = Ending(Type.FAIL, {"type": "not-started", "text": str(problem)})
        except asyncio.CancelledError:
            self.was_killed = True
            self._journal.complete(invocation, Type.INFO, {"type": "killed", "text": "its time was up"})
            raise
        else:
            self.was_killed |= finished.killed or finished.timed_out
            ending = self._endings.of(one, finished)
        is_silent = contacts is not None and contacts == await requests.contacts_of(self._network, node)
        if is_silent and ending.type is Type.OK:
            ending = Ending(Type.INFO, {"type": NO_CONTACT, "text": _NO_CONTACT, **(ending.value or {})})
        ending = await self._considering_calls(one, access, finished, ending)
        self._journal.complete(invocation, *ending)
        self.last_outcome = ending.type
        if ending.type is not Type.INFO:  # an indeterminate operation ends its process
            self._idle.append(process)

    async def _considering_calls(
        self, command: SuiteCommand, access: Access, finished: Finished | None, ending: Ending
    ) -> Ending:
        """Returns the ending as the fault API sees it. A missing fault excuses no test that had failed before."""
        failed_tests = self._endings.failed_tests(command, ending)
        type, error = await access.outcome(ending.type, ending.error, failed_tests)
        if finished and failed_tests and (size := access.printed_before_missing_fault):
            earlier = self._endings.with_failures_before(size, command, finished, ending)
            if self._endings.failed_tests(command, earlier):
                return Ending(Type.FAIL, earlier.error | access.advice | {OF_LATER_TESTS: error})
        return ending if (type, error) == (ending.type, ending.error) else Ending(type, error)

    def _command(self, one: SuiteCommand, node: str, env: Mapping[str, str]) -> Command:
        command = one.command if isinstance(one.command, Command) else one.command(self._cluster.place(node))
        self._executions += 1
        number = str(self._executions)
        return replace(
            command,
            argv=tuple(word.replace(EXECUTION, number) for word in command.argv),
            env={**env, **command.env},
            log="command-" + re.sub(r"[^\w.-]", "_", one.name, flags=re.ASCII)[-80:],
            is_test=True,
            report=command.report and command.report.replace(EXECUTION, number),
            output_bytes=REPORT_BYTES_MAX,
        )

    def _process(self) -> int:
        if not self._as_clients:
            return self._journal.process - 1
        if self._idle:
            return self._idle.pop()
        self._processes += 1
        return self._processes - 1
