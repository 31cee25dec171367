"""Finds the needs of a stored run, for a command that leaves its plan to workers."""

from __future__ import annotations

import sys

from splitbrain.harness.contracts import _placement
from splitbrain.harness.running.planning._resolving.clusters import cluster_class
from splitbrain.harness.running.planning._resolving.factories import make
from splitbrain.harness.running.planning.plan import Plan


def announce_needs(plan: Plan) -> None:
    """Announces what a plan needs. Loads the target's code only if the command might move. Raises `UsageError`."""
    if sys.platform != "linux" or _placement.is_launched() or plan.cluster.name == "docker":
        cluster_class(plan.cluster, make("targets", plan.target))
