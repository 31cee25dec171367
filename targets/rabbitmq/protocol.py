"""The protocol `amqp`: its options and claims, its client, and the preparation of the brokers."""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import closing
from functools import partial
from typing import Any

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.options import choices, integer
from splitbrain.harness.contracts.client import Failed, Indeterminate
from splitbrain.harness.contracts.protocol import Servers, WireProtocol
from splitbrain.harness.contracts.service_settings import ServiceSettings
from splitbrain.harness.contracts.workload import Workload
from splitbrain.harness.history.operation import UNACKNOWLEDGED, Operation
from splitbrain.targets.protocols.access import Access, Security, first_of
from splitbrain.targets.protocols.connections import Tls, TlsOption
from splitbrain.targets.protocols.facts import SelfReport, facts_of, terms_of, writing
from splitbrain.targets.protocols.preparing import Doubt, Greeting, lacking, leftovers, prepared
from splitbrain.targets.protocols.products import RABBITMQ
from splitbrain.targets.protocols.request_errors import Refusal, Unanswered, failure
from splitbrain.targets.rabbitmq.wire import NO_PLAIN, PORT, PROTOCOL_HEADER, SHORT_BYTES_MAX, Channel, Login

# The AMQP client of the `queue` workload, with persistent messages, publisher confirms and manual acks.
#
# After a message has been sent, the only definite failure is that the broker returns the message as unroutable. After a
# `nack`, the message may still be enqueued.
#
# A dequeue that ends in an error is indeterminate. The broker may have reserved a message for the client, and releases
# that message only after detecting the closed connection. It cannot have consumed the message, though: the client sends
# its acknowledgment last, and then reports success at once. The error says so, and therefore excuses no loss.

NO_ROUTE, NOT_FOUND = 312, 404


def queue_name(key: object) -> str:
    return f"queue-{key}"


class QueueClient:
    """A queue client that reconnects after an error and never sends a message twice.

    The names of its queues begin with `prefix`. `system` is the type of the broker's errors in the history.
    """

    def __init__(
        self, connect: Callable[[], Awaitable[Channel]], *, prefix: str = "", system: str = "rabbitmq"
    ) -> None:
        self._prefix = prefix
        self._system = system
        self._connect = connect
        self._channel: Channel | None = None
        self.timeout_details: dict[str, bool] = {}

    async def open(self) -> None:
        """Does nothing, because operations connect on demand."""

    async def invoke(self, op: Operation) -> Operation:
        if op.f not in ("enqueue", "dequeue"):
            raise Failed({"type": "unknown", "text": f"this client does not support the operation {op.f!r}"})
        definite, sent = NO_ROUTE if op.f == "enqueue" else NOT_FOUND, False
        queue = self._prefix + queue_name(op.key)
        self.timeout_details = {UNACKNOWLEDGED: True} if op.f == "dequeue" else {}
        try:
            if self._channel is None or self._channel.ended:
                await self.close()
                self._channel = await self._connect()
            sent = True
            if op.f == "dequeue":
                return op.ok(await self._channel.take(queue))
            await self._channel.publish(queue, op.value)
            return op.ok(op.value)
        except Unanswered as problem:
            outcome = failure(problem, self._system, lambda refusal: refusal.code == definite, harmless=not sent)
            if isinstance(outcome, Indeterminate):
                outcome.error |= self.timeout_details
            raise outcome from problem

    async def close(self) -> None:
        channel, self._channel = self._channel, None
        if channel is not None:
            channel.close()


# The preparation of AMQP brokers for a load.

NAME = "amqp"

_START = b"\0\x0a\0\x0a"
"""The class and method of `connection.start`, which follow the seven bytes of a frame's header."""

GREETING = Greeting([PROTOCOL_HEADER], lambda answer: answer[7:11] == _START)

_USUAL_REPLICAS = 3

_DELIVERIES_MAX = (1 << 31) - 1
"""By default, RabbitMQ 4 drops a message after 20 redeliveries. Only that release takes -1 for no limit."""

_LOGIN = "set `user`, `password` and `vhost`"
_ADVICE = {
    402: _LOGIN,  # INVALID_PATH
    403: _LOGIN,  # ACCESS_REFUSED
    530: _LOGIN,  # NOT_ALLOWED
    406: "set `queues`, or remove the existing queue",  # PRECONDITION_FAILED
    540: "the built-in client needs publisher confirms and `basic.get` (docs/your-store.md)",  # NOT_IMPLEMENTED
    542: "set `queues: classic`",  # Qpid's code for an invalid argument
}
"""The errors that waiting rarely cures, each with its remedy."""


def quorum_queue(replicas: int) -> dict[str, str | int]:
    """Returns the arguments of a quorum queue that keeps a message however often a delivery fails."""
    return {"x-queue-type": "quorum", "x-quorum-initial-group-size": replicas, "x-delivery-limit": _DELIVERIES_MAX}


async def declare_queues(servers: Access, login: Login, queues: Sequence[str], kind: str | None) -> None:
    """Declares empty queues once all nodes are up, so that each can get a replica. Raises `Unanswered` or `UsageError`.

    Without a `kind`, RabbitMQ gets quorum queues, and any other broker plain durable ones.
    """
    nodes = servers.nodes
    quorum = quorum_queue(max(len(nodes), _USUAL_REPLICAS))
    node = nodes[0]
    try:
        for node in nodes:
            (await _channel(servers, node, login)).close()
        for place, queue in enumerate(queues):
            node = nodes[place % len(nodes)]
            with closing(await _channel(servers, node, login)) as channel:
                is_quorum = channel.is_rabbitmq if kind is None else kind == "quorum"
                await channel.declare(queue, quorum if is_quorum else {})
        for node in nodes:
            with closing(await _channel(servers, node, login)) as channel:
                await _check_unused(channel, queues)
    except Refusal as refusal:
        if refusal.code == NO_PLAIN:
            raise lacking(NAME, node, "a login other than PLAIN", refusal) from None
        if refusal.code in _ADVICE:
            raise Doubt(f"{node} said: {refusal.code} {refusal}; {_ADVICE[int(refusal.code)]}") from None
        raise


async def self_reports(servers: Access, login: Login) -> dict[str, SelfReport]:
    """A broker reports its product and version, and none of its settings. Raises `Unanswered`."""
    reports = {}
    for node in servers.nodes:
        with closing(await _channel(servers, node, login)) as channel:
            reports[node] = SelfReport(channel.product, channel.version or "")
    return reports


async def _channel(servers: Access, node: str, login: Login) -> Channel:
    return await Channel.open(servers.dialer(node), login, asks_why=True)


async def _check_unused(channel: Channel, queues: Sequence[str]) -> None:
    for queue in queues:
        messages, consumers = await channel.look_up(queue)
        if messages:
            raise leftovers(NAME, f"the queue {queue} already has {messages:,} messages")
        if consumers:
            raise UsageError(f"{NAME}: the queue {queue} has other consumers, whose messages would seem lost")


FAULTS = ("partition", "kill", "pause", "clock", "packet", "power", "membership")
QUEUES_MAX = 100

AT_LEAST_ONCE = {"total-queue": {"redelivery": True}}

_HEARTBEAT_S = 60
"""If a proxy vanishes, a broker keeps its messages reserved until a heartbeat fails. This is RabbitMQ's default, which
is shorter than the wait for the final reads, and longer than the pauses between them."""

_VARIABLES = {"user": "RABBITMQ_DEFAULT_USER", "password": "RABBITMQ_DEFAULT_PASS", "vhost": "RABBITMQ_DEFAULT_VHOST"}
_BITNAMI_VARIABLES = {"user": "RABBITMQ_USERNAME", "password": "RABBITMQ_PASSWORD", "vhost": "RABBITMQ_VHOST"}
_BITNAMI_LOGIN = {"user": "user", "password": "bitnami"}


class Amqp(WireProtocol):
    """AMQP 0-9-1 with publisher confirms, as in RabbitMQ 3.10 and later.

    The clients use the queues `splitbrain-queue-N`, with a PLAIN login. Bitnami's image has it in `RABBITMQ_USERNAME`,
    `RABBITMQ_PASSWORD` and `RABBITMQ_VHOST`.

    Args:
        user: the user. By default, a compose service's `RABBITMQ_DEFAULT_USER`, or else `guest`.
        password: the user's password. By default, a compose service's `RABBITMQ_DEFAULT_PASS`, or else `guest`.
        vhost: the virtual host. By default, a compose service's `RABBITMQ_DEFAULT_VHOST`, or else `/`.
        tls: `true`, `false`, or a mapping with `ca`, `certificate` and `key`, each as `{from: FILE}`; by default TLS
            is used if the server demands it.
        queues: `quorum`, or `classic` for durable queues of the broker's default type. By default, RabbitMQ gets quorum
            queues.
        accepted: the facts that the servers have reported. splitbrain finds them out, and stores them in the plan.
    """

    name = NAME
    port = PORT
    server_names = ("rabbitmq", "rabbitmq-server", "lavinmq")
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
        terms = terms_of(NAME, accepted, RABBITMQ).given({"queues": self._kind or "quorum"})
        self.claims = terms.limit([{"expect": AT_LEAST_ONCE, "workload": "queue", "nemeses": FAULTS}])
        self.claim_reasons = terms.reasons
        self.claim_basis = terms.basis
        self.ideals = {"queue": [AT_LEAST_ONCE]}
        self.excuses = terms.excuses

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

    def meet(self, workload: Workload) -> None:
        self._queues = integer(self.name, "keys", getattr(workload, "keys", 1), min=1, max=QUEUES_MAX)

    async def probe(self, servers: Servers) -> Mapping[str, Any]:
        await self.prepare("queue", servers)
        access = self._security.access(servers)
        reports = await prepared(NAME, access, GREETING, partial(self_reports, access, self._login))
        writer = writing(partial(self.client, "queue", servers, servers.nodes[0]), partial(Operation, "enqueue", 0))
        return {"facts": await facts_of(servers, reports, writer)}

    async def prepare(self, workload: str, servers: Servers) -> None:
        queues = [self.prefix + queue_name(key) for key in range(self._queues)]
        access = self._security.access(servers)
        attempt = partial(declare_queues, access, self._login, queues, self._kind)
        await prepared(NAME, access, GREETING, attempt)

    def client(self, workload: str, servers: Servers, node: str) -> QueueClient:
        may_be_a_proxy = len(servers.nodes) < len(servers.system.nodes)
        heartbeat_s = _HEARTBEAT_S if may_be_a_proxy else 0
        dial = self._security.access(servers).dialer(node)
        connect = partial(Channel.open, dial, self._login, asks_why=True, heartbeat_s=heartbeat_s)
        return QueueClient(connect, prefix=self.prefix, system=self.name)


def _options(environment: Mapping[str, str], variables: Mapping[str, str]) -> dict[str, str]:
    return {option: environment[name] for option, name in variables.items() if environment.get(name)}
