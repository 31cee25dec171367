"""A third party's cluster gets the defaults, and so do its capabilities."""

import asyncio
from types import SimpleNamespace

import pytest

from splitbrain import Cluster, SimCluster
from splitbrain.harness.basics import plugins
from splitbrain.harness.contracts.cluster import load_cluster


@pytest.mark.parametrize("base", [object, Cluster, SimCluster])
def test_a_capability_needs_only_its_required_methods(base, monkeypatch):
    class Own(base):
        def __init__(self):
            self.clocks = SimpleNamespace()

    monkeypatch.setattr(plugins, "load", lambda _kind, _name: Own)
    cluster = load_cluster("own")()
    assert asyncio.run(cluster.clocks.flaws()) == {}
    assert cluster.files is None
