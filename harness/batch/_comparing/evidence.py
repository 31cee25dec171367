"""Decides from a run's history whether the run tested consistency, and whether the target kept working.

Almost any store is consistent while its leader stays with the majority. A run is a test only if it cut the leader off,
for long enough that another could take over, while both sides got requests for the same few keys. Unless the target
reports its primary, every replicated node must have been cut off in that way. A store that has not failed over within
its time to recover is taken to have no failover.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from itertools import islice
from operator import attrgetter

from splitbrain.harness.batch._comparing.regions import ASKED_MIN, Requests, is_write
from splitbrain.harness.contracts._draws.parameters import ONE_PRIMARY, PRIMARIES
from splitbrain.harness.contracts.faults import Effect, FaultSpan, Status, load_end_ns, spans
from splitbrain.harness.contracts.history import History
from splitbrain.harness.contracts.observations import markers
from splitbrain.harness.contracts.system import System
from splitbrain.harness.judging._impact.failovers import PRIMARY, waits
from splitbrain.harness.judging._impact.measuring import Facts
from splitbrain.harness.judging._impact.outage import outages
from splitbrain.harness.judging._pass_rule import attempts, measuring
from splitbrain.harness.judging._pass_rule.attempts import Attempt, Reply
from splitbrain.harness.judging._pass_rule.planned import Planned
from splitbrain.harness.judging.answers import client_answers
from splitbrain.harness.running.planning._resolving.experiment import Experiment
from splitbrain.harness.running.planning._resolving.time_to_recover import failover_wait_s

CONTENDED_KEYS = 2
"""The fewest keys on which a store can reorder the writes of different keys, as causal consistency forbids."""

KEY_OPTIONS = ("keys", "products")
"""The options with which workloads set their number of keys."""

_invoked_ns = attrgetter("invoked_ns")


class Gap(StrEnum):
    """The reason why a run was no test."""

    LEADER = "the leader may never have been cut off while both sides got requests"
    FOLLOWERS = "only the primary was cut off"
    FAILOVER = "the partitions ended before another node took over the writes"
    CONTENTION = f"the requests were spread over more than {CONTENDED_KEYS} keys"


@dataclass(frozen=True, slots=True)
class _Cut:
    """A partition into two sides that got requests for the same data. `nodes` is the smaller side.

    `served_outside` counts the writes that the other side served before the heal.
    """

    nodes: frozenset[str]
    start_ns: int
    end_ns: int
    served_outside: int


def gap(experiment: Experiment, facts: Facts) -> Gap | None:
    """Returns what keeps a run from being a test, or None if it is one."""
    history, wait_s = facts.history, failover_wait_s(experiment.plan, experiment.target)
    applied = [fault for fault in spans(history) if fault.applied and fault.has(Effect.CUTS)]
    cuts = [cut for fault in applied for cut in _cuts(fault, history)]
    was_held = any(_was_held(fault, history) for fault in applied)
    if not _hit_every_node(cuts, experiment.system):
        return Gap.FOLLOWERS if was_held else Gap.LEADER
    if not (was_held or _hit_every_node(_allowing_failover(cuts, facts, wait_s), experiment.system)):
        return Gap.FAILOVER
    if any(_key_count(experiment.workload, option) > CONTENDED_KEYS for option in KEY_OPTIONS):
        return Gap.CONTENTION
    return None


def unrestarted(experiment: Experiment, history: History) -> dict[str, list[str]]:
    """Returns the nodes that each kind of restart missed once there was data to lose. Each may have the only copy."""
    restarts = [fault for fault in spans(history) if fault.applied and fault.has(Effect.RESTARTS)]
    if not restarts:
        return {}
    requests = attempts.of_rows(history, range(len(client_answers(history))))
    writes = list(islice((request for request in requests if request.is_ok and is_write(request.kind)), ASKED_MIN))
    nodes = experiment.system.nodes
    missed = {fault.family: {node.name for node in nodes if not node.is_spared(fault.family)} for fault in restarts}
    for fault in restarts:
        if sum(write.completed_ns < fault.injected_at_ns for write in writes) >= ASKED_MIN:
            missed[fault.family] -= {node for node, seen in fault.nodes.items() if seen.status is Status.APPLIED}
    return {family: sorted(names) for family, names in missed.items()}


def outage(history: History, requests: Requests) -> str:
    """Describes the service that never worked, or did not work again. It does not depend on the target's claims."""
    if never := requests.never_served():
        return f"no {' and no '.join(never)} was served"
    tested = measuring.of_run(history, (), Planned())
    if tested.is_outage or max(tested.uncommitted_updates, tested.unserved_reads) >= ASKED_MIN:
        return replace(tested, errors={}).missing()  # the run's report has the error messages
    return ""


def replicated(system: System) -> list[list[str]]:
    """Returns the nodes of each role that has several. If each node has its own role, they count as one."""
    roles = list(system.roles.values())
    return [nodes for nodes in roles if len(nodes) > 1] or [[nodes[0] for nodes in roles]]


def _key_count(workload: object, option: str) -> int:
    count = getattr(workload, option, None)
    return count if isinstance(count, int) else 0


def _hit_every_node(cuts: Sequence[_Cut], system: System) -> bool:
    cut_off = {node for cut in cuts for node in cut.nodes}
    return all(map(cut_off.issuperset, replicated(system)))


def _cuts(fault: FaultSpan, history: History) -> Iterator[_Cut]:
    """Yields a cut for the smaller side of a complete partition, or for both sides if they are equally large."""
    drops = fault.resolved.get("drops", {})
    sides = {frozenset(senders) for senders in drops.values()}
    if len(sides) != 2 or sorted(node for side in sides for node in side) != sorted(drops):
        return
    end_ns = min(fault.end_ns, load_end_ns(history))
    sent = list(attempts.of_rows(history, client_answers(history).between(fault.start_ns, end_ns)))
    for side in sides:
        inside = [request for request in sent if request.node in side]
        outside = [request for request in sent if request.node in drops and request.node not in side]
        if 2 * len(side) > len(drops) or not (_meet(inside, outside) and _meet(outside, inside)):
            continue
        served = (request for request in outside if request.reply is Reply.SERVED and request.completed_ns <= end_ns)
        yield _Cut(side, fault.start_ns, end_ns, sum(is_write(request.kind) for request in served))


def _was_held(fault: FaultSpan, history: History) -> bool:
    """Returns whether a fault hit the reported primary, and lasted until a failover or for the time to recover.

    One of several primaries, as in a sharded store, does not speak for the others.
    """
    first_report = next(iter(markers(history, PRIMARY)), None)
    has_one_primary = first_report is not None and len(first_report.value.get("primaries", ())) == 1
    is_aimed = PRIMARIES in fault.draw.values() or ONE_PRIMARY in fault.draw.values()
    return has_one_primary and is_aimed and any(wait.fault == fault.id for wait in waits(history))


def _allowing_failover(cuts: Sequence[_Cut], facts: Facts, wait_s: float) -> list[_Cut]:
    """Returns one cut of each side, if any lasted for the time to recover, or until the other side worked again."""
    allowing: dict[frozenset[str], _Cut] = {}
    for cut in (cut for cut in cuts if cut.nodes not in allowing):
        is_long = cut.end_ns - cut.start_ns >= wait_s * 1e9
        if is_long or (cut.served_outside >= ASKED_MIN and not _is_down_at_heal(cut, facts)):
            allowing[cut.nodes] = cut
    return list(allowing.values())


def _is_down_at_heal(cut: _Cut, facts: Facts) -> bool:
    """Applies a campaign's test for "until the heal" to the larger side. An outage that began late is only latency."""
    first, stop = (bisect_left(facts.writes, time_ns, key=_invoked_ns) for time_ns in (cut.start_ns, cut.end_ns))
    outside = [write for write in facts.writes[first:stop] if facts.history[write.row].node not in cut.nodes]
    return any(
        outage.is_unresolved_at(cut.end_ns) and 2 * outage.start_ns < cut.start_ns + cut.end_ns
        for outage in outages(facts.history, outside, lost=())
    )


def _meet(writers: Sequence[Attempt], others: Sequence[Attempt]) -> bool:
    """Returns whether one side got enough requests, and was asked to write something that the other side used."""
    written = {key for request in writers if is_write(request.kind) for key in _keys(request)}
    return len(writers) >= ASKED_MIN and any(written.intersection(_keys(request)) for request in others)


def _keys(request: Attempt) -> Collection[str]:
    """Requests without a key, such as transfers, all concern the same data."""
    return request.keys or [""]
