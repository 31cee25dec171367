# mypy: disallow-any-explicit
"""Judges the recorded history of a run, and adds its statistics, notes and warnings."""

import json
import logging
import os
import re
import time
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial
from itertools import islice
from pathlib import Path
from typing import TYPE_CHECKING

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.errors import UsageError, explaining
from splitbrain.harness.basics.text import printable
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.clusters.linux.node_output import log_tail
from splitbrain.harness.clusters.process.agent import FOREIGN_FILES as CHANGES_ON_PROCESS
from splitbrain.harness.clusters.programs.configuration import EPOCH_S
from splitbrain.harness.contracts import aimed_faults
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.protocol import MAY_HIDE_DEFECT
from splitbrain.harness.contracts.scenario import RESULT_FILE, UNDECLARED
from splitbrain.harness.contracts.system import system_of
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.run import RunStats
from splitbrain.harness.documents.run_directory import RunFolder, replay_caveat, unsupported_in_words
from splitbrain.harness.documents.run_files import ScenarioResult, SimulationReport
from splitbrain.harness.history import faults
from splitbrain.harness.history.events import STAND_INS
from splitbrain.harness.history.history import History
from splitbrain.harness.images import layers
from splitbrain.harness.impact.isolation import isolation_of, requested_by
from splitbrain.harness.impact.measuring import Facts, has_waited, measure_run
from splitbrain.harness.impact.overload import Traffic, price_assumptions
from splitbrain.harness.interpreter import clients
from splitbrain.harness.observers.network import Unconnected, is_about_data
from splitbrain.harness.plans import capacity
from splitbrain.harness.plans.experiment import Experiment, patience_s
from splitbrain.harness.plans.loads import default_patience_s
from splitbrain.harness.recovery.settling import time_to_settle_s
from splitbrain.harness.running import corrections, maelstrom, refused_calls, withdrawals
from splitbrain.harness.running.outcome import Outcome, heal_failures, with_node_errors
from splitbrain.harness.running.withdrawals import RecordedRun, Verdicts
from splitbrain.harness.timeline.values import IS_LOST, MISSING, MissedValue, accesses_of, missed_value
from splitbrain.harness.verdicts import coverage, judge
from splitbrain.harness.verdicts.crashes import crashes
from splitbrain.harness.verdicts.failovers import unknown_leader
from splitbrain.harness.verdicts.judge import Checks, ClaimVerdict
from splitbrain.harness.verdicts.rule import OWN_NODE, killed_by_faults
from splitbrain.harness.verdicts.witness import invocations_of

if TYPE_CHECKING:
    from splitbrain.harness.contracts.checker import Loss


def assess(
    experiment: Experiment,
    folder: RunFolder,
    *,
    problem: str | None = None,
    stats: RunStats | None = None,
    unhealed: str | None = None,
) -> Outcome:
    """Judges the recorded history of a run. Raises `HistoryError` if the history is invalid.

    `stats` has the quota or the suspected violation that has shortened the run, if any.

    `unhealed` is the error of the last attempt to heal the faults. That error is ignored if a claim reports a node
    crash, or if the history shows an earlier attempt that failed.
    """
    history = History.read(folder.history) if folder.history.exists() else None
    if history is None or len(history) == 0:
        problem = problem or unhealed or "the run recorded nothing"
        return refused_calls.explained(Outcome(experiment, folder, [], [], stats or {}, history, problem))
    simulated = folder.simulated()
    checked = time.monotonic()
    unfaithful = [unsupported_in_words(simulated)] if simulated and simulated["unsupported"] else []
    run = RecordedRun(experiment, history, folder, stats or {})
    ruled = Verdicts([]) if unfaithful else corrections.by_the_rule(experiment, history, folder.logs)
    corrected = corrections.corrected(ruled.claims, run)
    claims, notes = corrected.claims, [*corrected.notes, *ruled.notes]
    if claims and all(claim.verdict is Verdict.PASS for claim in claims):
        notes += filter(None, [str(coverage.errors_outside_faults(history))])
    judged = {claim.id for claim in claims}
    crashed = corrections.crashed_nodes([claim for claim in ruled.claims if claim.id in judged])
    failures = heal_failures(history, crashed)
    problem = joined(problem or (None if crashed or failures else unhealed), *failures, *unfaithful)
    notes += [caveat] if simulated and (caveat := replay_caveat(simulated)) else []
    run_stats: RunStats = {}
    with explaining("the run has no statistics", notes.append):
        run_stats.update(plugins.load("checkers", "stats")().check(history, budget=experiment.budget).stats)
    run_stats.update(run.stats)
    if corrections.NEEDLESS_STOP in corrected.withheld:  # a gate then repeats the run
        run_stats["stopped"] = {**run_stats["stopped"], "unconfirmed": True}
    run_stats["check_s"] = round(time.monotonic() - checked, 3)
    run_stats["crashes"] = [crash.to_json() for crash in crashes(history)]
    if simulated:
        run_stats["simulation"] = simulated
    spans = [span.to_json() for span in faults.fault_spans(history)]
    if kinds := folder.request_kinds():
        run_stats["request_kinds"] = aimed_faults.counted_requests(kinds, spans)
    if passed := folder.crash_points():
        run_stats["crash_points"] = aimed_faults.counted_points(passed, spans)
    with explaining("likely causes could not be determined", notes.append):
        claims = with_node_errors(claims, folder.logs)
        claims = [_with_test_times(claim, folder, history) for claim in claims]
        notes += maelstrom.program_notes(experiment.plan.workload.name, claims, spans, folder.logs)
    unconnected = _unconnected(folder, claims, has_clients=experiment.load.has_clients)
    outcome = Outcome(experiment, folder, claims, spans, run_stats, history, problem, notes, unconnected=unconnected)
    if experiment.load.has_clients and not (unfaithful or folder.clock_flaws()):
        with explaining("the impact of the faults could not be measured", notes.append):
            outcome = _with_impact(outcome, history)
        with explaining("the isolation could not be determined", notes.append):
            outcome = _with_isolation(outcome)
        outcome = _with_earned_models(outcome, history)
    with explaining("the statements could not be read", notes.append):
        outcome = _with_statements(outcome, history)
    for instead in corrected.withheld.values():
        outcome = _undecided(outcome, instead.why)
    return refused_calls.explained(outcome)


def _with_statements(outcome: Outcome, history: History) -> Outcome:
    """Quotes the SQL statements in each violation, and in each example of an isolation anomaly."""
    isolation = outcome.isolation
    has_anomalies = any(claim.anomalies for claim in outcome.claims) or (isolation and isolation.examples)
    sent = clients.read_statements(outcome.folder) if has_anomalies else {}
    if not sent:
        return outcome

    def quoting(anomalies: Sequence[Anomaly]) -> list[Anomaly]:
        return [clients.with_statements(anomaly, sent, history) for anomaly in anomalies]

    claims = [replace(claim, anomalies=quoting(claim.anomalies)) for claim in outcome.claims]
    isolation = isolation and replace(isolation, examples=quoting(isolation.examples))
    return replace(outcome, claims=claims, isolation=isolation)


def _unconnected(folder: RunFolder, claims: Sequence[ClaimVerdict], *, has_clients: bool) -> Unconnected | None:
    """Copies behind a proxy are normal for shards and stateless servers, so only a violation makes them suspect.

    A test that calls only one node has chosen to leave the others out.
    A verdict about separate copies needs no warning.
    """
    if any(claim.why == withdrawals.WHY_SEPARATE_COPIES for claim in claims):
        return None
    finding = Unconnected.read(folder)
    if finding and finding.is_one_called and not (has_clients or finding.proxies):
        return None
    if finding is None or not finding.proxies:
        return finding
    violations = (anomaly for claim in claims if claim.verdict is Verdict.FAIL for anomaly in claim.anomalies)
    return finding if any(map(is_about_data, violations)) else None


def _with_test_times(claim: ClaimVerdict, folder: RunFolder, history: History) -> ClaimVerdict:
    if not any("test" in anomaly.details for anomaly in claim.anomalies):
        return claim
    from splitbrain.harness.timeline.logs import with_test_times  # a passing run needs no timeline

    return with_test_times(claim, folder, history)


def _with_impact(outcome: Outcome, history: History) -> Outcome:
    experiment = outcome.experiment
    is_cut_off = judge.is_cut_off(history)
    checks = Checks(history, experiment.workload, experiment.budget, outcome.claims, is_cut_off=is_cut_off)
    has_one_node = len(experiment.system.nodes) == 1
    has_no_replica = has_one_node and experiment.target.is_database
    correct = partial(corrections.corrected_results, RecordedRun.of(outcome))
    is_settled = has_no_replica or has_waited(history, patience_s(experiment))
    facts = Facts(checks, has_waited=is_settled, has_one_node=has_one_node, correct=correct)
    impact = measure_run(facts, with_models=experiment.measures_models)
    return replace(outcome, impact=impact, claims=[_with_headline(claim, facts) for claim in outcome.claims])


def _with_headline(claim: ClaimVerdict, facts: Facts) -> ClaimVerdict:
    if claim.verdict is not Verdict.FAIL:
        return claim

    return with_headline(claim, facts.history, facts.loss)


def _with_isolation(outcome: Outcome) -> Outcome:
    requested = requested_by(outcome.experiment.target)
    facts = outcome.impact.facts if outcome.impact else None
    return replace(outcome, isolation=isolation_of(facts, requested)) if facts and requested else outcome


def _with_earned_models(outcome: Outcome, history: History) -> Outcome:
    """Lets the models that the history does not refute hold only with the coverage of a pass."""
    experiment = outcome.experiment
    if not (outcome.isolation or experiment.measures_models):
        return outcome
    missing = outcome.problem or judge.run_evidence(history, experiment.plan.families, experiment.planned).missing()
    if not missing and outcome.verdict in (Verdict.PASS, Verdict.FAIL):
        return outcome
    return _undecided(outcome, missing or outcome.result.why)


def _undecided(outcome: Outcome, why: str) -> Outcome:
    isolation, impact = outcome.isolation, outcome.impact
    return replace(outcome, isolation=isolation and isolation.undecided(), impact=impact and impact.undecided(why))


def joined(problem: str | None, *more: str) -> str | None:
    """Appends the messages in `more` to the text `problem`, skipping messages that the text already contains."""
    return "; ".join(filter(None, (problem, *(one for one in more if one not in (problem or ""))))) or None


# Warns of what makes the results of all a target's runs misleading: mistakes in its set-up, and weak claims.
#
# A run shows each warning among its notes. Commands that execute many runs show it once.

_NOT_YET_VALID = re.compile(
    r"cert\w*(?: has expired or)? (?:is )?not yet valid(?!: current time \S+ is after)"
    r"|CERT_NOT_YET_VALID|CertificateNotYetValid|NotValidYet",
    re.IGNORECASE,
)
"""How OpenSSL, Go, Node.js, Java and rustls refuse such a certificate. Go uses the same words for an expired one."""

_DATE_REMEDY = "add `start_date: now` to the target file or the compose settings (docs/your-store.md)"
_NEIGHBOURS_MAX = 1000
"""The number of files beside a target file among which certificates are sought."""

_SHOWN_PASSWORD = (
    "the run's files may show a password of the target: it cannot be masked, because it is too common or the plan has "
    "the same text elsewhere (docs/plan.md#secrets)"
)

_LEADER_REMEDY = "make its `value` select a node's name or address, or set `equals` (docs/target-file.md)"

_CLAIMS = "claims_"
"""The prefix of the kinds under which the reasons for weak claims are stored."""

_DOUBT = "doubt_"

_told: set[tuple[str, str]] = set()


def with_warnings(outcome: Outcome) -> Outcome:
    """Adds the warnings about a run to its notes, and to its statistics by their kinds."""
    experiment, folder = outcome.experiment, outcome.folder
    found = {"foreign_files": _foreign_files(_changes(folder))}
    if capacity.of_nodes(experiment.system) and outcome.history and (traffic := Traffic.of(outcome.history)):
        found["capacity"] = price_assumptions(traffic)
    if experiment.confidential.shows_password:
        found["shown_login"] = _SHOWN_PASSWORD
    if outcome.history and outcome.verdict is not Verdict.INCONCLUSIVE:  # whose reason names them already
        found["denials"] = coverage.describe_denials(outcome.history)
    if outcome.history and (answer := unknown_leader(outcome.history)):
        found["leader"] = f"the answer to `leader` was {answer!r}, which names no node: {_LEADER_REMEDY}"
    if outcome.history and outcome.verdict is Verdict.PASS:
        found["delay"] = _unusual_delay(experiment, outcome.history)
    if experiment.scenario:
        found |= _withheld_variables(folder)
    is_mute = not outcome.stats.get("ok")
    # A violation among operations that succeeded has another cause.
    is_explained = outcome.verdict is Verdict.FAIL and experiment.load.has_clients and not is_mute
    if outcome.verdict is not Verdict.PASS and not is_explained:
        found["certificate"] = early_certificate(experiment, folder, is_mute=is_mute)
    reasons = experiment.target.claim_reasons if experiment.load.has_clients else ()
    for number, reason in enumerate(reasons, 1):
        found[f"{_DOUBT if reason.startswith(MAY_HIDE_DEFECT) else _CLAIMS}{number}"] = reason
    found[f"{_CLAIMS}basis"] = basis_of_failure(experiment, outcome.claims)
    warnings = {kind: experiment.confidential.hide(text) for kind, text in found.items() if text}
    if not warnings:
        return outcome
    return replace(outcome, notes=[*outcome.notes, *warnings.values()], stats={**outcome.stats, "warnings": warnings})


def _unusual_delay(experiment: Experiment, history: History) -> str:
    usual_s = default_patience_s(experiment.target.recovery_s, experiment.plan.settle)
    if (delay_s := time_to_settle_s(history)) < usual_s + 1:  # the last round of a usual wait begins just after it
        return ""
    return f"the final reads were right only {delay_s:.0f} s after the faults: to forbid that delay, set `--recovery`"


def basis_of_failure(experiment: Experiment, verdicts: Iterable[ClaimVerdict]) -> str:
    """Names the settings on which a failed claim rests, if the target makes that claim under the run's faults."""
    failed = {verdict.id for verdict in verdicts if verdict.verdict is Verdict.FAIL}
    if not (failed and (basis := experiment.target.claim_basis)):
        return ""
    plan = experiment.plan
    names = {claim.expect.name for claim in experiment.offer.claims_for(plan.workload.name, plan.families)}
    is_default = any(claim.id in failed and claim.expect.name in names for claim in experiment.claims)
    return experiment.confidential.hide(f"the claim that failed rests on {basis}") if is_default else ""


def warnings_of(outcome: Outcome) -> dict[tuple[str, str], str]:
    """Returns the warnings about a run by its target and their kind, for `warn_once`."""
    target = outcome.experiment.plan.target.name
    first = {"unconnected": outcome.unconnected.text} if outcome.unconnected else {}
    if outcome.history and not outcome.experiment.load.has_clients and (killed := killed_by_faults(outcome.history)):
        first["killed_command"] = f"a crash cannot be tested if it kills the test command {killed[0]}: {OWN_NODE}"
    return {(target, kind): text for kind, text in (first | outcome.stats.get("warnings", {})).items()}


def warn_once(warnings: Mapping[tuple[str, str], str]) -> None:
    """Prints the warnings whose kind has not been printed for their target. The paths in them differ between runs."""
    for (target, kind), text in warnings.items():
        if (target, kind) not in _told:
            _told.add((target, kind))
            label = "note" if kind.startswith(_CLAIMS) else "warning"
            logging.getLogger("splitbrain").warning("%s: %s", label, printable(f"{target}: {text}"))


def _withheld_variables(folder: RunFolder) -> dict[str, str]:
    """Returns a warning for each variable that is set here, and for which a scenario has used its default."""
    try:
        read = reading.read(ScenarioResult, folder.path / RESULT_FILE).get("observed", {}).get(UNDECLARED)
    except UsageError:
        return {}
    warnings = read.items() if isinstance(read, dict) else ()
    return {f"variable_{name}": str(warning) for name, warning in warnings if name in os.environ}


def _changes(folder: RunFolder) -> Mapping[str, Sequence[Sequence[str]]]:
    """Returns the paths outside its directories that each node changed, as the simulator or the cluster saw them."""
    if report := _report(folder):
        return report["foreign_changes"]
    with suppress(UsageError):
        return reading.read(dict[str, list[list[str]]], folder.logs / CHANGES_ON_PROCESS)
    return {}


def _foreign_files(changes: Mapping[str, Sequence[Sequence[str]]]) -> str:
    if not changes:
        return ""
    node, *others = changes
    (path, change), *more = changes[node]
    verb = "wrote to" if change == "written" else change
    extent = (" and changed more files" if more else "") + (f" (so did {', '.join(others)})" if others else "")
    return (
        f"{node} {verb} {path}{extent} outside its own directories. Such changes outlive the run, so runs can affect "
        "each other and may not replay, and no power loss or disk fault reaches them. Keep the node's files in {data}, "
        "and copy links with `cp -rL`"
    )


def early_certificate(experiment: Experiment, folder: RunFolder, *, is_mute: bool = True) -> str:
    """Returns a message if a certificate that was not yet valid may explain why a simulated run went wrong.

    If the run `is_mute`, so that nothing succeeded, a certificate beside the target file counts even if no program read
    it, because a program may have it built in.
    """
    report = _report(folder)
    if report is None or "early_certificates" not in report:
        return ""
    start_s = system_of(experiment.target, experiment.plan.node_names).start_s or EPOCH_S
    began = f"the simulation began on {_date(start_s)}"
    for path, valid_s in report["early_certificates"].items():
        return f"a likely cause is that {began}, but {_too_new(path, valid_s)}"
    if log := _first_log_with(_NOT_YET_VALID, folder.logs):
        return f"a likely cause is a certificate that is not yet valid, as {log} says, because {began}: {_DATE_REMEDY}"
    end_s = start_s + report["virtual_ns"] / 1e9
    for file in _beside_target(experiment) if is_mute else ():
        if (valid_s := max(layers.valid_from_in_file(file), default=0)) > end_s:
            return f"a possible cause is that {began}, but {_too_new(file, valid_s)}"
    return ""


def _too_new(file: str | Path, valid_s: int) -> str:
    return f"the certificate {file} is not valid before {_date(valid_s)}: {_DATE_REMEDY}"


def _beside_target(experiment: Experiment) -> list[Path]:
    """Returns the certificate files in the target file's directory, and in the directories directly below it."""
    folder = experiment.target.folder
    files = [file for depth in ("*", "*/*") for file in islice(folder.glob(depth), _NEIGHBOURS_MAX)] if folder else []
    return sorted(file for file in files if file.name.endswith(layers.CERTIFICATE_SUFFIXES))


def _report(folder: RunFolder) -> SimulationReport | None:
    with suppress(UsageError):
        return reading.read(SimulationReport, folder.simulation)
    return None


def _date(unix_s: float) -> str:
    return datetime.fromtimestamp(unix_s, UTC).strftime("%Y-%m-%d at %H:%M UTC")


def _first_log_with(pattern: re.Pattern[str], logs: Path) -> str:
    """Returns the name of the first log whose end matches `pattern`, such as `logs/n1/node.log`, or an empty string."""
    for file in sorted(logs.glob("*/*")):
        if pattern.search(log_tail(file)):
            return str(file.relative_to(logs.parent))
    return ""


# Compares the violations of a failed claim with the losses of its run, so that its reason and its story agree.

ANOMALIES_MAX = 8
"""The story that opens the output is one of this many first violations."""

_CALLED_LOST = " That write was lost."
"""What `linearizable` says of a write that a compare-and-set has passed over, even an unacknowledged one."""

_TALLY = re.compile(r"(?:^|(?<=, ))(\d[\d,]*) lost(?!-update)(?:-[a-z]+)?(?=[,;])")
"""Matches a checker's count of lost elements, in which any node's lack of an element counts."""

_PROCESS = re.compile(r"(?<![\w(])([Pp])rocess (\d{1,10})\b")
"""Matches a process, unless it labels a transaction in parentheses."""


def with_headline(claim: ClaimVerdict, history: History, loss: Loss) -> ClaimVerdict:
    """Notes whether the values of the first violations were lost. The first lost one leads, and the reason names it."""
    if not claim.anomalies:
        return claim
    tallied = _TALLY.sub(lambda tally: _restated(tally, loss), claim.why, count=1)
    has_holes = tallied != claim.why
    why = _reworded(tallied, claim.anomalies[0], history, loss)
    anomalies = [replace(each, message=_reworded(each.message, each, history, loss)) for each in claim.anomalies]
    first, lost = anomalies[0], []
    for place, anomaly in enumerate(anomalies[:ANOMALIES_MAX]):
        if (value := missed_value(history, anomaly)) is None:
            continue
        if is_lost := _is_lost(value, history, loss):
            lost.append((place, value))
        if is_lost or has_holes or not _claims_loss(anomaly):
            anomalies[place] = replace(anomaly, details={**anomaly.details, IS_LOST: is_lost})
    if lost:
        place, value = lost[0]
        anomalies.insert(0, anomalies.pop(place))
        why = _reason(why, first, anomalies[0], value)
    return replace(claim, why=why, anomalies=anomalies)


def _restated(tally: re.Match[str], loss: Loss) -> str:
    if loss.count is None or int(tally[1].replace(",", "")) <= loss.count:
        return tally[0]
    lost = f"the surviving system has lost {loss.count:,}" if loss.count else "none is proven lost"
    return f"{tally[1]} {MISSING} ({lost})"


def _claims_loss(anomaly: Anomaly) -> bool:
    return anomaly.type.startswith("lost")


def _is_lost(value: MissedValue, history: History, loss: Loss) -> bool:
    write, times = value.write, history.column("time")
    accesses = (access for row in loss.events if times[row] == write.start_ns for access in accesses_of(history, row))
    return write.is_ok and any((access.key, access.value) == (write.key, write.value) for access in accesses)


def _reason(why: str, former: Anomaly, leading: Anomaly, value: MissedValue) -> str:
    """Replaces the example in the checker's reason, which is its `former` first violation, with the lost write."""
    is_told = _claims_loss(leading) and value.write == value.cited
    example = leading.message if is_told else _sentence(value)
    summary, quoted, rest = why.partition(former.message)
    if not quoted:
        return why if is_told and former.ops == leading.ops else f"{why.removesuffix('.')}; {example}"
    if leading.key != former.key or not is_told:
        summary = summary.removesuffix(f"key {former.key}: ")
    return f"{summary}{example}{rest}"


def _sentence(value: MissedValue) -> str:
    write, read = value.write, value.read
    key = "" if write.key is None else f" of key {write.key}"
    subject = "the deletion" if write.value is None else f"the value {write.value}"
    reply = f"returned {json.dumps(read.value)}" if write.replaces else "lacked it"
    return (
        f"{subject}{key} was acknowledged at {write.end_ns / 1e9:.3f} s, and then lost: "
        f"{read.node} {reply} at {read.end_ns / 1e9:.3f} s"
    )


def _reworded(text: str, anomaly: Anomaly, history: History, loss: Loss) -> str:
    counted = text.replace(_CALLED_LOST, "") if loss.events.isdisjoint(anomaly.ops) else text
    return _naming_stand_ins(counted, anomaly, history)


def _naming_stand_ins(text: str, anomaly: Anomaly, history: History) -> str:
    """Names a temporary client by its node, because its number tells a reader nothing."""
    if not any(int(number) in STAND_INS for _, number in _PROCESS.findall(text)):
        return text
    invocations = (history[row] for row in invocations_of(history, anomaly))
    nodes = {str(op.process): op.node for op in invocations if op.node and (op.process or 0) in STAND_INS}

    def named(process: re.Match[str]) -> str:
        article = "A" if process[1] == "P" else "a"
        return f"{article} client of {nodes[process[2]]}" if process[2] in nodes else process[0]

    return _PROCESS.sub(named, text)
