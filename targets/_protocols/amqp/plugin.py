"""The protocol `amqp`: its options and claims."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any

from splitbrain.harness.contracts._service_settings import ServiceSettings
from splitbrain.harness.contracts._wire_protocol import Servers
from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.operation import Operation
from splitbrain.harness.contracts.options import choices, integer
from splitbrain.harness.contracts.workload import Workload
from splitbrain.targets._promises.products.amqp import RABBITMQ
from splitbrain.targets._protocols.access import Security
from splitbrain.targets._protocols.amqp.clients import QueueClient, queue_name
from splitbrain.targets._protocols.amqp.protocol import PORT, SHORT_BYTES_MAX, Channel, Login
from splitbrain.targets._protocols.amqp.setup import GREETING, NAME, declare, self_reports
from splitbrain.targets._protocols.facts import facts_of, terms_of
from splitbrain.targets._protocols.logins import first_of
from splitbrain.targets._protocols.observing import writing
from splitbrain.targets._protocols.preparing import prepared
from splitbrain.targets._protocols.tls import Tls, TlsOption

FAULTS = ("partition", "kill", "pause", "clock", "packet", "power", "membership")
QUEUES_MAX = 100

AT_LEAST_ONCE = {"total-queue": {"redelivery": True}}

_HEARTBEAT_S = 60
"""If a proxy vanishes, a broker keeps its messages reserved until a heartbeat fails. This is RabbitMQ's default, which
is shorter than the wait for the final reads, and longer than the pauses between them."""

_VARIABLES = {"user": "RABBITMQ_DEFAULT_USER", "password": "RABBITMQ_DEFAULT_PASS", "vhost": "RABBITMQ_DEFAULT_VHOST"}
_BITNAMI_VARIABLES = {"user": "RABBITMQ_USERNAME", "password": "RABBITMQ_PASSWORD", "vhost": "RABBITMQ_VHOST"}
_BITNAMI_LOGIN = {"user": "user", "password": "bitnami"}


class Amqp:
    """AMQP 0-9-1 with publisher confirms, as in RabbitMQ 3.10 and later.

    The clients use the queues `splitbrain-queue-N`, with a PLAIN login. For Bitnami's image, the login comes from
    `RABBITMQ_USERNAME`, `RABBITMQ_PASSWORD` and `RABBITMQ_VHOST`.

    Args:
        user: the user. By default, a compose service's `RABBITMQ_DEFAULT_USER`, or else `guest`.
        password: the user's password. By default, a compose service's `RABBITMQ_DEFAULT_PASS`, or else `guest`.
        vhost: the virtual host. By default, a compose service's `RABBITMQ_DEFAULT_VHOST`, or else `/`.
        tls: `true`, `false`, or a mapping with `ca`, `certificate` and `key`, each as `{from: FILE}`; by default TLS
            is used if the server demands it.
        queues: `quorum`, or `classic` for durable queues of the broker's default type. By default, RabbitMQ gets quorum
            queues. With `classic`, power failures are not claimed, because RabbitMQ confirms before it syncs.
        accepted: the facts that the servers have reported. splitbrain finds them out, and stores them in the plan.
    """

    name = NAME
    port = PORT
    server_names = ("rabbitmq", "rabbitmq-server", "lavinmq")
    proxy_ports: Mapping[str, int] = {}
    workloads = ("queue",)
    large_values = ("queue",)
    prefix = "splitbrain-"

    def __init__(
        self,
        *,
        user: str = "guest",
        password: str = "guest",
        vhost: str = "/",
        tls: TlsOption = None,
        queues: str | None = None,
        accepted: Mapping[str, Any] | None = None,
    ) -> None:
        if not isinstance(vhost, str) or len(vhost.encode()) > SHORT_BYTES_MAX:
            raise UsageError(f"{NAME}: vhost must be text of at most {SHORT_BYTES_MAX} bytes, not {vhost!r:.80}")
        self._login = Login(user, password, vhost)
        self._security = Security(Tls.of(NAME, tls))
        self._kind = None if queues is None else choices(NAME, "queues", str(queues), ("quorum", "classic"))[0]
        self._queues = 1
        self._terms = terms_of(NAME, accepted, RABBITMQ).given({"queues": self._kind or "quorum"})

    @staticmethod
    def login_of(environment: Mapping[str, str], command: Sequence[str]) -> Mapping[str, Any]:
        """Reads the variables of the official and Bitnami images. Each image sets a variable that identifies it."""
        official = _options(environment, _VARIABLES)
        bitnami = _options(environment, _BITNAMI_VARIABLES)
        if environment.get("BITNAMI_APP_NAME") == "rabbitmq":
            return _BITNAMI_LOGIN | official | bitnami
        return official if official or "RABBITMQ_VERSION" in environment else bitnami

    @staticmethod
    def client_ports(node: ServiceSettings) -> Sequence[int] | None:
        if node.sets("listeners_tcp", "none"):
            return node.ports(r"listeners_ssl_\w+") or None
        return node.ports(r"listeners_tcp_\w+|RABBITMQ_NODE_PORT(?:_NUMBER)?|(?:LAVINMQ_)?amqp_port") or None

    @staticmethod
    def login_in_files(node: ServiceSettings) -> Mapping[str, Any]:
        """Each of the three settings has a default of its own."""
        login = first_of(node, user="default_user") | first_of(node, password="default_pass")
        return login | first_of(node, vhost="default_vhost")

    @property
    def claims(self) -> Sequence[Mapping[str, Any]]:
        """The claim that confirmed messages are delivered at least once."""
        return self._terms.limit([{"expect": AT_LEAST_ONCE, "workload": "queue", "nemeses": FAULTS}])

    @property
    def claim_reasons(self) -> Sequence[str]:
        return self._terms.reasons

    @property
    def claim_basis(self) -> str:
        return self._terms.basis

    def meet(self, workload: Workload) -> None:
        self._queues = queues_of(self.name, workload)

    async def probe(self, servers: Servers) -> Mapping[str, Any]:
        await self.prepare("queue", servers)
        access = self._security.access(servers)
        reports = await prepared(NAME, access, GREETING, partial(self_reports, access, self._login))
        writer = writing(partial(self.client, "queue", servers, servers.nodes[0]), partial(Operation, "enqueue", 0))
        return {"facts": await facts_of(servers, reports, writer)}

    async def prepare(self, workload: str, servers: Servers) -> None:
        queues = [self.prefix + queue_name(key) for key in range(self._queues)]
        access = self._security.access(servers)
        attempt = partial(declare, access, self._login, queues, self._kind)
        await prepared(NAME, access, GREETING, attempt)

    def client(self, workload: str, servers: Servers, node: str) -> QueueClient:
        may_be_a_proxy = len(servers.nodes) < len(servers.system.nodes)
        heartbeat_s = _HEARTBEAT_S if may_be_a_proxy else 0
        dial = self._security.access(servers).dialer(node)
        connect = partial(Channel.open, dial, self._login, asks_why=True, heartbeat_s=heartbeat_s)
        return QueueClient(connect, prefix=self.prefix, system=self.name)


def _options(environment: Mapping[str, str], variables: Mapping[str, str]) -> dict[str, str]:
    return {option: environment[name] for option, name in variables.items() if environment.get(name)}


def queues_of(owner: str, workload: Workload) -> int:
    """Returns the number of queues that a workload uses. Raises `UsageError` if there are too many."""
    return integer(owner, "keys", getattr(workload, "keys", 1), min=1, max=QUEUES_MAX)
