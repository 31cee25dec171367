"""Replication options, and the server settings derived from them."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from splitbrain.harness.contracts.errors import UsageError

ANY, ALL, NONE = "any", "all", "none"
SYNCHRONOUS = (ANY, ALL, NONE)

PRIMARY, LOCAL = "primary", "local"
READS = (PRIMARY, LOCAL)


@dataclass(frozen=True, slots=True)
class Replication:
    """The replication options of a multi-node cluster. See the function `postgresql` for the meaning of each option."""

    synchronous: str | int = ANY
    failover: bool = False
    reads: str = PRIMARY
    version: str | None = None

    def settings(self, node: str, addresses: Mapping[str, str]) -> dict[str, str]:
        """Returns the replication settings of `node`.

        Every node gets the settings of both a primary and a standby, because any standby may be promoted.
        """
        others = [name for name in addresses if name != node]
        if not others:
            return {}
        named = {ANY: 1, ALL: len(others), NONE: 0}
        waits_for = named[self.synchronous] if isinstance(self.synchronous, str) else self.synchronous
        if waits_for > len(others):
            raise UsageError(f"postgresql: synchronous is {waits_for}, which needs at least {waits_for + 1} nodes")
        names = ", ".join(f'"{name}"' for name in others)
        is_before_13 = str(self.version).partition(".")[0] in ("10", "11", "12")
        return {
            "primary_conninfo": self.primary(node, addresses),
            "synchronous_standby_names": f"ANY {waits_for} ({names})" if waits_for else "",
            **({"wal_keep_segments": "64"} if is_before_13 else {"wal_keep_size": "1GB"}),
            "wal_retrieve_retry_interval": "500ms",
            "wal_receiver_timeout": "5s",
            "wal_sender_timeout": "5s",
        }

    def primary(self, node: str, addresses: Mapping[str, str]) -> str:
        """Returns the connection string that the standby `node` uses to reach the primary.

        Without failover, the string names the first node. With failover, the string lists all other nodes, and libpq
        selects the node that accepts writes.
        """
        first = next(iter(addresses))
        hosts = (
            [address for name, address in addresses.items() if name != node] if self.failover else [addresses[first]]
        )
        return (
            f"host={','.join(hosts)} user=postgres application_name={node} connect_timeout=2 "
            "target_session_attrs=read-write"
        )
