"""Reads of a single member of a replica set, with the strongest read concern that a secondary accepts."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from typing import Any

from splitbrain.checkers._replica_reads import Level
from splitbrain.targets._protocols.access import Access
from splitbrain.targets._protocols.answers import reading, stored_list
from splitbrain.targets._protocols.mongodb.clients import DATABASE, finding, found
from splitbrain.targets._protocols.mongodb.errors import failure
from splitbrain.targets._protocols.mongodb.members import connection
from splitbrain.targets._protocols.mongodb.setup import UNSUPPORTED
from splitbrain.targets._protocols.replica_reads import WRITES_LIKE, Seen
from splitbrain.targets.readiness import TRY_S_MAX
from splitbrain.targets.request_errors import Refusal, Unanswered

_READ_CONCERNS: Mapping[Level, str] = {"prefix": "snapshot", "monotonic": "majority"}
"""The read concern that promises each level. Secondaries accept `snapshot` since version 5.0.

With `majority`, a query may move to a later state between two documents. `local` promises nothing, because a rollback
may discard what it has shown.
"""


async def find_level(servers: Access, node: str, port: int) -> Level | None:
    """Returns the level of the strongest read concern that a secondary does not reject as unsupported."""
    for level in _READ_CONCERNS:
        line = connection(servers, node, port)
        try:
            await asyncio.wait_for(line.call(_query(level, ()), DATABASE), TRY_S_MAX)
        except (Unanswered, TimeoutError) as problem:  # a new member may not have a snapshot yet
            if isinstance(problem, Refusal) and problem.code in UNSUPPORTED:
                continue
        finally:
            line.drop()
        return level
    return None


class MemberReader:
    """Reads all lists with one query, because only the primary runs transactions."""

    def __init__(self, servers: Access, level: Level, node: str, port: int) -> None:
        self._line = connection(servers, node, port)
        self._level = level

    async def read(self, keys: Sequence[int]) -> Seen:
        try:
            status = await self._line.call({"isMaster": 1})
            reply = await self._line.call(_query(self._level, keys), DATABASE)
            with reading(reply):
                stored = {document.get("_id"): stored_list(document.get("value")) for document in found(reply)}
        except Unanswered as problem:
            raise failure(problem, harmless=True) from problem
        return Seen({key: stored.get(key, []) for key in keys}, not status.get("ismaster"), self._line.openings)

    def close(self) -> None:
        self._line.drop()


def _query(level: Level, keys: Sequence[int]) -> dict[str, Any]:
    return {
        **finding(WRITES_LIKE, {"_id": {"$in": list(keys)}}),
        "readConcern": {"level": _READ_CONCERNS[level]},
        "$readPreference": {"mode": "nearest"},
    }
