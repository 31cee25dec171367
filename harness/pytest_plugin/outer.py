"""The user's side of a scenario: plans its run, has a worker process execute it, and shows the result."""

import json
import logging
import os
import shlex
import sys
import time
import warnings
from collections.abc import Callable, Collection, Generator, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, suppress
from copy import deepcopy
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import count
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import TYPE_CHECKING, Any

import pytest

from splitbrain.harness.basics import invocation
from splitbrain.harness.basics.errors import SplitbrainError, UsageError
from splitbrain.harness.basics.json_types import JsonObject
from splitbrain.harness.basics.text import printable
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch.pool import WorkerPool
from splitbrain.harness.contracts.nemesis import planned_faults
from splitbrain.harness.contracts.scenario import RESULT_FILE, STACK_FILE, Ending
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.run_files import ScenarioResult
from splitbrain.harness.history.faults import FaultDocument, Status
from splitbrain.harness.plans.targets import REFUSAL
from splitbrain.harness.pytest_plugin import exchange, fitted_to_terminal, fixtures, sameness
from splitbrain.harness.pytest_plugin.scenario_hooks import Startup
from splitbrain.harness.secrets import literals

if TYPE_CHECKING:
    from splitbrain.harness.documents.run import Finding
    from splitbrain.harness.verdicts.judge import ClaimVerdict


# Executes the run of a scenario in a worker process, and sums it up for the user's pytest session.


@dataclass(frozen=True, slots=True)
class Executed:
    """The result of a scenario's run.

    `ending` is None if the test never reported one. `reports` are pytest's serialized reports. `objections` say why the
    run did not pass, and `folder` is its directory if that was kept. `observed` is for `sameness`.
    If the result `is_expected`, pytest shows no failure, but only the `warnings`.
    """

    verdict: Verdict
    objections: str
    ending: Ending | None = None
    reports: list[JsonObject] = field(default_factory=list)
    folder: Path | None = None
    observed: dict[str, Any] = field(default_factory=dict)
    warnings: list[str] = field(default_factory=list)
    is_expected: bool = False
    is_simulated: bool = False


def execute_scenario(fields: Mapping[str, Any], runs_root: Path | None, keeps_all: bool) -> Executed:
    """Executes and judges a run. Without `runs_root`, it is never kept. Raises `UsageError` for an invalid plan."""
    # The user's session imports this module for `Executed`, and needs none of these.
    from splitbrain.harness.explaining import cause
    from splitbrain.harness.explaining.runs import explain, with_finding
    from splitbrain.harness.plans.admission import refuse_unused_options
    from splitbrain.harness.plans.experiment import resolve
    from splitbrain.harness.plans.plan import Plan
    from splitbrain.harness.running.run import launch, record_and_judge

    logging.disable(logging.NOTSET)  # a pool silences its workers, but pytest shows their output only with a failure
    experiment = resolve(Plan.build(fields))
    refuse_unused_options(experiment)
    with launch(experiment, runs_root) as run:
        folder = run.folder
        outcome = record_and_judge(run.experiment, run.folder)
        result = _result_in(folder.path)
        is_expected = _is_expected(outcome.verdict, result)
        if runs_root and (keeps_all or not is_expected):
            outcome = explain(run.keep(outcome))
        else:
            outcome = with_finding(outcome)
        lines = [
            f"{claim.id}: {claim.verdict.value}: {_reason(claim, outcome.finding)}"
            for claim in outcome.claims
            if claim.verdict is not Verdict.PASS and not (outcome.problem and claim.verdict is Verdict.INCONCLUSIVE)
        ]
        if result and result["ending"] == "undecided" and outcome.verdict is Verdict.INCONCLUSIVE:
            lines = [f"inconclusive: {result['text']}"]
        if outcome.unconnected and outcome.verdict is not Verdict.PASS:
            lines.insert(0, f"warning: {outcome.unconnected.text}")
        if outcome.finding:
            next_rows = cause.next_rows(outcome.finding) if run.is_kept else []
            lines += map(str, (*cause.finding_rows(outcome.finding), *next_rows))
        lines += [f"error: {outcome.problem}"] if outcome.problem else []
        lines += [f"note: {note}" for note in outcome.notes]
        lines += filter(None, [result.get("details") if result else None, _last_stack(folder.logs)])
        return Executed(
            outcome.verdict,
            "\n".join(lines),
            ending=Ending(result["ending"]) if result else None,
            reports=result.get("reports", []) if result else [],
            folder=folder.path if run.is_kept else None,
            observed=dict(result.get("observed", {})) if result else {},
            warnings=_idle_faults(outcome.faults) if outcome.verdict is Verdict.PASS else [],
            is_expected=is_expected,
            is_simulated=run.experiment.cluster_class.is_supervised,
        )


def _reason(claim: ClaimVerdict, finding: Finding | None) -> str:
    if finding and finding["claim"] == claim.id:
        return finding["headline"]
    return claim.anomalies[0].message if claim.anomalies else claim.why


def execute_with(fields: Mapping[str, Any], variables: Mapping[str, str]) -> Executed:
    """Executes a run whose test gets further variables. Neither the run nor their values are stored."""
    with NamedTemporaryFile("w", encoding="utf-8", prefix="splitbrain-") as file:
        json.dump(variables, file)
        file.flush()
        extended = deepcopy(fields)
        extended["target"]["options"]["scenario"]["env_file"] = file.name
        return execute_scenario(extended, None, keeps_all=False)


def _idle_faults(spans: Sequence[FaultDocument]) -> list[str]:
    """Describes the test's own faults that are not known to have had an effect."""
    planned = planned_faults(spans)
    idle = (span for span in spans if span["status"] != Status.APPLIED.value and span not in planned)
    return [f"the test passed without its fault {span['id']}: {span['why']}" for span in idle]


def _result_in(folder: Path) -> ScenarioResult | None:
    with suppress(reading.UnreadableDocument):
        return reading.read(ScenarioResult, folder / RESULT_FILE)
    return None


def _is_expected(verdict: Verdict, result: ScenarioResult | None) -> bool:
    """Returns whether pytest will show no failure, so that nobody needs the run's directory."""
    if result is None:
        return False
    reports = result.get("reports", ())
    if any(report["outcome"] == "failed" for report in reports) or verdict is Verdict.ERROR:
        return False
    if result["ending"] == "skipped":
        return verdict is not Verdict.FAIL
    if result["ending"] == "failed":
        return verdict is Verdict.FAIL and any(report["outcome"] == "skipped" for report in reports)
    return verdict is Verdict.PASS


def _last_stack(logs: Path) -> str:
    with suppress(OSError):
        stack = (logs / "clients" / STACK_FILE).read_text(encoding="utf-8", errors="replace")
        return f"The test was last seen here.\n{stack.rstrip()}"
    return ""


# The plugin with which the user's pytest session has scenarios executed elsewhere, and shows their results.
#
# A scenario goes through pytest's usual protocol, so that markers and other plugins apply. Only its setup is replaced,
# by the whole run, and its call, by the verdict. The report of each phase then takes over that of the inner session.

_NO_DEBUGGER = "note: --pdb and --trace cannot enter a scenario, which runs in another process, without a terminal"


@dataclass(slots=True)
class _Run:
    """What is known about the run of one test."""

    executed: Executed
    seed: int
    duration_s: float

    @property
    def overrules_test(self) -> bool:
        """Whether the run fails a test that did not fail by itself."""
        ending, verdict = self.executed.ending, self.executed.verdict
        if ending is Ending.SKIPPED:
            return verdict in (Verdict.FAIL, Verdict.ERROR)
        if ending is Ending.PASSED:
            return verdict is not Verdict.PASS
        outcomes = {report["outcome"] for report in self.executed.reports}
        is_expected_failure = ending is Ending.FAILED and verdict is Verdict.FAIL and "skipped" in outcomes
        return "failed" not in outcomes and not is_expected_failure


_RUN = pytest.StashKey[_Run]()


class Scenarios:
    """A pytest plugin. It is registered only if the session has scenarios."""

    def __init__(self, config: pytest.Config, startup: Startup) -> None:
        self._config = config
        self._startup = startup
        self._pool: WorkerPool | None = None
        self._open = ExitStack()
        self._described: set[tuple[Path, str]] = set()

    def adopt(self, item: pytest.Item) -> None:
        """Makes a test run as a scenario. None of its fixtures is set up in this session."""
        name = exchange.name_in_file(item)
        if fixtures.is_repeated(item):
            name = _without_last_parameter(name)
        item.stash[sameness.AS_COLLECTED] = sameness.parameter_digests(item)
        setattr(item, "setup", partial(self._set_up, item, name))  # noqa: B010
        setattr(item, "runtest", partial(self._conclude, item))  # noqa: B010
        setattr(item, "teardown", lambda: None)  # noqa: B010  (that of a TestCase relies on the replaced setup)

    def pytest_unconfigure(self) -> None:
        self._open.close()

    @pytest.hookimpl(hookwrapper=True, tryfirst=True)
    def pytest_runtest_makereport(self, item: pytest.Item) -> Generator[None, Any]:
        outcome = yield
        if _RUN in item.stash and not outcome.excinfo:
            self._complete(outcome.get_result(), item, item.stash[_RUN])

    def _complete(self, report: pytest.TestReport, item: pytest.Item, run: _Run) -> None:
        inner = self._inner_report(run, report.when)
        if inner is not None:
            report.sections += inner.sections
            report.user_properties += inner.user_properties
            if not run.overrules_test:
                _take_outcome(report, inner)
        if run.executed.verdict is not Verdict.FAIL and run.overrules_test and hasattr(report, "wasxfail"):
            del report.wasxfail  # `xfail` expects a defect of the system, not a run that could not decide
            report.outcome = "failed"
        if report.failed and (footer := self._footer(item, run)):
            exchange.add_section(report, "splitbrain", fitted_to_terminal(self._config, footer))
        if report.when == "teardown":
            self._show_output(inner)
            del item.stash[_RUN]
        elif report.when == "call" or report.passed:
            report.duration = run.duration_s if report.when == "call" else 0.0

    def _set_up(self, item: pytest.Item, name: str) -> None:
        if self._config.getoption("setuponly", False):
            return
        began_s, marked = time.monotonic(), fixtures.fields_of(item, fixtures.seed_of(item))
        try:
            fields = plan_of(item, name, marked, self._startup)
            if file := self._config.getoption("splitbrain_describe"):
                self._describe(item, name, fields, Path(file))
                return
            with invocation.attributed_to_pytest():
                executed = self._execute(item, fields)
        except SplitbrainError as problem:
            executed = Executed(Verdict.ERROR, str(problem))
        item.stash[_RUN] = _Run(executed, marked["seed"], time.monotonic() - began_s)
        item.user_properties.append(("seed", marked["seed"]))
        for warning in executed.warnings:
            _warn(item, warning)
        if executed.verdict is Verdict.ERROR and not executed.reports:
            self._fail(executed)

    def _describe(self, item: pytest.Item, name: str, fields: Mapping[str, Any], file: Path) -> None:
        """Tells a command the test's target, and whether the user's variables make it another test."""
        if (item.path, name) in self._described:  # with another seed
            return
        self._described.add((item.path, name))
        description = dict(fields["target"])
        if sameness.may_withhold(item, self._startup):
            simulated = {key: value for key, value in fields.items() if key != "cluster"}
            repeat = partial(self._in_worker, execute_with, simulated)
            with suppress(SplitbrainError):  # the command may use a real cluster, and its runs warn of the variables
                description[REFUSAL] = objection(item, self._startup, repeat)
        with file.open("a", encoding="utf-8") as described:
            described.write(json.dumps(description) + "\n")

    def _execute(self, item: pytest.Item, fields: Mapping[str, Any]) -> Executed:
        config = self._config
        runs_root = config.invocation_params.dir / config.getoption("splitbrain_runs")
        executed = self._in_worker(execute_scenario, fields, runs_root, config.getoption("splitbrain_keep") == "all")
        repeat = partial(self._in_worker, execute_with, fields)
        return confirmed_result(item, executed, self._startup, repeat)

    def _conclude(self, item: pytest.Item) -> None:
        run = item.stash.get(_RUN, None)
        if run is not None and run.overrules_test:
            self._fail(run.executed)

    def _fail(self, executed: Executed) -> None:
        pytest.fail(fitted_to_terminal(self._config, printable(executed.objections, keep="\n\t")), pytrace=False)

    def _in_worker(self, execute: Callable[..., Executed], *arguments: object) -> Executed:
        """Executes a run in a worker process, which later tests use again. Raises `SplitbrainError`."""
        if self._pool is None:
            # Simulated programs see the module path, and pytest's depends on the directory and the collected files.
            self._pool = self._open.enter_context(WorkerPool(1, shares_path=False))
        try:
            self._pool.begin(None, execute, *arguments)
            [done] = self._pool.done()
        except BaseException:  # Ctrl-C, or the timeout of another plugin: the worker must remove its cluster
            self._pool = None
            self._open.close()
            raise
        if done.failure is not None:
            if not isinstance(done.failure, SplitbrainError):
                done.failure.add_note(done.traceback)
            raise done.failure
        executed: Executed = done.result
        return executed

    def _inner_report(self, run: _Run, when: str | None) -> pytest.TestReport | None:
        """Returns the inner session's report on a phase. If that has subtests, the first failure stands for all."""
        found = [dict(report) for report in run.executed.reports if report["when"] == when]
        if not found:
            return None
        data = next((report for report in found if report["outcome"] == "failed"), found[-1])
        hook = self._config.hook
        report: pytest.TestReport = hook.pytest_report_from_serializable(config=self._config, data=data)
        report.sections = [(title, text) for title, text in report.sections]
        report.user_properties = [(name, value) for name, value in report.user_properties]
        if isinstance(place := data["longrepr"], list):  # of a skip
            report.longrepr = tuple(place)
        return report

    def _show_output(self, last: pytest.TestReport | None) -> None:
        """Prints what the test printed, if the user has turned capturing off."""
        if last is not None and self._config.getoption("capture") == "no":
            sys.stdout.write(last.capstdout)
            sys.stderr.write(last.capstderr)

    def _footer(self, item: pytest.Item, run: _Run) -> str:
        """Returns what the run adds to a failure: its objections, its report, and the commands that repeat it."""
        config, executed = self._config, run.executed
        lines = [executed.objections] if executed.reports and not run.overrules_test else []
        lines += [_NO_DEBUGGER] if config.getoption("usepdb", False) or config.getoption("trace", False) else []
        if executed.folder is not None:
            folder = _short(executed.folder, config)
            words = [
                "pytest",
                f"{_short(item.path, config)}::{exchange.name_in_file(item)}",
                "--splitbrain-seed",
                str(run.seed),
            ]
            if cluster := config.getoption("splitbrain_cluster"):
                words += ["--splitbrain-cluster", cluster]
            lines += [f"report: {folder}/report.html", f"repeat: {shlex.join(words)}"]
            lines += [f"replay: {shlex.join(['splitbrain', 'replay', folder])}"]
        return printable("\n".join(lines), keep="\n\t")


def _warn(item: pytest.Item, text: str) -> None:
    """Adds a warning to pytest's summary. `item.warn` would fail the test in a project whose warnings are errors."""
    line = (item.location[1] or 0) + 1
    message = warnings.WarningMessage(pytest.PytestWarning(printable(text)), pytest.PytestWarning, str(item.path), line)
    details = {"warning_message": message, "when": "runtest", "nodeid": item.nodeid, "location": None}
    item.ihook.pytest_warning_recorded.call_historic(kwargs=details)


def _take_outcome(report: pytest.TestReport, inner: pytest.TestReport) -> None:
    report.outcome, report.longrepr = inner.outcome, inner.longrepr
    vars(report).pop("wasxfail", None)
    if hasattr(inner, "wasxfail"):
        report.wasxfail = inner.wasxfail


def _without_last_parameter(name: str) -> str:
    """Returns `test[a]` for `test[a-7]`, and `test` for `test[7]`."""
    stem = name.removesuffix("]").rstrip("0123456789")
    return stem.removesuffix("[") if stem.endswith("[") else f"{stem.removesuffix('-')}]"


def _short(path: Path, config: pytest.Config) -> str:
    return os.path.relpath(path, config.invocation_params.dir)


# Turns the marker of a scenario, and the settings of the user's pytest session, into the fields of a plan.

_PYTEST_MIN = (7, 4)

_OF_OTHER_LOADS = ("workload", "arrivals", "value_size", "concurrency")

_CPU_QUOTA = "5m"
"""The default CPU quota. A test that polls without a pause would otherwise spend hours on reaching its time limit."""

_NODES = 3
"""The default size of a bundled database: the smallest cluster that survives the loss of a node."""


def plan_of(item: pytest.Item, name: str, marked: Mapping[str, Any], startup: Startup) -> dict[str, Any]:
    """Returns the fields of a scenario's plan. `marked` has those of its marker. Raises `UsageError`.

    `name` is the test's name in its file.
    """
    if pytest.version_tuple[:2] < _PYTEST_MIN:
        raise UsageError(f"a scenario needs pytest 7.4 or newer, but this is pytest {pytest.__version__}")
    fields = dict(marked)
    if "target" not in fields:
        raise UsageError('`system` needs a target, as in @pytest.mark.splitbrain(target="compose.yaml")')
    if unused := [field for field in _OF_OTHER_LOADS if field in fields]:
        raise UsageError(f"the marker sets {unused[0]}, but a test that uses `system` is itself the load")
    config = item.config
    _names(fields, "unset")  # only the user's session needs them
    plugins = exchange.named_plugins(config, _names(fields, "plugins"))
    passed = PassedOptions(config, startup.options, exchange.inactive_plugins(config, plugins))
    scenario = {
        "folder": str(config.rootpath),
        "file": str(item.path),
        "test": name,
        "config": config.inipath and str(config.inipath),
        "nodes": fields.get("nodes", _NODES),
        "limit": fields.get("time"),
        "prepare": _list(fields.pop("prepare", [])),
        "env": _environment(_names(fields, "env"), startup),
        "plugins": plugins,
        "installed": exchange.installed_plugins(config),
        "warnings": sys.warnoptions,
        "parameters": _parameters(item, startup),
        "python_path": _python_path(config),
        "arguments": passed.arguments(),
        "options": passed.values(),
        "xfail": exchange.xfail_conditions(item),
    }
    target, options = _target(fields["target"], item)
    scenario = {key: value for key, value in scenario.items() if value not in (None, [], {})}
    fields["target"] = {"name": target, "options": {**options, "scenario": scenario}}
    quotas = fields.get("quotas", {})
    return fields | ({"quotas": {"cpu": _CPU_QUOTA, **quotas}} if isinstance(quotas, Mapping) else {})


def _parameters(item: pytest.Item, startup: Startup) -> dict[str, int]:
    """Returns the digests that the run must insist on. Unless a variable is withheld, other values are just random."""
    return item.stash[sameness.AS_COLLECTED] if sameness.withheld_variables(item, startup.reads, startup) else {}


def _list(value: object) -> list[Any]:
    return list(value) if isinstance(value, list | tuple) else [value]


def _names(fields: dict[str, Any], field: str) -> list[str]:
    """Removes a list of names from the fields, and returns it."""
    names = _list(fields.pop(field, []))
    if not all(isinstance(name, str) for name in names):
        raise UsageError(f"{field} in the marker must be a list of names, not {names!r:.80}")
    return names


def _target(raw: object, item: pytest.Item) -> tuple[str, dict[str, Any]]:
    """Returns the name and options of the target. A file is looked for from the test's directory upwards."""
    from splitbrain.harness.plans import syntax

    try:
        name, options = syntax.target_and_options(os.fspath(raw) if isinstance(raw, os.PathLike) else raw)
    except ValueError as problem:
        raise UsageError(f"invalid target {raw!r:.80}: {problem}") from None
    if not name.lower().endswith(syntax.FILE_SUFFIXES):
        return name, options
    root, started_in = item.config.rootpath, item.config.invocation_params.dir
    folders = dict.fromkeys([*(folder for folder in item.path.parents if folder.is_relative_to(root)), started_in])
    if file := next((folder / name for folder in folders if (folder / name).is_file()), None):
        return os.path.normpath(file), options
    raise UsageError(f"there is no file {name} in {', '.join(map(str, folders))}")


def _environment(names: list[str], startup: Startup) -> dict[str, str]:
    usual = {
        name: os.environ[name] for name in sameness.PLUGIN_VARIABLES if name in startup.variables and name in os.environ
    }
    return usual | {name: f"${{{name}}}" for name in names if name in os.environ}


def _python_path(config: pytest.Config) -> list[str]:
    """Returns the directories of the variable PYTHONPATH. pytest adds those of the configuration by itself."""
    entries = filter(None, os.environ.get("PYTHONPATH", "").split(os.pathsep))
    absolute = (os.path.normpath(config.invocation_params.dir / entry) for entry in entries)
    return [entry for entry in absolute if not Path(entry).is_relative_to(sys.base_prefix + "/lib")]


# Passes the command-line options of the user's session on to the session of a scenario.
#
# The options of a plugin are passed as their words, because it may read them before pytest is configured, and may have
# changed their values since. Those of a `conftest.py` are passed as values, because the scenario may not load that
# file.

_OF_PYTEST = (
    "tbstyle",
    "showlocals",
    "fulltrace",
    "runxfail",
    "log_level",
    "log_format",
    "log_date_format",
    "logger_disable",
)
"""The options of pytest that affect how a test runs, or how its failure is described."""


class PassedOptions:
    """`early` names the options that no `conftest.py` has added. The options of `inactive` plugins are left out."""

    def __init__(self, config: pytest.Config, early: Collection[str], inactive: Collection[object]) -> None:
        self._config = config
        self._defaults = exchange.option_defaults(config)
        left_out = {"file_or_dir", *exchange.of_pytest_and(inactive, config)}
        names = [name for name in vars(config.option) if name not in left_out and not name.startswith("splitbrain_")]
        self._of_plugins = [name for name in names if name in early]
        self._of_conftests = [name for name in names if name not in early]

    def arguments(self) -> list[str]:
        """Returns the words for the command line."""
        given = exchange.given_uses(self._config)
        uses = (use for name in self._of_plugins for use in _without_secrets(name, given.get(name, []), self._config))
        return [*self._early_arguments(), *exchange.words_of(uses)]

    def values(self) -> dict[str, Any]:
        """Returns the values to set. They include the defaults of plugins, which may come from the environment."""
        config, values = self._config, vars(self._config.option)
        of_pytest = [name for name in _OF_PYTEST if values.get(name)]
        defaults = [name for name in self._of_plugins if values[name] and values[name] is self._defaults.get(name)]
        options = {}
        for name in (*of_pytest, *defaults, *self._of_conftests):
            try:
                options[name] = _withheld(name, exchange.encoded_option(values[name]), config)
            except TypeError:
                # Without a use, the project's code made the value, and will do so again.
                if uses := exchange.uses_of(name, config):
                    options[name] = {exchange.USES: _without_secrets(name, uses, config)}
        return options

    def _early_arguments(self) -> Iterator[str]:
        """Yields the arguments of pytest that take effect before it is configured, or that have no simple value."""
        config, option = self._config, self._config.option
        if option.verbose > 0:
            yield "-" + "v" * option.verbose
        if option.importmode != "prepend":
            yield f"--import-mode={option.importmode}"
        if option.noconftest:
            yield "--noconftest"
        top = config.invocation_params.dir / (config.known_args_namespace.confcutdir or config.rootpath)
        if top != config.rootpath:
            yield f"--confcutdir={top}"
        yield from (f"-W{rule}" for rule in getattr(option, "pythonwarnings", None) or ())
        yield from (f"--override-ini={setting}" for setting in option.override_ini or ())


def _without_secrets(name: str, uses: list[list[str]], config: pytest.Config) -> list[list[str]]:
    """Returns the words of an option without their secrets, each of which needs a variable of its own."""
    places = count(1)
    return [[flag, *(_withheld(name, word, config, next(places)) for word in words)] for flag, *words in uses]


def _withheld(name: str, value: Any, config: pytest.Config, place: int = 1) -> Any:
    """Returns a reference to a variable in place of a secret from the environment or the command line.

    For the latter, this sets a variable, which the worker process inherits. `place` counts an option's words.
    """
    if not isinstance(value, str) or len(value) < literals.CHARS_MIN:
        return value
    if not (literals.is_secret_name(name) or literals.secret_spans(value)):
        return value
    if any(value in word for word in (*config.invocation_params.args, os.environ.get("PYTEST_ADDOPTS", ""))):
        variable = f"SPLITBRAIN_OPTION_{name.upper()}" + (f"_{place}" if place > 1 else "")
        os.environ[variable] = value
        return f"${{{variable}}}"
    return next((f"${{{variable}}}" for variable, text in os.environ.items() if text == value), value)


# Decides whether the result of a scenario stands, although its session differed from the user's.
#
# Most variables that a project reads, such as `CI`, do not decide a test. Only an experiment can tell them from those
# that do, so the scenario is repeated with the user's values. This happens only in the simulator: on a real cluster, a
# variable such as `DATABASE_URL` could lead the test to a server that is not the run's.
#
# A parameter that differs without a variable is usually random. The user's value cannot replace it, because the test's
# module may hold the same value elsewhere.

Repeat = Callable[[Mapping[str, str]], Executed]
"""Executes the scenario again, with further variables."""


def confirmed_result(item: pytest.Item, executed: Executed, startup: Startup, repeat: Repeat) -> Executed:
    """Returns the result with a remark on each difference, or a refusal in its place."""
    observed, collected = executed.observed, item.stash[sameness.AS_COLLECTED]
    missing = sameness.missing_fixtures(item, observed)
    changes = sameness.changed_parameters(observed.get("parameters", collected), collected)
    variables = sameness.withheld_variables(item, observed.get("reads", ()), startup)
    found = [*missing, *changes, *variables.values()]
    if not executed.is_expected:
        notes = (f"note: {one}" for one in found if one not in executed.objections)
        return replace(executed, objections="\n".join([executed.objections, *notes]))
    if missing:
        return _refusal(missing)
    if executed.is_simulated:
        if contradiction := _contradiction(item, executed, startup, repeat):
            return _refusal([*changes, *contradiction])
    elif changes and sameness.withheld_variables(item, observed["collecting_reads"], startup):
        return _refusal(found)
    return replace(executed, warnings=[*executed.warnings, *found])


def objection(item: pytest.Item, startup: Startup, repeat: Repeat) -> str:
    """Returns why a command must refuse a simulated test, if the user's variables change its result."""
    first = repeat({})
    reasons = _contradiction(item, first, startup, repeat) if first.is_expected else []
    return _refusal(reasons).objections if reasons else ""


def _contradiction(item: pytest.Item, first: Executed, startup: Startup, repeat: Repeat) -> list[str]:
    """Describes how the user's variables change the result. With one of them, the test may go on to read another."""
    passed: dict[str, str] = {}
    latest = first
    while (read := sameness.withheld_variables(item, latest.observed.get("reads", ()), startup)).keys() - passed.keys():
        passed |= read
        latest = repeat({name: os.environ[name] for name in passed})
        if _outcome(latest) != _outcome(first):
            return [*passed.values(), f"with {', '.join(passed)}, its result differs: {latest.objections or 'pass'}"]
    return []


def _outcome(executed: Executed) -> object:
    return executed.verdict, executed.ending, executed.is_expected


def _refusal(reasons: Iterable[str]) -> Executed:
    return Executed(Verdict.ERROR, f"{sameness.REFUSED}: " + "\n".join(reasons))
