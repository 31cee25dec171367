"""The rule for a pass, in one run and in many.

No other code may turn a checker's result into a pass, or withhold one for lack of coverage.

A violation fails a claim, whatever else happened. Without one, a claim passes only on this evidence:

1. The run reached its end, and the checker reached its verdict.
2. Every planned kind of fault took effect, under load, and each fault with `until: failover` got its failover.
3. The system served: each kind of operation succeeded, more than a few did, an update took effect, operations succeeded
   with each kind of fault, no service stopped for good, and in the end the system served as widely as before them.

A claim that judges unanswered requests too, such as `availability` or `no-crash`, does not need the third. Neither does
a known limit, whose evidence is the violation. Missing evidence makes the claim inconclusive.

What an unfinished wait might have undone is no violation. `harness.running.corrections` lists all that may
change a verdict afterwards.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import compress
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.nemesis import INTERCEPT
from splitbrain.harness.history.events import COMMAND, COMMANDS, PROBE, command_executions, command_requests, markers
from splitbrain.harness.history.faults import Effect, FaultSpan, fault_spans, phase_marks
from splitbrain.harness.history.operation import Operation, Type
from splitbrain.harness.test_output.results import BAD_REPORT, NO_CONTACT, NO_TESTS

if TYPE_CHECKING:
    from splitbrain.harness.documents.run import CoverageDocument, FamilyCoverageDocument
    from splitbrain.harness.history.answers import Answers
    from splitbrain.harness.history.history import History


TRIED = 20
"""If this many operations of one kind are attempted and none succeeds, the cause is not bad luck."""

# Advice names the settings of a plan, because commands differ in their options.
_MORE_LOAD = "raise `time` or the workload's `rate`"
_MORE_FAULTS = "raise `time`, or lower the faults' `interval`"
_CHECK_THE_LOAD = "check that the system starts, and that the client or test command matches it"
OWN_NODE = "run it on a node that no fault affects, in a role with `idle: true`"
_CHECK_RETRIES = "make it retry until the system serves again, or repair the system if it never does"
_CHECK_THE_ERROR = "remove the cause of that error, or lower `served_min` if the system is meant to fail so much"
_CHECK_OVERLOAD = "repair the system, or lower the workload's `rate` if it is overloaded"
_CHECK_RECOVERY = "repair the system, or raise `settle` or `recovery` if it only needs longer"
_CHECK_THE_LOGIN = "check the client's `user` and `password`, and that user's permissions"

_REASONS_SHOWN = 3

TOO_LITTLE = "too little was tested for a pass"
"""The beginning of the reason of a claim whose checker has passed it."""


@dataclass(frozen=True, slots=True)
class FamilyCoverage:
    """The coverage of one kind of fault: how many faults were applied, and how many operations ran during them.

    A fault's window is the time during which the fault was active. `ops` counts the operations invoked inside the
    window of an applied fault. `ok_ops` counts those operations that also succeeded before the window ended. `whys`
    lists the distinct reasons why faults were not applied.

    If a fault restarts nodes, the window is extended to the next fault of the family, because lost data shows only
    after the restart. The same applies if no operation succeeded during faults of a node that no other can replace.
    A fault on one request may last only a moment, so its window is extended too, and an operation may outlast it.

    A test command may last as long as the whole load, so it counts if it overlaps the window. If the requests of the
    commands were observed, `requests` has the numbers of those sent and served in the extended windows.
    `unconnected` counts those of them that failed to connect.

    `failed_commands` has the error of each operator command that ran and never succeeded. `remaining` lists the nodes
    that a rolling series did not reach. `unreached` lists the faults of the script that never began.
    `leaders` has the values of `LEADER` in the applied faults, with "" for a fault that lacks it.
    """

    applied: int
    skipped: int
    indeterminate: int
    ops: int
    ok_ops: int
    whys: tuple[str, ...] = ()
    requests: tuple[int, int] | None = None
    unconnected: int = 0
    failed_commands: Mapping[str, str] = field(default_factory=dict)
    remaining: Sequence[str] = ()
    unreached: Sequence[str] = ()
    leaders: frozenset[str] = frozenset()
    are_interceptions: bool = False

    def to_json(self) -> FamilyCoverageDocument:
        document: FamilyCoverageDocument = {
            "applied": self.applied,
            "skipped": self.skipped,
            "indeterminate": self.indeterminate,
            "ops": self.ops,
            "ok_ops": self.ok_ops,
        }
        if self.requests:
            document["requests"], document["served"] = self.requests
        return document


@dataclass(frozen=True, slots=True)
class Coverage:
    """The coverage of a run: counts of client operations, in total and during each kind of fault in the plan.

    `vain` lists the kinds of operation that never succeeded, each with its number of invocations.
    `errors` describes the most common error of each such kind. If no operation succeeded at all, `errors[None]`
    describes the most common error overall. `vain_commands` says how each test command ended that never succeeded.

    `requests` and `unconnected` are as in `FamilyCoverage`, for the whole load. `lapsed` maps each kind of work that
    did not succeed again after a fault to that fault. `is_outage` is true if such work still failed after the
    system's time to settle. `is_cut_short` is true if the run did not reach its end. `losses` describes what the
    system did before the faults and no longer does, which is an outage too. The modules `recovery` and `coverage`
    explain the other fields.
    """

    ops: int
    ok_ops: int
    failed_ops: int
    families: Mapping[str, FamilyCoverage]
    vain: Mapping[str, int] = field(default_factory=dict)
    errors: Mapping[str | None, str] = field(default_factory=dict)
    vain_commands: Mapping[str, str] = field(default_factory=dict)
    requests: tuple[int, int] | None = None
    unconnected: int = 0
    lapsed: Mapping[str, str] = field(default_factory=dict)
    is_outage: bool = False
    is_cut_short: bool = False
    losses: Sequence[str] = ()
    stops: Mapping[str, int] = field(default_factory=dict)
    unserved_reads: int = 0
    uncommitted_updates: int = 0
    unlike_node: str = ""
    refusals: str = ""
    is_mostly_refused: bool = False
    few_successes: str = ""
    not_compared: Sequence[str] = ()
    missing_failovers: Sequence[Gap] = ()
    denials: str = ""

    def missing(self, *, answered: bool = True) -> str:
        """Returns why the coverage is insufficient for a pass, or an empty string if the coverage is sufficient.

        If `answered` is true, some operation must have succeeded during the faults of each family. Otherwise an
        invocation during those faults is enough. Availability claims use the weaker rule, because they also judge
        requests that got no response.
        """
        return "; ".join(gap.fact for gap in gaps(self, needs_service=answered))

    @property
    def lacks_only_success_in_faults(self) -> bool:
        """Whether the coverage is insufficient, but one successful operation during each kind of fault would do."""
        if all(family.ok_ops for family in self.families.values()) or not self.missing():
            return False
        served = {name: replace(family, ok_ops=family.ok_ops or 1) for name, family in self.families.items()}
        return not replace(self, families=served).missing()

    def may_be_bad_luck(self, kind: str) -> bool:
        """Returns whether a kind of operation that never succeeded was tried too rarely to suspect a defect."""
        return self.vain[kind] < TRIED

    def to_json(self, *, answered: bool = True) -> CoverageDocument:
        """Returns the `coverage` object of a claim in verdict.json."""
        why = self.missing(answered=answered)
        document: CoverageDocument = {"complete": not why, "why": why, "ops": self.ops, "ok_ops": self.ok_ops}
        document["families"] = {name: family.to_json() for name, family in self.families.items()}
        if self.refusals:
            document["refusals"] = self.refusals
        if assumed := assumptions(self):
            document["assumptions"] = assumed
        if answered and self.is_outage:
            document["outage"] = True
        if answered and self.lacks_only_success_in_faults:
            document["lacks_only_success_in_faults"] = True
        return document


class Gap(NamedTuple):
    """A piece of evidence that a run lacks, and the change that would supply it."""

    fact: str
    advice: str


def decide(checked: Verdict, why: str, tested: Coverage, *, needs_service: bool) -> tuple[Verdict, str]:
    """Returns the verdict on a claim and its reason, given those of the claim's checker."""
    lacking = gaps(tested, needs_service=needs_service)
    is_undecided = checked is Verdict.INCONCLUSIVE or (checked is Verdict.PASS and lacking)
    if is_undecided and needs_service and tested.denials and not tested.is_cut_short:  # they cause the other gaps
        return Verdict.INCONCLUSIVE, _explained([Gap(tested.denials, _CHECK_THE_LOGIN)])
    if checked is Verdict.PASS and lacking:
        return Verdict.INCONCLUSIVE, f"{TOO_LITTLE}: {_explained(lacking)}"
    is_unserved = not tested.ok_ops or (needs_service and tested.is_outage)
    if checked is Verdict.INCONCLUSIVE and lacking and is_unserved:
        return checked, f"{why}: {_explained(lacking)}"
    if checked is Verdict.PASS:
        why = "; ".join([why, *assumptions(tested)])
    return checked, why


def assumptions(tested: Coverage) -> list[str]:
    """Returns the guesses without which a run would lack evidence."""
    assumed = list(tested.not_compared)
    for name, family in tested.families.items():
        if INFERRED in family.leaders:
            assumed.append(f"the {name} faults assumed that the node which sends the most messages is the leader")
        elif RANDOM in family.leaders:
            assumed.append(f"a random node stood in for the leader in {name} faults, while no leader was known")
    return assumed


def gaps(tested: Coverage, *, needs_service: bool) -> list[Gap]:
    """Returns the evidence for a pass that a run lacks."""
    if tested.is_cut_short:
        return [Gap("the run ended before its final checks", "run it again, to its end")]
    if not tested.ops:
        return [Gap("no client operation was invoked", _MORE_LOAD)]
    if needs_service and not tested.ok_ops:
        return [_nothing_succeeded(tested)]
    if needs_service and tested.requests and not tested.requests[1]:
        return [_unserved(tested.requests[0], tested.unconnected, "")]
    found = list(_each_kind_succeeded(tested)) if needs_service else []
    for nemesis, family in tested.families.items():
        name = INTERCEPT if family.are_interceptions else nemesis
        if faults_gaps := list(_faults_happened(name, family)):
            found += faults_gaps
        elif needs_service:
            found += _served_with_faults(name, family)
    if any(family.applied for family in tested.families.values()):  # otherwise, that is the only gap to name
        found = [*tested.missing_failovers, *found]
    if not needs_service:
        return found
    service = [*_served_under_load(tested), *_worked_again(tested)]
    if tested.is_outage:  # it is the usual cause of the other gaps, unless a kind of work has never succeeded
        return found if tested.vain or tested.vain_commands else [*service, *found]
    found = found or service
    if tested.few_successes and not found:
        return [Gap(tested.few_successes, _CHECK_THE_ERROR)]
    if found and tested.is_mostly_refused:
        advice = f"lower the workload's `rate` if the system has a rate limit; otherwise, {found[0].advice}"
        return [Gap(tested.refusals, advice), *found]
    return found


def _faults_happened(name: str, family: FamilyCoverage) -> Iterator[Gap]:
    tried = family.applied + family.skipped + family.indeterminate
    if not tried:
        yield Gap(f"no {name} was injected", _MORE_FAULTS)
        return
    if not family.applied:
        reasons = f" ({'; '.join(family.whys[:_REASONS_SHOWN])})" if family.whys else ""
        advice = "raise `time`, or aim the faults at nodes that they can affect"
        if family.are_interceptions:
            advice = "check the interception's `caller`, `callee` and `containing`, and that the request is sent"
        yield Gap(f"none of {tried} {name} faults is known to have been applied{reasons}", advice)
        return
    for command, why in family.failed_commands.items():
        yield Gap(f"the {name} command {command} never succeeded ({why})", "correct the command, or leave it out")
    if family.leaders == {UNKNOWN}:
        advice = "give the target a `leader` that works, or aim the faults at other nodes"
        yield Gap(f"no leader was known, so the {name} faults hit random nodes", advice)
    if family.unreached:
        advice = "raise `time`, make the tests last as long, or shorten the earlier faults"
        yield Gap(f"the load ended before {', '.join(family.unreached)} of the script could begin", advice)
    if family.remaining:
        yield Gap(f"the {name} did not reach {', '.join(family.remaining)}", _MORE_FAULTS)
    if not family.ops:
        yield Gap(f"no client operation was invoked inside a {name} window", _MORE_LOAD)


def _nothing_succeeded(tested: Coverage) -> Gap:
    was_served = tested.requests and tested.requests[1]
    has_faults = any(family.applied for family in tested.families.values())
    for command, ending in tested.vain_commands.items():
        fact = f"the test command {command} never exited with 0 ({ending})"
        if ending.endswith(NODE_STOPPED):
            return Gap(fact, OWN_NODE)
        if was_served and has_faults and not ending.startswith(PROVED_NOTHING):
            return Gap(fact, _CHECK_RETRIES)
    unknown = tested.ops - tested.failed_ops
    counts = f"of {tested.ops:,}, {tested.failed_ops:,} failed, {unknown:,} are indeterminate"
    return Gap(f"no client operation succeeded: {counts}{_error(tested, None)}", _CHECK_THE_LOAD)


def _each_kind_succeeded(tested: Coverage) -> Iterator[Gap]:
    for kind, count in tested.vain.items():
        advice = _MORE_LOAD if tested.may_be_bad_luck(kind) else _CHECK_THE_LOAD
        yield Gap(f"none of {count:,} {kind} operations succeeded{_error(tested, kind)}", advice)
    for command, ending in tested.vain_commands.items():
        if ending.startswith(PROVED_NOTHING):
            yield Gap(f"the test command {command} never succeeded ({ending})", "correct the command")
            continue
        advice = "find out why in its log, or raise `test_timeout` if it only needs longer"
        advice = OWN_NODE if ending.endswith(NODE_STOPPED) else advice
        yield Gap(f"the test command {command} never exited with 0 ({ending})", advice)


def _served_with_faults(name: str, family: FamilyCoverage) -> Iterator[Gap]:
    if not family.ok_ops:
        fact = f"none of {family.ops} client operations succeeded during the {name} faults"
        yield Gap(fact, "raise `time` or the faults' `interval`, aim the faults at fewer nodes, or set `keep_quorum`")
    elif family.requests and not family.requests[1]:
        yield _unserved(family.requests[0], family.unconnected, f" since the first {name}")


def _unserved(sent: int, unconnected: int, since: str) -> Gap:
    if not sent:
        advice = "check that the tests are not skipped, and that they last as long as the faults"
        return Gap(f"the test commands sent no request to the system{since}", advice)
    failed = f" (the connection was refused or timed out for {unconnected:,})" if unconnected else ""
    return Gap(f"the system served none of the {sent:,} requests of test commands{since}{failed}", _CHECK_THE_LOAD)


def _served_under_load(tested: Coverage) -> Iterator[Gap]:
    if tested.uncommitted_updates:
        yield Gap(f"none of {tested.uncommitted_updates:,} updates is known to have taken effect", _CHECK_THE_LOAD)
    if tested.unserved_reads:
        yield Gap(f"none of {tested.unserved_reads:,} reads during the load succeeded", _CHECK_THE_LOAD)
    for kind, since_ns in tested.stops.items():
        fact = f"no {kind} succeeded from {since_ns / 1e9:.1f} s, before any fault, to the end of the load"
        yield Gap(fact + _error(tested, kind), _CHECK_OVERLOAD)


def _worked_again(tested: Coverage) -> Iterator[Gap]:
    for loss in tested.losses:
        yield Gap(loss, _CHECK_RECOVERY)
    for kind, fault in tested.lapsed.items():
        is_untried = kind == REQUEST and not tested.is_outage
        advice = "make the tests outlast the faults, or add a `final` command" if is_untried else _CHECK_RECOVERY
        yield Gap(f"no {kind} succeeded after {fault}{_error(tested, kind)}", advice)
    if tested.unlike_node:
        yield Gap(tested.unlike_node, "raise `concurrency` to the number of nodes, so that the checkers see each")


def _error(tested: Coverage, kind: str | None) -> str:
    return f"; {error}" if (error := tested.errors.get(kind)) else ""


def _explained(lacking: Sequence[Gap]) -> str:
    """Joins the facts, and adds the advice for the first, which often causes the others."""
    return f"{'; '.join(gap.fact for gap in lacking)}. To change that, {lacking[0].advice}"


# When each kind of work was last tried, and when it last succeeded.
#
# A kind is a function of the workload, such as `write`, a test command, or the requests that test commands send.

_NEVER = -1

REQUEST = "request of a test command"

PROVED_NOTHING = "it proved nothing"
"""The ending of a command whose exit with 0 does not count, as when it has run no test."""

NODE_STOPPED = "a fault stopped its node"
"""Why a command was killed, if its time was not up."""


@dataclass(slots=True)
class Latest:
    """The invocation times of the last attempt and of the last success."""

    tried_ns: int = _NEVER
    served_ns: int = _NEVER

    def add(self, invoked_ns: int, is_served: bool) -> None:
        self.tried_ns = max(self.tried_ns, invoked_ns)
        if is_served:
            self.served_ns = max(self.served_ns, invoked_ns)


def latest_of_operations(history: History, answers: Answers) -> dict[str, Latest]:
    """Returns the latest outcomes of each function of the workload.

    Probes count too, but cannot stand in for final reads that failed, because no checker sees what a probe has read.
    """
    tried = dict(zip(answers.f, answers.invoked_ns, strict=True))
    served = dict(compress(zip(answers.f, answers.invoked_ns, strict=True), answers.served))
    found = {answers.fs[f]: Latest(tried_ns, served.get(f, _NEVER)) for f, tried_ns in tried.items()}
    found.pop(COMMAND, None)
    probed = _outside_final_reads(history, found)
    for probe in markers(history, PROBE):
        if latest := probed.get(str(probe.value.get("f"))):
            latest.add(probe.value["at_ns"], bool(probe.value["served"]))
    return found


def unconfirmed_functions(history: History, answers: Answers) -> set[str]:
    """Returns the functions that once worked, and for which only a probe can show that they outlasted the faults."""
    last_ns = max((fault.end_ns for fault in _survivable(fault_spans(history))), default=_NEVER)
    latest = _outside_final_reads(history, latest_of_operations(history, answers))
    return {f for f, last in latest.items() if _NEVER < last.served_ns < last_ns}


def _outside_final_reads(history: History, latest: Mapping[str, Latest]) -> Mapping[str, Latest]:
    final = phase_marks(history).get("final")
    return {f: last for f, last in latest.items() if final is None or last.tried_ns < final.time}


def latest_of_commands(history: History) -> dict[str, Latest]:
    """Returns the latest outcomes of the test commands, and of their requests."""
    selected = _selected(history)
    found: dict[str, Latest] = {}
    requests = Latest()
    final_ns = []
    for kind, invoked, completed in workload_executions(history):
        is_ok = completed is not None and completed.type is Type.OK
        found.setdefault(f"test command {kind}", Latest()).add(invoked.time, is_ok)
        is_remote_check = invoked.key in selected.get("final", ()) and invoked.key not in selected.get("local", ())
        if is_ok and is_remote_check:  # the requests of final commands are not counted
            final_ns.append(invoked.time)
    for sent_ns, sent, served in command_requests(history):
        if sent:
            requests.add(sent_ns, served > 0)
    final = phase_marks(history).get("final")
    # Requests that were seen after the system had settled say more than the exit code of a final command.
    if final_ns and (final is None or requests.tried_ns < final.time):
        requests.add(max(final_ns), True)
    return found | {REQUEST: requests}


def lapsed_kinds(latest: Mapping[str, Latest], faults: Sequence[FaultSpan]) -> dict[str, str]:
    """Returns the kinds that were tried after a fault ended, and never succeeded since, each with that fault.

    Nothing repeats the requests of a command that runs once, so they also lapse if the last one failed during a fault.
    """
    found: dict[str, str] = {}
    for fault in _survivable(faults):
        for kind, last in latest.items():
            gave_up = kind == REQUEST and last.served_ns < last.tried_ns and fault.may_hold_at(last.tried_ns)
            if gave_up or last.served_ns < fault.end_ns <= last.tried_ns:
                found.setdefault(kind, fault.id)
    return found


def _survivable(faults: Sequence[FaultSpan]) -> list[FaultSpan]:
    """Returns the applied faults, or none if one damaged files: the system may then rightly stop for good."""
    applied = [fault for fault in faults if fault.applied]
    return [] if any(fault.has(Effect.DAMAGES) for fault in applied) else applied


def vain_commands(history: History) -> dict[str, str]:
    """Returns the test commands that never exited with 0, each with the way in which it last ended."""
    endings: dict[str, str] = {}
    succeeded = set()
    for kind, _, completed in workload_executions(history):
        if completed is not None and completed.type is Type.OK:
            succeeded.add(kind)
        else:
            endings[kind] = _ending(completed)
    return {kind: ending for kind, ending in endings.items() if kind not in succeeded}


def killed_by_faults(history: History) -> list[str]:
    """Returns the test commands that never exited with 0, and were last killed together with their node."""
    return [command for command, ending in vain_commands(history).items() if ending.endswith(NODE_STOPPED)]


def workload_executions(history: History) -> Iterator[tuple[str, Operation, Operation | None]]:
    """Yields the kind and the events of the test commands, if they are the workload.

    Other claims do not depend on a final command.
    """
    selected = _selected(history)
    for invoked, completed in command_executions(history):
        if (invoked.process or 0) >= 0:
            yield _kind(invoked, selected), invoked, completed


def _selected(history: History) -> Mapping[str, Any]:
    return next((op.value for op in markers(history, COMMANDS)), {})


def _kind(invoked: Operation, selected: Mapping[str, Any]) -> str:
    """Returns a command's name. Commands of a template that the seed picks, and that its ending may kill, are one."""
    name = str(invoked.key)
    return f"{name.partition('/')[0]}/*" if name in selected.get("interchangeable", ()) else name


def _ending(completed: Operation | None) -> str:
    error = completed.error if completed is not None and isinstance(completed.error, Mapping) else {}
    if "status" in error:
        return f"it exited with {error['status']}"
    if error.get("type") == "killed":
        return f"it was killed: {error.get('text', 'no reason is known')}"
    if error.get("type") in (NO_TESTS, NO_CONTACT, BAD_REPORT):
        return f"{PROVED_NOTHING}: {error.get('text')}"
    return str(error.get("text") or "it did not end")


# What one run showed (`result_of`), and what many runs show together (`Tally`). See docs/verdicts.md.


class RunResult(NamedTuple):
    """What a run showed. An outage is an inconclusive result in which the system did not work again."""

    verdict: Verdict
    why: str = ""
    is_outage: bool = False


def result_of(claims: Sequence[RunResult], problem: str | None, about: Sequence[RunResult] | None = None) -> RunResult:
    """Returns what a run showed `about` some of its `claims`, by default all. `problem` is a failure of the harness.

    The other claims matter too. An error in any of them leaves only violations standing, and an outage in any of them
    is the reason why a claim is inconclusive.
    """
    about = claims if about is None else about
    verdict = Verdict.worst(claim.verdict for claim in about)
    if verdict is not Verdict.FAIL:
        if problem:
            return RunResult(Verdict.ERROR, problem)
        if errors := [claim for claim in claims if claim.verdict is Verdict.ERROR]:
            return errors[0]
    if verdict is Verdict.INCONCLUSIVE and (outages := [claim for claim in (*about, *claims) if claim.is_outage]):
        return outages[0]
    return next((claim for claim in about if claim.verdict is verdict), RunResult(verdict, "no claim was checked"))


class _HasResult(Protocol):
    @property
    def verdict(self) -> Verdict: ...

    @property
    def is_outage(self) -> bool: ...


@dataclass(slots=True)
class Tally[Run]:
    """The number of runs with each verdict, and the runs that decided nothing. `inconclusive` includes `outages`."""

    count: Counter[Verdict] = field(default_factory=Counter)
    errors: list[Run] = field(default_factory=list)
    inconclusive: list[Run] = field(default_factory=list)
    outages: list[Run] = field(default_factory=list)

    @staticmethod
    def of[Counted: _HasResult](runs: Iterable[Counted]) -> Tally[Counted]:
        tally: Tally[Counted] = Tally()
        for run in runs:
            tally.add(run, run)
        return tally

    def add(self, run: Run, result: _HasResult) -> None:
        """Counts a result. `run` is whatever the caller needs to name the run later."""
        self.count[result.verdict] += 1
        if result.verdict is Verdict.ERROR:
            self.errors.append(run)
        elif result.verdict is Verdict.INCONCLUSIVE:
            self.inconclusive.append(run)
            if result.is_outage:
                self.outages.append(run)

    @property
    def runs(self) -> int:
        return self.count.total()

    @property
    def passes(self) -> int:
        return self.count[Verdict.PASS]

    @property
    def veto(self) -> Verdict | None:
        """The verdict that no number of passes can improve, if there is one."""
        if self.count[Verdict.FAIL]:
            return Verdict.FAIL
        if self.count[Verdict.ERROR]:
            return Verdict.ERROR
        return Verdict.INCONCLUSIVE if self.outages else None

    def verdict(self, *, is_enough: bool) -> Verdict:
        """Returns the verdict on all runs. `is_enough` says whether they meet the caller's own threshold."""
        return self.veto or (Verdict.PASS if is_enough else Verdict.INCONCLUSIVE)


# What a run was meant to do, as far as its history does not show that.

REMAINING = "remaining"
"""The field of a fault's `resolved` that lists the nodes which a rolling series has yet to reach."""

LEADER, UNKNOWN, RANDOM, INFERRED = "leader", "unknown", "random", "inferred"
"""The field of `resolved`, and its values, for a fault that needed a leader which the target had not reported.

`RANDOM` replaces `UNKNOWN` where a pass may rest on the node that stood in: in a script, or among other targets.
"""


@dataclass(frozen=True, slots=True)
class Planned:
    """The facts of a plan that the rule for a pass needs. The defaults suit a history without a plan."""

    roles: Collection[Sequence[str]] = ()
    """The nodes of each role."""

    listed: Collection[str] = ()
    """The families whose faults the plan lists one by one. A rolling series then ends where the list does."""

    marks_end: bool = False
    """Whether the history is that of a whole run, whose last phase is `end`."""

    awaits_every_node: bool = True
    """Whether the run waits for a node that lacks a write which another has. Some stored runs did not."""

    recorded_outage: str = ""
    """The words of a stored verdict's outage, if that stands (`migrations.Recording`)."""

    scripted: Collection[str] = ()
    """The IDs of the faults that the plan's script is to inject."""

    awaiting_failovers: Collection[str] = ()
    """Those of them that have `until: failover`."""

    served_min: float = 0.0
    """The share of operations that must succeed (see `few_successes`)."""

    may_overload: bool = False
    """Whether requests arrive at a fixed rate, or nodes have a capacity, so that requests may be shed or time out."""

    sweeping: Collection[str] = ()
    """The families that sweep all crash points. Their hits in the first start do not suffice for a pass."""
