"""The base class of the SQL protocols."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any

from splitbrain.checkers.replica_reads import NAME as REPLICA_READS
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.contracts.client import Client
from splitbrain.harness.contracts.protocol import Servers, WireProtocol
from splitbrain.harness.contracts.target import OUTDATED_PROBE, AskPosition, Copies, Position
from splitbrain.harness.history import operation
from splitbrain.harness.history.events import FORMS, Variation
from splitbrain.targets.protocols.connections import TlsOption
from splitbrain.targets.protocols.replicas import agreement_claims, data_of
from splitbrain.targets.protocols.request_errors import NotSent, Unanswered
from splitbrain.targets.sql.access import ASK_S_MAX, FORMING_S, SLOW_ASK_S_MAX, Access, Writers, within
from splitbrain.targets.sql.claims import ONE_ORDER, SEVERAL_ORDERS, Promises, Replicas, probe_warnings
from splitbrain.targets.sql.clients import SqlClient, client_class
from splitbrain.targets.sql.probe import becomes_synchronous, probe
from splitbrain.targets.sql.schema import Schema, tables_of
from splitbrain.targets.sql.session import (
    LEVEL,
    LEVELS,
    READ_UNCOMMITTED,
    SERIALIZABLE,
    Autocommit,
    Dial,
    Dialect,
    Flavor,
    Routed,
    Session,
    Transactions,
    WriterTest,
    ideals_at,
    in_sql,
)
from splitbrain.targets.sql.settings import NO_LEVEL, Accepted, Level, Settings, Statements
from splitbrain.targets.sql.statements import RowLocks, Styles

_FLUSH_S = 2.0
"""Twice the time within which a server flushes its log in the background. Until then, a crash could undo the tables."""

_SHARING_LOCKS = ("none", "standbys", "synchronous", "consensus", "unknown")
"""The kinds of replication under which all writers respect a row's lock. Galera, for one, locks only locally."""


class SqlProtocol(WireProtocol):
    """A SQL protocol with its options; see `harness.contracts.protocol`. Raises `UsageError`."""

    _flavor: Flavor
    starts_empty = True

    def __init__(
        self,
        *,
        user: str | None = None,
        password: str | None = None,
        database: str | None = None,
        tls: TlsOption = None,
        isolation: str | None = None,
        definite: Sequence[str | int] | str | int | None = None,
        begin: Statements | None = None,
        session: Statements | None = None,
        after_create: Statements | Mapping[str, Statements] | None = None,
        replication: str | None = None,
        accepted: Mapping[str, Any] | None = None,
    ) -> None:
        flavor = self._flavor
        options = {
            "user": user,
            "password": password,
            "database": database,
            "tls": tls,
            "isolation": isolation,
            "definite": definite,
            "begin": begin,
            "session": session,
            "after_create": after_create,
            "replication": replication,
        }
        self._settings = settings = Settings.of(flavor, options)
        self._accepted = Accepted.of(flavor, accepted)
        self._is_probed = accepted is not None
        self._styles: Styles | None = None
        forms, layout = self._accepted.forms, self._accepted.layout
        self.port = flavor.port
        holds_large_values = "register" in forms.workloads and layout.text_type == flavor.text_types[0]
        self.large_values = ("register",) if holds_large_values else ()
        self.isolation_levels = [settings.isolation] if settings.isolation else self._offered_levels()
        self.isolation = next(iter(self.isolation_levels), None)
        self._level = self._chosen_level()
        self._tables = tables_of(layout, upserts=bool(forms.upsert))
        self.dialect = Dialect(
            system=flavor.name,
            isolate="",
            upsert=forms.upsert,
            definite=lambda refusal: str(refusal.code) in settings.definite,
            long_text=layout.text_type,
            concat=forms.concat,
        )
        may_read_replicas = self._replicas is not None or not self._is_probed
        self.workloads = [*forms.workloads, *[REPLICA_READS] * may_read_replicas]
        self.claims = self._claims()
        self.claim_reasons = self._claim_reasons()
        self.claim_basis = self._promises.terms.basis
        self.ideals = ideals_at(self._promises.isolation)
        self.excuses = self._promises.excuses
        if self._replicas:
            self.ideals = {**self.ideals, REPLICA_READS: [ONE_ORDER]}
            self.excuses = [*self.excuses, SEVERAL_ORDERS]
        varied = {*forms.varied, *(["autocommit"] if self._level.alone else [])}
        self.statement_forms = [form for form in FORMS if form in varied or not self._is_probed]

    def _claims(self) -> Sequence[Mapping[str, Any]]:
        workloads, replicas = self._accepted.forms.workloads, self._replicas
        # Without its standby, a synchronous primary serves only reads. After a promotion, it is no replica any more.
        never_served = ["exclusive-inserts"] if self._promises.replication == "synchronous" else []
        compared = [workload for workload in workloads if workload not in never_served]
        agreement = agreement_claims(self._accepted.holders, compared, self._flavor.replicates_despite)
        return [*self._promises.claims(workloads, agreement), *(replicas.claims if replicas else ())]

    def _claim_reasons(self) -> Sequence[str]:
        replicas, wrong = self._replicas, self._accepted.forms.wrong
        lacks_standbys = self._is_probed and self._accepted.routing.replicated and self._accepted.safety is None
        outdated = [OUTDATED_PROBE] if lacks_standbys else []
        return [*self._promises.reasons, *(replicas.reasons if replicas else ()), *probe_warnings(wrong), *outdated]

    def vary(self, variation: Variation) -> None:
        """At `serializable`, a server may replace locks with other means, and the level's own check suffices."""
        alone, replication = self._level.alone, self._promises.replication
        owes_locks = replication in _SHARING_LOCKS and self.isolation != SERIALIZABLE
        self._styles = Styles(
            variation,
            self._accepted.forms.varied,
            Autocommit(alone.setup, alone.prefix) if alone else None,
            reads_alone=not self._accepted.routing.replicated,
            locks=RowLocks() if owes_locks else None,
        )

    async def open(self, dial: Dial) -> Session:
        """Connects and logs in with the given options. Raises `Unanswered`."""
        return await self._flavor.open(dial, self._settings.login)

    async def probe(self, servers: Servers) -> Mapping[str, Any]:
        settings = self._settings
        access = Access(self._flavor, servers, settings.login, settings.session)
        accepted = await probe(access, settings)
        return accepted.model_dump()

    async def prepare(self, workload: str, servers: Servers) -> None:
        access = self._access(servers)
        schema = Schema(access, self._accepted.layout, self._settings.after_create)

        async def create() -> None:
            creators = await self._creators(access, schema)
            for node in creators:
                await schema.create(node)
            await schema.finish(creators)
            if self._styles and "index-reads" in self._styles.variation.forms:
                for node in creators:
                    await schema.index(node, _kind_of(data_of(workload)))

        await access.patiently(access.enter_all)
        await within(FORMING_S, partial(self._has_formed, servers))
        await access.patiently(schema.refuse_leftovers)
        await access.patiently(create)
        await access.patiently(partial(schema.require, schema.nodes))
        safety = self._accepted.safety
        if safety and safety.awaits_standby:
            await becomes_synchronous(access, servers.nodes)
        if self._promises.terms.unsafe:
            await asyncio.sleep(_FLUSH_S)

    def client(self, workload: str, servers: Servers, node: str) -> Client:
        if workload == REPLICA_READS and (replicas := self._replicas):
            return replicas.client(self.client(data_of(workload), servers, node), self._access(servers), node)
        routing = self._accepted.routing
        is_group = routing.to == "own" and routing.reports_role and len(servers.nodes) > 1  # it may expel a member
        transactions = Transactions(
            self._level.begin,
            self._level.has_status,
            commit_tag=self._accepted.forms.commit_tag,
            disconnects=self._accepted.entry.is_scarce,
            reconnects=True,
            conflicts=self._flavor.conflicts,
            writer_test=self._writer_test if is_group or routing.to == "primary" else None,
        )
        make = client_class(self._flavor.name, workload)
        return make(
            self._route(servers, node), self._dialect_for(servers), self._tables, "", transactions, self._styles
        )

    def own_copies(self, workload: str, servers: Servers) -> Copies | None:
        forms, access = self._accepted.forms, self._access(servers)
        transactions = Transactions(forms.for_copies.begin, forms.for_copies.has_status, commit_tag=forms.commit_tag)
        make = client_class(self._flavor.name, data_of(workload))

        def reader(node: str, port: int) -> SqlClient:
            return make(partial(access.on_port(port).connect, node), self.dialect, self._tables, "", transactions)

        return self._accepted.holders.copies(reader) if self._accepted.holders else None

    def positions(self, servers: Servers) -> Mapping[str, AskPosition]:
        async def position(node: str, port: int) -> Position | None:
            with suppress(Unanswered), self._access(servers).on_port(port).link(node) as link:
                return await self._flavor.position(link.ask)
            return None

        return self._accepted.holders.positions(servers, position) if self._accepted.holders else {}

    async def primaries(self, servers: Servers) -> Sequence[str]:
        """Prefers the servers behind the clients' nodes, which are then proxies. Equal writers have no primary."""
        routing = self._accepted.routing
        if routing.to == "writers":
            return self._fixed_writers(servers)
        ports = (self.port, *map(servers.port_of, servers.nodes))
        behind = [node for node in servers.system.names if node not in servers.nodes and servers.port_of(node) in ports]
        writers = await self._writers(servers).among([*behind, *servers.nodes])
        if leading := [node for node in writers if node in behind]:
            return leading
        return writers if routing.to == "primary" or len(servers.nodes) == 1 else []

    @property
    def _promises(self) -> Promises:
        return Promises.of(self._flavor, self.isolation or READ_UNCOMMITTED, self._accepted, self._settings.replication)

    @property
    def _replicas(self) -> Replicas | None:
        return Replicas.of(self._accepted, self._promises) if self._is_probed else None

    def _offered_levels(self) -> list[str]:
        """Returns the levels that work, without those that the server replaces with another of them."""
        if self._settings.begin and not any(LEVEL in statement for statement in self._settings.begin):
            return []
        levels = self._accepted.forms.levels
        offered = [level for level in LEVELS if level in levels]
        return [level for level in offered if levels[level].reported == level or levels[level].reported not in levels]

    def _chosen_level(self) -> Level:
        forms, given = self._accepted.forms, self._settings.begin
        if given and not any(LEVEL in statement for statement in given):  # the user vouches for `isolation`
            [level, *_] = forms.levels.values()
        elif (name := self.isolation or NO_LEVEL) in forms.levels:
            level = forms.levels[name]
        else:
            offered = self._offered_levels()
            advice = f"set `isolation` to {' or '.join(offered)}" if offered else "remove `isolation`"
            why = forms.refused.get(name, "it was not probed")
            raise UsageError(f"{self._flavor.name}: the server does not offer {name}: {why}; {advice}, or set `begin`")
        begin = [statement.replace(LEVEL, in_sql(self.isolation or "")) for statement in given]
        return level.model_copy(update={"begin": begin}) if given else level

    def _dialect_for(self, servers: Servers) -> Dialect:
        """A single server rolls back what it refuses for a conflict. A proxy or a group may commit it anyway."""
        lasting = [node for node in servers.system.nodes if not node.one_shot and not node.idle]
        if self._promises.replication != "none" or len(lasting) > 1:
            return self.dialect
        codes = self._settings.definite.union(self._flavor.conflicts)
        return replace(self.dialect, definite=lambda refusal: str(refusal.code) in codes)

    def _access(self, servers: Servers) -> Access:
        settings = self._settings
        return Access(self._flavor, servers, settings.login, settings.session).through(self._accepted.entry)

    @property
    def _writer_test(self) -> WriterTest:
        if self._accepted.routing.reports_role:
            return self._flavor.writer_test
        return WriterTest(self._tables.delete("numbers", -1))

    def _writers(self, servers: Servers) -> Writers:
        return Writers(self._access(servers).connect, self._writer_test)

    def _fixed_writers(self, servers: Servers) -> Sequence[str]:
        return [node for node in servers.nodes if node in self._accepted.routing.writers] or servers.nodes[:1]

    def _route(self, servers: Servers, node: str) -> Callable[[], Awaitable[Session]]:
        """Returns the function with which a client of `node` connects."""
        routing = self._accepted.routing
        if routing.to == "primary":
            return partial(self._writers(servers).session, (node, *servers.nodes), (ASK_S_MAX, SLOW_ASK_S_MAX))
        if routing.to == "writers" and node not in (writers := self._fixed_writers(servers)):
            node = writers[servers.nodes.index(node) % len(writers)]
        return partial(Routed.to, self._access(servers).connect, node)

    async def _has_formed(self, servers: Servers) -> bool:
        """Whether no more nodes accept writes than during the probe."""
        routing = self._accepted.routing
        if routing.to != "primary" or not routing.reports_role:
            return True
        return len(await self._writers(servers).among(servers.nodes, SLOW_ASK_S_MAX)) <= len(routing.writers)

    async def _creators(self, access: Access, schema: Schema) -> Sequence[str]:
        """Returns the nodes on which to create the tables. Raises `Unanswered`."""
        routing, servers = self._accepted.routing, access.servers
        writers = self._fixed_writers(servers)
        on_each = self._accepted.layout.created_on == "each"
        if routing.to == "primary" and not routing.reports_role:
            return writers if on_each else [await schema.create_on_first(servers.nodes)]
        if routing.to == "primary":
            writers = await self._writers(servers).among(servers.nodes, SLOW_ASK_S_MAX)
        if not writers:
            raise NotSent("no node is the primary")
        if not on_each:
            return writers[:1]
        subscribers = await Writers(access.connect, self._flavor.writer_test).among(schema.nodes, SLOW_ASK_S_MAX)
        return [node for node in schema.nodes if node in (*writers, *subscribers)]


def _kind_of(workload: str) -> str:
    """Returns the kind of the tables in which a workload looks up single rows."""
    if workload == "append":
        return "lists"
    return "payloads" if operation.uses_payloads() else "numbers"
