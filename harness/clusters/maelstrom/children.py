"""Maelstrom nodes as child processes of the harness."""

from __future__ import annotations

import asyncio
import os
import shutil
import signal
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

from splitbrain.harness.clusters.linux.client_programs import ending_with_this_process
from splitbrain.harness.clusters.maelstrom.output import Output
from splitbrain.harness.clusters.maelstrom.starts import Starts
from splitbrain.harness.contracts.errors import NodeError, UsageError
from splitbrain.harness.contracts.faults import Evidence, Status
from splitbrain.harness.node.wire import Numbering


class Child(asyncio.SubprocessProtocol):
    """The child process that runs one node's program.

    The program must receive `init` first, so messages from other nodes are buffered until the program writes output.
    """

    def __init__(self, name: str, argv: Sequence[str], folder: Path) -> None:
        self.name = name
        self.argv = argv
        self.folder = folder
        self.log = folder.with_name(f"{name}.log")
        self.transport: asyncio.SubprocessTransport | None = None
        self.ended = asyncio.Event()
        self._is_closed = asyncio.Event()
        self.is_paused = False
        self.output = Output(lambda line: None)
        self._early: list[bytes] | None = []
        self._numbered = Numbering()

    async def start(self, hear: Callable[[str, bytes], None]) -> None:
        """Starts the program and calls `hear(node, line)` for each line of its output. Raises `NodeError` if the
        program cannot be started."""
        self.output, self._early, self.is_paused = Output(partial(hear, self.name)), [], False
        self.ended.clear()
        self._is_closed.clear()
        self.folder.mkdir(parents=True, exist_ok=True)
        # Without setpriv, only the end of its input stops the program when the harness dies.
        argv = ending_with_this_process(self.argv) if shutil.which("setpriv") else self.argv
        with self.log.open("ab") as log:
            try:
                self.transport, _ = await asyncio.get_running_loop().subprocess_exec(
                    lambda: self,
                    *argv,
                    cwd=self.folder,
                    stderr=log,
                    start_new_session=True,
                )
            except OSError as problem:
                raise NodeError(f"{self.argv[0]} cannot be started: {problem.strerror}") from problem

    @property
    def lives(self) -> bool:
        return self.transport is not None and self.transport.get_returncode() is None

    def take(self, line: bytes) -> None:
        """Delivers a line from another node. Lines are buffered until the program writes its first output."""
        if self._early is None:
            self.write(line)
        else:
            self._early.append(line)

    def write(self, line: bytes) -> None:
        """Writes a line to the program's standard input, or drops the line if the program has exited."""
        if self.lives and self.transport is not None:
            pipe: Any = self.transport.get_pipe_transport(0)
            pipe.write(self._numbered(line))

    def signal(self, number: signal.Signals) -> None:
        """Sends a signal to the program's process group."""
        if self.lives and self.transport is not None:
            with suppress(ProcessLookupError, PermissionError):
                os.killpg(self.transport.get_pid(), number)

    async def kill(self) -> None:
        """Kills the program's process group and closes its pipes."""
        self.signal(signal.SIGKILL)
        if self.transport is not None:
            await self.ended.wait()
            self.transport.close()
            await self._is_closed.wait()

    # asyncio.SubprocessProtocol

    def pipe_data_received(self, fd: int, data: bytes) -> None:
        if self._early is not None:
            early, self._early = self._early, None
            for line in early:
                self.write(line)
        self.output.feed(data)

    def process_exited(self) -> None:
        self.ended.set()

    def connection_lost(self, exc: Exception | None) -> None:
        self._is_closed.set()


class Children:
    """The capability to start, kill, pause and resume the nodes of the `local` cluster."""

    def __init__(self, starts: Starts, hear: Callable[[str, bytes], None]) -> None:
        self._starts = starts
        self._on_line = hear
        self.children: Mapping[str, Child] = {}
        self.answering: set[str] = set()

    async def alive(self) -> Mapping[str, bool]:
        """See `harness.contracts.cluster.Processes`."""
        return {name: child.lives for name, child in self.children.items()}

    async def start(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        """See `harness.contracts.cluster.Processes`."""
        async with self._starts.alone(nodes):
            found = await asyncio.gather(*(self._start(child) for child in self._named(nodes)), return_exceptions=True)
        if problems := [one for one in found if isinstance(one, BaseException)]:
            raise problems[0]
        return {node: one for node, one in zip(nodes, found, strict=True) if isinstance(one, Evidence)}

    async def kill(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        """See `harness.contracts.cluster.Processes`."""
        async with self._starts.alone(nodes):
            return {child.name: await self._kill(child) for child in self._named(nodes)}

    async def pause(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        """See `harness.contracts.cluster.Processes`."""
        async with self._starts.alone(nodes):
            return {child.name: _set_paused(child, True) for child in self._named(nodes)}

    async def resume(self, nodes: Sequence[str]) -> Mapping[str, Evidence]:
        """See `harness.contracts.cluster.Processes`."""
        async with self._starts.alone(nodes):
            return {child.name: _set_paused(child, False) for child in self._named(nodes)}

    async def _start(self, child: Child) -> Evidence:
        if child.lives:
            return Evidence(Status.SKIPPED, why="the node was running")
        await child.start(self._on_line)
        await self._starts.introduce(child.name, child.ended, child.log)
        self.answering.add(child.name)
        return Evidence(Status.APPLIED, {"alive": child.lives})

    async def _kill(self, child: Child) -> Evidence:
        if not child.lives:
            return Evidence(Status.SKIPPED, why="the node was not running")
        self.answering.discard(child.name)
        await child.kill()
        return Evidence(Status.APPLIED, {"alive": child.lives})

    def _named(self, nodes: Sequence[str]) -> list[Child]:
        if unknown := [node for node in nodes if self.children and node not in self.children]:
            raise UsageError(f"there is no node {unknown[0]!r}; nodes are {', '.join(self.children)}")
        return [self.children[node] for node in nodes if node in self.children]


def _set_paused(child: Child, paused: bool) -> Evidence:
    if not child.lives or child.is_paused == paused:
        state = "not running" if not child.lives else "paused" if paused else "running"
        return Evidence(Status.SKIPPED, why=f"the node was {state}")
    child.signal(signal.SIGSTOP if paused else signal.SIGCONT)
    child.is_paused = paused
    return Evidence(Status.APPLIED, {"state": "paused" if paused else "running"})
