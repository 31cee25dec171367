"""The Kafka client of the `stream` workload.

An operation sends each record and each commit once. Only the operation `resend` repeats one, so the history shows it.
"""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from itertools import count
from typing import Any, ClassVar

from splitbrain.harness.contracts.client import Failed, Indeterminate
from splitbrain.harness.contracts.operation import Operation
from splitbrain.targets._protocols.access import Access
from splitbrain.targets._protocols.kafka.errors import failure, failure_of_transaction
from splitbrain.targets._protocols.kafka.streaming.batches import Fetched
from splitbrain.targets._protocols.kafka.streaming.consumers import Member
from splitbrain.targets._protocols.kafka.streaming.fetcher import Fetcher
from splitbrain.targets._protocols.kafka.streaming.producers import (
    Append,
    IdempotentProducer,
    Transaction,
    TransactionalProducer,
)
from splitbrain.targets._protocols.kafka.streaming.routes import Directory, Routes
from splitbrain.targets.request_errors import NotSent, Unanswered

Steps = list[list[Any]]


class Application:
    """One instance of an application: two producers and a member of the group."""

    def __init__(self, number: int) -> None:
        self.idempotent = IdempotentProducer()
        self.transactional = TransactionalProducer(f"splitbrain-{number}")
        self.member = Member()


class Applications:
    """The instances of one run.

    An application survives a timeout, but the harness replaces its client. The node's next client therefore takes over
    the instance, with its transactional ID and its unanswered requests.
    """

    def __init__(self) -> None:
        self.directory = Directory()
        self.fetchers: defaultdict[str, Fetcher] = defaultdict(Fetcher)
        self._numbers = count()
        self._idle: defaultdict[str, list[Application]] = defaultdict(list)

    def take(self, node: str) -> Application:
        return self._idle[node].pop() if self._idle[node] else Application(next(self._numbers))

    def give_back(self, node: str, application: Application) -> None:
        application.member.stop()
        self._idle[node].append(application)


class StreamClient:
    """A client that stores each of the workload's logs in a partition of its own."""

    def __init__(self, servers: Access, node: str, applications: Applications) -> None:
        self._node = node
        self._applications = applications
        self._new_routes = partial(Routes, servers, node, applications.directory)
        self._routes = self._new_routes()
        self._fetcher = applications.fetchers[node]
        self._taken: Application | None = None
        self._positions: dict[int, int] = {}
        self._may_take_effect = False
        """Whether the current operation has come to the request that makes its records visible."""
        self._transaction: tuple[Operation, Steps] | None = None
        """The latest transaction's invocation, and the steps that it has completed."""

    @property
    def server(self) -> str | None:
        """The broker of the operation's last request, which for a transaction is its coordinator."""
        return self._routes.server

    @property
    def partial_completion(self) -> Operation | None:
        """The latest transaction, with its offsets and records so far. A poll that it has not done is empty."""
        if self._transaction is None:
            return None
        op, done = self._transaction
        rest = [_polled({}) if step[0] == "poll" else step for step in op.value[len(done) :]]
        return op._replace(value=[*done, *rest])

    async def open(self) -> None:
        """Does nothing, because operations connect on demand."""

    async def invoke(self, op: Operation) -> Operation:
        function = self.does.get(op.f)
        if function is None:
            raise Failed({"type": "unknown", "text": f"this client does not support the operation {op.f!r}"})
        try:
            return op.ok(await self._perform(function, op))
        except Indeterminate, asyncio.CancelledError:
            await self.close()  # the harness closes this client only after the next one has begun
            raise

    async def close(self) -> None:
        self._routes.close()
        taken, self._taken = self._taken, None
        if taken:
            self._applications.give_back(self._node, taken)

    async def send(self, op: Operation) -> Steps:
        [[_, partition, message]] = op.value
        return await self._append(await self._application.idempotent.prepare(self._routes, partition, message))

    async def transact(self, op: Operation) -> Steps:
        self._transaction = op, []
        transaction = await self._application.transactional.begin(self._routes, commits=op.f != "abort")
        self._transaction = op, transaction.steps
        for step in op.value:
            if step[0] == "poll":
                await self._consume(transaction)
            else:
                _, partition, message = step
                offset = await transaction.send(self._routes, partition, message)
                transaction.steps.append(["send", partition, [offset, message]])
        if transaction.is_empty:
            self._application.transactional.discard(transaction)
            return transaction.steps
        return await self._end(transaction)

    async def consume(self, op: Operation) -> Steps:
        """An operation that only polls fails during a rebalance, so that it is tried again."""
        member = self._application.member
        member.stay(self._new_routes())
        if op.value == [["poll"]] and member.assignment is None:
            raise NotSent("the group is rebalancing")
        return await self.transact(op)

    async def resend(self, op: Operation) -> Steps:
        if transaction := self._application.transactional.unanswered:
            return await self._end(transaction)
        if append := self._application.idempotent.last:
            return await self._append(append)
        await self._routes.refresh()  # a success must show that the node serves
        return []

    async def poll(self, op: Operation) -> Steps:
        positions = {partition: self._positions.get(partition, 0) for partition in await self._routes.partitions()}
        fetched = await self._fetcher.fetch(self._routes, positions)
        self._positions = {partition: part.position for partition, part in fetched.items()}
        return [_polled(fetched)]

    async def subscribe(self, op: Operation) -> None:
        await self._application.member.leave(self._routes)
        self._application.member.stay(self._new_routes())

    @property
    def _application(self) -> Application:
        self._taken = self._taken or self._applications.take(self._node)
        return self._taken

    async def _perform(self, function: Callable[..., Awaitable[Any]], op: Operation) -> Any:
        self._may_take_effect = False
        try:
            return await function(self, op)
        except Unanswered as problem:
            self._routes.forget()
            if op.f in ("txn", "consume"):
                error = failure_of_transaction(problem, is_committing=self._may_take_effect)
                if isinstance(error, Failed):
                    self._application.transactional.unanswered = None  # a resend must not commit it
            else:
                error = failure(problem, harmless=not self._may_take_effect)
                if op.f == "send" and isinstance(error, Failed):
                    self._application.idempotent.last = None
            raise error from problem

    async def _append(self, append: Append) -> Steps:
        leader = await self._routes.leader(append.partition)
        self._may_take_effect = True
        offset = await self._application.idempotent.append(leader, append)
        return [["send", append.partition, [offset, append.message]]]

    async def _consume(self, transaction: Transaction) -> None:
        member = self._application.member
        member.stay(self._new_routes())
        assignment = member.assignment
        if not (assignment and assignment.partitions):
            transaction.steps.append(_polled({}))
            return
        fetched = await self._fetcher.fetch(self._routes, await member.next_offsets(self._routes, assignment))
        transaction.steps.append(_polled(fetched))
        if positions := {partition: part.position for partition, part in fetched.items() if part.records}:
            await transaction.commit_offsets(self._routes, assignment, positions)

    async def _end(self, transaction: Transaction) -> Steps:
        coordinator = await transaction.coordinator(self._routes)
        self._may_take_effect = transaction.commits
        await self._application.transactional.end(coordinator, transaction)
        if transaction.commits:
            self._application.member.positions.update(transaction.positions)
        return transaction.steps

    does: ClassVar[dict[str, Callable[..., Awaitable[Any]]]] = {
        "send": send,
        "txn": transact,
        "consume": consume,
        "abort": transact,
        "resend": resend,
        "poll": poll,
        "subscribe": subscribe,
    }


def _polled(fetched: Mapping[int, Fetched]) -> list[Any]:
    return ["poll", {str(partition): part.records for partition, part in fetched.items() if part.records}]
