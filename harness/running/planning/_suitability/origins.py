"""Finds the line on which a claim was written. A plan holds only the values of its files."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from splitbrain.harness.contracts._spelling import is_same_name
from splitbrain.harness.contracts.claims import Claim, Expectation
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.running.planning._reading.documents import Document, Location

descriptions_of_targets: dict[str, Document] = {}
"""The description that was last read for each target's name."""


def location_of(claim: Claim, document: Document, field: str) -> Location | None:
    """Returns the first entry of a document's list of claims that can have produced `claim`."""
    entries = document.value.get(field) if isinstance(document.value, Mapping) else None
    places = enumerate(entries if isinstance(entries, list) else [entries])
    return next(((field, place) for place, entry in places if _produces(entry, claim)), None)


def _produces(entry: Any, claim: Claim) -> bool:
    fields = entry if isinstance(entry, Mapping) and "expect" in entry else {"expect": entry}
    with suppress(UsageError):
        expect = Expectation.parse(fields["expect"])
        has_options = expect.options.keys() == claim.expect.options.keys()
        has_workload = is_same_name(fields.get("workload") or claim.workload, claim.workload)
        return is_same_name(expect.name, claim.expect.name) and has_options and has_workload
    return False
