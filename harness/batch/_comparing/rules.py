"""What "consistent" means under a workload: an application's invariants, or else the strongest model that applies."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from splitbrain.harness.contracts.claims import Expectation
from splitbrain.harness.contracts.optional_attributes import OfChecker, OfWorkload
from splitbrain.harness.contracts.workload import LOST_WRITES, Workload
from splitbrain.harness.judging._models.consistency_models import LADDER
from splitbrain.harness.running.planning._resolving.factories import checker_factory

STRICT_MODELS = ("strict serializable", "linearizable")
"""The models that imply every weaker one. Serializability is not among them, because it allows stale reads."""


@dataclass(frozen=True, slots=True)
class Rule:
    """`words` is the name of a model, or states the invariants."""

    words: str
    checkers: Sequence[str]
    is_invariant: bool = True


def rule_of(workload: Workload) -> Rule:
    """Returns the rule. A workload without invariants or a strict model is judged by its first checker of data."""
    if invariants := OfWorkload(workload).invariants:
        return Rule("; ".join(invariants.values()), list(invariants))
    for rung in LADDER:
        if rung.name in STRICT_MODELS and set(rung.checkers) <= set(workload.expectations):
            return Rule(rung.name, rung.checkers, is_invariant=False)
    for name in workload.expectations:
        if not Expectation.parse(name).measures_time:
            return Rule(f"the check {name} passes", [name])
    return Rule("the workload has no rule", [])


def shows_losses(workload: Workload) -> bool:
    """Returns whether a lost write would break the workload's rule, even if no client read it in time."""
    keeps_every_write = getattr(workload, "model", None) == "list-append"  # a plugin may lack a model
    if keeps_every_write or LOST_WRITES in OfWorkload(workload).detects:
        return True
    return any(OfChecker(checker_factory(name)).judges_final_reads for name in rule_of(workload).checkers)


def needs_loss_workload(workload: Workload) -> bool:
    """Returns whether a store that drops every write would keep the application's invariants, as a bank's total."""
    return bool(OfWorkload(workload).invariants) and not shows_losses(workload)
