"""Assembles what a controller or an agent can do to nodes on this machine: faults and commands."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Mapping
from dataclasses import asdict, replace
from functools import partial
from itertools import count
from pathlib import Path, PurePosixPath
from typing import Any

from splitbrain.harness.basics.errors import NodeError, check_nodes
from splitbrain.harness.clusters.linux import disks, disruptions, limits, nftables, node_output, shaping
from splitbrain.harness.clusters.linux.clocks import PatchedClocks, self_test
from splitbrain.harness.clusters.linux.commands import to_its_end
from splitbrain.harness.clusters.linux.data_files import DataFiles
from splitbrain.harness.clusters.linux.forwarding import HeldSockets, listen_beside
from splitbrain.harness.clusters.linux.limits import CgroupLimits, Group
from splitbrain.harness.clusters.linux.network import BridgeNetwork, HostNetwork
from splitbrain.harness.clusters.linux.node import CannotExecute, ServiceNode, TrackedNode, as_program
from splitbrain.harness.clusters.linux.node_output import ReportFiles, Reports, locate_reports
from splitbrain.harness.clusters.linux.services import Services
from splitbrain.harness.clusters.linux.volume import Volume
from splitbrain.harness.contracts.system import KILLED, NOT_FOUND, Command, Exit, Finished

# The fault capabilities for nodes whose processes are visible on this machine.
#
# The network capability is not included, because its implementation differs between clusters. The capability objects
# live in the controller if the controller runs as root on the nodes' machine, and otherwise in an agent.


class NodeCapabilities:
    """The process, clock, limit, disk and file capabilities of a set of nodes.

    `group` is a function that returns a node's control group (see `CgroupLimits`). If `nodes` is still empty and will
    be filled in later, `names` must list the names of all nodes. `closing` is a function that returns whether the
    cluster is being removed.
    """

    def __init__(
        self,
        nodes: Mapping[str, ServiceNode],
        group: Callable[[ServiceNode], Group],
        *,
        names: Iterable[str] | None = None,
        closing: Callable[[], bool] = lambda: False,
    ) -> None:
        locks = {name: asyncio.Lock() for name in (nodes if names is None else names)}
        self.volumes: dict[str, Volume] = {}
        """The dedicated file system of each node, keyed by node name. Nodes without a dedicated file system are
        omitted."""
        self.clocks = PatchedClocks(nodes, locks)
        self.limits = CgroupLimits(nodes, locks, group)
        self.processes = Services(nodes, locks, self.clocks, closing, self.limits)
        self.disks = disks.Disks(nodes, locks, self.processes, self.volumes)
        self.files = DataFiles(nodes)

    def served(self, network: BridgeNetwork | HostNetwork) -> dict[str, Any]:
        """Returns all capabilities, keyed by their names in `agent.protocol.METHODS`."""
        return {
            "network": network,
            "processes": self.processes,
            "clocks": self.clocks,
            "limits": self.limits,
            "disks": self.disks,
            "files": self.files,
        }


def capability_problems(*, at_bridge: bool, has_name_server: bool = False) -> dict[str, str | None]:
    """Maps each of `harness.contracts.cluster.CAPABILITIES` to the reason why it is unavailable. An available
    capability maps to None.

    `at_bridge` is true if a bridge on this machine connects the nodes, so that links can also be cut at the bridge.
    `has_name_server` is true if the nodes find each other through Docker's DNS server.
    """
    families = ("bridge", "inet") if at_bridge else ("inet",)
    refused = [nftables.problem(family) for family in families]
    return {
        "partition": None if None in refused else refused[-1],
        **shaping.packet_problems(),
        **disruptions.problems(has_name_server=has_name_server),
        "kill": None,
        "signal": None,
        "pause": None,
        "memory": limits.cgroup_problem("memory"),
        "cpu": limits.cgroup_problem("cpu"),
        "clock": self_test(),
        **disks.problems(),
    }


# Request handlers that run one-off commands on nodes and report which programs have exited by themselves.

POLL_S = 0.02


class NodeCommands(HeldSockets):
    """The handlers of the requests `nodes.execute`, `nodes.listen`, `nodes.exits`, `nodes.reports` and `nodes.usage`.
    The caller may add entries to `nodes` after it has created this object."""

    def __init__(self, nodes: Mapping[str, TrackedNode]) -> None:
        super().__init__()
        self._nodes = nodes
        self._numbers = count(1)
        self._reports = Reports(is_simulated=False)
        self._readers: dict[str, node_output.SdkReader] = {}

    async def execute(self, name: str, command: Command) -> Finished:
        node = self._nodes[check_nodes(self._nodes, [name])[0]]
        files = await to_its_end(partial(_report_files, node, command)) if command.report else None
        with self._reports.watching(files):
            finished = await self._execute(node, command)
            return files.added_to(finished) if files else finished

    async def _execute(self, node: TrackedNode, command: Command) -> Finished:
        output = node.logs / f".command-{next(self._numbers)}"
        try:
            async with asyncio.timeout(command.timeout_s):
                finished = await _run(node, command, output)
        except TimeoutError:
            finished = Finished(KILLED, timed_out=True)
        except CannotExecute as problem:
            return Finished(NOT_FOUND, str(problem))
        finally:
            text = node_output.take_output(output, command.log, command.output_bytes)
        return replace(finished, output=text)

    async def listen(self, name: str) -> tuple[int, str]:
        """Listens on the loopback interface of a running node. Returns the socket's handle and address."""
        node = self._nodes[check_nodes(self._nodes, [name])[0]]
        if not (pids := await to_its_end(node.program_pids)):
            raise NodeError(f"{name} is not running")
        return self.hold(await to_its_end(partial(listen_beside, min(pids))))

    async def exits(self) -> list[Exit]:
        """Returns the exits that have occurred since the previous call. Exits caused by splitbrain are left out."""
        return await to_its_end(lambda: [one for node in self._nodes.values() for one in node.take_exits()])

    async def reports(self, last: bool) -> dict[str, list[dict[str, Any]]]:
        return {
            name: self._readers.setdefault(name, node_output.SdkReader(node.logs / node_output.SDK_FOLDER)).read(last)
            for name, node in self._nodes.items()
        }

    async def usage(self, files_max: int) -> dict[str, dict[str, Any]]:
        nodes = dict(self._nodes)
        return await to_its_end(lambda: {name: _usage(node, files_max) for name, node in nodes.items()})


def _report_files(node: TrackedNode, command: Command) -> ReportFiles | None:
    pattern = PurePosixPath(as_program(command, node.daemons[0]).directory or "", command.report or "")
    if not pattern.is_absolute():
        return ReportFiles(node.data, pattern)
    pids = node.program_pids()
    return locate_reports(pattern, {"/": Path(f"/proc/{min(pids)}/root")}) if pids else None


def _usage(node: TrackedNode, files_max: int) -> dict[str, Any]:
    return asdict(limits.measure_usage(*node.written_paths(), node.pids(), files_max))


async def _run(node: TrackedNode, command: Command, output: Path) -> Finished:
    while await to_its_end(node.is_paused):  # noqa: ASYNC110 - only polling shows that a node has resumed
        await asyncio.sleep(POLL_S)
    kills = node.kills
    if not await to_its_end(node.program_pids):
        raise NodeError(f"{node.name} is not running")
    started: list[int] = []  # filled also if the call is cancelled meanwhile
    status = None
    try:
        await to_its_end(lambda: started.append(node.start_command(as_program(command, node.daemons[0]), output)))
        while status is None:
            await asyncio.sleep(POLL_S)
            status = await to_its_end(partial(node.status, started[0]))
            if node.kills > kills and status in (None, KILLED):
                return Finished(KILLED, killed=True)
        return Finished(status, killed=status == KILLED and await to_its_end(node.has_ended))
    finally:
        for pid in started:
            await to_its_end(partial(node.end_command, pid, kill=status is None))
