"""The profile that follows from the readings of measuring runs."""

from __future__ import annotations

from typing import Any

import pytest

from splitbrain.harness.batch.campaign._profiling.readings import Readings, profile_of
from splitbrain.harness.contracts.system import System, SystemNode


@pytest.mark.parametrize(
    ("observed", "expected"),
    [
        ({"loop_timeouts_ms": [[24_000, 1], [900, 3]]}, "timeout unknown"),
        ({"loop_timeouts_ms": [[24_000, 1]], "gave_up_ms": [[2000, 1]]}, "timeout 2s"),
        ({"timeouts_ms": [[800, 5]]}, "timeout 800ms"),
        ({"timeouts_ms": [[100, 5]]}, "timeout unknown"),
        ({"timeouts_ms": [[100, 5]], "gave_up_ms": [[100, 1]]}, "timeout 100ms"),
    ],
)
def test_a_timer_of_an_event_loop_is_not_reported_as_a_timeout(observed: dict[str, Any], expected: str) -> None:
    system = System(tuple(SystemNode(name, name) for name in ("web", "redis")))
    readings = Readings(system, True, 1.0, [{"caller": "web", "callee": "redis", **observed}])
    assert f"web calls redis ({expected})" in profile_of([readings], 1).lines()
