"""The rate and the number of clients of a plan with fixed arrivals."""

from __future__ import annotations

import math

from splitbrain.harness.contracts._layout import Layout
from splitbrain.harness.contracts._load.traits import traits_of
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.workload import Workload
from splitbrain.harness.running.planning.plan import CONCURRENCY_MAX, Plan

_ROUND_TRIPS = 4
"""The round trips for which a healthy request may wait: to a leader, two rounds of replication, and one to spare."""

_PATIENT_CLIENTS_MAX = 50
"""The most clients that are kept for requests that hang. Each holds a connection, and repeats the final reads."""

FREE_CLIENTS_MAX = 1000
"""The same limit for simulated Python stores. It is enough for the default rate with a timeout of 5 s."""


def fixed_rate(plan: Plan, workload: Workload) -> float | None:
    """Returns the requests per second of a plan with fixed arrivals, or None for any other plan. Raises `UsageError`.

    A load without clients sends its own requests, so it has no arrivals that could be fixed.
    """
    if plan.arrivals != "fixed" or not traits_of(workload).has_clients:
        return None
    rate = getattr(workload, "rate", None) or plan.workload.options.get("rate")
    if not isinstance(rate, int | float) or rate <= 0:
        raise UsageError(
            f"arrivals: `fixed` needs a rate, but the workload {plan.workload.name} states none: "
            "set its option `rate`, or remove `arrivals`"
        )
    return rate


def clients_needed(plan: Plan, rate: float, layout: Layout, nodes: int, *, are_free: bool) -> int:
    """Returns the default number of clients: so many that a request is unserved only if earlier ones hang.

    Each of the `nodes` that serve clients gets the same number, and thus the same share of the requests. `are_free`
    says that a waiting client costs the system nothing.
    """
    for_distance = rate * min(plan.timeout, _ROUND_TRIPS * layout.longest_round_trip_s) + 1
    for_timeouts = min(rate * plan.timeout + 1, FREE_CLIENTS_MAX if are_free else _PATIENT_CLIENTS_MAX)
    wanted = max(plan.concurrency, for_distance, for_timeouts)
    return min(math.ceil(wanted / nodes), CONCURRENCY_MAX // nodes) * nodes
