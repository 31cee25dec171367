"""What differs between the releases of RabbitMQ: the options that one would ignore, and the limit of redeliveries."""

import asyncio
import socket
import struct
from contextlib import ExitStack, closing, suppress
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics.errors import Unsupported
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.images.downloads import Package, cache_directory, preferring
from splitbrain.targets.rabbitmq import wire
from splitbrain.targets.rabbitmq.protocol import queue_name
from splitbrain.targets.rabbitmq.target import CLIENT_PORT, rabbitmq
from tests.support.tiers import needs
from tests.targets.local import LocalCluster, running, until

IGNORED = [
    ({"partitions": "autoheal"}, "4.3.0", "rabbitmq 4.3.0 ignores `partitions: autoheal`"),
    ({"partitions": "pause_minority"}, "4.10.1", "rabbitmq 4.10.1 ignores `partitions: pause_minority`"),
    ({"queues": "mirrored"}, "4.0.5", "rabbitmq 4.0.5 has no mirrored queues"),
]


class Broker(Cluster):
    """A cluster of one node, which reports a version and accepts the declaration of a queue."""

    nodes = ("n1",)

    def __init__(self, version: str, sockets: ExitStack) -> None:
        properties = wire._table({"erlang_version": "27.1.0", "version": version})
        rest = (wire.TUNE, wire.OPEN_OK, wire.CHANNEL_OPEN_OK, wire.CONFIRM_OK, wire.DECLARE_OK)
        methods = [
            struct.pack(">HHBB", *wire.START, 0, 9) + properties,
            *(struct.pack(">HH", *one) for one in rest),
        ]
        self._replies = b"".join(wire._frame(wire.METHOD, 0, method) for method in methods)
        self._sockets = sockets

    async def dial(self, node: str, port: int) -> socket.socket:
        client, server = map(self._sockets.enter_context, socket.socketpair())
        server.sendall(self._replies)
        return client


def start(installed: str, **options: Any) -> None:
    with ExitStack() as sockets:
        cluster: Any = Broker(installed, sockets)
        asyncio.run(rabbitmq(**options).ready(cluster))


@pytest.mark.parametrize(("options", "version", "message"), IGNORED)
def test_a_requested_release_is_refused_before_it_is_downloaded(options: Any, version: str, message: str) -> None:
    with pytest.raises(Unsupported, match=message):
        rabbitmq(version=version, **options)


@pytest.mark.parametrize(("options", "version", "message"), IGNORED)
def test_an_installed_release_is_refused_when_it_reports_its_version(options: Any, version: str, message: str) -> None:
    with pytest.raises(Unsupported, match=message):
        start(version, **options)


@pytest.mark.parametrize(
    ("options", "version"), [({}, "4.3.0"), ({"partitions": "autoheal"}, "4.2.9"), ({"queues": "mirrored"}, "3.13.7")]
)
def test_options_that_take_effect_are_accepted(options: Any, version: str) -> None:
    start(version, version=version, **options)


@pytest.mark.network
@needs("micromamba")
def test_rabbitmq_4_keeps_a_message_whose_delivery_fails_again_and_again(tmp_path: Path) -> None:
    target = rabbitmq(version="4.2.5")

    async def outlasts_cut_dequeues(cluster: LocalCluster, queue: str) -> bool:
        connect = partial(wire.Channel.open, partial(cluster.dial, "n1", CLIENT_PORT))
        with closing(await connect()) as channel:
            await channel.publish(queue, 7)
        for _ in range(25):
            with closing(await connect()) as channel, suppress(TimeoutError):
                await until(partial(reserves, channel, queue), 2)
        with closing(await connect()) as channel, suppress(TimeoutError):
            return await until(partial(channel.take, queue), 2) == 7
        return False

    async def reserves(channel: wire.Channel, queue: str) -> bool:
        channel._send(wire.GET, b"\0\0" + wire._short(queue) + b"\0")
        method, _ = await channel._answer(wire.GET_OK, wire.GET_EMPTY)
        return method == wire.GET_OK

    async def main() -> None:
        async with running(target, tmp_path, ["n1"]) as cluster:
            assert await outlasts_cut_dequeues(cluster, queue_name(0))
            with closing(await wire.Channel.open(partial(cluster.dial, "n1", CLIENT_PORT))) as channel:
                assert channel.version == "4.2.5"
                await channel.declare("limited", {"x-queue-type": "quorum"})
            assert not await outlasts_cut_dequeues(cluster, "limited")

    with preferring([Package.model_validate(package) for package in target.service.downloads], cache_directory()):
        asyncio.run(main())
