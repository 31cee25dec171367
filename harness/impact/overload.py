"""Measures overload, for the claim `recovers`, for reports and for campaigns.

`Service` counts what the clients offered and got, and `overload_evidence` decides whether a system coped without
faults. `Traffic` counts the requests between nodes, from which `cause_of` explains an overload and
`amplification_ratios` predicts one. `price_assumptions` says what the simulator assumed about the replies.
"""

from array import array
from bisect import bisect_left
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from itertools import accumulate, compress, islice, pairwise
from statistics import median
from typing import TYPE_CHECKING, Annotated, Any, NamedTuple

from pydantic import BaseModel, Field, ValidationError

from splitbrain.harness.contracts.abilities import CLIENTS
from splitbrain.harness.history.answers import OPEN, Answers
from splitbrain.harness.history.events import markers
from splitbrain.harness.history.faults import FaultSpan
from splitbrain.harness.history.operation import Type
from splitbrain.harness.node.errors import TEMPORARILY_UNAVAILABLE

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History

TRAFFIC = "traffic"
"""The name (`f`) of the marker whose value is a run's `Traffic`."""

UNHEALTHY_RESTART = "unhealthy-restart"
"""The name of the marker that says that its node was restarted after `failed_checks` health checks."""

SUSTAINED_OUTAGE, SLOW_RECOVERY = "sustained-outage", "slow-recovery"
"""The anomaly types of `recovers` with a `share`."""


# The requests that clients offered in an interval, and those that were served. Each counts at its invocation.

SECOND_NS = 1_000_000_000

LAG_S = 2.0
"""How much later than usual the answers of an interval may come. It is the default timeout of a request."""

_RECENT_ANSWERS = 20
"""The number of answers that show the current latency. They should include one to each common kind of request."""

_GROWTH_MIN = 0.01
"""The growth of the latency, in seconds a second, of a queue that gets 1 % more than it can serve."""

_LATENCIES_MIN = 5
"""The number of latencies without which a median says nothing."""


class Interval(NamedTuple):
    """The time `[start_ns, end_ns)` of a history."""

    start_ns: int
    end_ns: int

    @property
    def seconds(self) -> float:
        return max(self.end_ns - self.start_ns, 0) / SECOND_NS

    def parts(self, count: int) -> list[Interval]:
        bounds = [self.start_ns + (self.end_ns - self.start_ns) * step // count for step in range(count + 1)]
        return [Interval(*pair) for pair in pairwise(bounds)]

    def __str__(self) -> str:
        return f"from {self.start_ns / SECOND_NS:.0f} s to {self.end_ns / SECOND_NS:.0f} s"


class Service:
    """The counts of any interval of a history, each in logarithmic time."""

    def __init__(self, answers: Answers) -> None:
        self.answers = answers
        last_ns = max(answers.completed_ns, default=0)
        ends_ns = (last_ns if end_ns == OPEN else end_ns for end_ns in answers.completed_ns)
        times = zip(answers.invoked_ns, ends_ns, strict=True)
        self._latencies_s = array("d", (max(end_ns - start_ns, 0) / SECOND_NS for start_ns, end_ns in times))
        self._waited_s = array("d", accumulate(self._latencies_s, initial=0.0))
        self._served = array("q", accumulate(answers.served, initial=0))
        self._answered_ns = array("q", sorted(compress(answers.completed_ns, answers.served)))

    def offered(self, interval: Interval) -> int:
        return len(self.answers.between(*interval))

    def served(self, interval: Interval) -> int:
        rows = self.answers.between(*interval)
        return self._served[rows.stop] - self._served[rows.start] if rows else 0

    def answered(self, interval: Interval) -> int:
        """Returns the number of served requests that ended in an interval, whenever they were sent."""
        start, stop = (bisect_left(self._answered_ns, at_ns) for at_ns in interval)
        return max(stop - start, 0)

    def waiting(self, interval: Interval) -> float:
        """Returns the mean number of clients that were waiting for an answer."""
        rows = self.answers.between(*interval)
        return (self._waited_s[rows.stop] - self._waited_s[rows.start]) / interval.seconds if rows else 0.0

    def before_fault(self, interval: Interval) -> Interval:
        """Shortens an interval that ends with a fault, so that it has no request which that fault made fail."""
        answers = self.answers
        recent = answers.between(self._overdue_before_ns(interval), interval.end_ns)
        hit = (row for row in recent if not answers.served[row] and self._is_pending(row, interval.end_ns))
        return Interval(interval.start_ns, next((answers.invoked_ns[row] for row in hit), interval.end_ns))

    def before_end(self, interval: Interval) -> Interval:
        """Shortens the last interval of the load, so that it ends with a request that had time for its answer."""
        answers, overdue_ns = self.answers, self._overdue_before_ns(interval)
        for row in reversed(answers.between(*interval)):
            if answers.completed_ns[row] != OPEN or answers.invoked_ns[row] < overdue_ns:
                return Interval(interval.start_ns, answers.invoked_ns[row] + 1)
        return interval

    def ends_in_hang(self, interval: Interval) -> bool:
        """Returns whether the last request of an interval was still waiting when its answer was overdue."""
        rows = self.answers.between(*interval)
        return bool(rows) and self._is_pending(rows[-1], interval.end_ns + self._patience_ns(interval))

    def growth(self, interval: Interval) -> str:
        """Describes the latency if it grew throughout an interval, as behind a growing backlog. Else returns ""."""
        medians_s = []
        for part in interval.parts(4):
            latencies_s = [self._latencies_s[row] for row in self.answers.between(*part) if self.answers.served[row]]
            if len(latencies_s) < _LATENCIES_MIN:
                return ""
            medians_s.append(median(latencies_s))
        if any(later - earlier < _GROWTH_MIN * interval.seconds / 4 for earlier, later in pairwise(medians_s)):
            return ""
        return f"the median latency grew steadily from {medians_s[0] * 1000:,.0f} ms to {medians_s[-1] * 1000:,.0f} ms"

    def _is_pending(self, row: int, at_ns: int) -> bool:
        return self.answers.completed_ns[row] == OPEN or self.answers.completed_ns[row] > at_ns

    def _overdue_before_ns(self, interval: Interval) -> int:
        """Returns the time before which the requests of an interval should have been answered by its end."""
        return max(interval.start_ns, interval.end_ns - self._patience_ns(interval))

    def _patience_ns(self, interval: Interval) -> int:
        """Returns how long an answer may take at the end of an interval, judging by the last that came within it."""
        rows = reversed(self.answers.between(*interval))
        answered = (row for row in rows if self.answers.served[row] and not self._is_pending(row, interval.end_ns))
        slowest_s = max((self._latencies_s[row] for row in islice(answered, _RECENT_ANSWERS)), default=0)
        return round((slowest_s + LAG_S) * SECOND_NS)


# The requests on each dependency of a simulated run, and the time for which each node with a capacity was busy.

BySecond = Annotated[Counter[int], Field(default_factory=Counter)]


class Calls(BaseModel):
    """The requests of one caller to one callee.

    Attributes:
        sent: The requests, and the attempts to connect that failed.
        late: Those of the `answered` requests whose caller had given up.
    """

    caller: str
    callee: str
    sent: BySecond
    answered: BySecond
    late: BySecond
    rejected: BySecond

    def add(self, other: Calls) -> None:
        self.sent.update(other.sent)
        self.answered.update(other.answered)
        self.late.update(other.late)
        self.rejected.update(other.rejected)


class Traffic(BaseModel):
    """Counts by the second. Second 0 begins at `origin_ns` on the history's clock. `roles` has each node's role.

    `assumed` names the assumptions on which the prices of each node rested.
    """

    origin_ns: int
    dependencies: list[Calls]
    busy_ns: dict[str, Counter[int]] = Field({})
    capacity: dict[str, Annotated[float, Field(gt=0, allow_inf_nan=False)]] = Field({})
    roles: dict[str, str] = Field({})
    assumed: dict[str, list[str]] = Field({})

    @classmethod
    def of(cls, history: History) -> Traffic | None:
        """Returns the traffic that a history has recorded, if any."""
        return next((cls.parsed(marker.value) for marker in markers(history, TRAFFIC)), None)

    @classmethod
    def parsed(cls, raw: Mapping[str, Any]) -> Traffic | None:
        try:
            return cls.model_validate(raw)
        except ValidationError:  # a history of another tool may use the marker's name
            return None

    def role_of(self, node: str) -> str:
        return self.roles.get(node, node)

    @cached_property
    def between_roles(self) -> list[Calls]:
        """The sums of the dependencies for each pair of roles. A node without a role stands for itself."""
        sums: dict[tuple[str, str], Calls] = {}
        for calls in self.dependencies:
            caller, callee = self.role_of(calls.caller), self.role_of(calls.callee)
            sums.setdefault((caller, callee), Calls.model_validate({"caller": caller, "callee": callee})).add(calls)
        return list(sums.values())

    def seconds(self, interval: Interval) -> range:
        """Returns the seconds that lie wholly within an interval."""
        first = -((self.origin_ns - interval.start_ns) // SECOND_NS)
        return range(first, (interval.end_ns - self.origin_ns) // SECOND_NS)

    def rate(self, counts: Counter[int], interval: Interval) -> float:
        """Returns the mean count of a second."""
        seconds = self.seconds(interval)
        return sum(count for second, count in counts.items() if second in seconds) / max(len(seconds), 1)

    def utilization(self, node: str, interval: Interval) -> float:
        """Returns the share of the time for which a node was busy."""
        return self.rate(self.busy_ns.get(node, Counter()), interval) / SECOND_NS

    def received(self, role: str, interval: Interval) -> float:
        """Returns the requests a second that a role got from other roles and from clients."""
        inbound = (calls for calls in self.between_roles if calls.callee == role and calls.caller != role)
        return sum(self.rate(calls.sent, interval) for calls in inbound)

    def per_request(self, calls: Calls, interval: Interval) -> float | None:
        """Returns the requests of one of `between_roles` for each request that its caller got, if it got any."""
        received = self.received(calls.caller, interval)
        return self.rate(calls.sent, interval) / received if received else None


# Whether a system coped with its load while there was no fault.

CALM_REQUESTS_MIN = 20
"""The number of requests without which a share says nothing."""

_SATURATED = 0.99
"""The share of the time for which a node is busy if it has nothing to spare."""

_UNANSWERED = ("unserved", "no-client", "not-sent", "broken", "timeout")
_TRY_LATER = (408, 429, 502, 503, 504)


def warmed_up(service: Service, calm: Interval) -> Interval:
    """Returns the second half of an interval, if that has enough requests. Caches and pools fill in the first."""
    _, second = calm.parts(2)
    return second if service.offered(second) >= CALM_REQUESTS_MIN else calm


def overload_evidence(history: History, service: Service, calm: Interval, *, tolerated: float) -> str:
    """Returns what shows that the system was overloaded, or "". It may drop the share `tolerated` of the requests."""
    warm = warmed_up(service, calm)
    offered, served = service.offered(warm), service.served(warm)
    if 2 * served < offered or _dropped(history, service, warm) > tolerated * offered:
        return f"it served only {served:,} of {offered:,} requests"
    if traffic := Traffic.of(history):
        for node in traffic.capacity:
            if traffic.utilization(node, warm) >= _SATURATED:
                return f"{node} was busy all the time"
    return service.growth(calm)


def _dropped(history: History, service: Service, interval: Interval) -> int:
    """Counts the requests that got no answer, or were told to try later. A conflict, for example, is an answer."""
    answers = service.answers
    unserved = {answers.index[row] for row in answers.between(*interval) if not answers.served[row]}
    completions = [history.completion(row) for row, index in enumerate(history.column("index")) if index in unserved]
    return sum(row is None or history[row].type is Type.INFO or _is_drop(history[row].error) for row in completions)


def _is_drop(error: object) -> bool:
    if not isinstance(error, Mapping):
        return False
    is_refusal = error.get("status") in _TRY_LATER or error.get("code") == TEMPORARILY_UNAVAILABLE
    return is_refusal or error.get("type") in _UNANSWERED


# What kept a system overloaded after a fault.

AMPLIFIED = 1.2
"""The factor from which more requests are worth a mention. A usual retry budget allows 1.1."""

_BUSY = 0.8
"""The utilization from which a node counts as the bottleneck."""

_NOTABLE = 0.1
"""The share of late answers, or of rejections, that is worth a mention."""


class Cause(NamedTuple):
    """`text` is empty if nothing was observed. `is_draining` is true if the bottleneck works off its backlog."""

    text: str = ""
    is_draining: bool = False


def cause_of(history: History, before: Interval, healed_ns: int, outage: Interval) -> Cause:
    """Compares an outage that followed the heal at `healed_ns` with the time before the faults."""
    restarts = _restarts(history, Interval(healed_ns, outage.end_ns))
    traffic = Traffic.of(history)
    if traffic is None:
        return Cause(restarts)
    busy = [node for node in traffic.capacity if traffic.utilization(node, outage) >= _BUSY]
    bottleneck = max(busy, key=lambda node: _inflow(traffic, node, outage) / traffic.capacity[node], default=None)
    suspects = [
        calls for calls in traffic.between_roles if not bottleneck or calls.callee == traffic.role_of(bottleneck)
    ]
    worst = max(suspects, key=lambda calls: _waste(traffic, calls, before, outage), default=None)
    loop = _loop(traffic, worst, before, outage) if worst else ""
    backlog = _backlog(traffic, bottleneck, outage) if bottleneck and not restarts else Cause()
    return Cause("; ".join(filter(None, (restarts, loop, backlog.text))), backlog.is_draining)


def _restarts(history: History, since_heal: Interval) -> str:
    restarts = [marker for marker in markers(history, UNHEALTHY_RESTART) if marker.time in range(*since_heal)]
    if not restarts:
        return ""
    counts = Counter(str(marker.node) for marker in restarts)
    each = [f"{node} {'once' if count == 1 else f'{count} times'}" for node, count in sorted(counts.items())]
    return f"failed health checks restarted {', '.join(each)}"


def _waste(traffic: Traffic, calls: Calls, before: Interval, outage: Interval) -> float:
    """Returns the requests a second that were additional, or were answered in vain."""
    return traffic.rate(calls.sent, outage) - traffic.rate(calls.sent, before) + traffic.rate(calls.late, outage)


def _loop(traffic: Traffic, calls: Calls, before: Interval, outage: Interval) -> str:
    caller, callee = "the clients" if calls.caller == CLIENTS else calls.caller, calls.callee
    usual, now = traffic.per_request(calls, before), traffic.per_request(calls, outage)
    facts = []
    if now and usual is not None and now >= AMPLIFIED * usual:
        facts.append(f"{caller} sent {callee} {now:.1f} requests for each of its own ({usual:.1f} before the fault)")
    late, answered, rejected = (traffic.rate(counts, outage) for counts in (calls.late, calls.answered, calls.rejected))
    if late > _NOTABLE * answered:
        facts.append(f"{callee} gave {100 * late / answered:.0f} % of its answers after {caller} had given up")
    if rejected > _NOTABLE * (answered + rejected):
        facts.append(f"{100 * rejected / (answered + rejected):.0f} % of the replies of {callee} were errors")
    return ", and ".join(facts)


def _inflow(traffic: Traffic, node: str, outage: Interval) -> float:
    """Returns the requests a second that a node was sent and did not reject."""
    inbound = [calls for calls in traffic.dependencies if calls.callee == node]
    return sum(traffic.rate(calls.sent, outage) - traffic.rate(calls.rejected, outage) for calls in inbound)


def _backlog(traffic: Traffic, node: str, outage: Interval) -> Cause:
    """Compares what a busy node got with what it did. A difference of less than 2 % may be chance."""
    inflow = _inflow(traffic, node, outage)
    outflow = sum(traffic.rate(calls.answered, outage) for calls in traffic.dependencies if calls.callee == node)
    if not outflow or abs(inflow - outflow) < 0.02 * outflow:
        return Cause(f"{node} was busy {100 * traffic.utilization(node, outage):.0f} % of the time")
    is_draining = inflow < outflow
    result = "its backlog was still draining" if is_draining else "it could not catch up"
    return Cause(f"{node} was sent {inflow:.1f} requests a second and answered {outflow:.1f}, so {result}", is_draining)


# Amplification: how many more requests a caller sends, for each of its own, while a fault is active.
#
# That needs no capacity. A slow callee that gets twice its usual requests is at risk above half of its capacity.

_RECEIVED_MIN = 10
"""The number of requests that a caller must get for a ratio to mean anything."""

_AFTERMATH_NS = 2 * SECOND_NS
"""The time after a heal that still belongs to the fault, because the requests that it held up arrive then."""


class Ratio(NamedTuple):
    """The requests that a role `sent` to another while it `received` its own. `family` is "" without faults."""

    caller: str
    callee: str
    family: str
    sent: int
    received: int


def amplification_ratios(traffic: Traffic, faults: Sequence[FaultSpan], load: Interval) -> Iterator[Ratio]:
    """Yields, for each dependency, the ratio without faults and the highest during a fault.

    The time before the first fault is preferred, because an overload may fill the later pauses.
    """
    episodes = _episodes(faults)
    starts_ns = [load.start_ns, *(during.end_ns for _, during in episodes)]
    ends_ns = [*(during.start_ns + SECOND_NS for _, during in episodes), load.end_ns]
    pauses = list(map(Interval, starts_ns, ends_ns, strict=True))
    for calls in traffic.between_roles:
        if calls.caller == calls.callee or calls.caller not in traffic.roles.values():
            continue  # the messages between peers follow their timers
        if usual := _ratio(traffic, calls, "", pauses[0]) or _ratio(traffic, calls, "", *pauses):
            yield usual
        under_faults = [ratio for family, during in episodes if (ratio := _ratio(traffic, calls, family, during))]
        if under_faults:
            yield max(under_faults, key=lambda ratio: ratio.sent / ratio.received)


def _episodes(faults: Sequence[FaultSpan]) -> list[tuple[str, Interval]]:
    """Returns the families and the time of each group of overlapping faults."""
    groups: list[tuple[set[str], Interval]] = []
    for fault in sorted((fault for fault in faults if fault.applied), key=lambda fault: fault.start_ns):
        families = {fault.family}
        during = Interval(fault.start_ns - SECOND_NS, (fault.healed_at_ns or fault.end_ns) + _AFTERMATH_NS)
        if groups and groups[-1][1].end_ns > fault.start_ns:
            others, earlier = groups.pop()
            families, during = families | others, Interval(earlier.start_ns, max(earlier.end_ns, during.end_ns))
        groups.append((families, during))
    return [(" and ".join(sorted(families)), during) for families, during in groups]


def _ratio(traffic: Traffic, calls: Calls, family: str, *intervals: Interval) -> Ratio | None:
    sent = received = 0
    for interval in intervals:
        seconds = len(traffic.seconds(interval))
        sent += round(traffic.rate(calls.sent, interval) * seconds)
        received += round(traffic.received(calls.caller, interval) * seconds)
    return Ratio(calls.caller, calls.callee, family, sent, received) if received >= _RECEIVED_MIN else None


# What the simulator assumed when it priced the replies of a run, and when the capacities tested nothing.

_ASSUMPTIONS = {
    "lines": "{role} speaks an unknown text protocol, so each line counted as a request",
    "opaque": (
        "{role} speaks TLS or an unknown protocol, so requests were inferred from reads and writes, "
        "and several in one write may have counted as one"
    ),
    "http2": "{role} speaks HTTP/2, so statuses were not read, and a batch of messages on one stream counted as one",
    "datagrams": "each datagram that {role} sent back to a sender counted as a reply",
    "errors": "{role} replied with errors that do not say whether it did the work",
    "worker": "nothing called {role}, so it paid for its own requests",
}
"""The text for each name that the supervisor reports."""


def price_assumptions(traffic: Traffic) -> str:
    """Returns a note on the assumptions, or "" if every price followed from a protocol."""
    assumed = dict.fromkeys((traffic.role_of(node), name) for node, names in traffic.assumed.items() for name in names)
    facts = [_ASSUMPTIONS[name].format(role=role) for role, name in assumed if name in _ASSUMPTIONS]
    if any(name != "worker" for _, name in assumed):
        facts.append("such replies had the full price, unless `rejections` names them")
    facts += [f"{role} paid for no reply, so its capacity had no effect" for role in _idle_roles(traffic)]
    facts += _only_rejections(traffic)
    return f"capacity: {'; '.join(facts)} (docs/faults.md#overload)" if facts else ""


def why_capacity_is_untested(traffic: Traffic) -> str:
    """Returns why a run does not show how the system behaves at its capacities, or ""."""
    if traffic.capacity and _idle_roles(traffic) == _limited_roles(traffic):
        return "no node with a capacity paid for a reply: give the capacity to a role that the load reaches"
    return next(_only_rejections(traffic), "")


def _limited_roles(traffic: Traffic) -> list[str]:
    return list(dict.fromkeys(map(traffic.role_of, traffic.capacity)))


def _idle_roles(traffic: Traffic) -> list[str]:
    busy = {traffic.role_of(node) for node, busy_ns in traffic.busy_ns.items() if busy_ns.total()}
    return [role for role in _limited_roles(traffic) if role not in busy]


def _only_rejections(traffic: Traffic) -> Iterator[str]:
    for role in _limited_roles(traffic):
        inbound = [calls for calls in traffic.between_roles if calls.callee == role]
        if any(calls.rejected.total() for calls in inbound) and not any(calls.answered.total() for calls in inbound):
            yield f"every reply of {role} was priced as a rejection, so its capacity was not tested"
