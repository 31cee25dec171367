"""Removal of a run's containers, network, volumes, packet filter and files. Objects without splitbrain's labels are
never touched.

All functions are idempotent, and may be called at any time. The caller is the run itself, or a later run that finds
that the controller has died.
"""

from __future__ import annotations

import os
import signal
import sys
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import TYPE_CHECKING, Any

from splitbrain.harness.clusters.docker import engine, names
from splitbrain.harness.clusters.linux import ledger, nft, processes
from splitbrain.harness.clusters.linux.disks import volume
from splitbrain.harness.clusters.linux.identity import Identity
from splitbrain.harness.contracts.errors import ClusterError

if TYPE_CHECKING:
    from docker import APIClient

CLUSTER = "docker"

QUIET_S = 0.25
"""The time that cleanup waits before it searches again for a dead run's containers and networks.

The engine may still be executing the last request of that run's controller.
"""

RESIST_S = 20.0

_GONE, _BUSY = 404, 409


def run(record: ledger.Record) -> list[str]:
    """Removes a run's resources and record, and returns what was removed. Raises `ClusterError` on failure, for example
    if the engine is down. In that case, the record is kept so that a later run can retry."""
    # Remove the packet filter first, because only it can still do harm, and removing it needs no engine.
    removed = tables(record.tables)
    with engine.connected() as client:
        removed += docker_things(client, record.run)
    volume.wait_released(record.scratch)
    ledger.strike(record)
    return [*removed, f"undo record {record.directory}"]


def docker_things(client: APIClient, run_name: str) -> list[str]:
    """Removes the containers, networks and volumes that have a run's label. The run's file systems are thawed first,
    because a process that writes to a frozen file system cannot be killed and would block its container's removal."""
    volume.thaw_below(ledger.SCRATCH / run_name)
    mine = {"label": f"{names.RUN_LABEL}={run_name}"}
    with engine.explained("removing the containers of a run"):
        containers = client.containers(all=True, filters=mine)
        with ThreadPoolExecutor(max_workers=16) as pool:
            removed = list(pool.map(lambda container: _remove_container(client, container), containers))
        for network in client.networks(filters=mine):
            _settled(partial(client.remove_network, network["Id"]))
            removed.append(f"network {network['Name']}")
        for made in _volumes(client, mine):
            _settled(partial(client.remove_volume, made["Name"]))
            removed.append(f"volume {made['Name']}")
    return removed


def tables(wanted: Sequence[tuple[str, str]]) -> list[str]:
    """Removes the given nftables tables, skipping any that do not exist."""
    removed = []
    if wanted and nft.installed():
        there = nft.tables(nft.listing("tables"))
        for family, name in wanted:
            if (family, name) in there:
                nft.run(nft.delete(family, name))
                removed.append(f"nftables table {family} {name}")
    return removed


def dead_runs() -> list[str]:
    """Removes the resources of runs whose controller has died, and returns descriptions of what was removed. The runs
    are found through the ledger and through Docker labels. If the Docker engine is unusable, only packet filters are
    removed. Raises `ClusterError` if a removal fails."""
    if not sys.platform.startswith("linux"):
        return []
    root = os.geteuid() == 0
    dead = [record for record in ledger.records() if record.cluster == CLUSTER and not record.identity.alive()]
    for record in dead:
        _kill_reaper(record)
    removed = tables([table for record in dead for table in record.tables])
    removed += _orphaned_tables() if root else []
    if engine.problem() is None:
        with engine.connected() as client:
            for record in dead:
                removed += _until_quiet(client, record)
            # Only root can see every process. For other users, an invisible controller may still be alive.
            for run_name in _dead_by_label(client) if root else []:
                removed += docker_things(client, run_name)
        ledger.drop_unused()
    return removed


def dead_run(record: ledger.Record) -> list[str]:
    """Removes one run whose controller is dead. Raises `ClusterError` if a removal fails."""
    removed = tables(record.tables)
    with engine.connected() as client:
        return removed + _until_quiet(client, record)


def _kill_reaper(record: ledger.Record) -> None:
    """Kills the background cleanup process (`reaper`) of a dead run. That process is no longer needed, because the
    caller is about to remove the run."""
    if record.agent:
        reaper = Identity.parse(record.agent)
        if reaper.alive():
            processes.send([reaper.pid], signal.SIGKILL)
            processes.wait_gone([reaper.pid], RESIST_S)


def _until_quiet(client: APIClient, record: ledger.Record) -> list[str]:
    removed = docker_things(client, record.run)
    while True:
        time.sleep(QUIET_S)
        late = docker_things(client, record.run)
        removed += late
        if not late:
            return removed + run(record)


def _dead_by_label(client: APIClient) -> list[str]:
    """Returns the runs whose controller has died, according to the labels of Docker objects. This also finds runs whose
    ledger records were lost, for example because /run was cleared."""
    ours = {"label": names.RUN_LABEL}
    with engine.explained("searching for leftovers of dead runs"):
        things = [*client.containers(all=True, filters=ours), *client.networks(filters=ours), *_volumes(client, ours)]
    return sorted(
        {
            thing["Labels"][names.RUN_LABEL]
            for thing in things
            if _is_dead(thing["Labels"].get(names.CONTROLLER_LABEL, ""))
        }
    )


def _volumes(client: APIClient, filters: dict[str, str]) -> list[dict[str, Any]]:
    return client.volumes(filters=filters)["Volumes"] or []


def _orphaned_tables() -> list[str]:
    """Removes each of splitbrain's nftables tables that has no ledger record and whose controller has died. The
    comments on a table's rules identify the controller."""
    if not nft.installed():
        return []
    known = {table for record in ledger.records() for table in record.tables}
    return tables(
        [
            (family, name)
            for family, name in nft.tables(nft.listing("tables"))
            if (family, name) not in known and any(map(_is_dead, nft.owners(nft.listing("table", family, name))))
        ]
    )


def _is_dead(identity: str) -> bool:
    """Returns whether the controller process with this identity has died. Returns False for a malformed identity."""
    try:
        return not Identity.parse(identity).alive()
    except ValueError:
        return False


def _remove_container(client: APIClient, container: dict[str, Any]) -> str:
    _settled(partial(client.remove_container, container["Id"], force=True, v=True))
    [name] = container["Names"][:1] or [container["Id"]]
    return f"container {name.lstrip('/')}"


def _settled(request: Callable[[], object]) -> None:
    """Sends a removal request to the engine, and retries while the container or network is busy. An object may be busy
    because another process is also removing it."""
    from docker import errors

    deadline = time.monotonic() + RESIST_S
    while True:
        try:
            request()
            return
        except errors.APIError as refused:
            if refused.status_code == _GONE:
                return
            # The engine reports a busy device, or a network whose last container is still exiting, as 4xx or 5xx.
            busy = refused.status_code == _BUSY or refused.is_server_error() or "active endpoints" in str(refused)
            if not busy or time.monotonic() >= deadline:
                raise ClusterError(
                    f"cannot remove a Docker container or network of the run: {refused.explanation}"
                ) from refused
            time.sleep(0.05)
