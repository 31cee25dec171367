"""The default claims of a SQL deployment, for transactions on its writers and for reads from its standbys."""

from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from splitbrain.checkers.replica_reads import NAME as REPLICA_READS
from splitbrain.checkers.replica_reads import Level, weaker
from splitbrain.harness.contracts.client import Client
from splitbrain.harness.contracts.excuse import Excuse
from splitbrain.harness.history.events import FORMS, WORKS_AGAIN
from splitbrain.targets.protocols import request_errors
from splitbrain.targets.protocols.promise_rows import (
    ANY_FAULT,
    CRASHES,
    NO_PROXY,
    POWER,
    PROXY,
    REPLICATION,
    WITHOUT_CRASHES,
    Trait,
    defect_warning,
    except_under,
    lost_under,
    reason,
    without,
)
from splitbrain.targets.protocols.promises import Terms
from splitbrain.targets.protocols.replicas import WRITES_LIKE, Holders, ReplicaReadsClient, Seen, replica_claims
from splitbrain.targets.protocols.request_errors import Unanswered
from splitbrain.targets.sql.access import Access
from splitbrain.targets.sql.schema import tables_of
from splitbrain.targets.sql.session import (
    ACKNOWLEDGED,
    HIDING_LOSSES,
    NO_LOSS,
    READ_COMMITTED,
    READ_UNCOMMITTED,
    REPEATABLE_READ,
    Flavor,
    Session,
    despite_lost_commits,
    integers,
    only,
    promises_of,
)
from splitbrain.targets.sql.settings import Accepted, Replication
from splitbrain.targets.sql.statements import Tables

# What a correct database owes at an isolation level, given its replication and its table of promises.
#
# No level promises real-time order: a proxy may pass reads to a replica, and one of several writers may lag. Registers
# and sets are therefore only required to keep their acknowledged writes.

_DESPITE_LOSSES = "bank"
"""The workload whose invariant holds even if the latest transactions vanish whole. No isolation level does: beside the
appends that replaced them, lost ones can look like a cycle of writes."""

_WITHOUT_POWER = (*WITHOUT_CRASHES, "kill")

_WITHOUT_FAILOVER = ("none", "standbys")

_DIRTY = "check only read uncommitted under crashes"
_UNDONE = "a failover may undo a commit that was read but never acknowledged"

_REPLICATION_REASONS = {
    "standbys": reason(
        "allow no acknowledged write to be lost",
        "the standbys are asynchronous, but nothing seems to promote them",
        "if something does, set the client's option `replication: asynchronous`",
    ),
    "synchronous": reason(
        f"allow no acknowledged write to be lost, but {_DIRTY}", f"replication is synchronous, and {_UNDONE}"
    ),
    "asynchronous": lost_under(
        "under any fault",
        "replication is asynchronous, so a failover discards the commits that the standby lacks",
        "to allow no loss, set the client's option `replication: synchronous`",
    ),
    "certified": reason(
        "check at most read committed, and only read uncommitted under crashes",
        "Galera and Group Replication isolate fully only the transactions of one node, and several accept writes",
    ),
    "conflicting": reason(
        "check no isolation level, and allow concurrent updates to be lost or to leave the servers different",
        "several servers accept writes and replicate them asynchronously",
    ),
    "unknown": reason(
        f"allow no acknowledged write to be lost, but {_DIRTY}",
        f"the topology is unknown and is taken for synchronous replication, where {_UNDONE}",
        "to correct that, set the client's option `replication` to `none` or `asynchronous`",
    ),
}

_REPLICATION_EXCUSES = {
    "asynchronous": Excuse(
        "replication is asynchronous, so a failover discards the commits that the standby lacks",
        "use synchronous replication",
        faults=ANY_FAULT,
    ),
    "certified": Excuse(
        "a node may serve a read before it has applied the commits of the others",
        "set `wsrep_sync_wait = 1` in Galera, or `group_replication_consistency = BEFORE`",
        "register",
    ),
    "conflicting": Excuse(
        "several servers accept writes and replicate them asynchronously", "send all writes to one server", "append"
    ),
}


def excuses_of(terms: Terms, isolation: str) -> list[Excuse]:
    """Returns the excuses that follow from the servers' settings. Lists show every anomaly of transactions."""
    return [
        *terms.excuses_of_level(isolation, "append"),
        *terms.excuses_of_trait(Trait.UNRELIABLE_STANDBYS, "", ANY_FAULT),
        *terms.excuses,
        *terms.excuses_of_trait(Trait.SHOWS_UNSYNCED, "append", POWER),
        *terms.excuses_of_trait(Trait.SHOWS_UNCONFIRMED, "append", ANY_FAULT),
        *terms.excuses_of_trait(Trait.SERVES_DESPITE_BACKLOG, "append", ANY_FAULT),
    ]


@dataclass(frozen=True, slots=True)
class Promises:
    """The default claims of a deployment, and the reasons why they are weaker than those of one durable server."""

    flavor: Flavor
    isolation: str
    replication: Replication
    terms: Terms
    """The terms of the servers that write, or that a failover may promote."""
    replica_terms: Terms

    @classmethod
    def of(cls, flavor: Flavor, isolation: str, accepted: Accepted, stated: Replication | None) -> Promises:
        """`stated` is the user's option."""
        unprobed: Replication = "unknown" if accepted.routing.replicated else "none"
        replication = stated or (accepted.safety.replication if accepted.safety else unprobed)
        probed = {node: {PROXY: NO_PROXY, **facts} for node, facts in accepted.facts.items()}
        facts = Terms(probed).given({REPLICATION: replication}).servers
        delayed = accepted.holders.delayed if accepted.holders else []
        replicas = {node: facts[node] for node in facts if _is_replica(accepted, node) and node not in delayed}
        never_promoted = {*replicas, *delayed} if replication in _WITHOUT_FAILOVER else set()
        writers = {node: facts[node] for node in facts if node not in never_promoted}
        return cls(flavor, isolation, replication, Terms(writers or facts), Terms(replicas))

    def claims(self, workloads: Sequence[str], agreement: Sequence[Mapping[str, Any]]) -> list[Mapping[str, Any]]:
        """`agreement` holds the claims that the replicas become equal again."""
        expected = self._without_faults()
        undoes_commits = self.terms.has(Trait.SHOWS_UNSYNCED) or self.is_replicated
        remaining = despite_lost_commits(expected) if undoes_commits else expected
        harmless = () if self.terms.has(Trait.SHOWS_UNCONFIRMED) else WITHOUT_CRASHES
        in_failovers = self._in_failovers(expected)
        claims: list[Mapping[str, Any]] = []
        for workload in workloads:
            if workload in expected:
                faults = None if workload == _DESPITE_LOSSES and self.terms.is_known else self.lossless_faults
                if in_failovers.get(workload) != expected[workload]:
                    claims.append(_claim(workload, expected[workload], ()))
                if workload in in_failovers:
                    claims += _claims_of(workload, in_failovers[workload], remaining.get(workload), faults, harmless)
                if workload in HIDING_LOSSES:
                    claims.append(_claim(workload, NO_LOSS, self.lossless_faults))
            if self.lossless_faults is not None or self.replication == "conflicting":
                claims.append({"expect": WORKS_AGAIN, "workload": workload})
        if self.replication == "conflicting":  # each server applies the other's update last, or stops at the conflict
            agreement = [claim for claim in agreement if claim["workload"] in expected]
        claims += without(agreement, self.unsafe_for_replicas)
        return [_avoiding(self.terms.damaging, claim) for claim in claims] if self.terms.damaging else claims

    @property
    def reasons(self) -> list[str]:
        reasons = [_REPLICATION_REASONS[self.replication]] if self.replication in _REPLICATION_REASONS else []
        if self.replication not in ("certified", "conflicting"):
            reasons += self.terms.weakening(self.isolation)
        if self.replication == "asynchronous":
            reasons += self.terms.explained(Trait.UNRELIABLE_STANDBYS)
        reasons += self.terms.explained(Trait.SHOWS_UNCONFIRMED)
        reasons += self.terms.explained(Trait.SERVES_DESPITE_BACKLOG)
        if not self.is_replicated and "kill" not in self.terms.unsafe:
            reasons += self.terms.explained(Trait.SHOWS_UNSYNCED)
        if self.replication != "asynchronous" or self.terms.damaging:
            reasons += self.terms.reasons
        reasons += self.replica_terms.explained(Trait.FRAGILE_REPLICA)
        if self.replica_terms.damaging - self.terms.damaging:
            cause = f"a crash may destroy their data ({self.replica_terms.settings})"
            reasons.append(reason(Trait.FRAGILE_REPLICA.value, cause))
        return reasons

    @property
    def excuses(self) -> list[Excuse]:
        return [*excuses_of(self.terms, self.isolation), *filter(None, [_REPLICATION_EXCUSES.get(self.replication)])]

    @property
    def is_replicated(self) -> bool:
        """Whether a failover may undo a commit that a client has read."""
        return self.replication not in (*_WITHOUT_FAILOVER, "consensus")

    @property
    def lossless_faults(self) -> Sequence[str] | None:
        """The faults under which no acknowledged write may be lost, or None for all."""
        if self.replication == "asynchronous":  # any fault can cause a failover
            return ()
        unsafe = self.terms.unsafe
        return _all_but(unsafe) if unsafe else None

    @property
    def unsafe_for_replicas(self) -> set[str]:
        """The faults after which a replica may differ from its source."""
        return set(CRASHES) if self.replica_terms.has(Trait.FRAGILE_REPLICA) else self.replica_terms.damaging

    def _in_failovers(self, expected: Mapping[str, Any]) -> Mapping[str, Any]:
        """Returns the property of each workload under faults. A primary with a backlog is one of several writers."""
        if not self.terms.has(Trait.SERVES_DESPITE_BACKLOG) or self.isolation == READ_UNCOMMITTED:
            return expected
        return _properties(READ_COMMITTED)

    def _without_faults(self) -> dict[str, Any]:
        """Returns the property of each workload. An unknown product owes the levels of the one that it imitates."""
        if self.replication == "conflicting":  # only the inserts of a set never conflict
            return {"set": ACKNOWLEDGED["set"]}
        imitated = Terms({"": {**self.flavor.usual_facts, REPLICATION: self.replication}})
        return _properties((self.terms if self.terms.is_known else imitated).model(self.isolation))


def _properties(model: str) -> dict[str, Any]:
    return {**promises_of(model), "register": ACKNOWLEDGED["register"], "set": ACKNOWLEDGED["set"]}


def probe_warnings(wrong: Mapping[str, str]) -> list[str]:
    """Returns a note on each wrong result of the probe, because a run may pass without repeating its statements."""
    notes = []
    for name, result in wrong.items():
        setting = f"statements: [{name}]" if name in FORMS else f"workload: {name}"
        cause = f"the server gave a wrong result for `{name}` before the run: {result}"
        notes.append(defect_warning(cause, f"to test that in every run, set `{setting}`"))
    return notes


def _is_replica(accepted: Accepted, node: str) -> bool:
    is_read_only = accepted.holders is not None and any(name == node for name, _ in accepted.holders.read_only)
    return is_read_only or (accepted.routing.to == "writers" and node not in accepted.routing.writers)


def _all_but(unsafe: Collection[str]) -> list[str]:
    """A server that a crash may harm is also spared the faults that may make it exit, such as a failing disk."""
    faults = ANY_FAULT if set(unsafe).isdisjoint(CRASHES) else _WITHOUT_POWER
    return [fault for fault in faults if fault not in unsafe]


def _avoiding(damaging: Collection[str], claim: Mapping[str, Any]) -> dict[str, Any]:
    survived = _all_but(damaging)
    return {**claim, "nemeses": [fault for fault in claim.get("nemeses", survived) if fault in survived]}


def _claims_of(
    workload: str, expected: Any, after_crash: Any, faults: Sequence[str] | None, harmless: Sequence[str]
) -> list[dict[str, Any]]:
    """Returns the claims of one workload. `after_crash` is what a crash leaves of `expected`, if anything.

    `faults` are those under which no acknowledged write may be lost, or None for all. `harmless` are those that undo no
    commit that a client has read.
    """
    may_undo = faults is None or not set(faults).issubset(harmless)
    is_weakened = may_undo and after_crash != expected
    claims = [_claim(workload, expected, harmless if is_weakened else faults)]
    if is_weakened and after_crash is not None:
        claims.append({"id": f"{after_crash}-crash", **_claim(workload, after_crash, faults)})
    return claims


def _claim(workload: str, expect: Any, nemeses: Sequence[str] | None) -> dict[str, Any]:
    return {"expect": expect, "workload": workload, **({} if nemeses is None else {"nemeses": list(nemeses)})}


# Read-only transactions on standbys: which deployments offer them, what they owe, and the connection that reads.

ONE_ORDER = {REPLICA_READS: {"level": "prefix", "with_primary": True}}
"""The ideal of replicas, which no claim states."""

SEVERAL_ORDERS = Excuse(
    "no isolation level promises that a primary and its replicas show commits in the same order",
    "read only from the primary",
    REPLICA_READS,
)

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
        """Returns None if no replica can be read from a snapshot, or if no probe has looked for one."""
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
