# mypy: disallow-any-explicit
"""Keeps a system from being blamed for a call that the simulator has refused.

The supervisor reports the kind of each refused feature, how the caller reacted, and which processes died of it.
After a fatal refusal, the rest of the run says nothing about the system, for better or for worse. A program that
lives on may still have lost a function, so `Refusals.may_explain` decides whether a later violation stands.

The evidence that a system works in spite of a refusal is a control run (`control`). Only a run with
a doubted violation gets one. Its result is stored with the supervisor's report, so `check` agrees with the run.
"""

import json
import re
import shlex
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace

from splitbrain.harness.basics.text import printable
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Expectation
from splitbrain.harness.contracts.nemesis import IN_TEST
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.documents.run_files import ControlDocument, DeathDocument, RefusalDocument, SimulationReport
from splitbrain.harness.history import faults
from splitbrain.harness.history.events import DEFAULT_CLAIMS
from splitbrain.harness.plans.experiment import Experiment
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.running.withdrawals import RecordedRun, Verdicts, is_violated, withdrawn
from splitbrain.harness.verdicts.judge import ClaimVerdict
from splitbrain.harness.verdicts.rule import RunResult
from splitbrain.harness.verdicts.stalls import is_about_time

_MAY_EXPLAIN = "and that may explain this violation"
_TO_CHECK = "To check it on a real kernel, run"

_DOUBT = re.compile(f"the simulator (refused .*?(?=, {_MAY_EXPLAIN})|does not support .*?(?=, and ))")

_NAMES_MAX = 4
"""A longer list of features or programs would not fit on a line or two."""

_ERROR_STATUSES = range(1, 128)
"""The statuses with which a program has exited by itself. Higher ones stand for signals."""


@dataclass(frozen=True, slots=True)
class Refusals:
    """What the simulator has refused in one run. Times are those of the history, so they may be negative."""

    listed: Sequence[RefusalDocument] = ()
    deaths: Sequence[DeathDocument] = ()
    control: ControlDocument | None = None
    has_error_exit: bool = False
    """Whether a program has exited by itself, with an error."""

    @classmethod
    def read(cls, folder: RunFolder) -> Refusals:
        report = reading.read_if_present(SimulationReport, folder.simulation)
        if report is None:
            return cls()
        has_error_exit = any(program.get("status") in _ERROR_STATUSES for program in report["programs"])
        epoch = folder.epoch()
        for entry in (*report["refusals"], *report["deaths"]):
            entry["refused_ns"] -= epoch.utc_ns if epoch else entry["refused_ns"]
        return cls(report["refusals"], report["deaths"], report.get("control"), has_error_exit)

    @property
    def fatal(self) -> DeathDocument | None:
        return next((death for death in self.deaths if death["is_fatal"]), None)

    @property
    def unusual(self) -> list[RefusalDocument]:
        """The refusals that only the simulator makes. A failure after any other can occur on a common machine too."""
        return [refusal for refusal in self.listed if refusal["kind"] != "ordinary"]

    def named_before(self, time_ns: float) -> str:
        """Lists the features that were refused up to a time. Returns an empty string if none was."""
        return _in_words(refusal for refusal in self.listed if refusal["refused_ns"] <= time_ns)

    def may_explain(self, refusal: RefusalDocument, claim: ClaimVerdict, own_fault_ns: int | None) -> bool:
        """Returns whether an `unusual` refusal may have caused a later violation of `claim`.

        `own_fault_ns` is the time of the first fault that a test has injected. A control run cannot leave that out.
        """
        feature, has_complained = refusal["feature"], refusal["reaction"] == "output"
        if refusal["reaction"] == "exit" or any(death["feature"] == feature for death in self.deaths):
            return True
        if self.control and self.control["works"] and feature in self.control["refused"]:
            # The program may have reported the loss of a function that only its recovery needs. That explains a lack
            # of service, but no wrong data: the program knew of the error when it answered.
            return has_complained and not _is_about_data(claim)
        if own_fault_ns is None:
            return True
        # Without a control, assume that a silent program has a fallback. It cannot know that peers miss its messages.
        is_probe = refusal["kind"] == "local" and not has_complained
        return not (is_probe and refusal["refused_ns"] < own_fault_ns)


def doubted(claims: Sequence[ClaimVerdict], run: RecordedRun) -> Verdicts:
    """Makes the claims inconclusive that a refusal may have decided. Violations from before the refusal stand."""
    refusals = Refusals.read(run.folder)
    if not (refusals.fatal or (refusals.unusual and any(map(is_violated, claims)))):
        return Verdicts(claims)
    return Verdicts([claim if claim.traceback else _doubted(claim, refusals, run) for claim in claims])


def _doubted(claim: ClaimVerdict, refusals: Refusals, run: RecordedRun) -> ClaimVerdict:
    """A doubt counts as an outage, so that runs which never need the refused feature cannot make up for it."""
    death = refusals.fatal
    if not is_violated(claim):
        return replace(withdrawn(claim, _death_in_words(death)), is_outage=True) if death else claim
    own_faults = (span for span in faults.fault_spans(run.history) if span.draw.get(IN_TEST))
    own_fault_ns = min((span.injected_at_ns for span in own_faults), default=None)
    suspects = [refusal for refusal in refusals.unusual if refusals.may_explain(refusal, claim, own_fault_ns)]
    times_ns = [refusal["refused_ns"] for refusal in suspects] + ([death["refused_ns"]] if death else [])
    if not times_ns:
        return claim
    if proven := run.proven_before(min(times_ns), [claim]):
        return proven[claim.id]
    doubt = f"the simulator refused {_in_words(suspects)}, {_MAY_EXPLAIN}: {claim.why.rstrip('.')}"
    why = _death_in_words(death) if death else doubt
    return replace(withdrawn(claim, f"{why}. {_advice(run.experiment, run.folder)}"), is_outage=True)


def doubt_in(why: str) -> str:
    """Returns the clause that names the refused features, if they are the reason for an inconclusive result."""
    return found[0] if (found := _DOUBT.search(why)) else ""


def outage(claims: Sequence[ClaimVerdict], run: RecordedRun) -> RunResult | None:
    """No claim passes after a fatal refusal."""
    death = Refusals.read(run.folder).fatal
    return RunResult(Verdict.INCONCLUSIVE, _death_in_words(death), is_outage=True) if death else None


def _is_about_data(claim: ClaimVerdict) -> bool:
    """A test command may check anything, and replicas that have lost a link only stop converging."""
    checker = Expectation.parse(claim.expect).name
    return not (checker in (*DEFAULT_CLAIMS, "replicas-agree") or is_about_time(checker))


def needs_control(outcome: Outcome) -> bool:
    """A test's own faults cannot be left out."""
    has_faults = outcome.experiment.plan.families and outcome.faults
    return bool(has_faults) and any(_MAY_EXPLAIN in claim.why for claim in outcome.claims)


def control_document(control: Outcome) -> ControlDocument:
    """A claim about faults cannot pass in a control run."""
    has_passed = any(claim.verdict is Verdict.PASS for claim in control.claims)
    has_trouble = control.problem or any(claim.anomalies or claim.is_outage for claim in control.claims)
    refused = sorted({refusal["feature"] for refusal in Refusals.read(control.folder).listed})
    return {"works": has_passed and not has_trouble, "refused": refused}


def store_control(folder: RunFolder, control: ControlDocument) -> None:
    report = json.loads(folder.simulation.read_bytes())
    folder.write(folder.simulation, json.dumps({**report, "control": control}, indent=1) + "\n")


def explained(outcome: Outcome) -> Outcome:
    """Names the deaths after refusals, and the refusals that may have kept the system from starting or serving."""
    refusals, problem = Refusals.read(outcome.folder), outcome.problem
    if not (refusals.listed or refusals.deaths):
        return outcome
    advice = _advice(outcome.experiment, outcome.folder)
    has_advice = outcome.verdict is Verdict.INCONCLUSIVE and any(_TO_CHECK in claim.why for claim in outcome.claims)
    if refusals.fatal:
        cause = _death_in_words(refusals.fatal)
        if problem and cause not in problem:  # a stored run is judged again with its stored problem
            problem = f"{cause}: {problem}"
        remark = "splitbrain assumes that the simulator caused this exit" if problem else cause
        notes = [] if has_advice else [f"{remark}. {advice}"]
        return replace(outcome, problem=problem, notes=[*outcome.notes, *notes], isolation=None)
    notes = [f"{_death_in_words(child)}; its parent went on" for child in refusals.deaths]
    is_mute = outcome.verdict is Verdict.INCONCLUSIVE and (outcome.result.is_outage or not outcome.stats.get("ok"))
    is_broken = outcome.verdict is Verdict.ERROR and "quota" not in outcome.stats
    if (is_mute or is_broken) and not has_advice and (suspected := suspicion(outcome.folder)):
        notes.append(f"{suspected}. {advice}")
    return replace(outcome, notes=[*outcome.notes, *notes])


def suspicion(folder: RunFolder) -> str:
    """Says which refusals may have kept a system from working at all. Returns an empty string if none has.

    A program that exits with an error has its reason in its log, unless it has died of a refusal.
    """
    refusals = Refusals.read(folder)
    if refusals.fatal:
        return _death_in_words(refusals.fatal)
    suspects = [one for one in refusals.unusual if one["reaction"] == "exit" or not refusals.has_error_exit]
    return f"the simulator refused {_in_words(suspects)}, which may be the reason" if suspects else ""


def _advice(experiment: Experiment, folder: RunFolder) -> str:
    cluster = "docker" if any(node.container for node in experiment.system.nodes) else "process"
    return f"{_TO_CHECK} `{shlex.join(['splitbrain', 'run', '--plan', str(folder.plan), '--cluster', cluster])}`"


def _death_in_words(death: DeathDocument) -> str:
    process = f"{death['command']} on {death['node']}"
    return printable(f"the simulator does not support {death['feature']}, and {process} died just after requesting it")


def _in_words(refusals: Iterable[RefusalDocument]) -> str:
    """Returns a text such as `mq_open, msgget (to n1.db, n2.db)`. The unusual features come first."""
    ordered = sorted(refusals, key=lambda refusal: refusal["kind"] == "ordinary")
    features = _abridged(list(dict.fromkeys(refusal["feature"] for refusal in ordered)))
    programs = _abridged(sorted({refusal["program"] for refusal in ordered}))
    return printable(f"{features} (to {programs})") if ordered else ""


def _abridged(names: Sequence[str]) -> str:
    more = f" and {len(names) - _NAMES_MAX} more" if names[_NAMES_MAX:] else ""
    return ", ".join(names[:_NAMES_MAX]) + more
