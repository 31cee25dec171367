"""Asks each server for the facts on which its promises depend."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial

from splitbrain.targets._protocols.copies import Holders
from splitbrain.targets._protocols.facts import FactsByNode, facts_of
from splitbrain.targets._protocols.monitoring import monitored
from splitbrain.targets._protocols.observing import Write
from splitbrain.targets._protocols.sql.accepted import Layout, Routing
from splitbrain.targets._protocols.sql.access import Access
from splitbrain.targets._protocols.sql.probing.safety import answer_of
from splitbrain.targets._protocols.sql.schema import tables_of

_OBSERVED_ROWS = 1_000_000
"""The first row that an observation writes. The other steps of the probe use small numbers."""


async def find_facts(access: Access, layout: Layout, routing: Routing, holders: Holders) -> FactsByNode:
    """Must be called while the tables exist."""
    writer = routing.writers[0]
    readable = holders.readable or [(writer, access.servers.port_of(writer))]
    delayed = [(node, access.servers.port_of(node)) for node in holders.delayed]
    reports = {}
    for node, port in (*readable, *delayed):
        with access.on_port(port).link(node) as link:
            monitor = partial(monitored, access.servers, node)
            reports[node] = await access.flavor.self_report(partial(answer_of, link), monitor)

    @asynccontextmanager
    async def connected() -> AsyncIterator[Write]:
        with access.link(writer) as link:
            yield lambda number: link.alone(tables_of(layout).add("members", 0, _OBSERVED_ROWS + number))

    facts = await facts_of(access.servers, reports, connected)
    if access.flavor.proxy_report is None or (writer, access.servers.port_of(writer)) in readable:
        return facts
    with access.link(writer) as link:
        of_proxy = await access.flavor.proxy_report(partial(answer_of, link))
    return {node: {**own, **of_proxy} for node, own in facts.items()}
