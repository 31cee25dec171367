"""Tests that need the supervisor of simulated programs."""

from __future__ import annotations

import platform

import pytest

from splitbrain.harness.clusters.supervised import machine
from splitbrain.harness.clusters.supervised.cluster import ProgramsCluster
from tests.tiers import STRICT

_OBSTACLE = ProgramsCluster.probe()["available"]
_EXPECTED = STRICT and (platform.system(), platform.machine()) == ("Linux", "x86_64")

needs_supervisor = pytest.mark.skipif(bool(_OBSTACLE) and not _EXPECTED, reason=str(_OBSTACLE))
"""Skips where this machine cannot simulate programs. In strict mode, x86-64 Linux must be able to."""

needs_namespaces = pytest.mark.skipif(
    not machine.support().isolated and not _EXPECTED, reason=_OBSTACLE or "simulated nodes cannot have namespaces here"
)
"""Like `needs_supervisor`, for a test that simulates containers or relies on the fixed paths and IDs of nodes."""
