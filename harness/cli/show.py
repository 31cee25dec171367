# mypy: disallow-any-explicit
"""Human-readable output of verdicts, claims, faults and report paths.

Colour is used only on a terminal, and Rich honours NO_COLOR.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING

from rich.console import Console
from rich.markup import escape
from rich.table import Table

from splitbrain.harness.cli._plain_words import nodes_in_words, workload_in_words
from splitbrain.harness.cli._wrapping import ProseConsole, ProseTable, print_row
from splitbrain.harness.cli.output import saving
from splitbrain.harness.contracts._checker_names import printed
from splitbrain.harness.contracts._draws import points, requests
from splitbrain.harness.contracts._load import own_faults
from splitbrain.harness.contracts.foreign_text import printable
from splitbrain.harness.contracts.observations import COMMAND, NO_CRASH, Property, command_requests
from splitbrain.harness.contracts.verdict import Verdict
from splitbrain.harness.judging._failures.crashes import crashes
from splitbrain.harness.judging._impact import wording
from splitbrain.harness.judging.witness import quoted_log

if TYPE_CHECKING:
    from splitbrain.harness.contracts._documents.fields import JsonObject
    from splitbrain.harness.contracts._documents.run import FaultDocument, OperationCounts
    from splitbrain.harness.running._launch.run import Outcome
    from splitbrain.harness.running._replay.replay_until import Moment
    from splitbrain.harness.running.planning.plan import Plan

_STYLES = {"pass": "bold green", "fail": "bold red", "inconclusive": "bold yellow", "error": "bold magenta"}
SHOWN_MAX = 1_500
"""The length limit for printed text, such as a violation that quotes a large response.

The report has the full text.
"""

LINE_MAX = 160
"""The length limit for a printed network message. The message file contains a longer excerpt."""

TAIL = 300
"""The number of characters kept from the end of a shortened text. `SHOWN_MAX` includes these characters."""

NEVER_HIT_MAX = 30

_ANOMALIES_MAX = 3

_MARKS = {"pass": "✓", "fail": "✗", "inconclusive": "?", "error": "!"}


def console() -> Console:
    return ProseConsole()


def verdict(name: str) -> str:
    """Returns a verdict with its symbol, as Rich markup."""
    return f"[{_STYLES[name]}]{_MARKS[name]} {name}[/]"


def plain(text: object, *, has_lines: bool = False) -> str:
    """Escapes Rich markup and control characters in untrusted text, and truncates the text to `SHOWN_MAX`.

    Text that `has_lines`, such as a quoted log, keeps them. They are indented, so that none passes for other output.
    """
    if has_lines:
        return escape(printable(_truncated(str(text)), keep="\n").replace("\n", "\n    "))
    return escape(bare(text))


def bare(text: object) -> str:
    """Escapes control characters, but not Rich markup, in untrusted text, and truncates the text to `SHOWN_MAX`."""
    return printable(_truncated(str(text)))


def _truncated(whole: str) -> str:
    if len(whole) > SHOWN_MAX:
        left_out = len(whole) - SHOWN_MAX
        whole = f"{whole[: SHOWN_MAX - TAIL]} ... {left_out:,} characters left out ... {whole[-TAIL:]}"
    return whole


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
        print_row(out, f"  {verdict(claim.verdict.value)}  ", f"{plain(printed(name))}: {plain(claim.why)}")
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
        line := wording.line(impact.figures, impact.doubts, has_one_node=plan.nodes == 1, with_uncounted=not is_brief)
    ):
        print_row(out, "  impact: ", plain(line))
    has_only_test_faults = result.faults and not own_faults.of_plan(result.faults)
    if (kinds := result.stats.get("request_kinds")) and not has_only_test_faults:
        out.print(f"  requests: {requests.extent(kinds)}")
    if passed := result.stats.get("crash_points"):
        out.print(f"  files: {points.extent(passed)}")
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
    from splitbrain.harness._explaining.diagnosis.selection import PRINTED_MAX, Diagnosis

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


def never_hit(out: Console, missed: Sequence[JsonObject]) -> None:
    """Prints the assertions and test commands that did not succeed in any run."""
    for entry in missed[:NEVER_HIT_MAX]:
        kind, message, location = (str(entry[field]) for field in ("kind", "message", "location"))
        never = "never succeeded" if kind == COMMAND else "never hit"
        out.print(f"{never}: {plain(Property(kind, message, location))}")
    if len(missed) > NEVER_HIT_MAX:
        out.print(f"never hit: {len(missed) - NEVER_HIT_MAX:,} more, which --json lists")


def moment(kept: Moment) -> None:
    """Prints the result of `replay --until`: the last messages, then the saved files."""
    from splitbrain.harness.judging.messages import readable

    out = console()
    for message in kept.last:
        out.print(plain(_shortened(readable(message))))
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
        tally.setdefault(own_faults.kind_of(span), Counter())[span["status"]] += 1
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


def table(*columns: str) -> Table:
    """Returns an empty borderless table with the given column headings."""
    made = ProseTable(box=None, pad_edge=False, header_style="bold")
    for column in columns:
        made.add_column(column, overflow="fold")
    return made
