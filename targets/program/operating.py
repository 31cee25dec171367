"""Runs the operator commands and membership changes that a target file describes."""

from __future__ import annotations

import re
from collections.abc import Sequence
from contextlib import suppress
from functools import partial

from splitbrain.harness.contracts._abilities.containers import replace_disk
from splitbrain.harness.contracts.client import Failed, Indeterminate
from splitbrain.harness.contracts.cluster import Cluster, RunsCommands, whole
from splitbrain.harness.contracts.errors import NodeError
from splitbrain.harness.contracts.service import system_of
from splitbrain.harness.contracts.system import System
from splitbrain.harness.contracts.target import OperatorCommand
from splitbrain.targets.operator_commands import operator_command
from splitbrain.targets.program._node_access import NodeAccess
from splitbrain.targets.program._operator_programs import execute
from splitbrain.targets.program.http import Requests
from splitbrain.targets.program.operator_fields import MembershipFields, OperatorEntry
from splitbrain.targets.request_errors import NotSent, Refusal, plain

_MEMBERSHIP_S_MAX = 20.0


def described_command(target: NodeAccess, entry: OperatorEntry) -> OperatorCommand:
    """Returns the operator command for an entry of the field `operator`."""
    if entry.command is not None:
        return OperatorCommand(partial(execute, target, entry.command), entry.node or "")
    return operator_command(partial(_send, target, str(entry.request)), entry.node or "")


async def _send(target: NodeAccess, request: str, cluster: Cluster, node: str) -> None:
    if (port := target.port_of(node)) is None:
        raise NotSent(f"{node} has no port")
    connection = Requests(partial(cluster.dial, node, port), f"{node}:{port}")
    try:
        method, path = request.split(" ", 1)
        answer = await connection.ask(method, path)
    finally:
        connection.drop()
    if answer.status >= 300:
        raise Refusal(answer.status, plain(f"status {answer.status} {answer.text}".rstrip()))


class DescribedMembership:
    """The membership changes of a target file. See `harness.contracts.target.Membership`."""

    def __init__(self, target: NodeAccess, fields: MembershipFields) -> None:
        self._target = target
        self._fields = fields
        self._absent: set[str] = set()
        self.needs = frozenset({"kill", "wipe"} if fields.fresh else ())

    async def members(self, cluster: Cluster) -> Sequence[str]:
        entire = whole(cluster)
        try:
            output = await self._run(cluster, self._fields.members)
        except (Failed, Indeterminate) as problem:
            raise NodeError(f"{self._target.name} did not report its members: {problem.error['text']}") from problem
        assert isinstance(entire, RunsCommands), "a command has just run"
        words, system = {word.rstrip(".") for word in re.findall(r"[\w.-]+", output)}, self._system(cluster)
        addresses = entire.place(cluster.nodes[0]).addresses
        return [node for node in cluster.nodes if words & {*system.node(node).names, addresses[node]}]

    async def leave(self, cluster: Cluster, node: str) -> None:
        self._absent.add(node)
        await self._run(cluster, self._fields.leave, node)

    async def join(self, cluster: Cluster, node: str) -> None:
        assert cluster.processes is not None, "a cluster that runs commands can kill and start nodes"
        if self._fields.fresh:
            await cluster.processes.kill([node])
            await replace_disk(cluster, self._system(cluster), node)
        try:
            await self._run(cluster, self._fields.join, node)
        finally:  # the command may have taken effect, and a removed member may have exited
            with suppress(NodeError):  # the node's exit is reported
                await cluster.processes.start([node])
        self._absent.discard(node)

    def _system(self, cluster: Cluster) -> System:
        return system_of(self._target, whole(cluster).nodes)

    async def _run(self, cluster: Cluster, words: Sequence[str], member: str | None = None) -> str:
        entire, system = whole(cluster), self._system(cluster)
        if self._fields.node:
            candidates = system.select([self._fields.node])
        else:
            role = system.node(member or cluster.nodes[0]).role
            others = [node for node in system.roles[role] if node != member]
            leaders = await self._target.primaries(entire)
            candidates = sorted(others, key=lambda node: (node in self._absent, node not in leaders))
        alive = await entire.processes.alive() if entire.processes else {}
        if (node := next(filter(alive.get, candidates), None)) is None:
            raise Failed({"type": "not-sent", "text": "no other member is running"})
        addresses = entire.place(node).addresses if isinstance(entire, RunsCommands) else {}
        values = {"member": member, "member_address": addresses.get(member, "")} if member else {}
        return await execute(self._target, words, entire, node, _MEMBERSHIP_S_MAX, **values)
