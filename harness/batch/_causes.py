# mypy: disallow-any-explicit
"""Tests the cause of a stored failure with workers, and within a budget. `_explaining.cause` has the experiment."""

from __future__ import annotations

from splitbrain.harness._explaining.cause import CauseTest, Effort
from splitbrain.harness._explaining.story.telling import Stories
from splitbrain.harness._explaining.trials import Lead
from splitbrain.harness.batch._known_failures.known_failure import KnownFailure
from splitbrain.harness.contracts.history import History
from splitbrain.harness.running._timeline.stored_violations import stored_violations
from splitbrain.harness.running.planning import plan_file
from splitbrain.harness.running.planning._script.single_hits import with_single_hits
from splitbrain.harness.running.run_directory import RunFolder


def lead_of(folder: RunFolder, failure: KnownFailure) -> Lead:
    history = History.read(folder.history)
    of_claim = (anomaly for claim, anomaly in stored_violations(folder) if claim == failure.claim)
    anomalies = list(filter(failure.matches, of_claim))
    stories = Stories(folder, history)
    anomaly = stories.most_telling(anomalies)
    story = stories.of(anomaly) if anomaly else None
    return Lead.of(history, anomalies, story.suspects if story else ())


def cause_test(folder: RunFolder, failure: KnownFailure, effort: Effort) -> CauseTest:
    lead = lead_of(folder, failure)
    plan = with_single_hits(failure.checked_by(plan_file.to_repeat(folder)), lead.faults)
    return CauseTest(plan, lead, effort)
