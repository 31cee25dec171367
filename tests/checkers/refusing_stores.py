"""Histories of registers and locks that sometimes refuse wrongly, and a judge that tries every order."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cache
from random import Random
from typing import Any, NamedTuple, Protocol

from tests.checkers.registers import Op

MISMATCH = {"code": 22}
OUTAGE = {"code": 11}


class Store(Protocol):
    model: str
    initial: Any

    def request(self, random: Random, states: Sequence[Any], fresh: int) -> tuple[str, Any]:
        """Draws a function and its argument. `states` are those of the store so far."""

    def serve(self, state: Any, f: str, asked: Any, fresh: int) -> tuple[Any, Any] | None:
        """Returns the next state and the result, or None if the store refuses the request."""

    def current(self, state: Any, f: str) -> Any:
        """Returns what a refusal of `f` reports."""

    def steps(self, state: Any, op: Op) -> list[Any]:
        """Returns the states that `op` may lead to, given its outcome."""


class Simple:
    """A store whose answers follow from its state."""

    def serve(self, state: Any, f: str, asked: Any, fresh: int) -> tuple[Any, Any] | None:
        raise NotImplementedError

    def current(self, state: Any, f: str) -> Any:
        return state

    def steps(self, state: Any, op: Op) -> list[Any]:
        served = self.serve(state, op.f, op.asked, 0)
        if op.kind == "fail":
            return [state] if served is None and op.error.get("current", state) == state else []
        return [served[0]] if served and (op.kind == "info" or served[1] == op.value) else []


class Register(Simple):
    model = "cas-register"
    initial = None

    def __init__(self, values: int | None) -> None:
        """`values` is the number of distinct values, or None if each is written once."""
        self.values = values

    def request(self, random: Random, states: Sequence[Any], fresh: int) -> tuple[str, Any]:
        new = random.randint(1, self.values) if self.values else fresh
        expected = random.choice([states[-1], random.choice(states[-3:]), fresh + random.choice([-2, -1, 1])])
        return random.choice([("read", None), ("write", new), ("cas", [expected, new]), ("cas", [expected, new])])

    def serve(self, state: Any, f: str, asked: Any, fresh: int) -> tuple[Any, Any] | None:
        if f == "cas":
            return (asked[1], asked) if asked[0] == state else None
        return (state, state) if f == "read" else (asked, asked)


class Mutex(Simple):
    model = "mutex"
    initial = None

    def __init__(self, owners: int | None) -> None:
        """`owners` is the number of distinct tokens, or None if each acquire has its own."""
        self.owners = owners

    def request(self, random: Random, states: Sequence[Any], fresh: int) -> tuple[str, Any]:
        token = random.randint(1, self.owners) if self.owners else fresh
        others = [("release", states[-1] or token), ("release", random.choice(states) or token - 1)]
        return random.choice([("acquire", token), random.choice(others)])

    def serve(self, state: Any, f: str, asked: Any, fresh: int) -> tuple[Any, Any] | None:
        expected, after = (None, asked) if f == "acquire" else (asked, None)
        return (after, asked) if state == expected else None


class Semaphore(Simple):
    model = "semaphore"
    initial = 3

    def __init__(self, most: int) -> None:
        self.most = most

    def request(self, random: Random, states: Sequence[Any], fresh: int) -> tuple[str, Any]:
        count = random.randint(1, self.most)
        may_release = states[-1] + count <= self.initial
        return "release" if may_release and random.random() < 0.4 else "acquire", count

    def serve(self, state: Any, f: str, asked: Any, fresh: int) -> tuple[Any, Any] | None:
        free = state - asked if f == "acquire" else state + asked
        return (free, asked) if 0 <= free <= self.initial else None

    def steps(self, state: Any, op: Op) -> list[Any]:
        """Ignores the reported value, and the refusal of a release."""
        if op.kind == "fail":
            return [state] if op.f == "release" or state < op.asked else []
        return super().steps(state, op)


class Resource(Simple):
    """The resource behind a fenced lock."""

    model = "fencing"
    initial = None

    def request(self, random: Random, states: Sequence[Any], fresh: int) -> tuple[str, Any]:
        return "write", (random.randint(1, 2) + fresh // 4, fresh)

    def serve(self, state: Any, f: str, asked: Any, fresh: int) -> tuple[Any, Any] | None:
        return None if state and state[0] > asked[0] else (asked, asked)

    def steps(self, state: Any, op: Op) -> list[Any]:
        """Examines only the refusals that report a pair."""
        return [state] if op.kind == "fail" and not op.error.get("current") else super().steps(state, op)


class Lease(NamedTuple):
    holder: int | None
    last_token: int


class FencedLock:
    """A lock that may expire at any moment, and whose tokens increase."""

    model = "fencing"
    initial = Lease(None, 0)

    def request(self, random: Random, states: Sequence[Lease], fresh: int) -> tuple[str, Any]:
        return random.choice([("acquire", fresh), ("release", random.choice(states[-3:]).last_token)])

    def serve(self, state: Lease, f: str, asked: Any, fresh: int) -> tuple[Any, Any] | None:
        if f == "release":
            return (state._replace(holder=None), asked) if state.holder == asked else None
        has_expired = fresh % 5 == 0
        return (Lease(fresh, fresh), fresh) if state.holder is None or has_expired else None

    def current(self, state: Lease, f: str) -> Any:
        return state.holder

    def steps(self, state: Lease, op: Op) -> list[Any]:
        if op.f == "release":
            return [state._replace(holder=None) if state.holder == op.asked else state]
        if op.kind == "fail":
            return [state] if state.holder is not None and op.error.get("current", True) is not None else []
        if op.kind == "info":
            return [state._replace(holder=-1)]
        return [Lease(op.value, op.value)] if op.value > state.last_token else []


STORES: dict[str, Store] = {
    "unique values": Register(None),
    "repeated values": Register(3),
    "unique tokens": Mutex(None),
    "repeated tokens": Mutex(2),
    "single permits": Semaphore(1),
    "several permits": Semaphore(3),
    "fenced resource": Resource(),
    "fenced lock": FencedLock(),
}


def draw_history(store: Store, random: Random, length: int, *, lies: float) -> list[Op]:
    """Generates a history in which the share `lies` of the requests is refused, whatever the state."""
    reach, crashes, reports = random.choice([1, 12, 30]), random.choice([0, 0.15, 0.4]), random.choice([0, 0.3, 1])
    states, ops = [store.initial], list[Op]()
    for fresh in range(1, length + 1):
        f, asked = store.request(random, states, fresh)
        served, reported = store.serve(states[-1], f, asked, fresh), states[-1]
        if random.random() < lies and f != "read" and (f, store.model) != ("write", "cas-register"):
            served, reported = None, random.choice(states[-4:])
        (after, got), kind, error = served or (states[-1], asked), "ok", None
        if random.random() < crashes:
            kind, got, after = "info", asked, random.choice([states[-1], after])
        elif random.random() < 0.05:
            kind, got, after, error = "fail", asked, states[-1], OUTAGE
        elif served is None:
            kind, error = "fail", {"current": store.current(reported, f)} if random.random() < reports else MISMATCH
        call, ret = 20 * fresh + 70 - 2 * random.randint(1, reach), 20 * fresh + 69 + 2 * random.randint(1, reach)
        if isinstance(store, FencedLock) and f == "release" and not _is_granted(ops, asked, before=call):
            continue  # A client cannot release a token that it has not received.
        ops.append(Op(f, got, call, ret, kind, error=error, asked=asked))
        states.append(after)
    return ops


def _is_granted(ops: Sequence[Op], token: int, *, before: int) -> bool:
    return any((op.f, op.kind, op.value) == ("acquire", "ok", token) and op.ret < before for op in ops)


def has_valid_order(store: Store, ops: Sequence[Op]) -> bool:
    """Tries every order. An indeterminate operation may be left out, and an outage says nothing."""

    @cache
    def can_finish(state: Any, left: frozenset[int]) -> bool:
        first_return = min((ops[place].ret for place in left if ops[place].kind != "info"), default=None)
        return first_return is None or any(
            can_finish(after, left - {place})
            for place in left
            if ops[place].call < first_return
            for after in store.steps(state, ops[place])
        )

    return can_finish(store.initial, frozenset(place for place, op in enumerate(ops) if op.error != OUTAGE))
