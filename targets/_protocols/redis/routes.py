"""Routes: each decides which server gets a client's next operation, and holds the connections."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from contextlib import closing, suppress
from functools import partial
from typing import Protocol

from splitbrain.targets._protocols.redis.access import Access, Endpoint
from splitbrain.targets._protocols.redis.errors import STALE
from splitbrain.targets._protocols.redis.resp import Line, Reply, Word
from splitbrain.targets._protocols.redis.roles import RoleCommand, role_of
from splitbrain.targets.request_errors import NotSent, Refusal, Unanswered

FOLLOW_S = 1.0
"""The interval after which a client looks up the primary again."""

_HEAD_START_S = 0.2
"""How long a node has to answer before the next is asked too. Several silent nodes fit into an operation's timeout."""

_SENTINELS_S_MAX = 1.0
"""How long a connected client waits for the sentinels. Half of an operation's usual timeout is left for the request."""

_CHAIN_MAX = 4
"""The most servers on the way to a primary: a sentinel or a replica, replicas of replicas, and the primary itself."""


class Channel(Protocol):
    """The part of a `Line` that an operation uses."""

    async def call(self, *command: Word) -> Reply: ...

    async def calls(self, commands: Sequence[Sequence[Word]]) -> list[Reply]: ...

    def close(self) -> None: ...


class Route(Protocol):
    @property
    def is_direct(self) -> bool:
        """Whether the replies are known to come from a server. A proxy may send an error after a command has run."""
        ...

    @property
    def server(self) -> str | None:
        """The node of the latest channel, if the route has chosen it."""
        ...

    async def channel(self, key: str | None) -> Channel:
        """Returns a connection to the server for a key, or to any server. Raises `Unanswered`."""
        ...

    def redirects(self, refusal: Refusal) -> bool:
        """Learns from an error. Returns whether nothing was executed, and the operation is to be sent again."""
        ...

    def close(self) -> None: ...


class Fixed:
    """The route to one server or proxy, whatever its role."""

    server = None

    def __init__(self, connect: Callable[[], Awaitable[Line]], *, is_direct: bool = False) -> None:
        self.is_direct = is_direct
        self._connect = connect
        self._line: Line | None = None

    async def channel(self, key: str | None) -> Line:
        if self._line is None or self._line.ended:
            self.close()
            self._line = await self._connect()
        return self._line

    def redirects(self, refusal: Refusal) -> bool:
        if refusal.code in STALE:  # a proxy may choose another server for a new connection
            self.close()
        return False

    def close(self) -> None:
        line, self._line = self._line, None
        if line is not None:
            line.close()


class Following[Address: Endpoint | str]:
    """The route to a primary that moves.

    Like an application, it calls `find` again every second, and after any error that suggests a new primary. `connect`
    must verify the server's role.
    """

    def __init__(
        self,
        find: Callable[[], Awaitable[Address]],
        connect: Callable[[Address], Awaitable[Line]],
        *,
        is_direct: bool = True,
    ) -> None:
        self.is_direct = is_direct
        self._find = find
        self._connect = connect
        self._line: Line | None = None
        self._primary: Address | None = None
        self._found_at = 0.0

    @property
    def server(self) -> str | None:
        return self._primary.node if isinstance(self._primary, Endpoint) else self._primary

    async def channel(self, key: str | None) -> Line:
        now = asyncio.get_running_loop().time()
        if self._line is not None and self._line.ended:
            self.close()
        if self._line is not None and now - self._found_at < FOLLOW_S:
            return self._line
        try:
            primary = await self._find()
            if self._line is None or primary != self._primary:
                self.close()
                self._line = await self._connect(primary)
                self._primary = primary
        except BaseException:
            self.close()
            raise
        self._found_at = now
        return self._line

    def redirects(self, refusal: Refusal) -> bool:
        if refusal.code in STALE:
            self.close()
        return False

    def close(self) -> None:
        line, self._line = self._line, None
        if line is not None:
            line.close()


class BySentinels(Following[Endpoint]):
    """The route to the primary that the first of `sentinels` knows. If it knows none that works, the next is asked.

    Like an application, it keeps an open connection while no sentinel leads to a primary. It never asks a server,
    which may be a former primary that has restarted and still accepts writes.
    """

    def __init__(self, access: Access, sentinels: Sequence[Endpoint], command: RoleCommand) -> None:
        super().__init__(self._named_or_connected, partial(_open_primary, access, command), is_direct=False)
        self._ask = partial(first_answer, sentinels, partial(primary_behind, access, command))

    async def _named_or_connected(self) -> Endpoint:
        if self._line is None or self._primary is None:
            return await self._ask()
        with suppress(Unanswered, TimeoutError):
            async with asyncio.timeout(_SENTINELS_S_MAX):
                return await self._ask()
        return self._primary


def to_primary(access: Access, node: str, command: RoleCommand) -> Following[Endpoint]:
    """Returns the route to the primary that `node` knows. If it knows none that works, the other nodes are asked.

    The route is not direct, because a proxy reports the role of the server behind it.
    """
    find = partial(first_answer, access.beginning_with(node), partial(primary_behind, access, command))
    return Following(find, partial(_open_primary, access, command), is_direct=False)


async def primary_behind(access: Access, command: RoleCommand, endpoint: Endpoint) -> Endpoint:
    """Returns `endpoint` if it is a primary, and otherwise the primary that it reports. Raises `Unanswered`."""
    for _ in range(_CHAIN_MAX):
        with closing(await access.open(endpoint)) as line:
            role = await role_of(line, command)
        if role.kind == "primary":
            return endpoint
        if role.primary is None:
            break
        endpoint = access.announced(endpoint.node, *role.primary)
    raise NotSent(f"{endpoint.node} is a {role.kind}, and leads to no primary")


async def _open_primary(access: Access, command: RoleCommand, endpoint: Endpoint) -> Line:
    line = await access.open(endpoint)
    try:
        if (await role_of(line, command)).kind != "primary":
            raise NotSent(f"{endpoint.node} is no longer a primary")
    except BaseException:
        line.close()
        raise
    return line


async def first_answer[Answer](endpoints: Sequence[Endpoint], ask: Callable[[Endpoint], Awaitable[Answer]]) -> Answer:
    """Asks one endpoint after another, without waiting long for any. Raises the first one's error if all fail."""
    tasks: list[asyncio.Future[Answer]] = []
    unasked = list(endpoints)
    try:
        while unasked or not all(task.done() for task in tasks):
            if unasked:
                tasks.append(asyncio.ensure_future(ask(unasked.pop(0))))
            pending = [task for task in tasks if not task.done()]
            patience_s = _HEAD_START_S if unasked else None
            await asyncio.wait(pending, timeout=patience_s, return_when=asyncio.FIRST_COMPLETED)
            for task in tasks:
                if task.done() and not isinstance(task.exception(), Unanswered):
                    return task.result()
        return tasks[0].result()
    finally:
        for task in tasks:
            task.cancel()
            task.add_done_callback(lambda ended: ended.cancelled() or ended.exception())  # or asyncio logs the error
