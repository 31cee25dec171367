"""A seed gives the same history on every machine."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from splitbrain.harness.clusters.supervised import machine
from splitbrain.harness.contracts import _arch
from splitbrain.harness.contracts.errors import SplitbrainError
from splitbrain.harness.downloads import fetching
from splitbrain.harness.downloads.package import Package
from splitbrain.harness.running.planning.inputs import REVISION
from tests import pinned_histories
from tests.supervised import needs_supervisor
from tests.tiers import unavailable


@needs_supervisor
@pytest.mark.skipif(_arch.HOST != _arch.X86_64, reason="the histories are those of an etcd for x86-64")
@pytest.mark.download
@pytest.mark.parametrize("seed", pinned_histories.FAULTS)
def test_etcd_gives_the_recorded_history(seed: int, tmp_path: Path) -> None:
    if leaks := machine.support().leaks:
        unavailable(f"this machine can influence a history: {machine.describe(leaks)}")
    try:
        fetching.fetch(Package.model_validate(pinned_histories.ETCD), fetching.cache())
    except SplitbrainError as problem:
        unavailable(f"cannot download etcd: {problem}")
    recorded = json.loads(pinned_histories.FILE.read_text())
    assert (REVISION, pinned_histories.measure(seed, tmp_path)) == (
        recorded["revision"],
        recorded["seeds"][str(seed)],
    ), "if the change is deliberate, record the histories again: python -m tests.pinned_histories"
