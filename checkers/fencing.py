"""Fencing tokens: a lock issues increasing tokens, and the protected resource rejects writes with an outdated token.

The key identifies a lock and its resource. `acquire` returns an integer token, and `write` takes `[token, value]`.
`read` returns the last pair written, or null. `release` is ignored.

    {process 0, ok, acquire, 33}
    {process 1, ok, acquire, 34}                the first lock has expired
    {process 1, ok, write, [34, "b"]}
    {process 0, ok, write, [33, "a"]}           old-token: the resource had accepted 34

Concurrent operations may take effect in either order.
"""

import json
from collections import defaultdict
from collections.abc import Iterator
from math import inf
from typing import TYPE_CHECKING, ClassVar, NamedTuple

from splitbrain.checkers.common.collection import count
from splitbrain.checkers.common.findings import Findings, at
from splitbrain.checkers.common.requests import Request, requests
from splitbrain.checkers.refusals import of_fenced_lock, with_refusals
from splitbrain.harness.contracts.checker import Budget, Checker, Result

if TYPE_CHECKING:
    from collections.abc import Mapping

    from splitbrain.harness.history.history import History


class Shown(NamedTuple):
    """A fencing token, and the operation that returned or wrote the token."""

    token: int
    request: Request


class Fencing(Checker):
    """Fencing tokens: a lock's tokens strictly increase, and its resource rejects writes with an outdated token.

    A token `went-back` or was `repeated`, or the resource accepted an `old-token` or has a `lost-write`.
    """

    figures: ClassVar[Mapping[str, str]] = {"writes accepted with an old token": "old_token"}
    totals: ClassVar[Mapping[str, str]] = {"writes accepted with an old token": "writes"}

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks the tokens. `stats` has `acquired`, `writes`, `refused` and a count per anomaly kind.

        The result is inconclusive if no write was accepted. Raises `HistoryError`.
        """
        acquired: dict[str | None, list[Shown]] = defaultdict(list)
        resource: dict[str | None, list[Shown]] = defaultdict(list)
        empty_reads: dict[str | None, list[Request]] = defaultdict(list)
        possible_writes: dict[str | None, list[Request]] = defaultdict(list)
        writes = refused = 0
        for request in requests(history, "acquire", "write", "read", "release"):
            refused += request.f == "write" and request.refused
            if request.f == "write" and not request.failed:
                possible_writes[request.key].append(request)
            if not request.ok or request.f == "release":
                continue
            if request.f == "read" and request.got is None:
                empty_reads[request.key].append(request)
                continue
            writes += request.f == "write"
            (acquired if request.f == "acquire" else resource)[request.key].append(_shown(request))
        findings = Findings("went-back", "repeated", "old-token", "lost-write")
        for key, given in acquired.items():
            _judge_tokens(key, given, findings)
        for key, accepted in resource.items():
            _judge_resource(key, accepted, findings)
            _judge_empty_reads(key, empty_reads[key], accepted, findings)
            _judge_final_reads(key, possible_writes[key], accepted, findings)
        stats = {"acquired": sum(map(len, acquired.values())), "writes": writes, "refused": refused}
        passed = (
            f"{count(stats['acquired'], 'token')} in increasing order; {count(writes, 'write')} accepted, none with an "
            f"older token than before, and {refused:,} refused"
        )
        result = findings.result("fencing", stats, passed=passed, unproven="" if writes else "no write was accepted")
        return with_refusals(result, history, of_fenced_lock)


def _shown(request: Request) -> Shown:
    match request.got:
        case int(token) if request.f == "acquire" and not isinstance(token, bool):
            return Shown(token, request)
        case [int(token), _] if request.f != "acquire" and not isinstance(token, bool):
            return Shown(token, request)
    raise request.malformed("expected an integer token for an acquire, and [token, value] for a read or write")


def _judge_tokens(key: str | None, given: list[Shown], findings: Findings) -> None:
    first: dict[int, Request] = {}
    for highest, later in _after_the_highest(given):
        same = first.setdefault(later.token, later.request)
        if highest and later.token <= highest.token:
            message = (
                f"lock {key} was acquired with token {later.token} on {later.request.node}, after {highest.token} had "
                f"been issued at {at(highest.request.end_ns)}"
            )
            findings.add("went-back", message, [highest.request, later.request], key)
        elif same is not later.request:
            findings.add(
                "repeated", f"lock {key} was acquired twice with token {later.token}", [same, later.request], key
            )


def _judge_resource(key: str | None, accepted: list[Shown], findings: Findings) -> None:
    for highest, later in _after_the_highest(accepted):
        if highest and later.token < highest.token:
            how = "accepted a write with" if later.request.f == "write" else "was last written with"
            message = (
                f"the resource of lock {key} {how} token {later.token} by {at(later.request.end_ns)}, after it had "
                f"accepted {highest.token} at {at(highest.request.end_ns)}"
            )
            findings.add("old-token", message, [highest.request, later.request], key)


def _judge_empty_reads(key: str | None, reads: list[Request], accepted: list[Shown], findings: Findings) -> None:
    """A resource that has forgotten its token would accept any other."""
    first = min(accepted, key=lambda shown: shown.request.end)
    for read in reads:
        if first.request.end < read.start:
            message = (
                f"the resource of lock {key} was empty at {at(read.end_ns)}, after it had accepted token {first.token} "
                f"at {at(first.request.end_ns)}"
            )
            findings.add("lost-write", message, [first.request, read], key)


def _judge_final_reads(key: str | None, writes: list[Request], accepted: list[Shown], findings: Findings) -> None:
    """Finds the lost writes that have the token of the write before them, so that `old-token` misses them."""
    acknowledged = [shown for shown in accepted if shown.request.f == "write"]
    for token, read in (shown for shown in accepted if shown.request.f == "read" and shown.request.final):
        sources = [write for write in writes if write.asked == read.got]
        stored_by = max((write.end if write.ok else inf for write in sources), default=inf)
        of_holder = (shown.request for shown in acknowledged if shown.token == token)
        if lost := next((write for write in of_holder if stored_by < write.start and write.end < read.start), None):
            message = (
                f"the resource of lock {key} accepted {json.dumps(lost.got)} at {at(lost.end_ns)}, but the final read "
                f"on {read.node} returned the older {json.dumps(read.got)}"
            )
            findings.add("lost-write", message, [*sources, lost, read], key)


def _after_the_highest(shown: list[Shown]) -> Iterator[tuple[Shown | None, Shown]]:
    """Yields a pair (highest, observed) for each observed fencing token. `highest` is the highest earlier token.

    A token is earlier if its operation completed before the operation of `observed` was invoked. `highest` is None if
    there is no earlier token.
    """
    ended = sorted(shown, key=lambda one: one.request.end)
    highest: Shown | None = None
    place = 0
    for later in sorted(shown, key=lambda one: one.request.start):
        while ended[place].request.end < later.request.start:
            highest = max(highest or ended[place], ended[place], key=lambda one: one.token)
            place += 1
        yield highest, later
