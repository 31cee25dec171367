"""The interface of a protocol: the clients for any server that speaks it, however it is deployed."""

from abc import abstractmethod
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from socket import socket
from typing import TYPE_CHECKING, Any, ClassVar

from splitbrain.harness.basics.plugins import NO_ENTRIES
from splitbrain.harness.contracts.excuse import Excuse, Ideals
from splitbrain.harness.contracts.target import AskPosition, Copies
from splitbrain.harness.contracts.workload import Workload
from splitbrain.harness.history.events import Form, Variation

if TYPE_CHECKING:
    from splitbrain.harness.contracts.client import Client, SyncClient
    from splitbrain.harness.contracts.cluster import Cluster
    from splitbrain.harness.contracts.service_settings import ServiceSettings
    from splitbrain.harness.contracts.system import System


ACCEPTED = "accepted"
"""The option of a protocol that holds the result of `WireProtocol.probe`."""

PROBE = "splitbrain.harness.running.run:Probe"
"""The workload of the run that probes. It is a reference and not an entry point, because users cannot choose it."""

MAY_HIDE_DEFECT = "a pass of the default claims may hide a defect"
"""The beginning of an entry of `claim_reasons` that reports a sign of a defect. It is printed as a warning."""


@dataclass(frozen=True, slots=True)
class Servers:
    """The nodes of a running system, as the clients of a protocol reach them on any cluster."""

    cluster: Cluster
    system: System
    port_of: Callable[[str], int]
    """Returns the port on which a node serves the protocol."""
    promotes: bool = field(default=False, kw_only=True)
    """Whether the target has a command that promotes a standby."""

    @property
    def nodes(self) -> Sequence[str]:
        """The nodes to which clients are bound."""
        return self.system.serving

    async def dial(self, node: str, port: int | None = None) -> socket:
        """Connects to a node, by default to its port for the protocol. Raises `ConnectionError`."""
        return await self.cluster.dial(node, port or self.port_of(node))

    def node_at(self, host: str) -> str | None:
        """Returns the node with a host name or an address that a server has announced, as in a redirection.

        Returns None for any other host, to which a client must never connect.
        """
        addresses = self.cluster.place(self.nodes[0]).addresses if self.cluster.runs_programs else {}
        named = (node.name for node in self.system.nodes if host in (*node.names, addresses.get(node.name)))
        return next(named, None)


class WireProtocol:
    """A protocol, registered in the entry-point group `splitbrain.protocols`.

    The registered object is called with the options that follow its name in the `client` field of a target file. It
    raises `UsageError` for an invalid option.
    """

    port: int
    """The usual port of the servers."""

    workloads: Sequence[str]
    """The workloads for which the protocol has clients, the most typical one first."""

    claims: Sequence[Mapping[str, Any]]
    """What any correct server guarantees with these options, written like the `claims` of a target file."""

    large_values: Sequence[str] = ()
    """The workloads whose clients accept the payloads of `harness.history.operation`."""

    starts_empty: bool = False
    """Whether `prepare` refuses earlier data, so that a value which no client has sent is a wrong answer."""

    isolation: str | None = None
    """The isolation level that the clients request, if the protocol has transactions."""

    isolation_levels: Sequence[str] = ()
    """The values of the option `isolation` that a campaign covers, the strongest first. They are those that the servers
    accept, or only the one that the user has named."""

    claim_reasons: Sequence[str] = ()
    """A sentence for each way in which `claims` is weaker than the protocol's strongest, or rests on an assumption."""

    claim_basis: str = ""
    """The product and the settings from which `claims` follows."""

    ideals: Ideals = NO_ENTRIES
    """See `Target.ideals`."""

    excuses: Sequence[Excuse] = ()
    """See `Target.excuses`."""

    server_names: ClassVar[Sequence[str]] = ()
    """Shell patterns by which `splitbrain new target --from` recognizes the servers.

    Each is compared with the names of a service, of its program, and of its image without the registry, the owner and
    the tag.
    """

    proxy_ports: ClassVar[Mapping[str, int]] = NO_ENTRIES
    """Such patterns for poolers and proxies, each with its usual port for clients."""

    may_evict: bool = False
    """Whether the probe has found a server whose settings allow evictions."""

    statement_forms: Sequence[Form] = ()
    """See `Target.statement_forms`."""

    vary: Callable[[Variation], None] | None = None
    """See `Target.vary`."""

    own_copies: Callable[[str, Servers], Copies | None] | None = None
    """See `Target.own_copies`."""

    probe: Callable[[Servers], Awaitable[Mapping[str, Any]]] | None = None
    """Tries the forms of the requests, in a run of its own, and returns a JSON object with those that work.

    The plan stores the result, and the protocol is created with it as the option `accepted`. Raises the same errors as
    `prepare`.
    """

    @abstractmethod
    def client(self, workload: str, servers: Servers, node: str) -> Client | SyncClient:
        """Returns an unopened client for the workload, bound to `node`."""

    def meet(self, workload: Workload) -> None:
        """See `Target.meet`."""

    async def prepare(self, workload: str, servers: Servers) -> None:
        """Waits until the servers serve requests, and creates what the workload needs. Called before each load.

        Raises `UsageError` if a setting or a server makes the test impossible, and `NodeError` on timeout.
        """

    async def primaries(self, servers: Servers) -> Sequence[str]:
        """Returns the nodes that currently lead, or none if that is unknown. Must not wait long for silent nodes."""
        return ()

    def positions(self, servers: Servers) -> Mapping[str, AskPosition]:
        """See `Target.positions`."""
        return {}

    async def eviction(self, servers: Servers) -> str | None:
        """See `Target.eviction`. Called only if the servers `may_evict`."""
        return ""

    @staticmethod
    def login_of(environment: Mapping[str, str], command: Sequence[str]) -> Mapping[str, Any]:
        """Returns the options for the login that a compose service configures, or none if it configures no login."""
        return {}

    @staticmethod
    def client_ports(node: ServiceSettings) -> Sequence[int] | None:
        """Returns the ports for clients that a node's software and settings suggest, the most likely first.

        The result is empty if the node serves no clients, and None if nothing suggests another port than the usual one.
        """
        return None

    @staticmethod
    def login_in_files(node: ServiceSettings) -> Mapping[str, Any]:
        """Returns the options for the login in a server's mounted files. Those of `login_of` take precedence."""
        return {}


# Events after which a deployment may lack acknowledged writes, although its vendor promises to keep them.

EXCUSES_WRITES = "excuses_writes"
"""The detail of an anomaly whose claim permits the loss of some other writes."""

PERMITTED_LOSS = "permitted-loss"
"""The marker of such an event. Its value has the sentence `why`, and the earliest time of the event as `since_ns`."""
