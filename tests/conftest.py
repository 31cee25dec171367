"""Settings and hooks for all tests. `tiers.py` selects the tests to run."""

from __future__ import annotations

import gc
import signal
from collections.abc import Iterator

import hypothesis
import pytest

from splitbrain.harness.running.execution.gc_tuning import collect_rarely

# No deadline: on a busy machine, any example may stall for longer than the default 200 ms.
hypothesis.settings.register_profile(
    "seeded", derandomize=True, deadline=None, suppress_health_check=[hypothesis.HealthCheck.too_slow]
)
hypothesis.settings.load_profile("seeded")

CLUSTERS = ("docker", "process", "ssh")
"""The markers of tests on real nodes."""


@pytest.fixture(autouse=True, scope="session")
def _private_secret_store(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """Keeps the secrets of the tests' runs out of the user's own store."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("XDG_STATE_HOME", str(tmp_path_factory.mktemp("state")))
        yield


def pytest_configure(config: pytest.Config) -> None:
    """Restores the default handler of SIGINT, and tunes the garbage collector as the command line does.

    A shell's background jobs start with SIGINT ignored, and every process that a test interrupts would inherit that.
    """
    signal.signal(signal.SIGINT, signal.default_int_handler)
    collect_rarely()
    # From Python 3.14, Hypothesis takes its own generator for garbage if only frozen objects refer to it.
    config.addinivalue_line("filterwarnings", "ignore:It looks like `register_random` was passed")


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Assigns all tests on one kind of real cluster to the same worker.

    A run first removes what dead runs of its kind have left, which a parallel test might be about to inspect.
    """
    for item in items:
        kind = next((name for name in CLUSTERS if item.get_closest_marker(name)), None)
        if kind is not None:
            item.add_marker(pytest.mark.xdist_group(kind))


def pytest_collection_finish() -> None:
    """Excludes the collected tests from garbage collection, which would otherwise scan all of them repeatedly."""
    gc.collect()
    gc.freeze()
