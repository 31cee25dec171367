# mypy: disallow-any-explicit
"""Finds the times in which one group of keys, such as a shard, kept no write while others were served.

A history does not list the shards. They follow from the servers that answered if the clients choose a server by the
key, from the keys that failed until a takeover, and in any system from the keys that failed together.
"""

from bisect import bisect_left, bisect_right
from collections import Counter, defaultdict
from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache, partial
from heapq import merge
from itertools import pairwise
from math import lgamma, log, log1p
from operator import attrgetter
from statistics import median
from typing import TYPE_CHECKING, NamedTuple

from splitbrain.harness.history.answers import client_answers
from splitbrain.harness.history.events import markers
from splitbrain.harness.history.faults import fault_spans
from splitbrain.harness.history.operation import Type
from splitbrain.harness.impact.writes import Write, rejected_writes
from splitbrain.harness.verdicts import attempts
from splitbrain.harness.verdicts.failovers import PRIMARY, failovers

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History


# The writes of a load that can show whether their keys were available.
#
# A write is *answered* if it was kept, or was refused because of its key's state. Either shows that its shard works.

_STALLED = 10
"""A write that takes this many times the median latency was held up. An ordinary tail of latencies is shorter."""

_ended_ns = attrgetter("ended_ns")


class Request(NamedTuple):
    """A write that a client of `node` sent to `server`. It `is_served` if it was answered without being held up."""

    write: Write
    keys: tuple[str, ...]
    node: str | None
    server: str | None
    ended_ns: int
    is_answered: bool
    is_served: bool


class Demand:
    """The `requests` of a load in the order of their invocations. A *place* is an index into that list."""

    def __init__(self, requests: Sequence[Request], end_ns: int) -> None:
        self.requests = requests
        self.end_ns = end_ns
        self.unserved = [place for place, request in enumerate(requests) if not request.is_served]
        self._invoked_ns = [request.write.invoked_ns for request in requests]
        self._unserved: dict[str, list[int]] = defaultdict(list)
        self._answered: dict[str, list[Request]] = defaultdict(list)
        for place in self.unserved:
            for key in requests[place].keys:
                self._unserved[key].append(place)
        for request in sorted((request for request in requests if request.is_answered), key=_ended_ns):
            for key in request.keys:
                self._answered[key].append(request)

    def place_at(self, time_ns: int) -> int:
        """Returns the place of the first request that was invoked at that time or later."""
        return bisect_left(self._invoked_ns, time_ns)

    def has_answer(self, key: str, since_ns: int, until_ns: int) -> bool:
        answered = self._answered[key]
        following = bisect_right(answered, since_ns, key=_ended_ns)
        return following < len(answered) and answered[following].ended_ns <= until_ns

    def answered_around(self, keys: Iterable[str], time_ns: int) -> tuple[Request | None, Request | None]:
        """Returns the last answered write to any of the keys up to that time, and the first one after it."""
        earlier, later = [], []
        for key in keys:
            answered = self._answered[key]
            split = bisect_right(answered, time_ns, key=_ended_ns)
            earlier += answered[max(split - 1, 0) : split]
            later += answered[split : split + 1]
        return max(earlier, key=_ended_ns, default=None), min(later, key=_ended_ns, default=None)

    def unserved_between(self, keys: Iterable[str], before: Request | None, after: Request | None) -> list[int]:
        """Returns the places of the unserved writes to the keys that were invoked between two answered ones."""
        first = self.place_at(before.ended_ns) if before else 0
        stop = self.place_at(after.ended_ns) if after else len(self.requests)
        places: set[int] = set()
        for key in keys:
            own = self._unserved[key]
            places.update(own[bisect_left(own, first) : bisect_left(own, stop)])
        return sorted(places)


def demands_of(history: History, writes: Sequence[Write], kept: Collection[int], end_ns: int) -> Iterator[Demand]:
    """Yields the demand for the keys that were written, and that for the keys that were needed, if they differ.

    A shard that is down also fails the transactions that only read it, but one that is read-only does not. `kept` holds
    the indices of the invocations of the kept writes. Nothing is yielded if no group can stand out.
    """
    latencies_ns = {write.event: _end_ns(write, end_ns) - write.invoked_ns for write in writes if write.event in kept}
    stalled_ns = _STALLED * median(latencies_ns.values()) if latencies_ns else 0
    if not kept or (len(kept) == len(writes) and max(latencies_ns.values()) <= stalled_ns):
        return
    rejected = [write for write in rejected_writes(history) if _end_ns(write, end_ns) < end_ns]
    answered = {*kept, *(write.event for write in rejected)}
    codes, names = history.core.codes("node")
    nodes, node_of_row = [*names, None], memoryview(codes)  # the last entry is for -1 (no node)
    refusals, requests = Refusals(history), []
    for write in (write for write in merge(writes, rejected) if write.keys):
        is_answered = write.event in answered or refusals.is_about_key(write)
        if is_answered is not None:
            ended_ns, completion = _end_ns(write, end_ns), history.completion(write.row)
            node, server = nodes[node_of_row[write.row]], nodes[node_of_row[completion or write.row]]
            is_served = is_answered and latencies_ns.get(write.event, 0) <= stalled_ns
            requests.append(Request(write, write.keys, node, server, ended_ns, is_answered, is_served))
    yield Demand(requests, end_ns)
    if any(len(write.needed_keys) > len(write.keys) for write in writes):
        yield Demand([request._replace(keys=request.write.needed_keys) for request in requests], end_ns)


def _end_ns(write: Write, end_ns: int) -> int:
    return end_ns if write.completed_ns is None else min(write.completed_ns, end_ns)


# The stretches of a load in which a given group of keys was asked for writes, and kept none.
#
# Distances are counted in writes, not in seconds, because a load slows down while its clients wait.

_ABANDONED = 7
"""A group is no longer written after a pause that chance produces in one of e**7, about a thousand, stretches."""

_ORDINARY = 10
"""A pause of more than this many times the median lies between two stretches, and says nothing about the load."""

_NEARBY = 16
"""A short stretch has too few writes to show which nodes serve, so this many on either side count too."""


@dataclass(frozen=True, slots=True)
class Stretch:
    """Unserved writes to `keys`, at `places`. `before` and `after` are the group's answered writes next to them.

    A stretch ends with its last failure, because the wait for the group's next write describes only the load. It
    `is_open` if the load ended before that write was overdue.
    """

    keys: frozenset[str]
    places: list[int]
    before: Request | None
    after: Request | None
    end_ns: int
    is_open: bool

    @property
    def span(self) -> range:
        return range(self.places[0], self.places[-1] + 1)

    def explains(self, other: Stretch) -> bool:
        """Returns whether another stretch is the same outage, seen through fewer of its keys."""
        shared = len(set(self.places).intersection(other.places))
        return self.keys >= other.keys and 2 * shared > len(other.places)


def stretches(demand: Demand, keys: frozenset[str], time_ns: int, share: float | None = None) -> Iterator[Stretch]:
    """Yields the stretches between the group's two answered writes around `time_ns`.

    `share` is the group's share of all writes, if it is known.
    """
    before, after = demand.answered_around(keys, time_ns)
    places = demand.unserved_between(keys, before, after)
    if len(places) < 2:
        return
    longest_pause = 1 + (_ABANDONED + log(len(places))) / -log1p(-(share or _share_of(places)))
    limit_ns = after.ended_ns if after else demand.end_ns
    limit = demand.place_at(after.write.invoked_ns) if after else len(demand.requests)
    breaks = [cut for cut in range(1, len(places)) if places[cut] - places[cut - 1] > longest_pause]
    for first, stop in pairwise([0, *breaks, len(places)]):
        run = _without_doubtful_ends(demand, places[first:stop])
        if len(run) < 2:
            continue
        is_asked_on = stop == len(places) and limit - places[-1] <= longest_pause
        end_ns = min(max(demand.requests[place].ended_ns for place in run), limit_ns)
        is_open = after is None and (is_asked_on or end_ns == limit_ns)
        yield Stretch(keys, run, before, after if is_asked_on else None, end_ns, is_open)


def _without_doubtful_ends(demand: Demand, places: list[int]) -> list[int]:
    """A node that served nothing, such as a standby, fails a write also before and after the group's outage."""
    nearby = demand.requests[max(places[0] - _NEARBY, 0) : places[-1] + _NEARBY]
    serving = {request.node for request in nearby if request.is_served}
    certain = [position for position, place in enumerate(places) if demand.requests[place].node in serving]
    return places[certain[0] : certain[-1] + 1] if certain else []


def _share_of(places: list[int]) -> float:
    """Estimates a group's share of the writes from below, so that few writes allow for a longer pause."""
    pauses = [later - earlier for earlier, later in pairwise(places)]
    limit = _ORDINARY * median(pauses)
    ordinary = [pause for pause in pauses if pause <= limit]
    return len(ordinary) / (sum(ordinary) + max(ordinary))


# Reads the shards from the servers that answered, if the clients choose a server by the key.
#
# The healthy part of a run shows these shards, so two failures suffice where an inference would need a dozen.

_PAIRS_MIN = 20
"""Fewer pairs of writes to one key may meet the same server by chance."""

_STEADIER = 4
"""A key changes its server with each failover, but at least this many times less often than successive writes do."""


def stretches_of_shards(demand: Demand) -> Iterator[Stretch]:
    """Yields the stretches of each shard. A shard has the keys that the same server acknowledged first."""
    acknowledged = [request for request in demand.requests if request.write.is_acknowledged]
    if not _is_routed_by_key(acknowledged):
        return
    home = _homes(acknowledged)
    for request in demand.requests:
        for key in request.keys:
            home.setdefault(key, request.server)
    shards: dict[str | None, set[str]] = defaultdict(set)
    for key, server in home.items():
        shards[server].add(key)
    writes = Counter(home[request.keys[0]] for request in demand.requests)
    keys_of = {server: frozenset(keys) for server, keys in shards.items()}
    examined_ns = dict.fromkeys(shards, -1)
    for request in map(demand.requests.__getitem__, demand.unserved):
        server, time_ns = home[request.keys[0]], request.write.invoked_ns
        if time_ns >= examined_ns[server]:
            _, after = demand.answered_around(keys_of[server], time_ns)
            examined_ns[server] = after.ended_ns if after else demand.end_ns
            share = writes[server] / (len(demand.requests) + 1)
            yield from stretches(demand, keys_of[server], time_ns, share)


def _homes(acknowledged: Sequence[Request]) -> dict[str, str | None]:
    """A server has taken over from another if it gets one of the keys that the other had before the server appeared.

    Its new keys then belong to the same shard, even those that it gets first.
    """
    first_of_server: dict[str | None, int] = {}
    first_of_key: dict[str, int] = {}
    predecessors: dict[str | None, str | None] = {}
    for place, request in enumerate(acknowledged):
        appeared = first_of_server.setdefault(request.server, place)
        for key in request.keys:
            if (first := first_of_key.setdefault(key, place)) < appeared:
                predecessors.setdefault(request.server, acknowledged[first].server)
    shard_of_server: dict[str | None, str | None] = {}
    for server in first_of_server:  # a predecessor has appeared earlier
        shard_of_server[server] = shard_of_server[predecessors[server]] if server in predecessors else server
    return {key: shard_of_server[acknowledged[first].server] for key, first in first_of_key.items()}


def _is_routed_by_key(acknowledged: Sequence[Request]) -> bool:
    """Returns whether the clients of different nodes meet one server for one key, and other servers for others."""
    latest: dict[str, Request] = {}
    moves = []
    for request in acknowledged:
        previous = latest.get(request.keys[0])
        if previous and previous.node != request.node:
            moves.append(previous.server != request.server)
        latest[request.keys[0]] = request
    if len(moves) < _PAIRS_MIN:
        return False
    changes = [earlier.server != later.server for earlier, later in pairwise(acknowledged)]
    return _STEADIER * (sum(moves) + 1) / len(moves) < sum(changes) / len(changes)


# Infers groups from the keys that failed together.
#
# Overlapping windows of every size pass over the unserved writes, which takes O(n log n). Where a window suggests a
# group, that group's own answered writes give the beginning and the end of the stretch.

_CONVINCING = 3
"""The evidence that a group needs, besides the logarithm of the number of failures, each of which may begin a stretch.
Random failures in 1,500 generated histories stayed below 2."""

_PROLONGING = 5
"""The evidence for the time that one account adds to another. Chance reaches it less than once in a hundred times."""

_WINDOW_MIN = 4
"""Fewer failures are never convincing."""

_SCALE = 4
"""Every stretch contains a window of at least a quarter of its length, so shorter windows add nothing to it."""


class _Finding(NamedTuple):
    stretch: Stretch
    evidence: float


def inferred_stretches(demand: Demand, known_ns: int) -> list[Stretch]:
    """Returns the stretches that chance does not explain. It may omit closed ones that are shorter than `known_ns`."""
    if len(demand.unserved) < _WINDOW_MIN:
        return []
    search = _Search(demand)
    for window in _windows(demand, known_ns):
        search.examine(window)
    for union in _unions(search.findings):
        search.examine(union)
    return _best_fitting(demand, search.findings)


class _Search:
    """Collects the convincing `findings`. Many windows lead to the same span, which is weighed only once."""

    def __init__(self, demand: Demand) -> None:
        self.findings: list[_Finding] = []
        self._demand = demand
        self._needed = _CONVINCING + log(len(demand.unserved))
        self._suspects = cache(partial(suspect_keys, demand))
        self._followed: set[range] = set()
        self._covering = [0] * len(demand.requests)  # for each place, the length of the longest finding around it

    def examine(self, window: range) -> None:
        """A window may lack some of the group's keys, or include others. The whole stretch shows them better."""
        if min(self._covering[window[0]], self._covering[window[-1]]) > _SCALE * len(window):
            return
        for rough in self._suggested(window):
            if rough.span not in self._followed:
                self._followed.add(rough.span)
                for stretch in self._suggested(rough.span):
                    self._weigh(stretch)

    def _suggested(self, span: range) -> list[Stretch]:
        group = self._suspects(span)
        if group.evidence < _CONVINCING:
            return []
        found = stretches(self._demand, group.keys, self._demand.requests[span[0]].write.invoked_ns)
        return [stretch for stretch in found if _overlap(stretch.span, span)]

    def _weigh(self, stretch: Stretch) -> None:
        evidence, length = self._suspects(stretch.span).evidence, len(stretch.span)
        if evidence >= self._needed:
            self.findings.append(_Finding(stretch, evidence))
            for place in stretch.span:
                self._covering[place] = max(self._covering[place], length)


def _windows(demand: Demand, known_ns: int) -> Iterator[range]:
    """Yields spans of places, the largest first. They are aligned with the last failure, whose stretch may be open."""
    unserved = demand.unserved
    size = 1 << (len(unserved) - 1).bit_length()
    while size >= _WINDOW_MIN:
        for stop in range(len(unserved), size // 2, -size // 2):
            first, last = unserved[max(stop - size, 0)], unserved[stop - 1]
            length_ns = demand.requests[last].ended_ns - demand.requests[first].write.invoked_ns
            if stop == len(unserved) or _SCALE * length_ns > known_ns:
                yield range(first, last + 1)
        size //= 2


def _unions(findings: list[_Finding]) -> list[range]:
    """Joins overlapping stretches. If a workload retires its keys, no window may fit the whole of an outage."""
    unions: list[range] = []
    for span in sorted((finding.stretch.span for finding in findings), key=lambda span: span.start):
        if unions and _overlap(unions[-1], span):
            unions[-1] = range(unions[-1].start, max(unions[-1].stop, span.stop))
        else:
            unions.append(span)
    return unions


def _best_fitting(demand: Demand, findings: list[_Finding]) -> list[Stretch]:
    """Prefers the strongest account of an outage. Another one must be convincing in the time that it adds.

    Otherwise, the one key that happened to fail once more after its shard had recovered would prolong the outage.
    """
    accepted: list[Stretch] = []
    of_place: dict[int, list[Stretch]] = {}
    for stretch, _ in sorted(findings, key=lambda finding: -finding.evidence):
        added = [
            demand.requests[place]
            for place in stretch.span
            if all(stretch.keys.isdisjoint(other.keys) for other in of_place.get(place, ()))
        ]
        if evidence_against(stretch.keys, added) >= _PROLONGING:
            accepted.append(stretch)
            for place in stretch.span:
                of_place.setdefault(place, []).append(stretch)
    return accepted


def _overlap(first: range, second: range) -> bool:
    return first.start < second.stop and second.start < first.stop


# Weighs whether writes failed because of their keys, or merely happened to have those keys.
#
# If failures do not depend on the key, and `failed` of `total` writes fail, then `n` given writes all fail with the
# probability C(failed, n) / C(total, n). *Evidence* is the negative logarithm of that probability.
#
# Failures also depend on the client's node, and on the time. So may keys: a client may own one, and a workload may
# retire them. Writes are therefore compared only with those of the same node, and again only with those of the same
# time, and the weaker result counts. A standby, a minority, or an outage of the whole system then yields no evidence.

_SAME_TIME = 16
"""The number of consecutive writes that count as simultaneous. Fewer would seldom include both outcomes."""


class Suspects(NamedTuple):
    keys: frozenset[str]
    evidence: float


def suspect_keys(demand: Demand, span: range) -> Suspects:
    """Returns the group that best explains the failures in a span, among the keys that kept no write in it.

    Some group always fits by chance, so the evidence is divided among all groups of the same size.
    """
    requests = demand.requests[span.start : span.stop]
    served = {key for request in requests if request.is_served for key in request.keys}
    unserved = {key for request in requests if not request.is_served for key in request.keys} - served
    since_ns, until_ns = requests[0].write.invoked_ns, requests[-1].write.invoked_ns
    refused = [key for key in sorted(unserved) if not demand.has_answer(key, since_ns, until_ns)]
    if not (served and refused):
        return Suspects(frozenset(), 0)
    comparison = _Comparison(requests)
    key_count = len(served.union(comparison.failures))
    members: list[str] = []
    best_size, best_evidence = 0, 0.0
    for key in sorted(refused, key=lambda key: -len(comparison.failures.get(key, ()))):
        if comparison.blame(key):  # otherwise, it has only shared transactions with other members
            members.append(key)
            evidence = comparison.evidence - _log_choices(key_count, len(members))
            if evidence > best_evidence:
                best_size, best_evidence = len(members), evidence
    return Suspects(frozenset(members[:best_size]), best_evidence)


def evidence_against(keys: frozenset[str], requests: Sequence[Request]) -> float:
    """Returns the evidence against a group that was chosen beforehand, and kept none of these writes."""
    comparison = _Comparison(requests)
    for key in sorted(keys):
        comparison.blame(key)
    return comparison.evidence


class _Strata:
    """Divides writes into classes, and adds up the evidence within each class."""

    def __init__(self, classes: Sequence[Hashable], failed: Sequence[int]) -> None:
        self.evidence = 0.0
        self._classes = classes
        self._total = Counter(classes)
        self._failed = Counter(map(classes.__getitem__, failed))

    def draw(self, failure: int) -> None:
        name = self._classes[failure]
        self.evidence += log(self._total[name] / self._failed[name])
        self._total[name] -= 1
        self._failed[name] -= 1


class _Comparison:
    """The writes of the nodes that served some. `failures` locates the unserved ones of each key."""

    def __init__(self, requests: Sequence[Request]) -> None:
        serving = {request.node for request in requests if request.is_served}
        compared = [request for request in requests if request.node in serving]
        failed = [position for position, request in enumerate(compared) if not request.is_served]
        self._by_node = _Strata([request.node for request in compared], failed)
        self._by_time = _Strata([position // _SAME_TIME for position in range(len(compared))], failed)
        self._blamed: set[int] = set()
        self.failures: dict[str, list[int]] = defaultdict(list)
        for position in failed:
            for key in compared[position].keys:
                self.failures[key].append(position)

    @property
    def evidence(self) -> float:
        return min(self._by_node.evidence, self._by_time.evidence)

    def blame(self, key: str) -> bool:
        """Adds a key to the group. Returns whether it explains a further failure."""
        unexplained = [failure for failure in self.failures.get(key, ()) if failure not in self._blamed]
        for failure in unexplained:
            self._by_node.draw(failure)
            self._by_time.draw(failure)
        self._blamed.update(unexplained)
        return bool(unexplained)


def _log_choices(count: int, chosen: int) -> float:
    return lgamma(count + 1) - lgamma(chosen + 1) - lgamma(count - chosen + 1)


# Finds the keys of a shard whose primary was replaced, if a proxy hides which server got a write.
#
# The target's reports show that one of several primaries has failed, and when. The writes that failed in that time need
# no further evidence to belong together, so a short outage is found too.


def stretches_of_failovers(history: History, demand: Demand) -> Iterator[Stretch]:
    """Yields the stretches of the keys that failed between a fault and the takeover that it caused."""
    for since_ns, until_ns in _vacancies(history):
        if keys := _stricken_keys(demand, since_ns, until_ns):
            places = range(demand.place_at(since_ns), demand.place_at(until_ns))
            first = next(place for place in places if not keys.isdisjoint(demand.requests[place].keys))
            yield from stretches(demand, keys, demand.requests[first].write.invoked_ns)


def _vacancies(history: History) -> Iterator[tuple[int, int]]:
    """Yields the start of each fault that was in force at a takeover in one of several shards, and that takeover."""
    first_report = next(markers(history, PRIMARY), None)
    if first_report is None or len(first_report.value.get("primaries", ())) < 2:
        return
    faults = [fault for fault in fault_spans(history) if fault.applied]
    for failover in failovers(history) or ():
        causes = (fault for fault in faults if failover.former in fault.nodes)
        starts_ns = [fault.start_ns for fault in causes if fault.start_ns < failover.time_ns <= fault.end_ns]
        if starts_ns:
            yield max(starts_ns), failover.time_ns


def _stricken_keys(demand: Demand, since_ns: int, until_ns: int) -> frozenset[str]:
    """Returns the keys whose writes failed from the first one on, if other keys were served meanwhile.

    A run sees a takeover late, so a key may be served again before `until_ns`. That is after the last failure of any.
    """
    requests = demand.requests[demand.place_at(since_ns) : demand.place_at(until_ns)]
    failures = [request for request in requests if not request.is_served]
    if not failures:
        return frozenset()
    unanswered = [request for request in failures if not request.is_answered]  # the others were only held up
    last_ns = (unanswered or failures)[-1].write.invoked_ns
    served = {key for request in requests if request.is_answered and request.ended_ns < last_ns for key in request.keys}
    return frozenset(key for request in failures for key in request.keys) - served if served else frozenset()


# Recognizes the refusals that a healthy shard may give for a long time, as when a key is contended, or is sold out.


class Refusals:
    """Interprets each error of each kind of operation once."""

    def __init__(self, history: History) -> None:
        self._history = history
        self._types = history.types()
        self._fs, self._errors = (memoryview(history.core.codes(name)[0]) for name in ("f", "error"))
        self._meanings: dict[tuple[int, int], bool | None] = {}

    def is_about_key(self, write: Write) -> bool | None:
        """Returns whether a write was refused because of its key's state.

        Returns None if that is unknown: the error may have that meaning, or concern another key of the transaction.
        """
        completion = self._history.completion(write.row)
        if completion is None or self._types[completion] != Type.FAIL:
            return False
        kind = self._fs[completion], self._errors[completion]
        if kind not in self._meanings:
            self._meanings[kind] = self._meaning(write, self._history[completion].error)
        return None if self._meanings[kind] and len(write.needed_keys) > 1 else self._meanings[kind]

    def _meaning(self, write: Write, error: object) -> bool | None:
        has_status = isinstance(error, Mapping) and error.get("status") in attempts.CONFLICTS
        if has_status or attempts.is_contention(error):
            return True
        place = bisect_left(client_answers(self._history).index, write.event)
        replies = [attempt.reply for attempt in attempts.of_rows(self._history, [place])]
        return None if attempts.Reply.DECLINED in replies else False
