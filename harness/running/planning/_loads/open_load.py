"""Decides whether a plan needs an open load: one that keeps its rate, however many requests hang.

Clients that wait for their answers lower the load just when the system is slow, which hides an overload.
"""

from __future__ import annotations

import math
from collections.abc import Sequence

from splitbrain.harness.contracts._load.traits import traits_of
from splitbrain.harness.contracts.claims import Claim
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.faults.description import Effect, description_of
from splitbrain.harness.contracts.nemesis import Nemesis
from splitbrain.harness.contracts.optional_attributes import OfNemesis
from splitbrain.harness.contracts.system import System
from splitbrain.harness.contracts.workload import Workload
from splitbrain.harness.running.planning._loads import capacity
from splitbrain.harness.running.planning._loads.fixed_load import fixed_rate
from splitbrain.harness.running.planning.plan import CONCURRENCY_MAX, Plan

_SPARE_CLIENTS = 3
"""The further clients of each node. Arrivals are not quite even, neither in time nor among the nodes."""


def claims_share(claim: Claim) -> bool:
    """Returns whether a claim is about the share of the load that is served again after a fault."""
    return claim.expect.name == "recovers" and claim.expect.options.get("share") is not None


def opened(
    plan: Plan,
    workload: Workload,
    system: System,
    nemeses: Sequence[Nemesis],
    claims: Sequence[Claim],
    *,
    keeps_clients: bool,
) -> Plan:
    """Returns the plan with the arrivals and the clients of an open load, if it needs one. Raises `UsageError`."""
    traits = traits_of(workload)
    surges = [nemesis.family for nemesis in nemeses if description_of(nemesis).has(Effect.SURGES)]
    is_needed = bool(surges) or any(map(claims_share, claims))
    if is_needed and "arrivals" not in plan.model_fields_set and traits.has_clients and hasattr(workload, "rate"):
        plan = plan.model_copy(update={"arrivals": "fixed"})
    rate = fixed_rate(plan, workload)
    if surges and rate is None:
        raise UsageError(f"{surges[0]} raises the rate of a workload, so it needs clients and `arrivals: fixed`")
    if rate is None or keeps_clients or not (is_needed or capacity.of_nodes(system)):
        return plan
    peak_rate = rate * max((OfNemesis(nemesis).load_factor for nemesis in nemeses), default=1)
    nodes = len(system.serving)
    per_node = (math.ceil(peak_rate * plan.timeout / nodes) + _SPARE_CLIENTS) * traits.clients_per_request
    concurrency = min(per_node, CONCURRENCY_MAX // nodes) * nodes
    return plan.model_copy(update={"concurrency": max(concurrency, plan.concurrency)})
