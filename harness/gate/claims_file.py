"""The claims file, which lists the guarantees that a CI job checks.

    defaults: {time: 20s, seeds: 20}
    claims:
      - {id: raft-linearizable, target: raft, nemeses: [partition, kill], expect: linearizable, confidence: 0.99}
      - {id: sets-keep, target: [crdt, outbox], workload: set, nemeses: [[partition], [kill]], expect: set-full}
      - {id: lww-loses-updates, target: multi-leader, nemeses: [partition], expect: {not: linearizable}}

A claim has an `id`, an `expect` (see `harness.contracts.checker`) and the fields of a plan. Omitted fields come from
`defaults`, or are left to the search. Several targets or several lists of nemeses produce one case per combination.
Claims without an `id` share the name of their checker, and their cases are named like those of one claim with lists.
`seeds` is the number of clean runs needed to pass. Alternatively, that number is computed from `confidence` and
`rate` (`harness.batch.evidence`). A claim with a `plan` is a regression test, which runs the variations of that file.
Its `subject` names the test command or the assertion that failed, and `test` that command's test.
The expectation `default-claims` produces one case for each claim that the target makes (`expansion`).

All errors are reported with their line numbers before any run starts.
"""

import os
import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import reduce
from itertools import count
from operator import getitem
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

import yaml
from pydantic import BeforeValidator, Field, ValidationError, create_model, field_validator, model_validator

from splitbrain.harness.basics import files, plugins, yaml_files
from splitbrain.harness.basics.errors import PlanError, SplitbrainError, UsageError
from splitbrain.harness.basics.text import SYNONYMS, printable
from splitbrain.harness.basics.yaml_files import Document, Location, Strict, as_list
from splitbrain.harness.batch.evidence import CONFIDENCE, RATE, runs_for
from splitbrain.harness.batch.failure_identity import KnownFailure
from splitbrain.harness.contracts.checker import Expectation
from splitbrain.harness.contracts.target import tell_once
from splitbrain.harness.gate import expansion, mishaps
from splitbrain.harness.observers.live_checks import watched_claims
from splitbrain.harness.plans import migrations, regions, script
from splitbrain.harness.plans.admission import refuse_unused_options, require_suitable
from splitbrain.harness.plans.claims import claim_id
from splitbrain.harness.plans.experiment import Experiment, resolve
from splitbrain.harness.plans.factories import first_workload, make, needed_nodes, offer_of
from splitbrain.harness.plans.plan import EXPECTATION, NEMESIS, TARGET, NamedPart, Plan, PluginSpec
from splitbrain.harness.plans.script import plan_text
from splitbrain.harness.plans.syntax import name_and_options, shortest_spelling
from splitbrain.harness.plans.targets import PROGRAM, expand_target, is_target_file
from splitbrain.harness.plans.variations import variation
from splitbrain.harness.running.admission import check_nodes
from splitbrain.harness.secrets import references

# The fields of an entry of a claims file, and of its defaults.

SEEDS = 5

_Regime = list[Annotated[NamedPart, NEMESIS]]

_ID = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]*")


def as_regimes(raw: object) -> list[Any]:
    """Returns the lists of nemeses in the field `nemeses`, which may have one list or several."""
    if isinstance(raw, list) and any(isinstance(item, list) for item in raw):
        return raw
    return [raw]


if TYPE_CHECKING:
    _PlanFields = Strict
else:
    _PlanFields = create_model(
        "_PlanFields",
        __base__=Strict,
        **{name: (field.annotation, field) for name, field in Plan.model_fields.items() if name != "expect"},
    )


class Settings(_PlanFields):
    """The fields of a claim that can be inherited from `defaults`: those of a plan, and the number of runs."""

    target: Annotated[list[Annotated[NamedPart, TARGET]], BeforeValidator(as_list)] = Field([], min_length=1)
    nemeses: Annotated[list[_Regime], BeforeValidator(as_regimes)] = Field([[]], min_length=1)
    seed: int = Field(0, ge=0, lt=1 << 62)
    seeds: int = Field(SEEDS, ge=1, le=100_000)
    confidence: float = Field(CONFIDENCE, ge=0.5, le=0.9999)
    rate: float = Field(RATE, ge=0.001, le=0.9)

    @model_validator(mode="before")
    @classmethod
    def _without_switches(cls, fields: Any) -> Any:
        return migrations.without_switches(fields)


class Entry(Settings):
    """One entry of the `claims` list in a claims file. As in a target file, it may consist of only its expectation."""

    id: str = ""
    expect: EXPECTATION
    plan: str | None = None
    subject: str = ""
    test: str = ""
    forget: Annotated[list[str], BeforeValidator(as_list)] = Field([])

    @model_validator(mode="before")
    @classmethod
    def _expands(cls, raw: Any) -> Any:
        is_checker_with_options = isinstance(raw, Mapping) and len(raw) == 1 and not raw.keys() & cls.model_fields
        if isinstance(raw, str) or is_checker_with_options:
            raw = {"expect": raw}
        if not isinstance(raw, Mapping) or "id" in raw:
            return raw
        try:
            return {**raw, "id": claim_id(Expectation.parse(raw.get("expect")).to_json())}
        except UsageError:
            return raw  # the field `expect` reports the error

    @field_validator("id")
    @classmethod
    def _names(cls, raw: str) -> str:
        if not _ID.fullmatch(raw):
            raise ValueError("expected letters, digits, dots, dashes and underscores, such as raft-linearizable")
        return raw

    @field_validator("expect")
    @classmethod
    def _expects(cls, raw: Any) -> Any:
        try:
            Expectation.parse(raw)
        except UsageError as problem:
            raise ValueError(str(problem)) from None
        return raw


CASES_MAX = 10_000

_OWN = ("id", "expect", "target", "nemeses", "seeds", "confidence", "rate", "seed")
"""The claim fields that need special handling. Every other field is copied unchanged into the claim's plans."""

_OF_A_REGRESSION = {"id", "expect", "target", "plan", "subject", "test", "forget", "seeds", "confidence", "rate"}

_OF_FIXED_FAULTS = ("plan", "script", "faults", "fault_times")
"""The fields that fix the faults, so that they could not be narrowed to those which a default claim covers."""


class _File(Strict):
    """A claims file. `claims` lists what the gate tests. `defaults` has the fields that every claim inherits."""

    defaults: Settings | None = None
    claims: list[Entry] = Field(min_length=1)


@dataclass(frozen=True, slots=True)
class Case:
    """A gate case: one claim, tested on one target under one list of nemeses.

    `name` is unique in the file, and `line` is the claim's 1-based line. `plan` has the first seed. It has expectations
    only in a regression test, whose runs must not violate them either. `wanted` is the number of clean runs needed to
    pass. `confidence` is the confidence level of the reported bound on the violation rate. `obstacle` is the reason why
    clean runs would prove nothing, if there is one.

    `stated` names the fields of the plan that the search must keep; without it, the plan is only repeated. If the case
    `is_sampled`, only runs of that plan count towards `wanted`. With `has_default_effort`, the search decides how many
    further runs it makes.
    """

    name: str
    claim: str
    file: str
    line: int
    plan: Plan
    expect: Expectation
    wanted: int
    confidence: float
    is_regression: bool = False
    subject: str = ""
    obstacle: str = ""
    stated: frozenset[str] | None = None
    is_sampled: bool = False
    has_default_effort: bool = False
    written_target: Any = None
    """The target as the claims file has it, without the contents of a target file."""
    test: str = ""
    forget: tuple[str, ...] = ()
    """The IDs of the earlier failures that the gate should forget."""
    is_provisional: bool = False
    """Whether the case is a default claim of a system that has not been asked. A gate may get other cases."""
    no_crash: Expectation | None = None
    """The claim `no-crash` as the target makes it, if it does."""
    stated_mishaps: mishaps.Stated = mishaps.NOTHING_STATED

    @property
    def failure(self) -> KnownFailure:
        """The failure whose return a regression test looks for."""
        return KnownFailure(self.name, self.expect.to_json(), self.subject, cause=self.test, is_test=bool(self.test))

    def plan_of(self, seed: int) -> Plan:
        """Returns the plan of one run. The seed of a regression test selects a variation, and keeps the faults."""
        return variation(self.plan, seed) if self.is_regression else self.plan.model_copy(update={"seed": seed})

    @property
    def where(self) -> str:
        """The claim's location, such as `claims.yaml:12`."""
        return f"{self.file}:{self.line}"


_Probe = Callable[[str, Plan, bool], Plan]
"""Adds what its servers accept to a plan, given the ID of its claim, the plan, and whether it names its workload."""


def load(
    path: Path,
    *,
    cluster: str | None = None,
    seed: int | None = None,
    probe: _Probe | None = None,
    prepare: expansion.Prepare | None = None,
) -> list[Case]:
    """Returns the cases of a claims file in order. Raises `PlanError` with one line per error.

    `cluster` and `seed` replace those of every claim, except in regression tests, which depend on their own. `probe`
    comes before a plan's workload and faults are settled, because those of a protocol depend on its servers.
    `prepare` does the same for `default-claims`. It is called even for a claim that will not run, because baselines and
    earlier failures refer to the names of all cases.
    """
    document = yaml_files.read(path, _File)
    if not isinstance(document.value, dict):
        raise document.error("expected a mapping with a list of claims, such as {id: ..., target: raft, ...}")
    if (count := _number_of_cases(document.value)) > CASES_MAX:
        raise document.error(f"the claims expand to {count} cases; the limit is {CASES_MAX}", ("claims",))
    try:
        parsed = _File.model_validate(_with_target_files(document))
    except ValidationError as problem:
        raise yaml_files.as_plan_error(problem, document, _File) from None
    claims = [
        _Claim(document, place, parsed.defaults, entry, probe, prepare) for place, entry in enumerate(parsed.claims)
    ]
    namesakes: dict[str, list[_Claim]] = {}
    for claim in claims:
        namesakes.setdefault(claim.entry.id, []).append(claim)
    names = {id: expansion.CaseNames(id, [claim.scope for claim in group]) for id, group in namesakes.items()}
    mistakes = [mistake for id, group in namesakes.items() for mistake in _doubled(group, names[id])]
    cases: list[Case] = []
    for claim in claims:
        try:
            cases += _unless_taken(list(_cases(claim, names[claim.entry.id], cluster, seed)), cases, claim)
        except PlanError as mistake:
            mistakes.append(mistake)
    if mistakes:
        raise _all(mistakes)
    stated = mishaps.stated_in(cases)
    return [replace(case, stated_mishaps=stated[case.plan.target.name]) for case in cases]


def _number_of_cases(written: Mapping[str, Any]) -> int:
    """Counts the cases of a file that is not yet validated. Reading its target files may already take long."""

    def fields(settings: Any) -> dict[str, Any]:
        return settings if isinstance(settings, dict) else {}

    claims, count = written.get("claims"), 0
    for claim in claims if isinstance(claims, list) else ():
        settings = fields(written.get("defaults")) | fields(claim)
        regimes = 1 if settings.get("plan") else len(as_regimes(settings.get("nemeses")))
        count += regimes * (len(targets) if isinstance(targets := settings.get("target"), list) else 1)
    return count


def _with_target_files(document: Document) -> Any:
    """Returns the parsed claims file, with the contents of its target files inlined. Raises `PlanError`."""
    folder = document.folder

    def expanded(settings: Any, location: Location) -> Any:
        if not isinstance(settings, dict) or "target" not in settings:
            return settings
        named, location = settings["target"], (*location, "target")
        if isinstance(named, list):
            found = [expand_target(one, folder, document, (*location, place)) for place, one in enumerate(named)]
            return {**settings, "target": found}
        return {**settings, "target": expand_target(named, folder, document, location)}

    value = {**document.value, "defaults": expanded(document.value.get("defaults"), ("defaults",))}
    if isinstance(claims := value.get("claims"), list):
        value["claims"] = [expanded(claim, ("claims", place)) for place, claim in enumerate(claims)]
    return value


@dataclass(frozen=True, slots=True)
class _Claim:
    """A claim with its inherited defaults and its location in the file."""

    document: Document
    place: int
    defaults: Settings | None
    entry: Entry
    probe: _Probe | None = None
    prepare: expansion.Prepare | None = None

    def error(self, message: str, *fields: str) -> PlanError:
        """Returns a `PlanError` about the given fields of this claim, with their location in the claims file.

        The error points to the first of these fields that the claim sets. If the claim inherits the fields, the error
        points to `defaults`.
        """
        own = [field for field in fields if self.location(field)[0] == "claims"]
        written = [field for field in own if field in self.entry.model_fields_set]
        location = self.location((written or [field for field in fields if field not in own] or own)[0])
        owner = self.entry.id if location[0] == "claims" else "defaults"
        message = message.removeprefix(f"{owner}: ")  # a claim may be named after its checker
        return self.document.error(f"{owner}: {message}", location)

    def location(self, field: str) -> Location:
        if field not in self.entry.model_fields_set and self.defaults and field in self.defaults.model_fields_set:
            return ("defaults", field)
        return ("claims", self.place, field)

    def value(self, field: str) -> Any:
        source = self.entry if self.location(field)[0] == "claims" else self.defaults
        return getattr(source, field)

    @property
    def written_targets(self) -> list[Any]:
        written: list[Any] = as_list(reduce(getitem, self.location("target"), self.document.value))
        return written

    @property
    def line(self) -> int:
        return self.document.line(("claims", self.place))

    @property
    def scope(self) -> expansion.Scope:
        if self.entry.plan is not None:  # a regression test has the workload and the faults of its plan
            return expansion.Scope(self.value("target"), [[]], None)
        workload = self.value("workload") if self.is_set("workload") else None
        return expansion.Scope(self.value("target"), self.value("nemeses"), workload)

    @property
    def has_written_id(self) -> bool:
        written = self.document.value["claims"][self.place]
        return isinstance(written, Mapping) and "id" in written

    def is_set(self, field: str) -> bool:
        return field in self.entry.model_fields_set or bool(self.defaults and field in self.defaults.model_fields_set)


def _cases(claim: _Claim, names: expansion.CaseNames, cluster: str | None, seed: int | None) -> Iterator[Case]:
    targets: list[PluginSpec] = claim.value("target")
    regimes: list[list[PluginSpec]] = claim.value("nemeses")
    if not targets:
        raise claim.error("missing target; expected a name such as `target: raft`, or a list of targets", "id")
    if claim.entry.test and not claim.entry.subject:
        raise claim.error("test applies only to a regression test whose `subject` is a test command", "test")
    is_of_target = expansion.is_meant_by(claim.entry.expect)
    if is_of_target and (fixed := next(filter(claim.is_set, _OF_FIXED_FAULTS), None)):
        raise claim.error(
            f"{fixed} cannot be combined with {expansion.DEFAULT_CLAIMS}; name a checker in `expect`", fixed
        )
    if claim.entry.plan is not None:
        for target in targets:
            yield _regression(claim, names.of(target, [], None), target)
        return
    if claim.entry.subject:
        raise claim.error("subject applies only to a regression test, which has a `plan`", "subject")
    script.remember_lines(claim.value("script"), claim.document, claim.location("script"))
    regions.remember_lines(claim.value("regions"), claim.document, claim.location("regions"))
    passed_on = {name: claim.value(name) for name in Settings.model_fields if name not in _OWN and claim.is_set(name)}
    if cluster not in (None, claim.value("cluster").name):
        passed_on["cluster"] = cluster
    passed_on["seed"] = claim.value("seed") if seed is None else seed
    for target, written in zip(targets, claim.written_targets, strict=True):
        for regime in regimes:
            fields = passed_on | {"target": target, "nemeses": regime}
            if is_of_target:
                cases = _default_cases(claim, names.of(target, regime, None), fields)
            else:
                cases = [_case(claim, names.of(target, regime, claim.scope.workload), fields)]
            yield from (replace(case, written_target=written) for case in cases)


def _default_cases(claim: _Claim, prefix: str, fields: Mapping[str, Any]) -> list[Case]:
    """Returns a case for each default claim of one target. If the system was asked, says what they leave out."""
    plan = _plan(claim, fields)
    with _located(claim):
        selection = expansion.select_default_claims(
            plan, claim.prepare, has_workload=claim.is_set("workload"), has_nemeses=claim.is_set("nemeses")
        )
    for note in selection.notes if claim.prepare else ():
        tell_once(printable(f"note: {plan.target.name}: {note}"))
    if not selection.claims:
        raise claim.error(f"{plan.target.name} makes no claim about this workload", "workload", "expect")
    cases = []
    for selected in selection.claims:
        single = replace(claim, entry=claim.entry.model_copy(update={"expect": selected.expect}), probe=None)
        chosen = {"target": selection.target, "workload": selected.workload, "nemeses": list(selected.nemeses)}
        case = _case(single, f"{prefix}/{selected.name}", {**fields, **chosen})
        cases.append(replace(case, is_provisional=selection.is_provisional))
    return cases


def _unless_taken(cases: list[Case], earlier: list[Case], claim: _Claim) -> list[Case]:
    """Refuses default claims that overlap. `_doubled` compares the names that are known before."""
    if expansion.is_meant_by(claim.entry.expect):
        names = {case.name for case in cases}
        if first := next((case for case in earlier if case.name in names), None):
            raise _named_alike(claim, first.line, first.name)
    return cases


def _regression(claim: _Claim, name: str, target: PluginSpec) -> Case:
    """Returns the case of a claim whose runs are the variations of a plan file. Only the target is inherited."""
    if others := sorted(claim.entry.model_fields_set - _OF_A_REGRESSION):
        raise claim.error(f"{others[0]} cannot be combined with plan; set it in {claim.entry.plan}", others[0])
    file = claim.document.folder / str(claim.entry.plan)
    if not file.is_file():
        raise claim.error(f"plan: there is no file {file}", "plan")
    plan = migrations.with_todays_wait(Plan.build({"target": target}, file))
    case = _case(claim, name, dict(plan) | {"nodes": needed_nodes(plan.target) or plan.nodes})
    checked = case.plan.model_copy(update={"expect": plan.expect})
    obstacle = migrations.unnamed_nodes(checked, plan.nodes, file)
    unsearched = replace(case, stated=None, has_default_effort=False)
    subject, test = claim.entry.subject, claim.entry.test
    return replace(unsearched, plan=checked, is_regression=True, subject=subject, test=test, obstacle=obstacle)


def _plan(claim: _Claim, fields: Mapping[str, Any]) -> Plan:
    try:
        return Plan.model_validate(dict(fields))
    except ValidationError as problem:
        error = problem.errors(include_url=False)[0]
        field = str(error["loc"][0]) if error["loc"] else "id"
        raise claim.error(f"{field}: {error['msg'].removeprefix('Value error, ')}", field) from None


@contextmanager
def _located(claim: _Claim) -> Iterator[None]:
    """Adds the line of the claim, or of the field concerned, to a usage error."""
    try:
        yield
    except UsageError as problem:
        if isinstance(problem, PlanError) and problem.file == claim.document.file:
            raise
        raise claim.error(str(problem), *(problem.fields or ("expect",))) from None


def _case(claim: _Claim, name: str, fields: Mapping[str, Any]) -> Case:
    plan = _plan(claim, fields)
    expect = Expectation.parse(claim.entry.expect)
    stated = frozenset(plan.model_fields_set - {"seed"})
    if "workload" not in stated:
        plan = plan.model_copy(update={"workload": _default_workload(plan, expect)})
    with _located(claim):
        if claim.probe:
            plan = claim.probe(claim.entry.id, plan, claim.is_set("workload") or claim.entry.plan is not None)
        experiment = resolve(plan.model_copy(update={"expect": [claim.entry.expect, *plan.expect]}))
        require_suitable(experiment, claims=experiment.claims[:1])
        if claim.entry.plan is None:
            refuse_unused_options(experiment)
        if plan.script:
            check_nodes(experiment)
    is_sampled = claim.is_set("confidence") or claim.is_set("rate")
    exact = not is_sampled or "seeds" in claim.entry.model_fields_set
    wanted = claim.value("seeds") if exact else runs_for(claim.value("confidence"), claim.value("rate"))
    return Case(
        name,
        claim.entry.id,
        claim.document.file,
        claim.line,
        experiment.plan.model_copy(update={"expect": [], "stop_on_violation": _stops_early(experiment)}),
        expect,
        wanted,
        claim.value("confidence"),
        stated=stated,
        is_sampled=is_sampled,
        forget=tuple(claim.entry.forget),
        has_default_effort=is_sampled or not claim.is_set("seeds"),
        no_crash=mishaps.no_crash_of(experiment),
    )


def _stops_early(experiment: Experiment) -> bool:
    """Returns whether `stop_on_violation` applies. As a default, it also reaches claims that cannot use it."""
    if not experiment.plan.stop_on_violation:
        return False
    return watched_claims(experiment)[experiment.claims[0].id].checker is not None


def _default_workload(plan: Plan, expect: Expectation) -> PluginSpec:
    """Returns the target's first workload, as `run` does, unless only the plan's default one suits the expectation."""
    try:
        offer = offer_of(plan.target)
        first = PluginSpec(name=first_workload(plan.target))
        listed = [
            make("workloads", workload, concurrency=plan.concurrency).expectations
            for workload in (first, plan.workload)
        ]
    except UsageError:
        return plan.workload  # `resolve` reports the error with its field
    suits_first, suits_default = (plugins.spelled("checkers", expect.name) in names for names in listed)
    if suits_default and not suits_first and offer.can_run(plan.workload.name):
        return plan.workload
    return first


def _doubled(namesakes: list[_Claim], names: expansion.CaseNames) -> Iterator[PlanError]:
    """Yields an error for each claim that repeats a written ID, or whose case has the name of an earlier case."""
    with_written_id = [claim for claim in namesakes if claim.has_written_id]
    for claim in with_written_id[1:]:
        yield _needs_id(claim, f"duplicate id {claim.entry.id!r}, first used on line {with_written_id[0].line}")
    if len(with_written_id) > 1:
        return
    owners: dict[str, _Claim] = {}
    for claim in namesakes:
        taken = [name for name in names.within(claim.scope) if owners.setdefault(name, claim) is not claim]
        if taken:
            yield _named_alike(claim, owners[taken[0]].line, taken[0])


def _named_alike(claim: _Claim, other_line: int, name: str) -> PlanError:
    return _needs_id(claim, f"this claim and that on line {other_line} would both be named {name!r}")


def _needs_id(claim: _Claim, problem: str) -> PlanError:
    return claim.document.error(f"{problem}: give each claim its own `id`", ("claims", claim.place, "id"))


def _all(mistakes: list[PlanError]) -> PlanError:
    mistakes = sorted(mistakes, key=lambda mistake: mistake.line or 0)
    # An error in `defaults` recurs for every claim that inherits it, so duplicates are removed.
    joined = PlanError("\n".join(dict.fromkeys(str(mistake) for mistake in mistakes)))
    joined.file, joined.line = mistakes[0].file, mistakes[0].line
    return joined


# Adds a failure to a claims file, so that the gate keeps running the variations of its plan.

_FOLDER = "regressions"
_OF_THE_CLAIM = {"target", "names", "load_seed", "branch"}
"""The fields that the stored plan omits, because the claim or the variation sets them."""


def add(file: Path, failure: KnownFailure, plan: Plan, target: Any, seeds: int) -> str:
    """Appends a claim to a claims file, which may be new, and stores its plan beside it. Returns the claim's id.

    `target` is written as in a plan; a file name is relative to the working directory. The other expectations of `plan`
    must hold too. The rest of the file is kept as it is. Raises `UsageError`, and then changes nothing.
    """
    known = {case.claim for case in load(file)} if file.exists() else set()
    stem = "regression-" + re.sub(r"[^a-z0-9]+", "-", (failure.subject or failure.claim).lower())[:48].strip("-")
    names = (stem if number == 1 else f"{stem}-{number}" for number in count(1))
    id = next(name for name in names if name not in known and not (file.parent / _FOLDER / f"{name}.yaml").exists())
    word, options = name_and_options(target)
    if is_target_file(word) or "/" in word:
        word = os.path.join(os.curdir, os.path.relpath(word, file.parent))  # noqa: PTH118 - Path drops the "./"
        target = shortest_spelling(word, options)
    elif program := options.get(PROGRAM):
        folder = os.path.relpath(program["folder"], file.parent.resolve())
        target = shortest_spelling(word, options | {PROGRAM: program | {"folder": folder}})
    stored = Path(_FOLDER, f"{id}.yaml")
    claim = {"id": id, "target": references.pinned(target, {}), "plan": str(stored)}
    claim["expect"] = _expectation(failure)
    claim |= {"subject": failure.subject} if failure.subject else {}
    claim |= {"test": failure.cause} if failure.is_test else {}
    claim["seeds"] = seeds
    (file.parent / _FOLDER).mkdir(parents=True, exist_ok=True)
    draft = file.with_name(f".{file.name}.part")
    try:
        files.write(file.parent / stored, _text(failure, plan))
        files.write(draft, _with_claim(yaml_files.read_text(file) if file.exists() else None, claim))
        load(draft)
        files.write(file, draft.read_text(encoding="utf-8"))
    except SplitbrainError as problem:
        (file.parent / stored).unlink(missing_ok=True)
        raise UsageError(f"cannot add the claim to {file}: {str(problem).replace(str(draft), str(file))}") from None
    finally:
        draft.unlink(missing_ok=True)
    return id


def _expectation(failure: KnownFailure) -> Any:
    if not failure.must_be_reached:
        return failure.expect
    expect = Expectation.parse(failure.expect)
    return {expect.name: {**expect.options, "must_reach": failure.subject}}


def _text(failure: KnownFailure, plan: Plan) -> str:
    """Returns the contents of the stored plan."""
    others = [expect for expect in plan.expect if expect != failure.expect]
    plan = plan.model_copy(update={"expect": others})
    stated = {"workload", "nodes", "concurrency", "arrivals"}  # their defaults depend on the target or the claim
    fields = plan.model_dump(include=stated) | plan.model_dump(exclude_defaults=True)
    omitted = _OF_THE_CLAIM | ({"nodes"} if needed_nodes(plan.target) else set())  # a service may be added
    return plan_text({name: value for name, value in fields.items() if name not in omitted})


def _with_claim(text: str | None, claim: dict[str, Any]) -> str:
    """Inserts a claim before the first one. The end of a block list is hard to tell from the comments that follow."""
    entry = yaml.safe_dump(claim, default_flow_style=True, sort_keys=False, width=1 << 30).strip()
    if text is None:
        return f"claims:\n  - {entry}\n"
    root: Any = yaml.compose(text, yaml.SafeLoader)
    claims = next(value for key, value in root.value if key.value in ("claims", *SYNONYMS["claims"]))
    if not isinstance(claims, yaml.SequenceNode):
        raise UsageError("--add-to needs a file whose claims are a list: write `claims: [...]`")
    at, column = claims.start_mark.index, claims.start_mark.column
    if claims.flow_style:
        return f"{text[: at + 1]}{entry}, {text[at + 1 :]}"
    return f"{text[:at]}- {entry}\n{' ' * column}{text[at:]}"
