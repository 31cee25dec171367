"""Membership changes of a running etcd cluster, through the gateway's member API.

Changes are sent to the leader, because the leader has the member list that the majority agrees on. A removed member
exits, and can rejoin only as a new member with no data. After the cluster has added the new member, the node's
configuration file is rewritten (see `daemons`).
"""

from __future__ import annotations

import asyncio
import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from splitbrain.harness.contracts.client import Failed, Indeterminate
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.errors import NodeError, Unsupported
from splitbrain.targets._protocols.etcd.errors import failure
from splitbrain.targets.etcd.asking import demand, leaders, statuses
from splitbrain.targets.etcd.daemons import CONFIG, rejoining, written
from splitbrain.targets.request_errors import Malformed, Unanswered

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
        await cluster.files.put(node, CONFIG, written(rejoining(config, {**members, node: url}, mine.id)))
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
    found = leaders(await statuses(cluster))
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
