"""Asks the servers whether they may evict the clients' keys, and whether they have."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence

from splitbrain.harness.contracts.foreign_text import printable
from splitbrain.targets._protocols.nodes import Address
from splitbrain.targets._protocols.redis.access import Access, Endpoint
from splitbrain.targets._protocols.redis.roles import info_fields
from splitbrain.targets._protocols.redis.survey import optional

_CHARACTERS_MAX = 30


async def evicting(access: Access, addresses: Sequence[Address]) -> list[Address]:
    """Returns the servers with a limit and an `allkeys-*` policy. The other policies spare keys without an expiry."""
    memories = [await _info(access, address, "memory") for address in addresses]
    return [
        address
        for address, memory in zip(addresses, memories, strict=True)
        if memory.get("maxmemory", "0") != "0" and memory.get("maxmemory_policy", "").startswith("allkeys-")
    ]


async def eviction(access: Access, addresses: Sequence[Address]) -> str | None:
    """See `harness.contracts._permitted_losses.Evicts`."""
    statistics = await asyncio.gather(*(_info(access, address, "stats") for address in addresses))
    for address, counted in zip(addresses, statistics, strict=True):
        if counted.get("evicted_keys", "0") != "0":
            return await _described(access, address)
    return "" if all(statistics) else None


async def _described(access: Access, address: Address) -> str:
    memory = await _info(access, address, "memory")
    limit, policy = (printable(memory.get(name, "?")[:_CHARACTERS_MAX]) for name in ("maxmemory", "maxmemory_policy"))
    return f"{address[0]} has evicted keys, as `maxmemory {limit}` and `maxmemory-policy {policy}` allow"


async def _info(access: Access, address: Address, section: str) -> Mapping[str, str]:
    return info_fields(await optional(access, Endpoint(*address), "INFO", section))
