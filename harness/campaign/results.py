# mypy: disallow-any-explicit
"""The results of a campaign, computed from its record: failures, confidence in each claim, and the verdict.

`harness.batch.failure_identity` defines the same failure. Runs also show different failures if their workloads differ
and the evidence names neither a subject nor a cause. Faults divide only the crashes without a cause. An outage that
only ever came with one crash is a symptom of that crash. A *call* is one invocation of the command.
"""

from collections import Counter
from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache
from math import sqrt

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.json_types import VerdictName
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.evidence import bound_in_words, rate_bound
from splitbrain.harness.batch.failure_identity import OUTAGES, KnownFailure, fingerprint
from splitbrain.harness.campaign import situations, surprises
from splitbrain.harness.campaign.account_document import experiments, untried_faults
from splitbrain.harness.campaign.caveats import excused_exits, refused_features, server_errors, with_own_options
from splitbrain.harness.campaign.essentials import standing
from splitbrain.harness.campaign.essentials.standing import counted_runs
from splitbrain.harness.campaign.isolation import isolation_table, system_of
from splitbrain.harness.campaign.mistakes import first_mistake
from splitbrain.harness.campaign.recording import latest_changes, log_notes, never_hit, record_of_build
from splitbrain.harness.contracts.workload import FORMER_NAMES
from splitbrain.harness.documents.campaign import (
    Amplification,
    CampaignClaim,
    CampaignCoverage,
    CampaignDocument,
    CampaignFailure,
    KnownLimit,
    MissingFault,
    OverloadResult,
    OverloadSummary,
    Symptom,
)
from splitbrain.harness.history.events import CRASH, FAILED_RESTART, NO_CRASH, NO_RECOVERY
from splitbrain.harness.history.faults import Effect, installed_description
from splitbrain.harness.impact.overload import AMPLIFIED, Ratio
from splitbrain.harness.search.overload import TippingPoint
from splitbrain.harness.search.record import FORMAT, Record
from splitbrain.harness.search.recorded_run import Failure, Run, without_repeats
from splitbrain.harness.verdicts.rule import RunResult, Tally

# Estimates how easily the failure of a run recurs with other seeds. `explain` and `verify` need fewer runs if it does.
#
# The estimate comes from the record alone, and costs no run.

_RATE_IF_EXACT, _RATE_IF_TIMED = 0.9, 0.2
"""The expected share of a failing run's variations that fail too.

The hit of a sweep finds its moment again, whereas a fault at a fixed time meets it only by luck. The bug of the guide
recurred in 12 of 12 variations of the former, and in 12 of 75 of the latter.
"""

_EXPECTATION_RUNS = 3
"""The number of runs that weigh as much as the expected rate. One lucky run then does not outweigh it."""


class Recurrence:
    """The passing runs of a campaign, counted by their kind of plan."""

    def __init__(self, runs: Iterable[Run] = ()) -> None:
        self._passed = Counter(_kind_of_plan(run) for run in runs if run.verdict is Verdict.PASS)

    def easiest_first(self, failed: Sequence[Run]) -> list[Run]:
        """Sorts the runs of one failure. Among equals, the one with the fewest operations is the easiest to read."""
        failures = Counter(map(_kind_of_plan, failed))

        def rate(run: Run) -> float:
            kind = _kind_of_plan(run)
            expected = _RATE_IF_TIMED if _depends_on_timing(run) else _RATE_IF_EXACT
            runs = failures[kind] + self._passed[kind]
            return (failures[kind] + expected * _EXPECTATION_RUNS) / (runs + _EXPECTATION_RUNS)

        return sorted(failed, key=lambda run: (-rate(run), run.ops, run.seed))


def _kind_of_plan(run: Run) -> Hashable:
    return run.target, run.workload, run.schedule, run.attempt.part if run.attempt else 0


def _depends_on_timing(run: Run) -> bool:
    """Returns whether a run had a fault that no sweep has placed."""
    counts = run.attempt.faults if run.attempt else ()
    swept = {count.family for count in counts if count.times and count.disturbance.place.is_swept}
    return not swept.issuperset(run.applied)


PROBLEMS_MAX = 20
_RUNS_LISTED = 12

_NO_EFFECT = "it took effect in no run that was judged"

_KINDS = {
    "damaged files": (Effect.DAMAGES,),
    "a restart": (Effect.RESTARTS,),
    "a delay or an outage": (Effect.CUTS, Effect.DEGRADES, Effect.PAUSES),
    "a clock fault": (Effect.SKEWS,),
}

_DOWNTIME = (*OUTAGES, NO_RECOVERY, "unhealthy", "unavailable")
"""The anomaly types that a crashed node explains."""


@dataclass(slots=True)
class Finding:
    """A distinct failure, with the runs in which the failure occurred, oldest first.

    `needs` are the kinds of fault that took effect in all of these runs. `variant` has the kinds of the first run, if
    an earlier finding has the same `failure` under other kinds. `also` holds the other ways in which the failure
    showed, by their fingerprints.
    """

    failure: Failure
    runs: list[Run] = field(default_factory=list)
    needs: frozenset[str] = frozenset()
    variant: frozenset[str] = frozenset()
    also: dict[str, Finding] = field(default_factory=dict)
    recurrence: Recurrence = field(default_factory=Recurrence, compare=False, repr=False)

    @property
    def fingerprint(self) -> str:
        """A hash that identifies the finding within its campaign."""
        return (
            fingerprint(self.failure.fingerprint, "", "", "", self.variant)
            if self.variant
            else self.failure.fingerprint
        )

    @property
    def smallest(self) -> Run:
        """The saved run with the fewest operations that has the first symptom."""
        return min(self._presentable(), key=lambda run: (run.ops, run.seed))

    @property
    def best(self) -> Run:
        """The saved run with the first symptom whose failure recurs most easily."""
        return self.recurrence.easiest_first(self._presentable())[0]

    def shown(self, record: Record, call: int) -> Run:
        """Returns the run that invocation number `call` presents and reduces.

        `splitbrain test` is repeated after changes, so it presents a run of its own.
        """
        own = [run for run in self._presentable() if run.call == call]
        return self.recurrence.easiest_first(own)[0] if own and record.is_test(call) else self.best

    def _presentable(self) -> list[Run]:
        alike = [run for run in self.runs if self._message_in(run) is not None] or self.runs
        return [run for run in alike if run.folder] or alike

    def _message_in(self, run: Run) -> str | None:
        return next((shown.message for shown in run.failures if shown.fingerprint == self.failure.fingerprint), None)

    def _add(self, run: Run, failure: Failure) -> None:
        if not self.runs or self.runs[-1] is not run:
            self.runs.append(run)
        if failure.fingerprint != self.failure.fingerprint:
            self.also.setdefault(failure.fingerprint, Finding(failure, recurrence=self.recurrence)).runs.append(run)

    def times(self, call: int) -> int:
        """Returns how many runs showed this failure during invocation number `call` of `splitbrain campaign`."""
        return sum(run.call == call for run in self.runs)

    def to_json(self, call: int, shown: Run | None = None) -> CampaignFailure:
        """Returns this failure as an item of the `failures` list in the campaign's JSON document."""
        first, best = self.runs[0], shown or self.best
        others = [symptom.to_json(call) for symptom in self.also.values()]
        return {
            "fingerprint": self.fingerprint,
            "target": first.target,
            "claim": self.failure.claim,
            "workload": first.workload,
            "anomaly": self.failure.anomaly,
            "subject": self.failure.subject,
            "cause": self.failure.cause,
            "needs": sorted(self.needs),
            "message": self._message_in(best) or "",
            "times": len(self.runs),
            "here": self.times(call),
            "new": first.call == call or any(symptom["new"] for symptom in others),
            "first_seed": first.seed,
            "last_at_s": self.runs[-1].at_s,
            "nemeses": list(best.nemeses),
            "applied": [family for family in best.nemeses if family in best.applied],
            "seed": best.seed,
            "command": best.command,
            "run": best.folder,
            "first_run": first.folder,
            "runs": [run.folder for run in reversed(self.runs) if run.folder][:_RUNS_LISTED],
            "also": list(map(_as_symptom, others)),
        }


def _as_symptom(failure: CampaignFailure) -> Symptom:
    return {
        "fingerprint": failure["fingerprint"],
        "claim": failure["claim"],
        "workload": failure["workload"],
        "anomaly": failure["anomaly"],
        "message": failure["message"],
        "times": failure["times"],
        "here": failure["here"],
        "new": failure["new"],
        "seed": failure["seed"],
        "run": failure["run"],
    }


def findings(runs: Iterable[Run]) -> list[Finding]:
    """Returns the distinct failures."""
    runs = list(runs)
    recurrence = Recurrence(runs)
    shown = [(run, failure, _identity(run, failure)) for run in runs for failure in _symptoms(run)]
    faultless = {identity for run, _, identity in shown if not run.applied}
    found: dict[Hashable, list[Finding]] = {}
    for run, failure, identity in shown:
        kinds = frozenset(map(_kind, run.applied))
        is_divided = _is_silent_crash(failure) and identity not in faultless
        alike = found.setdefault(identity, [])
        finding = next((earlier for earlier in alike if earlier.needs & kinds or not is_divided), None)
        if finding is None:
            finding = Finding(failure, needs=kinds, variant=kinds if alike else frozenset(), recurrence=recurrence)
            alike.append(finding)
        finding.needs &= kinds
        finding._add(run, failure)
    return _without_consequences([finding for alike in found.values() for finding in alike])


def _is_silent_crash(failure: Failure) -> bool:
    """Returns whether a node crashed without a fatal error. Only their faults tell such crashes apart."""
    return failure.anomaly in (CRASH, FAILED_RESTART) and not failure.cause


def _symptoms(run: Run) -> Iterable[Failure]:
    return {failure.fingerprint: failure for failure in run.failures}.values()


def _identity(run: Run, failure: Failure) -> Hashable:
    known = KnownFailure.named(failure.claim, failure.anomaly, failure.subject, failure.cause)
    workload = FORMER_NAMES.get(run.workload, run.workload)
    return run.target, failure.claim, known.identity, "" if known.name else workload


def _without_consequences(found: Sequence[Finding]) -> list[Finding]:
    """Makes each outage a symptom of the crash that occurred in all of its runs, if there is such a crash."""
    crashes = [
        (finding, set(map(id, finding.runs))) for finding in found if finding.failure.anomaly in (CRASH, FAILED_RESTART)
    ]
    distinct = []
    for finding in found:
        suspects = crashes if finding.failure.anomaly in _DOWNTIME else ()
        crash = next((crash for crash, runs in suspects if runs.issuperset(map(id, finding.runs))), None)
        if crash is None:
            distinct.append(finding)
        else:
            crash.also |= {finding.fingerprint: finding, **finding.also}
    return distinct


@cache
def _kind(family: str) -> str:
    """Returns the kind of a fault family. One defect often shows under all families of a kind."""
    if family not in plugins.names("nemeses"):  # the record may come from another installation
        return family
    description = installed_description(family)
    return next((kind for kind, effects in _KINDS.items() if description.has(*effects)), family)


@dataclass(slots=True)
class ClaimSummary:
    """The number of runs with each verdict, for one claim of one target.

    `count` covers the whole campaign, and `here` and `tally` cover one invocation of the command.
    """

    target: str
    claim: str
    count: Counter[Verdict] = field(default_factory=Counter)
    here: Counter[Verdict] = field(default_factory=Counter)
    excused: int = 0
    """The number of passing runs that may hide a data loss (see `Run.excused`). These runs add no confidence."""
    tally: Tally[Run] = field(init=False)

    def __post_init__(self) -> None:
        self.tally = Tally(self.here)

    @property
    def verdict(self) -> Verdict:
        """The claim's verdict in this invocation of the command. One pass is enough."""
        return self.tally.verdict(is_enough=self.tally.passes > 0)

    def to_json(self) -> CampaignClaim:
        """Returns this summary as an item of the `claims` list in the campaign's JSON document."""
        runs, clean, violated = self.count.total(), self.count[Verdict.PASS], self.count[Verdict.FAIL]
        share = f"violated in {violated} of {runs} run{'s' * (runs != 1)}"
        uncounted = f" ({self.excused} more passed, but could hide a loss)" if self.excused else ""
        return {
            "target": self.target,
            "claim": self.claim,
            "runs": runs,
            "clean": clean,
            "excused": self.excused,
            "violated": violated,
            "unanswered": runs - clean - violated,
            "errors": self.count[Verdict.ERROR],
            "here": self.tally.runs,
            "verdict": self.verdict.value if self.tally.runs else None,
            "bound": None if violated else round(rate_bound(clean - self.excused), 6),
            "sure": share if violated else bound_in_words(clean - self.excused) + uncounted,
        }


def promises(runs: Iterable[Run], call: int) -> list[ClaimSummary]:
    """Returns a summary of every claim that was checked, sorted by target and claim."""
    found: dict[tuple[str, str], ClaimSummary] = {}
    runs = list(runs)
    exited = {run.target for run in runs if NO_CRASH in run.claims}
    for run in runs:
        results = {claim: run.result_for(checked) for claim, checked in run.claims.items()}
        if run.target in exited:
            # A run has a verdict on `no-crash` only if a node exited. In any other run that was judged, the claim held.
            is_judged = run.verdict is not Verdict.INCONCLUSIVE
            results.setdefault(NO_CRASH, run.result_for(Verdict.PASS) if is_judged else RunResult(run.verdict))
        for claim, result in results.items():
            if not (run.searches and run.is_evidence) and result.verdict is not Verdict.FAIL:
                continue
            promise = found.setdefault((run.target, claim), ClaimSummary(run.target, claim))
            promise.count[result.verdict] += 1
            promise.excused += result.verdict is Verdict.PASS and claim in run.excused
            if run.call == call:
                promise.tally.add(run, result)
    return [found[name] for name in sorted(found)]


def coverage(runs: Sequence[Run]) -> CampaignCoverage:
    """Returns the number of runs for each workload, fault family and cluster size."""
    asked = Counter(family for run in runs for family in run.nemeses)
    applied = Counter(family for run in runs for family in run.applied)
    return {
        "workloads": dict(sorted(Counter(run.workload for run in runs).items())),
        "faults": {family: {"runs": asked[family], "applied": applied[family]} for family in sorted(asked)},
        "nodes": {str(nodes): number for nodes, number in sorted(Counter(run.nodes for run in runs).items())},
        "mixes": len({(run.target, run.workload, run.nemeses) for run in runs}),
    }


def document(
    name: str, record: Record, call: int, seconds: float, missing: Mapping[str, Mapping[str, str]] | None = None
) -> CampaignDocument:
    """Returns the campaign's results as a JSON document.

    `missing` has an entry for each target. The entry maps each fault family that could not be tested to the reason.
    """
    here = [run for run in record.runs if run.call == call]
    searched = [run for run in record.runs if not run.is_measuring]
    searched_here = [run for run in searched if run.call == call]
    measuring = [run for run in here if run.is_measuring]
    broken = [run for run in here if run.problem]
    build = record_of_build(record, call)
    searched_in_build = [run for run in build.runs if not run.is_measuring]
    left = standing.missing(record, call)
    demanded = [item for item in left if item.target]
    worst = verdict_of(record, call)
    distinct = findings(record.runs)
    counted = set(map(id, build.runs))
    found = [_with_state(finding, record, call, counted) for finding in distinct]
    found.sort(key=lambda one: (not one["here"], not one["new"], -one["times"]))
    symptoms = [(finding, symptom) for finding in distinct for symptom in (finding, *finding.also.values())]
    shown = (
        (whole.fingerprint, part.failure.claim, [run for run in part.runs if id(run) in counted])
        for whole, part in symptoms
    )
    tried = experiments(build, shown)
    impossible: list[MissingFault] = [
        {"target": target, "family": family, "why": why}
        for target, families in (missing or {}).items()
        for family, why in families.items()
    ]
    answer: CampaignDocument = {
        "format": FORMAT,
        "name": name,
        "verdict": worst.value,
        "exit_code": worst.exit_code,
        "call": call,
        "seconds": round(seconds, 3),
        "cpu_s": round(sum(run.cpu_s for run in here), 3),
        "torn": record.torn,
        "runs": len(searched_here),
        "verdicts": _verdicts(searched_here),
        "measuring": {"runs": len(measuring), "verdicts": _verdicts(measuring)},
        "skipped": 0,
        "total": {
            "runs": len(searched),
            "verdicts": _verdicts(searched),
            "calls": len(record.calls),
            "measuring": len(record.runs) - len(searched),
            "of_build": len(build.runs),
        },
        "failures": found,
        "claims": [promise.to_json() for promise in promises(without_repeats(build.runs), call)],
        "missing": [standing.document(item, is_done=False) for item in left],
        "unchecked": [
            {"target": one.target, "workload": one.workload, "claim": one.claim} for one in demanded if one.claim
        ],
        "uninjected": [
            {"target": one.target, "family": one.family, "why": one.obstacle or _NO_EFFECT}
            for one in demanded
            if one.family
        ],
        "undisturbed": [one.target for one in demanded if not (one.claim or one.family)],
        "unproven": [
            {"target": run.target, "seed": run.seed, "why": why, "run": folder}
            for run, why, folder in _doubts(record, call)[:PROBLEMS_MAX]
        ],
        "limits": _limits(searched_in_build),
        "problems": [
            {"seed": run.seed, "target": run.target, "why": run.problem, "run": run.folder}
            for run in broken[:PROBLEMS_MAX]
        ],
        "coverage": coverage(searched_in_build),
        "experiments": tried,
        "untried": [*untried_faults(tried), *impossible],
        "never_hit": never_hit(build.runs),
        "log_notes": log_notes(record.runs),
        "excused_exits": excused_exits(without_repeats(build.runs)),
        "refused_features": refused_features(build.runs),
        "server_errors": server_errors(without_repeats(build.runs)),
        "overload": tipping_points(record),
        "amplification": amplification(build.runs),
        "isolation": isolation_table(build),
        "situations": situations.situation_table(build),
        "surprises": surprises.distinct_surprises(build),
        "unexplored": surprises.unexplored(build),
    }
    if record.is_test(call):
        answer["essentials"] = [
            standing.document(one, is_done=one not in left) for one in record.calls[call].essentials
        ]
    if changes := latest_changes(record, call):
        answer["changes"] = changes
    if mistake := first_mistake(here):
        answer["mistake"] = mistake
    return answer | {"stopped": True} if _stopped(record, call) else answer


def _with_state(finding: Finding, record: Record, call: int, of_build: Collection[int]) -> CampaignFailure:
    """Returns a failure with what is known about it now. `of_build` has the identities of the current build's runs."""
    failure = finding.to_json(call, finding.shown(record, call))
    last = finding.runs[-1]
    if any(has_passed_since(run, record.runs) for run in finding.runs if run.call == last.call):
        return {**failure, "state": "passed-since"}
    if id(last) not in of_build:
        return {**failure, "state": "of-earlier-build"}
    families = {family for run in finding.runs if id(run) in of_build for family in run.applied}
    return {**failure, "state": "open", "open_under": sorted(families)}


def verdict_of(record: Record, call: int) -> Verdict:
    """Returns the verdict of one invocation of the command, for every output."""
    if surprises.fails_strictly(record_of_build(record, call)):
        return Verdict.FAIL
    worst = _verdict_of_campaign(record, call)
    if worst is Verdict.PASS and any(doubtful_runs(record, call)):
        worst = Verdict.INCONCLUSIVE
    return Verdict.worst([worst, _stopped(record, call) or worst])


def _verdict_of_campaign(record: Record, call: int) -> Verdict:
    """A pass needs the whole checklist, a claim that has passed in this invocation, and no unproven run."""
    here = [run for run in record.runs if run.call == call]
    has_pass = any(promise.verdict is Verdict.PASS for promise in promises(here, call))
    has_gap = standing.missing(record, call) or _unproven(here) or first_mistake(here) or earlier_outages(record, call)
    return Tally.of(run for run in here if run.is_evidence).verdict(is_enough=has_pass and not has_gap)


def _stopped(record: Record, call: int) -> Verdict | None:
    return record.calls[call].stopped if call < len(record.calls) else None


def _doubts(record: Record, call: int) -> list[tuple[Run, str, str]]:
    """Returns the runs that prevent a pass, each with the reason, and the folder whose report explains that reason."""
    here = [run for run in record.runs if run.call == call]
    worst = _verdict_of_campaign(record, call)
    if worst is Verdict.PASS:
        return [(run, why, "") for run, why in doubtful_runs(record, call)]
    doubtful = _unproven(here) or [run for run in here if run.doubt and worst is Verdict.INCONCLUSIVE]
    gone = unrepeatable_failures(record, call) if worst is Verdict.INCONCLUSIVE else []
    earlier = earlier_outages(record, call) if worst is Verdict.INCONCLUSIVE else []

    def why(run: Run) -> str:
        return with_own_options(run.doubt)

    return [
        *((run, UNREPEATABLE, "") for run in gone),
        *((run, f"{EARLIER_OUTAGE}: {why(run)}", run.folder) for run in earlier),
        *((run, why(run), run.folder) for run in doubtful),
    ]


def _unproven(runs: Sequence[Run]) -> list[Run]:
    """Returns the runs that ended in an outage, and those with a kind of fault that took effect in no decided run."""
    tested = _decided_faults(runs)
    return [
        run
        for run in Tally.of(_searched(runs)).inconclusive
        if run.is_outage or any((system_of(run), family) not in tested for family in run.applied)
    ]


def undecided_faults(runs: Sequence[Run]) -> set[str]:
    """Returns the kinds of fault that prevent a pass only because no run with them was decided."""
    tested = _decided_faults(runs)
    undecided = (run for run in _unproven(runs) if not run.is_outage)
    return {family for run in undecided for family in run.applied if (system_of(run), family) not in tested}


def _searched(runs: Sequence[Run]) -> list[Run]:
    """Omits the runs in vain, for which the search has chosen badly. Their experiments stay untried."""
    return [run for run in runs if run.searches and run.is_evidence and not run.is_in_vain]


def _decided_faults(runs: Sequence[Run]) -> set[tuple[str, str]]:
    """Returns each system with the kinds of fault that took effect in one of its decided runs."""
    return {(system_of(run), family) for run in _searched(runs) if run.is_decided for family in run.applied}


def _verdicts(runs: Sequence[Run]) -> dict[VerdictName, int]:
    count = Counter(run.verdict for run in runs)
    return {verdict.value: count[verdict] for verdict in Verdict}


def _limits(runs: Iterable[Run]) -> list[KnownLimit]:
    tried: Counter[tuple[str, str]] = Counter()
    shown: Counter[tuple[str, str]] = Counter()
    for run in runs:
        for claim, seen in run.limits.items():
            tried[run.target, claim] += seen or not run.is_broken
            shown[run.target, claim] += seen
    return [
        {"target": target, "claim": claim, "runs": tried[target, claim], "shown": shown[target, claim]}
        for target, claim in sorted(tried)
    ]


# The items `overload` and `amplification` of a campaign's JSON document.


def tipping_points(record: Record) -> list[OverloadSummary]:
    """Returns the latest result of the search for each claim."""
    results = (line["overload"] for line in record.profiles if "overload" in line)
    latest = {(result["target"], result["workload"], result["claim"]): result for result in results}
    return list(map(_summary, latest.values()))


def _summary(result: OverloadResult) -> OverloadSummary:
    point = TippingPoint.model_validate(result)
    return {
        **point.to_json(),
        "target": result["target"],
        "workload": result["workload"],
        "claim": result["claim"],
        "capacity": {role: float(capacity) for role, capacity in result["capacity"].items()},
        "text": point.sentence(),
    }


def amplification(runs: Iterable[Run]) -> list[Amplification]:
    """Returns the highest amplification on each dependency, the highest first.

    A run is compared only with itself, because the mix of operations differs between runs.
    """
    highest: dict[tuple[str, str, str], Amplification] = {}
    for run in runs:
        calm = {(ratio.caller, ratio.callee): ratio for ratio in run.ratios if not ratio.family and ratio.sent}
        for ratio in run.ratios:
            if ratio.family and (usual := calm.get((ratio.caller, ratio.callee))):
                item, key = _item(run, usual, ratio), (run.target, ratio.caller, ratio.callee)
                highest[key] = max(highest.get(key, item), item, key=_rank)
    return sorted(highest.values(), key=_rank, reverse=True)


def _rank(item: Amplification) -> tuple[bool, float]:
    return item["is_clear"], item["factor"]


def _item(run: Run, usual: Ratio, worst: Ratio) -> Amplification:
    before, during = usual.sent / usual.received, worst.sent / worst.received
    factor = during / before
    noise = 2 / sqrt(min(usual.received, usual.sent, worst.received))  # about two standard errors
    is_clear = factor >= max(AMPLIFIED, 1 + noise)
    text = f"{worst.caller} sent {worst.callee} {before:.1f} requests for each of its own, and "
    if is_clear:
        text += (
            f"{during:.1f} under {worst.family}: {worst.callee} is at risk above {100 / factor:.0f} % of its capacity"
        )
    else:
        text += f"at most {during:.1f} under faults"
    return {
        "target": run.target,
        "caller": worst.caller,
        "callee": worst.callee,
        "seed": run.seed,
        "factor": round(factor, 2),
        "is_clear": is_clear,
        "text": text,
    }


# What earlier invocations have seen that keeps `splitbrain test` from passing.
#
# A failure does so until its plan has passed, and an outage until the system has changed.

LAST_FAILURE = "last-failure"
"""What the record calls the schedule of a run that repeats the plan of an earlier failure."""

_NOT_REPEATED = "its earlier failure is not shown to be gone; repeat the command, or give a new --name to forget it"

UNREPEATABLE = "its plan failed earlier, and cannot be repeated: the run was deleted, or no longer suits the target"

EARLIER_OUTAGE = "in an earlier invocation, which counts until the system changes or you give a new --name"


def earlier_outages(record: Record, call: int) -> list[Run]:
    """Returns the inconclusive runs of the build that ended in an outage. Other seeds must not make up for them."""
    runs = counted_runs(record, call) if record.is_test(call) else ()
    return [run for run in runs if run.call < call and run.is_unexplained_outage]


def unrepeatable_failures(record: Record, call: int) -> list[Run]:
    """Returns the earlier failures that keep invocation number `call` from passing, whatever its budget."""
    folders = record.calls[call].unrepeatable if record.is_test(call) else ()
    return list({run.folder: run for run in record.runs if run.call < call and run.folder in folders}.values())


def has_passed_since(failed: Run, runs: Iterable[Run]) -> bool:
    """Returns whether one of the runs has repeated the plan of a failed one, and passed."""
    repeats = (run for run in runs if run.schedule == LAST_FAILURE and run.call > failed.call)
    return any(may_repeat(run, failed) for run in repeats if run.verdict is Verdict.PASS)


def may_repeat(run: Run, other: Run) -> bool:
    """Returns whether a run has the seed of another, and the types of fault that took effect in it."""
    is_same_test = (system_of(run), run.seed) == (system_of(other), other.seed)
    return is_same_test and set(run.nemeses) >= set(other.applied)


def doubtful_runs(record: Record, call: int) -> Iterator[tuple[Run, str]]:
    """Yields the runs that keep an invocation of `splitbrain test` from passing, each with the reason."""
    if not record.is_test(call):
        return
    here = [run for run in record.runs if run.call == call]
    owed = {run.folder: run for run in record.runs if run.call < call and run.folder in record.calls[call].repeats}
    for run in owed.values():
        if not has_passed_since(run, here):
            yield run, UNREPEATABLE if run.folder in record.calls[call].unrepeatable else _NOT_REPEATED
