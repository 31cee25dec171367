"""The work of `splitbrain check`, which rechecks a saved run or checks a history file against a model.

Whatever only a run needs is imported late, because that takes longer than checking a large history.
"""

import json
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypedDict, Unpack

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.errors import HistoryError, PlanError, UnknownName, UsageError
from splitbrain.harness.basics.options import Option
from splitbrain.harness.basics.outline import Detail, Outline, Row, Section, Span
from splitbrain.harness.basics.plugins import printed_checker_name
from splitbrain.harness.basics.units import duration_s, size_bytes
from splitbrain.harness.cli.history import history_of, is_run, model_and_level, print_notes, reading_notes
from splitbrain.harness.contracts import workload
from splitbrain.harness.contracts.checker import Budget, Checker, Result, anomaly_of
from splitbrain.harness.history.history import History
from splitbrain.harness.terminal import show
from splitbrain.harness.terminal.output import echo, saving
from splitbrain.harness.verdicts import models
from splitbrain.harness.verdicts.models import checker_for, independent

if TYPE_CHECKING:
    from splitbrain.harness.documents.commands import CheckDocument, ConcessionsDocument

_LISTED_MAX = 5
"""The violations that the terminal lists, and likewise the skipped events."""


type _Judged = tuple[Result, models.Concessions | None]


class _Options(TypedDict):
    level: str | None
    format: str | None
    budget: str
    options: Sequence[str]
    failed_cas: str | None
    independent: bool | None
    flow: str | None
    lenient: bool
    report: Path | None


def require_run(path: Path, given: Mapping[str, object]) -> None:
    """Raises `UsageError` if `path` is not part of a saved run, or if a given option requires `--model`."""
    if not is_run(path):
        raise UsageError(
            f"{path} is not a run directory: name the model to check the history against, such as --model cas-register"
        )
    used = [name for name, value in given.items() if value and name != "budget"]
    if used:
        raise UsageError(
            f"--{used[0].removesuffix('s').replace('_', '-')} needs --model; without --model, the run {path} is "
            "checked against the claims in its plan"
        )


def check_run(path: Path, as_json: bool, *, verbose: bool = False) -> int:
    """Rechecks the claims in a saved run's plan, and returns the exit code."""
    from splitbrain.harness.documents.run_directory import RunFolder
    from splitbrain.harness.explaining.runs import with_finding
    from splitbrain.harness.failures.terminal import show_run
    from splitbrain.harness.plans import plan as plans
    from splitbrain.harness.plans.experiment import resolve
    from splitbrain.harness.running.run import conclude

    folder = RunFolder.find(path)
    outcome = with_finding(conclude(resolve(plans.load(folder.plan)), folder))
    if as_json:
        echo(json.dumps(outcome.to_json()))
    else:
        show_run(outcome, verbose=verbose)
    return outcome.verdict.exit_code


def check_file(path: Path, model: str, as_json: bool, **given: Unpack[_Options]) -> int:
    """Checks a history against a model, and returns the exit code. `given` holds the other command-line options."""
    failed_cas = [f"failed_cas={given['failed_cas']}"] if given["failed_cas"] else []
    words = [*given["options"], *failed_cas]
    checker = checker_for(model, given["level"], options_of(words, _declared(model)) if words else {})
    budget = _budget(given["budget"])
    opened = time.monotonic()
    file = history_of(path)
    recorded = History.read(file, given["format"], lenient=True)
    whole = independent(recorded, model, given["independent"])
    history = workload.require_flow(whole, given["flow"]) if given["flow"] else whole
    order = history.in_order().note
    notes = reading_notes(recorded) + ([order] if order else [])
    print_notes(file, notes)
    began = time.monotonic()
    budget = replace(budget, seconds=max(0.0, budget.seconds - (began - opened)))  # reading the file uses the budget

    def judge(checker: Checker) -> _Judged:
        if given["lenient"]:
            return models.check_leniently(checker, history, budget=budget)
        return _strictly(checker, file, whole, history, budget), None

    reads_logs = file != path and checker.with_logs
    result, ignored = _with_logs_of_run(path, checker, judge) if reads_logs else judge(checker)
    document: CheckDocument = {
        "verdict": result.verdict.value,
        "model": result.model,
        "ops": sum(1 for op in history.types() if op == 0),
        "seconds": round(time.monotonic() - began, 6),
        "why": result.why,
        "anomalies": [anomaly.to_json() for anomaly in result.anomalies],
        "flow": given["flow"],
        "independent": whole is not recorded,
        "truncated": whole.truncated,
        "notes": notes,
        "lenient": ignored.to_json() if ignored else None,
        "stats": dict(result.stats),
    }
    name = f"{file}, flow {given['flow']}" if given["flow"] else str(file)
    report = None
    if given["report"]:
        with saving():  # anomalies refer to event indexes in the unfiltered history
            report = plugins.load("outputs", "check")(given["report"], outline(name, document, whole), document, whole)
    if as_json:
        echo(json.dumps(document))
    else:
        with saving():
            show.draw(outline(name, document, whole))
        if report:
            show.console().print(f"  {show.plain(report)}", style="dim", soft_wrap=True)
    return result.verdict.exit_code


def _with_logs_of_run(path: Path, checker: Checker, judge: Callable[[Checker], _Judged]) -> _Judged:
    """Judges with the logs as the nodes wrote them, and masks the run's secrets in the result."""
    from splitbrain.harness.documents.run_directory import RunFolder
    from splitbrain.harness.plans import plan as plans
    from splitbrain.harness.plans.experiment import secrets_of
    from splitbrain.harness.secrets.restoring import masked_again, unmasked_logs

    run = RunFolder.find(path)
    masks = secrets_of(plans.load(run.plan)).masks
    with unmasked_logs(run.logs, masks) as logs:
        result, ignored = judge(checker.with_logs(logs) if logs and checker.with_logs else checker)
    return masked_again(result, masks), ignored


def options_of(words: Iterable[str], declared: Iterable[Option] = ()) -> dict[str, Any]:
    """Parses `NAME=VALUE` arguments, in which each value is YAML. Raises `UsageError` for an invalid argument.

    `declared` gives the type of each option.
    """
    from splitbrain.harness.basics import yaml_files  # slow to import

    types = {option.name: option.annotation for option in declared}
    options: dict[str, Any] = {}
    for word in words:
        name, separator, value = word.partition("=")
        name = name.replace("-", "_")
        if not separator or not name.isidentifier():
            raise UsageError(f"--option {word!r}: expected NAME=VALUE, such as linearizable_keys=true")
        try:
            read = yaml_files.parse(value, name, types.get(name, Any)).value
        except PlanError as problem:
            raise UsageError(f"--option {word!r}: the value is not valid YAML ({problem})") from None
        if repr(options.setdefault(name, read)) != repr(read):
            raise UsageError(f"--option {name} is given twice, as {options[name]!r} and as {read!r}: give only one")
    return options


def _declared(model: str) -> tuple[Option, ...]:
    """Returns the options that a model accepts.

    The result is empty for an unknown model, which `checker_for` rejects later.
    """
    try:
        return () if ":" in model else models.options_of(model)
    except UnknownName:
        return ()


def _strictly(checker: Checker, file: Path, whole: History, history: History, budget: Budget) -> Result:
    """Checks `history` without skipping invalid events.

    `whole` is the complete history. `history` is either the same history or the part that `--flow` selected.

    Raises `HistoryError`, with the file and event, for an invalid history. Timestamps that go backwards are also an
    error. Only the user can decide whether to trust the order of events instead of the timestamps.
    """
    try:
        ordered = history.in_order()
        problems = [problem for problem in whole.problems(limit=1) if problem.fatal]
        if problem := next(iter(problems), ordered.problem):
            raise problem.refusal(str(file))
        return checker.check(ordered.history, budget=budget)
    except HistoryError as refusal:
        message = str(refusal) if str(refusal).startswith(f"{file}:") else f"{file}: {refusal}"
        hint = "; --lenient skips invalid events" if refusal.event is not None else ""
        raise HistoryError(message + hint, event=refusal.event, line=refusal.line) from refusal


def outline(name: str, document: CheckDocument, history: History) -> Outline:
    """Returns the outline of a check of the history `name`. The page draws each violation instead of listing it."""
    model, lenient = printed_checker_name(document["model"]), document.get("lenient")
    rows = [Row("", note, detail=Detail.PAGE) for note in document.get("notes", ())]  # the terminal has had them
    if document.get("flow"):
        rows.append(Row("", f"only the flow {document['flow']} was checked"))
    if document.get("independent"):
        rows.append(Row("", f"values are tuples of a key and a value: {len(history.keys()):,} independent keys"))
    if document["truncated"]:
        rows.append(Row("", "the end of the file is missing: it was read up to the last complete batch"))
    if lenient:
        rows += _skipped(lenient)
    for anomaly in map(anomaly_of, document["anomalies"][:_LISTED_MAX]):
        where = f" (key {anomaly.key})" if anomaly.key is not None else ""
        rows.append(Row("", f"{anomaly.type}{where}: {anomaly.message}", detail=Detail.TEXT))
        rows += [Row("    ", Span(_event_line(history, index), "quiet"), detail=Detail.TEXT) for index in anomaly.ops]
    result = f"{document['ops']} operations, {model}: {document['why']}"
    answers = {"pass": f"The history satisfies {model}", "fail": f"The history violates {model}"}
    answer = answers.get(document["verdict"], f"Inconclusive: {model} could not be decided")
    headline = [Span(result, detail=Detail.TEXT), Span(answer, detail=Detail.PAGE)]
    lead = [Span(f"{result}; checked in ", detail=Detail.PAGE), Span(f"{document['seconds']:.3f} s")]
    return Outline(f"check {name}", document["verdict"], headline, lead, [Section("", rows, id="notes")])


def _skipped(lenient: ConcessionsDocument) -> Iterator[Row]:
    totals = (
        f"--lenient skipped completions without an invocation: {lenient['strays']:,}; skipped operations that the "
        f"model does not allow: {lenient['operations']:,}; treated as never completed: {lenient['unanswered']:,}; "
        f"replaced decreasing timestamps with the order of events: {lenient['times_back']:,}"
    )
    yield Row("", totals, detail=Detail.PAGE)
    for place, problem in enumerate(lenient["problems"]):
        line, message = problem["line"], problem["message"]
        where = f"line {line}: " if line and not message.startswith("line ") else ""
        text = [Span(where + message), Span(f" (event {problem['event']})", "quiet", detail=Detail.PAGE)]
        yield Row.labelled("skipped", text, detail=Detail.ALL if place < _LISTED_MAX else Detail.PAGE)


def _event_line(history: History, index: int) -> str:
    op = history[index]
    error = "" if op.error is None else f"  {json.dumps(op.error)}"
    return f"{index:>8}  process {op.process:<5} {op.type.label:<6} {op.f:<6} {json.dumps(op.value)}{error}"


def _budget(text: str) -> Budget:
    seconds, _, memory = text.partition(",")
    try:
        return Budget(duration_s(seconds), size_bytes(memory) if memory else Budget().memory_bytes)
    except UsageError as problem:
        raise UsageError(f"--budget: {problem}; expected a time and a memory size, such as 60s,4GB") from None


def run_check(history: Path, model: str | None, as_json: bool, verbose: bool = False, **given: Any) -> int:
    """Checks a saved run or a history file, and returns the exit code."""
    model, given["level"] = model_and_level(history, model, given["level"])
    if model is not None:
        return check_file(history, model, as_json, **given)
    require_run(history, given)
    return check_run(history, as_json, verbose=verbose)
