"""The contenders of a comparison, their labels, and the conditions under which they run."""

import unicodedata
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Annotated, Any

from splitbrain.harness.basics import plugins, yaml_files
from splitbrain.harness.basics.errors import PlanError, UsageError
from splitbrain.harness.basics.options import Record, json_text
from splitbrain.harness.basics.yaml_files import Document, Location
from splitbrain.harness.contracts.checker import NO_CLAIM
from splitbrain.harness.contracts.system import NodeService
from splitbrain.harness.contracts.target import Target
from splitbrain.harness.plans import capacity, syntax, targets
from splitbrain.harness.plans.experiment import Experiment
from splitbrain.harness.plans.factories import first_workload, make, offer_of
from splitbrain.harness.plans.loads import default_patience_s
from splitbrain.harness.plans.nemeses import ALL, PACKAGES
from splitbrain.harness.plans.plan import TARGET, Plan, PluginSpec, make_target
from splitbrain.harness.search.plans import RECOVERY_S
from splitbrain.harness.secrets import literals
from splitbrain.harness.secrets.confidential import Confidential

# The contenders of a comparison, as the command line or a plan lists them, and their labels.
#
# contenders:
#   - quorum:n=5,r=3,w=3
#   - {name: quorum, n: 5, r: 1, w: 1, label: one copy}
#   - ../shop/compose.yaml
# seeds: 10

SEEDS_MAX = 1000

_FIELDS = Record({"contenders": list[Annotated[Any, TARGET]], "seeds": int})


@dataclass(frozen=True, slots=True)
class Contender:
    """A target with its options, as it was written. `label` is None unless the user chose one."""

    name: str
    options: dict[str, Any]
    label: str | None = None
    document: Document | None = None
    location: Location = ()

    @classmethod
    def of(cls, raw: object, document: Document | None = None, location: Location = ()) -> Contender:
        """Parses a target in any form. Raises `UsageError`."""
        try:
            name, options = syntax.target_and_options(raw)
            label = options.pop("label", None)
            if label is not None and (not isinstance(label, str | int | float) or not str(label).strip()):
                raise ValueError(f"expected text as the label, read {label!r:.80}")
            if label is not None and any(unicodedata.category(letter) == "Cc" for letter in str(label).strip()):
                raise ValueError(f"expected a label without control characters, read {label!r:.80}")
        except (ValueError, UsageError) as problem:
            raise document.error(str(problem), location) if document else UsageError(str(problem)) from None
        return cls(name, options, None if label is None else str(label).strip(), document, location)

    def target(self) -> Any:
        """Returns the target as an override of a plan. Paths in a plan's contenders are relative to the plan."""
        written = syntax.shortest_spelling(self.name, self.options)
        if self.document is None:
            return written
        return targets.expand_target(written, self.document.folder, self.document, self.location)

    @contextmanager
    def located(self) -> Iterator[None]:
        """Adds the contender's line to an error of the `with` block that concerns the target."""
        try:
            yield
        except UsageError as problem:
            if self.document is None or "target" not in problem.fields or isinstance(problem, PlanError):
                raise
            raise self.document.error(str(problem), self.location) from None


@dataclass(frozen=True, slots=True)
class Listed:
    """What a plan file says about a comparison. `seeds` is None if it sets no number of runs."""

    contenders: Sequence[Contender] = ()
    seeds: int | None = None


def listed_in(plan_file: Path | None) -> Listed:
    """Reads the fields `contenders` and `seeds` of a plan. Raises `PlanError`."""
    document = yaml_files.read(plan_file, _FIELDS) if plan_file else None
    if document is None or not isinstance(document.value, dict) or "contenders" not in document.value:
        return Listed()
    entries, seeds = document.value["contenders"], document.value.get("seeds")
    if not isinstance(entries, list) or not entries:
        expected = "expected a list of targets, such as [raft, multi-leader]"
        raise document.error(f"contenders: {expected}, read {entries!r:.80}", ("contenders",))
    if seeds is not None and (isinstance(seeds, bool) or not isinstance(seeds, int) or not 1 <= seeds <= SEEDS_MAX):
        raise document.error(f"seeds: expected a number from 1 to {SEEDS_MAX}, read {seeds!r:.80}", ("seeds",))
    return Listed([Contender.of(entry, document, ("contenders", place)) for place, entry in enumerate(entries)], seeds)


def portable_targets() -> list[str]:
    """Returns the names of the installed targets that run on every cluster, including the simulator."""
    made: dict[str, Target] = {name: make_target(PluginSpec(name=name)) for name in plugins.names("targets")}
    return [name for name, target in made.items() if isinstance(target.service, NodeService)]


def named(words: Sequence[str], listed: Listed) -> list[Contender]:
    """Returns the contenders of the command line. A word may also be the label of one of the plan's contenders."""
    by_label = {contender.label: contender for contender in listed.contenders}
    return [by_label.get(word) or Contender.of(word) for word in words]


def labels(contenders: Sequence[Contender], targets: Sequence[PluginSpec]) -> list[str]:
    """Returns a distinct label for each contender. `targets` are those of their plans. Raises `UsageError`.

    The default label is the target's name with its options. Files whose targets have one name are labelled with their
    paths, and identical contenders are numbered.
    """
    _refuse_repeated_labels(contenders)
    contenders = [_masked(contender, target) for contender, target in zip(contenders, targets, strict=True)]
    short = [_label(contender, target.name) for contender, target in zip(contenders, targets, strict=True)]
    wanted = [
        label if short.count(label) == 1 else _label(contender, contender.name)
        for contender, label in zip(contenders, short, strict=True)
    ]
    taken = {contender.label for contender in contenders}
    found = []
    for contender, label in zip(contenders, wanted, strict=True):
        numbered = (label if number == 1 else f"{label} #{number}" for number in range(1, len(contenders) + 2))
        found.append(contender.label or next(candidate for candidate in numbered if candidate not in taken))
        taken.add(found[-1])
    return found


def shown_options(options: dict[str, Any]) -> dict[str, Any]:
    """Returns a target's options without its definition, and with its secrets masked."""
    settings = {name: value for name, value in options.items() if name not in _DEFINITION}
    return dict(literals.replace_secrets(settings, lambda _secret, _location: "***"))


_DEFINITION = (targets.PROGRAM, targets.COMPOSE, "secrets")


def _masked(contender: Contender, target: PluginSpec) -> Contender:
    """Masks the passwords that only their use in the target shows to be passwords."""
    hide = Confidential.of_target(target.options).hide
    return replace(contender, name=hide(contender.name), options=hide(shown_options(contender.options)))


def _label(contender: Contender, name: str) -> str:
    if contender.label:
        return contender.label
    settings = [f"{option}={json_text(value)}".replace('"', "") for option, value in contender.options.items()]
    return f"{name}:{','.join(settings)}" if settings else name


def _refuse_repeated_labels(contenders: Sequence[Contender]) -> None:
    seen: Counter[str | None] = Counter()
    for contender in contenders:
        seen[contender.label] += 1
        if contender.label and seen[contender.label] > 1:
            message = f"two contenders have the label {contender.label!r}: give each its own"
            raise contender.document.error(message, contender.location) if contender.document else UsageError(message)


# The conditions under which contenders run, so that their figures describe the systems, and what those leave out.

_WITHOUT_CAS = "read-write"


def check_target(plan: Plan) -> None:
    """Raises a `UsageError` about the field `target` if the plan's target cannot be created."""
    try:
        make("targets", plan.target)
    except UsageError as problem:
        problem.fields = ("target",)
        raise


def with_one_workload(plans: Sequence[Plan]) -> list[Plan]:
    """Gives all plans the default workload of one of the targets, if every target can run it.

    A store whose default is `read-write` has no compare-and-set, and would fail the requests of `register`.
    """
    offers = [offer_of(plan.target) for plan in plans]
    defaults = [name for offer in offers for name in offer.workloads[:1]]
    shared = [name for name in defaults if all(offer.can_run(name) for offer in offers)]
    if not shared:
        return [with_default_workload(plan) for plan in plans]
    return [_with_workload(plan, _WITHOUT_CAS if _WITHOUT_CAS in shared else shared[0]) for plan in plans]


def with_default_workload(plan: Plan) -> Plan:
    return _with_workload(plan, first_workload(plan.target))


def _with_workload(plan: Plan, name: str) -> Plan:
    return plan.model_copy(update={"workload": PluginSpec(name=name, options=plan.workload.options)})


def latency_caveats(experiment: Experiment) -> Iterator[str]:
    """Yields what a reader must know about the latencies of a run."""
    plan = experiment.plan
    if plan.cluster.name == "sim":
        yield (
            "Latencies are in virtual time, which counts network delays, disk syncs and timers. It leaves out "
            "computation, contention for processors and disks, and limited bandwidth."
        )
    if capacity.of_nodes(experiment.system):
        yield "A node with a capacity also takes a fixed time for each answer, and its requests wait for their turn."
    if experiment.cluster_class.is_supervised and plan.cluster.options.get("stall_reads") != 0:
        yield "The plan enables thread stalls, which exist to find bugs. They add to the latencies."
    if plan.regions and plan.cluster.name != "ssh":
        yield "The round trips between regions are those of the plan, without the variation of a real network."


def with_plain_statements(plan: Plan) -> Plan:
    """Keeps the seed from choosing forms of SQL statements. Servers accept different ones, and pauses add latency."""
    return plan if plan.statements is not None else plan.model_copy(update={"statements": []})


def judged_on_something(plan: Plan) -> Plan:
    """Ensures that a plan has a claim to check. Adds `availability` if neither the plan nor the target has a claim.

    Every run needs a claim, although a comparison ignores the verdict. The plan also states its `patience`, so that the
    run waits for the checks that yield figures, whether or not the target claims them.
    """
    offer = offer_of(plan.target)
    plan = offer.fitted(plan)
    if plan.patience is None:
        usual_s = default_patience_s(make("targets", plan.target).recovery_s, plan.settle)
        plan = plan.model_copy(update={"patience": plan.recovery or usual_s})
    families = [family for name in plan.families for family in PACKAGES.get(name, (name,))]
    is_claimed = ALL not in families and any(claim.speaks_for(plan.workload.name, families) for claim in offer.claims)
    if plan.expect or is_claimed:
        return plan
    return plan.model_copy(update={"expect": [NO_CLAIM]})


# The time that a contender usually needs after a heal. It paces the cuts.

_ROUND_TRIPS_PER_RECOVERY = 10
"""Election timeouts are commonly set to ten round trips."""


def usual_recovery_s(contender: Experiment) -> float:
    """Returns the unit of the durations. It is also the timeout, so it is never below the user's."""
    for_distance_s = _ROUND_TRIPS_PER_RECOVERY * contender.layout.longest_round_trip_s
    return max(contender.target.recovery_s or 0, RECOVERY_S, for_distance_s, contender.plan.timeout)


def has_known_timers(contender: Experiment) -> bool:
    """Returns whether a few recovery times should outlast a failover: the target states one, or is a bundled store.

    Their cuts do not wait for a failover, which would take minutes in a store that has none.
    """
    service = getattr(contender.target, "service", None)
    is_bundled_store = isinstance(service, NodeService) and service.node_class.startswith("splitbrain.")
    return is_bundled_store or contender.target.recovery_s is not None
