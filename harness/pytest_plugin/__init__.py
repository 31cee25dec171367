"""The pytest plugin: claims files as tests, and fixtures for tests that are written in Python.

    pytest raft.claims.yaml -n 2            every case of the file is a test, located at its claim's line

    @pytest.mark.splitbrain(target="raft", nemeses=["partition"], time="12s", seeds=5)
    def test_raft_is_linearizable(run_test):
        run_test(expect=["linearizable"])   # five tests, one for each seed

    @pytest.mark.splitbrain(target="raft", nodes=3)
    def test_a_majority_serves(cluster):
        async def scenario(nodes):
            await nodes.network.cut("my-fault", {"n1": ["n2", "n3"], "n2": ["n1"], "n3": ["n1"]})
            ...
        cluster(scenario)

    @pytest.mark.splitbrain(target="compose.yaml", seeds=5)
    def test_the_web_service_outlives_its_database(system):
        system["db"].kill()                 # a scenario: the test itself is the load of a run
        ...

The marker takes the fields of a plan, plus `seeds`. At startup pytest imports only the hooks; the harness is imported
when a test needs it.
"""

from __future__ import annotations

from splitbrain.harness.pytest_plugin._hooks import SUFFIXES as SUFFIXES
from splitbrain.harness.pytest_plugin._hooks import pytest_addoption as pytest_addoption
from splitbrain.harness.pytest_plugin._hooks import pytest_collect_file as pytest_collect_file
from splitbrain.harness.pytest_plugin._hooks import pytest_configure as pytest_configure
from splitbrain.harness.pytest_plugin._hooks import pytest_generate_tests as pytest_generate_tests
from splitbrain.harness.pytest_plugin._marker import MARKER as MARKER
