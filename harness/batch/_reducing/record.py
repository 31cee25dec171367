# mypy: disallow-any-explicit
"""Reads and writes the record of a failure. A run keeps the records of all its failures in failures.json."""

from __future__ import annotations

import json

from splitbrain.harness.batch._known_failures.known_failure import KnownFailure
from splitbrain.harness.contracts._documents import reading
from splitbrain.harness.contracts._documents.failures import FailureRecord, FailureRecords
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.running.run_directory import RunFolder

FILE = "failures.json"

REMEDY = "remove it to measure the failure again"


def read(folder: RunFolder, failure: KnownFailure) -> FailureRecord:
    """Returns the record of a failure. It has only the failure's names if nothing is known yet. Raises `UsageError`."""
    subject, cause, is_duplicate = failure.identity
    empty: FailureRecord = {"claim": failure.claim, "subject": subject, "name": cause, "is_duplicate": is_duplicate}
    return next((record for record in read_all(folder) if _names(record) == _names(empty)), empty)


def read_all(folder: RunFolder) -> list[FailureRecord]:
    """Raises `UsageError` if the file is damaged."""
    try:
        stored = reading.read_if_present(FailureRecords, folder.path / FILE)
    except UsageError as problem:
        raise UsageError(f"{problem}; {REMEDY}") from None
    return stored["failures"] if stored else []


def write(folder: RunFolder, record: FailureRecord) -> None:
    """Adds a record, or replaces that of the same failure. Raises `RecordingError`."""
    others = [other for other in read_all(folder) if _names(other) != _names(record)]
    document: FailureRecords = {"format": 1, "failures": [*others, record]}
    folder.write(folder.path / FILE, json.dumps(document, indent=1) + "\n")


def _names(record: FailureRecord) -> tuple[str, str, str, bool]:
    return record["claim"], record["subject"], record["name"], record["is_duplicate"]
