"""Recognizes the plans that splitbrain has written, as opposed to those of a user."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

_ALWAYS_WRITTEN = {
    "cluster",
    "faults",
    "timeout",
    "settle",
    "seed",
    "budget",
    "stop_on_violation",
    "keep_quorum",
    "watchdog",
}
"""Fields that every release has written to a run's plan, and that nobody would otherwise set all together."""

_OF_A_FINDING = {"workload", "nodes", "seed", "extend"}
"""Fields of the shortened plan in the write-up of a campaign's finding."""

_OF_A_REGRESSION = {"workload", "concurrency", "seed"}
"""Fields of the plan of a regression test, which also fixes its faults and has no target."""


def is_complete(fields: Mapping[str, Any]) -> bool:
    """Returns whether a file has the fields of a plan from a run directory, wherever it has been copied since."""
    return fields.keys() >= _ALWAYS_WRITTEN


def is_generated(fields: Mapping[str, Any]) -> bool:
    """Returns whether splitbrain wrote a plan: that of a run, of a finding or of a regression test."""
    has_target = "target" in fields or "contenders" in fields
    has_fixed_faults = not fields.keys().isdisjoint(("script", "faults", "fault_times"))
    is_regression = not has_target and has_fixed_faults and fields.keys() >= _OF_A_REGRESSION
    return is_complete(fields) or fields.keys() >= _OF_A_FINDING or is_regression
