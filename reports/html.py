"""The report of one run, as an HTML page.

The page has the finding at its top, and its story beside one timeline. The proofs, the claims, the faults and the
statistics are panes that replace the timeline. Without scripts, and on paper, they follow each other.
"""

from collections import Counter
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

import yaml
from markupsafe import escape

from splitbrain.harness.basics.files import write
from splitbrain.harness.basics.plugins import printed_checker_name, printed_expectation
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.checker import NO_CLAIM, Anomaly
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.explaining.cause import is_only_late
from splitbrain.harness.explaining.diagnosis import Diagnosis
from splitbrain.harness.history.answers import client_answers
from splitbrain.harness.history.events import DEFAULT_CLAIMS, command_executions, command_requests
from splitbrain.harness.history.operation import Type
from splitbrain.harness.impact.figures import summary_rows
from splitbrain.harness.verdicts.crashes import NEVER_STARTED
from splitbrain.reports import figures, lanes
from splitbrain.reports.affected_nodes import whom
from splitbrain.reports.backdrop import OUTCOME_LOOKS, Backdrop
from splitbrain.reports.clocks import clock_offsets
from splitbrain.reports.data import DAMAGE, ClaimRecord, FaultRecord, RunData
from splitbrain.reports.events import events, searches
from splitbrain.reports.observed import observed
from splitbrain.reports.operations import OPS_MAX, operations
from splitbrain.reports.overload import overload_charts
from splitbrain.reports.page import REPORT, render
from splitbrain.reports.series import Series, series
from splitbrain.reports.text import clean, count, duration, flatten, number, percent, share, show

if TYPE_CHECKING:
    from splitbrain.reports.counterexample import Counterexample
    from splitbrain.reports.lamport import Lamport
    from splitbrain.reports.workspace import Proofs

ANOMALIES_DRAWN_MAX = 8
FAULTS_MAX = 2000
SENTENCES_MAX = 2000
PLAN_CHARS_MAX = 100_000
_FACTS_MAX = 6
_EXAMPLES_MAX = 30
_NAMED_CLAIMS_MAX = 3


def write_report(folder: Path, *, embed_ops_max: int = OPS_MAX, embed_lines_max: int | None = None) -> Path:
    """Generates `report.html` from the files in a run directory and returns its path.

    If the run has more than `embed_ops_max` operations, the timeline includes only operations near violations.
    `embed_lines_max` limits its log lines and exchanges; see `reports.events`.

    Raises `UsageError` if the directory holds no finished run, and `RecordingError` if the report cannot be written.
    """
    return save(
        RunData.load(folder), RunFolder(folder).report, embed_ops_max=embed_ops_max, embed_lines_max=embed_lines_max
    )


def save(run: RunData, path: Path, *, embed_ops_max: int = OPS_MAX, embed_lines_max: int | None = None) -> Path:
    """Writes the report of a run as a self-contained HTML file."""
    return write(path, report(run, embed_ops_max=embed_ops_max, embed_lines_max=embed_lines_max))


def report(run: RunData, *, embed_ops_max: int = OPS_MAX, embed_lines_max: int | None = None) -> str:
    answers = client_answers(run.history)
    counted = series(run.history, run.faults, answers=answers)
    back = Backdrop.of(counted, run.faults)
    others = _other_anomalies(run)
    proofs = _proofs(run)
    marks, shown = (proofs.marks, proofs.drawn) if proofs else ((), ())
    marked = zip(run.anomalies, marks[:SENTENCES_MAX], strict=False)
    sentences = {_identity(anomaly): mark.message for (_, anomaly), mark in marked}
    is_undecided = run.verdict in (Verdict.INCONCLUSIVE, Verdict.ERROR)
    return render(
        "report.html.j2",
        shell=REPORT,
        timeline=operations(run.history, answers, back, marks, ops_max=embed_ops_max),
        footer=f"splitbrain {run.version} - {run.target} - {run.run}",
        run=run,
        headline=headline(run),
        damage=run.cited.get(DAMAGE),
        tiles=tiles(run, counted),
        series=counted,
        outcomes=OUTCOME_LOOKS,
        back=back,
        figures=_charts(run, counted, back),
        violations=shown,
        isolation_examples=_examples(run, others, "anomaly"),
        impact=summary_rows(run.impact.figures, run.impact.doubts, has_one_node=len(run.nodes) == 1)
        if run.impact
        else [],
        impact_examples=_examples(run, _proofs_of_impact(run, others), "proof"),
        finding=proofs and proofs.finding,
        is_only_late=bool(proofs and proofs.finding and is_only_late(proofs.finding["cause"])),
        leading=proofs and proofs.leading,
        sequence=proofs and proofs.sequence,
        diagrams=_diagrams(run, proofs, back) if proofs else {},
        run_facts=Diagnosis(run.folder, run.history).of_undecided_run(_FACTS_MAX) if is_undecided else [],
        events=events(run, embed_lines_max),
        searches=searches,
        unheard=run.messages.why,
        violation_ids={_identity(proof.example.anomaly): proof.example.id for proof in shown},
        sentence_of=lambda one: sentences.get(_identity(one), one.message),
        undrawn=len(run.anomalies) - len(shown),
        faults=sorted(run.faults, key=lambda fault: fault.start_ns)[:FAULTS_MAX],
        faults_left_out=max(len(run.faults) - FAULTS_MAX, 0),
        regimes=["", *back.families],
        expectation=expectation,
        coverage=coverage,
        whom=whom,
        drawn=drawn,
        gap=gap,
        plan=escape(clean(run.plan, PLAN_CHARS_MAX)),
        stats=flatten(run.stats),
        flatten=flatten,
    )


def _charts(run: RunData, counted: Series, back: Backdrop) -> list[figures.Figure]:
    charts = [
        lanes.fault_lanes(back) if run.faults else None,
        observed(run.history, back),
        *overload_charts(run, back),
        figures.throughput(counted, back),
        figures.latency(counted, back),
        lanes.service(counted, back),
        clock_offsets(back),
    ]
    return list(filter(None, charts))


def _proofs(run: RunData) -> Proofs | None:
    if not run.anomalies and run.verdict is not Verdict.FAIL:
        return None
    from splitbrain.reports.workspace import proofs_of  # this takes as long as the report of a passing run

    return proofs_of(run, ANOMALIES_DRAWN_MAX)


def _examples(run: RunData, anomalies: list[Anomaly], anchor: str) -> list[Counterexample]:
    if not anomalies:
        return []
    from splitbrain.reports.counterexample import counterexample

    return [
        counterexample(run.history, anomaly, run.faults, f"{anchor}-{number}")
        for number, anomaly in enumerate(anomalies, 1)
    ]


def _diagrams(run: RunData, proofs: Proofs, back: Backdrop) -> dict[str, Lamport | None]:
    """Draws the messages of the first proof. The timeline has those of the others, if the run has stored exchanges."""
    from splitbrain.reports.surroundings import diagram

    has_exchanges = run.folder is not None and run.folder.exchanges.exists()
    with_diagram = proofs.drawn[:1] if has_exchanges else proofs.drawn
    return {proof.example.id: diagram(run, proof.example, back) for proof in with_diagram}


def _other_anomalies(run: RunData) -> list[Anomaly]:
    """Returns an example of each type of isolation anomaly that is not among the violations which are drawn."""
    drawn_types = {anomaly.type for _, anomaly in run.anomalies[:ANOMALIES_DRAWN_MAX]}
    examples = run.isolation.anomalies[:_EXAMPLES_MAX] if run.isolation else ()
    return [anomaly for anomaly in examples if anomaly.type not in drawn_types]


def _proofs_of_impact(run: RunData, others: list[Anomaly]) -> list[Anomaly]:
    """Returns one proof of each kind of damage that is not drawn yet. Without a fault, an outage is only a latency."""
    drawn_types = {anomaly.type for _, anomaly in run.anomalies[:ANOMALIES_DRAWN_MAX]} | {one.type for one in others}
    by_type: dict[str, Anomaly] = {}
    for name, proof in run.impact.proofs.items() if run.impact else ():
        if proof.type not in drawn_types and (name != "outage" or run.faults):
            by_type.setdefault(proof.type, proof)
    return list(by_type.values())[:_EXAMPLES_MAX]


def _identity(anomaly: Anomaly) -> tuple[str, str | None, tuple[int, ...]]:
    return anomaly.type, anomaly.key, tuple(anomaly.ops)


def headline(run: RunData) -> str:
    subject = run.subject
    verdicts = Counter(claim.verdict for claim in run.claims)
    claims = count(len(run.claims), "claim")
    match run.verdict:
        case Verdict.PASS if [claim.expect for claim in run.claims] == [NO_CLAIM]:
            return f"{subject} was only measured: this verdict says nothing about its data"
        case Verdict.PASS:
            return f"{subject} satisfied {_held(run)}{_under_faults(run)}"
        case Verdict.FAIL if failed := _failed_tests(run):
            return failed
        case Verdict.FAIL:
            violated = "its claim" if len(run.claims) == 1 else f"{verdicts[Verdict.FAIL]} of {claims}"
            return f"{subject} violated {violated}"
        case Verdict.INCONCLUSIVE:
            return f"Inconclusive: {verdicts[Verdict.INCONCLUSIVE]} of {claims} of {subject} could not be judged"
        case _ if any(
            why.startswith(NEVER_STARTED) for why in (run.problem or "", *(claim.why for claim in run.claims))
        ):
            return f"{subject} never started"
        case _:
            return f"The harness failed before {subject} could be judged"


def _held(run: RunData) -> str:
    """Names the expectations of a passing run. Those that every target has come last."""
    names = sorted(dict.fromkeys(_name(claim.expect) for claim in run.claims), key=DEFAULT_CLAIMS.__contains__)
    quoted = [f"“{name}”" for name in names]
    if len(quoted) > _NAMED_CLAIMS_MAX:
        quoted[_NAMED_CLAIMS_MAX - 1 :] = [f"{len(quoted) - _NAMED_CLAIMS_MAX + 1} other claims"]
    return _joined(quoted or ["no claim"])


def _name(expect: object) -> str:
    match expect:
        case {"not": negated}:
            return f"not {_name(negated)}"
        case dict() if expect:
            return _name(next(iter(expect)))
        case _:
            return show(printed_checker_name(str(expect)), 40)


def _under_faults(run: RunData) -> str:
    families = Counter(fault.family for fault in run.faults if fault.applied)
    if not families:
        return ", but met no fault"
    counts = [f"{applied:,} {show(family, 40)}" for family, applied in families.most_common()]
    return f" under {_joined(counts)} {'fault' if families.total() == 1 else 'faults'}"


def _joined(parts: list[str]) -> str:
    *most, last = parts
    return f"{', '.join(most)} and {last}" if most else last


def _failed_tests(run: RunData) -> str:
    """Returns a headline if the only violations are failed tests or test commands."""
    failures = [anomaly.details for claim, anomaly in run.anomalies if claim.verdict is Verdict.FAIL]
    if not failures or not all("command" in details for details in failures):
        return ""
    tests = {details["test"] for details in failures if "test" in details}
    names, noun = (tests, "test") if tests else ({details["command"] for details in failures}, "test command")
    return f"The {noun} “{show(min(names), 120)}” failed" if len(names) == 1 else f"{count(len(names), noun)} failed"


@dataclass(frozen=True, slots=True)
class Tile:
    """A headline statistic, shown in the banner at the top of a report."""

    name: str
    value: str
    note: str = ""


def tiles(run: RunData, counted: Series) -> list[Tile]:
    families = Counter(fault.family for fault in run.faults if fault.applied)
    applied = sum(families.values())
    held = sum(claim.verdict is Verdict.PASS for claim in run.claims)
    return [
        Tile("claims satisfied", f"{held} of {len(run.claims)}"),
        *(_command_tiles(run, counted) or _operation_tiles(counted)),
        Tile(
            "faults applied",
            f"{applied} of {len(run.faults)}" if run.faults else "none",
            ", ".join(f"{number} {show(family, 40)}" for family, number in families.most_common()),
        ),
    ]


def _operation_tiles(counted: Series) -> list[Tile]:
    ok, refused, _, info = counted.total
    p50, p99 = (counted.overall.p50, counted.overall.p99) if counted.overall else (None, None)
    return [
        Tile(
            "operations",
            f"{counted.ops:,}",
            f"{percent((ok + refused) / counted.ops) if counted.ops else '–'} answered",
        ),
        Tile(
            "indeterminate",
            f"{info:,}",
            "may or may not have taken effect" if info else "all outcomes are known",
        ),
        Tile(
            "latency p50",
            duration(p50),
            f"p99 {duration(p99)}",
        ),
    ]


def _command_tiles(run: RunData, counted: Series) -> list[Tile]:
    """Counts the requests of a run whose only operations are test commands. Returns nothing for any other run."""
    executed = list(command_executions(run.history))
    if not executed or counted.ops > sum((invoked.process or 0) >= 0 for invoked, _ in executed):
        return []
    succeeded = sum(end is not None and end.type is Type.OK for _, end in executed)
    tests = Tile("test commands", f"{len(executed):,}", f"{succeeded:,} succeeded")
    if not (periods := command_requests(run.history)):
        return [Tile("requests", "–", "not counted in this run"), Tile("not served", "–"), tests]
    sent, served = (sum(period[column] for period in periods) for column in (1, 2))
    return [
        Tile("requests", f"{sent:,}", f"{share(served, sent)} served"),
        Tile("not served", f"{max(sent - served, 0):,}", "failed or unanswered"),
        tests,
    ]


def expectation(claim: ClaimRecord) -> str:
    if isinstance(claim.expect, str):
        return printed_checker_name(claim.expect)
    return show(
        yaml.safe_dump(printed_expectation(claim.expect), default_flow_style=True, width=10_000, sort_keys=False)
        .strip()
        .removesuffix("...")
        .strip()
    )


def coverage(claim: ClaimRecord) -> list[tuple[str, str]]:
    """Returns a claim's coverage as (label, value) pairs, grouped by fault family if the run recorded families."""
    found = claim.coverage
    if not isinstance(found, dict):
        return [] if found is None else [("coverage", show(found))]
    families = found.get("families")
    if not isinstance(families, dict):
        return flatten({name: value for name, value in found.items() if name not in ("complete", "why")})
    rows = [("operations", f"{number(found.get('ok_ops', 0))} ok of {number(found.get('ops', 0))}")]
    for family, counts in families.items():
        applied = counts.get("applied", 0)
        tried = applied + counts.get("skipped", 0) + counts.get("indeterminate", 0)
        inside = f"{number(counts.get('ok_ops', 0))} ok of {number(counts.get('ops', 0))} operations inside"
        rows.append((show(family, 60), f"{number(applied)} of {count(tried, 'fault')} applied, {inside}"))
    return rows


def gap(claim: ClaimRecord) -> str:
    """Returns the reason why the run did not test a claim sufficiently. The claim's coverage records this reason.

    Returns an empty string if there is no such reason, or if `claim.why` already includes the reason.
    """
    why = claim.coverage.get("why") if isinstance(claim.coverage, dict) else ""
    return "" if not why or str(why) in claim.why else str(why)


def drawn(fault: FaultRecord) -> str:
    """Formats the randomly chosen parameters of a fault, omitting seeds."""
    return ", ".join(f"{name} {value}" for name, value in flatten(fault.draw, 12) if name != "seed")
