"""Determines the workloads for which a target can store large values."""

from __future__ import annotations

from splitbrain.harness.contracts.errors import Unsupported
from splitbrain.harness.contracts.optional_attributes import OfTarget
from splitbrain.harness.contracts.service import NodeService
from splitbrain.harness.contracts.suggestions import listed
from splitbrain.harness.contracts.target import Target

WORKLOADS = ("register", "read-write", "set", "queue", "log")
"""The workloads whose values can be large."""

_OF_PYTHON_STORES = ("register", "read-write", "set")


def workloads_of(target: Target) -> list[str]:
    """Returns the workloads whose clients pass payloads through. A target lists them in `large_values`."""
    is_python = isinstance(getattr(target, "service", None), NodeService)
    able = OfTarget(target).large_values or (_OF_PYTHON_STORES if is_python else ())
    return [name for name in target.workloads if name in able and name in WORKLOADS]


def require(target: Target, workload: str) -> None:
    """Raises `Unsupported` unless the target can store large values of the workload."""
    if workload not in (able := workloads_of(target)):
        instead = f"it can for {listed(able)}" if able else "it stores only integers"
        raise Unsupported(f"value_size: {target.name} cannot store large values for workload {workload!r}; {instead}")
