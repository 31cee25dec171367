# mypy: disallow-any-explicit
"""What a run has seen that no claim forbids, or could not simulate. It is read before the run is removed."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from splitbrain.harness.clusters.supervised.nodes import HARNESS
from splitbrain.harness.contracts._documents.campaign_record import ITEMS_MAX
from splitbrain.harness.contracts.observations import EXIT, markers
from splitbrain.harness.judging._failures.log_text import generalized_failure

if TYPE_CHECKING:
    from splitbrain.harness.running.results.outcome import Outcome

_ERROR_CHARS_MAX = 300


class Exits(NamedTuple):
    """The exits of a node with one error, which its restart policy has excused."""

    node: str
    error: str
    times: int

    @property
    def kind(self) -> tuple[str, str]:
        """Equal for exits whose errors differ only in numbers and IDs."""
        return self.node, generalized_failure(self.error)


def excused_exits(outcome: Outcome) -> tuple[Exits, ...]:
    by_kind: dict[tuple[str, str], Exits] = {}
    for marker in markers(outcome.history, EXIT) if outcome.history else ():
        if marker.value.get("expected"):
            error = str(marker.value.get("cause") or f"status {marker.value.get('status')}, without output")
            exits = Exits(str(marker.node), error[:_ERROR_CHARS_MAX], times=0)
            known = by_kind.get(exits.kind, exits)
            by_kind[exits.kind] = known._replace(times=known.times + 1)
    return tuple(by_kind.values())[:ITEMS_MAX]


def refused_features(outcome: Outcome) -> tuple[str, ...]:
    """Returns the features of Linux that the programs requested in vain, without those that runtimes try routinely."""
    by_program = outcome.stats["simulation"]["refused"] if "simulation" in outcome.stats else {}
    of_nodes = (features for program, features in by_program.items() if program != HARNESS)
    return tuple(sorted({feature for features in of_nodes for feature in features}))[:ITEMS_MAX]
