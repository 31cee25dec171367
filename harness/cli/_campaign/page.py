# mypy: disallow-any-explicit
"""Adds what a campaign's saved runs show to its answer, and writes the campaign page."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

from splitbrain.harness._explaining.story.telling import Stories
from splitbrain.harness.batch._known_failures.known_failure import KnownFailure
from splitbrain.harness.batch.campaign._recording.record import FOLDER
from splitbrain.harness.cli.output import saving
from splitbrain.harness.contracts import plugins
from splitbrain.harness.contracts._documents import reading
from splitbrain.harness.contracts._documents.campaign import CampaignDocument, CampaignFailure
from splitbrain.harness.contracts._documents.run import RunDocument
from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.contracts.errors import SplitbrainError
from splitbrain.harness.contracts.history import History
from splitbrain.harness.judging.witness import quoted_log
from splitbrain.harness.running.run_directory import RunFolder

FILE = "campaign.html"


def with_page(found: CampaignDocument, runs_root: Path) -> CampaignDocument:
    """Writes the page beside the record. Returns the answer with `page`, and each failure's `evidence` and `story`."""
    failures = [_with_evidence(failure, runs_root) for failure in found["failures"]]
    answer: CampaignDocument = {**found, "failures": failures, "page": None}
    with saving():
        write = plugins.load("outputs", "campaign")
        answer["page"] = str(write(runs_root / FOLDER / found["name"] / FILE, answer, runs_root))
    return answer


def _with_evidence(failure: CampaignFailure, runs_root: Path) -> CampaignFailure:
    """Adds the lines that the best run quotes for a failure, and its story. The run may have been deleted."""
    known = KnownFailure.named(failure["claim"], failure["anomaly"], failure["subject"], failure["cause"])
    folder = RunFolder(runs_root / failure["run"])
    failure = {**failure, "evidence": [], "story": []}
    # Neither the path from the record nor the `details` of an anomaly are validated.
    with suppress(SplitbrainError, OSError, ValueError, LookupError, TypeError, AttributeError):
        if failure["run"] and folder.path.resolve().is_relative_to(runs_root.resolve()):
            claims = {claim["id"]: claim for claim in reading.read(RunDocument, folder.verdict)["claims"]}
            stored = claims[failure["claim"]]["anomalies"]
            anomalies = [
                Anomaly(raw["type"], raw["message"], tuple(raw["ops"]), details=raw["details"]) for raw in stored
            ]
            if anomaly := next(filter(known.matches, anomalies), None):
                failure["evidence"] = quoted_log(anomaly)
                failure["story"] = Stories(folder, History.read(folder.history)).lines(anomaly)
    return failure
