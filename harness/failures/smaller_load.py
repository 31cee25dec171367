# mypy: disallow-any-explicit
"""The passes of a reduction that turn a failing load into the `operations` of a plan, and then remove most of them.

Each step has its own time, so a removal moves neither another step nor a fault. A replay costs about a second, so the
passes begin with what the failing run suggests: the operations of its proof, and those that its faults have hit.
"""

import math
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import pairwise

from splitbrain.harness.batch.sent_load import Sent, SentLoad
from splitbrain.harness.failures.failing_run import FailingRun, Replays, keys_of, with_keys, with_other_loads
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.operations import STEPS_MAX, Step, named_keys, on_clock, pause_s
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.plans.script import by_id, with_ids, within_load
from splitbrain.harness.plans.variations import is_hit

FEW_STEPS = 20
"""The story of so many operations still fits on a screen."""

_VALUES_FROM = 700
"""In a story, a smaller value could be taken for a term, an index or a count."""

_TRIES = 12
"""The replays of one search for needless parts. They find about three needed ones among a hundred."""

_FEW_CLIENTS, _FEW_KEYS = 2, 1
"""Two clients can still race."""


def script_load(replays: Replays) -> None:
    """Replaces a drawn load by its operations, if it then still fails, and tries fewer keys and clients."""
    run = replays.smallest
    if run.plan.operations is None and (load := replays.sent_load()) and replays.find_smaller(_scripts(run, load)):
        _drop_keys_and_clients(replays)


def shrink_load(replays: Replays, tries: int = _TRIES) -> None:
    """Makes the load as small as `tries` replays for each kind of part allow."""
    script_load(replays)
    if replays.smallest.plan.operations is None:
        _drop_idle_time(replays, tries)
        _shrink_drawn_load(replays)
    else:
        _drop_steps(replays, tries)
        if _fold_bulk(replays):
            _drop_steps(replays, tries)
        _halve_bulk(replays)
        _drop_idle_time(replays, tries)
        _drop_keys_and_clients(replays)
    if (plan := replays.smallest.plan).value_size:
        replays.find_smaller([plan.model_copy(update={"value_size": 0})])


# Writes a load as steps.


def _scripts(run: FailingRun, load: SentLoad) -> Iterator[Plan]:
    """Yields the operations that may concern the violation, and then all of them, with the faults before it.

    A script has no probes. It waits for as long instead, so that it meets the system's timers in the same phase.
    """
    plan = _until_violation(replace(run, violated_s=load.began_s + load.proven_s), load)
    hits = [fault["id"] for fault in run.faults if is_hit(fault)]
    everything = [sent for sent in _with_distinctive_values(load.operations) if sent.step.at <= load.proven_s]
    related = [sent for sent in everything if sent.is_proof or sent.faults or not load.keys.isdisjoint(sent.step.keys)]
    for kept, aimed in (related, hits), (everything, hits), (everything, []):
        if len(kept) <= STEPS_MAX:
            scripted = _aimed(plan, aimed, kept).model_copy(update={"operations": [sent.step for sent in kept]})
            yield within_load(on_clock(scripted, lambda time_s: time_s + load.probing_s))


def _with_distinctive_values(operations: Sequence[Sent]) -> Sequence[Sent]:
    """Adds `_VALUES_FROM` to the written values. Those that mostly repeat are no names, but amounts."""
    written = list[int]()

    def renumbered(value: int) -> int:
        written.append(value)
        return _VALUES_FROM + value

    changed = [sent if sent.is_read else sent._replace(step=sent.step.with_values(renumbered)) for sent in operations]
    return changed if 3 * len(set(written)) > len(written) else operations


def _until_violation(run: FailingRun, load: SentLoad) -> Plan:
    """Returns the plan that the steps join. All its faults count from the first step, as those of a script do."""
    plan = run.ending_at(run.with_only(run.ids_before_violation), run.end_of_violation_s)
    scripted = {*run.plan.timed_faults, *(fault["id"] for fault in run.faults if is_hit(fault))}
    script = {
        id: entry if id in scripted else entry.model_copy(update={"at": max(entry.at - load.began_s, 0)})
        for id, entry in by_id(plan.script).items()
    }
    warm_up_s = round(plan.warm_up + load.probing_s, 3) if plan.nemeses else 0.0
    return plan.model_copy(update={"script": with_ids(script), "warm_up": warm_up_s, "rehearse": False})


def _aimed(plan: Plan, hits: Collection[str], operations: Sequence[Sent]) -> Plan:
    """Lets each hit wait from the start of the operation that it met, which is faster once it has no rivals."""
    script = by_id(plan.script)
    starts_s = {id: sent.step.at for sent in operations for id in sent.faults if id in hits and id in script}
    aimed = {id: script[id].model_copy(update={"at": at_s}) for id, at_s in starts_s.items()}
    return plan.model_copy(update={"script": with_ids(script | aimed)})


def _with_steps(plan: Plan, steps: Sequence[Step]) -> Plan:
    return plan.model_copy(update={"operations": sorted(steps, key=lambda step: step.at)})


# Removes the parts of a plan that a failure does not need, by probabilistic delta debugging (Wang, Shen, Chen, Xiong
# and Zhang, ESEC/FSE 2021). Each part has a probability of being needed. A replay leaves out the group with the highest
# expected gain, and if it passes, the probabilities of that group rise.

_GAIN_MIN = 0.25
"""A replay that is expected to remove less than this many parts is not worth its cost."""


def _remove_parts[Part](
    replays: Replays, needs: Mapping[Part, float], without: Callable[[Collection[Part]], Plan], tries: int
) -> None:
    left, removed = dict(needs), set[Part]()
    for _ in range(tries):
        if not (group := _best_group(left)):
            return
        if replays.find_smaller([without(removed.union(group))]):
            removed.update(group)
            left = {part: need for part, need in left.items() if part not in removed}
        else:
            any_needed = 1 - math.prod(1 - left[part] for part in group)
            left |= {part: min(left[part] / any_needed, 1) for part in group}


def _best_group[Part](needs: Mapping[Part, float]) -> list[Part]:
    parts = sorted(needs, key=needs.__getitem__)
    best_size, best_gain, none_needed = 0, _GAIN_MIN, 1.0
    for size, part in enumerate(parts, start=1):
        none_needed *= 1 - needs[part]
        if size * none_needed > best_gain:
            best_size, best_gain = size, size * none_needed
    return parts[:best_size]


# Removes single steps.

_EXPECTED = {"hit": 1.0, "same key": 0.7, "other key": 0.3}
"""The number of needed steps that each class of writes is expected to have. Other keys therefore go first."""

_READS = 0.3
"""A read changes nothing, so it is needed this much less often, unless it is part of the proof."""

_NEED_MAX = 0.5


def _drop_steps(replays: Replays, tries: int) -> None:
    """The steps of the proof stay. Without its read, the violation would show only after the wait for a recovery."""
    plan = replays.smallest.plan
    steps = plan.operations or []
    if load := steps and replays.sent_load():
        classes = {place: _class_of(steps[place], sent, load) for place, sent in _last_sent(steps, load).items()}
        sizes = Counter(classes.values())
        needs = {
            place: min(_EXPECTED[name] * (_READS if is_read else 1) / sizes[name, is_read], _NEED_MAX)
            for place, (name, is_read) in classes.items()
            if name != "proof"
        }

        def without(places: Collection[int]) -> Plan:
            return _with_steps(plan, [step for place, step in enumerate(steps) if place not in places])

        _remove_parts(replays, needs, without, tries)


def _class_of(step: Step, sent: Sent | None, load: SentLoad) -> tuple[str, bool]:
    """Returns the class of a step, and whether it reads."""
    if sent is None:
        return "other key", False
    if sent.is_proof or sent.faults:
        return "proof" if sent.is_proof else "hit", sent.is_read
    return "other key" if load.keys.isdisjoint(step.keys) else "same key", sent.is_read


def _last_sent(steps: Sequence[Step], load: SentLoad) -> dict[int, Sent | None]:
    """Returns the operation of each step, by its place. A series has none, and neither has a step that was skipped."""
    waiting = defaultdict[object, list[Sent]](list)
    for sent in reversed(load.operations):
        waiting[_request(sent.step)].append(sent)
    own = (waiting[_request(step)] for step in steps)
    return {place: alike.pop() if alike else None for place, alike in enumerate(own)}


def _request(step: Step) -> object:
    return step.node, step.f, step.key, repr(step.value), step.every


# Keeps the bulk that a failure needs, as a snapshot does, in a few series.


def _fold_bulk(replays: Replays) -> bool:
    """Replaces the steps outside the proof by one series for each node and function, if there still are many."""
    plan = replays.smallest.plan
    steps = plan.operations or []
    if len(steps) <= FEW_STEPS or not (load := replays.sent_load()):
        return False
    single, bulk = list[Step](), defaultdict[tuple[str | None, str | None], list[Step]](list)
    for place, sent in _last_sent(steps, load).items():
        step = steps[place]
        (single if step.every or (sent and sent.is_proof) else bulk[step.node, step.f]).append(step)
    folded = _with_steps(plan, [*single, *map(_series, bulk.values())])
    # With all keys, the series leave those of the proof alone. With few, they write to them.
    keys = keys_of(replays.recorded.plan)
    return replays.find_smaller([folded, *([with_keys(folded, keys)] if keys else [])])


def _series(steps: Sequence[Step]) -> Step:
    first, last = steps[0], steps[-1]
    if first is last:
        return first
    every_s = pause_s(last.at - first.at, len(steps))
    return Step(at=first.at, node=first.node, f=first.f, times=len(steps), every=every_s)


def _halve_bulk(replays: Replays) -> None:
    def halved(step: Step) -> Step:
        if not (step.times and step.every) or step.times == 1:
            return step
        return step.model_copy(update={"times": step.times // 2, "every": 2 * step.every})

    plan = replays.smallest.plan
    while (steps := list(map(halved, plan.operations or ()))) != (plan.operations or []):
        if not replays.find_smaller([_with_steps(plan, steps)]):
            return
        plan = replays.smallest.plan


# Removes the time in which nothing is sent, and no fault begins or ends.

_IDLE_S, _IDLE_S_MAX = 0.5, 1.0
"""What is left of a gap, and the longest that stays as it is. Half a second suffices to replicate or to restart."""

_GAPS_NEEDED = 1.0
"""The number of gaps that a failure is expected to need, for an election or for a timeout."""

type Gap = tuple[float, float]


def _drop_idle_time(replays: Replays, tries: int) -> None:
    """Faults that follow their own schedule cannot be moved, and neither can the steps within a wait."""
    run = replays.smallest
    plan = run.ending_at(run.with_only(run.ids), run.load_s)
    if plan.nemeses or (plan.failover_waits and plan.operations is not None):
        return
    gaps = _gaps(plan)
    total_s = sum(end_s - start_s for start_s, end_s in gaps)
    needs = {gap: min(_GAPS_NEEDED * (gap[1] - gap[0]) / total_s, _NEED_MAX) for gap in gaps}
    _remove_parts(replays, needs, lambda removed: _without_gaps(plan, removed), tries)


def _gaps(plan: Plan) -> list[Gap]:
    """A drawn load is never idle, but that before the first fault may be needless."""
    faults_s = [time_s for entry in plan.script for time_s in (entry.at, entry.at + entry.lasts)]
    if plan.operations is None:
        moments_s = sorted([0, *faults_s])[:2]
    else:
        moments_s = sorted([0, plan.time, *faults_s, *(time_s for step in plan.operations for time_s in step.span_s)])
    return [(start_s, end_s) for start_s, end_s in pairwise(moments_s) if end_s - start_s > _IDLE_S_MAX]


def _without_gaps(plan: Plan, gaps: Collection[Gap]) -> Plan:
    def moment(time_s: float) -> float:
        passed = ((min(max((time_s - start_s) / (end_s - start_s), 0), 1), end_s - start_s) for start_s, end_s in gaps)
        return time_s - math.fsum(share * (gap_s - _IDLE_S) for share, gap_s in passed)

    return within_load(on_clock(plan, moment))


# Removes the keys and the clients that no step needs. Each client reads each key in the end, often several times.


def _drop_keys_and_clients(replays: Replays) -> None:
    plan = replays.smallest.plan
    few_keys = _with_named_keys(plan)
    forms = [_with_one_client_each(few_keys), _with_named_clients(few_keys), _with_one_client_each(plan)]
    replays.find_smaller(form for form in forms if form != plan)


def _with_named_keys(plan: Plan) -> Plan:
    """Numbers the keys of the steps from 0, and removes the others."""
    steps = plan.operations or []
    named = named_keys(steps)
    numbered = sorted(key for key in named if isinstance(key, int))
    if len(numbered) < len(named) or max(len(named), 1) >= (keys_of(plan) or 0):
        return plan
    return with_keys(_with_steps(plan, [step.with_keys(numbered.index) for step in steps]), max(len(named), 1))


def _with_one_client_each(plan: Plan) -> Plan:
    steps = [step.model_copy(update={"client": None}) for step in plan.operations or ()]
    return _with_clients(plan, steps, per_node=1)


def _with_named_clients(plan: Plan) -> Plan:
    """Numbers the clients of each node that have steps from 1, and removes the others."""
    numbers, steps = defaultdict[str | None, dict[int, int]](dict), []
    for step in plan.operations or ():
        of_node = numbers[step.node]
        client = step.client and of_node.setdefault(step.client, len(of_node) + 1)
        steps.append(step.model_copy(update={"client": client}))
    return _with_clients(plan, steps, per_node=max([1, *map(len, numbers.values())]))


def _with_clients(plan: Plan, steps: Sequence[Step], per_node: int) -> Plan:
    concurrency = per_node * len(resolve(plan).system.serving)
    if concurrency >= plan.concurrency:
        return plan
    return _with_steps(plan, steps).model_copy(update={"concurrency": concurrency})


def _shrink_drawn_load(replays: Replays) -> None:
    """Tries few clients on one key, and then either of the two, for a load whose operations did not fail again."""
    plan = replays.smallest.plan
    if not resolve(plan).load.has_clients:
        return
    few_clients = plan.model_copy(update={"concurrency": min(plan.concurrency, _FEW_CLIENTS)})
    candidates = [few_clients]
    if (keys_of(plan) or 0) > _FEW_KEYS:
        candidates = [with_keys(few_clients, _FEW_KEYS), with_keys(plan, _FEW_KEYS), few_clients]
    smaller = [candidate for candidate in candidates if candidate != plan]
    replays.find_smaller(with_other_loads(smaller, len(smaller) + 1))
