"""Finds what went wrong in a run besides its expectations, so that a gate does not pass a crash in silence."""

from __future__ import annotations

from dataclasses import replace

from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.claims import Claim
from splitbrain.harness.contracts.observations import CRASH, NO_CRASH
from splitbrain.harness.contracts.optional_attributes import OfTarget
from splitbrain.harness.judging._failures.crashes import crashes
from splitbrain.harness.running._launch import default_claims, fatal_refusals
from splitbrain.harness.running.results.outcome import Outcome


def anomalies_of(outcome: Outcome) -> list[Anomaly]:
    """Returns the violations of the default claims that the plan's own expectations have replaced."""
    experiment, history = outcome.experiment, outcome.history
    if not (history and experiment.plan.expect and outcome.claims):
        return []
    if fatal_refusals.first(outcome.folder):  # the run cannot pass, and its crashes may be the simulator's
        return []
    defaults = list(map(_under_any_fault, default_claims.applicable(experiment, history)))
    if not outcome.notes:  # any other violation has left a note, and judging again takes time
        defaults = [claim for claim in defaults if claim.id == NO_CRASH]
    verdicts = replace(experiment, claims=defaults).judge(history, outcome.folder.logs) if defaults else []
    anomalies = [anomaly for verdict in verdicts for anomaly in verdict.anomalies]
    judged = {claim.expect.name for claim in (*experiment.claims, *defaults)}
    if NO_CRASH not in {*judged, *OfTarget(experiment.target).dropped_claims}:
        anomalies += [Anomaly(CRASH, str(crash), details={"node": crash.node}) for crash in crashes(history)]
    return anomalies


def _under_any_fault(claim: Claim) -> Claim:
    """The gate's claim names the faults to tolerate, whichever ones the target's own claims name."""
    options = {name: value for name, value in claim.expect.options.items() if name != "faults"}
    return replace(claim, expect=replace(claim.expect, options=options))
