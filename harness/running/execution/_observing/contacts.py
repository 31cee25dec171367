"""Finds out whether the nodes of a run have contacted each other, and records it if they have not."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Hashable, Sequence, Set

from splitbrain.harness.contracts._abilities.contacts import CountsContacts
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.dependencies import DisruptsDependencies
from splitbrain.harness.contracts.errors import HarnessError
from splitbrain.harness.contracts.service import CommandService, LineService
from splitbrain.harness.contracts.system import SystemNode
from splitbrain.harness.running._unconnected import FILE, Unconnected
from splitbrain.harness.running.planning._resolving.experiment import Experiment
from splitbrain.harness.running.planning._targets import target_files
from splitbrain.harness.running.run_directory import RunFolder

_Link = tuple[str, str]

_OWN_NAMES = dict.fromkeys(("HOSTNAME", "NAME", "NODES"), "")
"""Blanks for the variables in which splitbrain tells a node its name. They differ even between copies."""


async def record_if_unconnected(experiment: Experiment, cluster: Cluster, folder: RunFolder) -> None:
    """Writes the finding to the run's folder. Writes nothing if a contact may have gone unseen."""
    network: object = cluster.network
    members = _members(experiment)
    if len(members) < 2 or not isinstance(network, CountsContacts) or _has_other_channel(experiment, members):
        return
    names = [node.name for node in members]
    try:
        contacts = await network.contacts()
        if contacts is None:
            return
        between = {(sender, receiver) for sender, receiver in contacts if sender in names and receiver in names}
        finding = await _behind_proxies(experiment, network, between) if between else _all_apart(experiment)
    except HarnessError:
        return
    if finding:
        folder.write(folder.path / FILE, json.dumps(finding.to_json(), indent=1) + "\n")


def _all_apart(experiment: Experiment) -> Unconnected:
    members = _members(experiment)
    names = [node.name for node in members]
    are_copies = _has_replicas(members) or _share_clients(experiment, names)
    return Unconnected(tuple(names), are_copies, _remedy(experiment, members, are_copies=are_copies))


async def _behind_proxies(experiment: Experiment, network: object, contacts: Set[_Link]) -> Unconnected | None:
    """Returns copies that have only ever answered. A contact has no direction, because a reply is one too."""
    for copies in _groups_of_copies(experiment):
        names = {node.name for node in copies}
        partners = {node for link in contacts if not names.isdisjoint(link) for node in link} - names
        if not partners or any(names.issuperset(link) for link in contacts):
            continue
        calls = await network.dependencies() if isinstance(network, DisruptsDependencies) else ()
        callers = {caller for caller, callee in calls if callee in names}
        if partners <= callers and not any(caller in names for caller, _ in calls):
            remedy = _remedy_behind_proxy(experiment, copies)
            return Unconnected(tuple(node.name for node in copies), True, remedy, tuple(sorted(partners)))
    return None


def _groups_of_copies(experiment: Experiment) -> list[list[SystemNode]]:
    """Returns the nodes of each role that has several, and the only nodes of roles that run the same programs."""
    members = _members(experiment)
    sizes = Counter(node.role for node in members)
    groups: dict[Hashable, list[SystemNode]] = {}
    for node in members:
        groups.setdefault(node.role if sizes[node.role] > 1 else _software(experiment, node), []).append(node)
    return [group for group in groups.values() if len(group) > 1]


def _software(experiment: Experiment, node: SystemNode) -> Hashable:
    """Returns a node's image, with the arguments and variables of its programs."""
    service = getattr(experiment.target, "service", None)
    if not isinstance(service, CommandService):
        return node.role
    daemons = service.daemons(node.name, dict.fromkeys(experiment.system.names, "0.0.0.0"), "/data")
    programs = [(daemon.argv, frozenset({**daemon.env, **_OWN_NAMES}.items())) for daemon in daemons]
    return node.container.image if node.container else "", *programs


def _members(experiment: Experiment) -> list[SystemNode]:
    """Returns the nodes of the system itself. Those that only run tests or a setup step are its clients."""
    return [node for node in experiment.system.nodes if not (node.idle or node.one_shot)]


def _has_other_channel(experiment: Experiment, members: Sequence[SystemNode]) -> bool:
    """Returns whether nodes can meet on a shared loopback device, or in the services of the Maelstrom protocol."""
    speaks_maelstrom = isinstance(getattr(experiment.target, "service", None), LineService)
    return speaks_maelstrom or any(node.network_of for node in members)


def _has_replicas(members: Sequence[SystemNode]) -> bool:
    return max(Counter(node.role for node in members).values()) > 1


def _share_clients(experiment: Experiment, names: Sequence[str]) -> bool:
    return experiment.load.has_clients and len(set(experiment.system.serving).intersection(names)) > 1


def _remedy(experiment: Experiment, members: Sequence[SystemNode], *, are_copies: bool) -> str:
    if not are_copies:
        return "If one should call another, check the addresses that it is given."
    definition = target_files.definition(experiment.plan.target.options)
    has_roles = any(node.role for node in members)
    if not _has_replicas(members):
        single = "name only one node in `clients`"
    elif definition == target_files.COMPOSE:
        single = "run one replica of its service"
    elif definition == target_files.PROGRAM:
        single = f"set `count: 1` in {'its role' if has_roles else 'the target file'}"
    else:
        single = "set `nodes` to 1"
    example = ", as with {peers}" if definition == target_files.PROGRAM else ""
    return f"To test a single server, {single}. To test a cluster, tell each node its peers{example}."


def _remedy_behind_proxy(experiment: Experiment, copies: Sequence[SystemNode]) -> str:
    if _has_replicas(copies):
        return _remedy(experiment, copies, are_copies=True)
    return (
        "That is harmless if each has its own purpose. "
        "If they should hold the same data, keep only one of them, or tell each node its peers."
    )
