"""Finds out whether the nodes of a run have contacted each other, and records it if they have not."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Sequence

from splitbrain.harness.contracts._abilities.contacts import CountsContacts
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.errors import HarnessError
from splitbrain.harness.contracts.service import LineService
from splitbrain.harness.contracts.system import SystemNode
from splitbrain.harness.running._unconnected import FILE, Unconnected
from splitbrain.harness.running.planning._resolving.experiment import Experiment
from splitbrain.harness.running.planning._targets import target_files
from splitbrain.harness.running.run_directory import RunFolder


async def record_if_unconnected(experiment: Experiment, cluster: Cluster, folder: RunFolder) -> None:
    """Writes the finding to the run's folder. Writes nothing if a contact may have gone unseen."""
    network: object = cluster.network
    members = _members(experiment)
    if len(members) < 2 or not isinstance(network, CountsContacts) or _has_other_channel(experiment, members):
        return
    try:
        contacts = await network.contacts()
    except HarnessError:
        return
    names = [node.name for node in members]
    if contacts is None or any(sender in names and receiver in names for sender, receiver in contacts):
        return
    are_copies = _has_replicas(members) or _share_clients(experiment, names)
    finding = Unconnected(tuple(names), are_copies, _remedy(experiment, members, are_copies=are_copies))
    folder.write(folder.path / FILE, json.dumps(finding.to_json(), indent=1) + "\n")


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
