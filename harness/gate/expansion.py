"""Expands `expect: default-claims` into the claims of a target, and names the cases that share one ID."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Any

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.errors import Unsupported
from splitbrain.harness.basics.options import json_text
from splitbrain.harness.basics.plugins import printed_checker_name
from splitbrain.harness.basics.text import is_same_name, name_list
from splitbrain.harness.contracts.checker import Claim
from splitbrain.harness.contracts.nemesis import TooFewNodes
from splitbrain.harness.contracts.workload import traits_of
from splitbrain.harness.history.events import EXIT_CODES, HEALTHY, NO_CRASH, WORKS_AGAIN
from splitbrain.harness.history.faults import covered_families, covers
from splitbrain.harness.plans import nemeses
from splitbrain.harness.plans.claims import claims_of
from splitbrain.harness.plans.experiment import Experiment, resolve
from splitbrain.harness.plans.factories import make, offer_of
from splitbrain.harness.plans.plan import Plan, PluginSpec, about
from splitbrain.harness.plans.targets import ISOLATION, defining_option
from splitbrain.harness.running.admission import admit, check_nodes

# Resolves `expect: default-claims`, which stands for the claims that a target makes about its running system.

DEFAULT_CLAIMS = "default-claims"

Prepare = Callable[[Plan], Plan]
"""Returns a plan with what only a run can find out about its system."""


@dataclass(frozen=True, slots=True)
class Selected:
    """A claim of the target, with the faults under which the gate tests it."""

    name: str
    expect: Any
    workload: PluginSpec
    nemeses: Sequence[PluginSpec]


@dataclass(frozen=True, slots=True)
class Selection:
    """The claims of `target`, and a note on each workload and fault that they leave out.

    If the selection `is_provisional`, the system has not been asked, although its claims depend on the answers.
    """

    target: PluginSpec
    claims: Sequence[Selected]
    notes: Sequence[str]
    is_provisional: bool


def is_meant_by(expect: object) -> bool:
    return isinstance(expect, str) and is_same_name(expect, DEFAULT_CLAIMS)


def select_default_claims(plan: Plan, prepare: Prepare | None, *, has_workload: bool, has_nemeses: bool) -> Selection:
    """Selects the claims about a plan's workload and faults, or about all if it names none. Raises `UsageError`.

    Without `prepare`, nothing is started, and this machine is not examined.
    """
    with about("target"):
        offered = offer_of(plan.target).workloads
    faults = plan.nemeses
    workload = plan.workload if has_workload else PluginSpec(name=offered[0])
    plan = plan.model_copy(update={"workload": workload, "nemeses": [], "expect": [NO_CRASH]})
    if prepare:
        plan = _prepared(plan, prepare, has_workload=has_workload)
    calm = resolve(plan)
    if prepare:
        admit(calm)  # a cluster that cannot be used at all is an error
    workloads = [calm.plan.workload] if has_workload else [PluginSpec(name=name) for name in calm.offer.workloads]
    own = {workload.name: _claims_about(workload, calm) for workload in workloads}
    promised = frozenset().union(
        *(covered_families(claim.nemeses) for claim in calm.offer.claims if not claim.expect.negated)
    )
    if has_nemeses:
        faults = _without_packages(faults, calm)
    else:
        faults = [PluginSpec(name=name) for name in plugins.names("nemeses") if name in promised]
    # A stated fault that only this machine lacks remains an error, as it is for any other claim.
    check = admit if prepare and not has_nemeses else check_nodes
    obstacles = {fault.name: _obstacle(fault, calm, promised, check) for fault in faults}
    faults = [fault for fault in faults if not obstacles[fault.name]]
    claims = [_selected(claim, workload, faults) for workload in workloads for claim in own[workload.name]]
    claims += _of_every_system(calm, own[workloads[0].name], faults)
    notes = [f"leave out the fault {name}: {why}" for name, why in obstacles.items() if why]
    if lacking := [name for name in offered if name not in calm.offer.workloads and not has_workload]:
        notes.append(f"leave out the workloads that these servers cannot run: {name_list(lacking)}")
    if unclaimed := [name for name in own if not own[name]]:
        notes.append(f"leave out the workloads for which the target promises nothing: {name_list(unclaimed)}")
    is_provisional = any(map(calm.offer.needs_preparation, own))
    return Selection(plan.target, claims, [f"the default claims {note}" for note in notes], is_provisional)


def _prepared(plan: Plan, prepare: Prepare, *, has_workload: bool) -> Plan:
    """The servers may be unable to run the workload that came first before they were asked."""
    target = prepare(plan).target
    workload = plan.workload if has_workload else PluginSpec(name=offer_of(target).workloads[0])
    return plan.model_copy(update={"target": target, "workload": workload})


def _claims_about(workload: PluginSpec, calm: Experiment) -> list[Claim]:
    """Returns what a run without expectations would check, apart from the known limits."""
    claims = calm.offer.claims_for(workload.name)
    if all(any(is_same_name(claim.id, id) for id in calm.plan.skip) for claim in claims):
        return []
    with about("skip"):
        checked = claims_of(calm.plan.model_copy(update={"workload": workload, "expect": []}), calm.target)
    ids = {claim.id for claim in checked}
    return [claim for claim in claims if claim.id in ids and not claim.expect.negated]


def _without_packages(faults: Sequence[PluginSpec], calm: Experiment) -> list[PluginSpec]:
    plan = calm.plan.model_copy(update={"nemeses": list(faults)})
    with about("nemeses"):
        return nemeses.expand_packages(plan, calm.target, calm.cluster_class, make).nemeses


def _obstacle(
    fault: PluginSpec, calm: Experiment, promised: frozenset[str], check: Callable[[Experiment], None]
) -> str:
    """Returns why a fault does not apply to the system, or an empty string. Raises `UsageError` for a wrong option."""
    try:
        check(resolve(calm.plan.model_copy(update={"nemeses": [fault]})))
    except (TooFewNodes, Unsupported) as problem:
        return str(problem)
    return "" if covers(promised, fault.name) else "no claim covers it"


def _selected(claim: Claim, workload: PluginSpec, faults: Sequence[PluginSpec]) -> Selected:
    tolerated = [fault for fault in faults if covers(claim.nemeses, fault.name)]
    return Selected(f"{workload.name}/{printed_checker_name(claim.id)}", claim.expect.to_json(), workload, tolerated)


def _of_every_system(calm: Experiment, own: Sequence[Claim], faults: Sequence[PluginSpec]) -> list[Selected]:
    """Returns the claims that need no promise. They get only the first workload, so that a crash fails one case."""
    workload, target = calm.plan.workload, calm.target
    expectations: dict[str, Any] = {NO_CRASH: NO_CRASH}
    if target.expected_exits:
        expectations[NO_CRASH] = {NO_CRASH: {"expected": list(target.expected_exits)}}
    if faults:
        expectations[HEALTHY] = HEALTHY
    if faults and traits_of(workload.name).has_clients:
        expectations[WORKS_AGAIN] = WORKS_AGAIN
    if _has_final_commands(calm):
        expectations[EXIT_CODES] = EXIT_CODES
    replaced = {*target.dropped_claims, *(claim.expect.name for claim in own)}
    return [
        Selected(f"{workload.name}/{name}", expect, workload, faults)
        for name, expect in expectations.items()
        if name not in replaced
    ]


def _has_final_commands(calm: Experiment) -> bool:
    return any(command.kind == "check" for command in calm.target.command_suite(calm.plan.node_names).commands)


# The parts of a name that tell the cases with one ID apart.


@dataclass(frozen=True, slots=True)
class Scope:
    """What one claim is about. `workload` is None if the claim names none."""

    targets: Sequence[PluginSpec]
    regimes: Sequence[Sequence[PluginSpec]]
    workload: PluginSpec | None


class CaseNames:
    """The names of the cases of all claims with one ID. A name has only the parts in which those cases differ."""

    def __init__(self, id: str, scopes: Sequence[Scope]) -> None:
        self._id = id
        self._targets = _joined(scope.targets for scope in scopes)
        self._labels = plugin_labels(self._targets)
        self._of_targets = [_OfTarget(target, scopes) for target in self._targets]

    def of(self, target: PluginSpec, regime: Sequence[PluginSpec], workload: PluginSpec | None) -> str:
        place = _place(target, self._targets)
        words = [self._id, self._labels[place]] if len(self._targets) > 1 else [self._id]
        return "/".join([*words, *self._of_targets[place].words(regime, workload)])

    def within(self, scope: Scope) -> list[str]:
        return [self.of(target, regime, scope.workload) for target in scope.targets for regime in scope.regimes]


class _OfTarget:
    """The labels that tell the cases of one target apart."""

    def __init__(self, target: PluginSpec, scopes: Sequence[Scope]) -> None:
        scopes = [scope for scope in scopes if target in scope.targets]
        self._regimes = _joined(scope.regimes for scope in scopes)
        self._regime_labels = regime_labels(self._regimes)
        self._workloads = _joined([scope.workload] for scope in scopes)

    def words(self, regime: Sequence[PluginSpec], workload: PluginSpec | None) -> list[str]:
        words = []
        if workload and len(self._workloads) > 1:
            named = [other for other in self._workloads if other]
            words.append(plugin_labels(named)[_place(workload, named)])
        if len(self._regimes) > 1:
            words.append(self._regime_labels[_place(regime, self._regimes)])
        return words


def _place[Item](item: Item, items: list[Item]) -> int:
    """Prefers the item itself to an equal one, because the options `1.1` and `1.10` are equal but have two labels."""
    places = [place for place, other in enumerate(items) if other is item]
    return places[0] if places else items.index(item)


def _joined[Item](lists: Iterable[Sequence[Item]]) -> list[Item]:
    """Concatenates lists, without the items that an earlier list has."""
    items: list[Item] = []
    for more in lists:
        items += [item for item in more if item not in items]
    return items


def regime_labels(regimes: Sequence[Sequence[PluginSpec]]) -> list[str]:
    short = ["+".join(part.name for part in regime) or "no-faults" for regime in regimes]
    long = ["+".join(map(_with_options, regime)) or "no-faults" for regime in regimes]
    return [one if short.count(one) == 1 else other for one, other in zip(short, long, strict=True)]


def plugin_labels(parts: Sequence[PluginSpec]) -> list[str]:
    """Labels each plugin with its name, plus its options if another plugin has the same name."""
    names = [part.name for part in parts]
    short = [part.name if names.count(part.name) == 1 else _with_level(part) for part in parts]
    return [label if short.count(label) == 1 else _with_options(part) for label, part in zip(short, parts, strict=True)]


def _with_level(part: PluginSpec) -> str:
    """Leaves out the contents of a target file, if its isolation level is given."""
    if defining_option(part.options) and ISOLATION in part.options:
        return _with_options(PluginSpec(name=part.name, options={ISOLATION: part.options[ISOLATION]}))
    return _with_options(part)


def _with_options(part: PluginSpec) -> str:
    options = ",".join(f"{name}={json_text(value)}" for name, value in part.options.items()).replace('"', "")
    return f"{part.name}({options})" if options else part.name
