"""The `system` fixture. It is a plugin of its own, which is left out if an earlier plugin has such a fixture."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from splitbrain.harness.pytest_plugin._scenario.system import System


@pytest.fixture(scope="session")
def system(_splitbrain_scenario: System) -> System:
    """Returns the running system of the marker's target. The test becomes the load of a run (docs/scenarios.md).

    Each test has a system and a pytest session of its own, so fixtures of any scope may use this one.
    """
    return _splitbrain_scenario
