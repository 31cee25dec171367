"""Brings the plans and claims files of earlier releases into today's form, and says what their runs and gates did.

A plan always runs in today's way. Only a stored run is judged by what its own release recorded.
"""

import logging
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import date
from pathlib import Path
from typing import TYPE_CHECKING, Any, NotRequired, TypedDict

from splitbrain import __version__
from splitbrain.harness.basics import arch, yaml_files
from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.json_types import Json, JsonObject
from splitbrain.harness.contracts.checker import Expectation
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.gate import CaseDocument, ViolationDocument
from splitbrain.harness.documents.run import ClaimDocument, RunDocument
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.history.events import WORKS_AGAIN
from splitbrain.harness.history.faults import family_of
from splitbrain.harness.plans import syntax
from splitbrain.harness.plans.inputs import REVISION, Inputs
from splitbrain.harness.plans.regions import GROUPS
from splitbrain.harness.plans.script import TURNS, Entry, by_id, number_of, with_ids, within_load

if TYPE_CHECKING:
    from splitbrain.harness.plans.plan import Plan

_log = logging.getLogger("splitbrain")

_SWITCHES = ("extra_reads", "systematic_crashes", "track_primary")
"""The fields with which a plan of 0.7.0 to 0.9.0 could turn off a part of a run."""

_BEFORE_THE_FIELD = {"arrivals": "adaptive", "patience": 0.0, "statements": []}
"""The value that describes what a run did before plans had the field."""

_UNHASHED = {"patience", "served_min", "await_failovers", "statements", "recovery_check", "ideals"}
"""The fields that plans gained after gates had begun to store hashes of them."""

_LOST_WRITES = "lost-writes"

FORMER_RATE_FILE = "failure-rate.json"
"""The file in a run directory in which releases up to 0.8.0 stored the rate of a failure."""

UNRECORDED_REVISION = 3
"""The revision of the simulators in the only release that stored rates without one."""

_UNUSED_OPTIONS_REVISION = 6
"""The first revision with which an option that has no effect on a test's fault is refused."""

_EVERY_NODE_REVISION = 8
"""The first revision in which a run waits for a lagging node even without `extra_reads`."""

_CONTROL_RUN_REVISION = 10
"""The first revision in which a control run decides whether a system has recovered."""


def without_switches(fields: Any) -> Any:
    """Returns the fields of a plan or a claim without those that selected an old rule."""
    if not isinstance(fields, Mapping):
        return fields
    kept = {name: value for name, value in fields.items() if str(name).replace("-", "_") not in _SWITCHES}
    claims = {name: _without_discarded(kept[name]) for name in ("expect", "target") if name in kept}
    return kept | claims


def _without_discarded(value: Any, key: object = None) -> Any:
    """Removes the option `discarded` from each claim `lost-writes`, also within the contents of a target file."""
    if isinstance(value, list):
        return [_without_discarded(item) for item in value]
    if not isinstance(value, dict):
        return value
    if str(key).replace("_", "-") == _LOST_WRITES:
        return {name: option for name, option in value.items() if name != "discarded"}
    return {name: _without_discarded(item, name) for name, item in value.items()}


def with_script(plan: Plan) -> Plan:
    """Moves the faults of `fault_times` to the script, where they keep their IDs and draws. Raises `ValueError`."""
    if not plan.fault_times:
        return plan
    families = set(map(family_of, plan.fault_times))
    if doubled := [entry.family for entry in plan.script if entry.family in families]:
        raise ValueError(f"`fault_times` also lists faults of {doubled[0]}: move them to the script")
    turns = {part.name: part.options[TURNS] for part in plan.nemeses if _has_turns(part.options)}
    script = by_id(plan.script)
    for id, time in sorted(plan.fault_times.items(), key=lambda item: (item[1].at, item[0])):
        cycle = turns.get(family_of(id), [{}])
        options = cycle[(number_of(id) - 1) % len(cycle)]
        script[id] = Entry.of(family_of(id), options, at_s=time.at, lasts_s=time.lasts).as_converted()
    nemeses = [
        part.model_copy(update={"options": {name: value for name, value in part.options.items() if name != TURNS}})
        if part.name in families.intersection(turns)
        else part
        for part in plan.nemeses
    ]
    converted = plan.model_copy(update={"nemeses": nemeses, "script": with_ids(script), "fault_times": {}})
    trimmed = within_load(converted)
    # A user who would lose a whole family gets the script's message about the end of the load.
    is_generated = syntax.is_generated_plan(dict.fromkeys(plan.model_fields_set))
    return trimmed if is_generated or trimmed.families == converted.families else converted


def _has_turns(options: Mapping[str, Any]) -> bool:
    turns = options.get(TURNS)
    return isinstance(turns, list) and bool(turns) and all(isinstance(turn, dict) for turn in turns)


def with_todays_wait(plan: Plan) -> Plan:
    """Returns the plan of a stored test without a `patience` of 0 that nobody has chosen.

    Releases 0.6.0 and 0.7.0 wrote it, together with a `served_min` of 0, into every test that they derived from an
    older run. Today, every final read counts, so that plan would fail a correct system whose standby lags.
    """
    is_inherited = plan.patience == 0 and plan.served_min == 0
    return plan.model_copy(update={"patience": None}) if is_inherited else plan


def runs_differently(fields: Mapping[str, Any]) -> bool:
    """Returns whether a complete plan with these fields now runs in another way than when it was stored."""
    return not _BEFORE_THE_FIELD.keys() <= fields.keys() or not all(fields.get(name, True) for name in _SWITCHES)


def todays_rate(fields: JsonObject, revision: int, plan: Plan) -> tuple[JsonObject, int]:
    """Returns the fields of a stored rate's `plan`, and its revision, which is today's only if the counts hold."""
    if revision != REVISION and with_todays_wait(plan) != plan:
        fields = {**fields, "patience": None}
    if runs_differently(fields):
        return fields, UNRECORDED_REVISION
    return fields, revision if plan.cluster.name == "sim" else REVISION


def as_hashed(plan: Plan, stated: frozenset[str]) -> tuple[dict[str, Any], list[str]]:
    """Returns a claim's plan and the names of its `stated` fields as every release has hashed them."""
    fields: dict[str, Any] = {}
    for name, value in plan.model_dump(exclude=_UNHASHED).items():
        fields |= {name: value, "fault_times": {}} if name == "faults" else {name: value}
    return fields, sorted(stated - _UNHASHED)


def unnamed_nodes(plan: Plan, planned_nodes: int, file: Path) -> str:
    """Returns why the faults of a regression test may have moved to other nodes, or an empty string.

    With `fault_times`, the seed selects a service by its position, and the plan records only the number of its nodes.
    If the number is unchanged, this only warns.
    """
    families = {entry.family for entry in plan.script if entry.is_converted}
    is_left_to_seed = any(not _names_nodes(part.options) for part in plan.nemeses if part.name in families)
    if len(plan.names) < 2 or not is_left_to_seed:
        return ""
    unnamed = f"{file} does not name the nodes of its faults"
    advice = "measure them again with `splitbrain verify RUN --add-to`, or set `targets`"
    if plan.nodes != planned_nodes:
        return f"{unnamed}, and the number of nodes has changed from {planned_nodes} to {plan.nodes}: {advice}"
    _log.warning("note: %s, so they depend on the order of the services: %s", unnamed, advice)
    return ""


def _names_nodes(options: Mapping[str, Any]) -> bool:
    targets = options.get("targets")
    is_listed = isinstance(targets, list) and all(name not in GROUPS for name in targets)
    return is_listed or targets in ("all", ["all"]) or {"callers", "callees"} <= options.keys()


@dataclass(frozen=True, slots=True)
class Recording:
    """How a stored run differs from a run of the same plan today. The defaults describe a run of today."""

    settings: Mapping[str, Any] = field(default_factory=dict)
    """The values that the run had for the fields which its plan lacks."""
    compares_copies: bool = True
    has_systematic_crashes: bool = True
    """If false, power losses spared /tmp and /var/tmp, and their outcomes were random."""
    may_excuse_lag: bool = False
    """Whether the run may have ended without waiting for a lagging node. Its history shows whether it did."""
    optional_faults: frozenset[str] = frozenset()
    """The faults of the script that a pass did not need."""
    verdicts: tuple[ClaimDocument, ...] = ()
    """The recorded verdicts that stand, because today's rules cannot repeat them."""
    outage: str = ""
    """The outage that the run has recorded, in the words of its release."""


def recording_of(folder: RunFolder) -> Recording:
    """Reads what a stored run did. Raises `UsageError`."""
    inputs = Inputs.read(folder)
    revision = inputs.revision if inputs else 0
    fields = yaml_files.read(folder.plan).value if folder.plan.exists() else {}
    is_early = bool(fields) and revision < _EVERY_NODE_REVISION
    standing = set()
    if revision < _CONTROL_RUN_REVISION:
        standing.add(WORKS_AGAIN)
    if _without_discarded(fields) != fields:
        standing.add(_LOST_WRITES)
    claims: list[ClaimDocument] = []
    with suppress(UsageError):  # judging again is the remedy for a missing or damaged file
        claims = list(reading.read(RunDocument, folder.verdict)["claims"]) if standing else []
    outages = (claim["coverage"].get("why", "") for claim in claims if claim["coverage"].get("outage"))
    compares_copies = bool(fields.get("extra_reads", not is_early))
    return Recording(
        settings={name: value for name, value in _BEFORE_THE_FIELD.items() if is_early and name not in fields},
        compares_copies=compares_copies,
        has_systematic_crashes=bool(fields.get("systematic_crashes", not is_early)),
        may_excuse_lag=is_early and not compares_copies,
        optional_faults=frozenset(fields.get("fault_times") or ()),
        verdicts=tuple(
            claim | {"expect": Expectation.parse(_without_discarded(claim["expect"])).to_json()}
            for claim in claims
            if claim["verdict"] != "error" and claim["expect"] and _checker_of(claim) in standing
        ),
        outage=next(outages, "") if WORKS_AGAIN in standing else "",
    )


def _checker_of(claim: ClaimDocument) -> str:
    return Expectation.parse(claim["expect"]).name.replace("_", "-")


_OF_CASE = ("file", "target", "workload", "cluster", "nemeses", "expect")
_OF_VIOLATION = ("seed", "choice", "anomaly", "subject", "causes")
"""The fields that a remembered failure takes over."""


class _GateResult(TypedDict):
    """Each case is validated by itself, because damage to one must not hide the failure of another."""

    cases: list[Json]
    earlier_failures: NotRequired[Json]


def failures_in_result(file: Path) -> tuple[list[JsonObject], list[str]]:
    """Returns the failures in the result of a gate up to release 0.5, which had no other memory, and each damaged case.

    A failure has the fields of a file in `gates/failures/`.
    """
    try:
        result = reading.read(_GateResult, file)
        found = date.fromtimestamp(file.stat().st_mtime)
    except OSError, ValueError:  # `serve` reports a damaged result
        return [], []
    failures, defects = [], []
    for number, stored in enumerate([] if "earlier_failures" in result else result["cases"], 1):
        try:
            case = reading.validate(CaseDocument, stored, f"{file}, case {number}")
        except ValueError as problem:
            defects.append(str(problem))
            continue
        replayed = next((violation for violation in case["known"] if violation.get("replayed")), None)
        if shown := (case["verdict"] == "fail" and case["shown"]) or replayed:
            failures.append(_remembered(case, shown, found))
    return failures, defects


def _remembered(case: CaseDocument, shown: ViolationDocument, found: date) -> JsonObject:
    fields: dict[str, Json] = {"choice": None, "subject": "", "causes": [], **case, **shown}
    return {name: fields[name] for name in _OF_CASE + _OF_VIOLATION} | {"case": case["name"], "found": str(found)}


def allows_unused_options(inputs: Inputs) -> bool:
    """Returns whether the release of a run let a test give its faults options without effect."""
    return inputs.revision < _UNUSED_OPTIONS_REVISION


def architecture_of(inputs: Inputs | None) -> str:
    """The releases that recorded no architecture could simulate programs only on x86-64."""
    return (inputs and inputs.architecture) or arch.X86_64.name


def has_target_options(inputs: Inputs | None) -> bool:
    """Returns whether a run has recorded the options of its target file. They came with the field `script`."""
    return inputs is not None and "script" in inputs.plan


def other_version(folder: RunFolder) -> str:
    """Names the splitbrain that recorded a run, or returns "" if it is this one. Raises `UsageError`."""
    inputs = Inputs.read(folder)
    if inputs is None:
        return "an earlier version of splitbrain"
    return "" if (inputs.version, inputs.revision) == (__version__, REVISION) else inputs.recorder
