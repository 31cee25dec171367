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


def test_a_default_does_not_hide_what_a_cluster_forwards(monkeypatch):
    class Forwarding:
        def __getattr__(self, name):
            return getattr(SimpleNamespace(now=lambda: 7, files="its files"), name)

    monkeypatch.setattr(plugins, "load", lambda _kind, _name: Forwarding)
    cluster = load_cluster("forwarding")()
    assert (cluster.now(), cluster.files, cluster.likely_leader()) == (7, "its files", None)
