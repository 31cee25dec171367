# mypy: disallow-any-explicit
"""The default text output of `splitbrain test` and `splitbrain campaign`: the verdict, and what to do next."""

import math
import shlex
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from pathlib import Path
from typing import NamedTuple

from splitbrain.harness.basics.plugins import printed_checker_name
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.campaign import tables
from splitbrain.harness.campaign.coverage import (
    NAMES_MAX,
    ONLY_MEASURED,
    as_open,
    caveats,
    changes,
    coverage_rows,
    family_in_words,
    listed,
    missing_failovers,
    one_line,
    open_failures,
    points_tried,
    with_own_options,
)
from splitbrain.harness.campaign.fixes import retest_outcome
from splitbrain.harness.campaign.obstacles import is_impossible
from splitbrain.harness.campaign.results import UNREPEATABLE
from splitbrain.harness.campaign.runner import Settings
from splitbrain.harness.documents.campaign import CampaignDocument, CampaignFailure, Symptom
from splitbrain.harness.explaining import cause
from splitbrain.harness.explaining.cause import is_ready_for_a_fix
from splitbrain.harness.failures import record
from splitbrain.harness.failures.terminal import print_rows
from splitbrain.harness.history.events import CRASH, FAILED_RESTART
from splitbrain.harness.running.refused_calls import doubt_in
from splitbrain.harness.terminal import show
from splitbrain.harness.terminal.show import print_row
from splitbrain.harness.verdicts.crashes import blame_for_error

# The default text output of `splitbrain campaign`: its verdict, failures, coverage and next command.

_FAILURE_LINES_MAX = 19
"""With the verdict and the four closing lines, the failures fill a terminal of 24 lines."""

_FAILURE_LINES_MIN = 5

_MESSAGE_CHARS_MAX = 240
_FAMILIES_MAX = 4
_LOADS_MAX = 3
_EXITS_MAX = 3


def show_summary(found: CampaignDocument, runs_root: Path) -> None:
    """Prints the summary of a campaign's JSON document."""
    failures = [failure for failure in found["failures"] if failure["here"]]
    remarks = [*tables.open_lines(found), *map(show.plain, obstacle_lines(found))]
    remarks += [*_failovers(found), *_loads(found), *tables.change_lines(found)]
    if not failures:
        remarks += tables.caveat_lines(found, _EXITS_MAX)
    table = [] if "mistake" in found else list(tables.table_lines(found, runs_root))
    room = max(_FAILURE_LINES_MAX - len(remarks) - len(table), _FAILURE_LINES_MIN)
    lines = [*_failures(failures, runs_root, room), *remarks]
    lines = [tables.totals_line(found, with_experiments=False), *lines, "", *table]
    lines.append(f"coverage: {show.plain(_coverage(found))}")
    if found.get("page"):
        lines.append(f"page:     {show.plain(found['page'])}")
    if path := found.get("claims_file"):
        lines.append(f"for CI:   {show.plain(tables.gate_command(path, found.get('claims_variables', ())))}")
    lines.append(f"next:     {show.plain(next_step(found, failures, runs_root))}")
    out = show.console()
    for line in lines:
        out.print(line)


def _failures(failures: Sequence[CampaignFailure], runs_root: Path, room: int) -> list[str]:
    """Describes the failures in at most `room` lines. The more there are, the less is said about each."""
    share = max(room // max(len(failures), 1), 2)
    shown = failures if share * len(failures) <= room else _gravest(failures, (room - 1) // share)
    lines = [line for failure in shown for line in _failure(failure, runs_root, share)]
    if len(shown) < len(failures):
        lines.append(f"and {len(failures) - len(shown)} more, which the page lists")
    return lines


def _gravest(failures: Sequence[CampaignFailure], count: int) -> list[CampaignFailure]:
    """Returns the failures that get the room. A frequent crash must not hide a rare loss of data."""
    return sorted(failures, key=lambda failure: failure["anomaly"] in (CRASH, FAILED_RESTART))[:count]


def _failure(failure: CampaignFailure, runs_root: Path, room: int) -> list[str]:
    folder = runs_root / failure["run"] / failure.get("finding", {}).get("smallest", "")
    report = [f"  report:   {show.plain(folder)}/report.html"] if failure["run"] else []
    room -= 1 + len(report)
    message = [f"  {show.plain(first_line(tables.failure_headline(failure)))}"]
    evidence = [f"    {show.plain(line)}" for line in failure.get("story", ())]
    best_run = [f"  found:    {tables.best_run(failure)}"]
    symptoms = dict.fromkeys(
        f"{printed_checker_name(symptom['claim'])}: {symptom['anomaly']}" for symptom in failure.get("also", ())
    )
    also = [f"  also:     {show.plain(first_line('; '.join(symptoms)))}"] if symptoms else []
    if len(message + evidence + best_run + also) > room:
        has_room = len(message + best_run + also) < room
        evidence = evidence[:1] if has_room else []  # the cause
    return [tables.failure_heading(failure), *(message + evidence + best_run + also)[:room], *report]


def obstacle_lines(found: CampaignDocument) -> Iterator[str]:
    """Yields the first reason of each kind, other than a failure, for which the campaign cannot pass, as plain text."""
    if mistake := found.get("mistake"):  # it causes all others
        yield from f"stopped: {mistake['target']}: {mistake['why']}".splitlines()
        return
    for is_error, runs in ((True, found["problems"]), (False, found["unproven"])):
        if runs:
            label, why = blame_for_error(runs[0]["why"]) if is_error else ("not proven", runs[0]["why"])
            run = f"{runs[0]['target']}, seed {runs[0]['seed']}"
            line, _, log = why.partition("\n")  # the line often ends with advice, so it is not shortened
            yield f"{label}: {run}: {line}{' …' * bool(log)}{_others(runs)}"
    if claims := found["unchecked"]:
        yield f"not checked: {claims[0]['target']}: {printed_checker_name(claims[0]['claim'])}{_others(claims)}"
    if faults := tables.uninjected_faults(found):
        yield tables.not_injected(faults[0]) + _others(faults)
    if targets := tables.undisturbed_targets(found):
        yield tables.not_disturbed(targets[0]) + _others(targets)


def _failovers(found: CampaignDocument) -> Iterator[str]:
    for target, sentence in missing_failovers(found).items():
        yield show.plain(f"failover: {target}: {sentence}")


def _loads(found: CampaignDocument) -> Iterator[str]:
    for item in found["overload"][:_LOADS_MAX]:
        yield show.plain(f"load: {item['target']}: {item['text']}")


def _coverage(found: CampaignDocument) -> str:
    tried, total = (sum(account[name] for account in found["experiments"].values()) for name in ("tried", "total"))
    parts = [f"{tried:,} of {total:,} combinations tested (a claim, a fault, and the nodes or request it hits)"]
    if not total:
        parts = ["only overload, at the loads above" if found["overload"] else "not counted"]
    if points := points_tried(found["experiments"].values()):
        parts.append(points)
    possible = [fault for fault in found["untried"] if fault.get("is_possible")]
    for heading, is_measured in (("untried faults", False), ("tried only for the table", True)):
        families = sorted(
            {family_in_words(fault["family"]) for fault in possible if (fault["why"] == ONLY_MEASURED) is is_measured}
        )
        if families:
            more = f" and {len(families) - _FAMILIES_MAX} more" if families[_FAMILIES_MAX:] else ""
            parts.append(f"{heading}: {', '.join(families[:_FAMILIES_MAX])}{more}")
    if missed := len(found["never_hit"]):
        parts.append(f"assertions or test commands never hit: {missed:,}")
    if earlier := sum(not failure["here"] for failure in found["failures"]):
        parts.append(f"earlier failures not seen this time: {earlier:,}")
    return "; ".join(parts)


def next_step(found: CampaignDocument, failures: Sequence[CampaignFailure], runs_root: Path) -> str:
    if any(failure["run"] for failure in failures):
        return f"{tables.findings_command(found, runs_root)}  # shrinks and explains each failure"
    if "mistake" in found:
        return "correct the target file, and repeat the command"
    if broken := [problem["run"] for problem in found["problems"] if problem["run"]]:
        return shlex.join(["splitbrain", "replay", str(runs_root / broken[0])])
    if found["problems"]:
        return "the same command with --verbose prints each error in full"
    if saved := [run["run"] for run in found["unproven"] if run["run"]]:
        return f"read {runs_root / saved[0] / 'report.html'}"
    if found["unproven"]:
        return "the same command with --keep all saves inconclusive runs, whose reports say why"
    return "the same command continues the search"


def _others(items: Sequence[object]) -> str:
    return f" (and {len(items) - 1} more)" if items[1:] else ""


def first_line(text: str) -> str:
    line = text.partition("\n")[0]
    if len(line) > _MESSAGE_CHARS_MAX:
        line = line[:_MESSAGE_CHARS_MAX].rsplit(" ", 1)[0]
    return line if line == text else f"{line} …"


# What to do after `splitbrain test` has found no violation. A larger budget is advised only if it can help.

_LONGER, _LONG_S = 10, 600
"""A suggested limit is this many times the present one, and a suggested budget is at least this long."""


class Continuation(NamedTuple):
    """How the search can go further.

    Attributes:
        larger_limit: The options with which it would have done so.
        redoes_essentials: Whether a repetition after a pass begins the list anew, as on a real cluster.
    """

    larger_limit: str = "--budget 10m"
    redoes_essentials: bool = False


def larger_limit(settings: Settings, seeded_runs: int) -> str:
    """Returns larger values for the limits that may have ended the search."""
    budgets_s = {"--budget": settings.budget_s, "--cpu-budget": settings.cpu_budget_s}
    given = {option: limit_s for option, limit_s in budgets_s.items() if math.isfinite(limit_s)}
    if not given:
        return Continuation().larger_limit
    if seeded_runs >= settings.runs_max:
        return f"--seeds {_LONGER * int(settings.runs_max)}"
    return " ".join(f"{option} {_longer_minutes(limit_s)}m" for option, limit_s in given.items())


def _longer_minutes(limit_s: float) -> int:
    return math.ceil(max(_LONG_S, _LONGER * limit_s) / 60)


def step_after_no_violation(found: CampaignDocument, runs_root: Path, continuation: Continuation) -> str:
    larger = continuation.larger_limit
    undecided = found["problems"] or found["unproven"]
    if "mistake" in found or any(run["run"] for run in undecided):
        return next_step(found, (), runs_root)
    if any(run["why"] == UNREPEATABLE for run in undecided):
        return "restore that run, or give a new --name to forget its failure"
    if any(map(is_impossible, found["uninjected"])):
        return "remove the fault that cannot be injected from --nemesis"
    missing = [essential for essential in found.get("essentials", ()) if not essential["is_done"]]
    if found["problems"] or _has_inconclusive_runs(found) or any(essential["obstacle"] for essential in missing):
        return "the same command with --keep all saves every run, and their reports say more"
    if missing:
        return f"repeat the command, which begins with what is missing and finishes at least one run; or give {larger}"
    if continuation.redoes_essentials:
        return f"{larger} leaves time for the untried; a repetition on a real cluster begins with the essentials again"
    accounts = found["experiments"].values()
    is_all_tried = bool(accounts) and not any(account["untried"] for account in accounts)
    rest = "other seeds" if is_all_tried else "the untried"
    return f"the same command goes on with {rest}; {larger} searches for longer"


def _has_inconclusive_runs(found: CampaignDocument) -> bool:
    """A first run was planned blindly, so its doubt counts only if none of them has passed."""
    first = found["measuring"]["verdicts"]
    has_only_doubts = first[Verdict.INCONCLUSIVE.value] and not first[Verdict.PASS.value] and found["unproven"]
    is_doubted = found["verdicts"][Verdict.INCONCLUSIVE.value] or has_only_doubts
    return bool(is_doubted) and found["verdict"] != Verdict.PASS.value


# The text output of `splitbrain test`: the verdict first, and then the failure, or what was and was not tried.

_Row = tuple[str, str]
"""A label, and its text without markup."""

_DELAYS_ALLOWED = 2
"""Another fault can make a system miss one period of its timer, so the advised time is this multiple of a delay."""


def show_brief(
    found: CampaignDocument,
    runs_root: Path,
    target: str,
    fix_rows: Iterable[_Row] = (),
    continuation: Continuation | None = None,
) -> None:
    """Prints the answer of a campaign that stops at its first failure.

    `fix_rows` tell of its earlier failures.
    """
    out = show.console()
    failures = [failure for failure in found["failures"] if failure["here"]]
    print_row(out, f"{show.verdict(found['verdict'])}  ", _headline(found, failures, target))
    if failures:
        finding = failures[0].get("finding")
        print_rows(out, cause.finding_rows(finding) if finding else ())
    elif obstacle := found.get("mistake") or next(iter(found["problems"]), None):
        for line in obstacle["why"].splitlines():
            print_row(out, "  ", show.plain(line))
    continuation = continuation or Continuation()
    rows = _of_failures(found, failures, runs_root) if failures else _of_search(found, runs_root, continuation)
    out.print()
    _print_rows([*fix_rows, *rows])
    lines = tables.known_failover_lines(found) if failures else tables.table_lines(found, runs_root)
    if "mistake" not in found and (table := list(lines)):
        out.print()
        for line in table:
            out.print(line)


def _print_rows(rows: Iterable[_Row]) -> None:
    """Wraps sentences between words. A path or a command stays on one line, so that it can be copied."""
    out = show.console()
    for label, text in rows:
        print_row(
            out,
            f"  {label:8} ",
            show.plain(text),
            is_copied=label in ("report", "page", "keep") or text.startswith("splitbrain "),
        )


def _headline(found: CampaignDocument, failures: Sequence[CampaignFailure], target: str) -> str:
    if failures:
        return f"[bold]{show.plain(first_line(tables.failure_headline(failures[0])))}[/]"
    outcomes = {Verdict.PASS.value: "no claim was violated", Verdict.ERROR.value: "the test could not be carried out"}
    outcome = outcomes.get(found["verdict"]) or _why_inconclusive(found)
    outcome = retest_outcome(found, outcome)
    stopped = "; stopped early" if found.get("stopped") else ""
    return f"[bold]{show.plain(target)}[/]: {outcome} in {_effort(found)}{tables.still_open(found)}{stopped}"


def _why_inconclusive(found: CampaignDocument) -> str:
    refusal = next(filter(None, (doubt_in(run["why"]) for run in found["unproven"])), "")
    return f"{show.plain(refusal)}, so no verdict was reached" if refusal else "too little was tested"


def _effort(found: CampaignDocument) -> str:
    """The rows below the headline cover the earlier invocations too, so it counts their runs."""
    earlier = found["total"].get("of_build", 0) - _run_count(found)
    before = f", after {earlier:,} of earlier commands" if earlier > 0 else ""
    return f"{tables.runs_in_words(_run_count(found))} ({found['seconds']:.0f} s){before}"


def _run_count(found: CampaignDocument) -> int:
    return found["runs"] + found["measuring"]["runs"]


def _of_failures(found: CampaignDocument, failures: Sequence[CampaignFailure], runs_root: Path) -> Iterator[_Row]:
    failure, *others = failures
    faults = tables.faults_of(failure)
    under = f"under {faults}" if faults else "without any fault"
    again = "again " if failure["times"] > failure["here"] else ""
    if "finding" not in failure:
        yield "claim", tables.failure_in_words(failure)
    yield (
        "found",
        f"{again}with the workload {failure['workload']}, {under}, in {tables.runs_in_words(_run_count(found))}",
    )
    symptoms = [*map(_symptom, failure.get("also", ())), *map(_other_failure, others)]
    if also := list(dict.fromkeys(symptoms)):
        yield "also", listed(also, "; ")
    if not failure["run"]:
        return
    finding = failure.get("finding")
    yield "report", _report(failure, runs_root)
    if finding and (delay := finding["cause"].get("delay")):
        option = f"--recovery {math.ceil(_DELAYS_ALLOWED * delay['needed_s'] / 60)}m"
        yield "next", f"shorten the system's timers, or accept the delay: repeat this command with {option}"
    elif finding and is_ready_for_a_fix(finding["cause"]):
        yield "next", "fix it, and repeat this command: it will say whether the failure is gone"
    elif finding:
        yield "next", finding["next"]


def _symptom(symptom: Symptom) -> str:
    return f"{printed_checker_name(symptom['claim'])}: {symptom['anomaly']}"


def _other_failure(failure: CampaignFailure) -> str:
    about = failure["cause"] or failure.get("subject")
    return f"{_symptom(failure)} ({about})" if about else _symptom(failure)


def _of_search(found: CampaignDocument, runs_root: Path, continuation: Continuation) -> Iterator[_Row]:
    if "mistake" in found:
        yield "next", step_after_no_violation(found, runs_root, continuation)
        return
    yield from _earlier_failures(found, runs_root)
    if not found["problems"]:
        yield from (("because", obstacle) for obstacle in _obstacles(found))
        yield from _coverage_rows(found)
    if found.get("page"):
        yield "page", str(found["page"])
    yield "next", step_after_no_violation(found, runs_root, continuation)


def _earlier_failures(found: CampaignDocument, runs_root: Path) -> Iterator[_Row]:
    """Names the open failures, and those of which no fix has been shown. Those in `fixes` have rows of their own."""
    still_open = open_failures(found)
    for failure in still_open[:NAMES_MAX]:
        yield "open", as_open(failure)
        if failure["run"] and (runs_root / failure["run"]).is_dir():
            yield "report", _report(failure, runs_root)
    if others := still_open[NAMES_MAX:]:
        yield "open", f"and {len(others):,} more, which the page lists"
    retested = {fix["claim"] for fix in found.get("fixes", ())}
    unverified = (one for one in found["failures"] if one["claim"] not in retested and _is_unverified(one, runs_root))
    for failure in islice(unverified, NAMES_MAX):
        folder = runs_root / failure["run"]
        command = shlex.join(["splitbrain", "verify", str(folder)])
        advice = f"; `{command}` tells whether that is fixed" if failure["run"] and folder.is_dir() else ""
        yield "earlier", f"{printed_checker_name(failure['claim'])} was violated before{advice}"


def _is_unverified(failure: CampaignFailure, runs_root: Path) -> bool:
    """A pass of the failure's plan shows a fix only if it was reduced, because `test` has then compared the counts."""
    if failure.get("state") == "passed-since":
        return not (runs_root / failure["run"] / record.FILE).exists()
    return failure.get("state") != "open"


def _report(failure: CampaignFailure, runs_root: Path) -> str:
    smallest = failure["finding"].get("smallest", "") if "finding" in failure else ""
    return str(runs_root / failure["run"] / smallest / "report.html")


def _obstacles(found: CampaignDocument) -> Iterator[str]:
    """Yields the reasons against a pass. What has merely had no run yet is left to the line `missing`."""
    missing = [essential for essential in found.get("essentials", ()) if not essential["is_done"]]
    if missing:
        impossible = [fault for fault in found["uninjected"] if is_impossible(fault)]
        found = {**found, "unchecked": [], "undisturbed": [], "uninjected": impossible}
    yield from obstacle_lines(found)
    for essential in [essential for essential in missing if essential["obstacle"]][:1]:
        why = with_own_options(essential["obstacle"], is_test=True).partition("\n")[0]
        yield f"no run with {one_line([(essential['text'], essential['role'])])} has passed: {why}"


def _coverage_rows(found: CampaignDocument) -> Iterator[_Row]:
    if not found["failures"]:  # after a fix, the change is no news
        yield from (("changed", sentence) for sentence in changes(found).values())
    yield from coverage_rows(found)
    yield from (("load", item["text"]) for item in found["overload"])
    yield from (("failover", sentence) for sentence in missing_failovers(found).values())
    yield from ((caveat.label, caveat.text) for caveat in caveats(found, NAMES_MAX))
