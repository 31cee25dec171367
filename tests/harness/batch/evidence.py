"""Asks what a history shows about a failure whose claim has passed."""

from splitbrain.harness.batch._known_failures import objections
from splitbrain.harness.batch._known_failures.evidence import evidence
from splitbrain.harness.batch._known_failures.run_results import Judged, JudgedRun
from splitbrain.harness.contracts.observations import properties
from splitbrain.harness.contracts.verdict import Verdict


def evidence_in(history, failure, against=None):
    passed = Judged(failure.claim, False, Verdict.PASS, "")
    against = against or objections.of_history(history)
    run = JudgedRun(1, (passed,), "", "", 1, 1.0, 1.0, properties=tuple(properties(history)), objections=against)
    return evidence(failure, run, passed).result
