"""The type of a target's optional attribute `rejoin`."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

from splitbrain.harness.contracts.cluster import Cluster

Rejoin = Callable[[Cluster, str, str], Awaitable[object]]
"""Makes a retired primary a standby, given the cluster, that node and the new primary.

It raises the same errors as an operator command.
"""
