"""The claims of servers that may lose acknowledged writes under some faults, and the sentences that say why."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any

from splitbrain.harness.contracts._wire_protocol import MAY_HIDE_DEFECT
from splitbrain.harness.contracts.observations import NO_CRASH

WITHOUT_CRASHES = ("partition", "packet", "pause", "clock")
"""The faults under which a server keeps its memory."""

OWN_CLAIMS = "to demand more, state your own `claims`"


def reason(effect: str, cause: str, advice: str = OWN_CLAIMS) -> str:
    """Returns an entry of `claim_reasons`."""
    return f"the default claims {effect}, because {cause}; {advice}"


def lost_under(faults: str, cause: str, advice: str = OWN_CLAIMS) -> str:
    return reason(f"allow acknowledged writes to be lost {faults}", cause, advice)


def defect_warning(cause: str, advice: str) -> str:
    """Returns an entry of `claim_reasons` for a sign of a defect that a run may not prove."""
    return f"{MAY_HIDE_DEFECT}, because {cause}; {advice}"


def without(claims: Sequence[Mapping[str, Any]], faults: Collection[str]) -> list[Mapping[str, Any]]:
    """Removes faults from claims that list theirs."""
    return [{**claim, "nemeses": [fault for fault in claim["nemeses"] if fault not in faults]} for claim in claims]


def except_under(claims: Sequence[Mapping[str, Any]], unsafe: Collection[str]) -> list[Mapping[str, Any]]:
    """Removes faults from the claims. Under those faults, the servers must still start again and keep running.

    That claim is `no-crash`, which unlike `works-again` adds no request. It lets a run measure the losses.
    """
    widest: dict[str, Sequence[str]] = {}
    for claim in claims:
        widest[claim["workload"]] = max(claim["nemeses"], widest.get(claim["workload"], ()), key=len)
    weakened = {workload: faults for workload, faults in widest.items() if not set(unsafe).isdisjoint(faults)}
    survival = ({"expect": NO_CRASH, "workload": name, "nemeses": list(faults)} for name, faults in weakened.items())
    return [*without(claims, unsafe), *survival]
