"""A routing rule that stops packets for a `process` cluster (`addresses.ENCLOSED`) from leaving this machine. A program
that sends such a packet gets the error "no route to host" immediately.

    91:  from all to 198.19.255.0/24 unreachable proto 91

A route would not be enough, because a VPN may put its default route in a table that is consulted before the main table.
All runs on this machine share the rule. The last run to end removes the rule. If that run is killed, the next run or
`splitbrain clean` removes the rule instead. Only root can add the rule.
"""

from __future__ import annotations

import json
import os
from contextlib import suppress

from splitbrain.harness.clusters.linux import addresses, commands, ledger
from splitbrain.harness.contracts.errors import ClusterError

NUMBER = 91
"""The priority of the routing rule. The same number is also the rule's protocol number (see rt_protos).

The priority puts the rule right after the rule for local addresses. The protocol number marks the rule as splitbrain's.
"""

_RULE = ("priority", str(NUMBER), "to", str(addresses.ENCLOSED), "protocol", str(NUMBER), "unreachable")


def put() -> bool:
    """Adds the routing rule if it is missing. Returns whether the rule is now in place. The run must already be in the
    ledger."""
    if os.geteuid() != 0:
        return False
    with suppress(ClusterError), ledger.locked("barrier"):
        return _exists() or not commands.run(["ip", "rule", "add", *_RULE]).code
    return False


def drop(cluster: str) -> list[str]:
    """Removes the shared routing rule, and returns descriptions of what was removed. The rule is kept if a cluster of
    the type `cluster` is still running. Raises `ClusterError`."""
    if os.geteuid() != 0 or commands.found("ip") is None:
        return []
    with ledger.locked("barrier"):
        used = any(record.cluster == cluster and record.identity.alive() for record in ledger.records())
        if used or not _exists():
            return []
        done = commands.run(["ip", "rule", "del", *_RULE])
        if done.code:
            raise ClusterError(f"ip rule: {done.complaint}")
        return [f"rule {NUMBER} to {addresses.ENCLOSED}"]


def _exists() -> bool:
    listed = commands.run(["ip", "-json", "rule", "show", "priority", str(NUMBER)])
    with suppress(ValueError, AttributeError, TypeError):
        wanted = (str(addresses.ENCLOSED.network_address), "unreachable", str(NUMBER))
        return any(
            (rule.get("dst"), rule.get("action"), rule.get("protocol")) == wanted for rule in json.loads(listed.out)
        )
    return False
