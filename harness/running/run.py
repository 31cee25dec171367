"""Executes a run and judges its history. `launch` is the one way to start a run.

A run creates the cluster, deploys the target, applies load and faults in parallel, heals all faults, waits for the
cluster to settle, reads every key from every worker, collects the logs and removes the cluster. If a step fails, the
cluster is still removed and the partial history is still judged, because a violation recorded before a harness
failure remains a violation.
"""

import json
import logging
import shutil
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, ClassVar

from splitbrain.harness.basics import invocation, plugins
from splitbrain.harness.basics.errors import HarnessError, HealError, NodeError, QuotaExceeded, UsageError, explaining
from splitbrain.harness.basics.text import status_in_words
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts import client
from splitbrain.harness.contracts.protocol import ACCEPTED, PROBE
from splitbrain.harness.contracts.workload import Workload
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.run import EarlierResult, EarlierStats, Finding, RunStats, is_about
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.generators import Generator, lift
from splitbrain.harness.history.events import EXIT, NO_CRASH, markers
from splitbrain.harness.history.history import History
from splitbrain.harness.history.operation import Operation, Type
from splitbrain.harness.impact.measuring import has_waited
from splitbrain.harness.loads.clients import load_class
from splitbrain.harness.loads.load import SYSTEM_FIELDS, Rehearse
from splitbrain.harness.observers.live_checks import Stop, Watched, watched_claims, watched_until_violation
from splitbrain.harness.observers.monitors import shorten_logs
from splitbrain.harness.plans import migrations, targets
from splitbrain.harness.plans.experiment import Experiment, resolve
from splitbrain.harness.plans.loads import time_to_recover_s
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.plans.stored import write_plan
from splitbrain.harness.plans.targets import ISOLATION, with_protocol_option
from splitbrain.harness.running import assessment, cache, control, own_files, refused_calls
from splitbrain.harness.running.admission import admit, with_packages
from splitbrain.harness.running.assessment import assess, joined
from splitbrain.harness.running.lifecycle import Progress, run_on_cluster
from splitbrain.harness.running.outcome import Outcome, last_error
from splitbrain.harness.running.simulation import run_in_simulation
from splitbrain.harness.secrets import restoring
from splitbrain.harness.verdicts.crashes import NEVER_STARTED

_log = logging.getLogger("splitbrain")


@dataclass(slots=True)
class Launch:
    """A run that is ready to be executed. `experiment` is prepared, and may be replaced with an instrumented copy."""

    experiment: Experiment
    folder: RunFolder
    is_kept: bool

    def keep(self, outcome: Outcome, *, with_report: bool = True) -> Outcome:
        """Saves the results, and keeps the directory."""
        self.is_kept = True
        return keep(outcome, with_report=with_report)


@contextmanager
def launch(experiment: Experiment, runs_root: Path | None = None, *, is_kept: bool = False) -> Iterator[Launch]:
    """Admits and prepares an experiment, and creates its directory. Every command starts its runs this way.

    The directory is removed after the `with` block, unless the run `is_kept` by then. Without `runs_root`, it is
    temporary. Raises `UsageError`, or `HarnessError` if the system cannot be prepared.
    """
    with ExitStack() as stack:
        root = runs_root or Path(stack.enter_context(TemporaryDirectory(prefix="splitbrain-run-")))
        admit(experiment)
        experiment = prepare(experiment, root)
        _watched(experiment, None)  # refuses a run that is to stop at a violation, and cannot
        yield stack.enter_context(_created(experiment, root, experiment.plan.target.name, is_kept=is_kept))


def execute_in(experiment: Experiment, folder: RunFolder) -> Outcome:
    """Executes a simulated run whose plan needs no preparation in a new directory, and saves its verdict."""
    admit(experiment)
    folder.path.mkdir()
    invocation.store_origin(folder.path)
    write_plan(folder, experiment.plan)
    own_files.note(folder, folder.plan)
    return keep(record_and_judge(experiment, folder), with_report=False)


def prepare(experiment: Experiment, runs_root: Path) -> Experiment:
    """Returns the experiment with what its load must know about the system. Finding that out may take a run."""
    rehearse = partial(_rehearse, runs_root)
    experiment = probed(experiment, rehearse)
    if not experiment.load.needs_preparation:
        return experiment
    return load_class(experiment.workload).prepare(experiment, rehearse)


@contextmanager
def _rehearse(
    runs_root: Path, experiment: Experiment, observe: Callable[[RunFolder], Progress | None]
) -> Iterator[RunFolder]:
    """See `harness.loads.load.Rehearse`."""
    admit(experiment)
    with _created(experiment, runs_root, f"{experiment.plan.target.name}-learning", is_kept=True) as run:
        try:
            record(experiment, run.folder, observe(run.folder), {})
        except HarnessError as problem:
            lines = (
                str(problem),
                refused_calls.suspicion(run.folder),
                assessment.early_certificate(experiment, run.folder),
            )
            why = experiment.confidential.hide("\n".join(filter(None, lines)))
            raise HarnessError(f"{why}\nthe logs are in {run.folder.logs}") from problem
        yield run.folder
        run.is_kept = False
    with suppress(OSError):  # it may hold the logs of an earlier failure
        run.folder.path.parent.rmdir()


@contextmanager
def _created(experiment: Experiment, runs_root: Path, name: str, *, is_kept: bool) -> Iterator[Launch]:
    """Writes the plan to a new directory, and removes what killed runs have left on the cluster."""
    run = Launch(experiment, RunFolder.create(runs_root, name, experiment.plan.seed), is_kept)
    try:
        invocation.store_origin(run.folder.path)
        write_plan(run.folder, experiment.plan)
        own_files.note(run.folder, run.folder.plan)
        experiment.cluster_class.sweep()
        yield run
        _remove_unless_kept(run)
    except BaseException:  # an interrupt can also arrive during the removal
        _remove_unless_kept(run)
        raise


def _remove_unless_kept(run: Launch) -> None:
    if not run.is_kept:
        shutil.rmtree(run.folder.path, ignore_errors=True)


def _watched(experiment: Experiment, progress: Progress | None) -> Mapping[str, Watched]:
    """Returns the claims to check during the run.

    These checks are used either to stop the run at the first violation, or to show live progress.
    """
    if experiment.plan.stop_on_violation:
        return watched_until_violation(experiment)
    return watched_claims(experiment) if progress and progress.event else {}


def record_and_judge(experiment: Experiment, folder: RunFolder, progress: Progress | None = None) -> Outcome:
    """Records and judges a run that `launch` has prepared. Writes only the history and the logs to `folder`.

    The claims that the plan or `progress` needs are checked during the run.
    """
    watched = _watched(experiment, progress)
    started = time.monotonic()
    problem, unhealed, stop = None, None, None
    stats: RunStats = {}
    try:
        stop = record(experiment, folder, progress, watched)
    except HealError as failure:
        unhealed = experiment.confidential.hide(str(failure))
    except HarnessError as failure:
        if isinstance(failure, QuotaExceeded):
            stats["quota"] = {"name": failure.quota, "node": failure.node}
            if failure.quota == "log":
                shorten_logs(folder.logs / failure.node)
        problem = str(failure)
        if isinstance(failure, NodeError):
            problem = "; ".join(filter(None, (f"{NEVER_STARTED}: {failure}", last_error(folder.logs))))
        problem = experiment.confidential.hide(problem)
    finally:
        own_files.note(folder, folder.logs)
    stats["wall_s"] = round(time.monotonic() - started, 3)
    if stop:
        stats["stopped"] = stop.to_json()
    assessed = partial(assess, experiment, folder, problem=problem, stats=stats, unhealed=unhealed)
    outcome = assessed()
    if control.is_needed(outcome):
        if progress:
            progress.phase("repeating without faults")
        with explaining("the control run failed", _log.debug):  # the run's doubts then remain
            control.record(outcome, side_run)
        outcome = assessed()
    return assessment.with_warnings(outcome)


@contextmanager
def side_run(plan: Plan) -> Iterator[Outcome]:
    """Executes and judges a plan in a temporary directory, to answer a question about another run."""
    token = client.issued_token()
    try:
        with launch(resolve(plan)) as run:
            yield record_and_judge(run.experiment, run.folder)
    finally:
        client.remember_token(token)  # the other run's results are still to be masked


def keep(outcome: Outcome, *, with_report: bool = True) -> Outcome:
    """Writes faults.jsonl, verdict.json and the report to the run directory.

    Errors, such as a full disk or a defect in the report, are not raised. The error is added to `problem` in the
    returned outcome, so the verdict is not lost.
    """
    folder, problems = outcome.folder, list[str]()
    with explaining("the results were not saved", problems.append):
        folder.write_faults(outcome.faults)
        folder.write_verdict(outcome.to_json())
        if with_report:
            plugins.load("reports", "html")(folder.path)
    if not problems:
        return outcome
    outcome = replace(outcome, problem=joined(outcome.problem, *map(outcome.experiment.confidential.hide, problems)))
    with explaining("the verdict was not saved", _log.debug):  # verdict.json must agree with the exit code
        folder.write_verdict(outcome.to_json())
    return outcome


def conclude(experiment: Experiment, folder: RunFolder) -> Outcome:
    """Judges a finished run again and saves the result, retaining any harness failure recorded during the run.

    Raises `HistoryError` if the history is invalid, and `UsageError` if the verdict changes without a masked secret.
    """
    earlier, outcome = _earlier_result(folder), assess_again(experiment, folder)
    confidential = outcome.experiment.confidential
    is_changed = earlier.get("verdict") not in (None, outcome.verdict.value)
    if (
        is_changed
        and outcome.history
        and restoring.needs_variables(confidential.absent.values(), outcome.history, folder.logs)
    ):
        confidential.require()
    return keep(_with_earlier_finding(assessment.with_warnings(outcome), earlier))


def assess_again(experiment: Experiment, folder: RunFolder) -> Outcome:
    """Judges a stored run, with the harness failure, wall time, quota and early stop that its verdict has recorded."""
    earlier = _earlier_result(folder)
    stats: RunStats = {}
    with suppress(UsageError):
        stored = reading.validate(EarlierStats, earlier.get("stats"), "stats")
        if "wall_s" in stored:
            stats["wall_s"] = stored["wall_s"]
        if "quota" in stored:
            stats["quota"] = stored["quota"]
        if "stopped" in stored:
            stats["stopped"] = stored["stopped"]
    problem = str(earlier.get("problem") or "") or None
    return assess(_as_recorded(experiment, folder), folder, problem=problem, stats=stats)


def _as_recorded(experiment: Experiment, folder: RunFolder) -> Experiment:
    """Returns the experiment by which a stored run is judged. Raises `UsageError` or `HistoryError`."""
    recording = migrations.recording_of(folder)
    if recording.settings:
        experiment = resolve(experiment.plan.model_copy(update=recording.settings))
    plan, claims = experiment.plan, experiment.claims
    if not (recording.compares_copies or plan.expect or experiment.target.replica is not None):
        claims = [claim for claim in claims if claim.expect.name != "replicas-agree"] or claims
    awaits_every_node = not recording.may_excuse_lag or (
        folder.history.exists() and has_waited(History.read(folder.history), time_to_recover_s(plan, experiment.target))
    )
    return replace(experiment, claims=claims, recording=recording, awaits_every_node=awaits_every_node)


def _earlier_result(folder: RunFolder) -> EarlierResult:
    with suppress(UsageError):  # judging again is the remedy for a missing or damaged file
        return reading.read(EarlierResult, folder.verdict)
    return {}


def _with_earlier_finding(outcome: Outcome, earlier: EarlierResult) -> Outcome:
    """Keeps the finding, and with it the tested cause, if the run still has its violation."""
    with suppress(UsageError):
        finding = reading.validate(Finding, earlier.get("finding"), "finding")
        violated = (claim for claim in outcome.claims if claim.id == finding["claim"] and claim.verdict is Verdict.FAIL)
        if any(is_about(finding, anomaly) for claim in violated for anomaly in claim.anomalies):
            return replace(outcome, finding=finding)
    return outcome


# Finds out which requests a target's servers accept, in a run of its own, and adds the result to the plan.

_OPERATION = "probe"

_LIMIT_S = 600.0
"""The time after which probing is given up. It includes the wait for servers that are slow to start."""


class Probe(Workload):
    """The workload of the run that probes: one operation, in which the target's protocol tries its requests."""

    name: ClassVar[str] = PROBE
    model: ClassVar[str] = "echo"
    expectations: ClassVar[Sequence[str]] = (NO_CRASH,)

    def __init__(self, *, concurrency: int = 1) -> None:
        self.concurrency = concurrency

    def generator(self) -> Generator:
        return lift(Operation(_OPERATION))

    def final(self) -> Generator:
        return lift(None)


def probed(experiment: Experiment, rehearse: Rehearse) -> Experiment:
    """Returns the experiment with what its servers accept. Raises `UsageError` or `HarnessError`."""
    plan = experiment.plan
    if plan.workload.name not in experiment.offer.to_probe:
        return experiment
    resolved = resolve(plan.model_copy(update={"target": probed_target(plan, rehearse, {})}))
    return replace(resolved, inspect=experiment.inspect, message_log=experiment.message_log)


def probed_target(plan: Plan, rehearse: Rehearse, known: dict[str, Any]) -> PluginSpec:
    """Returns a plan's target with what its servers accept. Only the plan's `SYSTEM_FIELDS` need to be valid yet.

    `known` collects the results of one command by system, because a probe on a real cluster is never cached.
    """
    probing = _probing_plan(plan)
    system = probing.model_dump_json()
    if system not in known:
        known[system] = _probe(resolve(probing), rehearse)
    return _with_accepted(plan.target, known[system])


def _probing_plan(plan: Plan) -> Plan:
    """The plan is the same for all isolation levels, because a probe tries them all."""
    options = {name: value for name, value in plan.target.options.items() if name != ISOLATION}
    fields = {name: getattr(plan, name) for name in SYSTEM_FIELDS}
    fields |= {"target": PluginSpec(name=plan.target.name, options=options)}
    fields |= {"workload": PROBE, "expect": [NO_CRASH], "concurrency": 1, "seed": 0}
    fields |= {"time": _LIMIT_S, "timeout": _LIMIT_S, "settle": 0, "patience": 0}
    return Plan.model_validate(fields)


def _probe(experiment: Experiment, rehearse: Rehearse) -> Any:
    """Executes the run that probes, and returns its result. Its directory is kept only if it fails."""
    with (
        invocation.slow_step("trying which requests the servers accept"),
        cache.reusing_recordings() as recorded,
        rehearse(experiment, lambda _: None) as folder,
    ):
        answer = _answer_in(folder)
        if ACCEPTED not in answer:
            raise _failure(answer, folder)
        recorded.keep()
    return json.loads(experiment.confidential.masks.decode(answer[ACCEPTED]))


def _answer_in(folder: RunFolder) -> Mapping[str, Any]:
    for op in History.read(folder.history):
        if op.f == _OPERATION and op.type is Type.OK:
            return dict(op.value)
        if op.f == _OPERATION and op.type is not Type.INVOKE:
            return {"problem": f"the servers could not be probed: {op.error}"}
    return {"problem": "the run ended before the servers were probed"}


def _failure(answer: Mapping[str, Any], folder: RunFolder) -> UsageError | HarnessError:
    """Returns the error of a probe. An exit comes first, because a protocol blames a broken connection on options."""
    logs = f"the logs are in {folder.logs}"
    exits = list(markers(History.read(folder.history), EXIT))
    if crash := next((marker for marker in exits if not marker.value.get("expected")), None):
        return HarnessError(f"{_described(crash)}\n{logs}")
    error = UsageError if answer.get("exit_code") == UsageError.exit_code else HarnessError
    return error("\n".join([*map(_described, exits[:1]), answer["problem"], logs]))


def _described(exit: Operation) -> str:
    status, cause = exit.value.get("status"), exit.value.get("cause")
    ending = "exited" if status is None else f"exited with {status_in_words(status)}"
    return f"{exit.node} {ending} while the servers were being probed" + (f": {cause}" if cause else "")


def _with_accepted(target: PluginSpec, accepted: Any) -> PluginSpec:
    kind = str(targets.defining_option(target.options))
    described = with_protocol_option(target.options[kind], ACCEPTED, accepted)
    return PluginSpec(name=target.name, options={**target.options, kind: described})


# Records the history of an experiment, without judging it.


def record(
    experiment: Experiment, folder: RunFolder, progress: Progress | None, watched: Mapping[str, Watched]
) -> Stop | None:
    """Records the history in `folder`. For simulated programs, the harness runs inside the simulation."""
    client.remember_token("")
    experiment.target.build()
    if not experiment.cluster_class.is_supervised:
        with with_packages(experiment) as ready:
            return run_on_cluster(ready, folder, progress, watched)
    return run_in_simulation(experiment, folder, progress)
