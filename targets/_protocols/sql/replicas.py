"""Read-only transactions on standbys: which deployments offer them, what they owe, and the connection that reads."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from splitbrain.checkers._replica_reads import Level, weaker
from splitbrain.harness.contracts.client import Client
from splitbrain.targets import request_errors
from splitbrain.targets._promises.claims import except_under, reason
from splitbrain.targets._protocols.copies import Holders
from splitbrain.targets._protocols.replica_reads import WRITES_LIKE, ReplicaReadsClient, Seen, replica_claims
from splitbrain.targets._protocols.sql.accepted import Accepted
from splitbrain.targets._protocols.sql.access import Access
from splitbrain.targets._protocols.sql.claims import Promises
from splitbrain.targets._protocols.sql.flavor import Flavor
from splitbrain.targets._protocols.sql.levels import REPEATABLE_READ
from splitbrain.targets._protocols.sql.schema import tables_of
from splitbrain.targets._protocols.sql.session import Session, integers, only
from splitbrain.targets._protocols.sql.tables import Tables
from splitbrain.targets.request_errors import Unanswered

_UNORDERED = "allow replicas to apply commits out of order"


@dataclass(frozen=True, slots=True)
class Replicas:
    """The replicas of a probed deployment."""

    accepted: Accepted
    holders: Holders
    probed_level: Level
    promises: Promises

    @classmethod
    def of(cls, accepted: Accepted, promises: Promises) -> Replicas | None:
        """Returns None if no replica can be read from a snapshot, or if an earlier release probed the servers."""
        holders, forms = accepted.holders, accepted.forms
        if holders is None or holders.replica_level is None or promises.replication == "conflicting":
            return None
        if REPEATABLE_READ not in forms.levels or WRITES_LIKE not in forms.workloads or accepted.entry.is_scarce:
            return None
        replicas = cls(accepted, holders, holders.replica_level, promises)
        has_replica = holders.read_only or any(replicas._only_follows(node) for node, _ in holders.readable)
        return replicas if has_replica else None

    @property
    def claims(self) -> list[Mapping[str, Any]]:
        claims = replica_claims(self._level, self._ordered_despite, self._whole_despite)
        return except_under(claims, self.promises.unsafe_for_replicas)

    @property
    def reasons(self) -> list[str]:
        if self._level == "monotonic":
            return [reason("allow replicas to show a part of a transaction", "each table is replicated on its own")]
        if self.probed_level == "atomic":
            return [reason(_UNORDERED, "a replica applies in parallel, and does not preserve the order of commits")]
        if self._level == "atomic":
            return [reason(_UNORDERED, "several servers may accept writes")]
        return []

    def client(self, writer: Client, access: Access, node: str) -> ReplicaReadsClient:
        begin, tables = self.accepted.forms.levels[REPEATABLE_READ].begin, tables_of(self.accepted.layout)

        def reader(holder: str, port: int) -> _Reader:
            connect = partial(access.on_port(port).connect, holder)
            return _Reader(access.flavor, connect, begin, tables, only_follows=self._only_follows(holder))

        return ReplicaReadsClient(writer, reader, self.holders, access.servers, node)

    def _only_follows(self, node: str) -> bool:
        """Returns whether a node is a replica although it would accept writes, as a subscriber does."""
        routing = self.accepted.routing
        return routing.to == "writers" and node not in routing.writers

    @property
    def _level(self) -> Level:
        if self.accepted.layout.created_on == "each":  # the first copy of each table ends at a time of its own
            return "monotonic"
        has_one_writer = self.promises.replication != "certified"
        return self.probed_level if has_one_writer else weaker(self.probed_level, "atomic")

    @property
    def _ordered_despite(self) -> Sequence[str]:
        """The faults under which every commit that a replica has shown, or that was acknowledged, stays."""
        if self.promises.is_replicated:  # any fault can cause a failover
            return ()
        lossless = self.promises.lossless_faults
        return [fault for fault in self._survived if lossless is None or fault in lossless]

    @property
    def _whole_despite(self) -> Sequence[str]:
        """A server that cannot discard a commit mixes it with those that replace it, row by row."""
        return self._survived if self.holders.never_diverge else self._ordered_despite

    @property
    def _survived(self) -> Sequence[str]:
        faults = self.promises.flavor.replicates_despite
        return [fault for fault in faults if fault not in self.promises.terms.damaging]


class _Reader:
    """Reads at repeatable read, which gives a read-only transaction one snapshot. Standbys refuse `serializable`."""

    def __init__(
        self,
        flavor: Flavor,
        connect: Callable[[], Awaitable[Session]],
        begin: Sequence[str],
        tables: Tables,
        *,
        only_follows: bool,
    ) -> None:
        self._flavor = flavor
        self._connect = connect
        self._begin = begin
        self._tables = tables
        self._only_follows = only_follows
        self._session: Session | None = None

    async def read(self, keys: Sequence[int]) -> Seen:
        """Any error, such as a conflict with recovery, fails the read and ends the connection."""
        try:
            if self._session is None or self._session.ended:
                self.close()
                self._session = await self._connect()
            return await self._transaction(self._session, keys)
        except Unanswered as problem:
            self.close()
            raise request_errors.failure(problem, self._flavor.name, lambda _: True, harmless=True) from problem
        except BaseException:  # the transaction may still be open
            self.close()
            raise

    def close(self) -> None:
        session, self._session = self._session, None
        if session is not None:
            session.close()

    async def _transaction(self, session: Session, keys: Sequence[int]) -> Seen:
        """The role is asked first, because in PostgreSQL that statement takes the snapshot.

        The identity reveals a restart behind a pooler that keeps the client's connection open.
        """
        for statement in self._begin:
            await session.run(statement)
        test, identity_query = self._flavor.writer_test, self._flavor.identity_query
        is_of_replica = self._only_follows or not test.passed_by(await session.run(test.statement))
        identity = (await session.run(identity_query)).rows if identity_query else ()
        rows = {key: only(await session.run(self._tables.read("lists", key))) for key in keys}
        await session.run("COMMIT")
        lists = {key: [] if row is None else integers(row[0]) for key, row in rows.items()}
        return Seen(lists, is_of_replica, (session, identity))
