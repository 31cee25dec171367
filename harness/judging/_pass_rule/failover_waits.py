# mypy: disallow-any-explicit
"""Finds the faults of a script that were to last until a failover, and did not get one.

A pass of such a run would be read as a statement about failovers. The waits of `await_failovers` are not meant: they
only give a failover a chance, and a campaign's account records whether one happened.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import TYPE_CHECKING

from splitbrain.harness.contracts.faults import spans
from splitbrain.harness.judging._impact.failovers import waits
from splitbrain.harness.judging._pass_rule.rule import Gap

if TYPE_CHECKING:
    from splitbrain.harness.contracts.history import History

_AFTER_TIME_UP = (
    "raise `patience` if a failover takes longer, aim the fault at `one_primary`, "
    "or name the command that promotes a standby with `promote`"
)


def missing(history: History, awaiting: Collection[str]) -> Iterator[Gap]:
    """`awaiting` has the IDs of the script's faults with `until: failover`."""
    if not awaiting:
        return
    ended = {wait.fault: wait for wait in waits(history)}
    for fault in (span.id for span in spans(history) if span.id in awaiting):
        wait = ended.get(fault)
        if wait is None:
            fact = f"{fault} did not wait for its failover, because it had no effect or the load ended first"
            yield Gap(fact, "aim the fault at a node that it can affect, and let the load run to its end")
        elif wait.is_in_vain and wait.problem:
            yield Gap(f"no failover happened during {fault} ({wait.problem})", "correct the command in `promote`")
        elif wait.is_in_vain:
            yield Gap(f"no failover happened within {wait.seconds:.0f} s of {fault}", _AFTER_TIME_UP)
