"""Redis Cluster: the map of hash slots, and the route that follows redirections."""

from __future__ import annotations

from binascii import crc_hqx
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial

from splitbrain.harness.contracts._copies import OnAnotherShard
from splitbrain.targets._protocols.redis.access import Access, Endpoint
from splitbrain.targets._protocols.redis.resp import Line, Reply, Word
from splitbrain.targets._protocols.redis.routes import Channel, Fixed, first_answer
from splitbrain.targets.request_errors import Malformed, NotSent, Refusal, Unanswered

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
