# mypy: disallow-any-explicit
"""Adds what a campaign's saved runs show to its answer, and writes the campaign page."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

from splitbrain.harness._explaining import finding_text
from splitbrain.harness._explaining.finding import Findings
from splitbrain.harness.batch._known_failures.known_failure import KnownFailure
from splitbrain.harness.batch._reducing.findings import presented
from splitbrain.harness.batch.campaign._recording.record import FOLDER
from splitbrain.harness.cli.output import saving
from splitbrain.harness.contracts import plugins
from splitbrain.harness.contracts._documents.campaign import CampaignDocument, CampaignFailure
from splitbrain.harness.contracts.errors import SplitbrainError
from splitbrain.harness.running.run_directory import RunFolder

FILE = "campaign.html"


def with_page(found: CampaignDocument, runs_root: Path) -> CampaignDocument:
    """Writes the page beside the record. Returns the answer with `page`, and each failure's finding."""
    failures = [_with_finding(failure, runs_root) for failure in found["failures"]]
    answer: CampaignDocument = {**found, "failures": failures, "page": None}
    with saving():
        write = plugins.load("outputs", "campaign")
        answer["page"] = str(write(runs_root / FOLDER / found["name"] / FILE, answer, runs_root))
    return answer


def _with_finding(failure: CampaignFailure, runs_root: Path) -> CampaignFailure:
    """Adds the finding of a failure's best run, also as lines. The run may have been deleted."""
    known = KnownFailure.named(failure["claim"], failure["anomaly"], failure["subject"], failure["cause"])
    folder = RunFolder(runs_root / failure["run"])
    failure = {**failure, "evidence": [], "story": []}
    # Neither the path from the record nor the `details` of an anomaly are validated.
    with suppress(SplitbrainError, OSError, ValueError, LookupError, TypeError, AttributeError):
        is_saved = failure["run"] and folder.path.resolve().is_relative_to(runs_root.resolve())
        if is_saved and (finding := Findings.read(folder).leading(failure["claim"], known.matches)):
            finding = presented(folder, finding)
            failure["finding"], failure["evidence"] = finding, [*finding["quoted"], *finding.get("requests", ())]
            failure["story"] = list(map(str, finding_text.rows(finding)))
    return failure
