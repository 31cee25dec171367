"""The bundled target `etcd`: its options and claims, the startup of its nodes, and membership changes."""

import asyncio
import json
import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from splitbrain.harness.basics.errors import NodeError, Unsupported, UsageError
from splitbrain.harness.basics.options import flag, integer
from splitbrain.harness.contracts.client import Failed, Indeterminate
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.protocol import Servers
from splitbrain.harness.contracts.system import CommandService, Daemon
from splitbrain.targets.database import Database, claim_of, downloads, equal_servers, operator_command, replicas_agree
from splitbrain.targets.etcd import protocol as etcd_protocol
from splitbrain.targets.etcd.clients import CLIENTS
from splitbrain.targets.etcd.protocol import FAULTS, NAME, PORT, Etcd, Members, ask, leaders, statuses
from splitbrain.targets.etcd.wire import copy_of, failure, get_request, range_of_all, revision
from splitbrain.targets.protocols.preparing import until_ready
from splitbrain.targets.protocols.request_errors import Malformed, NotSent, Unanswered

SNAPSHOT_COUNT = 1_000
"""The number of log entries between snapshots. A test would never reach etcd's default of 100,000 entries."""

CATCH_UP_ENTRIES = ("SnapshotCatchUpEntries", "experimental-snapshot-catch-up-entries")
"""The two names of the etcd setting that controls how many log entries are kept for lagging followers.

The setting was renamed in etcd 3.5.
"""

COPY_S_MAX = 5.0


def etcd(
    *,
    serializable: bool = False,
    lease: float | str | None = None,
    fencing: bool = True,
    election_ms: int = 1000,
    heartbeat_ms: int = 100,
    snapshot_count: int = SNAPSHOT_COUNT,
    catch_up_entries: int | None = None,
    learners: bool = False,
    version: str | None = None,
) -> Database:
    """etcd: a consistent key-value store on Raft, version 3.4 or later.

    Args:
        serializable: whether to use serializable reads, which a node serves locally and which may be stale.
        lease: the time after which an unreleased lock expires, such as `10s`, from 1 s to 1 h. By default, locks never
            expire and fenced locks use the shortest lease.
        fencing: whether the resources of fenced locks reject writes with an outdated fencing token.
        election_ms: etcd's election timeout, in milliseconds; at least five times `heartbeat_ms`.
        heartbeat_ms: etcd's heartbeat interval, in milliseconds.
        snapshot_count: number of log entries between snapshots.
        catch_up_entries: number of log entries kept after a snapshot; 5,000 by default.
        learners: whether a member that rejoins is added as a learner and then promoted.
        version: a release to download from the Go module proxy (before 3.5: conda-forge); by default the installed one.
    """
    protocol = _Protocol(serializable=serializable, lease=lease, fencing=fencing)
    protocol.workloads = tuple(CLIENTS)
    election = integer(NAME, "election_ms", election_ms, min=50, max=50_000)
    heartbeat = integer(NAME, "heartbeat_ms", heartbeat_ms, min=10, max=10_000)
    snapshots = integer(NAME, "snapshot_count", snapshot_count, min=10, max=10_000_000)
    settings = {"election-timeout": election, "heartbeat-interval": heartbeat, "snapshot-count": snapshots}
    if catch_up_entries is not None:
        entries = integer(NAME, "catch_up_entries", catch_up_entries, min=1, max=10_000_000)
        settings |= dict.fromkeys(CATCH_UP_ENTRIES, entries)
    if election < 5 * heartbeat:
        raise UsageError(f"etcd: election_ms must be at least five times heartbeat_ms, not {election}")
    if protocol.lease_s is not None:
        protocol.lease_s = max(protocol.lease_s, lease_s_min(election, heartbeat))

    def daemons(node: str, addresses: Mapping[str, str], data: str) -> Sequence[Daemon]:
        return [etcd_daemon(node, addresses, data, settings)]

    promises: dict[str, Mapping[str, Any]] = {}
    for promise in protocol.claims:  # a claim is named after its workload, so each workload has its first
        promises.setdefault(promise["workload"], promise)
    return _Target(
        name=NAME,
        protocol=protocol,
        service=CommandService(daemons, ("etcd-server",), ("etcd",), downloads=downloads(NAME, version)),
        claims=[*(claim_of(NAME, **promise) for promise in promises.values()), *replicas_agree(NAME, CLIENTS, FAULTS)],
        recovery_s=1,
        standalone=True,
        membership=EtcdMembership(learners=flag(NAME, "learners", learners)),
        operator_commands=COMMANDS,
        replica=_replica,
        variants=({"snapshot_count": 20, "catch_up_entries": 10},),
    )


def lease_s_min(election_ms: int, heartbeat_ms: int) -> int:
    """Returns the shortest lease that etcd grants, in seconds: 1.5 election timeouts, rounded up.

    etcd extends shorter leases to this length. A lease can last longer still, because a newly elected leader renews
    every lease.
    """
    return math.ceil(3 * (election_ms // heartbeat_ms) // 2 * heartbeat_ms / 1000)


class _Protocol(Etcd):
    prefix = ""  # the servers hold no other keys

    async def prepare(self, workload: str, servers: Servers) -> None:
        await _await_reads(servers, servers.nodes)


class _Target(Database):
    every_node_serves = True

    async def node_ready(self, cluster: Cluster, node: str) -> None:
        await _await_reads(self.servers(cluster), [node])


async def _await_reads(servers: Servers, nodes: Sequence[str]) -> None:
    """Waits until the nodes have served a linearizable read, for which they need a leader and must have caught up."""
    reads = (partial(demand, servers.cluster, node, "/v3/kv/range", get_request("ready")) for node in nodes)
    await until_ready(NAME, servers, *reads)


async def _replica(cluster: Cluster, node: str) -> Mapping[str, str] | None:
    """Returns the value and revision of each key, and the revision of the whole store."""
    answer = await ask(_servers(cluster), node, "/v3/kv/range", range_of_all(), COPY_S_MAX)
    try:
        return None if answer is None else copy_of(answer)
    except Malformed:
        return None


async def demand(cluster: Cluster, node: str, path: str, body: Mapping[str, Any]) -> dict[str, Any]:
    """Sends a request on a new connection, and returns the response. Raises `Unanswered`."""
    return await etcd_protocol.demand(_servers(cluster), node, path, body)


def _servers(cluster: Cluster) -> Members:
    return Members(equal_servers(cluster, PORT))


# Startup of an etcd node: one foreground daemon, configured by a file in the node's data directory.
#
# The file is written before the first start. It contains JSON, which etcd's YAML parser accepts.
#
# etcd uses the initial cluster settings only when it starts without data. A removed member therefore needs an empty
# data directory in order to rejoin. The member also needs a new configuration that lists the current members and sets
# the cluster state to `existing`. `rejoin_config` generates that configuration. The new data directory is named after
# the new member ID, so the old directory need not be deleted.

PEER_PORT = 2380
CONFIG = "etcd.yml"


def peer_url(address: str) -> str:
    return f"http://{address}:{PEER_PORT}"


def etcd_daemon(node: str, addresses: Mapping[str, str], data: str, settings: Mapping[str, int]) -> Daemon:
    """Returns the etcd daemon of `node`. `addresses` maps the name of every member to its address."""
    client = f"http://{addresses[node]}:{PORT}"
    config = {
        "name": node,
        "data-dir": f"{data}/etcd",
        "listen-client-urls": client,
        "advertise-client-urls": client,
        "listen-peer-urls": peer_url(addresses[node]),
        "initial-advertise-peer-urls": peer_url(addresses[node]),
        "initial-cluster": initial_cluster({name: peer_url(address) for name, address in addresses.items()}),
        "initial-cluster-token": "splitbrain",
        "initial-cluster-state": "new",
        **settings,
        "enable-grpc-gateway": True,  # etcd's default for command-line flags, but not for a configuration file
        "logger": "zap",
        "log-outputs": ["stderr"],
    }
    return Daemon("etcd", ("etcd", "--config-file", f"{data}/{CONFIG}"), PORT, files={CONFIG: written(config)})


def rejoin_config(config: Mapping[str, Any], members: Mapping[str, str], member: str) -> dict[str, Any]:
    """Returns the configuration of a node that rejoins as a new member with the ID `member`.

    `members` maps every member's name, including this node's, to its peer URL.
    """
    base = str(config["data-dir"]).partition("/etcd")[0]
    return {
        **config,
        "data-dir": f"{base}/etcd-{member}",
        "initial-cluster": initial_cluster(members),
        "initial-cluster-state": "existing",
    }


def initial_cluster(members: Mapping[str, str]) -> str:
    """Formats member names and peer URLs as the value of `initial-cluster`."""
    return ",".join(f"{name}={url}" for name, url in members.items())


def written(config: Mapping[str, Any]) -> str:
    return json.dumps(config, indent=1) + "\n"


# The maintenance commands of etcd.


async def _compact(cluster: Cluster, node: str) -> None:
    current = revision(await demand(cluster, node, "/v3/maintenance/status", {}))
    await demand(cluster, node, "/v3/kv/compaction", {"revision": str(current), "physical": True})


async def _defragment(cluster: Cluster, node: str) -> None:
    await demand(cluster, node, "/v3/maintenance/defragment", {})


async def _move_leader(cluster: Cluster, node: str) -> None:
    found = await statuses(_servers(cluster))
    place = cluster.nodes.index(node)
    successors = [one for one in (*cluster.nodes[place + 1 :], *cluster.nodes[:place]) if one in found]
    if not successors:
        raise NotSent("no other member responds")
    target = found[successors[0]]["header"].get("member_id")
    await demand(cluster, node, "/v3/maintenance/transfer-leadership", {"targetID": target})


COMMANDS = {
    "compact": operator_command(_compact),
    "defragment": operator_command(_defragment),
    "move-leader": operator_command(_move_leader, "primaries"),
}


# Membership changes of a running etcd cluster, through the gateway's member API.
#
# Changes are sent to the leader, because the leader has the member list that the majority agrees on. A removed member
# exits, and can rejoin only as a new member with no data. After the cluster has added the new member, the node's
# configuration file is rewritten (see `rejoin_config`).

CHANGE_S_MAX = 10.0
_PROMOTIONS, _PROMOTION_PAUSE_S = 10, 0.5


@dataclass(frozen=True, slots=True)
class Member:
    """An entry in the cluster's member list. A member that was added but has not started has no name."""

    id: str
    name: str
    peer_urls: tuple[str, ...]
    is_learner: bool = False


class EtcdMembership:
    """Membership changes for etcd. See `harness.contracts.target.Membership`.

    With `learners`, a node joins without a vote, and is promoted once it has caught up.
    """

    def __init__(self, *, learners: bool = False) -> None:
        self._learners = learners

    async def members(self, cluster: Cluster) -> Sequence[str]:
        """Returns the members that the leader lists, except those that have not started or cannot vote yet."""
        try:
            listed = await _listed(cluster, await _leader(cluster))
        except (Failed, Indeterminate) as problem:
            raise NodeError(f"etcd did not report its members: {problem.error['text']}") from problem
        return [member.name for member in listed if member.name in cluster.nodes and not member.is_learner]

    async def leave(self, cluster: Cluster, node: str) -> None:
        """Removes `node` from the cluster, and then kills the node's etcd process if it is still running."""
        leader = await _leader(cluster)
        listed = await _listed(cluster, leader)
        member = next((one for one in listed if one.name == node), None)
        if member is None:
            raise Failed({"type": "no-member", "text": f"{node} is no member"})
        # A server that removes itself may stop before it responds, which makes the removal indeterminate.
        others = (one.name for one in listed if one.name != node and one.name in cluster.nodes)
        asked = leader if leader != node else next(others, leader)
        await _changed(cluster, asked, "/v3/cluster/member/remove", {"ID": member.id})
        assert cluster.processes is not None, "a cluster that runs real programs must support process control"
        await cluster.processes.kill([node])

    async def join(self, cluster: Cluster, node: str) -> None:
        """Adds the node as a new member, and starts it with an empty data directory."""
        if cluster.files is None or cluster.processes is None:
            raise Unsupported("a rejoining member needs a new configuration file, but this cluster cannot write files")
        leader = await _leader(cluster)
        config = _config(node, await cluster.files.get(node, CONFIG))
        url = str(config["initial-advertise-peer-urls"])
        listed = await _listed(cluster, leader)
        if not any(url in member.peer_urls for member in listed):
            added = {"peerURLs": [url], **({"isLearner": True} if self._learners else {})}
            await _changed(cluster, leader, "/v3/cluster/member/add", added)
            listed = await _listed(cluster, leader)
        mine = next((member for member in listed if url in member.peer_urls), None)
        if mine is None:
            raise Indeterminate({"type": "no-member", "text": f"the added member {node} is not in the member list"})
        members = {member.name: member.peer_urls[0] for member in listed if member.name and member is not mine}
        await cluster.processes.kill([node])
        await cluster.files.put(node, CONFIG, written(rejoin_config(config, {**members, node: url}, mine.id)))
        await cluster.processes.start([node])
        if mine.is_learner:
            await _promote(cluster, mine)


async def _promote(cluster: Cluster, learner: Member) -> None:
    """Gives a learner its vote. etcd refuses that until the learner has caught up."""
    for left in reversed(range(_PROMOTIONS)):
        await asyncio.sleep(_PROMOTION_PAUSE_S)
        try:
            await _changed(cluster, await _leader(cluster), "/v3/cluster/member/promote", {"ID": learner.id})
            break
        except Failed, Indeterminate:
            if not left:
                raise


async def _leader(cluster: Cluster) -> str:
    """Returns the name of the leader.

    Raises `Failed` if there is no leader, because the membership change then cannot be sent.
    """
    found = leaders(await statuses(_servers(cluster)))
    if not found:
        raise Failed({"type": "no-leader", "text": "no node reports being the leader"})
    return found[0]


async def _listed(cluster: Cluster, node: str) -> list[Member]:
    answer = await _send(cluster, node, "/v3/cluster/member/list", {}, harmless=True)
    try:
        return _members(answer)
    except Malformed as problem:
        raise failure(problem, harmless=True) from problem


async def _changed(cluster: Cluster, node: str, path: str, body: Mapping[str, Any]) -> None:
    await _send(cluster, node, path, body, harmless=False)


async def _send(cluster: Cluster, node: str, path: str, body: Mapping[str, Any], *, harmless: bool) -> dict[str, Any]:
    try:
        async with asyncio.timeout(CHANGE_S_MAX):
            return await demand(cluster, node, path, body)
    except Unanswered as problem:
        raise failure(problem, harmless=harmless) from problem
    except TimeoutError as late:
        timeout = {"type": "timeout", "text": f"no response to {path} within {CHANGE_S_MAX:g} s"}
        raise (Failed(timeout) if harmless else Indeterminate(timeout)) from late


def _members(answer: Mapping[str, Any]) -> list[Member]:
    try:
        return [_member(one) for one in answer["members"]]
    except (LookupError, TypeError, AttributeError) as problem:
        raise Malformed("the response is not a list of members") from problem


def _member(raw: Mapping[str, Any]) -> Member:
    number, name, urls = raw["ID"], raw.get("name", ""), tuple(raw["peerURLs"])
    if not (isinstance(number, str) and number.isdigit() and len(number) <= 20):
        raise Malformed("the ID of a member is not a number")
    if not isinstance(name, str) or not urls or not all(isinstance(url, str) for url in urls):
        raise Malformed("a member lacks a name or a peer URL")
    return Member(number, name, urls, raw.get("isLearner") is True)


def _config(node: str, text: str) -> dict[str, Any]:
    try:
        config = json.loads(text)
        if isinstance(config["data-dir"], str) and isinstance(config["initial-advertise-peer-urls"], str):
            return dict(config)
    except ValueError, LookupError, TypeError, RecursionError:
        pass
    raise NodeError(f"{node}: {CONFIG} no longer holds the configuration that splitbrain wrote")
