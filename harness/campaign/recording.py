# mypy: disallow-any-explicit
"""Decides what a campaign records about each run, which runs it keeps, and to which build they belong."""

import hashlib
import os
import time
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from hashlib import sha256
from itertools import islice
from pathlib import Path

from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch import error_texts
from splitbrain.harness.batch.builds import change_in_words, changed_files
from splitbrain.harness.batch.failure_identity import (
    OUTAGES,
    Judged,
    JudgedRun,
    Violation,
    fingerprint,
    is_general_outage,
)
from splitbrain.harness.batch.judged_run import Job, Keep
from splitbrain.harness.campaign import mistakes
from splitbrain.harness.campaign.isolation import system_of
from splitbrain.harness.campaign.situations import weight_of_loss, weight_of_refusals
from splitbrain.harness.contracts.target import tell_once
from splitbrain.harness.documents import campaign_record
from splitbrain.harness.documents.campaign import BuildChange, LogNote, NeverHit
from splitbrain.harness.documents.campaign_record import ITEMS_MAX, ProfileEntry
from splitbrain.harness.history.events import MUST_BE_HIT, Properties, Property
from splitbrain.harness.impact.isolation import LOST_WRITE, Reading
from splitbrain.harness.plans import stored
from splitbrain.harness.plans.claims import IDEAL
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.running.assessment import warn_once
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.search import load_traits
from splitbrain.harness.search.effects import Aims, Effects
from splitbrain.harness.search.experiments import USUAL_LOAD, Attempt
from splitbrain.harness.search.goals import MEASURING, Errand
from splitbrain.harness.search.record import Record, Recorder
from splitbrain.harness.search.recorded_run import Failure, Run
from splitbrain.harness.search.situations import Observation

# Reduces the result of a run to its line in the campaign's record.

MESSAGE_CHARS_MAX = 1_000
"""The length limit for a violation's message. Messages can quote very large values. The run's report has more detail.
"""

_ADVICE_CHARS_MAX = 300

MISHAP = "mishap"
"""The claim of a surprise that would have violated a default claim, such as a crash."""


def study(outcome: Outcome) -> Mapping[str, str]:
    """Returns the errors that the nodes of a run logged."""
    return logged_errors(outcome.folder.logs, has_faults=bool(outcome.experiment.nemeses))


def summary(plan: Plan, found: JudgedRun, runs_root: Path, name: str = "") -> Run:
    """Returns the record of a finished run. `name` replaces that of the plan's target."""
    name = name or plan.target.name
    warn_once(found.warnings)
    for judged in found.judged:
        tell_once(judged.outdated)
    found, ideals = _without_ideals(found)
    promised = [judged for judged in found.judged if not judged.negated]
    problem = found.problem or _reason(found.judged, Verdict.ERROR)
    outages = [judged for judged in found.judged if judged.is_outage]
    return Run(
        seed=plan.seed,
        target=name,
        workload=plan.workload.name,
        nemeses=tuple(plan.families),
        applied=found.applied,
        nodes=plan.nodes,
        verdict=found.result_for(promised).verdict,
        claims={one.claim: Verdict.worst(j.verdict for j in promised if j.claim == one.claim) for one in promised},
        limits={judged.claim: judged.verdict is Verdict.PASS for judged in found.judged if judged.negated},
        failures=tuple(islice(_failures(name, plan, found.judged), ITEMS_MAX)),
        problem=problem[-MESSAGE_CHARS_MAX:] if found.error else _shortened(problem),  # a traceback's end
        folder=Path(found.folder).relative_to(runs_root).as_posix() if found.folder else "",
        command=stored.command_line(plan, found.folder) if found.folder else "",
        ops=found.ops,
        wall_s=round(found.wall_s, 3),
        at_s=round(time.time(), 3),
        excused=tuple(judged.claim for judged in promised if judged.is_excused),
        cpu_s=round(found.cpu_s, 3),
        properties=found.properties,
        logged=found.logged,
        doubt=_shortened(_reason(outages or promised, Verdict.INCONCLUSIVE)),
        is_outage=bool(outages),
        has_own_faults=bool(found.test_faults),
        traits=load_traits.of_plan(plan),
        ideal=Verdict.worst(ideal.verdict for ideal in ideals) if ideals else None,
        surprises=_surprises(name, plan, ideals),
    )


def _without_ideals(found: JudgedRun) -> tuple[JudgedRun, list[Judged]]:
    """Sets the verdicts on the ideals apart, so that they have no part in that of the run."""
    claims = tuple(judged for judged in found.judged if not judged.claim.startswith(IDEAL))
    ideals = [replace(one, claim=one.claim.removeprefix(IDEAL)) for one in found.judged if one.claim.startswith(IDEAL)]
    return replace(found, judged=claims), ideals


def without_verdicts(run: Run, plan: Plan, found: JudgedRun) -> Run:
    """Returns the record of a run that no claim covers. It decides nothing, and its violations are surprises."""
    mishaps = [Judged(MISHAP, False, Verdict.FAIL, "", found.unclaimed)] if found.unclaimed else []
    remark = run.problem or (run.doubt if run.is_outage else "")
    nothing = replace(run, verdict=Verdict.INCONCLUSIVE, claims={}, failures=(), problem="", doubt="", is_outage=False)
    return replace(
        nothing,
        ideal=run.verdict if plan.ideals else None,
        surprises=_surprises(run.target, plan, [*found.judged, *mishaps]),
        remark=remark.partition("\n")[0][:MESSAGE_CHARS_MAX],
    )


def _surprises(target: str, plan: Plan, claims: Sequence[Judged]) -> tuple[Failure, ...]:
    """A surprise has only a few lines, so the headline of its finding, if any, replaces the checker's message."""
    findings = (sighting.finding for claim in claims for sighting in claim.sightings)
    headlines = {finding["anomaly"]: finding["headline"][:MESSAGE_CHARS_MAX] for finding in findings if finding}
    surprises = islice(_failures(target, plan, claims), ITEMS_MAX)
    return tuple(replace(one, message=headlines.get(one.anomaly, one.message)) for one in surprises)


def _shortened(reason: str) -> str:
    """Omits the middle of a long reason, because its end says what to do."""
    if len(reason) <= MESSAGE_CHARS_MAX:
        return reason
    end = f" … {reason[-_ADVICE_CHARS_MAX:]}"
    return reason[: MESSAGE_CHARS_MAX - len(end)] + end


def _reason(claims: Sequence[Judged], verdict: Verdict) -> str:
    return next((judged.why for judged in claims if judged.verdict is verdict), "")


def _failures(target: str, plan: Plan, claims: Sequence[Judged]) -> Iterator[Failure]:
    """Yields the first violation of each violated claim for each anomaly type, subject and cause.

    If the checker reported no anomaly, the reason for the verdict is used.
    """
    for judged in (claim for claim in claims if claim.verdict is Verdict.FAIL):
        messages: dict[tuple[str, str, str], str] = {}
        for violation in _as_one_outage(judged.sightings) or [Violation(judged.claim, judged.why, ())]:
            for cause in violation.causes or ("",):
                messages.setdefault((violation.anomaly, violation.subject, cause), violation.message)
        for (anomaly, subject, cause), message in messages.items():
            kind = " ".join(filter(None, (anomaly, subject, cause)))
            known = fingerprint(target, judged.claim, kind, plan.workload.name, ())
            yield Failure(
                judged.claim, anomaly, message[:MESSAGE_CHARS_MAX], known, subject[: campaign_record.CHARS_MAX], cause
            )


def _as_one_outage(sightings: Sequence[Violation]) -> Sequence[Violation]:
    """Merges the violations of a run in which several kinds of operation stopped working."""
    if not is_general_outage((sighting.anomaly, sighting.causes) for sighting in sightings):
        return sightings
    outage = next(sighting for sighting in sightings if sighting.anomaly in OUTAGES)
    return [replace(outage, causes=()), *(other for other in sightings if other.anomaly not in OUTAGES)]


# Records the runs of one invocation as they end, and keeps what they mean for the further ones.


class RunLog:
    """The runs of the invocation that the record ends with.

    Attributes:
        ended: The runs that were added.
        with_situations: The targets that have a table of situations.
        proven: What the saved runs of the build have proved (see `proven_by`).
        has_violation: Whether a run has violated a claim.
        has_mistake: Whether a run has shown a mistake in a target file.
    """

    def __init__(self, recorder: Recorder, runs_root: Path) -> None:
        self._recorder = recorder
        self._runs_root = runs_root
        record = recorder.read()
        self._examples = Examples(record.runs)
        self._files = KnownFiles(record)
        self._reached = Reached()
        self.ended: list[Run] = []
        self.with_situations = set(record.calls[-1].tours) if record.calls else set()
        self.proven = proven_by(record_of_build(record).runs, runs_root)
        self.has_violation = False
        self.has_mistake = False

    def run_of(self, errand: Errand, job: Job, found: JudgedRun) -> Run:
        """Returns the entry of a finished run. A measuring run has made experiments only if it had an intent."""
        effects, intent = effects_of(found), errand.intent
        run = self._observed(job.plan, found, errand.target, errand.schedule)
        if errand.takes_seed:
            return run
        run = replace(run, is_measuring=True)
        if job.expects:
            run = without_verdicts(run, job.plan, found)
        if intent:
            return intent.recorded(run, effects)
        if run.failures:
            aims = Aims(() if run.nemeses else (USUAL_LOAD,), default=MEASURING)
            return replace(run, attempt=Attempt.of(0, (), aims.counted(effects)))
        return run

    def _observed(self, plan: Plan, found: JudgedRun, name: str, schedule: str) -> Run:
        """The entry has only the assertions and logged errors that are new."""
        effects = effects_of(found)
        run = summary(plan, found, self._runs_root, name)
        run = mistakes.with_place(run)
        if run.target in self.with_situations:
            run = replace(run, **effects.costs._asdict())
        return replace(
            run,
            schedule=schedule,
            properties=self._reached.news(run.target, run.properties),
            logged=self._examples.news(run.logged),
            has_missed_load=effects.has_missed_load and run.verdict is Verdict.INCONCLUSIVE,
            isolation=effects.isolation,
            is_unconnected=effects.is_unconnected,
            exits=effects.exits,
            refused=effects.refused,
            server_errors=effects.server_errors,
            calls=effects.calls,
            ratios=effects.ratios,
        )

    def add(self, run: Run, plan: Plan, found: JudgedRun) -> None:
        """Appends a run, and the files that it was the first to read. Raises `RecordingError`."""
        entry = run.to_json()
        for files in self._files.news(plan.target.name, effects_of(found).files):
            self._recorder.append({"profile": files})
        is_uneventful = run.is_measuring and run.verdict not in (Verdict.FAIL, Verdict.ERROR)
        self._recorder.append({"measuring": entry} if is_uneventful else {"run": entry})
        self.ended.append(run)
        self.proven = proven_by([run], self._runs_root, self.proven)
        self.has_violation |= bool(run.failures)
        self.has_mistake |= bool(mistakes.mistake_in(run))


def effects_of(found: JudgedRun) -> Effects:
    """Returns what a run showed. Nothing is known of one that raised an exception."""
    return found.seen if isinstance(found.seen, Effects) else Effects(seen=found.seen)


# Keeps the run to which each cell of a campaign's tables leads, although that run may violate no claim.

Facts = Mapping[tuple[str, ...], float]
"""What runs have shown about the row of a target, each with its greatest size. A fact without a size has 0."""


def _of_level(target: str, reading: Reading | None, *, has_faults: bool) -> Facts:
    if reading is None:
        return {}
    shown: list[tuple[str, ...]] = [(anomaly,) for anomaly in reading.anomalies]
    shown += [("phenomenon", name, seen) for name, seen in reading.phenomena.items() if seen != "no"]
    column = "with faults" if has_faults else "without faults"
    if reading.lost_writes:
        shown.append((LOST_WRITE,))
    if reading.refuted:
        shown.append((column, f"refutes {reading.refuted}"))
    if reading.is_tested:
        shown.append((column, "tested"))
    return {(target, reading.requested, *fact): 0 for fact in shown}


def _of_situation(target: str, workload: str, observed: Observation) -> Facts:
    impact, situation, is_controlled = observed.impact, observed.situation, observed.is_controlled
    if impact is None or not situation:
        return {}
    loss = None if impact.lost_writes is None else weight_of_loss(impact)
    sizes = {
        "failovers": impact.failovers,
        "outage": impact.outage_s if is_controlled else None,
        "refusals": weight_of_refusals(impact) if is_controlled and impact.refused_clients is not None else None,
        "lost writes": loss,
        "lost writes under one fault": loss if is_controlled else None,
        "rival primaries": len(impact.rival_primaries) or None,
        "replicas differ": None if impact.replicas_agree is None else not impact.replicas_agree,
        **{f"{model} in {workload}": not is_kept for model, is_kept in impact.models.items() if is_kept is not None},
    }
    return {(target, situation, column): size for column, size in sizes.items() if size is not None}


@dataclass(frozen=True, slots=True)
class KeepProofs:
    """A policy that also keeps each run which shows a fact that is not `proven` yet, or shows it in a greater size.

    `has_situations` tells whether the run's target has such a table.
    """

    policy: Keep
    proven: Facts
    has_situations: bool

    def wants(self, outcome: Outcome, judged: Sequence[Judged]) -> bool:
        if self.policy.wants(outcome, judged):
            return True
        if self.policy is Keep.NONE:
            return False
        return any(size > self.proven.get(fact, -1) for fact, size in self._facts(outcome).items())

    def _facts(self, outcome: Outcome) -> Facts:
        plan = outcome.experiment.plan
        target, reading = plan.target.name, outcome.isolation.reading if outcome.isolation else None
        facts = _of_level(target, reading, has_faults=bool(plan.families))
        observed = Observation.of(outcome) if self.has_situations else Observation()
        return {**facts, **_of_situation(target, plan.workload.name, observed)}


def proven_by(runs: Iterable[Run], runs_root: Path, earlier: Facts | None = None) -> Facts:
    """Returns the facts that the runs show which are still saved, together with the `earlier` ones."""
    proven = dict(earlier or {})
    for run in runs:
        if run.folder and os.path.isdir(runs_root / run.folder):  # noqa: PTH112 - never raises
            of_level = _of_level(system_of(run), run.isolation, has_faults=bool(run.nemeses))
            observed = Observation(run.impact, run.situation, run.is_controlled)
            of_row = _of_situation(run.target, run.workload, observed)
            for fact, size in {**of_level, **of_row}.items():
                proven[fact] = max(size, proven.get(fact, size))
    return proven


# Evidence belongs to one build. Once a target's files or settings have changed, its earlier runs show nothing.
#
# Each invocation records a hash of the settings, and its runs record the files that they are the first to read. The
# next invocation compares both, and records what has changed. Earlier failures and used seeds are remembered in any
# case.


def settings_of(targets: Iterable[PluginSpec]) -> dict[str, str]:
    """Returns a hash of each target's options, which include its target file and the IDs of its images."""
    texts = {target.name: repr(target.options).encode(errors="replace") for target in targets}
    return {name: hashlib.sha256(text).hexdigest()[:12] for name, text in texts.items()}


def changes_since(record: Record, settings: Mapping[str, str], cluster: str = "sim") -> dict[str, str]:
    """Returns a clause such as `server.py has changed` for each target that is no longer as in the record."""
    recorded = {target: digest for call in record.calls for target, digest in call.settings.items()}
    changes = {}
    for target, digest in settings.items():
        if files := changed_files(record.files.get(target, {})):
            changes[target] = change_in_words(files)
        elif recorded.get(target, digest) != digest:
            changes[target] = "the target's settings or images have changed"
        elif record.calls and record.calls[-1].bounds.get("cluster", "sim") != cluster:
            changes[target] = "the cluster has changed"
    return changes


def latest_changes(record: Record, call: int) -> list[BuildChange]:
    """Returns the change with which each target's build of invocation number `call` began, if it had an earlier one."""
    latest: dict[str, BuildChange] = {
        target: {"target": target, "call": number, "what": what}
        for number, invocation in enumerate(record.calls[: call + 1])
        for target, what in invocation.changes.items()
    }
    return list(latest.values())


def record_of_build(record: Record, call: int | None = None, changed: Collection[str] = ()) -> Record:
    """Returns the record without the runs of earlier builds than that of an invocation, by default the latest.

    All runs of the targets in `changed` are left out.
    """
    changes = latest_changes(record, len(record.calls) if call is None else call)
    first_call = {change["target"]: change["call"] for change in changes} | dict.fromkeys(changed, len(record.calls))
    if not first_call:
        return record
    return replace(record, runs=tuple(run for run in record.runs if run.call >= first_call.get(system_of(run), 0)))


class KnownFiles:
    """The files of the current builds that a record already has."""

    def __init__(self, record: Record) -> None:
        self._known = {(target, path) for target, files in record.files.items() for path in files}

    def news(self, target: str, hashes: Mapping[str, str]) -> Iterator[ProfileEntry]:
        """Yields the lines for the files that are not known. Those that only a remote worker has are left out."""
        new = [path for path in hashes if (target, path) not in self._known]
        self._known.update((target, path) for path in new)
        local = [path for path in new if Path(path).is_file()]
        for start in range(0, len(local), ITEMS_MAX):
            yield {"target": target, "files": {path: hashes[path] for path in local[start : start + ITEMS_MAX]}}


# Lists the errors that nodes logged only in runs with faults. They are notes, and do not affect the verdict.
#
# A run records a key for each pattern of error line, and an example only the first time that the pattern appears.

_PATTERNS_MAX = 64
"""The number of patterns that a run with faults records. A run without faults records as many as fit."""

_CHARS_MAX = 300
_NOTES_MAX = 200


def logged_errors(logs: Path, *, has_faults: bool) -> dict[str, str]:
    """Returns an example of each pattern of error in the logs of a run, by the pattern's key."""
    found = error_texts.error_lines_of(logs, _PATTERNS_MAX if has_faults else ITEMS_MAX)
    return {
        sha256(pattern.encode()).hexdigest()[:10]: f"{line.source}: {line.text}"[:_CHARS_MAX] if has_faults else ""
        for pattern, line in found.items()
    }


class Examples:
    """The patterns of which a record already has an example."""

    def __init__(self, runs: Iterable[Run]) -> None:
        self._known = {key for run in runs for key, text in run.logged.items() if text}

    def news(self, logged: Mapping[str, str]) -> dict[str, str]:
        """Returns `logged` without the examples that are known."""
        found = {key: "" if key in self._known else text for key, text in logged.items()}
        self._known.update(key for key, text in found.items() if text)
        return found


def log_notes(runs: Sequence[Run]) -> list[LogNote]:
    """Returns the `log_notes` of a campaign's results. Errors that accompany failures come first, then rare ones.

    A target has notes only if it has had a run without faults.
    """
    quiet = [run for run in runs if not run.nemeses and not run.is_broken]
    usual, compared = {(run.target, key) for run in quiet for key in run.logged}, {run.target for run in quiet}
    examples = {key: text for run in runs for key, text in run.logged.items() if text}
    showing: defaultdict[tuple[str, str], list[Run]] = defaultdict(list)
    for run in runs:
        for key in run.logged.keys() & examples.keys() if run.target in compared else ():
            if (run.target, key) not in usual:
                showing[run.target, key].append(run)
    notes = [_note(examples[key], shown) for (_, key), shown in showing.items()]
    return sorted(notes, key=lambda one: (-one["failed"] / one["runs"], one["runs"], one["line"]))[:_NOTES_MAX]


def _note(example: str, runs: Sequence[Run]) -> LogNote:
    return {
        "target": runs[0].target,
        "line": example,
        "runs": len(runs),
        "failed": sum(bool(run.failures) for run in runs),
        "first_seed": runs[0].seed,
        "nemeses": sorted(set(runs[0].applied).intersection(*(run.applied for run in runs))),
    }


# Tracks which of a target's assertions and test commands the runs of a campaign have hit.
#
# A program may declare hundreds of assertions, so the record of a run holds only those whose state the run changed.

NEWS_MAX, CHARS_MAX = 200, 200
"""One run's record holds at most `NEWS_MAX` properties, and each of their texts is cut to `CHARS_MAX` characters.

Later runs record the remaining properties.
"""


class Reached:
    """The assertions and test commands (properties) that a campaign has seen so far, and whether each was hit."""

    def __init__(self) -> None:
        self._hit: dict[tuple[str, str, str], bool] = {}

    def news(self, target: str, properties: Iterable[Property]) -> tuple[Property, ...]:
        """Returns the assertions and test commands that this run was the first to declare or the first to hit."""
        found: list[Property] = []
        for one in sorted(properties, key=lambda one: not one.hit):
            key = target, one.kind, one.message[:CHARS_MAX]
            if one.kind in MUST_BE_HIT and len(found) < NEWS_MAX and self._hit.get(key) not in (True, one.hit):
                self._hit[key] = one.hit
                found.append(Property(one.kind, one.message[:CHARS_MAX], one.location[-CHARS_MAX:], one.hit))
        return tuple(found)


def never_hit(runs: Iterable[Run]) -> list[NeverHit]:
    """Returns, as JSON, the assertions and test commands that were declared but never hit in any run."""
    by_target: defaultdict[str, Properties] = defaultdict(Properties)
    for run in runs:
        by_target[run.target].add(*run.properties)
    return [
        {"target": target, "kind": missed.kind, "message": missed.message, "location": missed.location}
        for target, known in sorted(by_target.items())
        for missed in known.missed
    ]
