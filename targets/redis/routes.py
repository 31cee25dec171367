"""Decides which server gets a client's next operation: a fixed one, the primary, or the owner of a hash slot."""

import asyncio
from binascii import crc_hqx
from collections.abc import Awaitable, Callable, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass
from functools import partial
from typing import Protocol

from splitbrain.harness.contracts.target import OnAnotherShard
from splitbrain.targets.protocols.request_errors import Malformed, NotSent, Refusal, Unanswered
from splitbrain.targets.redis.wire import STALE, Access, Endpoint, Line, Reply, RoleCommand, Word, role_of

# Routes: each decides which server gets a client's next operation, and holds the connections.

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


class Following:
    """The route to a primary that moves.

    Like an application, it calls `find` again every second, and after any error that suggests a new primary. `connect`
    must verify the server's role.
    """

    def __init__(
        self,
        find: Callable[[], Awaitable[Endpoint]],
        connect: Callable[[Endpoint], Awaitable[Line]],
        *,
        is_direct: bool = True,
    ) -> None:
        self.is_direct = is_direct
        self._find = find
        self._connect = connect
        self._line: Line | None = None
        self._primary: Endpoint | None = None
        self._found_at = 0.0

    @property
    def server(self) -> str | None:
        return self._primary.node if self._primary else None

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


class BySentinels(Following):
    """The route to the primary that the first of `sentinels` knows. If it knows none that works, the next is asked.

    Like an application, it keeps an open connection while no sentinel leads to a primary. It never asks a server,
    which may be a former primary that has restarted and still accepts writes.
    """

    def __init__(self, access: Access, sentinels: Sequence[Endpoint], command: RoleCommand) -> None:
        super().__init__(self._named_or_connected, partial(open_primary, access, command), is_direct=False)
        self._ask = partial(first_answer, sentinels, partial(primary_behind, access, command))

    async def _named_or_connected(self) -> Endpoint:
        if self._line is None or self._primary is None:
            return await self._ask()
        with suppress(Unanswered, TimeoutError):
            async with asyncio.timeout(_SENTINELS_S_MAX):
                return await self._ask()
        return self._primary


def to_primary(access: Access, node: str, command: RoleCommand) -> Following:
    """Returns the route to the primary that `node` knows. If it knows none that works, the other nodes are asked.

    The route is not direct, because a proxy reports the role of the server behind it.
    """
    find = partial(first_answer, access.beginning_with(node), partial(primary_behind, access, command))
    return Following(find, partial(open_primary, access, command), is_direct=False)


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


async def open_primary(access: Access, command: RoleCommand, endpoint: Endpoint) -> Line:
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


# Redis Cluster: the map of hash slots, and the route that follows redirections.

SLOTS = 16384

_TAGS_TRIED = 200_000
"""The numbers below this one hash to every slot."""


@dataclass(frozen=True, slots=True)
class SlotRange:
    slots: range
    primary: Endpoint


def slot_of(key: str) -> int:
    """Returns the hash slot of a key. Only its hash tag counts, if it has one."""
    tag, is_closed, _ = key.partition("{")[2].partition("}")
    return crc_hqx((tag if tag and is_closed else key).encode(), 0) % SLOTS


async def slot_map(access: Access, endpoint: Endpoint) -> list[SlotRange]:
    """Returns the slots as one node sees them, in order. Raises `Unanswered`."""
    reply = await access.ask(endpoint, "CLUSTER", "SLOTS")
    if not isinstance(reply, list) or len(reply) > SLOTS:
        raise Malformed("the reply to CLUSTER SLOTS is invalid")
    return sorted((_range(access, endpoint.node, entry) for entry in reply), key=lambda part: part.slots.start)


def _range(access: Access, node: str, entry: Reply) -> SlotRange:
    match entry:
        case [int(first), int(last), [host, port, *_], *_] if 0 <= first <= last < SLOTS:
            return SlotRange(range(first, last + 1), access.announced(node, host, port))
    raise Malformed("the reply to CLUSTER SLOTS is invalid")


def tags_of(ranges: Sequence[SlotRange]) -> list[str]:
    """Returns one hash tag for each shard."""
    owners = {slot: part.primary for part in ranges for slot in part.slots}
    shards = len(set(owners.values()))
    tags: dict[Endpoint, str] = {}
    for tag in map(str, range(_TAGS_TRIED)):
        if len(tags) == shards:
            break
        if owner := owners.get(slot_of(tag)):
            tags.setdefault(owner, tag)
    return list(tags.values())


class BySlot:
    """The route to the primary of each key's slot.

    A dead node sends no redirection, so the map is fetched again before each new connection.
    """

    is_direct = True

    def __init__(self, access: Access, node: str) -> None:
        self._access = access
        self._node = node
        self._ranges: list[SlotRange] = []
        self._lines: dict[Endpoint, Line] = {}
        self._used = access.endpoint(node)
        self._slot = 0
        self._moved: dict[int, Endpoint] = {}
        self._asked: Endpoint | None = None

    @property
    def server(self) -> str:
        return self._used.node

    async def channel(self, key: str | None) -> Channel:
        slot = 0 if key is None else slot_of(key)
        asked = self._asked if slot == self._slot else None
        self._slot, self._asked = slot, None
        if asked:
            return _Asking(await self._line_to(asked))
        if slot in self._moved:
            try:
                return await self._line_to(self._moved[slot])
            except BaseException:
                del self._moved[slot]
                raise
        owner = self._owner()
        if owner is None or not self._is_connected(owner):
            seeds = self._access.beginning_with(self._node)
            known = dict.fromkeys((*seeds, *(part.primary for part in self._ranges)))
            self._ranges = await first_answer(list(known), partial(slot_map, self._access))
            self._moved.clear()
            owner = self._owner()
        if owner is None:
            raise NotSent(f"no node serves the slot {slot}")
        return await self._line_to(owner)

    def redirects(self, refusal: Refusal) -> bool:
        if refusal.code in ("CLUSTERDOWN", "READONLY", "LOADING"):
            self._moved.pop(self._slot, None)
            self._lines[self._used].close()
        if refusal.code not in ("MOVED", "ASK"):
            return False
        host, _, port = refusal.text.rpartition(" ")[2].rpartition(":")
        try:
            endpoint = self._access.announced(self._used.node, host, port)
        except Unanswered:
            return False
        if refusal.code == "ASK":
            self._asked = endpoint
        else:
            self._moved[self._slot] = endpoint
        return True

    def close(self) -> None:
        for line in self._lines.values():
            line.close()

    def _owner(self) -> Endpoint | None:
        return next((part.primary for part in self._ranges if self._slot in part.slots), None)

    def _is_connected(self, endpoint: Endpoint) -> bool:
        return endpoint in self._lines and not self._lines[endpoint].ended

    async def _line_to(self, endpoint: Endpoint) -> Line:
        if not self._is_connected(endpoint):
            if ended := self._lines.get(endpoint):
                ended.close()
            self._lines[endpoint] = await self._access.open(endpoint)
        self._used = endpoint
        return self._lines[endpoint]


class OwnSlots(Fixed):
    """The route to one member's own copy. A redirection raises `OnAnotherShard`."""

    def __init__(self, access: Access, endpoint: Endpoint) -> None:
        super().__init__(partial(_open_for_reading, access, endpoint), is_direct=True)

    def redirects(self, refusal: Refusal) -> bool:
        if refusal.code in ("MOVED", "ASK"):
            raise OnAnotherShard(refusal.text)
        return super().redirects(refusal)


async def _open_for_reading(access: Access, endpoint: Endpoint) -> Line:
    """Without `READONLY`, a replica redirects reads to its primary."""
    line = await access.open(endpoint)
    try:
        await line.call("READONLY")
    except BaseException:
        line.close()
        raise
    return line


class _Asking:
    """A connection to the node that is importing a slot. `ASKING` applies to one command, or to one transaction."""

    def __init__(self, line: Line) -> None:
        self._line = line

    async def call(self, *command: Word) -> Reply:
        await self._line.call("ASKING")
        return await self._line.call(*command)

    async def calls(self, commands: Sequence[Sequence[Word]]) -> list[Reply]:
        """Sends the rest of a transaction, which `call` has begun."""
        return await self._line.calls(commands)

    def close(self) -> None:
        self._line.close()
