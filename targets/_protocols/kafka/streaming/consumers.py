"""The member of a consumer group with the classic protocol."""

from __future__ import annotations

import asyncio
import struct
from collections.abc import Sequence
from contextlib import closing
from datetime import timedelta
from typing import Any, NamedTuple

from splitbrain.targets._protocols.kafka.encoding import Reader, string
from splitbrain.targets._protocols.kafka.protocol import TOPIC
from splitbrain.targets._protocols.kafka.streaming import messages
from splitbrain.targets._protocols.kafka.streaming.connection import Connection, check, only
from splitbrain.targets._protocols.kafka.streaming.routes import Coordinated, Routes
from splitbrain.targets.request_errors import Malformed, Refusal, Unanswered

GROUP = "splitbrain"

_PROTOCOL_TYPE, _ASSIGNOR = "consumer", "splitbrain"

_SESSION_TIMEOUT = timedelta(seconds=6)
"""The least that brokers accept by default."""

_HEARTBEAT_S = 0.5
_REBALANCE_TIMEOUT = timedelta(seconds=2)
"""A rebalance must let every live member send a heartbeat, and should drop the others within a short fault."""

_IDLE_S_MAX = 10.0
"""The time without a poll after which a member stops its heartbeats, so that waiting for the final reads is cheap."""

_TOPICS = struct.pack(">hi", 0, 1) + string(TOPIC)
_NO_USER_DATA = struct.pack(">i", -1)
"""The start and the end of a subscription or an assignment. `kio` leaves these payloads to their user."""


class Assignment(NamedTuple):
    member_id: str
    generation: int
    partitions: Sequence[int]


class Member:
    """A member of the group. As in client libraries, a task of its own sends heartbeats and follows rebalances."""

    def __init__(self) -> None:
        self.assignment: Assignment | None = None
        self.positions: dict[int, int] = {}
        """The offsets that this member has committed. The coordinator may not show them yet."""
        self._id = ""
        self._task: asyncio.Task[None] | None = None
        self._idle_at_s = 0.0

    def stay(self, routes: Routes) -> None:
        """Joins the group or remains in it, in the background. The task closes `routes`."""
        self._idle_at_s = asyncio.get_running_loop().time() + _IDLE_S_MAX
        if self._task is None or self._task.done():
            ended, self._task = self._task, asyncio.create_task(self._follow(routes))
            if ended:
                ended.result()  # raises the error, if the task had one

    def stop(self) -> None:
        """Stops the heartbeats without telling the coordinator, as a stalled process does."""
        task, self._task = self._task, None
        if task:
            task.cancel()

    async def leave(self, routes: Routes) -> None:
        self.stop()
        member_id, self._id, self.assignment = self._id, "", None
        coordinator = await routes.coordinator(Coordinated.GROUP, GROUP)
        if member_id:
            member = {"member_id": member_id}
            await coordinator.ask(messages.LEAVE_GROUP, group_id=GROUP, **member, members=[member])

    async def next_offsets(self, routes: Routes, assignment: Assignment) -> dict[int, int]:
        """Returns where the group continues in each partition, unless a transaction holds an offset for it."""
        answer = await (await routes.coordinator(Coordinated.GROUP, GROUP)).ask(
            messages.OFFSET_FETCH,
            group_id=GROUP,
            topics=[{"name": TOPIC, "partition_indexes": list(assignment.partitions)}],
            require_stable=True,
        )
        positions = {}
        for stored in only(answer.topics).partitions:
            if stored.error_code.name != "unstable_offset_commit":
                check(stored.error_code)
                own = self.positions.get(stored.partition_index, 0)
                positions[stored.partition_index] = max(stored.committed_offset, own)
        return positions

    async def _follow(self, routes: Routes) -> None:
        clock = asyncio.get_running_loop().time
        with closing(routes):
            while clock() < self._idle_at_s:
                try:
                    async with asyncio.timeout(_SESSION_TIMEOUT.total_seconds()):
                        await self._keep_assignment(routes)
                except Unanswered, TimeoutError:
                    routes.forget()
                await asyncio.sleep(_HEARTBEAT_S)

    async def _keep_assignment(self, routes: Routes) -> None:
        coordinator = await routes.coordinator(Coordinated.GROUP, GROUP)
        if self.assignment:
            answer = await coordinator.exchange(messages.HEARTBEAT, **self._membership(self.assignment.generation))
            if not self._demands_join(answer):
                return
        self.assignment = await self._join(coordinator, await routes.partitions())

    async def _join(self, coordinator: Connection, partitions: Sequence[int]) -> Assignment | None:
        joined = await self._ask_to_join(coordinator)
        if joined.error_code.name == "member_id_required":
            self._id = joined.member_id
            joined = await self._ask_to_join(coordinator)
        if self._demands_join(joined):
            return None
        self._id = joined.member_id
        synced = await coordinator.exchange(
            messages.SYNC_GROUP,
            **self._membership(joined.generation_id),
            protocol_type=_PROTOCOL_TYPE,
            protocol_name=_ASSIGNOR,
            assignments=_shares([member.member_id for member in joined.members], partitions, joined.generation_id),
        )
        if self._demands_join(synced):
            return None
        return Assignment(self._id, joined.generation_id, _assigned(synced.assignment))

    async def _ask_to_join(self, coordinator: Connection) -> Any:
        return await coordinator.exchange(
            messages.JOIN_GROUP,
            group_id=GROUP,
            member_id=self._id,
            session_timeout=_SESSION_TIMEOUT,
            rebalance_timeout=_REBALANCE_TIMEOUT,
            protocol_type=_PROTOCOL_TYPE,
            protocols=[{"name": _ASSIGNOR, "metadata": _TOPICS + _NO_USER_DATA}],
        )

    def _membership(self, generation: int) -> dict[str, Any]:
        return {"group_id": GROUP, "generation_id": generation, "member_id": self._id}

    def _demands_join(self, answer: Any) -> bool:
        """Gives up the assignment if a response says that it is outdated. Raises `Refusal` for other errors."""
        try:
            check(answer.error_code)
        except Refusal as refusal:
            if refusal.code not in ("REBALANCE_IN_PROGRESS", "ILLEGAL_GENERATION", "UNKNOWN_MEMBER_ID"):
                raise
            if refusal.code == "UNKNOWN_MEMBER_ID":
                self._id = ""
            self.assignment = None
            return True
        return False


def _shares(members: Sequence[str], partitions: Sequence[int], generation: int) -> list[dict[str, Any]]:
    """Returns the leader's assignments. They rotate, so that every rebalance moves partitions."""
    shares = []
    for place, member in enumerate(sorted(members)):
        share = [partition for partition in partitions if (partition + generation) % len(members) == place]
        listed = struct.pack(f">i{len(share)}i", len(share), *share)
        shares.append({"member_id": member, "assignment": _TOPICS + listed + _NO_USER_DATA})
    return shares


def _assigned(assignment: bytes) -> list[int]:
    try:
        return Reader(assignment.removeprefix(_TOPICS)).numbers() if assignment else []
    except struct.error as problem:
        raise Malformed("the assignment is invalid") from problem
