"""The promises of etcd. It does not report `--unsafe-no-fsync`, which suppresses every sync."""

from __future__ import annotations

from splitbrain.targets._promises.rows import (
    CRASHES,
    FOR_EACH_WRITE,
    NEVER,
    SYNCS,
    Product,
    Row,
    in_memory,
)

ETCD = Product(
    name="etcd",
    defaults={SYNCS: FOR_EACH_WRITE},
    rows=(
        Row(
            id="durable",
            keeps=CRASHES,
            says="every completed operation is durable",
            source="https://etcd.io/docs/v3.6/learning/api_guarantees/",
        ),
        Row(
            id="no-fsync",
            when={SYNCS: NEVER},
            damages=("power", "disk"),
            says="`--unsafe-no-fsync` disables `fsync`, also for the database file, and will cause data loss",
            source="https://etcd.io/docs/v3.6/op-guide/configuration/",
            excuse="`--unsafe-no-fsync`",
        ),
        in_memory(),
    ),
)
