"""The promises of ZooKeeper, which does not report `forceSync`, and of ClickHouse Keeper."""

from __future__ import annotations

from splitbrain.targets._promises.rows import (
    CRASHES,
    FOR_EACH_WRITE,
    NEVER,
    POWER,
    SYNCS,
    Product,
    Row,
    in_memory,
)

_GUIDES = "https://zookeeper.apache.org/doc/current"

ZOOKEEPER = Product(
    name="ZooKeeper",
    defaults={SYNCS: FOR_EACH_WRITE},
    rows=(
        Row(
            id="durable",
            keeps=CRASHES,
            says="an update that has been applied persists until a client overwrites it",
            source=f"{_GUIDES}/zookeeperProgrammers.html#ch_zkGuarantees",
        ),
        Row(
            id="no-force-sync",
            when={SYNCS: NEVER},
            damages=POWER,
            says="with `forceSync=no`, ZooKeeper does not sync its transaction log",
            source=f"{_GUIDES}/zookeeperAdmin.html#Unsafe+Options",
            excuse="`forceSync=no`",
        ),
        in_memory(),
    ),
)

_KEEPER = "https://clickhouse.com/docs/guides/oss/deployment-and-scaling/keeper"

CLICKHOUSE_KEEPER = Product(
    name="ClickHouse Keeper",
    is_run=False,
    defaults={"force_sync": "on"},
    rows=(
        Row(
            id="force-sync",
            when={"force_sync": "on"},
            keeps=CRASHES,
            says="the server syncs each write to its log",
            source=_KEEPER,
        ),
        Row(
            id="no-force-sync",
            when={"force_sync": "off"},
            keeps=("kill",),
            damages=POWER,
            says="the server does not sync its log",
            source=_KEEPER,
        ),
        in_memory(),
    ),
)
