"""Explains what kept a system overloaded after a fault."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, NamedTuple

from splitbrain.harness.contracts.dependencies import CLIENTS
from splitbrain.harness.contracts.observations import markers
from splitbrain.harness.judging._overload import UNHEALTHY_RESTART
from splitbrain.harness.judging._overload.service import Interval
from splitbrain.harness.judging._overload.traffic import Calls, Traffic

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

AMPLIFIED = 1.2
"""The factor from which more requests are worth a mention. A usual retry budget allows 1.1."""

_BUSY = 0.8
"""The utilization from which a node counts as the bottleneck."""

_NOTABLE = 0.1
"""The share of late answers, or of rejections, that is worth a mention."""


class Cause(NamedTuple):
    """`text` is empty if nothing was observed. `is_draining` is true if the bottleneck works off its backlog."""

    text: str = ""
    is_draining: bool = False


def cause_of(history: History, before: Interval, healed_ns: int, outage: Interval) -> Cause:
    """Compares an outage that followed the heal at `healed_ns` with the time before the faults."""
    restarts = _restarts(history, Interval(healed_ns, outage.end_ns))
    traffic = Traffic.of(history)
    if traffic is None:
        return Cause(restarts)
    busy = [node for node in traffic.capacity if traffic.utilization(node, outage) >= _BUSY]
    bottleneck = max(busy, key=lambda node: _inflow(traffic, node, outage) / traffic.capacity[node], default=None)
    suspects = [
        calls for calls in traffic.between_roles if not bottleneck or calls.callee == traffic.role_of(bottleneck)
    ]
    worst = max(suspects, key=lambda calls: _waste(traffic, calls, before, outage), default=None)
    loop = _loop(traffic, worst, before, outage) if worst else ""
    backlog = _backlog(traffic, bottleneck, outage) if bottleneck and not restarts else Cause()
    return Cause("; ".join(filter(None, (restarts, loop, backlog.text))), backlog.is_draining)


def _restarts(history: History, since_heal: Interval) -> str:
    restarts = [marker for marker in markers(history, UNHEALTHY_RESTART) if marker.time in range(*since_heal)]
    if not restarts:
        return ""
    counts = Counter(str(marker.node) for marker in restarts)
    each = [f"{node} {'once' if count == 1 else f'{count} times'}" for node, count in sorted(counts.items())]
    return f"failed health checks restarted {', '.join(each)}"


def _waste(traffic: Traffic, calls: Calls, before: Interval, outage: Interval) -> float:
    """Returns the requests a second that were additional, or were answered in vain."""
    return traffic.rate(calls.sent, outage) - traffic.rate(calls.sent, before) + traffic.rate(calls.late, outage)


def _loop(traffic: Traffic, calls: Calls, before: Interval, outage: Interval) -> str:
    caller, callee = "the clients" if calls.caller == CLIENTS else calls.caller, calls.callee
    usual, now = traffic.per_request(calls, before), traffic.per_request(calls, outage)
    facts = []
    if now and usual is not None and now >= AMPLIFIED * usual:
        facts.append(f"{caller} sent {callee} {now:.1f} requests for each of its own ({usual:.1f} before the fault)")
    late, answered, rejected = (traffic.rate(counts, outage) for counts in (calls.late, calls.answered, calls.rejected))
    if late > _NOTABLE * answered:
        facts.append(f"{callee} gave {100 * late / answered:.0f} % of its answers after {caller} had given up")
    if rejected > _NOTABLE * (answered + rejected):
        facts.append(f"{100 * rejected / (answered + rejected):.0f} % of the replies of {callee} were errors")
    return ", and ".join(facts)


def _inflow(traffic: Traffic, node: str, outage: Interval) -> float:
    """Returns the requests a second that a node was sent and did not reject."""
    inbound = [calls for calls in traffic.dependencies if calls.callee == node]
    return sum(traffic.rate(calls.sent, outage) - traffic.rate(calls.rejected, outage) for calls in inbound)


def _backlog(traffic: Traffic, node: str, outage: Interval) -> Cause:
    """Compares what a busy node got with what it did. A difference of less than 2 % may be chance."""
    inflow = _inflow(traffic, node, outage)
    outflow = sum(traffic.rate(calls.answered, outage) for calls in traffic.dependencies if calls.callee == node)
    if not outflow or abs(inflow - outflow) < 0.02 * outflow:
        return Cause(f"{node} was busy {100 * traffic.utilization(node, outage):.0f} % of the time")
    is_draining = inflow < outflow
    result = "its backlog was still draining" if is_draining else "it could not catch up"
    return Cause(f"{node} was sent {inflow:.1f} requests a second and answered {outflow:.1f}, so {result}", is_draining)
