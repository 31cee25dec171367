"""Tries the workloads' operations on keys of their own, and looks for keys that an earlier run has left."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any

from splitbrain.harness.contracts.client import Failed, Indeterminate, WrongAnswer
from splitbrain.harness.contracts.errors import NodeError, UsageError
from splitbrain.harness.contracts.operation import Operation
from splitbrain.targets._protocols.redis.access import Access, text
from splitbrain.targets._protocols.redis.clients import RedisClient
from splitbrain.targets._protocols.redis.deployment import WORKLOADS, Deployment, client_class
from splitbrain.targets._protocols.redis.dialect import PREFIX, Dialect
from splitbrain.targets._protocols.redis.resp import Reply, Word
from splitbrain.targets._protocols.redis.routes import Route
from splitbrain.targets._protocols.redis.survey import ANSWER_S_MAX, POLL_S, patiently
from splitbrain.targets.request_errors import NotSent, Refusal, Unanswered

_TRIAL_PREFIX = f"{PREFIX}probe:"

_ATTEMPTS = 6
"""How often an operation is tried before it counts as unsupported. A proxy may lose some replies."""

_LASTING = ("noperm", "unknown command", "unsupported", "not supported", "syntax error", "disabled", "moved ")
"""The words, in lower case, of errors that make another attempt pointless."""

_KEYS_CHECKED = 32
"""The number of a workload's first keys that must not exist. Loads use their keys evenly, so any run leaves one."""

_SHARING_S_MAX = 30.0
"""The time in which a write must reach all of several writers."""

_OPERATIONS: dict[str, Callable[[int], list[Operation]]] = {
    "set": lambda key: [Operation("add", key, 1), Operation("read", key)],
    "read-write": lambda key: [Operation("write", key, 1), Operation("read", key)],
    "register": lambda key: [Operation("write", key, 1), Operation("cas", key, [1, 2]), Operation("read", key)],
    "append": lambda key: [Operation("txn", None, [["append", key, 1], ["r", key, None]])],
    "lock": lambda key: [Operation("acquire", key, 1), Operation("release", key, 1)],
}

_FORMS: dict[str, list[dict[str, Any]]] = {
    "register": [{"compares_by": "script"}, {"compares_by": "watch"}],
    "lock": [{"reports_holder": True}, {"reports_holder": False}],
}
"""The alternatives for each workload, the best one first. `lock` uses the comparison that `register` has chosen."""


async def tried(access: Access, deployment: Deployment) -> Deployment:
    """Returns the deployment with the workloads and forms that work. Raises `UsageError` or `NodeError`."""
    await await_writes(access, deployment)
    if deployment.layout == "writers":
        await _require_shared_keys(access, deployment)
    refusals: dict[str, str] = {}
    for workload in WORKLOADS:
        for form in _FORMS.get(workload, [{}]):
            candidate = deployment.model_copy(update=form)
            refusals[workload] = await _refusal(access, candidate, workload)
            if not refusals[workload]:
                deployment = candidate
                break
    workloads = tuple(name for name in WORKLOADS if not refusals[name])
    if not workloads:
        raise UsageError(
            f'redis: no workload works, because the server replies "{refusals["read-write"]}"; '
            f"set `user` to one that may read and write the keys {PREFIX}*, or `clients` to other nodes"
        )
    return deployment.model_copy(update={"workloads": workloads})


async def await_writes(access: Access, deployment: Deployment) -> None:
    """Waits until each node leads to servers that take a write, or refuse it for good. Raises as `patiently` does."""
    dialect = _trial_dialect(deployment, "read-write")

    async def attempt(node: str) -> None:
        for shard in range(len(dialect.tags) or 1):
            try:
                await _call(deployment.route(access, node), "DEL", dialect.name("ready", shard))
            except Refusal as refusal:
                if not _is_lasting(refusal.text):
                    raise

    for node in access.servers.nodes:
        await patiently(access, node, partial(attempt, node))


async def refuse_leftovers(access: Access, deployment: Deployment, workload: str) -> None:
    """Raises `UsageError` if keys of the workload exist, because their values would come from nowhere."""
    dialect, node = deployment.dialect(workload), access.servers.nodes[0]
    names = [dialect.name(client_class(workload).kind, key) for key in range(_KEYS_CHECKED)]
    route = deployment.route(access, node)

    async def exists(name: str) -> bool:
        channel = await route.channel(name)
        try:
            return await channel.call("EXISTS", name) == 1
        except Refusal as refusal:
            route.redirects(refusal)
            if refusal.code == "MOVED" or not _is_lasting(refusal.text):
                raise
        try:  # the user may be limited to the workload's own commands
            return bool(await channel.call(*_read_command(workload, name)))
        except Refusal as refusal:
            return refusal.code == "WRONGTYPE"

    try:
        for name in names:
            if await patiently(access, node, partial(exists, name)):
                raise UsageError(
                    f"redis: the key {name} exists before the load, and would spoil the verdict; "
                    f"delete the keys {PREFIX}*, or start the servers without data"
                )
    finally:
        route.close()


def _read_command(workload: str, name: str) -> Sequence[Word]:
    reads: dict[str, Sequence[Word]] = {"set": ("SMEMBERS", name), "append": ("LRANGE", name, 0, 0)}
    return reads.get(workload, ("GET", name))


def _trial_dialect(deployment: Deployment, workload: str) -> Dialect:
    return replace(deployment.dialect(workload), prefix=_TRIAL_PREFIX)


def _is_lasting(error: str) -> bool:
    return any(words in error.lower() for words in _LASTING)


async def _call(route: Route, command: str, name: str, *arguments: Word) -> Reply:
    """Sends one command, and closes the route. Raises `Unanswered`."""
    try:
        return await (await route.channel(name)).call(command, name, *arguments)
    finally:
        route.close()


async def _delete(route: Route, name: str) -> None:
    with suppress(Unanswered, TimeoutError):
        async with asyncio.timeout(ANSWER_S_MAX):
            await _call(route, "DEL", name)


async def _refusal(access: Access, deployment: Deployment, workload: str) -> str:
    """Returns why the workload's operations do not work, or nothing if they do."""
    route = deployment.route(access, access.servers.nodes[0])
    dialect = _trial_dialect(deployment, workload)
    client = client_class(workload)(route, dialect)
    error = ""
    for key in range(_ATTEMPTS):
        error = await _error(client, _OPERATIONS[workload](key))
        await _delete(route, dialect.name(client.kind, key))
        if not error or _is_lasting(error):
            break
        await asyncio.sleep(POLL_S)
    return error


async def _error(client: RedisClient, operations: Sequence[Operation]) -> str:
    """Returns the first error. Whether the results are correct is for the checkers to say."""
    for op in operations:
        try:
            async with asyncio.timeout(ANSWER_S_MAX):
                await client.invoke(op)
        except TimeoutError:
            return f"nothing within {ANSWER_S_MAX:g} s"
        except (Failed, Indeterminate) as problem:
            is_wrong_read = isinstance(problem, WrongAnswer) and op.f in ("read", "txn")
            if "current" not in problem.error and not is_wrong_read:
                return str(problem.error["text"])
    return ""


async def _require_shared_keys(access: Access, deployment: Deployment) -> None:
    """Raises `UsageError` if the primaries are unrelated servers, which no claim is about."""
    first, *others = access.servers.nodes
    name = f"{_TRIAL_PREFIX}shared"

    async def has_key(node: str) -> None:
        await _call(deployment.route(access, first), "SET", name, first)
        if text(await _call(deployment.route(access, node), "GET", name)) != first:
            raise NotSent("the key is missing")

    try:
        for node in others:
            try:
                async with asyncio.timeout(_SHARING_S_MAX):
                    await patiently(access, node, partial(has_key, node))
            except TimeoutError, NodeError:
                raise UsageError(
                    f"redis: {first} and {node} are both primaries, and a key written to one does not reach the other; "
                    "set `clients` to the nodes of one database"
                ) from None
    finally:
        await _delete(deployment.route(access, first), name)
