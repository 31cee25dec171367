"""Finds the leaders of partitions and the coordinators, and keeps a connection to each."""

from __future__ import annotations

import asyncio
from contextlib import closing, suppress
from enum import IntEnum

from splitbrain.targets._protocols.access import Access
from splitbrain.targets._protocols.kafka.brokers import ASK_S_MAX
from splitbrain.targets._protocols.kafka.protocol import TOPIC
from splitbrain.targets._protocols.kafka.streaming.connection import Connection, check, only
from splitbrain.targets._protocols.kafka.streaming.messages import DESCRIBE_CONFIGS, FIND_COORDINATOR, METADATA
from splitbrain.targets._protocols.nodes import Address, announced
from splitbrain.targets.request_errors import NotSent, Unanswered

_BROKER_RESOURCE = 4


class Coordinated(IntEnum):
    GROUP = 0
    TRANSACTION = 1


class Directory:
    """The nodes of the brokers of one run."""

    def __init__(self) -> None:
        self._nodes: dict[int, str] = {}

    async def address(self, servers: Access, broker: int, host: str, port: int) -> Address:
        """Returns the node that a broker advertises. Raises `NotSent`.

        If the advertised host is not a node, such as `localhost`, nothing connects to it. The nodes are asked instead.
        """
        if address := announced(servers, host, port):
            return address
        for node in servers.nodes:
            if broker not in self._nodes and (len(servers.nodes) == 1 or await _is_broker(servers, node, broker)):
                self._nodes[broker] = node
        if broker not in self._nodes:
            raise NotSent(f"broker {broker} advertises {host}:{port}, which is not a node, and no node has its ID")
        return self._nodes[broker], servers.port_of(self._nodes[broker])


class Routes:
    """The connections of one task, which asks `node` for the way. Every method may raise `Unanswered`."""

    def __init__(self, servers: Access, node: str, directory: Directory) -> None:
        self.server: str | None = None
        """The node of the latest connection that a method has returned."""
        self._servers = servers
        self._home = node, servers.port_of(node)
        self._directory = directory
        self._connections: dict[Address, Connection] = {}
        self._leaders: dict[int, int] = {}
        self._brokers: dict[int, tuple[str, int]] = {}
        self._coordinators: dict[tuple[Coordinated, str], Address] = {}

    def forget(self) -> None:
        """Makes the next requests look their brokers up again."""
        self._leaders.clear()
        self._coordinators.clear()

    def close(self) -> None:
        while self._connections:
            self._connections.popitem()[1].close()

    async def home(self) -> Connection:
        return await self._connection(self._home)

    async def partitions(self) -> list[int]:
        if not self._leaders:
            await self.refresh()
        return sorted(self._leaders)

    async def refresh(self) -> None:
        known = await (await self.home()).ask(
            METADATA,
            topics=[{"name": TOPIC, "topic_id": None}],
            allow_auto_topic_creation=False,
            include_cluster_authorized_operations=False,
            include_topic_authorized_operations=False,
        )
        topic = only(known.topics)
        check(topic.error_code)
        self._brokers = {broker.node_id: (broker.host, broker.port) for broker in known.brokers}
        self._leaders = {partition.partition_index: partition.leader_id for partition in topic.partitions}

    async def leader(self, partition: int) -> Connection:
        if not self._leaders:
            await self.refresh()
        leader = self._leaders.get(partition, -1)
        if leader not in self._brokers:
            raise NotSent(f"{self._home[0]} reports no leader of partition {partition}")
        return await self._connection(await self._directory.address(self._servers, leader, *self._brokers[leader]))

    async def coordinator(self, kind: Coordinated, name: str) -> Connection:
        if (kind, name) not in self._coordinators:
            found = await (await self.home()).ask(FIND_COORDINATOR, key=name, key_type=int(kind))
            address = await self._directory.address(self._servers, found.node_id, found.host, found.port)
            self._coordinators[kind, name] = address
        return await self._connection(self._coordinators[kind, name])

    async def _connection(self, address: Address) -> Connection:
        if address in self._connections and self._connections[address].broker.ended:
            self._connections.pop(address).close()
        if address not in self._connections:
            self._connections[address] = await Connection.opened(self._servers, *address)
        self.server, _ = address
        return self._connections[address]


async def _is_broker(servers: Access, node: str, broker: int) -> bool:
    """A broker describes only its own settings."""
    resource = {"resource_type": _BROKER_RESOURCE, "resource_name": str(broker), "configuration_keys": ["broker.id"]}
    with suppress(Unanswered, TimeoutError):
        async with asyncio.timeout(ASK_S_MAX):
            with closing(await Connection.opened(servers, node)) as connection:
                return not only((await connection.ask(DESCRIBE_CONFIGS, resources=[resource])).results).error_code
    return False
