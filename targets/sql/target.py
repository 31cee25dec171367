"""What the bundled SQL targets share: their protocol, their claims and their options."""

import re
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from typing import Any

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.contracts.checker import Claim
from splitbrain.harness.contracts.client import Client
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.protocol import Servers, WireProtocol
from splitbrain.harness.contracts.target import Copies, OperatorCommand
from splitbrain.harness.history import operation
from splitbrain.targets.database import claim_of, equal_servers, operator_command
from splitbrain.targets.protocols.facts import switch
from splitbrain.targets.protocols.preparing import until_ready
from splitbrain.targets.protocols.promise_rows import Product
from splitbrain.targets.protocols.promises import Terms
from splitbrain.targets.protocols.replicas import on_each
from splitbrain.targets.sql.clients import CLIENTS, SqlClient
from splitbrain.targets.sql.session import HIDING_LOSSES, NO_LOSS, Dial, Dialect, Routed, Session, ideals_at
from splitbrain.targets.sql.statements import Tables

ALONE = ("kill", "pause", "clock", "power")
FAULTS = (*ALONE, "partition", "packet")
"""The faults under which a multi-node database must keep its guarantees.

These are the faults in `ALONE`, and the network faults.
"""

CRASHES = frozenset(("kill", "power"))


@dataclass(kw_only=True)
class KnownSql(WireProtocol):
    """The protocol of SQL servers whose dialect is known, and which clients reach directly.

    Unlike `SqlProtocol`, it lets the user choose the tables and the form of the statements. `isolation` is the level as
    written in SQL. The first node accepts the writes.
    """

    port: int
    connect: Callable[[Dial], Awaitable[Session]]
    dialect: Dialect
    tables: Tables
    isolation: str
    workloads = tuple(CLIENTS)
    large_values = ("register",)

    def __post_init__(self) -> None:
        self.ideals = ideals_at(self.isolation.replace(" ", "-"))

    def client(self, workload: str, servers: Servers, node: str) -> Client:
        return CLIENTS[workload](partial(self.primary, servers, node), self.dialect, self.tables, self.isolation)

    def reader(self, workload: str, servers: Servers, isolation: str, node: str) -> SqlClient:
        """Returns a client of the server on `node`, which may be a standby."""
        return CLIENTS[workload](partial(self.session, servers, node), self.dialect, self.tables, isolation)

    def own_copies(self, workload: str, servers: Servers) -> Copies:
        return on_each(servers.nodes, partial(self.reader, workload, servers, "read committed"))

    async def session(self, servers: Servers, node: str) -> Session:
        """Opens a session on `node`. Raises `Unanswered`."""
        return await self.connect(partial(servers.dial, node))

    async def primary(self, servers: Servers, node: str) -> Session:
        """Opens the session in which a client of `node` writes. Raises `Unanswered`."""
        return await Routed.to(partial(self.session, servers), servers.nodes[0])

    async def primaries(self, servers: Servers) -> Sequence[str]:
        return servers.nodes[:1]

    async def prepare(self, workload: str, servers: Servers) -> None:
        """Creates the tables. Waits for the replicas before that too, because a synchronous commit needs them."""
        replicated = partial(self.check_replicas, servers)
        await until_ready(self.dialect.system, servers, replicated, partial(self._create_tables, servers), replicated)

    async def check_replicas(self, servers: Servers) -> None:
        """Raises `Unanswered` unless all servers have caught up."""

    def operator_commands(self) -> Mapping[str, OperatorCommand]:
        """Returns the maintenance statements of the dialect, which run on the node that accepts writes."""
        statements = self.dialect.maintenance
        return {name: operator_command(partial(self._maintain, one), "primaries") for name, one in statements}

    async def _maintain(self, statement: str, cluster: Cluster, node: str) -> None:
        with closing(await self.session(equal_servers(cluster, self.port), node)) as session:
            if "{tables}" in statement:
                tables = (await session.run("SHOW TABLES")).rows
                statement = statement.format(tables=", ".join(str(row[0]) for row in tables))
            await session.run(statement)

    async def _create_tables(self, servers: Servers) -> None:
        with closing(await self.primary(servers, servers.nodes[0])) as session:
            for statement in self.tables.create(self.dialect.long_text if operation.uses_payloads() else ""):
                await session.run(statement)


def isolation_claims(
    system: str, tables: Tables, expected: Mapping[str, Any], after_crash: Mapping[str, Any], covered: set[str]
) -> list[Claim]:
    """Returns the claims that each workload has its `expected` property, and that no acknowledged write is lost.

    If the property `after_crash` is weaker, the main claim excludes crashes, and a claim named `*-crash` is added.
    """
    claims = []
    for workload, expect in expected.items():
        weaker = after_crash.get(workload)
        nemeses = covered if weaker == expect else covered - CRASHES
        claims.append(claim_of(system, workload, expect, nemeses))
        if weaker is not None and nemeses != covered:
            claims.append(claim_of(system, workload, weaker, covered, "-crash"))
    return [*claims, *loss_claims(system, tables, expected, covered)]


def loss_claims(system: str, tables: Tables, workloads: Collection[str], covered: set[str]) -> list[Claim]:
    """Returns the claims that the faults lose no transaction, for the workloads whose checkers miss that."""
    # A list that is read and then written whole loses appends wherever a bank loses updates.
    loses_appends = tables.writes == "rewrite" and "bank" not in workloads
    return [
        claim_of(system, workload, NO_LOSS, covered, "-lost-writes")
        for workload in HIDING_LOSSES
        if workload in workloads and not (workload == "append" and loses_appends)
    ]


# The options that all SQL targets share.


def checked_level(system: str, value: Any, allowed: Sequence[str]) -> str:
    """Validates an isolation level and returns it. Raises `UsageError`."""
    if value not in allowed:
        raise UsageError(f"{system}: isolation must be one of {', '.join(allowed)}, not {value!r}")
    return str(value)


def checked_settings(system: str, value: Any) -> dict[str, str]:
    """Validates server settings and converts their values to strings. Raises `UsageError`."""
    if not isinstance(value or {}, Mapping):
        raise UsageError(f"{system}: settings must be a mapping, such as {{fsync: false}}, not {value!r}")
    return {_name(system, name): _text(system, name, one) for name, one in (value or {}).items()}


def _name(system: str, name: Any) -> str:
    if not isinstance(name, str) or not re.fullmatch(r"[a-z][a-z0-9_.]*", name):
        raise UsageError(f"{system}: {name!r} is not the name of a setting")
    return name


def _text(system: str, name: str, value: Any) -> str:
    if isinstance(value, bool):
        return "on" if value else "off"
    if not isinstance(value, int | float | str) or not str(value).isprintable():
        raise UsageError(f"{system}: the setting {name} must be a string, a number, true or false, not {value!r}")
    return str(value)


# The promises of a bundled SQL server. The target starts it with no other settings than the given ones.


def terms_of(product: Product, given: Mapping[str, str]) -> Terms:
    """Spells the settings as the server would report them."""
    switches = {name for name, default in product.defaults.items() if default in ("on", "off")}
    settings = {name: switch(value) if name in switches else value.lower() for name, value in given.items()}
    if "log_bin" in given:  # its value is the name of the file
        settings["log_bin"] = "on"
    return Terms.assumed(product, settings)
