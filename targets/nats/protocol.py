"""The protocol `nats`: its options and claims, the preparation of the servers, and what they report."""

import asyncio
import re
from collections.abc import Mapping, Sequence
from functools import partial
from itertools import pairwise
from typing import Any

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.options import integer
from splitbrain.harness.contracts.protocol import Servers, WireProtocol
from splitbrain.harness.contracts.service_settings import ServiceSettings
from splitbrain.harness.contracts.target import Copies
from splitbrain.harness.contracts.workload import Workload
from splitbrain.targets.nats.clients import (
    CLIENTS,
    PORT,
    Login,
    NatsClient,
    connection_to,
    copies_on,
    group_in,
    holders_in,
    is_complete,
    stream_group,
    stream_leaders,
    unique_name,
)
from splitbrain.targets.nats.wire import NO_RESPONDERS, STREAM, SUBJECTS, Connection, JetStream
from splitbrain.targets.protocols.access import Access, Security, TlsStart, first_of
from splitbrain.targets.protocols.connections import Tls, TlsOption, Untrusted
from splitbrain.targets.protocols.facts import (
    SelfReport,
    addition,
    facts_of,
    fetch_monitoring_json,
    reading,
    switch,
    terms_of,
    value_at,
    writing,
)
from splitbrain.targets.protocols.preparing import (
    ANSWER_S_MAX,
    Doubt,
    Greeting,
    certificate_doubt,
    leftovers,
    no_tls_doubt,
    prepared,
)
from splitbrain.targets.protocols.products import NATS, SYNC_ALWAYS
from splitbrain.targets.protocols.promise_rows import UNREPORTED
from splitbrain.targets.protocols.request_errors import NotSent, Refusal, Unanswered
from splitbrain.workloads.log import Log

FAULTS = ("partition", "kill", "pause", "clock", "packet", "membership")
"""The faults under which no acknowledged message may be lost. By default, servers sync only every two minutes."""

LOSSLESS_CLAIMS: Sequence[Mapping[str, Any]] = (
    {"expect": "set-full", "workload": "set", "nemeses": [*FAULTS, "power"]},
    {"expect": "log", "workload": "log", "nemeses": [*FAULTS, "power"]},
)
"""The claims of servers that sync each message."""

_USUAL_REPLICAS = 3

_USER_BLOCK = r"(?:authorization|(?:authorization|accounts\.[^.]+)\.users\.\d+)"
_ACCOUNT_STREAMS = r"accounts\.[^.]+\.jetstream"
_OTHER_LOGINS = rf"{_USER_BLOCK}\.(?:token|nkey)|operator"
_BCRYPT = re.compile(r"\$2[a-z]?\$")


class Nats(WireProtocol):
    """NATS JetStream 2.9 and later.

    The clients use the stream `splitbrain`, with the subjects `log.>` and `set.>`. A compose service's login is in
    `--user` and `--pass`.

    Args:
        user: the user, if the servers demand a login.
        password: the user's password.
        tls: `true`, `false`, or a mapping with `ca`, `certificate` and `key`, each as `{from: FILE}`; by default TLS
            is used if the server demands it.
        replicas: number of replicas of the stream, up to 5. By default, the number of nodes with clients, up to 3.
        accepted: the facts that the servers have reported. splitbrain finds them out, and stores them in the plan.
    """

    port = PORT
    server_names = ("nats", "nats-server")
    starts_empty = True
    workloads = tuple(CLIENTS)
    large_values = tuple(CLIENTS)

    def __init__(
        self,
        *,
        user: str | None = None,
        password: str | None = None,
        tls: TlsOption = None,
        replicas: int | None = None,
        accepted: Mapping[str, Any] | None = None,
    ) -> None:
        self._login = None if user is None else (user, password or "")
        self._security = Security(Tls.of(NAME, tls))
        self._replicas = None if replicas is None else integer(NAME, "replicas", replicas, min=1, max=5)
        terms = terms_of(NAME, accepted, NATS)
        self.claims = terms.limit(LOSSLESS_CLAIMS)
        self.claim_reasons = terms.reasons
        self.claim_basis = terms.basis
        self.ideals = {claim["workload"]: [claim["expect"]] for claim in LOSSLESS_CLAIMS}
        self.excuses = terms.excuses
        self._names: Mapping[str, str | None] = {}

    @staticmethod
    def login_of(environment: Mapping[str, str], command: Sequence[str]) -> Mapping[str, Any]:
        words = [part for word in command for part in (word.split("=", 1) if word.startswith("-") else [word])]
        flags = {flag.lstrip("-"): value for flag, value in pairwise(words) if flag.startswith("-")}
        return {"user": flags["user"], "password": flags["pass"]} if {"user", "pass"} <= flags.keys() else {}

    @staticmethod
    def client_ports(node: ServiceSettings) -> Sequence[int] | None:
        return node.ports("port|listen|-p|NATS_CLIENT_PORT_NUMBER") or None

    @staticmethod
    def login_in_files(node: ServiceSettings) -> Mapping[str, Any]:
        """Prefers a user whose account has JetStream, and then one whose permissions are not limited."""
        users = [re.escape(name.rpartition(".")[0]) for name in node.names(rf"{_USER_BLOCK}\.user(?:name)?")]
        with_streams = tuple(re.escape(name.rpartition(".")[0] + ".") for name in node.names(_ACCOUNT_STREAMS))
        users.sort(key=lambda user: (not user.startswith(with_streams), bool(node.names(f"{user}_permissions.*"))))
        logins = (first_of(node, user=f"{user}_user(?:name)?", password=f"{user}_pass(?:word)?") for user in users)
        login = next((login for login in logins if login and not _BCRYPT.match(login["password"])), {})
        if not login and (users or node.names(_OTHER_LOGINS)):
            node.unread["the login"] = "no user has a password in plain text"
        return login

    def meet(self, workload: Workload) -> None:
        if isinstance(workload, Log):
            workload.from_start = workload.retained = True

    async def probe(self, servers: Servers) -> Mapping[str, Any]:
        await self.prepare("set", servers)
        access = self._security.access(servers)

        async def ask() -> dict[str, SelfReport]:
            nodes = await nodes_with_replicas(access, self._names, self._login)
            return {node: await self_report(access, node, self._login) for node in nodes}

        reports = await prepared(NAME, access, GREETING, ask)
        client = partial(self.client, "set", servers, servers.nodes[0])
        return {"facts": await facts_of(servers, reports, writing(client, addition), reading(client))}

    async def prepare(self, workload: str, servers: Servers) -> None:
        access = self._security.access(servers)
        create = partial(create_stream, access, self._kept(servers), self._login)
        self._names = await prepared(NAME, access, GREETING, create)

    def client(self, workload: str, servers: Servers, node: str) -> NatsClient:
        dial, tls = self._security.access(servers).dialer(node), self._security.tls_after_greeting(node)
        return CLIENTS[workload](dial, unique_name("c"), self._kept(servers), self._login, tls)

    def own_copies(self, workload: str, servers: Servers) -> Copies | None:
        """Until `prepare` has asked the servers, each is assumed to have the name of its node."""
        names = self._names or {node: node for node in servers.nodes}
        access = self._security.access(servers)
        return copies_on(access, names, workload, self._login) if self._kept(servers) > 1 else None

    async def primaries(self, servers: Servers) -> Sequence[str]:
        return await stream_leaders(self._security.access(servers), self._login)

    def _kept(self, servers: Servers) -> int:
        return self._replicas or min(len(servers.nodes), _USUAL_REPLICAS)


# The preparation of NATS servers for a load.

NAME = "nats"

GREETING = Greeting([b""], lambda answer: answer.startswith(b"INFO "), re.compile(rb'"tls_required": ?true'))
"""The server speaks first."""

_NO_JETSTREAM = "turn on JetStream for the servers and the account"

_ADVICE = {
    10039: _NO_JETSTREAM,
    10076: _NO_JETSTREAM,
    10065: f"no other stream may have the subjects {' and '.join(SUBJECTS)}",
    10074: "set `replicas: 1`, or join the servers in a cluster",
}
"""The errors that waiting does not cure, each with its remedy."""


async def create_stream(servers: Access, replicas: int, login: Login) -> dict[str, str | None]:
    """Creates the stream, and checks that it is empty and replicated. Raises `Unanswered` or `UsageError`.

    Returns the name of each node's server. A replica that no node reports, as behind a proxy, stands for itself.
    """
    lines = {node: connection_to(servers, node, login) for node in servers.nodes}
    try:
        for node, line in lines.items():
            await _open(line, node, servers.security.tls_start)
        has_jetstream = any(line.info.get("jetstream") for line in lines.values())
        groups = [await _create(line, node, replicas, has_jetstream=has_jetstream) for node, line in lines.items()]
    finally:
        for line in lines.values():
            line.drop()
    names = {node: line.info.get("server_name") for node, line in lines.items()}
    return {name: name for name in holders_in(groups[-1]) if name not in names.values()} | names


async def nodes_with_replicas(servers: Access, names: Mapping[str, str | None], login: Login) -> Sequence[str]:
    """Returns the clients' nodes that store the stream, or else all. `names` is the result of `create_stream`."""
    holders = holders_in(await stream_group(connection_to(servers, servers.nodes[0], login)) or {})
    return [node for node in servers.nodes if names.get(node) in holders] or servers.nodes


async def _open(line: Connection, node: str, tls_start: TlsStart) -> None:
    try:
        await line.open()
    except NotSent as problem:
        if tls_start is TlsStart.AFTER_GREETING and line.info and not line.offers_tls:
            raise no_tls_doubt(node) from None
        if line.info.get("tls_verify") and not isinstance(problem, Untrusted) and "-ERR" not in str(problem):
            raise certificate_doubt(node) from None
        if "authorization violation" in str(problem).lower():
            raise UsageError(
                f"{NAME}: {node} rejects the login; the server said: {problem.__cause__}\n"
                "set `user` and `password`; for tokens, NKeys and JWTs, write a client class (docs/your-store.md)"
            ) from None
        raise


async def _create(line: Connection, node: str, replicas: int, *, has_jetstream: bool) -> Mapping[str, Any]:
    """Returns the stream's leader and replicas."""
    stream = JetStream(line)
    try:
        async with asyncio.timeout(ANSWER_S_MAX):  # servers ignore requests until they have elected a leader
            await stream.create(replicas)
            described = await stream.info()
    except TimeoutError:
        raise NotSent(f"{node} gave no information on the stream within {ANSWER_S_MAX:g} s") from None
    except Refusal as refusal:
        if refusal.code in _ADVICE:
            raise Doubt(f"{node} said: {refusal}; {_ADVICE[int(refusal.code)]}") from None
        if refusal.code == NO_RESPONDERS and not has_jetstream:  # the node may route to servers that have it
            raise Doubt(f"{node} does not announce JetStream, and {refusal}; {_NO_JETSTREAM}") from None
        raise
    except Unanswered as problem:
        if "permissions violation" in str(problem).lower():
            raise UsageError(f"{NAME}: {node} said: {problem}; set a `user` who may use JetStream") from None
        raise
    _check_unused(described)
    if not is_complete(group := group_in(described, line)):
        raise NotSent("not all replicas of the stream are up to date")
    return group


def _check_unused(stream: Mapping[str, Any]) -> None:
    if stream.get("state", {}).get("last_seq"):
        raise leftovers(NAME, f"the stream {STREAM} has already stored messages")
    config = stream.get("config", {})
    if (tuple(config.get("subjects", ())), config.get("storage")) != (SUBJECTS, "file"):
        raise leftovers(NAME, f"a stream {STREAM} with other settings already exists")


# Asks a NATS server for its version, and on its monitoring port how it stores messages.

_MONITORING_PORT = 8222

_WITHOUT_SYNC_ALWAYS = re.compile(r"2\.\d\.")
"""The releases before 2.10."""


async def self_report(servers: Access, node: str, login: Login) -> SelfReport:
    """Raises `Unanswered`."""
    line = connection_to(servers, node, login)
    try:
        await line.open()
    finally:
        line.drop()
    version = str(line.info.get("version", ""))
    if "go" not in line.info:  # the version of the compiler
        return SelfReport(version=version)
    variables = await fetch_monitoring_json(servers, node, _MONITORING_PORT, "/varz")
    is_same_server = variables.get("server_id") == line.info.get("server_id")
    if is_same_server and (directory := value_at(variables, "jetstream", "config", "store_dir")):
        syncs = switch(bool(value_at(variables, "jetstream", "config", SYNC_ALWAYS)))
        return SelfReport(NATS.name, version, {SYNC_ALWAYS: syncs}, [str(directory)])
    return SelfReport(NATS.name, version, {SYNC_ALWAYS: "off" if _WITHOUT_SYNC_ALWAYS.match(version) else UNREPORTED})
