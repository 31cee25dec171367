"""Asks a server of PostgreSQL's protocol which product it is, and for the settings on which its promises depend."""

from __future__ import annotations

import re

from splitbrain.targets._promises.products.postgresql import COCKROACHDB, POSTGRESQL, RAFT_LOG_UNSYNCED, YUGABYTEDB
from splitbrain.targets._promises.rows import DETACHING, PROXY, Facts
from splitbrain.targets._protocols.facts import SelfReport, switch
from splitbrain.targets._protocols.monitoring import inside
from splitbrain.targets._protocols.postgresql.report import value_of
from splitbrain.targets._protocols.sql.flavor import Ask, Monitor

_PATRONI_PORT, _TABLET_SERVER_PORT = 8008, 9000

_POSTGRESQL_BANNER = re.compile(r"PostgreSQL ([\d.]+).*(?: on |, compiled by )")
"""PostgreSQL names its platform or its compiler. An imitation such as Doltgres gives only a version."""

_PATRONIS_FILES = "SELECT count(*) FROM pg_file_settings WHERE sourcefile LIKE '%/postgresql.base.conf'"
"""Patroni gives the original configuration file this name. Only a superuser may ask."""

_FORMER_NAME = "kv.raft_log.disable_synchronization_unsafe"

_STORES = "SELECT properties->'file_store_properties'->>'path' FROM crdb_internal.kv_store_status"
"""Returns a null for each store in memory."""


async def self_report(ask: Ask, monitor: Monitor) -> SelfReport:
    banner = await value_of(ask, "SELECT version()") or ""
    if release := re.match(r"CockroachDB \w+ v([\d.]+)", banner):
        return await _cockroachdb(ask, release[1])
    if release := re.search(r"-YB-([\d.]+)", banner):
        return await _yugabytedb(monitor, release[1])
    if release := _POSTGRESQL_BANNER.match(banner):
        return await _postgresql(ask, monitor, release[1])
    return SelfReport(banner)


async def proxy_report(ask: Ask) -> Facts:
    """Pgpool-II detaches a server that fails a health check or a connection, unless that server's flag forbids it."""
    answer = await ask("PGPOOL SHOW ALL")
    settings = {str(row[0]): str(row[1]) for row in answer.rows if len(row) > 1} if answer else {}
    periods = [value for name, value in settings.items() if name.startswith("health_check_period")]
    flags = [value for name, value in settings.items() if name.startswith("backend_flag")]
    notices_failures = settings.get("failover_on_backend_error") == "on" or any(period != "0" for period in periods)
    return {PROXY: DETACHING} if notices_failures and any("DISALLOW" not in flag for flag in flags) else {}


async def _postgresql(ask: Ask, monitor: Monitor, version: str) -> SelfReport:
    """The settings are those of the clients' sessions. A server that only imitates PostgreSQL does not have them."""
    values = {name: await value_of(ask, f"SHOW {name}") for name in ("fsync", "full_page_writes", "synchronous_commit")}
    settings = {name: value for name, value in values.items() if value is not None}
    directory = await value_of(ask, "SHOW data_directory")
    directories = [directory, f"{directory}/pg_wal"] if directory else []
    return SelfReport(POSTGRESQL.name, version, settings | await _manager(ask, monitor), directories)


async def _manager(ask: Ask, monitor: Monitor) -> dict[str, str]:
    """Returns nothing if Patroni can be neither reached nor ruled out."""
    if not await value_of(ask, "SHOW cluster_name"):  # Patroni always sets it
        return {"manager": "none"}
    if "patroni" in await monitor(_PATRONI_PORT, "/patroni"):
        configuration = await monitor(_PATRONI_PORT, "/config")
        mode = {"synchronous_mode": _patronis_mode(configuration.get("synchronous_mode"))} if configuration else {}
        return {"manager": "patroni", **mode}
    files = await value_of(ask, _PATRONIS_FILES)
    return {} if files is None else {"manager": "none" if files == "0" else "patroni"}


def _patronis_mode(configured: object) -> str:
    """Patroni stores any value, and takes one that it does not understand for `off`."""
    mode = str(configured).lower()
    if mode == "quorum":
        return mode
    return "on" if mode in ("on", "true", "yes", "1") else "off"


async def _cockroachdb(ask: Ask, version: str) -> SelfReport:
    settings = {}
    for name in (_FORMER_NAME, RAFT_LOG_UNSYNCED):
        if value := await value_of(ask, f"SHOW CLUSTER SETTING {name}"):
            settings[RAFT_LOG_UNSYNCED] = switch(value)
    await ask("SET allow_unsafe_internals = on")  # recent releases hide `crdb_internal` from a session without it
    stores = await ask(_STORES)
    paths = [row[0] for row in stores.rows if row] if stores else []
    return SelfReport(COCKROACHDB.name, version, settings, list(filter(None, paths)), has_memory_store=not all(paths))


async def _yugabytedb(monitor: Monitor, version: str) -> SelfReport:
    """The flags of the tablet server decide. Its SQL layer only echoes PostgreSQL's settings."""
    listed = (await monitor(_TABLET_SERVER_PORT, "/api/v1/varz")).get("flags")
    entries = listed if isinstance(listed, list) else []
    flags = {str(inside(entry, "name")): str(inside(entry, "value") or "") for entry in entries}
    settings = {name: switch(value) for name, value in flags.items()}
    directories = [path for name in ("fs_data_dirs", "fs_wal_dirs") for path in flags.get(name, "").split(",") if path]
    return SelfReport(YUGABYTEDB.name, version, settings, directories)
