"""Prints a run's result, and says its settings, faults and phases in words."""

from collections import Counter
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING

from rich.console import Console

from splitbrain.harness.basics.outline import Row, Section
from splitbrain.harness.basics.plugins import printed_checker_name
from splitbrain.harness.basics.text import printable
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts import aimed_faults, nemesis
from splitbrain.harness.contracts.target import WORKLOAD
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.history.events import COMMAND, NO_CRASH, Property, command_requests
from splitbrain.harness.impact import figures
from splitbrain.harness.plans import migrations
from splitbrain.harness.terminal.output import echo, saving
from splitbrain.harness.terminal.show import console, plain, print_row, verdict
from splitbrain.harness.verdicts.crashes import crashes
from splitbrain.harness.verdicts.witness import quoted_log

if TYPE_CHECKING:
    from splitbrain.harness.documents.campaign import NeverHit
    from splitbrain.harness.documents.run import OperationCounts
    from splitbrain.harness.history.faults import FaultDocument
    from splitbrain.harness.plans.plan import Plan
    from splitbrain.harness.replay.snapshots import Moment
    from splitbrain.harness.running.outcome import Outcome


LINE_MAX = 160
"""The length limit for a printed network message. The message file contains a longer excerpt."""

NEVER_HIT_MAX = 30

_ANOMALIES_MAX = 3


def outcome(result: Outcome, *, without_faults: str = "", verbose: bool = False) -> None:
    """Prints a run's result: the verdict, each claim with its reason, the faults and the report path.

    A warning about unconnected nodes and the note `without_faults` come first: they change what the verdict means.
    `verbose` adds the full IDs of the claims that passed, and why lost writes could not be counted.
    """
    with saving():
        out = console()
        if result.unconnected:
            out.print(f"[bold yellow]warning:[/] {plain(result.unconnected.message)}.")
            out.print(f"  {plain(result.unconnected.remedy)}")
        if without_faults:
            print_row(out, "[bold yellow]note:[/] ", plain(without_faults))
        _outcome(out, result, has_note=bool(without_faults), is_brief=result.verdict is Verdict.PASS and not verbose)


def _outcome(out: Console, result: Outcome, *, has_note: bool, is_brief: bool) -> None:
    plan = result.experiment.plan
    out.print(f"{verdict(result.verdict.value)}  {plain(_setting(plan))}")
    if result.problem:
        # The problem may span several lines, because it can quote the end of a log.
        out.print("  [bold magenta]harness:[/] " + "\n    ".join(map(plain, result.problem.splitlines())))
    facts = _facts(result)
    for claim in result.claims:
        name = claim.id.removeprefix(f"{plan.target.name}-{plan.workload.name}-") if is_brief else claim.id
        print_row(
            out, f"  {verdict(claim.verdict.value)}  ", f"{plain(printed_checker_name(name))}: {plain(claim.why)}"
        )
        shown = claim.anomalies if claim.verdict is Verdict.FAIL else ()
        for anomaly in shown[:_ANOMALIES_MAX]:
            has_key = anomaly.key is not None and "test" not in anomaly.details  # the message names a test
            where = f" (key {plain(anomaly.key)})" if has_key else ""
            print_row(out, "      ", f"{plain(anomaly.type)}{where}: {plain(anomaly.message)}")
            quoted = quoted_log(anomaly) if anomaly is shown[0] or "requests" in anomaly.details else []
            for line in quoted:
                out.print(f"        | {plain(line)}", style="dim")
        if len(shown) > _ANOMALIES_MAX:
            out.print(f"      and {len(shown) - _ANOMALIES_MAX} more in the report")
        for fact in facts.get(claim.id, ()):
            print_row(out, "      ", plain(fact))
    if result.isolation and (sentence := result.isolation.reading.sentence):
        print_row(out, "  isolation: ", plain(sentence))
    if result.faults:
        out.print(f"  faults: {faults(result.faults)}")
    elif not (plan.families or has_note) and result.verdict is not Verdict.FAIL:
        out.print("  faults: none injected")
    if (impact := result.impact) and (
        line := figures.summary_line(
            impact.figures, impact.doubts, has_one_node=plan.nodes == 1, with_uncounted=not is_brief
        )
    ):
        print_row(out, "  impact: ", plain(line))
    has_only_test_faults = result.faults and not nemesis.planned_faults(result.faults)
    if (kinds := result.stats.get("request_kinds")) and not has_only_test_faults:
        out.print(f"  requests: {aimed_faults.extent_of_requests(kinds)}")
    if passed := result.stats.get("crash_points"):
        out.print(f"  files: {aimed_faults.extent_of_points(passed)}")
    is_judged = any(claim.id == NO_CRASH for claim in result.claims)
    for crash in crashes(result.history) if result.history and not is_judged else ():
        out.print(f"  [bold yellow]crash:[/] {plain(crash)}")
    stats = result.stats
    if "ops" in stats:
        out.print(f"  load: {_load(result)}" + _duration(stats.get("wall_s", 0)))
    for note in result.notes:
        print_row(out, "  [bold yellow]note:[/] ", plain(note))
    saved = f"report: {result.folder.report}" if result.folder.report.exists() else f"saved: {result.folder.path}"
    out.print(f"  {plain(saved)}", style="dim", soft_wrap=True)


def _setting(plan: Plan) -> str:
    nodes = nodes_in_words([plan.nodes], plan.cluster.name)
    return f"{tested(plan)}: {workload_in_words([plan.workload.name])}, {nodes}, seed {plan.seed}"


def _load(result: Outcome) -> str:
    """Counts the requests of the test commands if they are the load, and otherwise the operations."""
    if result.history and not result.experiment.load.has_clients and (periods := command_requests(result.history)):
        sent, served = (sum(period[column] for period in periods) for column in (1, 2))
        return f"{served} of {sent} requests served"
    return f"{result.stats['ops']} operations: {counts(result.stats)}"


def _duration(wall_s: float) -> str:
    """A stored run that is only checked again has no duration."""
    return f"; the run took {wall_s:.1f} s of real time" if wall_s else ""


def _facts(result: Outcome) -> dict[str, list[str]]:
    """Returns the sentences about waits, by the claim under which to print them. None is repeated."""
    from splitbrain.harness.explaining.diagnosis import PRINTED_MAX, Diagnosis

    if result.history is None or result.verdict is Verdict.PASS:
        return {}
    diagnosis = Diagnosis(result.folder, result.history)
    if result.verdict is not Verdict.FAIL:
        undecided = [claim.id for claim in result.claims if claim.verdict is not Verdict.PASS]
        return {undecided[0]: diagnosis.of_undecided_run(PRINTED_MAX)} if undecided else {}
    facts: dict[str, list[str]] = {}
    told: set[str] = set()
    for claim in result.claims:
        if claim.verdict is Verdict.FAIL and claim.anomalies:
            sentences = diagnosis.of_violation(claim.anomalies[0], PRINTED_MAX)
            facts[claim.id] = [sentence for sentence in sentences if sentence not in told]
            told.update(sentences)
    return facts


def never_hit(missed: Sequence[NeverHit]) -> Section:
    """Lists the assertions and test commands that did not succeed in any run."""
    properties = (Property(entry["kind"], entry["message"], entry["location"]) for entry in missed)
    rows = [Row("", f"{'never succeeded' if one.kind == COMMAND else 'never hit'}: {one}") for one in properties]
    title = "assertions and test commands that no run has hit"
    return Section(title, rows, brief_max=NEVER_HIT_MAX, verbose_max=NEVER_HIT_MAX)


def moment(kept: Moment) -> None:
    """Prints the result of `replay --until`: the last messages, then the saved files."""
    from splitbrain.harness.traffic.recording import transcript_line

    out = console()
    for message in kept.last:
        out.print(plain(_shortened(transcript_line(message))))
    at = f"{kept.at_ns / 1e9:g} s"
    out.print(f"the run ended at {at}; its final state:" if kept.is_end else f"state of the run at {at}:")
    rows = [(f"{node}/", "data directory") for node in kept.nodes]
    rows += [("logs/", "node logs")] if kept.nodes else []
    rows += [("history.jsonl", f"{kept.events:,} events"), ("messages.txt", f"{kept.messages:,} messages")]
    for name, what in rows:
        out.print(f"  {plain(kept.folder / name)}  [dim]{what}[/]", soft_wrap=True)
    if not kept.nodes:
        out.print("  no data or logs: the nodes are Python objects; set `programs: true` to run them as processes")


def _shortened(line: str) -> str:
    return line if len(line) <= LINE_MAX else f"{line[: LINE_MAX - 3]}..."


def tested(plan: Plan) -> str:
    """Returns the target's name for display, with the name of the planted bug, if any.

    Without the bug's name, readers would blame the real target for the failure.
    """
    bug = plan.target.options.get("bug")
    return f"{plan.target.name} with the planted bug {bug}" if bug else plan.target.name


def faults(spans: Iterable[FaultDocument]) -> str:
    """Formats fault counts, such as `partition 4 times, kill once (1 skipped)`."""
    tally: dict[str, Counter[str]] = {}
    for span in spans:
        tally.setdefault(nemesis.kind_of(span), Counter())[span["status"]] += 1
    return ", ".join(f"{plain(family)} {_applications(statuses)}" for family, statuses in tally.items())


def _applications(statuses: Counter[str]) -> str:
    words = {"skipped": "skipped", "indeterminate": "with an unknown effect"}
    others = ", ".join(f"{statuses[status]} {text}" for status, text in words.items() if statuses[status])
    applied = {0: "never", 1: "once"}.get(statuses["applied"], f"{statuses['applied']} times")
    return f"{applied} ({others})" if others else applied


def counts(stats: OperationCounts) -> str:
    """Formats operation counts, such as `4000 ok, 3 failed, 12 with an unknown outcome`."""
    unknown = f", {stats['info']} with an unknown outcome" if stats.get("info") else ""
    return f"{stats.get('ok', 0)} ok, {stats.get('fail', 0)} failed{unknown}"


# Says the settings and the phases of a run in words that need no manual.

_PHASES = {
    "creating": "starting the nodes",
    "load": "under load",
    "heal": "ending the faults",
    "settle": "waiting for recovery",
    "final": "reading the final state",
    "end": "stopping the nodes",
    "removing": "stopping the nodes",
}


def phase_in_words(phase: str) -> str:
    return _PHASES.get(phase, phase)


def workload_in_words(names: Iterable[str]) -> str:
    """Returns a text such as `workload register`. The workload that runs a target's own tests is `test commands`."""
    distinct = list(dict.fromkeys(names))
    if distinct == [WORKLOAD]:
        return "test commands"
    return f"workload{'s' * (len(distinct) > 1)} {', '.join(distinct)}"


def nodes_in_words(sizes: Iterable[int], cluster: str) -> str:
    """Returns a text such as `5 simulated nodes` or `3 or 5 nodes with --cluster docker`."""
    distinct = sorted(set(sizes))
    count, noun = " or ".join(map(str, distinct)), "node" if distinct == [1] else "nodes"
    return f"{count} simulated {noun}" if cluster == "sim" else f"{count} {noun} with --cluster {cluster}"


# Tells the user that a command repeats a run which another version of splitbrain recorded.


def note_other_version(folder: RunFolder) -> None:
    """Prints a note if the run's plan may give another history today. Raises `UsageError`."""
    if recorder := migrations.other_version(folder):
        echo(printable(f"note: {recorder} recorded this run, so the history may differ"), err=True)
