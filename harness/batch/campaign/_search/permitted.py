"""Decides which faults a run may have if it is to check a given claim."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from splitbrain.harness.batch.campaign._search.schedule import Alternatives
from splitbrain.harness.batch.campaign._search.search_space import SearchSpace
from splitbrain.harness.contracts._draws.outcomes import FAILED_CALL
from splitbrain.harness.contracts.claims import Claim
from splitbrain.harness.contracts.faults.description import covers, installed_description
from splitbrain.harness.running.planning.plan import PluginSpec

_STAND_INS = {"power": "kill", "kill": "power"}
"""The family that replaces another. Both crash a node, at the same moments."""

_POWER_OPTIONS = ("loses", "sync_setup")


@dataclass(frozen=True, slots=True)
class Permitted:
    """The faults that a claim covers, the campaign's options allow, and a cluster of `nodes` nodes supports."""

    space: SearchSpace
    claim: Claim
    nodes: int

    @property
    def workload(self) -> str:
        return self.claim.workload

    def usual_families(self) -> list[str]:
        """Returns the permitted families, without those that are injected only where a schedule names them."""
        usable = {family for families in self.space.regimes[self.workload] for family in families}
        return [family for family in sorted(usable) if covers(self.claim.nemeses, family)]

    def fault_for(self, wanted: PluginSpec) -> PluginSpec | None:
        """Returns the wanted fault, or else its stand-in, or None if neither is permitted."""
        return next(iter(self.faults_among([wanted])), None)

    def faults_among(self, wanted: Alternatives) -> list[PluginSpec]:
        """Returns the permitted ones of some faults. If there is none, returns their permitted stand-ins."""
        return self._filtered(wanted) or self._filtered([_stand_in(fault) for fault in wanted])

    def injectable(self, fault: PluginSpec) -> PluginSpec | None:
        """Returns the fault in a form that the cluster and the target support, whatever the claim says, or None."""
        if fault.name in self.space.bounds.paced:  # the caller has set how long the faults last
            fault = PluginSpec(name=fault.name, options=_without(fault.options, "lasts"))
        if not self.space.admits(fault):
            return None
        options = {name: value for name, value in fault.options.items() if value != []}
        any_size = _without(options, "grudges")  # the defaults fit any size
        forms = (PluginSpec(name=fault.name, options=form) for form in (options, any_size))
        return next((form for form in forms if self.space.can_inject(form, self.nodes)), None)

    def _filtered(self, faults: Alternatives) -> list[PluginSpec]:
        forms = [self.injectable(fault) for fault in faults if all(map(self._allows, _families_in(fault)))]
        return [form for form in forms if form]

    def _allows(self, family: str) -> bool:
        if not covers(self.claim.nemeses, family):
            return False
        if any(family in families for families in self.space.regimes[self.workload]):
            return True
        return self.space.bounds.families is None and installed_description(family).on_request


def _families_in(fault: PluginSpec) -> list[str]:
    """Returns the families that a claim must cover. A failed call ends with a power loss."""
    return [fault.name, "power"] if fault.options.get("kinds") == FAILED_CALL else [fault.name]


def _stand_in(fault: PluginSpec) -> PluginSpec:
    if fault.name not in _STAND_INS:
        return fault
    return PluginSpec(name=_STAND_INS[fault.name], options=_without(fault.options, *_POWER_OPTIONS))


def _without(options: Mapping[str, Any], *names: str) -> dict[str, Any]:
    return {name: value for name, value in options.items() if name not in names}
