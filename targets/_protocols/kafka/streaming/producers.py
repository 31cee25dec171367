"""Idempotent and transactional producers.

A timeout cancels a producer at any `await`. Each therefore gives up its session before a request, and takes it back
after the response. A producer without a session starts a new one, which aborts and fences whatever was left open.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from datetime import timedelta
from typing import Any, NamedTuple

from splitbrain.targets._protocols.kafka.protocol import TOPIC, WAIT_MS_MAX
from splitbrain.targets._protocols.kafka.streaming import messages
from splitbrain.targets._protocols.kafka.streaming.batches import TRANSACTIONAL, Identity, batch
from splitbrain.targets._protocols.kafka.streaming.connection import TRANSACTION_VERSION, Connection, check, only
from splitbrain.targets._protocols.kafka.streaming.consumers import GROUP, Assignment
from splitbrain.targets._protocols.kafka.streaming.messages import Api
from splitbrain.targets._protocols.kafka.streaming.routes import Coordinated, Routes
from splitbrain.targets.request_errors import Refusal

_TRANSACTION_TIMEOUT = timedelta(seconds=5)
"""Longer than an operation may take by default, and short because an abandoned transaction blocks all consumers."""

_BUSY_PAUSES_S = tuple(0.002 * 2**doubling for doubling in range(9))
"""The wait for a coordinator that is writing the previous transaction's markers: usually milliseconds, at most 1 s."""

_ALL_REPLICAS = -1


@dataclass(slots=True)
class Session:
    """A producer's epoch, with its next sequence number for each partition."""

    identity: Identity
    bumps_epoch: bool = False
    """Whether the session uses version 2 of the transaction protocol, in which each transaction has its own epoch."""
    sequences: Counter[int] = field(default_factory=Counter)

    @property
    def fields(self) -> Mapping[str, int]:
        return {"producer_id": self.identity.producer_id, "producer_epoch": self.identity.epoch}

    def next_batch(self, partition: int, message: int, attributes: int = 0) -> bytes:
        self.sequences[partition] += 1
        return batch(self.identity, self.sequences[partition] - 1, attributes, b"%d" % message)

    def usable(self, api: Api) -> Api:
        """Brokers infer version 2 of the transaction protocol from the newest versions of three requests."""
        return api if self.bumps_epoch else api._replace(newest=api.newest - 1)


class Append(NamedTuple):
    """The batch of an idempotent producer. A broker must store it once, however often it arrives."""

    partition: int
    message: int
    data: bytes


class IdempotentProducer:
    def __init__(self) -> None:
        self._session: Session | None = None
        self._sending: Session | None = None
        self.last: Append | None = None
        """The latest batch, unless it has certainly failed."""

    async def prepare(self, routes: Routes, partition: int, message: int) -> Append:
        session, self._session, self.last = self._session, None, None
        self._sending = session or Session(await _initialize(await routes.home(), None))
        return Append(partition, message, self._sending.next_batch(partition, message))

    async def append(self, leader: Connection, append: Append) -> int:
        """Sends the prepared batch, or the last one again, and returns its offset."""
        self.last = append
        offset = await _produce(leader, messages.PRODUCE, None, append.partition, append.data)
        self._session = self._sending
        return offset


class Transaction:
    """An open transaction. `steps` are its completed sends and polls, as the history records them."""

    def __init__(self, name: str, session: Session, *, commits: bool) -> None:
        self.name = name
        self.session = session
        self.commits = commits
        self.steps: list[list[Any]] = []
        self.positions: Mapping[int, int] = {}
        """The offsets that the transaction commits for the consumer group."""
        self._partitions: set[int] = set()

    @property
    def is_empty(self) -> bool:
        """Whether it has neither records nor offsets. The coordinator then knows nothing that it could end."""
        return not (self.positions or any(step[0] == "send" for step in self.steps))

    async def coordinator(self, routes: Routes) -> Connection:
        return await routes.coordinator(Coordinated.TRANSACTION, self.name)

    async def send(self, routes: Routes, partition: int, message: int) -> int:
        if not self.session.bumps_epoch and partition not in self._partitions:
            await _when_idle(lambda: self._add_partition(routes, partition))
            self._partitions.add(partition)
        data = self.session.next_batch(partition, message, TRANSACTIONAL)
        return await _produce(
            await routes.leader(partition), self.session.usable(messages.PRODUCE), self.name, partition, data
        )

    async def commit_offsets(self, routes: Routes, assignment: Assignment, positions: Mapping[int, int]) -> None:
        """The group's coordinator refuses the offsets if the assignment is outdated."""
        fields = {"transactional_id": self.name, "group_id": GROUP, **self.session.fields}
        if not self.session.bumps_epoch:
            coordinator = await self.coordinator(routes)
            await _when_idle(lambda: coordinator.ask(messages.ADD_OFFSETS, **fields))
        offsets = [
            {"partition_index": partition, "committed_offset": position, "committed_metadata": None}
            for partition, position in positions.items()
        ]
        answer = await (await routes.coordinator(Coordinated.GROUP, GROUP)).ask(
            self.session.usable(messages.TXN_OFFSET_COMMIT),
            **fields,
            generation_id_or_member_epoch=assignment.generation,
            member_id=assignment.member_id,
            topics=[{"name": TOPIC, "partitions": offsets}],
        )
        for partition in only(answer.topics).partitions:
            check(partition.error_code)
        self.positions = positions

    async def _add_partition(self, routes: Routes, partition: int) -> None:
        fields = {"transactional_id": self.name, "topics": [{"name": TOPIC, "partitions": [partition]}]}
        named = {f"v3_and_below_{name}": value for name, value in {**fields, **self.session.fields}.items()}
        answer = await (await self.coordinator(routes)).ask(messages.ADD_PARTITIONS, **named)
        check(only(only(answer.results_by_topic_v3_and_below).results_by_partition).partition_error_code)


class TransactionalProducer:
    def __init__(self, name: str) -> None:
        self._name = name
        self._session: Session | None = None
        self.unanswered: Transaction | None = None
        """The transaction whose `EndTxn` may have been sent, and has no response but an error that asks for a retry."""

    async def begin(self, routes: Routes, *, commits: bool) -> Transaction:
        session, self._session, self.unanswered = self._session, None, None
        if session is None:
            coordinator = await routes.coordinator(Coordinated.TRANSACTION, self._name)
            identity = await _when_idle(lambda: _initialize(coordinator, self._name))
            session = Session(identity, bumps_epoch=coordinator.levels.get(TRANSACTION_VERSION, 0) >= 2)
        return Transaction(self._name, session, commits=commits)

    def discard(self, empty: Transaction) -> None:
        self._session = empty.session

    async def end(self, coordinator: Connection, transaction: Transaction) -> None:
        session, self.unanswered = transaction.session, transaction
        fields = {"transactional_id": self._name, "committed": transaction.commits, **session.fields}
        answer = await coordinator.exchange(session.usable(messages.END_TXN), **fields)
        if not answer.error_code.retriable:
            self.unanswered = None
        check(answer.error_code)
        if session.bumps_epoch:
            session = Session(Identity(answer.producer_id, answer.producer_epoch), bumps_epoch=True)
        self._session = session


async def _initialize(broker: Connection, name: str | None) -> Identity:
    answer = await broker.ask(
        messages.INIT_PRODUCER_ID, transactional_id=name, transaction_timeout=_TRANSACTION_TIMEOUT
    )
    return Identity(answer.producer_id, answer.producer_epoch)


async def _produce(leader: Connection, api: Api, name: str | None, partition: int, data: bytes) -> int:
    answer = await leader.ask(
        api,
        transactional_id=name,
        acks=_ALL_REPLICAS,
        timeout=timedelta(milliseconds=WAIT_MS_MAX),
        topic_data=[{"name": TOPIC, "partition_data": [{"index": partition, "records": data}]}],
    )
    result = only(only(answer.responses).partition_responses)
    check(result.error_code, getattr(result, "error_message", None))
    return int(result.base_offset)


async def _when_idle[T](ask: Callable[[], Awaitable[T]]) -> T:
    """Asks until the coordinator has finished the previous transaction. Such requests carry no record or decision."""
    for pause_s in _BUSY_PAUSES_S:
        try:
            return await ask()
        except Refusal as refusal:
            if refusal.code != "CONCURRENT_TRANSACTIONS":
                raise
        await asyncio.sleep(pause_s)
    return await ask()
