"""Settings and hooks for all tests. `tiers.py` selects the tests to run."""

import fcntl
import gc
import os
import signal
import sys
from collections.abc import Iterator
from contextlib import suppress
from importlib import import_module

import hypothesis
import pytest

from splitbrain.harness.basics import plugins
from splitbrain.harness.basics.process import collect_rarely
from tests.support import forking
from tests.support.tiers import SYSTEM, cluster_of, tier_of

# No deadline: on a busy machine, any example may stall for longer than the default 200 ms.
hypothesis.settings.register_profile(
    "seeded", derandomize=True, deadline=None, suppress_health_check=[hypothesis.HealthCheck.too_slow]
)
hypothesis.settings.load_profile("seeded")

# No test builds the launcher's image by accident.
os.environ["SPLITBRAIN_LINUX"] = "never"

# The replays that test a cause would multiply the cost of every failing run. The tests of causes allow them again.
os.environ["SPLITBRAIN_CAUSE_BUDGET"] = "0"

# So would the long wait for lost writes. The tests of late writes allow it again.
os.environ["SPLITBRAIN_WAIT_BUDGET"] = "0"

if sys.platform != "linux":
    # The subjects of these tests run only on Linux. Single tests elsewhere have the marker `linux`.
    collect_ignore = ["containers", "harness/clusters/linux", "harness/images"]


@pytest.fixture(autouse=True, scope="session")
def _private_stores(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """Keeps the secrets and the simulations of the tests' runs apart from the user's own."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("XDG_STATE_HOME", str(tmp_path_factory.mktemp("state")))
        patch.setenv("SPLITBRAIN_SIM_CACHE", str(tmp_path_factory.mktemp("simulations")))
        patch.delenv("SPLITBRAIN_SIM_CACHE_SIZE", raising=False)
        yield


@pytest.fixture(autouse=True, scope="session")
def _fork_server() -> Iterator[None]:
    with forking.server():
        yield


@pytest.fixture(autouse=True)
def _own_module_path() -> Iterator[None]:
    """A plan adds its folders to `sys.path`. Later tests must not find the plugins that those folders declare."""
    before = list(sys.path)
    yield
    if sys.path != before:
        sys.path[:] = before
        plugins._installed.cache_clear()


@pytest.fixture(autouse=True)
def _docker_images(request: pytest.FixtureRequest) -> None:
    """Provides Docker's images before a test begins to wait for a cluster. In a sample, any test may be the first."""
    if request.node.get_closest_marker("docker"):
        import_module("docker_support").provide_images()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Iterator[None]:
    """Forks the workers of tests without prerequisites. The others and the long tier start them as users do."""
    markers = {marker.name for marker in item.iter_markers()}
    is_short = item.config.pluginmanager.has_plugin("tests.support.tiers") and tier_of(item) != "long"
    if not is_short or markers & {*SYSTEM, "spawned_workers"}:
        return (yield)
    with forking.forked_workers():
        return (yield)


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector: pytest.Collector) -> Iterator[None]:
    """Lets one xdist worker at a time import a test file, so that only the first has to rewrite its assertions."""
    if not isinstance(collector, pytest.Module):
        return (yield)
    with collector.path.open("rb") as file:
        with suppress(OSError):  # NFS locks only files that are open for writing
            fcntl.flock(file, fcntl.LOCK_EX)
        return (yield)


def pytest_configure(config: pytest.Config) -> None:
    """Restores the default handler of SIGINT, and tunes the garbage collector as the command line does.

    A shell's background jobs start with SIGINT ignored, and every process that a test interrupts would inherit that.
    """
    signal.signal(signal.SIGINT, signal.default_int_handler)
    collect_rarely()
    config.addinivalue_line("markers", "spawned_workers: needs workers that are new interpreters, not forked ones")
    # From Python 3.14, Hypothesis takes its own generator for garbage if only frozen objects refer to it.
    config.addinivalue_line("filterwarnings", "ignore:It looks like `register_random` was passed")


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Assigns all tests on one kind of real cluster to the same worker.

    A run first removes what dead runs of its kind have left, which a parallel test might be about to inspect.
    """
    for item in items:
        if cluster := cluster_of(item):
            item.add_marker(pytest.mark.xdist_group(cluster))


def pytest_collection_finish() -> None:
    """Excludes the collected tests from garbage collection, which would otherwise scan all of them repeatedly."""
    gc.collect()
    gc.freeze()
