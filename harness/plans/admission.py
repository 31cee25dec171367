"""Refuses what a user has written if it cannot work: unused options of faults, and undecidable claims.

Commands make these checks before any run, and a running test passes them when it asks for a fault. Stored runs are
exempt, so that they can still be judged and replayed.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from splitbrain.harness.basics import plugins, yaml_files
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.options import options_of, spelled_options
from splitbrain.harness.basics.plugins import printed_checker_name
from splitbrain.harness.basics.text import name_list
from splitbrain.harness.basics.yaml_files import Document
from splitbrain.harness.contracts.abilities import CLIENTS
from splitbrain.harness.contracts.checker import Claim
from splitbrain.harness.contracts.nemesis import (
    Nemesis,
    Source,
    TooFewNodes,
)
from splitbrain.harness.contracts.workload import Workload
from splitbrain.harness.plans import nemesis_options, regions, script, syntax
from splitbrain.harness.plans.claims import objection, suitable_expectations
from splitbrain.harness.plans.experiment import Experiment
from splitbrain.harness.plans.factories import checker_factory, make
from splitbrain.harness.plans.nemesis_options import aimed
from splitbrain.harness.plans.plan import Plan, PluginSpec, about, plugins_in
from splitbrain.harness.plans.script import TURNS, Entry, with_present_nodes
from splitbrain.harness.verdicts import judge

# Refuses an option of a nemesis that has no effect, because its author expects a fault that is never injected.
#
# Only what a user has written is checked, where it enters splitbrain. A search may narrow the behaviours of a fault and
# keep its other options, and a stored plan must still run, so `resolve` accepts such options.

_Options = Mapping[str, Any]


def refuse_unused_options(experiment: Experiment, plan_file: Path | None = None) -> None:
    """Raises `UsageError` for the first option in `nemeses` or `script` that affects none of its faults."""
    plan = experiment.plan
    document = yaml_files.read(plan_file, Plan) if plan_file else None
    if document and syntax.is_generated_plan(document.value):
        return
    listed = {part.name: part for part in plan.nemeses}
    for family in plan.families:
        part = listed.get(family, PluginSpec(name=family))
        entries = [entry for entry in plan.script if entry.family == family]
        if entries and not entries[0].is_converted:
            complaint = _check_scripted(experiment, part, entries)
        else:
            complaint = _check_scheduled(experiment, part)
        if complaint:
            with about("nemeses"):
                raise _option_error(f"{family}: {complaint}", family, document)


def refuse_unused_in_test(nemesis: Nemesis, part: PluginSpec) -> None:
    """Raises `UsageError` if the fault that a test asks for has an option without effect."""
    if complaint := _complaint(part.name, part.options, [nemesis.unused_options("test")]):
        raise UsageError(f"{part.name}: {complaint}")


def _check_scheduled(experiment: Experiment, part: PluginSpec) -> str:
    """Returns the complaint about an entry of `nemeses`, or about one of its turns."""
    unused_in_turns = []
    for number, turn in enumerate(part.options.get(script.TURNS) or [{}], 1):
        unused = _unused(experiment, part, turn, "schedule")
        if complaint := _complaint(part.name, turn, [unused]):
            return f"turn {number}: {complaint}"
        replaced = spelled_options(plugins.load("nemeses", part.name), turn)
        unused_in_turns.append({**unused, **dict.fromkeys(replaced, "where a turn sets its own")})
    return _complaint(part.name, _own_options(part, experiment.plan), unused_in_turns)


def _check_scripted(experiment: Experiment, part: PluginSpec, entries: Sequence[Entry]) -> str:
    """Raises the error of an entry. Returns the complaint about the options that `nemeses` gives to all of them."""
    unused_in_entries = []
    for entry in entries:
        is_recorded = entry.draw is not None  # it repeats a fault of a run, with all the options of that run
        unused = {} if is_recorded else _unused(experiment, part, entry.options, "script")
        if complaint := _complaint(part.name, entry.options, [unused]):
            raise entry.error(complaint)
        unused_in_entries.append(unused)
    return _complaint(part.name, _own_options(part, experiment.plan), unused_in_entries)


def _own_options(part: PluginSpec, plan: Plan) -> _Options:
    """Omits what a package or `--interval` has given to other nemeses too, because it may be meant for those."""
    others = [other.options for other in plan.nemeses if other is not part]
    general = ("interval", *nemesis_options.COMMON_OPTIONS)
    return {
        name: value
        for name, value in part.options.items()
        if name not in general or all(options.get(name) != value for options in others)
    }


def _unused(experiment: Experiment, part: PluginSpec, added: _Options, source: Source) -> Mapping[str, str]:
    """Returns the unused options of the faults to which a turn or an entry of the script has `added` options."""
    system = experiment.system
    options = {name: value for name, value in {**part.options, **added}.items() if name != script.TURNS}
    options = regions.with_nodes(PluginSpec(name=part.name, options=options), experiment.layout, system).options
    if source == "script":
        options = with_present_nodes(options, system)
    nemesis: Nemesis = make("nemeses", PluginSpec(name=part.name, options=options))
    nemesis.meet_system(system)
    nemesis.meet(experiment.target)
    return nemesis.unused_options(source)


def _complaint(family: str, options: _Options, unused_in_faults: Sequence[Mapping[str, str]]) -> str:
    """Names the first of the options that none of the faults uses. Null and false ask for nothing."""
    for name, value in spelled_options(plugins.load("nemeses", family), options).items():
        is_set = value is not None and value is not False
        if is_set and all(name in unused for unused in unused_in_faults):
            return f"`{name}` has no effect {unused_in_faults[0][name]}"
    return ""


def _option_error(message: str, family: str, document: Document | None) -> UsageError:
    written = plugins_in(document.value.get("nemeses")) if document else ()
    names = [plugins.spelled("nemeses", name) for name, _ in written]
    if document and family in names:
        return document.error(message, ("nemeses", names.index(family)))
    return UsageError(message)


def require_suitable(
    experiment: Experiment, plan_file: Path | None = None, claims: Iterable[Claim] | None = None
) -> None:
    """Raises `UsageError` for the first claim that no run could decide, with its file and line if it has them.

    `claims` replace those of the experiment. They may also be about the other workloads of its target.
    """
    for claim in experiment.claims if claims is None else claims:
        try:
            _check(claim, experiment)
        except UsageError as problem:
            raise _claim_error(str(problem), claim, experiment.plan, plan_file) from None


def _check(claim: Claim, experiment: Experiment) -> None:
    plan = experiment.plan
    spec = plan.workload if claim.workload == plan.workload.name else PluginSpec(name=claim.workload)

    def workload() -> Workload:
        unused: Workload = make("workloads", spec, concurrency=plan.concurrency)
        return unused

    def suitable() -> list[str]:
        return suitable_expectations(workload(), experiment.target, plan.node_names)

    if claim not in experiment.claims:  # `resolve` has spelled and validated only those
        options = spelled_options(checker_factory(claim.expect.name), claim.expect.options)
        claim = replace(claim, expect=replace(claim.expect, options=options))
        judge.validate([claim], workload(), checker_factory, suitable)
    if reason := objection(claim.expect, workload(), experiment.target, plan.node_names):
        advice = (
            f"; expected one of {name_list(map(printed_checker_name, suitable()))}{_other_workloads(claim, experiment)}"
        )
        if claim.expect.name in suitable():  # only its options are wrong
            advice = ""
        raise UsageError(
            f"{printed_checker_name(claim.expect.name)} does not suit the workload {claim.workload}: {reason}{advice}"
        )


def _other_workloads(claim: Claim, experiment: Experiment) -> str:
    """Names the target's workloads that list the claim's checker, unless its own workload does."""
    installed = [name for name in experiment.offer.workloads if name in plugins.names("workloads")]
    lists = {name: getattr(plugins.load("workloads", name), "expectations", ()) for name in installed}
    others = [name for name in installed if claim.expect.name in lists[name]]
    return f"; or change the workload to {' or '.join(others)}" if others and claim.workload not in others else ""


def _claim_error(message: str, claim: Claim, plan: Plan, plan_file: Path | None) -> UsageError:
    if plan.expect:
        document, field = yaml_files.read(plan_file, Plan) if plan_file else None, "expect"
    else:
        document, field = syntax.descriptions_of_targets.get(plan.target.name), "claims"
    location = document and syntax.location_of(claim, document, field)
    error = document.error(message, location) if document and location else UsageError(message)
    error.fields = ("expect",)
    return error


# Creates the nemesis for a fault that a running test asks for.

_AT_THE_TEST = {"clients": True, "callers": CLIENTS}
"""The options that aim a network fault at the test's own connections."""


def nemesis_for_test(experiment: Experiment, family: str, options: Mapping[str, Any]) -> Nemesis:
    """Returns a nemesis with the options of a plan's entry. Raises `UsageError`.

    A network fault that finds no second node is aimed at the only connections there are: those of the test.
    """
    try:
        return _nemesis(experiment, family, options)
    except TooFewNodes:
        unset = {option.name for option in options_of(plugins.load("nemeses", family))} - options.keys()
        if not (aim := {name: value for name, value in _AT_THE_TEST.items() if name in unset}):
            raise
    return _nemesis(experiment, family, {**options, **aim})


def how_to_prepare_nemesis(experiment: Experiment, family: str) -> str:
    """Returns the advice for a test whose fault needs nodes that were prepared for it."""
    if experiment.scenario is None:
        return f"add `prepare: [{family}]` to the command's entry under `test`"
    return f'add prepare=["{family}"] to the marker'


def _nemesis(experiment: Experiment, family: str, options: Mapping[str, Any]) -> Nemesis:
    if TURNS in options:
        raise UsageError(f"{family}: `turns` varies a series of faults: inject each with a call of its own")
    part = regions.with_nodes(PluginSpec(name=family, options=dict(options)), experiment.layout, experiment.system)
    plugin = make("nemeses", part)
    nemesis = aimed(plugin, experiment.system, part.options)
    nemesis.meet(experiment.target)
    if not experiment.plan._allows_unused_options:
        refuse_unused_in_test(plugin, part)
    if plugin.meet_successor is not None:
        if experiment.successor is None:
            raise UsageError(
                f"both versions must be installed before the nodes start: "
                f"{how_to_prepare_nemesis(experiment, family)}, with the options that select the version"
            )
        plugin.meet_successor(experiment.successor)
    nemesis.check_nodes(experiment.plan.node_names)
    return nemesis
