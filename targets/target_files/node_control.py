"""Queries and operates the running nodes of a target file: readiness, leaders, replicas and operator commands."""

import asyncio
import json
import re
import shlex
from abc import abstractmethod
from collections import defaultdict
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Any
from urllib.parse import urlsplit

from splitbrain.harness.basics.errors import NodeError, UsageError
from splitbrain.harness.basics.text import printable, status_in_words
from splitbrain.harness.contracts.abilities import replace_disk
from splitbrain.harness.contracts.client import Client, Failed, Indeterminate, SentRequest, is_rejection
from splitbrain.harness.contracts.cluster import Cluster, whole
from splitbrain.harness.contracts.system import Command, Place, System, system_of
from splitbrain.harness.contracts.target import OperatorCommand, Target
from splitbrain.harness.history.operation import Operation
from splitbrain.targets.database import operator_command
from splitbrain.targets.protocols.request_errors import NotSent, Refusal, Unanswered, plain
from splitbrain.targets.target_files import templates
from splitbrain.targets.target_files.field_types import FOLDER
from splitbrain.targets.target_files.fields import Replica, TestFields
from splitbrain.targets.target_files.http import Answer, Requests, text_at
from splitbrain.targets.target_files.sections import MembershipFields, OperatorEntry, Peers

# The values of the placeholders, such as `{address}` and `{peers}`, for the nodes of a running system.


def number_of(name: str, role: str) -> str:
    """Returns the number in a node's name, or 1 if the node is the only one of its role."""
    return name.removeprefix(role or "n").lstrip("-_") or "1"


class Placeholders:
    """The placeholders of the node `place.node`.

    `port_of` returns a node's port. `peers` is the format of `{peers}` and `{nodes}`.
    """

    def __init__(
        self, fields: TestFields, system: System, place: Place, port_of: Callable[[str], int | None], peers: Peers
    ) -> None:
        self._nodes = {node.name: node for node in system.nodes}
        self._place = place
        self._port_of = port_of
        self._folder = {} if fields.folder is None else {FOLDER: fields.folder}
        role = system.select([self._nodes[place.node].role])
        lists = {
            "nodes": (role, peers),
            "peers": ([name for name in role if name != place.node], peers),
            **{
                templates.LISTS + name: (system.select(one.nodes) if one.nodes else system.names, one)
                for name, one in fields.lists.items()
            },
        }
        self._split = {f"{{{name}}}" for name, (_, form) in lists.items() if form.join.isspace()}
        self.values: dict[str, Any] = {
            **self._one(place.node),
            **{name: self._list(nodes, form) for name, (nodes, form) in lists.items()},
            "first": place.addresses[role[0]],
        }

    def text(self, template: str, **values: Any) -> str:
        """Returns the template with its placeholders replaced. `values` adds placeholders or overrides them."""
        return templates.fill(template, self.values | values)

    def words(self, command: Iterable[str], **values: Any) -> tuple[str, ...]:
        """Returns a command with its placeholders replaced.

        A word that is exactly a list of nodes becomes several words if the list's separator is whitespace.
        """
        filled = ((word, self.text(word, **values)) for word in command)
        return tuple(part for word, text in filled for part in (text.split() if word in self._split else [text]))

    def _one(self, name: str) -> Mapping[str, Any]:
        node, port = self._nodes[name], self._port_of(name)
        return {
            "name": name,
            "number": number_of(name, node.role),
            "role": node.role,
            "hostname": node.names[0],
            "address": self._place.addresses[name],
            "data": self._place.data_of(name),
            **({} if port is None else {"port": port}),
            **self._folder,
        }

    def _list(self, nodes: Sequence[str], form: Peers) -> str:
        return form.join.join(templates.fill(form.each, self._one(node)) for node in nodes)


# What operator commands and the comparison of replicas need from a target that a file describes.


class NodeAccess(Target):
    """See `targets.target_files.described.Described`."""

    @abstractmethod
    def port_of(self, node: str) -> int | None: ...

    @abstractmethod
    def placeholders(self, place: Place) -> Placeholders: ...

    @abstractmethod
    def command(self, words: Sequence[str], place: Place) -> Command: ...

    @abstractmethod
    async def ask(self, cluster: Cluster, node: str, path: str) -> Answer | None: ...


# Runs the operator commands and membership changes that a target file describes.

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
        addresses = entire.place(node).addresses if entire.runs_programs else {}
        values = {"member": member, "member_address": addresses.get(member, "")} if member else {}
        return await execute(self._target, words, entire, node, _MEMBERSHIP_S_MAX, **values)


# The checks that determine whether a node of a target file is ready for the load.

READINESS_KEY = 999_999_999
"""The key of the operation that checks readiness. No workload uses this key."""

SUCCESSES = 3
"""The number of times in a row that the operation must succeed.

During startup, a system may serve one request and then stop responding for many seconds.
"""

ATTEMPT_S_MAX = 10.0
RETRY_S = 0.25

_LINE_BREAK = "\n"

Attempt = Callable[[], Awaitable[str | None]]
"""A function that attempts a check once. It returns None on success, and otherwise a description of the result."""

_closing: set[asyncio.Task[None]] = set()


async def wait_for(attempt: Attempt, failure: str, timeout_s: float, pause_s: float = RETRY_S) -> None:
    """Repeats `attempt` until it succeeds. After `timeout_s`, raises `NodeError` with a message that begins with
    `failure`."""
    last = "no response"
    with suppress(TimeoutError):
        async with asyncio.timeout(timeout_s):
            while (found := await attempt()) is not None:
                last = found or last
                await asyncio.sleep(pause_s)
            return
    raise NodeError(f"{failure} within {timeout_s:g} s; last result: {printable(last, keep=_LINE_BREAK)}")


async def run_command(cluster: Cluster, node: str, argv: tuple[str, ...]) -> str | None:
    """Runs a command that exits with 0 once `node` is ready."""
    try:
        finished = await cluster.execute(node, Command(argv, timeout_s=ATTEMPT_S_MAX))
    except NodeError as problem:  # the node may be waiting for its restart
        return str(problem)
    ending = "timed out" if finished.timed_out else f"ended with {status_in_words(finished.status)}"
    return f"{shlex.join(argv)} {ending}: {finished.output.strip()[-300:] or 'no output'}" if finished.status else None


async def perform_readiness_operation(client: Client, op: Operation, request: SentRequest | None = None) -> str | None:
    """Opens a client, and performs an operation `SUCCESSES` times. Nothing is recorded in the history.

    A rejection quotes the `request`.
    """
    try:
        async with asyncio.timeout(ATTEMPT_S_MAX):
            await client.open()
            await client.invoke(op)
            for _ in range(SUCCESSES - 1):
                await asyncio.sleep(RETRY_S)
                await client.invoke(op)
    except (Failed, Indeterminate) as problem:
        error = problem.error if isinstance(problem.error, Mapping) else {}
        if request and is_rejection(error.get("status")):
            quoted = request.rejected(error["status"], error.get("text", ""))
            return f"it was rejected, so check {request.field}\n{quoted}"
        return str(problem.error)[:400]
    except (Unanswered, OSError) as problem:
        return str(problem)  # empty for a timeout
    finally:
        # Closing waits before it stops a shared client program, which the next attempt or the load can then reuse.
        _closing.add(task := asyncio.create_task(client.close()))
        task.add_done_callback(_closing.discard)
    return None


# Reads a node's own copy of the data, as the field `replica` of a target file describes.

_TIMEOUT_S = 10.0
_OUTPUT_BYTES_MAX = 8000
"""Clusters keep only the end of a longer output, and the ends of equal copies may differ."""


async def copy_of(target: NodeAccess, field: Replica, cluster: Cluster, node: str) -> Mapping[str, str] | None:
    """See `harness.contracts.target.Replicated`."""
    if field.command is None:
        answer = await target.ask(cluster, node, str(field.request).removeprefix("GET "))
        text = text_at(answer, field.value) if answer and answer.status == 200 else None
        return None if text is None else _entries(text)
    try:
        argv = target.command(field.command, cluster.place(node)).argv
        finished = await cluster.execute(node, Command(argv, timeout_s=_TIMEOUT_S))
    except NodeError:
        return None
    if not finished.status and len(finished.output.encode()) > _OUTPUT_BYTES_MAX:
        raise UsageError(
            f"replica: the command printed more than {_OUTPUT_BYTES_MAX:,} bytes on {node}: print a digest"
        )
    return None if finished.status else _entries(finished.output)


def _entries(text: str) -> dict[str, str]:
    """Parses a JSON object, a JSON list, or lines that each begin with a key. The order of the entries is ignored."""
    try:
        parsed = json.loads(text)
    except ValueError, RecursionError:
        parsed = None
    if isinstance(parsed, dict):
        return {key: _text(value) for key, value in parsed.items()}
    values = defaultdict[str, list[str]](list)
    for line in map(_text, parsed) if isinstance(parsed, list) else text.splitlines():
        key, *rest = [line] if isinstance(parsed, list) else line.split(maxsplit=1) or [""]
        values[key].append(rest[0].rstrip() if rest else "present")
    return {key: ", ".join(sorted(each)) for key, each in values.items() if key}


def _text(value: Any) -> str:
    return value if isinstance(value, str) else json.dumps(value, sort_keys=True, ensure_ascii=False)


# Runs the programs that a target file names for its operator, on a node.

_LOG = "operator"


async def execute(
    target: NodeAccess, words: Sequence[str], cluster: Cluster, node: str, timeout_s: float | None = None, **values: str
) -> str:
    """Runs a command and returns its output. Raises `Failed` if the node is down, and `Indeterminate` if the command
    does not succeed."""
    argv = target.placeholders(cluster.place(node)).words(words, **values)
    try:
        finished = await cluster.execute(node, Command(argv, timeout_s=timeout_s, log=_LOG))
    except NodeError as problem:
        raise Failed({"type": "not-sent", "text": str(problem)}) from problem
    if finished.status:
        ending = "timed out" if finished.timed_out else f"ended with status {finished.status}"
        text = f"{shlex.join(argv)[:100]} {ending}: {finished.output.strip()[-150:] or 'no output'}"
        raise Indeterminate({"type": "command", "text": plain(text)})
    return finished.output


async def rejoin(target: NodeAccess, words: Sequence[str], cluster: Cluster, node: str, primary: str) -> None:
    """Runs the command of the field `rejoin` on a retired primary."""
    addresses = cluster.place(node).addresses if cluster.runs_programs else {}
    await execute(target, words, cluster, node, None, primary=primary, primary_address=addresses.get(primary, ""))


# Finds the nodes that the answers to a target file's `leader` request name.

_DENIALS = ("", "false", "0")
"""The answers of a node that is not the leader, or knows none."""


def named_nodes(answers: Collection[str], names: Mapping[str, Collection[str]]) -> list[str]:
    """Returns the nodes that an answer names, alone, with a port, or in a URL. `names` includes their addresses."""
    exact = [node for node, own in names.items() if any(answer in own for answer in answers)]
    hosts = set(map(_host, answers))
    return exact or [node for node, own in names.items() if any(name.lower() in hosts for name in own)]


def quotable(answers: Collection[str]) -> str:
    """Returns one of the answers that were meant to name a leader, or "" if there is none."""
    return min((answer for answer in answers if answer not in _DENIALS), default="")


def _host(answer: str) -> str | None:
    try:
        return urlsplit(answer if "://" in answer else f"//{answer}").hostname
    except ValueError:
        return None
