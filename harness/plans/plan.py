"""The plan: all the settings that determine a run, validated before anything starts.

A plan comes from a YAML file, the command line, or both; the command line takes precedence. The plan stored in a run
directory includes all defaults, so the directory alone is enough to replay the run.
"""

import re
import secrets
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Annotated, Any, Final, Literal

from pydantic import (
    AfterValidator,
    BeforeValidator,
    Field,
    PlainSerializer,
    PrivateAttr,
    SerializerFunctionWrapHandler,
    ValidationError,
    field_validator,
    model_serializer,
    model_validator,
)

from splitbrain.harness.basics import plugins, yaml_files
from splitbrain.harness.basics.errors import PlanError, SplitbrainError, UsageError
from splitbrain.harness.basics.options import Option, ReadAs, Record, options_of, spelled_options, why_options_misfit
from splitbrain.harness.basics.plugins import adapted
from splitbrain.harness.basics.text import known_spelling, without_synonyms
from splitbrain.harness.basics.units import duration_s, format_size, size_bytes
from splitbrain.harness.basics.yaml_files import Document, Duration, Strict
from splitbrain.harness.contracts.checker import Expectation
from splitbrain.harness.contracts.quotas import Quotas
from splitbrain.harness.contracts.target import Target
from splitbrain.harness.history import operation
from splitbrain.harness.history.events import Arrivals, Form, RecoveryCheck
from splitbrain.harness.images.downloads import Package
from splitbrain.harness.plans import inputs, migrations, script, syntax, targets
from splitbrain.harness.plans import script as plans_script
from splitbrain.harness.plans.capacity import Capacity, Origin
from splitbrain.harness.plans.operations import STEPS_MAX, Step
from splitbrain.harness.plans.regions import Regions, node_count, remember_lines
from splitbrain.harness.plans.syntax import name_and_options
from splitbrain.harness.plans.targets import SCENARIO, defining_option, make_described
from splitbrain.harness.secrets import references
from splitbrain.harness.secrets.confidential import SECRETS, Confidential

BEFORE_SETUP: Final = "before-setup"
"""The nodes begin with the disks of an earlier start, but the setup steps and one-shot nodes run in each run.

They run exactly once, as without reused disks, so their effects need be neither durable nor repeatable.
"""

DiskReuse = bool | Literal["before-setup"]
"""With `True`, the disks also have the effects of the setup steps, which the run skips."""


# Derives the types of a plugin's options from its signature, for parsing YAML (see `basics.options`).


def record_of(options: Iterable[Option]) -> Record:
    """Returns the type of a mapping with the given options."""
    return Record({option.name: option.annotation for option in options})


def _options(kind: str, name: str) -> Record:
    try:
        if kind == "targets" and targets.is_target_file(name):
            return Record(targets.field_types())
        return record_of(options_of(plugins.load(kind, plugins.spelled(kind, name.partition("@")[0]))))
    except SplitbrainError, TypeError, ValueError:  # reported when the plugin is created
        return Record({})


def _plugin(kind: str, raw: Any) -> Any:
    """Returns the type for parsing a plugin, written as `raft`, `{name: raft, ...}` or `{raft: {...}}`."""
    if not isinstance(raw, Mapping):
        return Any
    if "name" not in raw:
        return Record({name: _options(kind, name) for name in raw if isinstance(name, str)})
    if kind == "targets" and isinstance(raw.get(targets.PROGRAM), Mapping):
        return Record({"name": str, targets.PROGRAM: Record(targets.field_types())})
    options = _options(kind, str(raw["name"]))
    return Record({**options.fields, "name": str, "options": options})


def _expectation(raw: Any) -> Any:
    """Returns the type for parsing an expectation, such as `{availability: {min: 0.99}}` or `{not: ...}`."""
    if not isinstance(raw, Mapping):
        return Any
    return Record(
        {
            name: EXPECTATION if name == "not" else _options("checkers", name) if isinstance(inner, Mapping) else float
            for name, inner in raw.items()
            if isinstance(name, str)
        }
    )


TARGET, CLUSTER, WORKLOAD, NEMESIS = (
    ReadAs(partial(_plugin, kind)) for kind in ("targets", "clusters", "workloads", "nemeses")
)
EXPECTATION = Annotated[Any, ReadAs(_expectation)]


# A plugin as a plan names it, and the call of its factory, to which alone its secrets are revealed.
#
# A plan takes defaults from its target, so targets are created here, below `plan`. `factories` creates any plugin.


class PluginSpec(Strict):
    """A plugin name with its options, written as `raft`, `{name: raft, ...}` or `{raft: {...}}`."""

    name: str
    options: dict[str, Any] = {}

    @classmethod
    def of(cls, raw: object) -> PluginSpec:
        """Parses any of the forms that a plan may use. Raises `ValueError`."""
        if isinstance(raw, PluginSpec):
            return raw
        name, options = name_and_options(raw)
        return cls(name=name, options=options)

    def plain(self) -> Any:
        """Returns the shortest form that a plan may use for this plugin and its options."""
        return {"name": self.name} | self.options if self.options else self.name


def make_target(part: PluginSpec, **given: Any) -> Target:
    """Creates a target with its options from the plan. Raises `UsageError` for an invalid option."""
    if SCENARIO in part.options:
        part = part.model_copy(update={"options": targets.system_options(part.options)})
    if targets.defining_option(part.options):
        with revealed_options(part, in_templates=True) as revealed:
            return targets.make_described(part.name, {name: one for name, one in revealed.items() if name != SECRETS})
    if "@" in part.name:  # etcd@3.5.1 is short for the option `version`
        name, _, version = part.name.partition("@")
        part = part.model_copy(update={"name": name, "options": {**part.options, "version": version}})
    return adapted(call_factory(plugins.load("targets", part.name), part, **given), Target)


def call_factory(factory: Callable[..., Any], part: PluginSpec, **given: Any) -> Any:
    """Calls a plugin factory with its options from the plan. Raises `UsageError` for an invalid option."""
    part = part.model_copy(update={"options": spelled_options(factory, part.options)})
    with revealed_options(part) as revealed:
        if why := why_options_misfit(part.name, factory, given, revealed):
            raise UsageError(why)
        try:
            return factory(**given, **revealed)
        except TypeError as problem:  # an option has a type that the plugin did not expect or validate
            raise UsageError(f"invalid options {part.options} for {part.name}: {problem}") from problem
        except Exception:  # the plugin may have been given a reference in place of its value
            Confidential.of(part.options).require()
            raise


@contextmanager
def revealed_options(part: PluginSpec, *, in_templates: bool = False) -> Iterator[dict[str, Any]]:
    """Yields a plugin's options with their secrets, and masks the secrets in a `UsageError` from the `with` block."""
    confidential = Confidential.of(part.options)
    try:
        yield confidential.reveal(part.options, in_templates=in_templates)
    except UsageError as problem:
        if (hidden := confidential.hide(str(problem))) == str(problem):
            raise
        raise UsageError(hidden) from None


NODES_MAX = 100
CONCURRENCY_MAX = 10_000

_USUAL_WAIT_S = 90.0
"""The time for which the default CPU quota lets a fault wait for a failover."""

_FAULT_ID = re.compile(r"[a-z][a-z-]*-[1-9][0-9]{0,5}")


def _bytes(value: object) -> int:
    try:
        return size_bytes(value)
    except UsageError as problem:
        raise ValueError(str(problem)) from None


def fault_id(text: str) -> str:
    """Returns `text` if it is a valid fault id. Raises `ValueError` otherwise."""
    if not _FAULT_ID.fullmatch(text):
        raise ValueError("expected a fault family and number, such as partition-2")
    return text


Size = Annotated[int, BeforeValidator(_bytes)]
FaultId = Annotated[str, AfterValidator(fault_id)]


NamedPart = Annotated[PluginSpec, BeforeValidator(PluginSpec.of), PlainSerializer(PluginSpec.plain)]


class CheckBudget(Strict):
    """The total time and memory that the checkers may use."""

    check: Duration = 60.0
    memory: Size = 4 << 30


_SERVED_MIN = 0.2
"""A client that is not led to the right shards gets a tenth of its transactions through, or less. A correct system has
no reason to fail any of those that count, so the limit is generous."""


class FaultTime(Strict):
    """The start time and duration of a fault. The start time counts from the beginning of the load phase."""

    at: Duration
    lasts: Duration


class Branch(Strict):
    """The time in the history from which a simulated run continues with another load seed."""

    at: Duration
    load_seed: int = Field(ge=0, lt=1 << 63)


class Plan(Strict):
    """The settings of a run. Durations are in seconds.

    - `expect`: the claims to check. If empty, the target's own claims for the workload are checked.
    - `skip`: the IDs of the target's claims that this run does not check.
    - `ideals`: expectations that are checked beside the target's own claims, and so only if `expect` is empty.
    - `first_node`: the number in the first node's name. Programs written for Maelstrom may expect n0.
    - `names`: the node names of a target that names its own nodes. Set when the plan is resolved.
    - `regions`: the nodes or roles of each region, and the round trips between regions.
    - `capacity`: the requests a second that each role or node answers in a simulation. It replaces the target's.
    - `arrivals`: `fixed` sends requests at times that do not depend on the target, and counts a request that finds no
      free client as unserved. With `adaptive`, a request waits for any free client. `sustained` adds temporary
      clients to a node whose own clients all hang. `racing` also follows some writes with a rival write and a read.
    - `value_size`: the number of bytes to which each value of the workload is padded. 0 sends plain integers.
    - `statements`: the forms that SQL clients mix with their plain statements. By default, the seed chooses them.
    - `quotas`: what the nodes may use of the host.
    - `stop_on_violation`: ends the load when a claim that can be checked during the run is violated. Faults are still
      healed, and the final reads still run.
    - `recovery`: the time after the last heal within which the system must recover. The claim `works-again` is checked,
      and it is the default of `patience`. A plan that sets it to 0 has neither.
    - `patience`: the time after the last heal for which the final reads are repeated while the system has not settled.
      Unlike `recovery`, it claims nothing about the service. By default, it is 90 s, or more for a slow target.
    - `recovery_check`: how far the load goes on after the faults for errors that are too few to rule out chance.
      With `busy`, it goes on with its writes even if it has ended during a fault.
    - `served_min`: the share of operations that must succeed for a pass, of those that have no known reason to fail.
    - `keep_quorum`: skips any fault that would leave no quorum, taking the active faults into account. A quorum exists
      while more than half of the nodes are up and can reach a majority.
    - `watchdog`: restarts services that crash on their own.
    - `await_recovery`: the longest time for which a fault schedule waits until the system serves requests again. 0
      disables waiting.
    - `await_failovers`: the number of scheduled faults that are held until a failover, like an entry of `script` with
      `until: failover`. They are spread over `time`, and are faults that take the primary away but leave a quorum.
    - `extend`: the longest time by which the load is extended while the run lacks the coverage for a pass.
    - `rehearse`: makes each operation once before the load, and ends the run if the system keeps rejecting one.
    - `infer_leader`: infers the leader from the traffic between nodes if the target reports none.
    - `reuse_disks`: simulated programs begin with the disks of an earlier start and setup, and skip the setup steps.
      With `before-setup`, the disks are from before the setup, which then runs as usual.
    - `warm_up`: the part of `time` before the schedules of `nemeses` begin. It does not delay a script.
    - `script`: faults at given times. A family in the script injects no other faults, and needs no entry in `nemeses`.
    - `operations`: the clients' operations at given times, in place of those that the workload would draw.
    - `faults`: if not empty, the only faults to inject, such as `partition-2`. The other faults keep their time slots.
    - `fault_times`: the older form of a script. Reading moves its faults to `script`, so it is always empty.
    - `load_seed`: the seed of everything except the faults, so that the same faults can be combined with another load.
      Defaults to `seed`.
    - `branch`: replaces the load seed in the middle of a simulated run.
    - `packages`: programs to download from public registries and use instead of the installed ones.
    """

    target: Annotated[NamedPart, TARGET]
    cluster: Annotated[NamedPart, CLUSTER] = PluginSpec(name="sim")
    nodes: int = Field(5, ge=1, le=NODES_MAX)
    first_node: int = Field(1, ge=0, le=1)
    names: list[str] = []
    regions: Regions = {}
    capacity: Capacity | None = None
    workload: Annotated[NamedPart, WORKLOAD] = PluginSpec(name="register")
    arrivals: Arrivals = "sustained"
    value_size: Size = 0
    statements: list[Form] | None = None
    concurrency: int = Field(10, ge=1, le=CONCURRENCY_MAX)
    nemeses: list[Annotated[NamedPart, NEMESIS]] = []
    script: list[Annotated[plans_script.Entry, NEMESIS]] = Field([], max_length=plans_script.ENTRIES_MAX)
    operations: list[Step] | None = Field(None, max_length=STEPS_MAX)
    faults: list[FaultId] = []
    fault_times: dict[FaultId, FaultTime] = Field({}, exclude=True)
    time: Duration = 60.0
    warm_up: Duration = 0.0
    timeout: Duration = Field(2.0, gt=0)
    settle: Duration = 5.0
    recovery: Duration = 0.0
    patience: Duration | None = None
    recovery_check: RecoveryCheck = "usual"
    served_min: float = Field(_SERVED_MIN, ge=0, le=1)
    seed: int = Field(ge=0, lt=1 << 63)
    load_seed: int | None = Field(None, ge=0, lt=1 << 63)
    branch: Branch | None = None
    expect: list[EXPECTATION] = []
    skip: list[str] = []
    ideals: list[EXPECTATION] = []
    budget: CheckBudget = CheckBudget()
    quotas: Quotas = Quotas()
    stop_on_violation: bool = False
    keep_quorum: bool = False
    watchdog: bool = False
    await_recovery: Duration = 0.0
    await_failovers: int = Field(0, ge=0, le=100)
    extend: Duration = 0.0
    rehearse: bool = False
    infer_leader: bool = False
    reuse_disks: DiskReuse = False
    packages: list[Annotated[Package, PlainSerializer(Package.plain)]] = []
    _capacity_origin: Origin = PrivateAttr(Origin())

    @model_serializer(mode="wrap")
    def _without_unused_fields(self, serialize: SerializerFunctionWrapHandler) -> Any:
        """Keeps the text of a plan without the newer fields, by whose hash a gate recognizes its stored plans."""
        is_unused = {"capacity": self.capacity is None, "rehearse": not self.rehearse, "warm_up": not self.warm_up}
        is_unused["operations"] = self.operations is None
        return {name: value for name, value in serialize(self).items() if not is_unused.get(name)}

    _absent_bytecode: Mapping[str, list[str]] = {}
    """`Inputs.absent_bytecode` of the run that this plan repeats. It is no setting, and is not stored with the plan."""
    _jar_times: Mapping[str, int | None] = {}
    """`Inputs.jar_times` of that run."""
    _allows_unused_options: bool = False
    """Whether that run is from a release that let a test give its faults options without effect."""

    @model_validator(mode="before")
    @classmethod
    def _defaults_of_a_target_file(cls, fields: Any) -> Any:
        """Takes the default workload and number of nodes from the target file.

        The target may not support the usual defaults.
        """
        if isinstance(fields, Mapping) and not {"workload", "nodes"} <= fields.keys():
            return {**plan_defaults(fields.get("target")), **fields}
        return fields

    @model_validator(mode="before")
    @classmethod
    def _default_nodes(cls, fields: Any) -> Any:
        """Takes the default number of nodes from the hosts or the regions. Runs before the validator above."""
        if not isinstance(fields, Mapping):
            return fields
        nodes = len(_machines(fields.get("cluster"))) or node_count(fields.get("regions"))
        return {"nodes": nodes, **fields} if nodes else fields

    @model_validator(mode="before")
    @classmethod
    def _default_patience(cls, fields: Any) -> Any:
        return _with_implied_patience(fields) if isinstance(fields, Mapping) else fields

    @model_validator(mode="before")
    @classmethod
    def _without_switches(cls, fields: Any) -> Any:
        return migrations.without_switches(fields)

    @model_validator(mode="after")
    def _with_script(self) -> Plan:
        return migrations.with_script(self)

    @field_validator("nemeses")
    @classmethod
    def _each_family_once(cls, nemeses: list[PluginSpec]) -> list[PluginSpec]:
        names = [part.name for part in nemeses]
        if doubled := sorted({name for name in names if names.count(name) > 1}):
            raise ValueError(f"{doubled[0]} is named twice; put all of its options in one entry")
        return nemeses

    @field_validator("value_size")
    @classmethod
    def _payload_size(cls, size: int) -> int:
        if size and not operation.SIZE_MIN <= size <= operation.SIZE_MAX:
            raise ValueError(
                f"expected a size from {format_size(operation.SIZE_MIN)} to {format_size(operation.SIZE_MAX)}"
            )
        return size

    @field_validator("expect", "ideals")
    @classmethod
    def _expectations(cls, raw: list[Any]) -> list[Any]:
        for item in raw:
            try:
                Expectation.parse(item)
            except UsageError as problem:
                raise ValueError(str(problem)) from None
        return raw

    @property
    def node_names(self) -> list[str]:
        """The node names. Unless `names` is set, nodes are numbered from `first_node`, as in n1, n2, n3."""
        return list(self.names) or [f"n{number}" for number in range(self.first_node, self.first_node + self.nodes)]

    @property
    def families(self) -> list[str]:
        """The fault families that the plan injects, in plan order."""
        return list(dict.fromkeys([*(part.name for part in self.nemeses), *(entry.family for entry in self.script)]))

    @property
    def timed_faults(self) -> dict[str, FaultTime]:
        """The times of the faults that do not follow a schedule, by their IDs."""
        scripted = plans_script.by_id(self.script).items()
        return {id: FaultTime(at=entry.at, lasts=entry.lasts) for id, entry in scripted}

    @property
    def failover_waits(self) -> int:
        """The most faults that are held until a failover."""
        return self.await_failovers + sum(entry.until is not None for entry in self.script)

    @property
    def quotas_of_run(self) -> Quotas:
        """The quotas, with the default CPU quota for the plan's duration."""
        return self.quotas.for_load(self.time + self.extend + self.failover_waits * (self.patience or _USUAL_WAIT_S))

    def with_quotas(self, settings: Mapping[str, Any]) -> Plan:
        """Returns the plan with some of its quotas replaced by valid `settings`."""
        return self.model_copy(update={"quotas": self.quotas.changed(settings)}) if settings else self

    @classmethod
    def build(cls, overrides: Mapping[str, Any], file: Path | None = None) -> Plan:
        """Builds a plan from an optional YAML file and overriding fields.

        Generates a random seed if none is given. Raises `PlanError`.
        """
        document = yaml_files.read(file, cls) if file else None
        if document and not isinstance(document.value, dict):
            raise document.error("a plan is a mapping of fields, such as target: raft")
        recorded = inputs.recorded_inputs(document) if document else None
        document = document and inputs.relocated_plan(document)
        fields = fields_of(document, _with_implied_patience(overrides))
        if recorded and recorded.secrets:
            fields |= _with_recorded_secrets(fields, recorded.secrets)
        fields.setdefault("seed", secrets.randbits(31))
        try:
            plan = cls.model_validate(fields)
        except ValidationError as problem:
            raise yaml_files.as_plan_error(problem, document, cls) from None
        if "script" not in overrides:
            plans_script.remember_lines(plan.script, document)
            if "nemeses" in overrides:
                _check_overridden_script(plan)
        if "capacity" not in overrides:
            plan._capacity_origin = Origin.within(document)
        if "regions" not in overrides:
            remember_lines(plan.regions, document)
        return plan

    def to_yaml(self) -> str:
        """Returns the complete plan as YAML, without the pins of its secrets. `build` parses the YAML."""
        return script.plan_text(self.model_dump())


def _with_implied_patience(fields: Mapping[str, Any]) -> Mapping[str, Any]:
    """Turns off the wait for the final reads if the fields set `recovery` to 0.

    A complete plan lists every default, so its `recovery` of 0 is no such request.
    """
    if syntax.is_complete_plan(fields):
        return fields
    with suppress(UsageError):  # the field reports its own error
        if "recovery" in fields and not duration_s(fields["recovery"]):
            return {"patience": 0, **fields}
    return fields


def _check_overridden_script(plan: Plan) -> None:
    """Refuses a script that would inject a family which `--nemesis` omits."""
    named = {part.name for part in plan.nemeses}
    for entry in plan.script:
        if entry.family not in named:
            raise entry.error(f"--nemesis omits {entry.family}: add it there, or remove this entry")


def _with_recorded_secrets(fields: Mapping[str, Any], keys: Mapping[str, str]) -> dict[str, Any]:
    """Returns the fields that name plugins, with each secret pinned to its recorded value. `keys` is by variable."""
    plugins = {name: fields[name] for name in ("target", "cluster", "workload", "nemeses", "script") if name in fields}
    names = references.variable_names(plugins)
    pinned = references.pinned(plugins, {source: keys[name] for source, name in names.items() if name in keys})
    return dict(pinned)


def _machines(cluster: object) -> list[Any]:
    """Returns the hosts listed in a plan's cluster options. By default, a plan has one node per host."""
    try:
        hosts = PluginSpec.of(cluster).options.get("hosts")
    except ValueError:
        return []
    return hosts if isinstance(hosts, list) else []


def load(file: Path) -> Plan:
    """Reads the complete plan stored in a run directory. Raises `PlanError`."""
    plan = Plan.build({}, file)
    if "seed:" not in file.read_text(encoding="utf-8"):
        raise PlanError("the plan has no seed, so the run cannot be replayed", file=str(file))
    return plan


# Combines the fields of a plan with the fields that override them, such as those of the command line.
#
# An override that names the plugin which the plan already names keeps the plan's options, and sets only its own. An
# override that names another plugin replaces the plan's, and `dropped_options` lists the options that then have no
# effect.

COMPARISON_FIELDS = ("contenders", "seeds")
"""The fields of a plan file that only `splitbrain compare` reads."""

_WITH_SYNONYMS = dict.fromkeys(("nemeses", "faults", "expect"), list[Any])
"""The fields of a plan whose synonyms a Python caller may use. Those of a file are replaced when it is read."""

_Plugin = tuple[str, dict[str, Any]]


def fields_of(document: Document | None, overrides: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the combined fields, with the contents of a target file in place of its name. Raises `UsageError`."""
    planned = document.value if document else {}
    folder = document.folder if document else Path.cwd()
    fields = with_overrides(planned, overrides, folder)
    if document and "contenders" in planned:
        if "target" not in fields:
            message = f"this plan lists contenders: name a target, or try splitbrain compare --plan {document.file}"
            raise document.error(message, ("contenders",))
        fields = {name: value for name, value in fields.items() if name not in COMPARISON_FIELDS}
    if "target" not in fields:
        return fields
    if "target" in overrides and not is_same_target(planned.get("target"), overrides["target"], folder):
        return fields | {"target": targets.expand_target(fields["target"], Path.cwd())}
    return fields | {"target": targets.expand_target(fields["target"], folder, document, ("target",))}


def with_overrides(planned: Mapping[str, Any], overrides: Mapping[str, Any], folder: Path) -> dict[str, Any]:
    """Returns the planned fields with the overrides. `folder` is the base of the plan's relative paths."""
    planned, overrides = without_synonyms(planned, _WITH_SYNONYMS), without_synonyms(overrides, _WITH_SYNONYMS)
    fields = {**planned, **overrides}
    for field in planned.keys() & overrides.keys():
        old, new = planned[field], overrides[field]
        if field == "target" and is_same_target(old, new, folder):
            fields[field] = _merged_target(old, new)
        elif field in ("cluster", "workload"):
            fields[field] = _with_planned_options(new, [old])
        elif field == "nemeses" and isinstance(old, list) and isinstance(new, list):
            fields[field] = [_with_planned_options(nemesis, old) for nemesis in new]
        elif field == "expect" and isinstance(old, list) and isinstance(new, list):
            fields[field] = [claim for named in new for claim in _planned_claims(named, old)]
    return fields


def dropped_options(planned: Mapping[str, Any], overrides: Mapping[str, Any], folder: Path) -> Iterator[str]:
    """Describes each plugin of the plan that has options and that the overrides replace with another plugin."""
    for field in ("target", "cluster", "workload", "nemeses"):
        if field not in planned or field not in overrides:
            continue
        old, new = planned[field], overrides[field]
        if field == "target":
            replaced = [] if is_same_target(old, new, folder) else [_target(old)]
        else:
            named = {plugin[0] for plugin in plugins_in(new)}
            replaced = [plugin for plugin in plugins_in(old) if plugin[0] not in named]
        for name, options in filter(None, replaced):
            if options and not targets.defining_option(options):
                yield f"{name} ({', '.join(options)})"


def is_same_target(planned: object, named: object, folder: Path) -> bool:
    """Returns whether `named` is the plan's own target, in any version and with any options."""
    old, new = _target(planned), _target(named)
    if old is None or new is None or targets.defining_option(new[1]):
        return False
    if targets.is_target_file(old[0]) or "/" in old[0]:
        return (folder / old[0]).resolve() == Path(new[0]).resolve()
    return old[0].partition("@")[0] == new[0].partition("@")[0]


def _merged_target(planned: object, named: object) -> Any:
    old_name, old_options = syntax.target_and_options(planned)
    new_name, new_options = syntax.target_and_options(_plain(named))
    if targets.is_target_file(old_name) or "/" in old_name:
        name = old_name  # relative to the plan
    elif "@" in new_name or "version" in new_options:
        name = new_name
        old_options.pop("version", None)
    else:
        name = old_name
    return syntax.shortest_spelling(name, old_options | new_options)


def _with_planned_options(named: object, planned: list[Any]) -> Any:
    for name, options in plugins_in(named):
        for planned_name, planned_options in plugins_in(planned):
            if planned_name == name:
                return syntax.shortest_spelling(name, planned_options | options)
    return named


def _planned_claims(named: object, planned: list[Any]) -> list[Any]:
    """Returns the plan's claims of the checker `named`, which have its options, or else `named` itself."""
    same = [claim for claim in planned if isinstance(claim, Mapping) and list(claim) == [known_spelling(named, claim)]]
    return same or [named]


def plugins_in(raw: object) -> Iterator[_Plugin]:
    """Yields the plugins of a field. Invalid entries are left to the validation of the plan."""
    for entry in raw if isinstance(raw, list) else [raw]:
        try:
            yield syntax.name_and_options(_plain(entry))
        except ValueError:
            continue


def _target(raw: object) -> _Plugin | None:
    try:
        return syntax.target_and_options(_plain(raw))
    except ValueError, UsageError:  # reported when the target is expanded
        return None


def _plain(raw: Any) -> Any:
    """Converts a `PluginSpec` to the form in which a plan writes it."""
    return raw.plain() if hasattr(raw, "plain") else raw


# The settings that a plan takes from its target.


def plan_defaults(target: Any) -> dict[str, Any]:
    """Returns the default `workload` and `nodes` of a target that is defined inside the plan. Returns an empty dict if
    that definition is missing or invalid."""
    options = target.get("options") or target if isinstance(target, Mapping) else getattr(target, "options", {})
    if isinstance(options, Mapping) and isinstance(scenario := options.get(SCENARIO), Mapping):
        nodes = _needed_nodes(target) or scenario.get("nodes")
        return {"workload": SCENARIO, **({"nodes": nodes} if nodes else {})}
    kind = defining_option(options) if isinstance(options, Mapping) else None
    if kind and isinstance(options[kind], Mapping):
        with suppress(UsageError):
            made = make_described("", {kind: Confidential.of(options).reveal(options[kind], in_templates=True)})
            nodes = made.nodes_needed
            return {"workload": str(made.workloads[0]), **({"nodes": nodes} if nodes else {})}
    return {}


def _needed_nodes(target: Any) -> int | None:
    try:
        return make_target(PluginSpec.of(target)).nodes_needed
    except UsageError, ValueError:  # reported when the plan is validated or resolved
        return None


# Names the fields of a plan that caused a usage error, so that the message can point to their line.


@contextmanager
def about(*fields: str) -> Iterator[None]:
    """Attaches the names of plan fields to any `UsageError` that the `with` block raises."""
    try:
        yield
    except UsageError as problem:
        problem.fields = problem.fields or fields
        raise
