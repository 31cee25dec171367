"""A system whose tipping point is sought, with the plans that put it under load."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from dataclasses import dataclass
from typing import Any, NamedTuple

from splitbrain.harness.batch._comparing.conditions import for_measuring
from splitbrain.harness.contracts._documents.fields import JsonObject
from splitbrain.harness.contracts._load.traits import traits_of
from splitbrain.harness.contracts._no_claim import NO_CLAIM
from splitbrain.harness.contracts.claims import Claim
from splitbrain.harness.contracts.faults.description import covers
from splitbrain.harness.contracts.units import duration_s
from splitbrain.harness.running.planning._loads import capacity
from splitbrain.harness.running.planning._loads.open_load import claims_share
from splitbrain.harness.running.planning._resolving.experiment import Experiment
from splitbrain.harness.running.planning._script.entries import Entry
from splitbrain.harness.running.planning.plan import Plan, PluginSpec

_SHARE = 0.9
_RECOVERY_FACTOR = 10
"""By default, a recovery may take this many times as long as its trigger.

At three quarters of its capacity, a plain queue needs 3 times as long, and 5 times with a retry budget of a tenth.
"""

_SHORT_S, _LONG_S = 3.0, 10.0
"""The durations of triggers. The first outlasts the usual timeouts, and the second several health checks."""

_STEADY_S, _STEADY_REQUESTS = 8.0, 50
"""The least time, and number of requests, before a trigger and after the deadline of its recovery."""

_KEPT = (
    "target",
    "cluster",
    "nodes",
    "first_node",
    "regions",
    "capacity",
    "value_size",
    "timeout",
    "quotas",
    "packages",
)
"""The fields of a plan that describe the system and its clients."""


class Trigger(NamedTuple):
    """A fault that may start an overload. `role` is None if it affects the whole system."""

    words: str
    family: str
    options: JsonObject
    role: str | None = None
    lasts_s: float = _SHORT_S


@dataclass(frozen=True, slots=True)
class Subject:
    """`claim` is the claim about a share, if one was made. `families` limits the triggers, unless it is None."""

    experiment: Experiment
    claim: Claim | None = None
    families: Collection[str] | None = None

    @property
    def capacities(self) -> dict[str, float]:
        return capacity.of_nodes(self.experiment.system)

    @property
    def has_rate(self) -> bool:
        return traits_of(self.experiment.workload).has_clients and hasattr(self.experiment.workload, "rate")

    @property
    def claim_id(self) -> str:
        return self.claim.id if self.claim else "recovers"

    def triggers(self) -> list[Trigger]:
        """Returns the triggers that the claims cover, the likeliest first."""
        return [trigger for trigger in self._triggers() if self._allows(trigger.family)]

    def calm(self, rate: float) -> Plan:
        return self._plan(rate, time=2 * _steady_s(rate), expect=[NO_CLAIM])

    def triggered(self, rate: float, trigger: Trigger, start_s: float) -> Plan:
        """Returns the plan of a trigger. `start_s` is the time that the system takes to start."""
        within_s = _RECOVERY_FACTOR * trigger.lasts_s
        claims: dict[str, Any] = {"expect": [{"recovers": {"within": f"{within_s:g}s", "share": _SHARE}}]}
        if self.claim:
            within_s = duration_s(self.claim.expect.options.get("within") or within_s)
            claims = self._checking_only(self.claim)
        at_s = _steady_s(rate)
        healed_s = at_s + trigger.lasts_s + (start_s if trigger.family == "kill" else 0)
        entry = Entry.of(trigger.family, trigger.options, at_s=at_s, lasts_s=trigger.lasts_s)
        return self._plan(rate, script=[entry], time=round(healed_s + within_s + _steady_s(rate)), **claims)

    def _checking_only(self, claim: Claim) -> dict[str, Any]:
        offered = self.experiment.offer.claims
        if claim not in offered:
            return {"expect": [claim.expect.to_json()]}
        return {"skip": sorted({other.id for other in offered} - {claim.id})}

    def _plan(self, rate: float, **fields: Any) -> Plan:
        base = self.experiment.plan
        workload = PluginSpec(name=base.workload.name, options=base.workload.options | {"rate": rate})
        kept = {name: getattr(base, name) for name in _KEPT}
        return for_measuring(Plan.model_validate({**kept, "workload": workload, "seed": base.seed, **fields}))

    def _triggers(self) -> Iterator[Trigger]:
        for role, node in self._victims("pause", self.capacities):
            yield Trigger(f"a pause of {node}", "pause", {"targets": [node]}, role)
        for role, node in self._victims("kill", ()):
            yield Trigger(f"a kill of {node}", "kill", {"targets": [node]}, role)
        yield Trigger("twice the load", "surge", {"factor": 2})
        # A time limit that the user has stated does not grow with the trigger.
        lasts_s = _SHORT_S if self.claim and self.claim.expect.options.get("within") else _LONG_S
        for role, node in self._victims("limits", self.capacities) if self.capacities else ():
            yield Trigger(f"a slowdown of {node}", "limits", {"targets": [node], "cpus": 0.1}, role, lasts_s)

    def _victims(self, family: str, among: Collection[str]) -> Iterator[tuple[str, str]]:
        """Yields the first node of each role that a fault may affect. An empty `among` allows all nodes."""
        system = self.experiment.system
        for role, nodes in system.roles.items():
            exposed = [node for node in nodes if node in (among or nodes) and not system.node(node).is_spared(family)]
            if exposed:
                yield role, exposed[0]

    def _allows(self, family: str) -> bool:
        if self.families is not None and family not in self.families:
            return False
        offered = self.experiment.offer.claims
        if self.claim and self.claim in offered:
            return covers(self.claim.nemeses, family)
        return family in ("surge", "limits") or any(covers(claim.nemeses, family) for claim in offered)


def share_claims(claims: Collection[Claim]) -> list[Claim]:
    """Returns the claims that only this search can check."""
    return [claim for claim in claims if claims_share(claim) and not claim.expect.negated]


def _steady_s(rate: float) -> float:
    return round(max(_STEADY_S, _STEADY_REQUESTS / rate))
