"""Compares the requests of a load after the faults with those of the same load without faults.

Only counts are compared: how many requests of each kind failed, and how many were slow. An error's text is never read,
so a system may word its errors in any way, and change the words.

A run compares itself with the time before its first fault, which only decides how long it waits. What that leaves
is compared with a control run (`harness.running.control`), in the same way.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from itertools import compress
from math import sqrt
from typing import NamedTuple

from splitbrain.harness.contracts.workload import Workload, probed
from splitbrain.harness.history.answers import client_answers
from splitbrain.harness.history.events import PROBES_MIN, RecoveryCheck, is_silence
from splitbrain.harness.history.faults import load_end_ns
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Type
from splitbrain.harness.verdicts import attempts
from splitbrain.harness.verdicts.attempts import Attempt, Reply, function_of
from splitbrain.harness.verdicts.coverage import true_refusals
from splitbrain.harness.verdicts.recovery import Counts, Shortfall, injected_faults

SAMPLE_MAX = 2000
"""The most requests that a run compares at a time. More would only cost time."""

CLEAR_COUNT = 30
"""So many bad requests give a share that can be compared. Ten rule out chance if the other side has none."""

_DEVIATIONS = 3
"""Chance gives a difference of this many standard deviations about once in a thousand comparisons."""

_TIMES_SLOWER, _SLOW_NS_MIN = 10, 100_000_000
"""A slow request takes this multiple of what nine in ten needed before the faults, and is long enough to be felt."""

_SLOW_SHARE = 0.02
"""Any system may have this share of slow requests, as when it collects its garbage."""

_NEIGHBOURS = 20
"""The requests on each side of a conflict among which a concurrent one is sought."""


class Request(NamedTuple):
    """An attempt of the load. A refusal that the data may justify has not failed."""

    attempt: Attempt
    has_failed: bool


class Sample(NamedTuple):
    """The figures of some requests, which a search adds up over its runs (`harness.batch.longer_runs`)."""

    requests: int = 0
    failed: int = 0
    slow: int = 0

    def plus(self, other: Sample) -> Sample:
        return Sample(*map(sum, zip(self, other, strict=True)))

    def seems_worse_than(self, usual: Sample) -> bool:
        failed, usual_failed = ({"": (sample.failed, sample.requests)} for sample in (self, usual))
        slow, usual_slow = ({"": (sample.slow, sample.requests)} for sample in (self, usual))
        is_new = _is_new(failed, usual_failed, is_slow=False) or _is_new(slow, usual_slow, is_slow=True)
        return is_new or is_worse(failed, usual_failed, is_slow=False) or is_worse(slow, usual_slow, is_slow=True)


class RecordedLoad:
    """The requests in a history, and what its workload knows about their conditions. `check` is the plan's."""

    def __init__(self, history: History, workload: Workload, check: RecoveryCheck = "usual") -> None:
        self._check = check
        self._history = history
        self._workload = workload
        self._answers = client_answers(history)
        self._unconditional = attempts.unconditional_functions(history)
        ledger = workload._ledger_of_conditions()
        self._followed = ledger.conditional if ledger else ()
        self._fault_ns = min((fault.injected_at_ns for fault in injected_faults(history)), default=None)
        self._has_probe = bool(probed(workload))

    @cached_property
    def before(self) -> list[Request]:
        """The second half of the load before the first fault. In the first, the system may still have been starting."""
        fault_ns, began_ns = self._fault_ns or load_end_ns(self._history), min(self._answers.invoked_ns, default=0)
        sent = self.between((began_ns + fault_ns) // 2, fault_ns, limit=SAMPLE_MAX)
        return self.compared([request for request in sent if request.attempt.completed_ns < fault_ns])

    def between(self, start_ns: int, end_ns: int | None, *, limit: int = 0) -> list[Request]:
        """Returns the requests that were sent in a period, or the latest `limit` of them."""
        requests = []
        for row in self._answers.between(start_ns, end_ns)[-limit:]:
            for attempt in attempts.of_rows(self._history, [row]):
                is_justified = attempt.reply is Reply.DECLINED and self._answers.index[row] in self._true_refusals
                requests.append(self.request_of(attempt, is_justified=is_justified))
        return requests

    def request_of(self, attempt: Attempt, *, is_justified: bool) -> Request:
        """A declined operation with a condition is taken to be right if the workload cannot follow that condition."""
        f = function_of(attempt.kind)
        may_be_true = attempt.reply is Reply.DECLINED and f not in self._unconditional and f not in self._followed
        return Request(attempt, not (attempt.reply is Reply.SERVED or is_justified or may_be_true))

    def compared(self, requests: Sequence[Request]) -> list[Request]:
        """Leaves out the conflicts that another request explains. Their number depends on every latency."""
        requests = [one for place, one in enumerate(requests) if not _has_rival(requests, place)]
        return self._without_former_owners(requests) if self._has_probe else _with_total_refusals(requests)

    def _without_former_owners(self, requests: Sequence[Request]) -> list[Request]:
        """A client repeats the release of a lock on the same node, even if the key has moved. The probes judge that."""
        owners = {(attempt.node, *attempt.keys) for attempt, _ in requests if attempt.reply is Reply.SERVED}

        def is_misdirected(attempt: Attempt) -> bool:
            has_condition = function_of(attempt.kind) not in self._unconditional
            return has_condition and not attempt.has_hung and (attempt.node, *attempt.keys) not in owners

        return [request for request in requests if not (request.has_failed and is_misdirected(request.attempt))]

    def shortfalls(self, requests: Sequence[Request]) -> Iterator[Shortfall]:
        """Yields what is worse in some requests than before the faults. Their number need not rule out chance."""
        if self._fault_ns is None:
            return
        for kind, own in _by_kind(self.compared(requests)).items():
            before = self._kinds_before.get(kind, [])
            for slow_ns in sorted({0, self._slow_ns.get(kind, 0)}):
                now = own if slow_ns else _without_early_timeouts(own)
                counts, usual = counts_of(now, slow_ns), counts_of(before, slow_ns)
                has_stopped = not slow_ns and self._has_stopped(kind, now)
                if has_stopped or self._seems_worse(counts, usual, is_slow=bool(slow_ns)):
                    yield _shortfall(kind, now, counts, usual, slow_ns)

    def _seems_worse(self, now: Counts, usual: Counts, *, is_slow: bool) -> bool:
        """A short time before the faults may lack the errors that are usual, or have too many of them."""
        if is_worse(now, usual, is_slow=is_slow):
            return True
        if self._check == "long":
            usual = {node: (0, total) if bad < total else (bad, total) for node, (bad, total) in usual.items()}
        return self._check != "brief" and _is_new(now, usual, is_slow=is_slow)

    def is_bad(self, request: Request) -> bool:
        return request.has_failed or _is_bad(request, self._slow_ns.get(request.attempt.kind, 0))

    def sample_of(self, requests: Sequence[Request]) -> Sample:
        """Leaves out the nodes that serve no request of a kind. They are standbys, or the probes have found them."""
        requests = [request for request in self.compared(requests) if not request.attempt.has_given_up_early]
        servers = {(attempt.kind, attempt.node) for attempt, has_failed in requests if not has_failed}
        requests = [request for request in requests if (request.attempt.kind, request.attempt.node) in servers]
        failed = sum(request.has_failed for request in requests)
        return Sample(len(requests), failed, sum(map(self.is_bad, requests)) - failed)

    def is_turned_away(self, shortfall: Shortfall) -> bool:
        """Returns whether more nodes than before refuse every request of a kind, without letting it wait."""
        usual = counts_of(self._kinds_before.get(shortfall.kind, ()))
        is_refused = not (shortfall.slow_ns or is_silence(Type.INFO, shortfall.error, 0))
        return is_refused and len(refusing_nodes(shortfall.counts)) > len(refusing_nodes(usual))

    def _has_stopped(self, kind: str, now: Sequence[Request]) -> bool:
        """Returns whether a kind that once worked is not served at all, however bad the time before the faults was."""
        return len(now) >= PROBES_MIN and all(one.has_failed for one in now) and function_of(kind) in self.worked

    @cached_property
    def worked(self) -> set[str]:
        """The functions that were ever served."""
        return {self._answers.fs[f] for f in set(compress(self._answers.f, self._answers.served))}

    @cached_property
    def starved(self) -> set[str]:
        """The kinds that were tried several times before the faults, and never served. A rare kind has few tries."""
        kinds = self._kinds_before.items()
        return {kind for kind, own in kinds if len(own) >= PROBES_MIN and all(request.has_failed for request in own)}

    @cached_property
    def _kinds_before(self) -> Mapping[str, list[Request]]:
        return _by_kind(self.before)

    @cached_property
    def _slow_ns(self) -> dict[str, int]:
        """The time from which a request of each kind is slow, unless that is unknown, or it may wait for data."""
        found = {}
        for kind, requests in self._kinds_before.items():
            latencies_ns = sorted(attempt.took_ns for attempt, _ in requests if attempt.is_ok)
            if latencies_ns and function_of(kind) not in self._workload.blocking:
                found[kind] = max(_TIMES_SLOWER * latencies_ns[len(latencies_ns) * 9 // 10], _SLOW_NS_MIN)
        return found

    @cached_property
    def _true_refusals(self) -> Collection[int]:
        return true_refusals(self._history, self._workload)


def _by_kind(requests: Iterable[Request]) -> dict[str, list[Request]]:
    kinds: dict[str, list[Request]] = {}
    for request in requests:
        kinds.setdefault(request.attempt.kind, []).append(request)
    return kinds


def _with_total_refusals(requests: Sequence[Request]) -> list[Request]:
    """The data do not justify a node's refusals if it serves no such operation, and other nodes do."""
    servers = {(attempt.kind, attempt.node) for attempt, _ in requests if attempt.reply is Reply.SERVED}
    kinds = {kind for kind, _ in servers}
    return [
        Request(attempt, has_failed or (attempt.kind in kinds and (attempt.kind, attempt.node) not in servers))
        for attempt, has_failed in requests
    ]


def _has_rival(requests: Sequence[Request], place: int) -> bool:
    """Returns whether a request has failed with the code of a conflict while another was in flight."""
    own, has_failed = requests[place]
    if not (has_failed and attempts.is_conflict(own.error)):
        return False
    others = (other.attempt for other in requests[max(place - _NEIGHBOURS, 0) : place + _NEIGHBOURS])
    return any(o is not own and o.invoked_ns < own.completed_ns and own.invoked_ns < o.completed_ns for o in others)


def _without_early_timeouts(requests: Sequence[Request]) -> Sequence[Request]:
    """A timeout may be short on purpose, so it is a failure only if nothing is served. Otherwise, it may be slow."""
    has_success = any(request.attempt.is_ok for request in requests)
    return [request for request in requests if not (has_success and request.attempt.has_given_up_early)]


def _is_timed(attempt: Attempt, slow_ns: int) -> bool:
    """Returns whether a request shows that it was slow, or that it was not."""
    return attempt.is_ok or (attempt.has_given_up_early and attempt.took_ns > slow_ns)


def _is_bad(request: Request, slow_ns: int) -> bool:
    return _is_timed(request.attempt, slow_ns) and request.attempt.took_ns > slow_ns if slow_ns else request.has_failed


def counts_of(requests: Iterable[Request], slow_ns: int = 0) -> Counts:
    """Counts the failures among the requests, or with `slow_ns`, the slow ones among the timed ones."""
    counts: dict[str, list[int]] = {}
    for request in requests:
        if not slow_ns or _is_timed(request.attempt, slow_ns):
            of_node = counts.setdefault(request.attempt.node, [0, 0])
            of_node[0] += _is_bad(request, slow_ns)
            of_node[1] += 1
    return counts


def refusing_nodes(counts: Counts) -> set[str]:
    return {node for node, (bad, total) in counts.items() if bad == total}


def serving_nodes(counts: Counts) -> int:
    return len(counts) - len(refusing_nodes(counts))


def bad_requests(counts: Counts) -> int:
    """Leaves out the nodes that refuse everything, unless no other has a bad request. They may be standbys."""
    return sum(bad for bad, total in counts.values() if bad < total) or sum(bad for bad, _ in counts.values())


def _totals(now: Counts, usual: Counts) -> tuple[int, int, int, int]:
    """Returns the bad requests and all requests of each side.

    Standbys are left out if both sides have equally many, whichever nodes they are. They would dilute a difference.
    """
    standbys = refusing_nodes(now), refusing_nodes(usual)
    has_standbys = len(standbys[0]) == len(standbys[1]) < min(len(now), len(usual))
    totals: list[int] = []
    for counts, left_out in zip((now, usual), standbys, strict=True):
        kept = [of_node for node, of_node in counts.items() if not (has_standbys and node in left_out)]
        totals += [sum(bad for bad, _ in kept), sum(total for _, total in kept)]
    bad, total, usual_bad, usual_total = totals
    return bad, total, usual_bad, usual_total


def is_worse(now: Counts, usual: Counts, *, is_slow: bool) -> bool:
    """Returns whether bad requests have doubled or good ones have halved, and chance does not explain that."""
    if not exceeds_chance(now, usual):
        return False
    bad, total, usual_bad, usual_total = _totals(now, usual)
    usual_share = max(usual_bad / usual_total, _SLOW_SHARE if is_slow else 0)
    return bad / total > min(2 * usual_share, (1 + usual_share) / 2)


def exceeds_chance(now: Counts, usual: Counts) -> bool:
    """Returns whether the share of bad requests is larger than chance explains."""
    bad, total, usual_bad, usual_total = _totals(now, usual)
    if not (bad and usual_total):
        return False
    pooled = (bad + usual_bad) / (total + usual_total)
    deviation = sqrt(pooled * (1 - pooled) * (1 / total + 1 / usual_total))
    return bad / total - usual_bad / usual_total > _DEVIATIONS * deviation


def _is_new(now: Counts, usual: Counts, *, is_slow: bool) -> bool:
    """Returns whether requests are bad, although none was. One failure is reason enough to go on: it may be rare."""
    bad, total, usual_bad, _ = _totals(now, usual)
    return not usual_bad and bad > (1 + 2 * _SLOW_SHARE * total if is_slow else 0)


def figure_of(counts: Counts, slow_ns: int) -> str:
    """Returns a text such as "19 of 600 failed"."""
    bad, total = sum(bad for bad, _ in counts.values()), sum(total for _, total in counts.values())
    return f"{bad:,} of {total:,} " + (f"took over {slow_ns / 1e9:.2g} s" if slow_ns else "failed")


def _shortfall(kind: str, now: Sequence[Request], counts: Counts, usual: Counts, slow_ns: int) -> Shortfall:
    bad = [request.attempt for request in now if _is_bad(request, slow_ns)]
    served = {request.attempt.node for request in now if not request.has_failed}
    bad = [attempt for attempt in bad if attempt.node in served] or bad  # a standby's error would explain nothing
    typical_s = sorted(attempt.took_ns for attempt in bad)[len(bad) // 2] / 1e9
    return Shortfall(
        f"{kind} under load",
        f"{figure_of(usual, slow_ns)} before, {figure_of(counts, slow_ns)} now",
        kind,
        sorted({attempt.node for attempt in bad}),
        f"typically {typical_s:.2g} s" if slow_ns else bad[-1].error,
        bad[0].invoked_ns,
        bad[-1].invoked_ns,
        counts,
        lasted_ns=now[-1].attempt.invoked_ns - now[0].attempt.invoked_ns,
        slow_ns=slow_ns,
        servers=max(serving_nodes(usual), 1),
    )
