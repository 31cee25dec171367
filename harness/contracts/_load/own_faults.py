"""Tells the faults that a scenario injects by itself from those of the plan.

Commands that repeat, vary or remove faults can do so only with the plan's. The test injects its own in every run.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

IN_TEST = "in_test"
"""The parameter that is true in the draw of a scenario's own fault."""


def of_plan(spans: Iterable[Mapping[str, Any]]) -> list[Mapping[str, Any]]:
    """Returns the entries of faults.jsonl that the plan caused."""
    return [span for span in spans if not (span.get("draw") or {}).get(IN_TEST)]
