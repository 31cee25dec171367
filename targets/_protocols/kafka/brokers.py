"""Finds the broker that leads the partition."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Sequence
from contextlib import closing
from functools import partial

from splitbrain.targets._protocols.access import Access
from splitbrain.targets._protocols.kafka.authentication import METHODS, log_in
from splitbrain.targets._protocols.kafka.protocol import Broker, Metadata
from splitbrain.targets._protocols.nodes import Address, announced
from splitbrain.targets.request_errors import NotSent, Unanswered, plain

PORT = 9092
ASK_S_MAX = 1.0


async def connected(servers: Access, node: str, port: int | None = None) -> Broker:
    """Opens a connection to a node's broker, and logs in. Raises `NotSent`."""
    broker = await Broker.connected(servers.dialer(node, port))
    broker.node = node
    if login := servers.security.login:
        try:
            with servers.security.noting_refusal(login, METHODS):
                await log_in(broker, login)
        except BaseException:
            broker.close()
            raise
    elif servers.security.may_demand_login:
        broker.explain_hangup = partial(_notice_login, servers, node, port)
    return broker


async def _notice_login(servers: Access, node: str, port: int | None) -> str:
    """Turns on the login and says so, if a listener has begun to demand one. Otherwise returns an empty string."""
    try:
        async with asyncio.timeout(ASK_S_MAX):
            with closing(await Broker.connected(servers.dialer(node, port))) as broker:
                offered = await broker.login_mechanisms()
    except Unanswered, TimeoutError:
        return ""
    if not offered:
        return ""
    servers.security.note_denial(None, [method for method in METHODS if method in offered])
    return plain(f"it demands a login with {', '.join(offered)}")


async def metadata(servers: Access, node: str) -> Metadata:
    """Returns the brokers and the partition as `node` reports them. Raises `Unanswered`."""
    with closing(await connected(servers, node)) as asked:
        return await asked.metadata()


async def leader_known_to(servers: Access, node: str) -> Address:
    """Returns the partition leader that `node` reports. Raises `Unanswered`.

    A broker may advertise an address that is not a node's, such as `localhost` and a published port. Nothing connects
    to that address. Instead, the nodes are asked which of them serves the partition.
    """
    known = await metadata(servers, node)
    leader = known.partition.leader
    if leader not in known.brokers:
        raise NotSent(f"{node} reports no partition leader")
    host, port = known.brokers[leader]
    if address := announced(servers, host, port):
        return address
    if serving := await _node_serving_as(servers, leader):
        return serving, servers.port_of(serving)
    raise NotSent(f"the leader advertises {host}:{port}, which is not a node, and no node serves the partition")


async def connected_to_leader(servers: Access, node: str) -> Broker:
    """Opens a connection to the partition leader that `node` reports. Raises `Unanswered`."""
    return await connected(servers, *await leader_known_to(servers, node))


async def leaders(servers: Access) -> Sequence[str]:
    """Returns the partition leader that most brokers report, as a one-element list.

    The list is empty if no broker reports a leader.
    """

    async def named(node: str) -> str | None:
        try:
            leader, _ = await asyncio.wait_for(leader_known_to(servers, node), ASK_S_MAX)
        except Unanswered, TimeoutError:
            return None
        return leader

    votes = Counter(filter(None, await asyncio.gather(*map(named, servers.nodes))))
    return [leader for leader, _ in votes.most_common(1)]


async def _node_serving_as(servers: Access, leader: int) -> str | None:
    """Returns the first node that serves the partition and names `leader` too, which a replaced leader does not."""

    async def if_serving(node: str) -> str | None:
        try:
            async with asyncio.timeout(ASK_S_MAX):
                with closing(await connected(servers, node)) as broker:
                    await broker.has_records()  # only a leader answers
                    return node if (await broker.partition()).leader == leader else None
        except Unanswered, TimeoutError:
            return None

    tasks = [asyncio.create_task(if_serving(node)) for node in servers.nodes]
    try:
        for _ in tasks:
            await asyncio.wait([task for task in tasks if not task.done()], return_when=asyncio.FIRST_COMPLETED)
            answers = [task.result() for task in tasks if task.done()]
            if any(answers) or len(answers) == len(tasks):
                break
        return next(filter(None, answers), None)
    finally:
        for task in tasks:
            task.cancel()
