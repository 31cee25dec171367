"""Runs one-off commands on simulated nodes, alongside the nodes' programs."""

import asyncio
import time
from dataclasses import replace
from itertools import count
from pathlib import Path, PurePosixPath
from typing import Any

from splitbrain.harness.basics.errors import NodeError, check_nodes
from splitbrain.harness.clusters.linux import node_output
from splitbrain.harness.clusters.linux.node import as_program
from splitbrain.harness.clusters.linux.node_output import ReportFiles, Reports, UnfinishedOutput, locate_reports
from splitbrain.harness.clusters.programs.configuration import Node
from splitbrain.harness.clusters.programs.processes import PAUSED, STOPPED, Processes
from splitbrain.harness.clusters.programs.supervisor import Control
from splitbrain.harness.contracts.abilities import CALLS_URL
from splitbrain.harness.contracts.system import KILLED, NOT_FOUND, Command, Finished
from splitbrain.harness.images import roots

PREFIX = "command:"
"""The name prefix that marks a program as a command. The supervisor ignores commands when it reports a node's state."""

LAUNCH_POLLS = 1000
"""The maximum number of attempts to kill a command, one millisecond apart. A command cannot be killed until it has
finished launching."""


class Commands:
    """The capability to run commands on simulated nodes. Time limits use virtual time."""

    def __init__(self, control: Control, processes: Processes) -> None:
        self._control = control
        self._processes = processes
        self._numbers = count(1)
        self._reports = Reports(is_simulated=True)
        self._outputs_by_url: dict[str, Path] = {}

    def printed_bytes(self, url: str) -> int:
        try:
            return self._outputs_by_url[url].lstat().st_size
        except KeyError, OSError:
            return 0

    async def execute(self, name: str, command: Command) -> Finished:
        node = self._processes.nodes[check_nodes(self._processes.nodes, [name])[0]]
        files = _report_files(node, command) if command.report else None
        with self._reports.watching(files):
            finished = await self._execute(node, command)
            return files.added_to(finished) if files else finished

    async def _execute(self, node: Node, command: Command) -> Finished:
        number = next(self._numbers)
        log = command.log if command.log and node_output.is_harmless_name(command.log) else ""
        program, output = f"{PREFIX}{number}", node.logs / UnfinishedOutput(number, log).file_name
        description = self._processes.description(node, as_program(command, node.daemons[0]))
        if node.described.container is None and not description["argv"][0].startswith("/"):
            return Finished(NOT_FOUND, f"{command.argv[0]}: command not found")
        description |= {"name": program, "log": str(output), "log_name": command.log and f"{command.log}.log"}
        description |= {"forwarded": True} if command.is_test and "forwards" in node.settings else {}
        if url := command.env.get(CALLS_URL, ""):
            self._outputs_by_url[url] = output
        try:
            async with asyncio.timeout(command.timeout_s):
                finished = await self._run(node.name, description)
        except TimeoutError:
            finished = Finished(KILLED, timed_out=True)
        finally:
            self._outputs_by_url.pop(url, None)
            text = node_output.take_output(output, command.log, command.output_bytes)
        return replace(finished, output=text)

    async def _run(self, node: str, description: dict[str, Any]) -> Finished:
        with self._control.subscription.following(description["name"]) as changed:
            # A launch on a paused node would block all other launches.
            while (state := self._processes.states()[node]) == PAUSED:
                await _next(changed)
            if state == STOPPED:
                raise NodeError(f"{node} is not running")
            return await self._until_exit(node, description, changed)

    async def _until_exit(self, node: str, description: dict[str, Any], changed: asyncio.Event) -> Finished:
        kills, program = self._processes.kills(node), description["name"]
        status = None
        self._control.ask("start", **description)
        try:
            while status is None:
                await _next(changed)
                status = self._control.ask("reap", name=program)["status"]
                if self._processes.kills(node) > kills and status in (None, KILLED):
                    return Finished(KILLED, killed=True)
                if status == KILLED and self._processes.states()[node] == STOPPED:  # a container stops with its PID 1
                    return Finished(KILLED, killed=True)
            return Finished(status)
        finally:
            if status is None:
                self._kill(program)

    def _kill(self, program: str) -> None:
        for _ in range(LAUNCH_POLLS):
            if self._control.ask("reap", name=program, kill=True)["status"] is not None:
                return
            time.sleep(0.001)  # the calling task may have been cancelled, so it cannot await


def _report_files(node: Node, command: Command) -> ReportFiles:
    """Raises `NodeError` unless the report is among the node's own files. Parallel runs share all others."""
    mounts: dict[str, Path] = {str(node.data): node.data}
    if node.described.container is not None:
        mounts = roots.disk_of(node.data.parent / "images", node.name)
    directory = as_program(command, node.daemons[0]).directory or min(mounts, key=len)
    if files := locate_reports(PurePosixPath(directory, command.report or ""), mounts):
        return files
    raise NodeError(f"its report {command.report} is not among the node's own files: write it below {{data}}")


async def _next(changed: asyncio.Event) -> None:
    await changed.wait()
    changed.clear()
