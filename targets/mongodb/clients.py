"""The MongoDB clients of each workload.

Like a MongoDB driver, a client asks its assigned node which node is primary, and connects to the primary. The client
asks again every second, and after any error that suggests a new primary. Unlike a driver, the client sends every
command only once, because retries would hide how often responses are lost.
"""

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any, ClassVar
from uuid import uuid4

from bson import Int64

from splitbrain.harness.contracts.client import Failed, Indeterminate
from splitbrain.harness.history import operation
from splitbrain.harness.history.operation import Operation
from splitbrain.targets.mongodb.wire import (
    STALE,
    Connection,
    ask,
    check_written,
    connection_to,
    failure,
    primary_of,
)
from splitbrain.targets.protocols.access import Access, Address
from splitbrain.targets.protocols.request_errors import (
    Broken,
    Malformed,
    NotSent,
    Refusal,
    Unanswered,
    instead_of,
    reading,
    stored_list,
)

DATABASE = "splitbrain"

FOLLOW_S = 1.0
"""The interval after which a client looks up the primary again."""

FOLLOW_S_MAX = 2.0
"""The timeout for finding the primary."""

ABORT_S_MAX = 0.5

FOUND_MAX = 1_000_000
BATCHES_MAX = 1_000

Call = Callable[[Mapping[str, Any]], Awaitable[dict[str, Any]]]


@dataclass(frozen=True, slots=True)
class Concerns:
    """The read concern and write concern that clients request. None selects MongoDB's default.

    With `nearest`, a client reads from its assigned node instead of the primary. With `journal`, a write is
    acknowledged only once it is in the journal on disk.
    """

    write: int | str | None = None
    read: str | None = None
    nearest: bool = False
    journal: bool = False

    @property
    def writing(self) -> dict[str, Any]:
        concern: dict[str, Any] = {} if self.write is None else {"w": self.write}
        if self.journal:
            concern["j"] = True
        return {"writeConcern": concern} if concern else {}

    def reading(self, strongest: str = "linearizable") -> dict[str, Any]:
        """Returns the fields that set the read concern of a command.

        If the configured level is `linearizable`, the command uses `strongest`, the strongest level that it supports.
        """
        level = strongest if self.read == "linearizable" else self.read
        return {} if level is None else {"readConcern": {"level": level}}


class MongoClient:
    """The base class of the MongoDB clients. A client connects to its assigned node and to the primary."""

    does: ClassVar[dict[str, Callable[[Any, Operation], Awaitable[Any]]]]

    def __init__(self, servers: Access, node: str, concerns: Concerns) -> None:
        self.concerns = concerns
        self.server: str | None = None
        self._servers = servers
        self._own = (node, self._servers.port_of(node))
        self._lines: dict[Address, Connection] = {}
        self._primary: Address | None = None
        self._reaches_member = False
        self._looked_up_at = 0.0

    async def open(self) -> None:
        """Connects to the client's assigned node. Raises `NotSent` on failure."""
        await self._line(self._own).open()

    async def invoke(self, op: Operation) -> Operation:
        function = self.does.get(op.f)
        if function is None:
            raise Failed({"type": "unknown", "text": f"this client does not support the operation {op.f!r}"})
        self.server = None
        if not (self.concerns.nearest and op.f == "read"):
            try:
                async with asyncio.timeout(FOLLOW_S_MAX):
                    await self._follow()
            except (Unanswered, TimeoutError) as problem:  # no write has been sent yet
                text = str(problem) or f"no primary was found within {FOLLOW_S_MAX:g} s"
                raise Failed({"type": "not-sent", "text": text}) from problem
        try:
            return op.ok(await function(self, op))
        except Unanswered as problem:
            if not isinstance(problem, Refusal) or problem.code in STALE:
                self._primary = None
            raise failure(problem, harmless=op.f == "read") from problem

    async def close(self) -> None:
        for line in self._lines.values():
            line.drop()

    async def write(self, command: Mapping[str, Any], database: str = DATABASE) -> dict[str, Any]:
        """Adds the configured write concern to a command, and sends the command to the primary. Raises `Unanswered`.

        Raises `Indeterminate` for any error from a server outside a replica set. A router may have sent the command
        several times, and other implementations use the codes in their own ways.
        """
        try:
            reply = await self.call({**command, **self.concerns.writing}, database)
            check_written(reply)
        except Refusal as refusal:
            if self._reaches_member:
                raise
            self._primary = None
            raise Indeterminate(failure(refusal, harmless=False).error) from refusal
        return reply

    async def find(self, collection: str, condition: Mapping[str, Any]) -> list[dict[str, Any]]:
        """Returns the documents that match `condition`. Raises `Unanswered`.

        The query uses the configured read concern and read preference.
        """
        command = {**finding(collection, condition), **self.concerns.reading()}
        call: Call = self.call
        if self.concerns.nearest:
            command["$readPreference"] = {"mode": "nearest"}
            call = partial(self._line(self._own).call, database=DATABASE)
        return await _all_batches(call, command)

    async def call(self, command: Mapping[str, Any], database: str = DATABASE) -> dict[str, Any]:
        """Sends a command to the primary and returns the reply. Raises `Unanswered`."""
        assert self._primary is not None, "followed"
        self.server, _ = self._primary
        return await self._line(self._primary).call(command, database)

    async def _follow(self) -> None:
        """Asks the client's assigned node which node is primary. Caches the result for `FOLLOW_S` seconds."""
        now = asyncio.get_running_loop().time()
        if self._primary is not None and now - self._looked_up_at < FOLLOW_S:
            return
        self._primary = None
        status = await self._line(self._own).call({"isMaster": 1})
        node, _ = self._own
        primary = primary_of(self._servers, node, status)
        if primary is None:
            raise NotSent(f"{node} reports no primary")
        self._primary, self._looked_up_at = primary, now
        self._reaches_member = "primary" in status

    def _line(self, address: Address) -> Connection:
        if address not in self._lines:
            self._lines[address] = connection_to(self._servers, *address)
        return self._lines[address]


class RegisterClient(MongoClient):
    """A client that stores each register in a document.

    A compare-and-set is an update whose filter contains the expected value.
    """

    async def read(self, op: Operation) -> Any:
        documents = await self.find("register", {"_id": op.key})
        if documents and operation.uses_payloads():
            return _only(documents).get("value", "")
        return _whole(_only(documents), "value") if documents else None

    async def write_value(self, op: Operation) -> Any:
        if op.value is None:
            await self.write({"delete": "register", "deletes": [{"q": {"_id": op.key}, "limit": 1}]})
            return None
        await self.write(updating("register", op.key, {"$set": {"value": op.value}}))
        return op.value

    async def cas(self, op: Operation) -> Any:
        old, new = op.value
        reply = await self.write(
            {
                "findAndModify": "register",
                "query": {"_id": op.key, "value": old},
                "update": {"$set": {"value": new}},
            }
        )
        if reply.get("value") is None:
            raise Failed({"type": "differs", "text": "the register has another value"})
        return op.value

    does: ClassVar = {"read": read, "write": write_value, "cas": cas}


class SetClient(MongoClient):
    """A client that stores each element of a set as a document."""

    async def add(self, op: Operation) -> Any:
        await self.write({"insert": "set", "documents": [{"_id": op.value, "set": op.key}]})
        return op.value

    async def read(self, op: Operation) -> list[int]:
        return sorted(_whole(document, "_id") for document in await self.find("set", {"set": op.key}))

    does: ClassVar = {"add": add, "read": read}


class AppendClient(MongoClient):
    """A client that stores each list in a document, and runs each operation as one transaction on the primary."""

    def __init__(self, servers: Access, node: str, concerns: Concerns) -> None:
        super().__init__(servers, node, concerns)
        self._session = {"id": uuid4()}
        self._transactions = 0
        self._open = False

    async def txn(self, op: Operation) -> Any:
        self._transactions += 1
        self._open = True
        belongs = {"lsid": self._session, "txnNumber": Int64(self._transactions), "autocommit": False}
        begins = {"startTransaction": True, **self.concerns.reading("snapshot")}
        done = []
        try:
            for f, key, element in op.value:
                done.append([f, key, await self._step(f, key, element, {**belongs, **begins})])
                begins = {}
        except Broken as problem:  # no commit was sent, so the transaction cannot take effect
            raise NotSent(str(problem)) from problem
        await self.write({"commitTransaction": 1, **belongs}, "admin")
        self._open = False
        return done

    async def close(self) -> None:
        """Aborts any open transaction, as drivers do, and closes the connections.

        A transaction left open would block other transactions for a minute.
        """
        if self._open and self._primary is not None:
            ending = {"abortTransaction": 1, "lsid": self._session, "txnNumber": Int64(self._transactions)}
            line = connection_to(self._servers, *self._primary)
            await ask(line, {**ending, "autocommit": False}, "admin", ABORT_S_MAX)
        await super().close()

    async def _step(self, f: str, key: Any, element: Any, transaction: Mapping[str, Any]) -> Any:
        if f == "append":
            reply = await self.call({**updating("append", key, {"$push": {"value": element}}), **transaction})
            check_written(reply)
            return element
        reply = await self.call({**finding("append", {"_id": key}), **transaction})
        with reading(reply):
            documents = found(reply)
        return stored_list(_only(documents).get("value")) if documents else []

    does: ClassVar = {"txn": txn}


CLIENTS: dict[str, type[MongoClient]] = {"register": RegisterClient, "set": SetClient, "append": AppendClient}


def updating(collection: str, key: Any, change: Mapping[str, Any]) -> dict[str, Any]:
    """Returns an upsert command that applies `change` to the document whose ID is `key`."""
    return {"update": collection, "updates": [{"q": {"_id": key}, "u": change, "upsert": True}]}


def finding(collection: str, condition: Mapping[str, Any]) -> dict[str, Any]:
    """Returns a `find` command that requests the matching documents in as few batches as possible."""
    return {"find": collection, "filter": condition, "batchSize": FOUND_MAX}


def found(reply: Mapping[str, Any]) -> list[dict[str, Any]]:
    """Returns the documents that a `find` or `getMore` command returned. Raises `Malformed`."""
    cursor = reply.get("cursor")
    documents = cursor.get("firstBatch", cursor.get("nextBatch")) if isinstance(cursor, dict) else None
    if not isinstance(documents, list) or not all(isinstance(document, dict) for document in documents):
        raise Malformed("the reply to the find command is invalid")
    return documents


async def _all_batches(call: Call, command: Mapping[str, Any]) -> list[dict[str, Any]]:
    """Runs a `find` and reads all batches from its cursor. Raises `Unanswered`.

    There may be several batches, because a batch ends at 16 MiB regardless of `batchSize`.
    """
    collection = command["find"]
    documents: list[dict[str, Any]] = []
    for _ in range(BATCHES_MAX):
        reply = await call(command)
        with reading(reply):
            documents += found(reply)
        cursor = reply["cursor"].get("id")
        if not isinstance(cursor, int):
            raise Malformed("the cursor in the reply has no ID")
        if cursor == 0:
            return documents
        command = {"getMore": Int64(cursor), "collection": collection}
    raise Malformed(f"the cursor returned more than {BATCHES_MAX:,} batches")


def _only(documents: list[dict[str, Any]]) -> dict[str, Any]:
    if len(documents) > 1:
        raise instead_of("one document for an ID", documents)
    return documents[0]


def _whole(document: Mapping[str, Any], name: str) -> int:
    value = document.get(name)
    if type(value) is not int:
        raise instead_of(f"a document with an integer in {name}", document)
    return value
