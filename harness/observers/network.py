# mypy: disallow-any-explicit
"""Observes the traffic of the nodes: whether they have contacted each other, and what overloads them."""

import json
from collections import Counter
from collections.abc import Hashable, Sequence, Set
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING

from splitbrain.harness.basics.errors import HarnessError, UsageError
from splitbrain.harness.contracts.cluster import Cluster, Network
from splitbrain.harness.contracts.system import CommandService, LineService, SystemNode
from splitbrain.harness.documents import reading
from splitbrain.harness.documents.run import UnconnectedDocument
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.documents.run_files import MeasuringReport
from splitbrain.harness.history.events import CRASH, FAILED_RESTART
from splitbrain.harness.history.operation import Operation
from splitbrain.harness.impact.overload import TRAFFIC
from splitbrain.harness.interpreter.journal import Journal
from splitbrain.harness.plans import capacity, targets
from splitbrain.harness.plans.experiment import Experiment
from splitbrain.harness.plans.loads import claims_share

if TYPE_CHECKING:
    from splitbrain.harness.contracts.checker import Anomaly


# The finding that the nodes of a run never contacted each other, as all outputs state it.

UNCONNECTED_FILE = "unconnected.json"

UNCONNECTED_HEADLINE = "no node ever contacted another"


def is_about_data(anomaly: Anomaly) -> bool:
    """Returns whether copies that disagree could cause a violation. A crash concerns only its own node."""
    return anomaly.type not in (CRASH, FAILED_RESTART)


def _called_nodes(folder: RunFolder) -> set[str]:
    report = reading.read_if_present(MeasuringReport, folder.simulation) or {}
    return {link["callee"] for link in report.get("dependencies", ()) if link.get("calls")}


@dataclass(frozen=True, slots=True)
class Unconnected:
    """Nodes between which nothing was sent. They `are_copies` if several have one role, or serve the same clients.

    With `proxies`, they are only a part of the system: copies of a server that those nodes call, and that call no node.
    `is_one_called` is true if the simulator saw requests to only one of them.
    """

    nodes: tuple[str, ...]
    are_copies: bool
    remedy: str
    proxies: tuple[str, ...] = ()
    is_one_called: bool = False

    @classmethod
    def read(cls, folder: RunFolder | None) -> Unconnected | None:
        """Returns the finding of a run, if it has one. It decides no verdict, so a damaged file is ignored."""
        with suppress(UsageError):
            if folder and (stored := reading.read_if_present(UnconnectedDocument, folder.path / UNCONNECTED_FILE)):
                proxies = tuple(stored.get("proxies", ()))
                nodes = tuple(stored["nodes"])
                is_one_called = len(_called_nodes(folder).intersection(nodes)) == 1
                return cls(nodes, stored["are_copies"], stored["remedy"], proxies, is_one_called)
        return None

    @property
    def message(self) -> str:
        if self.proxies:
            servers, callers = " and ".join(self.nodes), " and ".join(self.proxies)
            return (
                f"{servers} run the same program behind {callers}. They never contacted each other or called any "
                f"node, so each has its own data, unless they share it through {callers}, a file or an outside service"
            )
        return (
            f"{UNCONNECTED_HEADLINE}, so these {len(self.nodes)} nodes are separate systems, unless they share data "
            "through their clients, a file or an outside service"
        )

    @property
    def text(self) -> str:
        """The message and the remedy."""
        return f"{self.message}. {self.remedy}"

    def to_json(self) -> UnconnectedDocument:
        document: UnconnectedDocument = {
            "message": self.message,
            "remedy": self.remedy,
            "nodes": list(self.nodes),
            "are_copies": self.are_copies,
        }
        return document | {"proxies": list(self.proxies)} if self.proxies else document


# Finds out whether the nodes of a run have contacted each other, and records it if they have not.

_Link = tuple[str, str]

_OWN_NAMES = dict.fromkeys(("HOSTNAME", "NAME", "NODES"), "")
"""Blanks for the variables in which splitbrain tells a node its name. They differ even between copies."""


async def record_if_unconnected(experiment: Experiment, cluster: Cluster, folder: RunFolder) -> None:
    """Writes the finding to the run's folder. Writes nothing if a contact may have gone unseen."""
    network = cluster.network
    members = _members(experiment)
    if len(members) < 2 or network is None or _has_other_channel(experiment, members):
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
        folder.write(folder.path / UNCONNECTED_FILE, json.dumps(finding.to_json(), indent=1) + "\n")


def _all_apart(experiment: Experiment) -> Unconnected:
    members = _members(experiment)
    names = [node.name for node in members]
    are_copies = _has_replicas(members) or _share_clients(experiment, names)
    return Unconnected(tuple(names), are_copies, _remedy(experiment, members, are_copies=are_copies))


async def _behind_proxies(experiment: Experiment, network: Network, contacts: Set[_Link]) -> Unconnected | None:
    """Returns copies that have only ever answered. A contact has no direction, because a reply is one too."""
    for copies in _groups_of_copies(experiment):
        names = {node.name for node in copies}
        partners = {node for link in contacts if not names.isdisjoint(link) for node in link} - names
        if not partners or any(names.issuperset(link) for link in contacts):
            continue
        calls = await network.dependencies()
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
    definition = targets.defining_option(experiment.plan.target.options)
    has_roles = any(node.role for node in members)
    if not _has_replicas(members):
        single = "name only one node in `clients`"
    elif definition == targets.COMPOSE:
        single = "run one replica of its service"
    elif definition == targets.PROGRAM:
        single = f"set `count: 1` in {'its role' if has_roles else 'the target file'}"
    else:
        single = "set `nodes` to 1"
    example = ", as with {peers}" if definition == targets.PROGRAM else ""
    return f"To test a single server, {single}. To test a cluster, tell each node its peers{example}."


def _remedy_behind_proxy(experiment: Experiment, copies: Sequence[SystemNode]) -> str:
    if _has_replicas(copies):
        return _remedy(experiment, copies, are_copies=True)
    return (
        "That is harmless if each has its own purpose. "
        "If they should hold the same data, keep only one of them, or tell each node its peers."
    )


# Applies the capacities of the nodes during the load, and records the traffic that explains an overload.


class Capacities:
    """The capacities of one run. The start and the final checks are free, because they are not part of the load."""

    def __init__(self, experiment: Experiment, cluster: Cluster, journal: Journal, epoch_ns: int) -> None:
        self._system = experiment.system
        self._capacities = capacity.of_nodes(self._system)
        is_wanted = self._capacities or any(map(claims_share, experiment.claims))
        self._cluster = cluster if is_wanted and cluster.is_simulated else None
        self._journal = journal
        self._epoch_ns = epoch_ns

    def follow(self, op: Operation) -> None:
        """Handles an operation of the harness's own thread, such as the start of a phase."""
        if self._cluster is None:
            return
        if op.value == "load":
            self._cluster.set_capacities(self._capacities)
        elif op.value == "settle":
            self._cluster.set_capacities({})
            counts = self._cluster.traffic()
            about = {
                "origin_ns": counts["origin_ns"] - self._epoch_ns,
                "capacity": self._capacities,
                "roles": {node.name: node.role for node in self._system.nodes if node.role},
            }
            self._journal.mark(TRAFFIC, {**counts, **about})
