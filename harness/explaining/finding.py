# mypy: disallow-any-explicit
"""Builds the finding of a failed run, and stores it in verdict.json. Every output renders that one document."""

import json
import math
import re
import shlex
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import cached_property
from typing import NamedTuple, Protocol

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.plugins import printed_checker_name
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Anomaly, anomaly_of
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.run import Cause, Finding, RunDocument, StoryStep, is_about
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.explaining.cause import (
    conclusion,
    conditions_of,
    delay_in_words,
    is_only_late,
    is_ready_for_a_fix,
    is_settled,
    replays_in_words,
    without_replays,
)
from splitbrain.harness.explaining.diagnosis import PRINTED_MAX, Diagnosis
from splitbrain.harness.explaining.story import Step, Stories, Story
from splitbrain.harness.history.faults import FaultSpan, Status
from splitbrain.harness.history.history import History
from splitbrain.harness.impact import figures
from splitbrain.harness.impact.figures import Impact
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.running.refused_calls import Refusals
from splitbrain.harness.test_output.logs import causes_of, subject_in
from splitbrain.harness.timeline.entries import cycle_steps, period_ns, transaction_names
from splitbrain.harness.timeline.values import IS_LOST, MissedValue, missed_value
from splitbrain.harness.verdicts.judge import Judged
from splitbrain.harness.verdicts.witness import invocations_of, quoted_log

Wanted = Callable[[Anomaly], bool]
"""Selects violations. `bool` accepts all."""


class JudgedClaim(Judged, Protocol):
    @property
    def id(self) -> str: ...

    @property
    def why(self) -> str: ...


class Reduced(NamedTuple):
    """What replays have shown about a violation.

    The recorded run is told where its `smallest` failing run is. That run gets the `next` command of the recorded one.
    """

    cause: Cause
    smallest: RunFolder | None = None
    next: str = ""


class _StoredClaim(NamedTuple):
    id: str
    verdict: Verdict
    why: str
    anomalies: Sequence[Anomaly]


class Findings:
    """The findings of one run. The `stored` one leads. Those of other violations are built when they are needed."""

    def __init__(
        self,
        run: RunFolder | None,
        history: History,
        claims: Sequence[JudgedClaim],
        impact: Impact | None = None,
        stored: Finding | None = None,
    ) -> None:
        self._run, self._history, self._claims = run, history, claims
        self._loss = figures.losses_in_words(impact, "") if impact and impact.lost_writes else ""
        self._stored = stored

    @classmethod
    def of_outcome(cls, outcome: Outcome, history: History) -> Findings:
        impact = outcome.impact.figures if outcome.impact else None
        return cls(outcome.folder, history, outcome.claims, impact, outcome.finding)

    @classmethod
    def read(cls, run: RunFolder) -> Findings:
        """Opens a run directory. Raises `UsageError`, or `HistoryError`."""
        verdict = reading.read(RunDocument, run.verdict)
        claims = [
            _StoredClaim(claim["id"], Verdict(claim["verdict"]), claim["why"], [*map(anomaly_of, claim["anomalies"])])
            for claim in verdict["claims"]
        ]
        impact = Impact.from_json(verdict.get("impact"))
        return cls(run, History.read(run.history), claims, impact, verdict.get("finding"))

    def leading(self, claim: str | None = None, wanted: Wanted = bool) -> Finding | None:
        """Returns the finding that stands for the `wanted` violations of a claim, or else of all failed claims."""
        chosen = self._chosen(claim, wanted)
        return self.of(*chosen) if chosen else None

    def of(self, claim: str, anomaly: Anomaly) -> Finding:
        """Returns the finding of one violation."""
        if (stored := self._stored) and is_about(stored, anomaly):
            return stored if stored["claim"] == claim else self._rebuilt(claim, anomaly, stored)
        return self._built(claim, anomaly, Reduced(self._untested_cause(claim, anomaly)))

    def revised(self, reduced: Reduced | None, claim: str | None = None, wanted: Wanted = bool) -> Finding | None:
        """Builds the `leading` finding again, with new results of replays. Without any, the earlier ones stay."""
        if (chosen := self._chosen(claim, wanted)) is None:
            return None
        if reduced:
            return self._built(*chosen, reduced)
        if (stored := self._stored) and stored["cause"]["trials"] and is_about(stored, chosen[1]):
            return self._rebuilt(*chosen, stored)
        return self._built(*chosen, Reduced(self._untested_cause(*chosen)))

    def sequence(self, finding: Finding, anomaly: Anomaly) -> Story | None:
        """Returns the whole run of a finding, unless it is long and no reduction has left it as the smallest."""
        is_smallest = bool(finding["cause"]["trials"]) and "smallest" not in finding
        confirmed = [] if "smallest" in finding else finding["cause"]["faults"]
        return self._stories.whole(anomaly, confirmed) if is_smallest or self._stories.is_short else None

    def _rebuilt(self, claim: str, anomaly: Anomaly, stored: Finding) -> Finding:
        """Builds a finding with what another one says about its cause."""
        finding = self._built(claim, anomaly, Reduced(stored["cause"]))
        if "fewest" in stored["cause"]:
            finding["conclusion"], finding["next"] = stored["conclusion"], stored["next"]
        if "smallest" in stored:
            finding["smallest"] = stored["smallest"]
        return finding

    def _chosen(self, claim: str | None, wanted: Wanted) -> tuple[str, Anomaly] | None:
        """Returns the stored finding's violation if it is wanted, or else the clearest one of the first claim."""
        candidates = {
            judged.id: anomalies
            for judged in self._claims
            if (judged.id == claim if claim else judged.verdict is Verdict.FAIL)
            and (anomalies := list(filter(wanted, _violations(judged))))
        }
        if stored := self._stored:
            for id, anomalies in sorted(candidates.items(), key=lambda pair: pair[0] != stored["claim"]):
                if same := [anomaly for anomaly in anomalies if is_about(stored, anomaly)]:
                    return id, same[0]
        for id, anomalies in candidates.items():
            return id, self._stories.clearest(anomalies) or anomalies[0]
        return None

    def _untested_cause(self, claim: str, anomaly: Anomaly) -> Cause:
        """Returns the cause of a violation that no replay has looked for.

        Once a run has failed without faults, its violations of the same kind are known to need none. Once a claim has
        held after a long wait, all its violations are known to be only late.
        """
        stored = self._stored
        if stored and stored["cause"]["standing"] == "no-fault":
            of_claim = (other for judged in self._claims if judged.id == claim for other in _violations(judged))
            if any(is_about(stored, tested) and _kind(tested) == _kind(anomaly) for tested in of_claim):
                return stored["cause"]
        cause = without_replays("unknown" if self._faults else "no-fault")
        if noise := conditions_of(self._history):
            cause["conditions"] = noise
        if stored and stored["claim"] == claim and is_only_late(stored["cause"]):
            cause["delay"] = stored["cause"]["delay"]
        return cause

    def _built(self, claim: str, anomaly: Anomaly, reduced: Reduced) -> Finding:
        history, cause = self._history, reduced.cause
        fewest = [self._faults[id] for id in cause.get("fewest", ()) if id in self._faults]
        # If a smaller run tells the story, this violation may have come from another fault of the same type.
        confirmed = [] if reduced.smallest else cause["faults"]
        story = (self._stories.of(anomaly, confirmed) if anomaly.type else None) or Story("", ())
        quoted = quoted_log(anomaly)
        finding: Finding = {
            "claim": claim,
            "extent": self._extent(claim, anomaly),
            "anomaly": anomaly.type,
            "message": anomaly.message,
            "headline": story.headline or headline(history, anomaly),
            "subject": story.subject,
            "time_ns": period_ns(history, anomaly)[1],
            "proof": list(anomaly.ops),
            "quoted": quoted if "log" in anomaly.details else [],
            "requests": [] if "log" in anomaly.details else quoted,
            "story": list(map(_document, story.steps)),
            "waits": self._diagnosis.of_violation(anomaly, PRINTED_MAX) if anomaly.type else [],
            "loss": self._loss,
            "cause": cause,
            "conclusion": conclusion(cause, fewest, list(self._faults.values())) if anomaly.type else "",
            "tested": replays_in_words(cause),
            "next": reduced.next or self._next_command(claim, cause),
        }
        if story.scope:
            finding["scope"] = story.scope
        if "delay" in cause:  # the checker's words for it would claim a loss
            finding |= {"headline": delay_in_words(cause["delay"]), "extent": "", "loss": ""}
        elif anomaly.details.get(IS_LOST):
            finding["is_lost"] = True
        if refused := self._refusals.named_before(finding["time_ns"] if anomaly.ops else math.inf):
            finding["refused"] = f"before this, the simulator refused {refused}"
        if reduced.smallest:
            finding["smallest"] = reduced.smallest.path.name
        return finding

    def _extent(self, claim: str, anomaly: Anomaly) -> str:
        """Returns what the reason of a claim adds to the violation and the loss."""
        summary = _summary(next(judged for judged in self._claims if judged.id == claim))
        return "" if summary in anomaly.message or summary in self._loss else in_seconds(summary)

    def _next_command(self, claim: str, cause: Cause) -> str:
        violated = [judged.id for judged in self._claims if judged.verdict is Verdict.FAIL]
        if self._run is None or claim not in violated:
            return ""
        has_nothing_to_explain = is_settled(cause) and not cause["trials"] and "conditions" not in cause
        verb = "verify" if is_ready_for_a_fix(cause) else "shrink" if has_nothing_to_explain else "explain"
        words = ["splitbrain", verb, str(self._run.path)]
        return shlex.join(words if claim == violated[0] else [*words, "--claim", printed_checker_name(claim)])

    @cached_property
    def _stories(self) -> Stories:
        return Stories(self._run, self._history)

    @cached_property
    def _refusals(self) -> Refusals:
        with suppress(UsageError):  # a stored run with a damaged report still has findings
            return Refusals.read(self._run) if self._run else Refusals()
        return Refusals()

    @cached_property
    def _diagnosis(self) -> Diagnosis:
        return Diagnosis(self._run, self._history)

    @cached_property
    def _faults(self) -> dict[str, FaultSpan]:
        return {fault.id: fault for fault in self._stories.faults if fault.status is not Status.SKIPPED}


def update(
    run: RunFolder, reduced: Reduced | None = None, claim: str | None = None, wanted: Wanted = bool
) -> Finding | None:
    """Stores the finding of a run anew, after its cause was tested or its exchanges were recorded, and returns it.

    The arguments are those of `Findings.revised`. The page is written again, and so is finding.md if the run has one.
    """
    finding = Findings.read(run).revised(reduced, claim, wanted)
    if finding:
        store(run, finding)
        plugins.load("reports", "html")(run.path)
        if (run.path / "finding.md").exists():
            plugins.load("reports", "markdown")(run.path)
    return finding


def stored_finding(run: RunFolder) -> Finding | None:
    """Raises `UsageError` if the run has no valid verdict."""
    return reading.read(RunDocument, run.verdict).get("finding")


def store(run: RunFolder, finding: Finding) -> None:
    run.write_verdict({**reading.read(RunDocument, run.verdict), "finding": finding})


def _violations(claim: JudgedClaim) -> Sequence[Anomaly]:
    """A claim can fail without an anomaly, as when an expected violation does not occur. Its reason then stands in."""
    return claim.anomalies or ([Anomaly("", claim.why, ())] if claim.verdict is Verdict.FAIL else [])


def _kind(anomaly: Anomaly) -> tuple[str, str, tuple[str, ...]]:
    return anomaly.type, subject_in(anomaly.details), causes_of(anomaly.details)


def _summary(claim: JudgedClaim) -> str:
    """Returns the reason of a claim without the violation that it quotes as an example."""
    examples = (anomaly.message.partition("; ")[0].rstrip(".") for anomaly in claim.anomalies)
    if starts := [claim.why.index(example) for example in examples if example in claim.why]:
        before = claim.why[: min(starts)]
        return before.rpartition("; ")[0] or before.rpartition(": ")[0]
    if any(anomaly.details.get(IS_LOST) for anomaly in claim.anomalies[:1]):  # the reason ends with that write
        tally, separator, _ = claim.why.partition("; ")
        return tally if separator else ""
    return claim.why


def _document(step: Step) -> StoryStep:
    return {
        "time_ns": step.time_ns,
        "node": step.node,
        "peer": step.peer,
        "sentence": step.sentence,
        "is_trouble": step.is_trouble,
    }


# Describes a violation in one sentence.
#
# A checker's message is exact, but hard to read: it has transactions as JSON, the numbers of processes, and
# milliseconds.

STEPS_MAX = 3
"""A sentence describes each edge of a cycle only if the cycle has at most this many edges."""

MESSAGE_CHARS_MAX = 4000
"""Maximum length of a message that `plain` rewrites."""

_TRANSACTION = re.compile(r'\[\["[^"]{1,40}",.{1,400}?\] \((process -?\d+)\)', re.DOTALL)

_NAMED = re.compile(r"(T1 = \[\[.{1,4000}?\(process -?\d+\))\. (T\d+ comes before .+)", re.DOTALL)
"""Matches a message that first names its transactions ("T1 = ...") and then explains their order."""

_PROCESS = re.compile(r"\b([Pp])rocess (\d{1,10})\b")
_MILLISECONDS = re.compile(r"(?<![\w.,])(\d[\d,]{0,20}(?:\.\d+)?) ms\b")
_WAITED = re.compile(r"; splitbrain waited \d+ s for the system to settle$")

_EDGES = {
    "ww": "{start} wrote{key} before {end}",
    "wr": "{end} read what {start} wrote{key}",
    "rw": "{start} did not see what {end} wrote{key}",
    "process": "{start} came before {end} in the same process",
    "realtime": "{start} ended before {end} began",
}
_OTHER_EDGE = "{start} comes before {end}"


def headline(history: History, anomaly: Anomaly) -> str:
    """Says what went wrong. If a read has missed a value, it names the one that the violation's story follows."""
    if (missed := missed_value(history, anomaly)) and missed.read.is_read:
        return _of_missed_value(missed)
    text = sentence(history, anomaly)
    if "command" in anomaly.details or not anomaly.ops:
        return text  # it quotes the user's test or program
    text = in_seconds(_naming_clients(_WAITED.sub("", text), history, anomaly))
    is_key_named = anomaly.key is None or re.search(rf"[a-z] [\"`]?{re.escape(anomaly.key)}(?![\w.,]\d|\w)", text)
    return re.sub(r"^key ", "Key ", text) if is_key_named else f"Key {anomaly.key}: {text}"


def sentence(history: History, anomaly: Anomaly) -> str:
    """Describes an anomaly in one sentence. Transactions in a cycle are named T1, T2, as in the diagram."""
    steps = cycle_steps(history, anomaly)
    if not steps:
        return plain(anomaly.message)
    if len(steps) > STEPS_MAX:
        return f"{len(steps)} transactions depend on one another in a cycle, so no order of them explains the history."
    names, edges = transaction_names(steps), []
    for start, end, step in steps:
        key = "" if step.get("key") is None else f" to key {step['key']}"
        edge = _EDGES.get(str(step.get("kind")), _OTHER_EDGE)
        edges.append(edge.format(start=names[start], end=names.get(end, "?"), key=key))
    return f"{', and '.join(edges)}: a cycle, so no order of these transactions explains the history."


def plain(text: str) -> str:
    """Shortens a checker's message. Each transaction is identified by its process instead of its full JSON."""
    if len(text) > MESSAGE_CHARS_MAX:
        return text
    found = _TRANSACTION.sub(r"\1", _NAMED.sub(r"\2 \1.", text))
    return found[:1].upper() + found[1:] if text.startswith("[[") else found


def _of_missed_value(missed: MissedValue) -> str:
    """Calls the value lost only if the run counts it as a lost write."""
    write, read = missed.write, missed.read
    key = "" if write.key is None else f" of key {write.key}"
    subject = f"The deletion{key}" if write.value is None else f"The value {write.value}{key}"
    reader = read.node or "a read"
    answer = "nothing" if read.value is None else f"the older {json.dumps(read.value, default=str)}"
    reply = f"returned {answer}" if write.replaces else "answered a read without it"
    if missed.is_lost:
        return f"{subject} was acknowledged, and then lost: {reader} {reply}."
    return f"{subject} had been {'acknowledged' if write.is_ok else 'read'}, but {reader} then {reply}."


def _naming_clients(text: str, history: History, anomaly: Anomaly) -> str:
    """Names each client of the proof by its node, because its number tells a reader nothing."""
    nodes = {str(history[row].process): history[row].node for row in invocations_of(history, anomaly)}
    mentioned: list[str] = []

    def named(process: re.Match[str]) -> str:
        number = process[2]
        if not nodes.get(number):
            return process[0]
        if mentioned[-1:] == [number]:
            name = "the same client"
        elif number in mentioned:
            name = "the first client" if number == mentioned[0] else f"that client of {nodes[number]}"
        else:
            is_second = any(nodes[other] == nodes[number] for other in mentioned)
            name = f"{'another' if is_second else 'a'} client of {nodes[number]}"
        mentioned.append(number)
        return name[0].upper() + name[1:] if process[1] == "P" else name

    return _PROCESS.sub(named, text)


def in_seconds(text: str) -> str:
    """Converts milliseconds to seconds with three decimals, as in a story. A shorter time keeps its digits."""

    def converted(time: re.Match[str]) -> str:
        milliseconds = float(time[1].replace(",", ""))
        return f"{milliseconds / 1000:.{6 if 0 < milliseconds < 1 else 3}f} s"

    return _MILLISECONDS.sub(converted, text)
