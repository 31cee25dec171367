"""Measures whether the faults of a run took effect, and whether the system served enough meanwhile."""

import re
import sys
from bisect import bisect_left, bisect_right
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from copy import copy
from dataclasses import replace
from itertools import compress
from typing import TYPE_CHECKING, Any, NamedTuple, Self

from splitbrain.harness.contracts.aimed_faults import IN_FIRST_START, is_at_request
from splitbrain.harness.contracts.checker import Checker
from splitbrain.harness.contracts.nemesis import is_interception
from splitbrain.harness.contracts.workload import Ledger
from splitbrain.harness.history.answers import (
    CHARS_MAX,
    Answers,
    client_answers,
    declared_effects,
    error_text,
    quoted_error,
)
from splitbrain.harness.history.events import COMMAND
from splitbrain.harness.history.faults import Effect, FaultSpan, Status, family_of, fault_spans, load_end_ns
from splitbrain.harness.history.operation import Operation, Type, rows_with_error
from splitbrain.harness.verdicts import attempts
from splitbrain.harness.verdicts.attempts import TXN, Attempt, Reply, function_of
from splitbrain.harness.verdicts.failovers import waits
from splitbrain.harness.verdicts.rule import LEADER, REMAINING, TRIED, Coverage, FamilyCoverage, Gap, Planned

if TYPE_CHECKING:
    from splitbrain.harness.contracts.workload import Workload
    from splitbrain.harness.history.history import History


_Requests = Sequence[tuple[int, int, int]]


def coverage(
    answers: Answers,
    spans: Sequence[FaultSpan],
    families: Collection[str],
    requests: _Requests = (),
    planned: Planned | None = None,
    unconnected: Sequence[tuple[int, int]] = (),
) -> Coverage:
    """Computes the coverage of a run for the kinds of fault in `families`. Other faults are ignored.

    `requests` are those of the test commands (`harness.history.events.command_requests`). `unconnected` has
    the times and numbers of their failed connections.
    """
    planned = planned or Planned()
    covered = {}
    for family in families:
        own = [span for span in spans if span.family == family]
        begun = {span.id for span in own}
        first_ns = min((span.start_ns for span in own if span.applied), default=sys.maxsize)
        covered[family] = replace(
            _family(answers, own, planned),
            requests=_requests_since(first_ns, requests),
            unconnected=sum(count for at_ns, count in unconnected if at_ns >= first_ns),
            failed_commands=_failed_commands(own),
            remaining=() if family in planned.listed else _remaining(own),
            unreached=[id for id in planned.scripted if family_of(id) == family and id not in begun],
            leaders=frozenset(str(span.resolved.get(LEADER, "")) for span in own if span.applied),
            are_interceptions=bool(own) and all(map(is_interception, own)),
        )
    return Coverage(
        len(answers),
        answers.outcome.count(Type.OK),
        answers.outcome.count(Type.FAIL),
        covered,
        _never_served(answers),
        requests=_requests_since(0, requests),
        unconnected=sum(count for _, count in unconnected),
    )


def _requests_since(start_ns: int, requests: _Requests) -> tuple[int, int] | None:
    """Returns the numbers of sent and served requests, or None if requests were not observed."""
    if not requests:
        return None
    counts = [(sent, served) for at_ns, sent, served in requests if at_ns >= start_ns]
    return sum(sent for sent, _ in counts), sum(served for _, served in counts)


def _never_served(answers: Answers) -> dict[str, int]:
    tried, served = Counter(answers.f), set(compress(answers.f, answers.served))
    return {answers.fs[f]: count for f, count in tried.items() if f not in served and answers.fs[f] != COMMAND}


def _failed_commands(spans: Sequence[FaultSpan]) -> dict[str, str]:
    ran = [span for span in spans if span.has(Effect.OPERATES) and "command" in span.resolved]
    succeeded = {span.resolved["command"] for span in ran if span.applied}
    return {span.resolved["command"]: span.why for span in ran if span.resolved["command"] not in succeeded}


def _remaining(spans: Sequence[FaultSpan]) -> Sequence[str]:
    """Returns the nodes that a rolling series never reached."""
    reported = [span.resolved[REMAINING] for span in spans if span.applied and REMAINING in span.resolved]
    return reported[-1] if reported else ()


def _family(answers: Answers, spans: Sequence[FaultSpan], planned: Planned) -> FamilyCoverage:
    found = _counted(answers, spans, [_shows_afterwards(span) for span in spans])
    if found.applied and all(_precedes_swept_load(span, planned) for span in spans if span.applied):
        why = "only the first start was hit, when there was no data to lose: the load changed few files or none"
        return replace(found, applied=0, skipped=found.skipped + found.applied, ops=0, ok_ops=0, whys=(why,))
    if found.ok_ops or not found.ops:
        return found
    may_stop_service = [_shows_afterwards(span) or _hits_sole_node(answers, span, planned) for span in spans]
    return _counted(answers, spans, may_stop_service)


def _precedes_swept_load(span: FaultSpan, planned: Planned) -> bool:
    return span.family in planned.sweeping and span.resolved.get("point", "").endswith(IN_FIRST_START)


def _shows_afterwards(span: FaultSpan) -> bool:
    return span.has(Effect.RESTARTS) or is_at_request(span.resolved)


def _hits_sole_node(answers: Answers, span: FaultSpan, planned: Planned) -> bool:
    """Returns whether a fault affects the only node of a role, or the only node that clients use."""
    groups = [answers.nodes, *planned.roles, *span.resolved.get("roles", ())]
    affected = {*span.nodes, *span.resolved.get("nodes", ())}
    return any(len(group) == 1 and group[0] in affected for group in groups)


def _counted(answers: Answers, spans: Sequence[FaultSpan], extended: Sequence[bool]) -> FamilyCoverage:
    """Counts the operations during faults. The windows of the `extended` faults last until the next fault."""
    seen = bytearray(len(answers))
    is_commands = answers.fs == [COMMAND]
    starts_ns = [*sorted(span.start_ns for span in spans), sys.maxsize]
    for span, is_extended in zip(spans, extended, strict=True):
        if not span.applied:
            continue
        end_ns = starts_ns[bisect_right(starts_ns, span.start_ns)] if is_extended else span.end_ns
        may_outlast = is_commands or is_at_request(span.resolved)
        for row in (_overlapping if is_commands else Answers.between)(answers, span.start_ns, end_ns):
            if seen[row] < _ANSWERED:
                inside = answers.outcome[row] == Type.OK and (may_outlast or answers.completed_ns[row] <= end_ns)
                seen[row] = _ANSWERED if inside else _ASKED
    ok_ops = seen.count(_ANSWERED)
    statuses = [span.status for span in spans]
    return FamilyCoverage(
        applied=statuses.count(Status.APPLIED),
        skipped=statuses.count(Status.SKIPPED),
        indeterminate=statuses.count(Status.INDETERMINATE),
        ops=ok_ops + seen.count(_ASKED),
        ok_ops=ok_ops,
        whys=tuple(dict.fromkeys(span.why for span in spans if not span.applied and span.why)),
    )


_ASKED, _ANSWERED = 1, 2


def _overlapping(answers: Answers, start_ns: int, end_ns: int) -> Sequence[int]:
    return [row for row in answers.between(0, end_ns) if not 0 <= answers.completed_ns[row] <= start_ns]


# Finds the refusals that are service although they name no current value, such as a true "sold out".
#
# The workload's ledger says whether the data may have justified a refusal at some moment of the operation. The error
# must also be meant as one: it has the status or the code of a conflict, or else the words with which the system
# usually refuses. An error such as "no quorum" is no service, even for an item that is sold out.


class CountsTrueRefusals(Checker):
    """A checker of service. Without a workload, as for a history file, a refusal must name the current value."""

    _workload: Workload | None = None

    def _for_workload(self, workload: Workload) -> Self:
        informed = copy(self)
        informed._workload = workload
        return informed

    def _answers(self, history: History) -> Answers:
        """Returns the client operations, in which the true refusals are served."""
        answers, refusals = client_answers(history), true_refusals(history, self._workload)
        if not refusals:
            return answers
        rows = zip(answers.index, answers.served, strict=True)
        return replace(answers, served=bytearray(is_served or event in refusals for event, is_served in rows))


def true_refusals(history: History, workload: Workload | None) -> set[int]:
    """Returns the indices of their invocations."""
    if workload is None or (ledger := workload._ledger_of_conditions()) is None:
        return set()
    declined = dict(_declined(history, ledger.conditional))
    justified = _justified(history, ledger, declined) if declined else set()
    usual = _usual_wordings(history, declined, justified)
    return {
        event
        for event in justified
        if _is_conflict(declined[event]) or (declined[event].kind, error_wording(declined[event].error)) in usual
    }


def _declined(history: History, functions: Collection[str]) -> Iterator[tuple[int, Attempt]]:
    """Yields the failures that may be refusals. A client that names current values would have named one here."""
    answers = client_answers(history)
    failed = [row for row, outcome in enumerate(answers.outcome) if outcome == Type.FAIL]
    failed = [row for row in failed if answers.fs[answers.f[row]] in functions]
    naming_values = {answers.f[row] for row in failed if answers.served[row]}
    for row in (row for row in failed if not answers.served[row]):
        for attempt in attempts.of_rows(history, [row]):
            if attempt.reply is Reply.DECLINED and (_is_conflict(attempt) or answers.f[row] not in naming_values):
                yield answers.index[row], attempt


def _is_conflict(declined: Attempt) -> bool:
    """An attempt with a status, or with a code of Maelstrom, is declined only if that means a conflict."""
    error = declined.error if isinstance(declined.error, Mapping) else {}
    return "status" in error or ("code" in error and "type" not in error)


class Justifications:
    """Feeds a ledger, and collects the invocations whose condition may have been false at some moment of the call."""

    def __init__(self, ledger: Ledger) -> None:
        self.justified: set[int] = set()
        self._ledger = ledger
        self._undecided: dict[int | None, Operation] = {}

    def take(self, event: Operation, *, is_asked: bool) -> None:
        """Only an invocation that `is_asked` can become `justified`, because following each would be slow."""
        self._ledger.take(event)
        self._undecided.pop(event.process, None)
        if is_asked and event.type is Type.INVOKE:
            self._undecided[event.process] = event
        for op in [op for op in self._undecided.values() if self._ledger.may_refuse(op)]:
            self.justified.add(self._undecided.pop(op.process).index)


def _justified(history: History, ledger: Ledger, declined: Collection[int]) -> set[int]:
    justifications = Justifications(ledger)
    for event in client_events(history):
        justifications.take(event, is_asked=event.index in declined)
    return justifications.justified


def client_events(history: History) -> Iterator[Operation]:
    return (event for event in history if event.process is not None and event.process >= 0)


def _usual_wordings(
    history: History, declined: Mapping[int, Attempt], justified: Collection[int]
) -> Sequence[tuple[str, str]]:
    """Returns for each kind its most frequent error between the faults, unless the data has ever contradicted it."""
    faults = fault_spans(history) if declined else []
    calm: dict[str, Counter[str]] = {}
    contradicted = set()
    for event, attempt in declined.items():
        if event not in justified:
            contradicted.add((attempt.kind, error_wording(attempt.error)))
        elif not any(fault.may_hold_at(attempt.completed_ns) for fault in faults):
            calm.setdefault(attempt.kind, Counter())[error_wording(attempt.error)] += 1
    commonest = ((kind, counts.most_common(1)[0][0]) for kind, counts in calm.items())
    return [usual for usual in commonest if usual not in contradicted]


# Whether so few operations succeeded that a run says little about the system, as with a client that is misdirected.
#
# Only failures that nothing explains count. The condition of an operation, a conflict between transactions, a rate
# limit, a fault, an overload, and a node that never serves such requests can each make a correct system fail most of
# them.

_REDIRECTION = "MOVED"
"""The code with which Redis Cluster names the right node. Only a misdirected client gives up on it."""


def describe_few_successes(history: History, planned: Planned) -> str:
    """Says what failed if too little succeeded, both before the first fault and in the whole load. Otherwise "".

    The time before the first fault may be a mere election, and the faults may explain the rest.
    """
    answers = client_answers(history)
    load = answers.between(0, load_end_ns(history))
    functions = {*attempts.unconditional_functions(history), *declared_effects(history)}
    rows = [row for row in load if answers.fs[answers.f[row]] in functions]
    if sum(answers.served[row] for row in rows) >= planned.served_min * len(rows):
        return ""
    tried = [attempt for attempt in attempts.of_rows(history, rows) if attempt.reply is not Reply.DECLINED]
    served = [attempt for attempt in tried if attempt.reply is Reply.SERVED]
    failed = _unexplained(tried, served, planned)
    injected_ns = (fault.injected_at_ns for fault in fault_spans(history) if fault.status is not Status.SKIPPED)
    calm_ns = min(injected_ns, default=load_end_ns(history))
    served_early = [attempt for attempt in served if attempt.completed_ns < calm_ns]
    failed_early = [attempt for attempt in failed if attempt.completed_ns < calm_ns]
    if not (served and _are_few(served, failed, planned) and _are_few(served_early, failed_early, planned)):
        return ""
    [(usual, times)] = Counter(error_wording(attempt.error) for attempt in failed).most_common(1)
    example = next(attempt for attempt in failed if error_wording(attempt.error) == usual)
    return (
        f"only {len(served):,} of {len(rows):,} operations succeeded, and few did without a fault; the most common "
        f"error ({times:,} times) is like {quoted_error(example.error)}"
    )


def _are_few(served: Sequence[Attempt], failed: Sequence[Attempt], planned: Planned) -> bool:
    return len(failed) >= TRIED and len(served) < planned.served_min * (len(served) + len(failed))


def _unexplained(tried: Sequence[Attempt], served: Sequence[Attempt], planned: Planned) -> list[Attempt]:
    """Returns the failures of the nodes that should have served them, unless the load itself may be the cause."""
    servers = {(attempt.kind, attempt.node) for attempt in served}
    kinds = {attempt.kind for attempt in served}
    owners = {(attempt.kind, key, attempt.node) for attempt in served for key in attempt.keys}
    owned = {(kind, key) for kind, key, _ in owners}

    def is_for_another_node(attempt: Attempt) -> bool:
        if attempt.field("code") == _REDIRECTION:
            return False
        is_replica = attempt.kind in kinds and (attempt.kind, attempt.node) not in servers
        if is_replica or function_of(attempt.kind) == TXN:  # a transaction spans keys, and so has no owner
            return is_replica
        subjects = [(attempt.kind, key) for key in attempt.keys]
        return any(subject in owned and (*subject, attempt.node) not in owners for subject in subjects)

    def is_caused_by_load(attempt: Attempt) -> bool:
        is_shed = not attempt.is_refusal or attempt.field("status") is not None  # HTTP sheds load with a status
        return attempts.is_contention(attempt.error) or (planned.may_overload and is_shed)

    failed = [attempt for attempt in tried if attempt.reply is not Reply.SERVED and not is_for_another_node(attempt)]
    if len(served) < TRIED:  # whatever the reason, so few show nothing
        return failed
    return [attempt for attempt in failed if not is_caused_by_load(attempt)]


# Quotes the errors that running servers returned while no fault was active. They explain a verdict, and decide none.

_ERRORS_QUOTED = 3

_NUMBER = re.compile(r"\d+")


class ServerErrors(NamedTuple):
    """The number of `errors` among so many `requests`. `commonest` has an example of each, with its count."""

    errors: int = 0
    requests: int = 0
    commonest: Sequence[tuple[str, int]] = ()

    @classmethod
    def of(cls, quoted: Iterable[tuple[str, int]], errors: int, requests: int) -> ServerErrors:
        """Adds up the counts of the errors that differ only in their numbers."""
        counts, examples = Counter[str](), dict[str, str]()
        for quote, count in quoted:
            counts[examples.setdefault(error_wording(quote), quote)] += count
        return cls(errors, requests, tuple(counts.most_common(_ERRORS_QUOTED)))

    def __str__(self) -> str:
        quotes = "; ".join(f"{count:,} like {quote}" for quote, count in self.commonest)
        counts = f"{self.errors:,} of {self.requests:,} requests"
        return quotes and f"outside the faults, the servers answered {counts} with an error ({quotes})"


def errors_outside_faults(history: History) -> ServerErrors:
    answers, requests = client_answers(history), 0
    codes, indices = memoryview(history.core.codes("error")[0]), history.column("index")
    alike: defaultdict[tuple[int, int, int], list[int]] = defaultdict(list)  # each error is interpreted only once
    for start_ns, end_ns in attempts.calm_periods(fault_spans(history), sys.maxsize):
        requests += len(rows := answers.between(start_ns, end_ns))
        for row in (row for row in rows if not answers.served[row] and 0 <= answers.completed_ns[row] < end_ns):
            completion = history.completion(bisect_left(indices, answers.index[row])) or 0
            alike[answers.f[row], answers.outcome[row], codes[completion]].append(row)
    examples = ((attempt, len(rows)) for rows in alike.values() for attempt in attempts.of_rows(history, rows[:1]))
    quoted = [(quoted_error(attempt.error), count) for attempt, count in examples if attempt.is_server_error]
    return ServerErrors.of(quoted, sum(count for _, count in quoted), requests)


def error_wording(error: Any) -> str:
    """Returns an error without its numbers, such as a key or the time until the next try."""
    return _NUMBER.sub("", error_text(error))


# Recognizes a run in which the system denied the clients' requests, so that the login can be named as the cause.
#
# The words of an error choose only the explanation of a verdict, and never the verdict.

_PHRASES = (
    r"authenticat|authori[sz]|auth token|user name is empty",
    r"\b(?:no.?auth|noperm|wrongpass)\b|invalid password",
    r"access.(?:denied|refused)|no permission|permissions violation",
    r"etcdserver: permission denied|permission denied for",  # alone, these words may be about a server's files
    r"(?:demands|needs) a login|not accept the login",
    r"is not allowed to connect|pg_hba\.conf",  # no user may log in from the address of the clients
)
_PHRASE = re.compile("|".join(_PHRASES), re.IGNORECASE)

_SHARE_MIN = 0.25
"""The share of all operations that must be denied. A user who may only read is denied less than half of some loads."""

_ERRORS_SHOWN = 2
"""A client whose login is refused also tries without one, and only both errors together explain the cause."""


def describe_denials(history: History) -> str:
    """Says how many requests were denied, if they are most of those that were not served. Otherwise returns ""."""
    rows = rows_with_error(history, "type", _is_denial)
    if not rows:
        return ""
    answers = client_answers(history)
    if len(rows) < _SHARE_MIN * len(answers) or 2 * len(rows) <= answers.served.count(0):
        return ""
    texts = [error_text(error.get("text") or error)[:CHARS_MAX] for error in (history[row].error for row in rows)]
    examples = {error_wording(text): text for text in texts}
    words = "; ".join(examples[usual] for usual, _ in Counter(map(error_wording, texts)).most_common(_ERRORS_SHOWN))
    return f"the system denied {len(rows):,} of {len(answers):,} requests because of the clients' login ({words})"


def _is_denial(error: Mapping[str, Any]) -> bool:
    """An HTTP client has no options for a login, and its errors already name the status."""
    return "status" not in error and bool(_PHRASE.search(error_text(error)))


# Finds the faults of a script that were to last until a failover, and did not get one.
#
# A pass of such a run would be read as a statement about failovers. The waits of `await_failovers` are not meant: they
# only give a failover a chance, and a campaign's account records whether one happened.

_AFTER_TIME_UP = (
    "raise `patience` if a failover takes longer, aim the fault at `one_primary`, "
    "or name the command that promotes a standby with `promote`"
)


def missing_failovers(history: History, awaiting: Collection[str]) -> Iterator[Gap]:
    """`awaiting` has the IDs of the script's faults with `until: failover`."""
    if not awaiting:
        return
    ended = {wait.fault: wait for wait in waits(history)}
    for fault in (span.id for span in fault_spans(history) if span.id in awaiting):
        wait = ended.get(fault)
        if wait is None:
            fact = f"{fault} did not wait for its failover, because it had no effect or the load ended first"
            yield Gap(fact, "aim the fault at a node that it can affect, and let the load run to its end")
        elif wait.is_in_vain and wait.problem:
            yield Gap(f"no failover happened during {fault} ({wait.problem})", "correct the command in `promote`")
        elif wait.is_in_vain:
            yield Gap(f"no failover happened within {wait.seconds:.0f} s of {fault}", _AFTER_TIME_UP)
