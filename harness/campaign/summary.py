# mypy: disallow-any-explicit
"""The outline of `splitbrain test` and `splitbrain campaign`: the verdict, the failures, and what was tried.

It ends with the tables of `tables`. Both commands have the same outline, but `test` shows less of it by default.
"""

import math
import shlex
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from splitbrain.harness.basics.outline import Block, Detail, Link, Outline, Row, Section, Span, Text, spans
from splitbrain.harness.basics.plugins import family_in_words, printed_checker_name
from splitbrain.harness.basics.text import few
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.campaign import coverage, surprises, tables
from splitbrain.harness.campaign.account_document import ONLY_MEASURED, points_tried
from splitbrain.harness.campaign.caveats import caveats, missing_failovers, with_own_options
from splitbrain.harness.campaign.coverage import NAMES_MAX, open_failures
from splitbrain.harness.campaign.fixes import retest_outcome
from splitbrain.harness.campaign.results import UNREPEATABLE
from splitbrain.harness.campaign.runner import Settings
from splitbrain.harness.campaign.tables import runs_in_words
from splitbrain.harness.documents.campaign import (
    CampaignDocument,
    CampaignFailure,
    EssentialDocument,
    Symptom,
    UndecidedRun,
)
from splitbrain.harness.explaining import cause
from splitbrain.harness.explaining.finding import plain
from splitbrain.harness.failures import record
from splitbrain.harness.history.events import CRASH, FAILED_RESTART
from splitbrain.harness.plans import stored
from splitbrain.harness.running.refused_calls import doubt_in
from splitbrain.harness.verdicts.crashes import blame_for_error

_HEADLINE_CHARS_MAX = 240

_FAILURES_MAX = 100
"""Each has a story on the page."""

_OTHER_FAILURES_MAX = 3
"""The brief view names these after the first, which fills half a screen."""

_DELAYS_ALLOWED = 2
"""Another fault can make a system miss one period of its timer, so the advised time is this multiple of a delay."""


class Invocation(NamedTuple):
    """What the command knows beyond its document. No page needs it.

    Attributes:
        larger_limit: The options with which the search would have gone further.
        redoes_essentials: Whether a repetition after a pass begins the list anew, as on a real cluster.
        fix_rows: A label and a text for each line about the tests of earlier failures.
    """

    runs_root: Path = Path()
    larger_limit: str = "--budget 10m"
    redoes_essentials: bool = False
    fix_rows: Sequence[tuple[str, str]] = ()


def outline(found: CampaignDocument, invocation: Invocation, pictures: Sequence[Block] = ()) -> Outline:
    """Returns the outline of a campaign's JSON document. The page's `pictures` follow the costs of the faults."""
    failures, runs_root = listed_failures(found), invocation.runs_root
    cards = [_failure(found, failure, number, runs_root) for number, failure in enumerate(failures, 1)]
    current = [failure for failure in failures if failure["here"]]
    summary = list(_summary(found, current, invocation))
    unlisted = len(found["failures"]) - len(failures)
    obstacle = found.get("mistake") or next(iter(found["problems"]), None)
    facts = Section(Span("summary", detail=Detail.PAGE), summary, id="summary", is_apart=True)
    unclaimed = surprises.section(found, runs_root)
    blocks: list[Block] = [
        *(cards[:1] if current else [Section("", _quoted(obstacle))]),
        *([facts, unclaimed] if current or not found.get("surprises") else [unclaimed, facts]),
        Section("", cards[bool(current) :], brief_max=_OTHER_FAILURES_MAX, look="bare"),
        Row("", f"and {unlisted:,} more failures, which --json lists" if unlisted else "", detail=Detail.MORE),
        *(() if "mistake" in found else tables.costs(found, runs_root, is_short=bool(current) and _is_test(found))),
        *pictures,
        *tables.details(found),
    ]
    headline = _first_line(_what_went_wrong(current[0])) if current else _outcome(found)
    return Outline(f"campaign {found['name']}", found["verdict"], headline, _lead(found, current), blocks)


def listed_failures(found: CampaignDocument) -> list[CampaignFailure]:
    """Returns the failures in the order of their numbers. A frequent crash must not hide a rare loss of data."""
    crashes = (CRASH, FAILED_RESTART)
    return sorted(found["failures"], key=lambda one: (not one["here"], one["anomaly"] in crashes))[:_FAILURES_MAX]


def _is_test(found: CampaignDocument) -> bool:
    return "essentials" in found


def _row(label: str, text: Text, detail: Detail = Detail.ALL, *, is_copied: bool = False) -> Row:
    return Row(f"{label:8} ", text, is_copied, detail)


def _quoted(obstacle: UndecidedRun | None) -> list[Row]:
    return [Row("", line) for line in obstacle["why"].splitlines()] if obstacle else []


def _first_line(text: str) -> str:
    line = text.partition("\n")[0]
    if len(line) > _HEADLINE_CHARS_MAX:
        line = line[:_HEADLINE_CHARS_MAX].rsplit(" ", 1)[0]
    return line if line == text else f"{line} …"


def _outcome(found: CampaignDocument) -> str:
    """Returns the headline of an invocation without a failure."""
    refusal = next(filter(None, (doubt_in(run["why"]) for run in found["unproven"])), "")
    doubt = f"{refusal}, so no verdict was reached" if refusal else "too little was tested"
    outcomes = {Verdict.PASS.value: "no claim was violated", Verdict.ERROR.value: "the test could not be carried out"}
    outcomes[Verdict.FAIL.value] = "--strict allows no surprise"
    outcome = retest_outcome(found, outcomes.get(found["verdict"], doubt))
    headline = f"{few(tables.targets_of(found), 'target') or found['name']}: {outcome}"
    headline += f" in {runs_in_words(_run_count(found))}"
    if found["seconds"]:  # a record does not store them
        headline += f" ({found['seconds']:.0f} s)"
    if (earlier := found["total"].get("of_build", 0) - _run_count(found)) > 0:  # the rows cover them too
        headline += f", after {earlier:,} of earlier commands"
    if count := len(found.get("surprises", ())):
        headline += f"; {count:,} {'surprise' if count == 1 else 'surprises'}"
    if count := len(open_failures(found)):
        headline += f"; {count:,} earlier {'failure is' if count == 1 else 'failures are'} still open"
    return headline + "; stopped early" * found.get("stopped", False)


def _lead(found: CampaignDocument, current: Sequence[CampaignFailure]) -> Text:
    count, new = sum(bool(one["here"]) for one in found["failures"]), sum(failure["new"] for failure in current)
    return f"{count} distinct failures, {new} new" if current[1:] else ""


def _run_count(found: CampaignDocument) -> int:
    return found["runs"] + found["measuring"]["runs"]


# The failures.


def _what_went_wrong(failure: CampaignFailure) -> str:
    """A failure whose run is gone has only its checker's message."""
    return failure["finding"]["headline"] if "finding" in failure else plain(failure["message"])


def _failure(found: CampaignDocument, failure: CampaignFailure, number: int, runs_root: Path) -> Section:
    """The first current failure has given the outline its headline, and the summary its facts."""
    is_leading = number == 1 and failure["here"] > 0
    sentence = _what_went_wrong(failure)
    title = _name(failure)
    if not failure["here"]:
        title += " (still open)" if failure.get("state") == "open" else " (not seen this time)"
    story = list(cause.finding_rows(failure["finding"])) if "finding" in failure else []
    facts = list(_facts(found, failure, runs_root))
    if is_leading:
        whole = Row("", Span(sentence, "log"), detail=Detail.MORE)
        rows = [*[whole] * (_first_line(sentence) != sentence), *story, *_only(Detail.PAGE, facts)]
    else:
        story = _only(Detail.MORE if failure["here"] else Detail.PAGE, story)
        rows = [Row("", Span(sentence, "strong")), *story, *facts]
    return Section(
        Span(f"#{number} " * (len(found["failures"]) > 1) + title, detail=Detail.PAGE if is_leading else Detail.ALL),
        rows,
        Detail.ALL if failure["here"] else Detail.MORE,
        id=f"failure-{number}",
        look="violation" if failure["here"] else "known",
    )


def _name(failure: CampaignFailure) -> str:
    about = ": ".join(filter(None, (failure.get("subject"), failure["cause"])))
    return f"{failure['target']} violated {_symptom(failure)}" + (f" ({about})" if about else "")


def _only(level: Detail, rows: Iterable[Row]) -> list[Row]:
    return [row._replace(detail=row.detail & level) for row in rows]


def _facts(found: CampaignDocument, failure: CampaignFailure, runs_root: Path) -> Iterator[Row]:
    # If no fault is known to have taken effect, it names those that were injected.
    faults = ", ".join(map(family_in_words, failure.get("applied") or failure["nemeses"]))
    under = f"under {faults}" if faults else "without any fault"
    again = "again " if failure["times"] > failure["here"] > 0 else ""
    # Beside the row `seen`, the length of the search would read as the frequency of the failure.
    effort = Span(f", in {runs_in_words(_run_count(found))}", detail=Detail.ALL & ~_optional(found))
    target = _of_target(found, failure["target"], "")
    yield _row("found", [f"{target}{again}with the workload {failure['workload']}, {under}", effort])
    yield _row("seen", _frequency(failure), _optional(found))
    symptoms = failure.get("also", [])
    yield _row("also", coverage.listed(list(dict.fromkeys(map(_symptom, symptoms))), "; "), Detail.BRIEF)
    for symptom in symptoms:
        words = f"{_symptom(symptom)} in {symptom['workload']}: {'new, ' * symptom['new']}{_times(symptom['times'])}"
        yield _row("also", tables.with_report(words, Link(symptom["run"], "claims"), runs_root), Detail.MORE)
    yield _row("replay", failure["command"], Detail.MORE, is_copied=True)
    yield _report(failure, runs_root)
    others = [run for run in failure["runs"] if run != failure["run"]]
    yield _row("others", [Span(run, "note", Link(run, if_gone="")) for run in others], Detail.PAGE)


def _frequency(failure: CampaignFailure) -> str:
    before = failure["times"] - failure["here"]
    counts = [_times(failure["here"])] * bool(failure["here"]) + [f"{_times(before)} before"] * bool(before)
    text = f"{'new, ' * failure['new']}{', '.join(counts)}, first with seed {failure['first_seed']}"
    if failure["seed"] != failure["first_seed"]:
        text += f"; the best run has seed {failure['seed']}"
    if failure["needs"] and failure["times"] > 1:
        text += f"; all its runs had {' and '.join(failure['needs'])}"
    return text


def _report(failure: CampaignFailure, runs_root: Path) -> Row:
    link = cause.link_to(failure["run"], failure.get("finding"))
    path = failure["run"] and str(runs_root / failure["run"] / link.smallest / "report.html")
    proof = Span("Open the proof", "", link._replace(if_gone="The run is not in this folder."), Detail.PAGE)
    recorded = "The recorded run, which was reduced to this story" if link.smallest else ""
    origin = Span(recorded, "note", Link(failure["run"], if_gone=""), Detail.PAGE)
    return _row("report", [Span(path, detail=Detail.TEXT), proof, origin], is_copied=True)


def _symptom(symptom: Symptom) -> str:
    return f"{printed_checker_name(symptom['claim'])}: {symptom['anomaly']}"


def _times(number: int) -> str:
    return "once" if number == 1 else f"{number} times"


# The labelled rows below the first failure, or below the headline.


def _optional(found: CampaignDocument) -> Detail:
    """Returns the level of the rows that `test` leaves out by default, so that a beginner has less to read."""
    return Detail.MORE if _is_test(found) else Detail.ALL


def _summary(found: CampaignDocument, current: Sequence[CampaignFailure], invocation: Invocation) -> Iterator[Row]:
    runs_root, optional = invocation.runs_root, _optional(found)
    for label, text in invocation.fix_rows:
        yield _row(label, text, is_copied=label == "keep")
    if current:
        yield _row("claim", "" if "finding" in current[0] else _name(current[0]), Detail.TEXT)
        yield from _only(Detail.TEXT, _facts(found, current[0], runs_root))
    if "mistake" not in found:
        yield from _only(optional if current else Detail.ALL, _earlier_failures(found, runs_root))
        has_stopped = bool(current or found["problems"])
        yield from _only(optional if has_stopped else Detail.ALL, _obstacles(found, "note" if current else "because"))
        yield from _only(Detail.MORE if has_stopped else Detail.ALL, _coverage(found))
        yield from _only(optional if has_stopped else Detail.ALL, _qualifications(found))
        yield _row("coverage", _experiments(found), optional)
        yield _row("runs", _runs(found), optional)
        if found["torn"]:
            yield _row("record", f"{found['torn']} lines of the record could not be read")
        yield _row("page", found.get("page") or "", Detail.TEXT & (optional if current else Detail.ALL), is_copied=True)
    if path := found.get("claims_file"):
        variables = found.get("claims_variables")
        comment = "checks again what passed here" + (f"; {stored.variables_advice(variables)}" if variables else "")
        yield _row("for CI", f"{shlex.join(['splitbrain', 'gate', path])}  # {comment}", optional, is_copied=True)
    step = _step_after_failures(found, current, runs_root) if current else step_after_no_violation(found, invocation)
    yield _row("next", step, Detail.TEXT, is_copied=step.startswith("splitbrain "))


def _earlier_failures(found: CampaignDocument, runs_root: Path) -> Iterator[Row]:
    """Names the open failures, and those of which no fix has been shown. Those in `fixes` have rows of their own."""
    still_open = open_failures(found)
    for failure in still_open[:NAMES_MAX]:
        yield _row("open", _of_target(found, failure["target"], coverage.as_open(failure)))
        if failure["run"] and (runs_root / failure["run"]).is_dir():
            yield _report(failure, runs_root)._replace(detail=Detail.BRIEF)
    if others := still_open[NAMES_MAX:]:
        yield _row("open", f"and {len(others):,} more, which the page lists")
    retested = {fix["claim"] for fix in found.get("fixes", ())}
    earlier = [failure for failure in found["failures"] if not failure["here"] and failure["claim"] not in retested]
    for failure in [failure for failure in earlier if _is_unverified(failure, runs_root)][:NAMES_MAX]:
        folder = runs_root / failure["run"]
        command = shlex.join(["splitbrain", "verify", str(folder)])
        advice = f"; `{command}` tells whether that is fixed" if failure["run"] and folder.is_dir() else ""
        yield _row("earlier", f"{printed_checker_name(failure['claim'])} was violated before{advice}", Detail.TEXT)


def _is_unverified(failure: CampaignFailure, runs_root: Path) -> bool:
    """A pass of the failure's plan shows a fix only if it was reduced, because `test` has then compared the counts."""
    if failure.get("state") == "passed-since":
        return not (runs_root / failure["run"] / record.FILE).exists()
    return failure.get("state") != "open"


def _obstacles(found: CampaignDocument, label: str) -> Iterator[Row]:
    """Yields the reasons against a pass. The brief view has the first of each kind."""
    for first, *others in filter(None, _reasons(found)):
        more = Span(f" (and {len(others)} more)" if others else "", detail=Detail.BRIEF)
        yield _row(label, [*spans(first), more])
        yield from (_row("", other, Detail.MORE) for other in others)


def _reasons(found: CampaignDocument) -> Iterator[Sequence[Text]]:
    """Yields a list for each kind of reason. What has merely had no run yet is left to the line `missing`."""
    yield [_undecided(*blame_for_error(run["why"]), run) for run in found["problems"]]
    yield [_undecided("not proven", run["why"], run) for run in found["unproven"]]
    if found["verdict"] != Verdict.FAIL.value:  # the checklist is then beside the point
        yield [_given_up(item) for item in found.get("missing", ()) if item["obstacle"]]


def _given_up(item: EssentialDocument) -> str:
    why = with_own_options(item["obstacle"]).partition("\n")[0]
    if "target" in item:
        return f"not injected: {item['target']}: {item['family']}: {why}"
    return f"no run with {coverage.one_line([(item['text'], item['role'])])} has passed: {why}"


def _undecided(label: str, why: str, run: UndecidedRun) -> Text:
    line, newline, log = why.partition("\n")  # the line often ends with advice, so it is not shortened
    return [
        f"{label}: {run['target']}, ",
        Span(f"seed {run['seed']}", link=Link(run["run"], "claims")),
        f": {line}",
        Span(" …" * bool(log), detail=Detail.BRIEF),
        Span(newline + log, "log", detail=Detail.MORE),
    ]


def _coverage(found: CampaignDocument) -> Iterator[Row]:
    """What one target has passed says nothing about another, so each has its own rows."""
    yield from (_row("missing", _of_target(found, *line)) for line in coverage.missing_by_target(found).items())
    targets = list(found["experiments"])
    for target in targets if targets[1:] else [""]:
        for label, text in coverage.coverage_rows(coverage.narrowed(found, target) if target else found):
            yield _row(label, f"{target}: {text}" if target and label else text)


def _qualifications(found: CampaignDocument) -> Iterator[Row]:
    for change in found.get("changes", ()):
        # After a fix, the change is no news.
        is_news = change["call"] == found["call"] and not (found["failures"] and _is_test(found))
        sentence = _of_target(found, change["target"], f"{change['what']}, so the earlier runs no longer count")
        yield _row("changed", sentence, Detail.ALL if is_news else Detail.MORE)
    yield from (_row("load", _of_target(found, item["target"], item["text"])) for item in found["overload"])
    for target, sentence in missing_failovers(found).items():
        yield _row("failover", _of_target(found, target, sentence))
    for level, exits_max in ((Detail.BRIEF, NAMES_MAX), (Detail.MORE, None)):
        for label, target, text in caveats(found, exits_max):
            yield _row(label, _of_target(found, target, text), level)


def _of_target(found: CampaignDocument, target: str, text: str) -> str:
    return f"{target}: {text}" if tables.targets_of(found)[1:] else text


def _experiments(found: CampaignDocument) -> str:
    accounts = found["experiments"].values()
    tried, total = (sum(account[name] for account in accounts) for name in ("tried", "total"))
    parts = [f"{tried:,} of {total:,} experiments tried (a claim, a fault, and the nodes or request it hits)"]
    if not total:
        parts = ["only overload, at the loads above" if found["overload"] else "not counted"]
    if points := points_tried(accounts):
        parts.append(points)
    possible = [fault for fault in found["untried"] if fault.get("is_possible")]
    for heading, is_measured in (("untried faults", False), ("tried only for the table", True)):
        faults = (fault for fault in possible if (fault["why"] == ONLY_MEASURED) is is_measured)
        families = sorted({family_in_words(fault["family"]) for fault in faults})
        if families and (is_measured or found["verdict"] in ("fail", "error")):  # else, the row `untried` has them
            parts.append(f"{heading}: {coverage.listed(families)}")
    if missed := len(found["never_hit"]):
        parts.append(f"assertions or test commands never hit: {missed:,}")
    return "; ".join(parts)


def _runs(found: CampaignDocument) -> str:
    counts = ((found["verdicts"][verdict.value], verdict.value) for verdict in reversed(Verdict))
    text = ", ".join(f"{count} {verdict}" for count, verdict in counts if count) or "none in the search"
    if measuring := found["measuring"]["runs"]:  # many of them judge no claim, so their verdicts would mislead
        text += f", after {runs_in_words(measuring)} to measure the system"
    if unrecorded := found["measuring"].get("unrecorded"):
        text += f" and {unrecorded} unrecorded"
    if found["cpu_s"]:
        text += f"; {found['cpu_s']:.1f} s of CPU"
    if (total := found["total"])["calls"] > 1:
        text += f"; {runs_in_words(total['runs'] + total.get('measuring', 0))} including those of earlier commands"
    return text


# What to do next. A larger budget is advised only if it can help.

_LONGER, _LONG_S = 10, 600
"""A suggested limit is this many times the present one, and a suggested budget is at least this long."""


def larger_limit(settings: Settings, seeded_runs: int) -> str:
    """Returns larger values for the limits that may have ended the search."""
    budgets_s = {"--budget": settings.budget_s, "--cpu-budget": settings.cpu_budget_s}
    given = {option: limit_s for option, limit_s in budgets_s.items() if math.isfinite(limit_s)}
    if not given:
        return Invocation().larger_limit
    if seeded_runs >= settings.runs_max:
        return f"--seeds {_LONGER * int(settings.runs_max)}"
    return " ".join(f"{option} {_longer_minutes(limit_s)}m" for option, limit_s in given.items())


def _longer_minutes(limit_s: float) -> int:
    return math.ceil(max(_LONG_S, _LONGER * limit_s) / 60)


def _step_after_failures(found: CampaignDocument, failures: Sequence[CampaignFailure], runs_root: Path) -> str:
    if not any(failure["run"] for failure in failures):
        return ""
    if not _is_test(found):
        command = shlex.join(["splitbrain", "findings", found["name"], "--runs", str(runs_root)])
        return f"{command}  # shrinks and explains each failure"
    if not (finding := failures[0].get("finding")):
        return ""
    if delay := finding["cause"].get("delay"):
        option = f"--recovery {math.ceil(_DELAYS_ALLOWED * delay['needed_s'] / 60)}m"
        return f"shorten the system's timers, or accept the delay: repeat this command with {option}"
    if cause.is_ready_for_a_fix(finding["cause"]):
        return "fix it, and repeat this command: it will say whether the failure is gone"
    return finding["next"]


def step_after_no_violation(found: CampaignDocument, invocation: Invocation) -> str:
    runs_root, larger = invocation.runs_root, invocation.larger_limit
    if "mistake" in found:
        return "correct the target file, and repeat the command"
    if found["verdict"] == Verdict.FAIL.value:
        return "change the settings that allow the surprises, or accept them by leaving out --strict"
    undecided = found["problems"] or found["unproven"]
    if saved := next((runs_root / run["run"] for run in undecided if run["run"]), None):
        return shlex.join(["splitbrain", "replay", str(saved)]) if found["problems"] else f"read {saved}/report.html"
    if any(run["why"] == UNREPEATABLE for run in undecided):
        return "restore that run, or give a new --name to forget its failure"
    missing = found.get("missing", ())
    if any(item["obstacle"] and "target" in item for item in missing):
        return "remove the fault that cannot be injected from --nemesis"
    if found["problems"] or _has_inconclusive_runs(found) or any(essential["obstacle"] for essential in missing):
        return "the same command with --keep all saves every run, and their reports say more"
    if missing:
        progress = " and finishes at least one run" if _is_test(found) else ""
        return f"repeat the command, which begins with what is missing{progress}; or give {larger}"
    if invocation.redoes_essentials:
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
