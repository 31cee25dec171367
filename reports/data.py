"""The data from which the report of a finished run is generated.

`RunData` is either built when a run ends or loaded later from the run directory, so a report can be regenerated at any
time. Verdicts, evidence and coverage are shown as recorded, without checking the history again.
"""

import re
import shlex
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING

from splitbrain import __version__
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.json_types import Json, JsonObject
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import Anomaly, anomaly_of
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.run import (
    ClaimDocument,
    CoverageDocument,
    Finding,
    RunDocument,
    RunStats,
    UnconnectedDocument,
)
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.failures.record import Explanation
from splitbrain.harness.history.faults import FaultDescription, FaultDocument, implied_description
from splitbrain.harness.impact.figures import Impact
from splitbrain.harness.impact.isolation import RunIsolation
from splitbrain.harness.impact.measuring import RunImpact
from splitbrain.harness.plans.script import plan_text
from splitbrain.harness.plans.stored import read_plan
from splitbrain.harness.timeline.entries import affected_nodes, fault_words
from splitbrain.harness.traffic.recording import Heard
from splitbrain.harness.verdicts.judge import violations
from splitbrain.reports.logs import Logs
from splitbrain.reports.text import show

if TYPE_CHECKING:
    from splitbrain.harness.explaining.finding import Findings
    from splitbrain.harness.history.history import History
    from splitbrain.harness.plans.plan import Plan

CITED_FILE = "cited.json"
DAMAGE = "Damage"
"""The label of the cited figure that sums up the harm."""

_UNSAFE = re.compile(r"[^A-Za-z0-9_.-]")


@dataclass(frozen=True, slots=True)
class NodeEvidence:
    """The evidence that shows whether a fault took effect on one node.

    `status` is `applied`, `skipped` or `indeterminate`, and `why` gives the reason. Each key of `measured` includes its
    unit, as in `offset_ms`.
    """

    status: str
    measured: JsonObject = field(default_factory=dict)
    why: str = ""


@dataclass(frozen=True, slots=True)
class FaultRecord:
    """One injected fault.

    Times are in nanoseconds since the run began, and `end_ns` is None if the fault was never healed. `draw` holds the
    parameters that the schedule sampled. `resolved` holds the affected nodes.
    """

    id: str
    family: str
    start_ns: int
    end_ns: int | None
    status: str
    draw: JsonObject = field(default_factory=dict)
    resolved: JsonObject = field(default_factory=dict)
    nodes: Mapping[str, NodeEvidence] = field(default_factory=dict)
    why: str = ""
    declared: FaultDescription | None = None

    @classmethod
    def of(cls, raw: FaultDocument) -> FaultRecord:
        """Converts one object of `faults.jsonl`."""
        nodes = {
            name: NodeEvidence(evidence["status"], evidence.get("measured") or {}, evidence.get("why", ""))
            for name, evidence in raw.get("nodes", {}).items()
        }
        return cls(
            raw["id"],
            raw["family"],
            raw["start_ns"],
            raw["end_ns"],
            raw.get("status", _overall(nodes.values())),
            raw.get("draw") or {},
            raw.get("resolved") or {},
            nodes,
            raw.get("why", ""),
            FaultDescription.recorded("", {}, raw["description"]) if "description" in raw else None,
        )

    @property
    def description(self) -> FaultDescription:
        """The description that was recorded with the fault, or else the implied one."""
        return self.declared or implied_description(self.family, self.draw if isinstance(self.draw, Mapping) else None)

    @property
    def hit(self) -> list[str]:
        """The nodes that the fault affected.

        These are the nodes named in `resolved`. If there are none, they are the nodes for which evidence was recorded.
        """
        return affected_nodes(self.resolved, self.nodes)

    @property
    def words(self) -> str:
        """A description of the fault and its parameters."""
        return fault_words(self.resolved, self.nodes, self.family, self.description.action)

    @property
    def anchor(self) -> str:
        """The HTML id of the fault's table row."""
        return "fault-" + _UNSAFE.sub("-", self.id[:60])

    @property
    def applied(self) -> bool:
        """True if evidence confirms that the fault took effect."""
        return self.status == "applied"


def _overall(nodes: Iterable[NodeEvidence]) -> str:
    statuses = {one.status for one in nodes}
    return next((status for status in ("applied", "indeterminate") if status in statuses), "skipped")


@dataclass(frozen=True, slots=True)
class ClaimRecord:
    """A claim and its verdict. `expect` is written as in a claims file."""

    id: str
    expect: Json
    verdict: Verdict
    why: str = ""
    coverage: CoverageDocument | None = None
    anomalies: tuple[Anomaly, ...] = ()
    tests: tuple[tuple[str, str, Mapping[str, int]], ...] = ()
    """The command, the name and the counts of each test that a test command reports. Failed tests come first."""

    @classmethod
    def of(cls, raw: ClaimDocument) -> ClaimRecord:
        """Converts one claim of a verdict file."""
        anomalies = tuple(map(anomaly_of, raw.get("anomalies") or ()))
        tests = _tests(raw.get("stats") or {})
        verdict = Verdict(raw["verdict"])
        return cls(raw["id"], raw.get("expect"), verdict, raw.get("why", ""), raw.get("coverage"), anomalies, tests)

    @property
    def negated(self) -> bool:
        """True if the claim expects a violation, as `{not: linearizable}` does."""
        return isinstance(self.expect, Mapping) and "not" in self.expect


@dataclass(frozen=True, slots=True)
class _ImpactRecord:
    """The figures of a run, with the `proofs` and `doubts` of `harness.impact.measuring.Measurement`."""

    figures: Impact
    proofs: Mapping[str, Anomaly]
    doubts: Mapping[str, str]


@dataclass(frozen=True, slots=True)
class RunData:
    """One finished run.

    `command` is the shell command that replays the run. `time_s` is how long the workload ran. `plan` is the text of
    plan.yaml. `problem` describes a harness failure, if any. `messages` holds the network messages recorded around
    violations. `bug` names the planted bug, if any. `notes` lists the corrections and warnings produced while the
    history was read and checked.
    """

    verdict: Verdict
    exit_code: int
    target: str
    workload: str
    cluster: str
    nodes: Sequence[str]
    seed: int
    time_s: float
    nemeses: Sequence[str]
    command: str
    claims: Sequence[ClaimRecord]
    faults: Sequence[FaultRecord]
    stats: RunStats
    history: History
    run: str = ""
    version: str = ""
    plan: str = ""
    problem: str = ""
    messages: Heard = field(default_factory=Heard)
    logs: Logs = field(default_factory=Logs)
    bug: str = ""
    notes: Sequence[str] = ()
    explanation: Explanation | None = None
    folder: RunFolder | None = None
    isolation: ClaimRecord | None = None
    """The requested isolation level, as if it were a claim, with an example of each anomaly of any level."""
    impact: _ImpactRecord | None = None
    unconnected: UnconnectedDocument | None = None
    finding: Finding | None = None
    """The stored finding, if there is one. `findings` computes a missing one."""
    cited: Mapping[str, str] = field(default_factory=dict)
    """The figures of this run that a comparison shows, by their labels (see `reports.citations`)."""

    @classmethod
    def of(
        cls, verdict: RunDocument, plan: Plan, history: History, faults: Sequence[FaultDocument] | None = None
    ) -> RunData:
        """Builds the data from the output of `run --json`, the plan and the history.

        `faults` defaults to the verdict's faults.
        """
        outcome = Verdict(verdict["verdict"])
        return cls(
            verdict=outcome,
            exit_code=verdict.get("exit_code", outcome.exit_code),
            target=verdict["target"],
            workload=verdict.get("workload", plan.workload.name),
            cluster=verdict.get("cluster", plan.cluster.name),
            nodes=plan.node_names,
            seed=verdict.get("seed", plan.seed),
            time_s=plan.time,
            nemeses=plan.families,
            command=verdict.get("command") or f"splitbrain replay {shlex.quote(verdict.get('run') or '.')}",
            claims=[ClaimRecord.of(claim) for claim in verdict.get("claims") or ()],
            faults=[FaultRecord.of(fault) for fault in (verdict.get("faults") or () if faults is None else faults)],
            stats=verdict.get("stats") or {},
            history=history,
            run=verdict.get("run") or "",
            version=installed_version(),
            plan=plan.to_yaml(),
            problem=verdict.get("problem") or "",
            bug=str(plan.target.options.get("bug") or ""),
            notes=_notes(verdict, history),
            isolation=_isolation(verdict.get("isolation")),
            impact=_impact(verdict.get("impact")),
            unconnected=verdict.get("unconnected"),
            finding=verdict.get("finding"),
        )

    @classmethod
    def load(cls, folder: Path) -> RunData:
        """Loads a run directory.

        Raises `UsageError` if a file is missing, malformed or in a newer format.
        """
        run = RunFolder.find(folder)
        from splitbrain.harness.history.history import History
        from splitbrain.harness.native import Recorder

        try:
            verdict = reading.read(RunDocument, run.verdict)
            faults = list(reading.read_lines(FaultDocument, run.faults)) if run.faults.exists() else None
        except UsageError as problem:
            raise UsageError(f"{problem}; to judge the run again, use: splitbrain check {run.path}") from None
        plan = read_plan(run)
        history = History.read(run.history) if run.history.exists() else History(Recorder(None).history())
        return replace(
            cls.of(verdict, plan, history, faults),
            plan=plan_text(plan.model_dump(include=plan.model_fields_set)),  # the run may have had other defaults
            explanation=Explanation.read(run),
            folder=run,
            messages=_messages(run.messages),
            logs=Logs(run.logs, run.epoch()),
            cited=_cited(run),
        )

    def findings(self) -> Findings:
        """Returns the findings of the run's violations."""
        from splitbrain.harness.explaining.finding import Findings  # a passing run needs no story

        impact = self.impact.figures if self.impact else None
        return Findings(self.folder, self.history, self.claims, impact, self.finding)

    @property
    def subject(self) -> str:
        """The name of the target, followed by the name of the planted bug, if any."""
        return show(self.target, 80) + (f" with the planted bug {show(self.bug, 80)}" if self.bug else "")

    @property
    def file_system(self) -> str:
        """The file system on which faults lost unsynced data, such as `ext4`. Empty if no evidence names one."""
        measured = [one.measured for fault in self.faults for one in fault.nodes.values()]
        # The unordered disk of Python stores does not name itself.
        unnamed = "unordered" if any("unsynced_writes" in one for one in measured) else ""
        return show(next((one["file_system"] for one in measured if "file_system" in one), unnamed), 40)

    @property
    def anomalies(self) -> list[tuple[ClaimRecord, Anomaly]]:
        """All distinct anomalies, each paired with its claim. Anomalies of violated claims come first."""
        return violations(self.claims)


def _tests(stats: JsonObject) -> tuple[tuple[str, str, Mapping[str, int]], ...]:
    """Returns `ClaimRecord.tests`. A plugin's checker may mean something else by the statistic `tests`."""
    try:
        reported = reading.validate(dict[str, dict[str, dict[str, int]]], stats.get("tests", {}), "tests")
    except UsageError:
        return ()
    tests = [(command, name, counts) for command, by_name in reported.items() for name, counts in by_name.items()]
    return tuple(sorted(tests, key=lambda test: "failed" not in test[2]))


def _impact(stored: Json) -> _ImpactRecord | None:
    impact = RunImpact.from_json(stored)
    if impact is None or impact.outage_s is None:
        return None
    return _ImpactRecord(impact, {name: anomaly_of(one) for name, one in impact.proofs.items()}, impact.doubts)


def _isolation(stored: Json) -> ClaimRecord | None:
    observed = RunIsolation.from_json(stored)
    examples = tuple(map(anomaly_of, observed.examples)) if observed else ()
    if observed is None or not (observed.sentence or examples):
        return None
    return ClaimRecord(observed.requested, None, Verdict.PASS, observed.sentence, anomalies=examples)


def _notes(verdict: RunDocument, history: History) -> list[str]:
    """Returns the verdict's notes and the history's notes, without duplicates."""
    notes = [*verdict.get("notes", ()), *history.notes]
    if history.truncated:
        notes.append("the end of the history is missing: it was read up to its last complete event")
    return list(dict.fromkeys(notes))


def _cited(run: RunFolder) -> dict[str, str]:
    """A damaged file is not an error: the report then omits the figures."""
    try:
        return reading.read(dict[str, str], run.path / CITED_FILE)
    except UsageError:
        return {}


def _messages(file: Path) -> Heard:
    """Reads the recorded network messages. An unreadable file is not an error: the report omits the message diagram."""
    try:
        with file.open(encoding="utf-8", errors="replace") as text:
            return Heard.read(text)
    except FileNotFoundError:
        return Heard()
    except (OSError, ValueError) as problem:
        return Heard(why=str(problem))


def installed_version() -> str:
    return __version__
