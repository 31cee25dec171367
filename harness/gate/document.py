# mypy: disallow-any-explicit
"""The result and the verdict of a gate as one JSON document, from which all of its reports are built.

`gate --json` prints this document, and `harness.documents.gate` specifies its fields.
"""

import os
import shlex
import signal
from collections.abc import Collection, Sequence
from dataclasses import replace
from datetime import date
from pathlib import Path

from splitbrain.harness.basics.plugins import printed_checker_name
from splitbrain.harness.basics.text import is_same_name
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.evidence import percent
from splitbrain.harness.batch.failure_identity import COMMAND_FAILED, fingerprint
from splitbrain.harness.documents.campaign import NeverHit
from splitbrain.harness.documents.gate import (
    CaseDocument,
    EarlierFailure,
    EntryDocument,
    EntryState,
    FollowUp,
    GateDocument,
    Objection,
    ViolationDocument,
)
from splitbrain.harness.gate import mishaps
from splitbrain.harness.gate.baseline import Accepted, Counterexample
from splitbrain.harness.gate.case import CaseStatus
from splitbrain.harness.gate.claims_file import Case
from splitbrain.harness.gate.recheck import Recheck, RememberedFailure, State
from splitbrain.harness.gate.terminal import run_count
from splitbrain.harness.gate.wording import entry_name
from splitbrain.harness.history.events import COMMAND, CRASH, Properties, Property
from splitbrain.harness.plans import targets
from splitbrain.harness.plans.stored import StandIns
from splitbrain.harness.plans.syntax import target_and_options
from splitbrain.harness.plans.targets import is_target_file
from splitbrain.harness.test_output.failure_text import says_nothing


def document(
    file: str,
    standings: Sequence[CaseStatus],
    accepted: Sequence[Accepted],
    today: date,
    seconds: float,
    not_run: Collection[str] = (),
) -> GateDocument:
    """Returns the gate's result as a JSON document.

    `not_run` names the cases of the file that were not selected.
    """
    verdict = Verdict.worst(standing.verdict for standing in standings)
    result: GateDocument = {
        "verdict": verdict.value,
        "exit_code": verdict.exit_code,
        "file": file,
        "seconds": round(seconds, 3),
        "runs": run_count(standings),
        "cases": [_case(standing) for standing in standings],
        "baseline": [_entry(entry, standings, today, not_run) for entry in accepted],
        "objections": [],
        "earlier_failures": [_rechecked(recheck) for standing in standings for recheck in standing.rechecks],
    }
    if never_hit := _never_hit(standings):
        result["never_hit"] = never_hit
    return result


def _rechecked(recheck: Recheck) -> EarlierFailure:
    result = untried_failure(recheck.failure, recheck.why, recheck.file if recheck.is_open else None)
    result["state"] = recheck.state.value
    if recheck.known.name:  # another failure may have taken its place since
        result["name"] = recheck.known.name
    return result


def untried_failure(failure: RememberedFailure, why: str, file: Path | None = None) -> EarlierFailure:
    """Returns a remembered failure as unseen. `file` is where it stays for later gates."""
    result: EarlierFailure = {
        "case": failure.case,
        "anomaly": failure.anomaly,
        "found": failure.found,
        "seed": failure.seed,
        "state": State.UNSEEN.value,
        "why": why,
    }
    if file:
        result |= {"file": str(file), "id": failure.id_in(file)}
    if name := failure.known.name:
        result["name"] = name
    return result


def _never_hit(standings: Sequence[CaseStatus]) -> list[NeverHit]:
    targets: dict[str, Properties] = {}
    for standing in standings:
        targets.setdefault(standing.case.plan.target.name, Properties()).add(*standing.properties)
        targets[standing.case.plan.target.name].add(*_accepted_commands(standing))
    return [
        {"target": name, "kind": missed.kind, "message": missed.message, "location": missed.location}
        for name, known in targets.items()
        for missed in known.missed
    ]


def _accepted_commands(standing: CaseStatus) -> list[Property]:
    failing = (known for known in standing.properties if known.kind == COMMAND)
    return [replace(command, hit=True) for command in failing if command.message in standing.known_subjects]


def _case(standing: CaseStatus) -> CaseDocument:
    case, plan = standing.case, standing.case.plan
    result: CaseDocument = {
        "name": case.name,
        "claim": case.claim,
        "file": case.file,
        "line": case.line,
        "target": plan.target.name,
        "workload": plan.workload.name,
        "cluster": plan.cluster.name,
        "nemeses": plan.families,
        "expect": case.expect.to_json(),
        "verdict": standing.verdict.value,
        "why": standing.why,
        "wanted": case.wanted,
        "runs": standing.tally.runs,
        "clean": 0 if case.expect.negated else standing.tally.passes,
        "inconclusive": len(standing.tally.inconclusive),
        "outages": len(standing.tally.outages),
        "errors": len(standing.tally.errors),
        "confidence": case.confidence,
        "bound": standing.bound and round(standing.bound, 6),
        "operations": standing.ops,
        "seconds": round(standing.wall_s, 3),
        "shown": _shown(standing, standing.shown) if standing.shown else None,
        "known": [
            {
                **_shown(standing, example),
                "reason": entry.reason,
                "issue": entry.issue,
                "expires": str(entry.expires or ""),
                "baseline": f"{entry.file}:{entry.line}",
            }
            for entry, example in standing.known.items()
        ],
    }
    if example_run := standing.example_runs.get(standing.verdict):
        result["example_run"] = example_run
    if standing.experiments.test_faults:
        result["test_faults"] = sorted(standing.experiments.test_faults)
    if outcomes := standing.experiments.crash_outcomes:
        result["crash_points"] = outcomes
    if tried := standing.experiments.tried:
        result["tried"] = tried
    if untried := standing.experiments.untried:
        result["untried"] = untried
    if standing.acceptance.severity and standing.acceptance.occurrences:
        result["severity"] = standing.acceptance.severity
    if commands := follow_up_commands(standing):
        result["follow_up"] = commands
    if standing.unclaimed:
        result["unclaimed"] = [_shown(standing, example) for example in standing.unclaimed.values()]
    if tests := standing.tests.to_json((failure.subject, failure.cause) for failure in standing.acceptance.new):
        result["tests"] = tests
    return result


def _shown(standing: CaseStatus, example: Counterexample) -> ViolationDocument:
    case, anomaly = standing.case, example.sighting.anomaly
    violation: ViolationDocument = {
        "seed": example.seed,
        "anomaly": anomaly,
        "message": example.sighting.message,
        "witness": list(example.sighting.witness),
        "command": example.command,
        "run": example.folder,
        "fingerprint": fingerprint(
            case.plan.target.name, case.name, anomaly, case.plan.workload.name, case.plan.families
        ),
    }
    if example.sighting.finding:
        violation["finding"] = example.sighting.finding
    if example.sighting.subject:
        violation["subject"] = example.sighting.subject
    if example.sighting.causes:
        violation["causes"] = list(example.sighting.causes)
    if example.choice:
        violation["choice"] = example.choice
    if example.remark:
        violation["remark"] = example.remark
    if example.basis:
        violation["basis"] = example.basis
    if example.is_replay:
        violation["replayed"] = True
    return violation


def _entry(entry: Accepted, standings: Sequence[CaseStatus], today: date, not_run: Collection[str]) -> EntryDocument:
    state: EntryState
    if entry.claim in not_run:
        state, why = "untried", "the case was not selected"
    else:
        state, why = _state(entry, standings, today)
    result: EntryDocument = {
        "claim": entry.claim,
        "anomaly": entry.anomaly,
        "state": state,
        "why": why,
        "file": entry.file,
        "line": entry.line,
    }
    if entry.subject:
        result["subject"] = entry.subject
    if entry.cause:
        result["cause"] = entry.cause
    for standing in standings:
        if entry in standing.known and (warning := _too_broad(entry, standing)):
            result["warning"] = warning
    return result


def _too_broad(entry: Accepted, standing: CaseStatus) -> str:
    update = "run the gate once with --update-baseline"
    if not entry.message and (message := standing.acceptance.message_of(entry)):
        accepted = f"any failure of its {_owner(entry)}, and today {message!r}"
        return f"the entry has no `message`, so it accepts {accepted}: {update}"
    if standing.acceptance.lacks_codes(entry):
        return f"the `message` accepts any code, and today {standing.acceptance.message_of(entry)!r}: {update}"
    if is_same_name(entry.anomaly, CRASH) and not (entry.message or entry.cause):
        remedy = f"let the program end with a line that begins with `ERROR` or `FATAL`, and {update}"
        return f"the crash has logged no error that identifies it, so the entry may accept other crashes too: {remedy}"
    if entry.message and says_nothing(entry.message):
        remedy = f"let the {_owner(entry)} say what is wrong, and {update}"
        return f"the `message` {entry.message!r} says nothing, so the entry may accept other failures too: {remedy}"
    return "" if entry.rate else f"the entry has no `rate`, so the failure may become more frequent unnoticed: {update}"


def _owner(entry: Accepted) -> str:
    return "test" if is_same_name(entry.anomaly, COMMAND_FAILED) else "program"


def _state(entry: Accepted, standings: Sequence[CaseStatus], today: date) -> tuple[EntryState, str]:
    standing = next((one for one in standings if one.case.name == entry.claim), None)
    if standing is None:
        return "unknown", f"no case is named {entry.claim!r}: remove the entry, or correct its claim"
    if entry.expired(today):
        return "expired", f"the entry expired on {entry.expires}: fix the violation, or renew the entry with a reason"
    if entry in standing.known and entry.lacks_reason:
        return "unexplained", "the violation is accepted without a reason: replace the placeholder"
    if entry in standing.known:
        return "shown", f"known: {entry.reason}"
    if entry in standing.acceptance.vague:
        remedy = "set `report` on the test command if it has none, and replace the entry with --update-baseline"
        return "vague", f"the entry does not name one failure exactly, so it accepts nothing: {remedy}"
    if standing.given_up:
        return "untried", "the gate ended early, so it is unknown whether the violation still occurs"
    if any(recheck.is_open and entry.names(recheck.known) for recheck in standing.rechecks):
        return "untried", "the violation did not occur, but the failure that showed it is not known to be gone"
    has_all_runs = standing.collects and standing.clean >= standing.case.wanted
    if not (standing.verdict is Verdict.PASS or has_all_runs) or standing.case.expect.negated:
        return "untried", "the case did not pass, so it is unknown whether the violation still occurs"
    rate = f" (rate under {percent(standing.bound)})" if standing.bound else ""
    return "absent", f"the violation did not occur in {standing.clean} runs{rate}: remove the entry"


# The verdict of a whole gate. Every output shows this verdict, and the exit code follows from it.
#
# The verdict is the worst one among the cases and the *objections*. An objection is a reason against a pass that
# belongs to no case, such as an obsolete entry of a strict baseline.

_INTERRUPTED = "interrupted"

_NEEDS_AN_EDIT = ("absent", "expired", "unknown", "unexplained", "vague")
"""The states of the baseline entries that a strict baseline does not allow."""


def conclude(answer: GateDocument, *, is_baseline_strict: bool, tolerates_inconclusive: bool) -> None:
    """Applies the user's policy to the result of `document`."""
    undecided = [case for case in answer["cases"] if case["verdict"] == Verdict.INCONCLUSIVE.value]
    decided_something = len(undecided) < len(answer["cases"])
    if tolerates_inconclusive and decided_something:
        for case in undecided:
            if not case.get("outages"):  # a system that has stopped for good is more than a lack of evidence
                case["tolerated"] = True
    if is_baseline_strict:
        answer["objections"] += [_against(entry) for entry in answer["baseline"] if entry["state"] in _NEEDS_AN_EDIT]
    _decide(answer)


def note_interruption(answer: GateDocument) -> None:
    """Records that the gate was interrupted. It then does not pass, but a violation still decides the exit code."""
    why = "the gate was interrupted"
    answer["objections"].append(_objection(_INTERRUPTED, Verdict.INCONCLUSIVE, why, answer["file"], 1))
    _decide(answer)


def note_damaged_failure(answer: GateDocument, why: str) -> None:
    """Records that an earlier failure could not be read. It may still be there, so the gate does not pass."""
    answer["objections"].append(_objection("unreadable earlier failure", Verdict.INCONCLUSIVE, why, answer["file"], 1))
    _decide(answer)


def note_lost_output(answer: GateDocument) -> None:
    """Records that a result could not be written, which is an error unless the gate failed."""
    why = "a result could not be written; see the standard error of the gate"
    answer["objections"].append(_objection("output", Verdict.ERROR, why, answer["file"], 1))
    _decide(answer)


def _against(entry: EntryDocument) -> Objection:
    name = f"baseline entry {entry_name(entry)}"
    return _objection(name, Verdict.FAIL, entry["why"], entry["file"], entry["line"])


def _objection(name: str, verdict: Verdict, why: str, file: str, line: int) -> Objection:
    return {"name": name, "verdict": verdict.value, "why": why, "file": file, "line": line}


def _decide(answer: GateDocument) -> None:
    counted = [case for case in answer["cases"] if not case.get("tolerated")]
    verdict = Verdict.worst(Verdict(result["verdict"]) for result in [*counted, *answer["objections"]])
    answer["verdict"] = verdict.value
    is_interrupted = any(objection["name"] == _INTERRUPTED for objection in answer["objections"])
    answer["exit_code"] = 128 + signal.SIGINT if is_interrupted and verdict is not Verdict.FAIL else verdict.exit_code


# The commands with which a user follows up a failure of the gate.


def follow_up_commands(standing: CaseStatus) -> FollowUp | None:
    """Returns the command that adds a failure as a `regression` test, and the one that tells whether a build has it.

    Both need the saved run. A regression test needs neither, and a violation that the baseline accepts is not new.
    """
    case, shown = standing.case, standing.shown
    is_new = standing.verdict is Verdict.FAIL and standing.acceptance.new
    if not is_new or not (shown and shown.folder) or case.is_regression:
        return None
    if shown.sighting.anomaly in mishaps.FALSE_ASSERTIONS and not shown.sighting.finding:  # the run has only a note
        return None
    words = ["splitbrain", "verify", shown.folder, *filter(None, [_target_file(case)])]
    if shown.claim:
        words += ["--claim", printed_checker_name(shown.claim)]
    return {"regression": shlex.join([*words, "--add-to", case.file]), "other_build": shlex.join(words)}


def _target_file(case: Case) -> str:
    """Returns the file, program or test that a claim names as its target. `verify` reads it again only if told to.

    The options are left out: they may hold a password, and `verify` takes them from the run.
    """
    word = target_and_options(case.written_target)[0] if case.written_target else ""
    if not (is_target_file(word) or "/" in word or targets.is_test(word)):
        return ""
    word = StandIns([case.plan.target.options]).in_name(word, case.plan.target.options)
    return os.path.join(Path(case.file).parent, word.removeprefix("./"))  # noqa: PTH118 - Path drops the "./"
