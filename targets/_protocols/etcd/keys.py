"""Construction of etcd requests and parsing of etcd responses. Keys are text, and values are JSON.

The class `Keys` sends the requests. The parsing functions raise `WrongAnswer` for a stored value that no workload
could have written.
"""

from __future__ import annotations

import json
from base64 import b64decode, b64encode
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, TypeVar

from splitbrain.targets._protocols.answers import instead_of, reading
from splitbrain.targets._protocols.etcd.errors import failure
from splitbrain.targets._protocols.etcd.gateway import Gateway
from splitbrain.targets.request_errors import Malformed, Unanswered, plain

Request = Mapping[str, Any]
T = TypeVar("T")

INTEGER_MAX = (1 << 63) - 1


@dataclass(frozen=True, slots=True)
class Entry:
    """A key and its value. `revision` is the revision of the key's last change, or 0 if the key does not exist."""

    key: str
    value: bytes
    revision: int


def encoded(text: str) -> str:
    return b64encode(text.encode()).decode()


def get(key: str, *, serializable: bool = False) -> Request:
    return {"key": encoded(key), "serializable": True} if serializable else {"key": encoded(key)}


def everything() -> Request:
    """Returns a range request for all keys, served from the node's local state."""
    return {**get("\0", serializable=True), "range_end": encoded("\0")}


def whole(prefix: str) -> Request:
    """Returns a range request for all keys that start with `prefix`, which must end in a slash."""
    return {**get(prefix), "range_end": encoded(prefix[:-1] + "0")}  # the character after the slash


def under(prefix: str, *, serializable: bool = False) -> Request:
    """Returns a range request for the keys under `prefix`, without their values."""
    return {**whole(prefix), **get(prefix, serializable=serializable), "keys_only": True}


def put(key: str, value: Any, *, lease: str | None = None) -> Request:
    """Returns a request that puts a JSON value, attached to a lease if one is given."""
    request = {"key": encoded(key), "value": encoded(json.dumps(value, separators=(",", ":")))}
    return request if lease is None else {**request, "lease": lease}


def has_value(key: str, value: Any) -> Request:
    return {"target": "VALUE", "result": "EQUAL", **put(key, value)}


def is_at(key: str, revision: int) -> Request:
    """Returns a comparison that holds if the key was last changed at `revision`.

    If `revision` is 0, the comparison holds if the key does not exist.
    """
    return {"key": encoded(key), "target": "MOD", "result": "EQUAL", "mod_revision": str(revision)}


class Keys:
    """A client that sends key-value requests to one node. Its methods raise `Failed` or `Indeterminate`."""

    def __init__(self, gateway: Gateway) -> None:
        self._gateway = gateway

    async def range(self, request: Request) -> list[Entry]:
        return await self._send("/v3/kv/range", request, harmless=True, read=entries)

    async def put(self, request: Request) -> int:
        """Writes one key. Returns the revision of the change."""
        return await self._send("/v3/kv/put", request, harmless=False, read=revision)

    async def delete(self, request: Request) -> int:
        """Deletes the keys in a range, and returns the store's revision after the deletion."""
        return await self._send("/v3/kv/deleterange", request, harmless=False, read=revision)

    async def snapshot(self, ranges: Sequence[Request]) -> list[list[Entry]]:
        """Reads several ranges atomically, and returns the entries of each."""
        request = {"success": [{"request_range": one} for one in ranges]}
        _, found = await self._send("/v3/kv/txn", request, harmless=True, read=outcome)
        if len(found) != len(ranges):
            raise instead_of("one result for each range", found)
        return found

    async def txn(
        self, compare: Sequence[Request], success: Sequence[Request], failing: Sequence[Request]
    ) -> tuple[bool, list[list[Entry]]]:
        """Runs a transaction, which executes `success` if all comparisons hold and `failing` otherwise.

        Returns whether the comparisons held, and the entries that each executed range request read.
        """
        request = {"compare": compare, "success": success, "failure": failing}
        return await self._send("/v3/kv/txn", request, harmless=False, read=outcome)

    async def grant(self, seconds: int) -> str:
        """Requests a lease of `seconds` seconds, and returns the lease ID.

        Errors are classified as for a read-only request, because no workload can observe an unused lease.
        """
        return await self._send("/v3/lease/grant", {"TTL": str(seconds)}, harmless=True, read=_lease)

    async def _send(self, path: str, request: Request, *, harmless: bool, read: Callable[[Mapping[str, Any]], T]) -> T:
        try:
            answer = await self._gateway.call(path, request)
        except Unanswered as problem:
            raise failure(problem, harmless=harmless) from problem
        with reading(answer):
            return read(answer)


def entries(answer: Mapping[str, Any]) -> list[Entry]:
    """Parses the entries of a range response. Raises `Malformed`."""
    try:
        return [
            Entry(
                b64decode(one["key"], validate=True).decode(errors="replace"),
                b64decode(one.get("value", ""), validate=True),
                int(one["mod_revision"]),
            )
            for one in answer.get("kvs", ())
        ]
    except (LookupError, TypeError, ValueError, AttributeError) as problem:
        raise Malformed(plain(f"the range response is invalid: {type(problem).__name__}: {problem}")) from problem


def copy(answer: Mapping[str, Any]) -> dict[str, str]:
    """Converts a response that lists all keys into a map of strings, which is used to compare replicas.

    The result maps each key to its value and revision, and has one more entry for the revision of the whole store.
    Raises `Malformed`.
    """
    held = {one.key: f"{one.value.decode(errors='replace')} (revision {one.revision})" for one in entries(answer)}
    return {"revision of the store": str(revision(answer)), **held}


def revision(answer: Mapping[str, Any]) -> int:
    """Returns the store's revision from a response header. Raises `Malformed`."""
    try:
        return int(answer["header"]["revision"])
    except (LookupError, TypeError, ValueError) as problem:
        raise Malformed("etcd sent a response without a revision") from problem


def outcome(answer: Mapping[str, Any]) -> tuple[bool, list[list[Entry]]]:
    """Parses a transaction response into its success flag and the entries that were read. Raises `Malformed`."""
    held, responses = answer.get("succeeded", False), answer.get("responses", [])
    if not isinstance(held, bool) or not isinstance(responses, list):
        raise Malformed("the response to a transaction is invalid")
    parts = [one.get("response_range") if isinstance(one, dict) else None for one in responses]
    return held, [entries(part) for part in parts if isinstance(part, dict)]


def integer(entry: Entry) -> int:
    """Returns the entry's value as an integer. Raises `WrongAnswer`."""
    value = _json(entry)
    if not _is_integer(value):
        raise instead_of(f"an integer in {entry.key!r:.80}", entry.value)
    return int(value)


def integers(entry: Entry) -> list[int]:
    """Returns the entry's value as a list of integers. Raises `WrongAnswer`."""
    value = _json(entry)
    if not isinstance(value, list) or not all(map(_is_integer, value)):
        raise instead_of(f"a list of integers in {entry.key!r:.80}", entry.value)
    return value


def _json(entry: Entry) -> Any:
    try:
        return json.loads(entry.value)
    except (ValueError, RecursionError) as problem:
        raise instead_of(f"JSON in {entry.key!r:.80}", entry.value) from problem


def _is_integer(value: Any) -> bool:
    return type(value) is int and abs(value) <= INTEGER_MAX


def _lease(answer: Mapping[str, Any]) -> str:
    lease = answer.get("ID")
    if not isinstance(lease, str) or not lease.isdigit():
        raise Malformed("the granted lease has no ID")
    return lease
