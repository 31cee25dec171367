"""What a test can do with a node, apart from faults: run a command, read the logs, and wait until it is ready."""

from __future__ import annotations

import asyncio
import tempfile
from collections.abc import Callable, Collection, Iterable, Sequence
from contextlib import suppress
from dataclasses import asdict
from pathlib import Path
from typing import Any

from splitbrain.harness.contracts._abilities.capacity import ProvidesCapacity
from splitbrain.harness.contracts._abilities.containers import as_running
from splitbrain.harness.contracts._abilities.probes import probing
from splitbrain.harness.contracts._load.endpoints import Endpoint, HasEndpoints
from splitbrain.harness.contracts.cluster import Cluster, RunsCommands
from splitbrain.harness.contracts.dependencies import CLIENTS
from splitbrain.harness.contracts.errors import NodeError, Unsupported, UsageError
from splitbrain.harness.contracts.suggestions import no_such
from splitbrain.harness.contracts.system import Command, Finished, HealthCheck, SystemNode
from splitbrain.harness.contracts.target import ReportsReadiness
from splitbrain.harness.running.execution._observing.health import accepts
from splitbrain.harness.running.planning._resolving.experiment import Experiment

_COMMAND_LOG = "test-commands"

_PAUSE_S = 0.1
_HEALTH_PAUSE_S = 0.5
"""The pause between health checks. Each starts a process, which costs more than a connection attempt."""

_CONNECT_S = 1.0

_FIRST_LISTEN_S = 15.0
"""How long a declared port gets to open before the test begins. It may be unused, so the wait then ends silently."""


class Services:
    """The nodes as tests see them. `commands` has the time of each command that the test ran, and whether it succeeded.

    `hidden` returns the nodes that a fault on the test's connections may keep from being seen as ready.
    """

    def __init__(self, experiment: Experiment, cluster: Cluster, hidden: Callable[[], Collection[str]]) -> None:
        self._hidden = hidden
        self._target = experiment.target
        self._system = experiment.system
        self._cluster = cluster
        self.names = experiment.system.names
        self._listening: dict[str, int] = {}
        self._unseen = [node.name for node in self._unchecked()]
        """The nodes without a health check whose ports have not been tried."""
        self.commands: list[tuple[int, bool]] = []

    async def await_ports(self) -> None:
        """Waits until each node without a health check accepts connections on a port that it declares."""
        self._unseen.clear()
        with suppress(TimeoutError):
            async with asyncio.timeout(_FIRST_LISTEN_S):
                await asyncio.gather(*map(self._await_any_port, self._unchecked()))

    def host(self, node: str) -> str:
        """Returns the address at which commands reach a node."""
        return self._runner().place(node).addresses[node]

    def endpoints(self) -> dict[str, dict[str, Any]]:
        """Returns the fields of each node's `Endpoint`."""
        return {node.name: asdict(self._endpoint_of(node)) for node in self._system.nodes}

    async def are_ready(self, names: Iterable[str]) -> bool:
        """Waits until the nodes are as ready as when the test began. Returns false after `ready_timeout`."""
        nodes = [as_running(self._cluster, self._system.node(name)) for name in names]
        try:
            async with asyncio.timeout(self._system.ready_timeout_s):
                for node in nodes:
                    await self._await_ready(node)
        except TimeoutError, NodeError:
            return False
        return True

    async def run(self, node: str, argv: Sequence[str], timeout_s: float | None) -> dict[str, Any]:
        began_ns = self._cluster.now()
        finished = await self._execute(node, Command(tuple(argv), timeout_s=timeout_s, log=_COMMAND_LOG))
        self.commands.append((began_ns, finished.status == 0))
        return asdict(finished)

    async def count_requests(self, caller: str, callee: str) -> int:
        if not isinstance(self._cluster, ProvidesCapacity):
            raise Unsupported(f"cluster {self._cluster.name} does not count requests: use the cluster sim")
        callers, callees = [CLIENTS] if caller == CLIENTS else self._select(caller), self._select(callee)
        dependencies = self._cluster.traffic()["dependencies"]
        chosen = (calls for calls in dependencies if calls["caller"] in callers and calls["callee"] in callees)
        return sum(sum(calls["sent"].values()) for calls in chosen)

    def _select(self, name: str) -> list[str]:
        known = {*self._system.names, *filter(None, self._system.roles)}
        if name not in known:
            raise UsageError(no_such("role or node", name, known))
        return self._system.select([name])

    async def logs(self, node: str) -> str:
        """Returns what the node's programs have logged so far."""
        with tempfile.TemporaryDirectory(prefix="splitbrain-logs-") as directory:
            await self._cluster.collect_logs(Path(directory))
            files = sorted(file for file in Path(directory, node).glob("*") if not _is_of_test(file))
            return "".join(file.read_text(encoding="utf-8", errors="replace") for file in files if file.is_file())

    def _endpoint_of(self, node: SystemNode) -> Endpoint:
        if isinstance(self._target, HasEndpoints):
            return self._target.endpoint_of(self._system.names, node.name)
        return Endpoint(next(iter(node.ports), None))

    async def _await_ready(self, node: SystemNode) -> None:
        if node.one_shot:
            return
        while node.health and not await self._is_healthy(node.name, node.health):  # noqa: ASYNC110
            await asyncio.sleep(_HEALTH_PAUSE_S)
        if node.name not in self._hidden():
            await self._await_answer(node)
            return
        with suppress(TimeoutError, NodeError):
            await asyncio.wait_for(self._await_answer(node), _FIRST_LISTEN_S)

    async def _await_answer(self, node: SystemNode) -> None:
        if node.name in self._unseen:
            with suppress(TimeoutError):
                limit_s = min(_FIRST_LISTEN_S, self._system.ready_timeout_s / 2)
                await asyncio.wait_for(self._await_any_port(node), limit_s)
            self._unseen = [name for name in self._unseen if name != node.name]
        elif node.name in self._listening:
            while not await accepts(self._cluster, node.name, self._listening[node.name], _CONNECT_S):  # noqa: ASYNC110
                await asyncio.sleep(_PAUSE_S)
        if isinstance(self._target, ReportsReadiness):
            with probing():
                await self._target.node_ready(self._cluster, node.name)

    def _unchecked(self) -> list[SystemNode]:
        return [node for node in self._system.nodes if node.ports and not (node.health or node.one_shot or node.idle)]

    async def _await_any_port(self, node: SystemNode) -> None:
        while True:
            for port in node.ports:
                if await accepts(self._cluster, node.name, port, _CONNECT_S):
                    self._listening[node.name] = port
                    return
            await asyncio.sleep(_PAUSE_S)

    async def _is_healthy(self, node: str, check: HealthCheck) -> bool:
        command = check.command if isinstance(check.command, Command) else check.command(self._runner().place(node))
        try:
            return (await self._execute(node, command)).status == 0
        except NodeError:  # the node may be waiting for its restart
            return False

    async def _execute(self, node: str, command: Command) -> Finished:
        return await self._runner().execute(node, command)

    def _runner(self) -> RunsCommands:
        if not isinstance(self._cluster, RunsCommands):
            raise Unsupported(f"cluster {self._cluster.name} cannot run commands on its nodes")
        return self._cluster


def _is_of_test(log: Path) -> bool:
    return log.stem == _COMMAND_LOG or log.name.startswith(("command-", ".command-"))
