"""Runs and reports the search of `splitbrain test` and `splitbrain campaign`."""

import json
import re
import signal
import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import NotRequired, TypedDict, Unpack
from zlib import crc32

from splitbrain.harness.basics import plugins, process
from splitbrain.harness.basics.errors import HarnessError, RecordingError, SplitbrainError, UsageError
from splitbrain.harness.basics.json_types import Json
from splitbrain.harness.basics.units import duration_s
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.batch import machines
from splitbrain.harness.batch.failure_identity import KnownFailure
from splitbrain.harness.batch.judged_run import Keep
from splitbrain.harness.campaign import fixes, overloading, recording, results, runner, written_claims
from splitbrain.harness.campaign.fixes import EarlierFailures
from splitbrain.harness.campaign.isolation import Survey
from splitbrain.harness.campaign.phases import Agenda, run_phases
from splitbrain.harness.campaign.profiles import stored_profiles
from splitbrain.harness.campaign.progress import CampaignProgress, KnownRows
from splitbrain.harness.campaign.summary import Invocation, larger_limit, outline
from splitbrain.harness.cli.options import CAMPAIGN_RUNS, limit_s
from splitbrain.harness.cli.plan_options import quotas_from
from splitbrain.harness.contracts.nemesis import ROLES
from splitbrain.harness.contracts.system import ALL_FAULTS, system_of
from splitbrain.harness.documents.campaign import CampaignDocument, CampaignFailure
from splitbrain.harness.documents.campaign_record import ITEMS_MAX
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.explaining import cause
from splitbrain.harness.explaining.finding import Findings
from splitbrain.harness.failures.findings import presented
from splitbrain.harness.plans import loads, regions
from splitbrain.harness.plans.admission import require_suitable
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.factories import make
from splitbrain.harness.plans.loads import Offer
from splitbrain.harness.plans.nemesis_options import named_nodes
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.plans.targets import ISOLATION, defining_option, expand_target
from splitbrain.harness.running.admission import admit, download_packages
from splitbrain.harness.search.candidates import any_plan
from splitbrain.harness.search.demands import first_claims, named_faults, required_claims
from splitbrain.harness.search.overload import Subject
from splitbrain.harness.search.record import FIRST_RUNS, FOLDER, Call, Record, Recorder
from splitbrain.harness.search.recorded_run import Run
from splitbrain.harness.search.space import Bounds, NothingClaimed, SearchSpace, expanded_families, menu
from splitbrain.harness.search.survey import Tour
from splitbrain.harness.secrets.confidential import Confidential
from splitbrain.harness.terminal import show
from splitbrain.harness.terminal.output import echo, saving
from splitbrain.harness.terminal.progress import prepared_target

_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._+-]{0,99}")


class _Options(TypedDict):
    """The command-line options."""

    name: str | None
    bug: str | None
    cluster: str
    workload: str | None
    nemesis: str | None
    nodes: int | None
    regions: Path | None
    time: str | None
    interval: str | None
    recovery: str | None
    value_size: str | None
    budget: str | None
    cpu_budget: str | None
    seeds: int | None
    seed: int | None
    jobs: int | None
    ray: str | None
    keep: str
    blind: bool
    verbose: bool
    strict: NotRequired[bool]
    stop_on_violation: bool | None
    essentials: bool | None
    """Whether the search repeats earlier failures, makes tables only for databases, and passes once its essentials are
    done and the claims of one workload are checked. It then lists the others as untried."""
    overtime: NotRequired[str]
    """How long the essentials may go on after the budget."""


def run_campaign(targets: Sequence[str], runs_root: Path, as_json: bool, **given: Unpack[_Options]) -> int:
    """Runs or continues a campaign, and returns the exit code. `given` holds the command-line options."""
    began = time.monotonic()
    budget_s, cpu_budget_s = limit_s(given["budget"]), limit_s(given["cpu_budget"])
    runs_max = given["seeds"] or (CAMPAIGN_RUNS if min(budget_s, cpu_budget_s) == float("inf") else float("inf"))
    bounds = _bounds(targets, given)
    options = {} if given["bug"] is None else {"bug": given["bug"]}
    written: list[dict[str, Json]] = [{"name": target, **options} for target in dict.fromkeys(targets)]
    if aims := _aims(given):
        written = [_sparing_other_roles(target, aims) for target in written]
    specs = [PluginSpec.of(expand_target(target, Path.cwd())) for target in written]
    for spec in specs:  # the options of a target may hold its password
        targets = Confidential.of_target(spec.options).hide(list(targets))
    name = _name(targets, given)
    menus, subjects = _searches(specs, bounds, given, runs_root)
    plans = [*map(any_plan, menus), *(subject.experiment.plan for subject in subjects)]
    for space, plan in zip(menus, plans, strict=False):
        require_suitable(resolve(plan), claims=space.claims)
    for experiment in map(resolve, plans):
        admit(experiment)
        download_packages(experiment)
    workers, pool = machines.choose_pool(given["ray"], given["jobs"], plans)
    settings = given_limits = runner.Settings(
        runs_root=runs_root,
        workers=workers,
        runs_max=runs_max,
        budget_s=budget_s,
        keeping=Keep(given["keep"]),
        pool=pool,
        quotas=quotas_from(given),
        value_size=_value_size(given),
        recovery_s=None if given["recovery"] is None else duration_s(given["recovery"]),
        cpu_budget_s=cpu_budget_s,
        stop_on_violation=bool(given["stop_on_violation"]),
        overtime_s=duration_s(given.get("overtime", 0)),
        is_strict=given.get("strict", False),
    )
    families = None if bounds.families is None else expanded_families(bounds.families)
    is_brief = bool(given["essentials"])
    tabulated = [space for space in menus if space.is_database or not is_brief]
    tours = [tour for space in tabulated if (tour := Tour.of(space, families))]
    faults = named_faults(bounds.families, menus, subjects, [tour.target for tour in tours])
    ending, running = None, None
    with Recorder(runs_root, name) as recorder:
        before = recorder.read()
        first = next(before.seeds(given["seed"]))
        bounds = menus[0].bounds if menus else bounds
        from_seed = given["seed"] if given["seed"] is not None else first
        hashes = recording.settings_of(space.target for space in menus)
        changes = recording.changes_since(before, hashes, bounds.cluster)
        survey = Survey(menus, recording.record_of_build(before, changed=changes).runs)
        claims = [*required_claims(menus), *overloading.claims_of(subjects), *survey.claims()]
        claims = (is_brief and first_claims(menus)) or list(dict.fromkeys(claims))
        earlier = EarlierFailures()
        if is_brief:
            earlier, settings = fixes.retest(menus, before, settings, began)
            # Otherwise, a budget that is smaller than the next run would never get any further.
            settings = replace(settings, finishes_one_run=bool(before.calls) and not changes)
        call = Call(
            at_s=round(time.time(), 3),
            targets=tuple(targets),
            bounds=bounds.to_json(),
            levels={target: tuple(levels) for target, levels in survey.rows.items()},
            tours={tour.target: tour.to_json() for tour in tours},
            needs_fault=families != (),
            from_seed=from_seed,
            claims=tuple(claims),
            faults=tuple(faults),
            settings=hashes,
            changes=changes,
        )
        if is_brief:
            owed = [run.folder for space in menus for run in fixes.unresolved_failures(space, before)][:ITEMS_MAX]
            repeatable = {run.folder for run, _ in fixes.earlier_failure_plans(menus, before, runs_root)}
            call = replace(
                call,
                is_test=True,
                essentials=(FIRST_RUNS,) if menus else (),
                repeats=tuple(owed),
                unrepeatable=tuple(folder for folder in owed if folder not in repeatable),
            )
        recorder.append({"call": call.to_json()})
        known_rows = KnownRows(recording.record_of_build(recorder.read()))
        try:
            if earlier.interrupt:
                raise earlier.interrupt
            with (
                CampaignProgress(name, runs_max, budget_s, known_rows, runs_root, is_test=is_brief) as progress,
                runner.running(
                    menus, recorder, settings, progress.watch, progress.reducing.follow, progress.hear
                ) as running,
            ):
                progress.follow(running, _measuring_runs([] if given["blind"] else menus, subjects, before))
                agenda = Agenda(
                    menus, subjects, tours, survey, before, from_seed, given["blind"], earlier.plans, faults, is_brief
                )
                run_phases(agenda, running, recorder, progress.end_measuring, progress.announce)
                progress.end_search()
        except (KeyboardInterrupt, HarnessError) as stop:
            ending = stop
        record = recorder.read()
        if running and not ending and _has_lost_runs(record, before, running.ended):
            ending = RecordingError(
                f"{recorder.path}: the line of a run that did not pass is damaged; run the campaign again to repeat it"
            )
        if ending is not None:
            with suppress(RecordingError):  # that may be what has stopped the campaign
                recorder.append({"profile": {"stopped": _best_verdict_after(ending).value}})
    missing = {menu.target.name: menu.missing for menu in menus}
    found = results.document(name, record, len(record.calls) - 1, time.monotonic() - began, missing)
    if running:  # the record lacks some runs, the replays, the start of the workers, and this process
        found["cpu_s"] = round(process.total_cpu_s(), 3)
        found["measuring"]["unrecorded"] = running.unrecorded
    measured = {} if given["blind"] else stored_profiles(menus, record)
    found["profiles"] = {target: profile.to_json() for target, profile in measured.items()}
    with saving():
        by_name = {spec.name: (target, spec) for spec, target in zip(specs, written, strict=True)}
        if generated := written_claims.write(
            recorder.path.parent, tours, by_name, measured, recording.record_of_build(record)
        ):
            found["claims_file"] = str(generated.path)
            if generated.variables:
                found["claims_variables"] = generated.variables
    if ending is not None:
        found = _stopped_early(found, ending)
    found = with_page(fixes.with_results(found, earlier.verifications), runs_root)
    if as_json:
        echo(json.dumps(found))
    else:
        with saving():
            invocation = Invocation(
                runs_root,
                larger_limit(given_limits, found["runs"]),
                redoes_essentials=is_brief and bounds.cluster != "sim",
                fix_rows=list(fixes.retest_rows(found, earlier.verifications, targets[0])),
            )
            show.draw(outline(found, invocation), verbose=given["verbose"])
    if ending is not None:
        if found["verdict"] != "fail":
            raise ending
        echo(f"splitbrain: stopped early: {str(ending) or 'interrupted'}", err=True)
    return found["exit_code"]


def _measuring_runs(menus: Sequence[SearchSpace], subjects: Sequence[Subject], record: Record) -> int:
    """Estimates the runs that will measure: one for each workload and a probe, and two for each system to overload."""
    known = stored_profiles(menus, record)
    return sum(len(menu.regimes) + 1 for menu in menus if menu.target.name not in known) + 2 * len(subjects)


def _has_lost_runs(record: Record, before: Record, ended: Sequence[Run]) -> bool:
    """Returns whether the record, which decides the verdict, lacks a run of this invocation that did not pass."""
    recorded = {(run.seed, run.verdict) for run in record.runs if run.call == len(before.calls)}
    return any(
        (run.seed, run.verdict) not in recorded for run in ended if run.is_evidence and run.verdict is not Verdict.PASS
    )


def _stopped_early(document: CampaignDocument, ending: BaseException) -> CampaignDocument:
    """Returns the answer of a campaign that did not reach its end, and therefore does not pass."""
    verdict = Verdict(document["verdict"])
    if verdict is Verdict.FAIL:
        return document | {"stopped": True}
    worst = Verdict.worst([verdict, _best_verdict_after(ending)])
    exit_code = 128 + signal.SIGINT if isinstance(ending, KeyboardInterrupt) else worst.exit_code
    return document | {"stopped": True, "verdict": worst.value, "exit_code": exit_code}


def _best_verdict_after(ending: BaseException) -> Verdict:
    return Verdict.INCONCLUSIVE if isinstance(ending, KeyboardInterrupt) else Verdict.ERROR


def _name(targets: Sequence[str], given: _Options) -> str:
    aims = (f"{family}-{role}" for family, roles in _aims(given).items() for role in roles)
    name = given["name"] or _default_name("+".join((*targets, *aims, given["bug"] or "")))
    if not _NAME.fullmatch(name):
        raise UsageError(
            f"invalid --name {name!r}; expected up to 100 letters, digits and . _ + -, starting with a letter or digit"
        )
    return name


def _default_name(subject: str) -> str:
    """Returns a valid campaign name for any text. A name that is too long is shortened, and ends with a checksum."""
    name = re.sub(r"[^A-Za-z0-9._+-]+", "_", subject).strip("+._-")
    return name if _NAME.fullmatch(name) else f"{name[:80] or 'campaign'}-{crc32(subject.encode(errors='replace')):08x}"


def _bounds(targets: Sequence[str], given: _Options) -> Bounds:
    """Returns the settings that all runs share. Raises `UsageError` for invalid options."""
    if given["bug"] is not None and len(targets) > 1:
        raise UsageError("--bug needs one TARGET, but several were given")
    if given["essentials"] and len(targets) > 1:
        raise UsageError("--essentials needs one TARGET, but several were given")
    if given["essentials"] and given["blind"]:
        raise UsageError("--essentials and --blind cannot be combined: the essentials follow from the measurements")
    if given["cluster"] == "ssh":
        raise UsageError(
            "campaigns do not support the ssh cluster: use --cluster sim, process or docker, or `splitbrain gate`"
        )
    time_s = None if given["time"] is None else duration_s(given["time"])
    if time_s is not None and time_s < 1:
        raise UsageError(f"--time {given['time']}: too short to inject faults; expected at least 1s")
    unaimed = re.sub("@[^,]*", "", given["nemesis"] or "")
    families = tuple(name for name in _names("nemeses", unaimed) if name != "none")
    return Bounds(
        given["cluster"],
        _names("workloads", given["workload"] or ""),
        None if given["nemesis"] is None else families,
        given["nodes"],
        time_s,
        interval_s=None if given["interval"] is None else duration_s(given["interval"]),
        regions={} if given["regions"] is None else regions.read(given["regions"]),
    )


def _aims(given: _Options) -> dict[str, list[str]]:
    """Returns the roles or nodes at which `--nemesis` aims each type of fault, as in `kill@etcd`."""
    aims: dict[str, list[str]] = {}
    for word in (given["nemesis"] or "").split(","):
        name, _, role = word.strip().partition("@")
        if not role:
            continue
        for family in expanded_families(_names("nemeses", name)) or [ALL_FAULTS]:
            aims.setdefault(family, []).append(role)
    return aims


def _sparing_other_roles(written: dict[str, Json], aims: dict[str, list[str]]) -> dict[str, Json]:
    """Turns the aims into the target's setting `spare`, which every part of the search obeys. Raises `UsageError`."""
    spec = PluginSpec.of(expand_target(written, Path.cwd()))
    target = make("targets", spec)
    if not (defining_option(spec.options) and target.node_names):
        raise UsageError(f"--nemesis: no file of {spec.name} names its roles, so a search aims at every role")
    system = system_of(target, target.node_names)
    spare = {node.name: set(node.spared) for node in system.nodes}
    for family, roles in aims.items():
        for node in spare.keys() - named_nodes(system, family, ROLES, roles):
            spare[node].add(family)
    return written | {"spare": {node: sorted(families) for node, families in spare.items() if families}}


def _searches(
    specs: Sequence[PluginSpec], bounds: Bounds, given: _Options, runs_root: Path
) -> tuple[list[SearchSpace], list[Subject]]:
    """Returns the workloads and faults that the campaign can choose from, and the systems to overload.

    Raises `UsageError` for unsupported targets.
    """
    _refuse_namesakes(specs)
    specs = [prepared_target(spec, bounds.workloads, bounds.cluster, bounds.nodes, runs_root) for spec in specs]
    menus, subjects = [], []
    for spec in specs:
        own = _storing(spec, bounds) if _value_size(given) else bounds
        if overloaded := overloading.subjects_of(spec, own):
            subjects += overloaded
            with suppress(NothingClaimed):
                menus.append(menu(spec, overloading.without_triggers(own)))
        else:
            menus.append(_menu(spec, own))
    return menus, subjects


def _menu(spec: PluginSpec, bounds: Bounds) -> SearchSpace:
    """If no claim covers the named faults, the search has none, and the runs of the situations measure them."""
    try:
        return menu(spec, bounds)
    except NothingClaimed:
        with suppress(NothingClaimed):
            if Tour.of(without_faults := menu(spec, replace(bounds, families=())), bounds.families):
                return without_faults
        raise


def _refuse_namesakes(targets: Sequence[PluginSpec]) -> None:
    """Raises `UsageError` for two settings of one target, whose measurements and findings a campaign would mix."""
    names = [target.name for target in targets if not defining_option(target.options)]
    if repeated := [name for name in names if names.count(name) > 1]:
        raise UsageError(f"{repeated[0]} is named with several settings: run one campaign for each")
    names = [target.name for target in targets]
    if repeated := [target.name for target in targets if ISOLATION in target.options and names.count(target.name) > 1]:
        raise UsageError(f"{repeated[0]} is named at several levels: name it once without a level to cover them all")


def _value_size(given: _Options) -> int:
    """Returns the size of `--value-size`, or 0. Raises `UsageError` if a plan would not accept it."""
    return Plan.build({"target": "none", "value_size": given["value_size"] or 0}).value_size


def _storing(spec: PluginSpec, bounds: Bounds) -> Bounds:
    """Limits the workloads to those for which the target can store large values. Raises `Unsupported`."""
    target = make("targets", spec)
    offered = Offer.of(spec, target).workloads
    able = [workload for workload in loads.large_value_workloads(target) if workload in offered]
    workloads = bounds.workloads or tuple(able or offered)
    for workload in workloads:
        loads.require_large_values(target, workload)
    return replace(bounds, workloads=workloads)


def _names(kind: str, text: str) -> tuple[str, ...]:
    """Returns the plugins in a list that is separated by commas."""
    return tuple(dict.fromkeys(plugins.spelled(kind, word.strip()) for word in text.split(",") if word.strip()))


# Adds what a campaign's saved runs show to its answer, and writes the campaign page.

PAGE_FILE = "campaign.html"


def with_page(found: CampaignDocument, runs_root: Path) -> CampaignDocument:
    """Writes the page beside the record. Returns the answer with `page`, and each failure's finding."""
    failures = [_with_finding(failure, runs_root) for failure in found["failures"]]
    answer: CampaignDocument = {**found, "failures": failures, "page": None}
    with saving():
        write = plugins.load("outputs", "campaign")
        answer["page"] = str(write(runs_root / FOLDER / found["name"] / PAGE_FILE, answer, runs_root))
    return answer


def _with_finding(failure: CampaignFailure, runs_root: Path) -> CampaignFailure:
    """Adds the finding of a failure's best run, also as lines. The run may have been deleted."""
    known = KnownFailure.named(failure["claim"], failure["anomaly"], failure["subject"], failure["cause"])
    folder = RunFolder(runs_root / failure["run"])
    failure = {**failure, "evidence": [], "story": []}
    # Neither the path from the record nor the `details` of an anomaly are validated.
    with suppress(SplitbrainError, OSError, ValueError, LookupError, TypeError, AttributeError):
        is_saved = failure["run"] and folder.path.resolve().is_relative_to(runs_root.resolve())
        if is_saved and (finding := Findings.read(folder).leading(failure["claim"], known.matches)):
            finding = presented(folder, finding)
            failure["finding"], failure["evidence"] = finding, [*finding["quoted"], *finding.get("requests", ())]
            failure["story"] = list(map(str, cause.finding_rows(finding)))
    return failure
