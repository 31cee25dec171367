# mypy: disallow-any-explicit
"""The plans that derive from a failing run: smaller ones, more reliable ones, and those that test a cause."""

import math
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import chain, cycle, islice
from typing import NamedTuple, Protocol, TypedDict

from splitbrain.harness.basics.json_types import JsonObject
from splitbrain.harness.basics.units import format_duration
from splitbrain.harness.batch.attempts import Attempt
from splitbrain.harness.batch.evidence import RunTimes
from splitbrain.harness.batch.sent_load import SentLoad
from splitbrain.harness.contracts import abilities
from splitbrain.harness.contracts.abilities import Place
from splitbrain.harness.contracts.aimed_faults import ANY_POINT, TRIGGER
from splitbrain.harness.contracts.checker import Expectation
from splitbrain.harness.explaining.cause import FEW_FAULTS, NOISE_IN_WORDS
from splitbrain.harness.history.faults import Effect, FaultDocument, Status, family_of, installed_description
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.nemeses import PACKAGES
from splitbrain.harness.plans.operations import Step
from splitbrain.harness.plans.plan import Plan, PluginSpec
from splitbrain.harness.plans.script import Entry, by_id, number_of, with_ids, within_load
from splitbrain.harness.plans.variations import is_hit, variation, with_timed_faults

# A run that has shown a failure, and the plans that repeat it with fewer faults or a shorter load.

BUILD = {"target", "packages"}
"""The fields of a plan that select the build. A record omits them."""

_FIRST_LOAD_SEED, _SEED_WITHOUT_TRIGGER = 100, 104
"""Users choose smaller load seeds, and variations larger ones."""

_PAST_AN_OPERATION_S = 0.1
"""An operation that a fault has hit would have ended this much later, even on a slow disk."""

_MARGIN_S = 1.0
"""A load goes on for this long after the last event that it needs, which moves once a fault is left out."""


class FailingRunDocument(TypedDict):
    """A plan that has failed, without the fields that select the build. Times count from the start of its load."""

    plan: JsonObject
    faults: list[FaultDocument]
    load_s: float
    violated_s: float


@dataclass(frozen=True, slots=True)
class FailingRun:
    """A plan, and what happened when it failed. All times count from the start of the load.

    `faults` are the injected faults of the plan, in order. Those that a test injects by itself are not among them.
    """

    plan: Plan
    faults: Sequence[FaultDocument]
    load_s: float
    violated_s: float

    @classmethod
    def of(cls, plan: Plan, spans: Sequence[FaultDocument], times: RunTimes) -> FailingRun:
        """Takes the entries of faults.jsonl, whose times count from the start of the history."""
        injected = [_earlier(span, times.load_began_ns) for span in spans if span["status"] != Status.SKIPPED.value]
        return cls(
            plan,
            faults=sorted(injected, key=lambda fault: fault["injected_at_ns"]),
            load_s=(times.load_ended_ns - times.load_began_ns) / 1e9,
            violated_s=(times.violated_ns - times.load_began_ns) / 1e9,
        )

    @classmethod
    def from_json(cls, stored: FailingRunDocument, recorded: Plan) -> FailingRun:
        """Gives the stored plan the build and the inputs of the `recorded` one. Raises `ValidationError`."""
        plan = Plan.model_validate({**stored["plan"], **recorded.model_dump(include=BUILD)})
        fields = {name: value for name, value in plan if name not in BUILD}
        return cls(recorded.model_copy(update=fields), stored["faults"], stored["load_s"], stored["violated_s"])

    def to_json(self) -> FailingRunDocument:
        return {
            "plan": self.plan.model_dump(mode="json", exclude=BUILD),
            "faults": list(self.faults),
            "load_s": self.load_s,
            "violated_s": self.violated_s,
        }

    @property
    def ids(self) -> list[str]:
        return [fault["id"] for fault in self.faults]

    @property
    def families(self) -> list[str]:
        return list(dict.fromkeys(fault["family"] for fault in self.faults))

    @property
    def ids_before_violation(self) -> list[str]:
        return [fault["id"] for fault in self.faults if fault["injected_at_ns"] <= self.violated_s * 1e9]

    @property
    def triggered_ids(self) -> list[str]:
        """The faults during the load that have waited for a crash point or a log line."""
        triggered = (fault for fault in self.faults if fault["draw"].get("when") == TRIGGER)
        return [fault["id"] for fault in triggered if fault["start_ns"] > 0]

    @property
    def size(self) -> tuple[float, ...]:
        """A key that sorts the run that is easier to understand first."""
        plan, keys = self.plan, self.plan.workload.options.get("keys")
        noise = [plan.cluster.options[option] for option in noise_in(plan)]
        steps = plan.operations or ()
        return (
            len(self.faults),
            plan.nodes,
            plan.concurrency,
            plan.operations is None or any(step.is_endless for step in steps),
            len(self.triggered_ids) + plan.failover_waits,
            len(noise),
            math.inf if plan.operations is None else len(steps),
            sum(step.times or 1 for step in steps),
            keys if isinstance(keys, int) else math.inf,
            plan.time + plan.extend,
            plan.value_size,
            math.inf if plan.statements is None else len(plan.statements),
            *(math.inf if limit is True else limit for limit in noise),
        )

    def with_first_faults(self, count: int) -> Plan:
        """Returns a plan whose run is the same as this one until the first fault that it drops is due.

        The hits of a sweep must be single entries, because a sweep would choose other ones.
        """
        return self.selecting(self.ids[:count]) if count else self.with_only([])

    def selecting(self, ids: Sequence[str]) -> Plan:
        """Returns a plan that injects only some of the faults. The others keep their time slots."""
        return self.plan.model_copy(update={"faults": list(ids)})

    def with_only(self, ids: Collection[str]) -> Plan:
        """Returns a plan whose script has some of the faults, at the same times and on the same nodes."""
        return with_timed_faults(
            self.plan.model_copy(update={"faults": []}), [fault for fault in self.faults if fault["id"] in ids]
        )

    def without_trigger(self, id: str) -> Plan:
        """Returns a plan in which a fault hits the same node at about the same time, without waiting for an event.

        A drawn load gets another seed, and the steps of a script a head start. Otherwise, it would meet that event.
        """
        plan = self.with_only(self.ids)
        delay_s = 0 if plan.operations is None else _PAST_AN_OPERATION_S
        plan = plan if delay_s else plan.model_copy(update={"load_seed": _SEED_WITHOUT_TRIGGER})
        script = by_id(plan.script)
        if fault := next((fault for fault in self.faults if fault["id"] == id and id in script), None):
            options = {name: value for name, value in script[id].options.items() if name != TRIGGER}
            at_s = round(fault["start_ns"] / 1e9 + delay_s, 3)
            fields = {"at": at_s, "options": options | {"targets": list(fault["nodes"])}}
            script[id] = script[id].model_copy(update=fields)
        return plan.model_copy(update={"script": with_ids(script)})

    @property
    def end_of_violation_s(self) -> float:
        """The length of a load that ends soon after the violation. It is longer than the load if that came later."""
        return self.violated_s + _MARGIN_S

    def end_of_first_faults_s(self, count: int) -> float:
        """Returns the length of load that should show the violation if it needs only the first faults.

        A violation that only the final reads have shown does not need the load after its faults, which might hide it.
        """
        if self.violated_s <= self.load_s:
            return self.end_of_violation_s
        next_due_s = [fault["injected_at_ns"] / 1e9 for fault in self.faults[count : count + 1]]
        return max([self.end_of_faults_s(self.ids[:count]), *next_due_s])

    def end_of_faults_s(self, ids: Collection[str]) -> float:
        """Returns the length of a load that ends soon after some of the faults."""
        return max([0, *(fault["end_ns"] for fault in self.faults if fault["id"] in ids)]) / 1e9 + _MARGIN_S

    def ending_at(self, plan: Plan, load_s: float) -> Plan:
        """Returns a plan whose load ends at a time, or when the load of this run did if that is earlier."""
        whole_s = min(max(self.load_s, self.plan.time), self.plan.time + self.plan.extend)
        time_s = min(math.ceil(load_s * 10) / 10, round(whole_s, 3))
        return within_load(plan.model_copy(update={"time": time_s, "extend": 0.0}))

    def awaiting(self, plan: Plan, ids: Collection[str]) -> Plan:
        """Returns a plan whose load goes on until its faults have come, if they wait for a crash point or a request.

        Without the earlier faults, periodic work such as a compaction comes at other times. This run has seen it within
        its load, so no longer wait is needed.
        """
        if not any(is_hit(fault) for fault in self.faults if fault["id"] in ids):
            return plan
        return plan.model_copy(update={"extend": round(self.load_s, 3), "await_recovery": 0.0})


class Replays(Protocol):
    """Runs plans, and remembers the smallest that has failed."""

    @property
    def recorded(self) -> FailingRun: ...

    @property
    def smallest(self) -> FailingRun: ...

    def find_smaller(self, plans: Iterable[Plan]) -> bool:
        """Runs plans until one fails and becomes `smallest`, and returns whether one did. No plan is run twice."""
        ...

    def sent_load(self) -> SentLoad | None:
        """Returns the operations of the smallest run, if steps can repeat them."""
        ...


def with_other_loads(plans: Sequence[Plan], number: int) -> Iterator[Plan]:
    """Yields `number` plans: these, and then each in turn with a new load seed. With one, their runs begin alike."""
    seeded = (plan.model_copy(update={"load_seed": seed}) for seed, plan in enumerate(cycle(plans), _FIRST_LOAD_SEED))
    return islice(chain(plans, seeded), number)


def with_drawn_load(plan: Plan, recorded: Plan) -> Plan:
    """Returns a plan whose workload draws the operations again, with the clients and keys of the `recorded` one."""
    if plan.operations is None:
        return plan
    fields = {name: getattr(recorded, name) for name in ("workload", "concurrency", "value_size")}
    return plan.model_copy(update=fields | {"operations": None})


def keys_of(plan: Plan) -> int | None:
    """Returns the number of keys of a plan's workload, if it has one."""
    keys = resolve(plan).workload.keys
    return keys if isinstance(keys, int) else None


def with_keys(plan: Plan, keys: int) -> Plan:
    options = {**plan.workload.options, "keys": keys}
    return plan.model_copy(update={"workload": plan.workload.model_copy(update={"options": options})})


def without_failover_waits(plan: Plan, wait_s: float) -> Plan:
    """Returns a plan whose faults last `wait_s` longer in place of each wait for a failover."""
    script, delay_s = [], 0.0
    for entry in plan.script:
        own_s = wait_s if entry.until else 0.0
        script.append(entry.model_copy(update={"at": entry.at + delay_s, "lasts": entry.lasts + own_s, "until": None}))
        delay_s += own_s
    return plan.model_copy(update={"script": script, "time": plan.time + delay_s, "await_failovers": 0})


def _earlier(span: FaultDocument, by_ns: int) -> FaultDocument:
    """A fault in the first start precedes the load, and gets a negative time."""
    return {
        **span,
        "injected_at_ns": span["injected_at_ns"] - by_ns,
        "start_ns": span["start_ns"] - by_ns,
        "end_ns": span["end_ns"] - by_ns,
    }


# The plans whose variations should show a failure again and again, and the forms of them that test a cause or a fix.
#
# The smallest failing run may owe its failure to luck. A plan that repeats its faults, or the recorded plan with dozens
# of them, has more chances in each run.

_REPEATS = 4
"""Four chances of 30 % each make a plan that fails in three runs of four."""

_IN_EACH_FAULT, _BACKGROUND_S_MIN, _BACKGROUND_S_MAX = 4, 0.02, 0.2
"""The operations that a thin load sends during each fault, so that one succeeds, and the limits of its pauses."""

_FOR_COVERAGE = 150
"""The operations for which its extension has room. They nearly always include a write on each of twenty keys."""

_BURST, _BURST_S = 40, 0.04
"""The operations around the start of a fault, and their time. Few take less than the millisecond between two."""

_VARIED_KEYS = 20
"""The most keys through which variations move a plan's operations. The test of a fix needs one run for each."""

_EXTENSION_S = 3.0
"""A short load may need this much more for the coverage of a pass, once the system is fixed."""

_SUBSTITUTE_S = 1.5
"""The load that follows the start of a substitute."""

_FAILOVER_WAIT_S = 90.0
"""The default of a plan's `patience`."""

_AWAITED_REQUEST = ("request", "containing")
"""The options with which an entry waits for one kind of request."""


def reliable_candidates(smallest: FailingRun, recorded: FailingRun, *, may_shorten: bool) -> Iterator[Plan]:
    """Yields plans with the types of fault that the smallest run has, the simplest first.

    `recorded` is the original run, with its sweeps. A load that the search may not shorten is not crowded either.
    """
    alone = smallest.with_only(smallest.ids)
    alone = with_options(alone, dict.fromkeys(noise_in(alone), True))  # a limit suits only one seed
    if not may_shorten:
        yield alone
    else:
        alone = with_extension(smallest.ending_at(alone, smallest.load_s))
        if alone.operations is not None:
            yield _with_background(alone, recorded.plan)
            alone = with_drawn_load(alone, recorded.plan)
        yield alone
        yield from filter(None, [_with_bursts(alone)])
        repeated = alone if alone.nemeses else _repeated(alone)
        busier = with_busier_load(repeated if smallest.faults else alone)
        yield from filter(None, [repeated, busier] if smallest.faults else [busier, repeated])
    alike = [fault for fault in recorded.faults if fault["family"] in smallest.families]
    if any(map(is_hit, alike)):  # a sweep finds its moments anew, whereas its hits would wait for the old ones
        yield with_families(recorded.plan, smallest.families)
    else:
        yield recorded.with_only([fault["id"] for fault in alike])


def _with_background(plan: Plan, recorded: Plan) -> Plan:
    """Adds a thin load beside a plan's operations, with its own clients and keys. A pass needs that coverage."""
    nodes = len(resolve(plan).system.serving)
    shortest_s = min((entry.lasts for entry in plan.script), default=math.inf)
    every_s = min(max(shortest_s / _IN_EACH_FAULT, _BACKGROUND_S_MIN), _BACKGROUND_S_MAX)
    steps = [Step(at=0, every=round(every_s, 3)), *(step for step in plan.operations or () if not step.is_endless)]
    extend_s = max(plan.extend, round(_FOR_COVERAGE * every_s, 3))
    concurrency = (math.ceil(plan.concurrency / nodes) + 1) * nodes
    plan = plan.model_copy(update={"operations": steps, "concurrency": concurrency, "extend": extend_s})
    keys = keys_of(plan)
    return with_keys(plan, max(keys, min(keys_of(recorded) or 0, _VARIED_KEYS))) if keys else plan


def _with_bursts(plan: Plan) -> Plan | None:
    """Returns a plan that keeps each node busy while a fault begins, or None if its faults have no fixed times."""
    experiment = resolve(plan)
    rate = experiment.workload.rate if experiment.load.has_clients and plan.arrivals != "fixed" else None
    if not rate or not 0 < len(plan.script) <= FEW_FAULTS or plan.nemeses or plan.failover_waits:
        return None
    bursts = (
        Step(at=round(max(entry.at - _BURST_S / 2, 0), 3), node=node, times=_BURST, every=_BURST_S / _BURST)
        for entry in plan.script
        for node in experiment.system.serving[: plan.concurrency]
    )
    return within_load(plan.model_copy(update={"operations": [Step(at=0, every=1 / rate), *bursts]}))


def with_extension(plan: Plan) -> Plan:
    """Returns a plan whose load goes on if it still lacks the coverage for a pass."""
    return plan.model_copy(update={"extend": max(plan.extend, _EXTENSION_S)})


def with_busier_load(plan: Plan) -> Plan | None:
    """Returns a plan with more requests a second, so that more meet a short window, or None if it has no rate."""
    rate = resolve(plan).workload.rate
    if not isinstance(rate, int | float) or not rate:
        return None
    workload = plan.workload.model_copy(update={"options": {**plan.workload.options, "rate": rate * _REPEATS}})
    return _at_full_rate(plan.model_copy(update={"workload": workload}))


def _at_full_rate(plan: Plan) -> Plan:
    """Gives the background of a plan's operations the rate of its workload."""
    if not (plan.operations and (rate := resolve(plan).workload.rate)):
        return plan
    steps = [step.model_copy(update={"every": 1 / rate}) if step.is_endless else step for step in plan.operations]
    return plan.model_copy(update={"operations": steps})


def _repeated(plan: Plan) -> Plan:
    """Repeats the load from the first fault on, with all its faults."""
    start_s = min((entry.at for entry in plan.script), default=0.0)
    period_s = plan.time - start_s
    script = by_id(plan.script)
    for repeat in range(1, _REPEATS):
        for entry in plan.script:
            _add(script, entry.model_copy(update={"at": round(entry.at + repeat * period_s, 3)}))
    time_s = round(start_s + _REPEATS * period_s, 3)
    return plan.model_copy(update={"script": with_ids(script), "time": time_s})


def with_families(plan: Plan, families: Collection[str]) -> Plan:
    """Returns a plan that injects only some types of its faults."""
    fields = {
        "nemeses": [nemesis for nemesis in plan.nemeses if nemesis.name in families],
        "script": [entry for entry in plan.script if entry.family in families],
        "faults": [id for id in plan.faults if family_of(id) in families],
    }
    return plan.model_copy(update=fields)


def awaited_faults(plan: Plan) -> list[str]:
    """Returns the IDs of the faults that wait for the program to reach a crash point, log a text or send a request."""
    selected = by_id(plan.script).items()
    return [id for id, entry in selected if _substitute(entry) and (not plan.faults or id in plan.faults)]


def with_substitutes(plan: Plan) -> Plan:
    """Returns a plan that injects each type of fault even if the program no longer does what a fault waits for.

    After the longest load of `plan`, such a fault comes once more, at any crash point or request. A fault that waits
    for a failover lasts as long as the longest wait instead.
    """
    plan = without_failover_waits(plan, plan.patience or plan.recovery or _FAILOVER_WAIT_S)
    script = by_id(plan.script)
    originals = set(script)
    substitutes = {entry.family: substitute for entry in plan.script if (substitute := _substitute(entry))}
    if not substitutes:
        return plan
    end_s = plan.time + plan.extend
    for substitute in substitutes.values():
        _add(script, substitute.model_copy(update={"at": round(end_s, 3)}))
        end_s += substitute.lasts + _SUBSTITUTE_S
    faults = [*plan.faults, *sorted(set(script) - originals)] if plan.faults else []
    return plan.model_copy(update={"script": with_ids(script), "faults": faults, "time": round(end_s, 3)})


def _substitute(entry: Entry) -> Entry | None:
    """Returns the same fault at any crash point or request, or None if the entry waits for no particular one."""
    if trigger := entry.options.get(TRIGGER):
        if trigger.get("point") == ANY_POINT:
            return None
        anywhere = {"point": ANY_POINT} | {name: trigger[name] for name in ("nodes",) if name in trigger}
        return entry.model_copy(update={"options": entry.options | {TRIGGER: anywhere}, "draw": None})
    if any(map(entry.options.get, _AWAITED_REQUEST)):
        options = {name: value for name, value in entry.options.items() if name not in _AWAITED_REQUEST}
        return entry.model_copy(update={"options": options, "lasts": _SUBSTITUTE_S})
    return None


def _add(script: dict[str, Entry], entry: Entry) -> None:
    """Adds an entry under the next number of its family."""
    numbers = (number_of(id) for id in script if family_of(id) == entry.family)
    script[f"{entry.family}-{max(numbers, default=0) + 1}"] = entry


# The unusual conditions of a simulated run, such as a slow disk, and the plans without them.
#
# Unlike a fault, a condition lasts for the whole run. A failure may need one although it needs no fault.


class _Delay(NamedTuple):
    """The cluster options that begin with `name`. Up to `usual_ms`, the delay is that of an ordinary machine."""

    name: str
    usual_ms: float
    words: str


_DELAYS = (
    _Delay("latency", 2, "a slow network (messages take up to {ms:g} ms)"),
    _Delay("sync", 2, "a slow disk (syncs take up to {ms:g} ms)"),
    _Delay("stall", 40, "a busy machine (threads stall for up to {ms:g} ms)"),
)


def unusual_conditions(plan: Plan) -> dict[str, str]:
    """Returns a description of each unusual condition of a plan, by its name."""
    longest_ms = {delay: plan.cluster.options.get(f"{delay.name}_ms_max", 0) for delay in _DELAYS}
    delays = {delay.name: delay.words.format(ms=ms) for delay, ms in longest_ms.items() if ms > delay.usual_ms}
    return {option: NOISE_IN_WORDS[option] for option in noise_in(plan)} | delays


def noise_in(plan: Plan) -> list[str]:
    """Returns the options of the kinds of noise that a plan has."""
    return [option for option in abilities.NOISE_OPTIONS if plan.cluster.options.get(option)]


def with_only_conditions(plan: Plan, names: Collection[str]) -> Plan:
    """Returns a plan in which the other unusual conditions have their default values."""
    return without_conditions(plan, [name for name in unusual_conditions(plan) if name not in names])


def without_conditions(plan: Plan, names: Collection[str]) -> Plan:
    """Returns a plan in which some conditions have their default values."""

    def condition_of(option: str) -> str:
        return option if option in abilities.NOISE_OPTIONS else option.partition("_")[0]

    options = {option: value for option, value in plan.cluster.options.items() if condition_of(option) not in names}
    return plan.model_copy(update={"cluster": plan.cluster.model_copy(update={"options": options})})


def with_options(plan: Plan, options: Mapping[str, int]) -> Plan:
    """Returns a plan whose cluster has some other options."""
    cluster = plan.cluster.model_copy(update={"options": {**plan.cluster.options, **options}})
    return plan.model_copy(update={"cluster": cluster})


# Replaces the power losses of a plan by kills.
#
# A power loss also ends the process. If that suffices for a failure, no sync would prevent it.

_POWER, _KILL = "power", "kill"

_OF_BOTH = ("targets", "when", "aim")
"""The options, besides the trigger, that choose the nodes and the moment of a power loss."""


def with_kills(plan: Plan) -> Plan | None:
    """Returns a plan whose script kills the same nodes at the same moments, or None if it has no power loss.

    A Python store gets none either. Its kill loses unsynced data too, and so would show nothing.
    """
    if plan.nemeses or all(entry.family != _POWER for entry in plan.script):
        return None
    if not resolve(plan).cluster_class.is_supervised:
        return None
    script = [_as_kill(entry) if entry.family == _POWER else entry for entry in plan.script]
    return plan.model_copy(update={"script": [entry.model_copy(update={"id": None}) for entry in script]})


def _as_kill(power_loss: Entry) -> Entry:
    options = {name: value for name, value in power_loss.options.items() if name in _OF_BOTH}
    if trigger := power_loss.options.get(TRIGGER):
        options[TRIGGER] = {name: value for name, value in trigger.items() if name != "outcome"}
    return power_loss.model_copy(update={"family": _KILL, "options": options})


# Finds the one stall or split that a failure needs.
#
# A run that keeps only its first stalls or splits is unchanged until the next one would be due. A bisection therefore
# ends with two runs that differ in a single one, and of which only one fails.

Replay = Callable[[Plan], Attempt | None]
"""Runs a plan, or returns None if the budget has no room for it."""


def needed_place(plan: Plan, option: str, replay: Replay) -> Place | None:
    """Returns the last stall or split with which a plan fails, if the replay without it did not fail."""
    failing = replay(plan)
    if failing is None or not failing.shows_failure or option not in failing.noise:
        return None
    without: Attempt | None = None
    # The first replay had no limit, so it has not described its last stall or split.
    too_few, enough = -1, failing.noise[option]["count"] + 1
    while enough - too_few > 1:
        middle = (too_few + enough) // 2
        if (attempt := replay(with_options(plan, {option: middle}))) is None:
            return None
        if attempt.shows_failure:
            failing, enough = attempt, middle
        else:
            without, too_few = attempt, middle
    return failing.noise[option]["last"] if without and without.shows_absence else None


# The plans with which half of a fix may still fail, after the reduced plan has passed.
#
# A change often only moves a defect: behind more data, behind a second fault that must coincide with the first, into
# state that a restart forgets, into a race that needs more clients, or onto a few of the keys.

SECOND_FAULTS = PACKAGES["standard"]

LONGER = 4
"""The factor by which the load of the recorded run grows. Its run then costs about as much as all the others here."""

_SECOND_FAULTS = 4
"""The number of times that a second fault comes during a load, so that some of them overlap with the first."""

_RESTARTS_RUNS, _RESTART = 2, "50ms"
"""A restart must fall into the window of the defect, and leave time for requests. Each run has several."""

_CROWD, _CROWDED_RUNS = 24, 2
"""The clients of the search's smaller crowd. A race that three runs of four show then escapes once in sixteen times."""

_CRASHES, _CRASHED_KEYS = 32, 20
"""The crashes and the keys of one run. A budget may end after any run."""

_CRASH_PERIOD_S, _CRASH_S = 0.2, 0.02
"""At the usual 20 requests a second, about one write then precedes each crash."""

_CRASHING_RUNS = 8
"""A crash tests only the last few writes. A defect that is left on one key in twenty takes about 80 crashes."""

_PROGRAM_STARTS = 96
"""A start of a program costs a quarter of a CPU second with Python, so programs crash less often than stores."""

_AT_UNSYNCED_REPLY = {"aim": "unsynced-reply", "loses": "all", "interval": "400ms"}
"""The options with which one power loss of a program tests all the writes for which it waits."""

_PROGRAM_PERIOD_S = 0.6
"""The period has room for that wait, and for requests after the restart."""


def harder_plans(reduced: Plan, recorded: Plan, expect: Expectation, claimed: Collection[str]) -> Iterator[Plan]:
    """Yields the plans. `claimed` are the types of fault that may come at any time, beside those of `reduced`.

    A claim about time gets only the longer load, because more faults or requests may rightly slow a system down.
    """
    if not expect.measures_time:
        yield from _with_second_faults(_at_full_rate(reduced), claimed)
    yield _with_longer_load(reduced, recorded)
    if not expect.measures_time:
        yield from _with_more_clients(with_drawn_load(reduced, recorded))


def with_frequent_crashes(reduced: Plan, expect: Expectation, claimed: Collection[str]) -> list[Plan]:
    """Returns plans that repeat the crashes of a failure several times a second, if it needs no other fault.

    Only in a simulation does a start take no time.
    """
    are_crashes = all(Effect.RESTARTS in installed_description(family).effects for family in reduced.families)
    is_allowed = set(reduced.families) <= set(claimed) and not expect.measures_time
    if not (reduced.script and not reduced.nemeses and are_crashes and is_allowed and reduced.cluster.name == "sim"):
        return []
    crashes = without_failover_waits(reduced, 0).script
    if not resolve(reduced).cluster_class.is_supervised:
        return [_crashing(reduced, crashes, _CRASH_PERIOD_S)] * _CRASHING_RUNS
    runs = math.ceil(_PROGRAM_STARTS / (_CRASHES * reduced.nodes))
    return [_crashing(reduced, list(map(_aimed, crashes)), _PROGRAM_PERIOD_S)] * runs


def _crashing(reduced: Plan, crashes: Sequence[Entry], period_s: float) -> Plan:
    script = [
        entry.model_copy(update={"at": round(number * period_s, 3), "lasts": _CRASH_S, "id": None})
        for number, entry in zip(range(1, _CRASHES + 1), cycle(crashes))
    ]
    fields = {"script": script, "faults": [], "operations": None, "time": script[-1].at + _MARGIN_S}
    plan = reduced.model_copy(update=fields)
    return with_keys(plan, max(keys, _CRASHED_KEYS)) if (keys := keys_of(plan)) else plan


def _aimed(crash: Entry) -> Entry:
    """Aims a power loss at a reply that precedes its sync, unless it already waits for a moment of its own."""
    if crash.family != _POWER or any(map(crash.options.get, (TRIGGER, "aim", "when"))):
        return crash
    draw = crash.draw and {**crash.draw, "aim": _AT_UNSYNCED_REPLY["aim"]}
    return crash.model_copy(update={"options": crash.options | _AT_UNSYNCED_REPLY, "draw": draw})


def _with_longer_load(reduced: Plan, recorded: Plan) -> Plan:
    """Returns the recorded plan with a longer load, and only the types of fault that the failure needs.

    Scripted faults move to the end of the load, so that they meet more data. Other faults go on throughout.
    """
    plan = with_families(recorded, reduced.families)
    added_s = (LONGER - 1) * plan.time
    script = [entry.model_copy(update={"at": round(entry.at + added_s, 3)}) for entry in plan.script]
    return plan.model_copy(update={"script": script, "faults": [], "time": round(plan.time + added_s, 3)})


def _with_more_clients(reduced: Plan) -> Iterator[Plan]:
    """Yields variations of a plan without faults that have more clients, more keys and more requests a second.

    A race has no fault to repeat or to combine.
    """
    busier = with_busier_load(reduced)
    if busier is None or reduced.families:
        return
    plan = busier.model_copy(update={"concurrency": max(reduced.concurrency, _CROWD)})
    if keys := keys_of(reduced):
        plan = with_keys(plan, LONGER * keys)
    yield from (variation(plan, number) for number in range(_CROWDED_RUNS))


def _with_second_faults(reduced: Plan, claimed: Collection[str]) -> Iterator[Plan]:
    """Yields the reduced plan together with each of the usual types of fault."""
    interval = format_duration(round(reduced.time / (2 * _SECOND_FAULTS), 3))  # a pause follows each fault
    for family in SECOND_FAULTS:
        has_enough_nodes = reduced.nodes >= installed_description(family).nodes_min
        if family in claimed and has_enough_nodes and family not in reduced.families:
            yield _with_fault(reduced, PluginSpec(name=family, options={"interval": interval}))
            if family == "kill":
                yield from _with_restarts(reduced, interval)


def _with_restarts(reduced: Plan, interval: str) -> Iterator[Plan]:
    """Yields variations in which the nodes that the scripted faults name are also killed, and restarted at once.

    The load is busier, because the restarts leave it only a part of the defect's window.
    """
    targets = (entry.options.get("targets") for entry in reduced.script)
    if nodes := sorted({node for named in targets if isinstance(named, list) for node in named}):
        restarts = PluginSpec(name="kill", options={"interval": interval, "lasts": _RESTART, "targets": nodes})
        plan = _with_fault(with_busier_load(reduced) or reduced, restarts)
        yield from (variation(plan, number) for number in range(_RESTARTS_RUNS))


def _with_fault(plan: Plan, nemesis: PluginSpec) -> Plan:
    return plan.model_copy(update={"nemeses": [*plan.nemeses, nemesis], "faults": []})
