"""Maelstrom's services: three key-value stores with different consistency models, and a timestamp oracle.

Each service behaves as weakly as its consistency model allows. This exposes nodes that rely on stronger guarantees.
"""

from __future__ import annotations

import json
from collections import deque
from collections.abc import Mapping
from random import Random
from typing import Any, Protocol

from splitbrain.harness.node.errors import (
    KEY_DOES_NOT_EXIST,
    MALFORMED_REQUEST,
    NOT_SUPPORTED,
    PRECONDITION_FAILED,
    RpcError,
)

PAST_STATES = 32
"""How stale a read of the sequential store may be. A read sees one of the last `PAST_STATES` states."""

REPLICAS = 2

SERVICES = ("lin-kv", "seq-kv", "lww-kv", "lin-tso")

Body = Mapping[str, Any]

MISSING: Any = object()
"""The placeholder for an absent value."""


class Service(Protocol):
    """A service that handles requests one at a time."""

    def answer(self, client: str, body: Body) -> dict[str, Any]:
        """Handles a request and returns the body of the reply. The reply may have the type `error`."""
        ...


def all_services(random: Random) -> dict[str, Service]:
    """Returns a new instance of every service, by name."""
    made = (Linearizable(), Sequential(random), LastWriteWins(random), Clock())
    return dict(zip(SERVICES, made, strict=True))


class Linearizable:
    """A linearizable key-value store."""

    def __init__(self) -> None:
        self._values: dict[str, Any] = {}

    def answer(self, client: str, body: Body) -> dict[str, Any]:
        """Handles `read`, `write` and `cas`."""
        key = _key(body)
        value, answer = _decide(self._values.get(key, MISSING), body)
        if value is not MISSING:
            self._values[key] = value
        return answer


class Sequential:
    """A sequentially consistent key-value store. A client may read stale states, but never goes back to an earlier
    state.

    Each operation is first tried on a past state. An operation that would change that state is applied to the latest
    state instead. Half of the time, the past state is the oldest that the client may see. A uniform choice would often
    miss programs that wrongly assume fresh reads.
    """

    def __init__(self, random: Random) -> None:
        self._random = random
        self._versions: dict[str, deque[tuple[int, Any]]] = {}
        self._newest = 0
        self._seen: dict[str, int] = {}

    def answer(self, client: str, body: Body) -> dict[str, Any]:
        """Handles `read`, `write` and `cas`."""
        key = _key(body)
        oldest = max(self._newest - PAST_STATES + 1, self._seen.get(client, 0))
        place = oldest if self._random.random() < 0.5 else self._random.randint(oldest, self._newest)
        before = self._at(key, place)
        value, answer = _decide(before, body)
        if _differs(value, before):
            newest = self._at(key, self._newest)
            value, answer = _decide(newest, body)
            if _differs(value, newest):
                self._newest += 1
                self._put(key, value)
            place = self._newest
        self._seen[client] = place
        return answer

    def _at(self, key: str, place: int) -> Any:
        versions = self._versions.get(key, ())
        return next((value for since, value in reversed(versions) if since <= place), MISSING)

    def _put(self, key: str, value: Any) -> None:
        versions = self._versions.setdefault(key, deque([(0, MISSING)]))
        versions.append((self._newest, value))
        while versions[1][0] <= self._newest - PAST_STATES:
            versions.popleft()


class LastWriteWins:
    """A key-value store whose replicas respond independently and merge occasionally. The write with the highest logical
    timestamp wins."""

    def __init__(self, random: Random) -> None:
        self._random = random
        self._replicas: list[dict[str, tuple[int, Any]]] = [{} for _ in range(REPLICAS)]
        self._clocks = [0] * REPLICAS

    def answer(self, client: str, body: Body) -> dict[str, Any]:
        """Handles `read`, `write` and `cas` on a random replica."""
        self._merge(self._random.randrange(REPLICAS), self._random.randrange(REPLICAS))
        place, key = self._random.randrange(REPLICAS), _key(body)
        _, before = self._replicas[place].get(key, (0, MISSING))
        value, answer = _decide(before, {**body, "create_if_not_exists": False})
        if answer["type"] in ("write_ok", "cas_ok"):
            self._replicas[place][key] = (self._clocks[place], value)
            self._clocks[place] += 1
        return answer

    def _merge(self, source: int, dest: int) -> None:
        if source == dest:
            return
        self._clocks[dest] = max(self._clocks)
        for key, (time, value) in self._replicas[source].items():
            if key not in self._replicas[dest] or self._replicas[dest][key][0] < time:
                self._replicas[dest][key] = (time, value)


class Clock:
    """A timestamp oracle that returns consecutive integers from 0."""

    def __init__(self) -> None:
        self._next = 0

    def answer(self, client: str, body: Body) -> dict[str, Any]:
        """Handles `ts`."""
        if body["type"] != "ts":
            return _unknown(body, "ts")
        self._next += 1
        return {"type": "ts_ok", "ts": self._next - 1}


_FIELDS = {"read": ("key",), "write": ("key", "value"), "cas": ("key", "from", "to")}


def _decide(found: Any, body: Body) -> tuple[Any, dict[str, Any]]:
    """Applies a request to the current value of its key, and returns the new value and the reply."""
    kind = body["type"]
    if kind not in _FIELDS:
        return found, _unknown(body, "read, write and cas")
    if missing := [name for name in _FIELDS[kind] if name not in body]:
        return found, RpcError(MALFORMED_REQUEST, f"{kind} needs the field {missing[0]!r}").to_body()
    if kind == "write":
        return body["value"], {"type": "write_ok"}
    if found is MISSING and not (kind == "cas" and body.get("create_if_not_exists")):
        return found, RpcError(KEY_DOES_NOT_EXIST, "key does not exist").to_body()
    if kind == "read":
        return found, {"type": "read_ok", "value": found}
    if found is not MISSING and _differs(found, body["from"]):
        text = f"current value {json.dumps(found)} is not {json.dumps(body['from'])}"
        return found, RpcError(PRECONDITION_FAILED, text).to_body()
    return body["to"], {"type": "cas_ok"}


def _differs(one: Any, other: Any) -> bool:
    """Returns whether two JSON values differ. Unlike in Python, true is not equal to 1."""
    return one is not other and (type(one) is bool or type(other) is bool or one != other)


def _key(body: Body) -> str:
    """Returns the request's key as JSON text. Any JSON value can thus be a key, and the number `1` differs from the
    string `"1"`."""
    return json.dumps(body.get("key"), sort_keys=True)


def _unknown(body: Body, known: str) -> dict[str, Any]:
    return RpcError(NOT_SUPPORTED, f"this service answers {known}, not {body['type']}").to_body()
