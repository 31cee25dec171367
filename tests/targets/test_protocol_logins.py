"""The logins and the TLS of mongodb, kafka, nats, amqp, etcd and zookeeper, on scripted servers."""

import hashlib
import json
import ssl
import struct
from base64 import b64decode
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.contracts.client import Failed, Indeterminate
from splitbrain.harness.history.operation import Operation
from splitbrain.harness.verdicts import coverage
from splitbrain.targets.etcd.protocol import Etcd
from splitbrain.targets.kafka.protocol import Kafka
from splitbrain.targets.kafka.wire import string
from splitbrain.targets.mongodb.protocol import Mongodb
from splitbrain.targets.mongodb.wire import decode_bson
from splitbrain.targets.nats.protocol import Nats
from splitbrain.targets.protocols import access, preparing
from splitbrain.targets.protocols.access import CannotLogIn
from splitbrain.targets.rabbitmq.protocol import Amqp
from splitbrain.targets.redis.protocol import Redis
from splitbrain.targets.zookeeper import wire
from splitbrain.targets.zookeeper.protocol import Zookeeper
from tests.quality.saboteurs.servers import kafka as kafka_server
from tests.quality.saboteurs.store import Store, View
from tests.support.tiers import needs
from tests.targets.certificates import self_signed
from tests.targets.scripted_servers import Script, against
from tests.targets.test_protocol_refusals import broker, error, http, kafka, mongodb, nats, prepare, zookeeper

PASSWORD = "Walrus-41"
WRITE = Operation("write", 1, 5)


@pytest.fixture(autouse=True)
def _without_waiting(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(preparing, "DOUBT_S", 0)
    monkeypatch.setattr(preparing, "POLL_S", 0)


@pytest.mark.parametrize(
    ("mechanism", "nonce", "challenge", "proof", "signature"),
    [
        (
            access.SHA_1,
            b"fyko+d2lbbFgONRv9qkxdawL",
            b"3rfcNHYJY1ZVvWVs7j,s=QSXCR+Q6sek8bf92,i=4096",
            b"v0X8v3Bz2T0CJGbJQyF0X+HI4Ts=",
            b"rmF9pqV8S7suAoZWja4dJRkFsKQ=",
        ),
        (
            access.SHA_256,
            b"rOprNGfwEbeRWgbNEkqO",
            b"%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096",
            b"dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=",
            b"6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=",
        ),
    ],
    ids=["rfc-5802", "rfc-7677"],
)
def test_scram_gives_the_examples_of_its_rfcs(monkeypatch, mechanism, nonce, challenge, proof, signature) -> None:
    monkeypatch.setattr(access.secrets, "token_bytes", lambda _: b64decode(nonce))
    exchange = access.Scram(mechanism, "user", "pencil")
    assert exchange.first() == b"n,,n=user,r=" + nonce
    assert exchange.proof(b"r=" + nonce + challenge).endswith(b",p=" + proof)
    with pytest.raises(CannotLogIn):
        exchange.verify(b"v=" + proof)
    exchange.verify(b"v=" + signature)


class Guarded:
    """A server that demands a login until one has succeeded. `served` has the requests that it has executed."""

    def __init__(self) -> None:
        self.password = PASSWORD
        self.is_open = False
        self.served: list[bytes] = []

    def __call__(self, request: bytes) -> bytes | None:
        raise NotImplementedError


class GuardedEtcd(Guarded):
    token = "first.1"

    def __call__(self, request: bytes) -> bytes:
        if b"/v3/auth/authenticate" in request:
            if json.loads(request.partition(b"\r\n\r\n")[2]) == {"name": "app", "password": self.password}:
                return http(200, {"header": {}, "token": self.token})
            return http(400, {"code": 3, "message": "etcdserver: authentication failed, invalid user ID or password"})
        if b"Authorization" not in request:
            return http(400, {"code": 3, "message": "etcdserver: user name is empty"})
        if f"Authorization: {self.token}\r\n".encode() not in request:
            return http(401, {"code": 16, "message": "etcdserver: invalid auth token"})
        self.served.append(request)
        return http(200, {"header": {"revision": "1"}})


class GuardedMongodb(Guarded):
    """The user has only SCRAM-SHA-1. The server checks a proof by making the same one."""

    def __call__(self, request: bytes) -> bytes | None:
        command = decode_bson(request[21:])
        name = next(iter(command))
        if name in ("saslStart", "saslContinue"):
            return mongodb(**{name: self._step(command)})(request)
        if name == "isMaster":
            self.is_open = False
        elif not self.is_open:
            return mongodb(**{name: error(13, f"command {name} requires authentication")})(request)
        else:
            self.served.append(request)
        return mongodb()(request)

    def _step(self, command: dict[str, Any]) -> dict[str, Any]:
        if command.get("mechanism") == access.SHA_1:
            digest = hashlib.md5(f"app:mongo:{self.password}".encode(), usedforsecurity=False).hexdigest()
            twin = self._twin = access.Scram(access.SHA_1, "app", digest)
            twin._first, twin._nonce = command["payload"][3:], command["payload"].partition(b",r=")[2]
            self._challenge = b"r=" + twin._nonce + b"x,s=c2FsdA==,i=2"
            return {"conversationId": 1, "payload": self._challenge}
        if "saslContinue" in command and command["payload"] == self._twin.proof(self._challenge):
            self.is_open = True
            return {"done": True, "payload": b"v=" + access.b64encode(self._twin._signature)}
        return error(18, "Authentication failed.")


class GuardedKafka(Guarded):
    """The broker also offers SCRAM, but the user has only PLAIN."""

    def __call__(self, request: bytes) -> bytes | None:
        key = int.from_bytes(request[4:6])
        if key == 17:
            answer = struct.pack(">hi", 0, 2) + string("PLAIN") + string(access.SHA_256)
        elif key == 36:
            self.is_open = request.endswith(f"\0app\0{self.password}".encode())
            answer = struct.pack(">h", 0 if self.is_open else 58) + string("Authentication failed") + bytes(4)
        else:
            self.served += [request] * (self.is_open and key != 18)
            return kafka(sasl=not self.is_open)(request)
        return struct.pack(">ii", 4 + len(answer), 0) + answer


class GuardedZookeeper(Guarded):
    """The server has no SASL, and the ACL of its root names a `digest` user."""

    def __call__(self, request: bytes) -> bytes | None:
        kind = int.from_bytes(request[8:12])
        if request == b"srvr" or request[4:8] == bytes(4):
            self.is_open = False
        elif kind == wire.AUTH:
            self.is_open = request.endswith(f"app:{self.password}".encode())
        elif kind != wire.SASL:
            self.served += [request] * self.is_open
            return zookeeper(code=0 if self.is_open else -102)(request)
        return zookeeper()(request)


GUARDED = [(Etcd, GuardedEtcd), (Mongodb, GuardedMongodb), (Kafka, GuardedKafka), (Zookeeper, GuardedZookeeper)]


@pytest.mark.parametrize(("protocol", "server"), GUARDED)
def test_a_login_that_is_demanded_must_be_right(protocol: Any, server: type[Guarded]) -> None:
    with pytest.raises(UsageError, match=r"(?s)db requires a login.*set the options `user` and `password`"):
        prepare(protocol(), server())
    with pytest.raises(UsageError, match="db refuses the login of app") as refused:
        prepare(protocol(user="app", password="Walrus-wrong"), server())
    assert "Walrus" not in str(refused.value)
    prepare(protocol(user="app", password=PASSWORD), accepting := server())
    assert accepting.served


@pytest.mark.parametrize(("protocol", "server"), GUARDED)
def test_a_request_is_not_sent_after_a_refused_login(protocol: Any, server: type[Guarded]) -> None:
    guarded, plugin = server(), protocol(user="app", password=PASSWORD)
    op = Operation("send", None, [["send", 1, 5]]) if protocol is Kafka else WRITE

    async def after_a_change_of_password(servers: Any) -> None:
        await plugin.prepare(plugin.workloads[0], servers)
        guarded.password, guarded.token, guarded.served = "another", "second.2", []
        client = plugin.client(plugin.workloads[0], servers, "db")
        for _ in range(2):
            with pytest.raises(Failed):
                await client.invoke(op)
        await client.close()

    against(guarded, after_a_change_of_password)
    assert guarded.served == []


def test_etcd_logs_in_again_when_its_token_has_vanished_but_repeats_no_request() -> None:
    server, etcd = GuardedEtcd(), Etcd(user="app", password=PASSWORD)

    async def across_a_restart(servers: Any) -> None:
        await etcd.prepare("register", servers)
        server.token, server.served = "second.2", []
        first, second = (etcd.client("register", servers, "db") for _ in range(2))
        with pytest.raises(Failed, match="invalid auth token"):
            await first.invoke(WRITE)
        assert server.served == []
        await second.invoke(WRITE)
        server.password = "a login needs a quorum"
        await first.invoke(WRITE)
        await first.close()
        await second.close()

    against(server, across_a_restart)
    assert len(server.served) == 2


OPEN: dict[Any, Callable[[], Script]] = {
    Etcd: lambda: lambda _: http(200, {"header": {}}),
    Mongodb: mongodb,
    Kafka: kafka,
    Zookeeper: zookeeper,
}


@pytest.mark.parametrize("protocol", OPEN)
def test_a_login_that_is_not_demanded_changes_no_byte(protocol: Any) -> None:
    def requests_of(plugin: Any) -> list[bytes]:
        requests, script = [], OPEN[protocol]()
        prepare(plugin, lambda request: requests.append(request) or script(request))
        return requests

    assert requests_of(protocol(user="app", password=PASSWORD)) == requests_of(protocol())


class Late:
    """An open server, which `guard` replaces after the preparation."""

    def __init__(self, protocol: Any, guard: Guarded) -> None:
        self.guard = guard
        self.script = OPEN[protocol]()

    def __call__(self, request: bytes) -> bytes | None:
        return self.script(request)

    def outcomes(self, plugin: Any, count: int, password_from: int = 0) -> list[Any]:
        """Returns the error of each write, or None once the server has executed one. The user is created late."""
        op = Operation("send", None, [["send", 1, 5]]) if isinstance(plugin, Kafka) else WRITE

        async def load(servers: Any) -> list[Any]:
            await plugin.prepare(plugin.workloads[0], servers)
            self.script, errors = self.guard, []
            client = plugin.client(plugin.workloads[0], servers, "db")
            for number in range(count):
                self.guard.password = PASSWORD if number >= password_from else "not yet set"
                try:
                    await client.invoke(op)
                except (Failed, Indeterminate) as problem:
                    errors.append(problem.error)
                if self.guard.served:
                    errors[number:] = [None]
                    break
            await client.close()
            return errors

        return against(self, load)


@pytest.mark.parametrize(
    ("protocol", "server", "denied"),
    [(Etcd, GuardedEtcd, 1), (Mongodb, GuardedMongodb, 2), (Kafka, GuardedKafka, 2), (Zookeeper, GuardedZookeeper, 2)],
)
def test_a_login_that_is_demanded_during_the_load_is_used(protocol: Any, server: type[Guarded], denied: int) -> None:
    """One operation is denied without a login, and one for each method that the user lacks."""
    outcomes = Late(protocol, server()).outcomes(protocol(user="app", password=PASSWORD), 10)
    assert outcomes[denied:] == [None]


@pytest.mark.parametrize(("protocol", "server"), GUARDED)
@pytest.mark.parametrize("created_at", [3, 4, 5])
def test_a_user_who_is_created_later_still_logs_in(protocol: Any, server: type[Guarded], created_at: int) -> None:
    outcomes = Late(protocol, server()).outcomes(protocol(user="app", password=PASSWORD), 10, created_at)
    assert outcomes[-1] is None and created_at < len(outcomes) <= created_at + 4


@pytest.mark.parametrize(("protocol", "server"), GUARDED)
@pytest.mark.parametrize("login", [{}, {"user": "app", "password": "Walrus-wrong"}])
def test_each_denial_during_the_load_is_recognized(protocol: Any, server: type[Guarded], login: Any) -> None:
    errors = Late(protocol, server()).outcomes(protocol(**login), 4)
    assert len(errors) == 4 and all(map(coverage._is_denial, errors)), errors


def test_redis_logs_in_again_when_a_password_has_been_set() -> None:
    state = {"has_password": False, "is_logged_in": False}

    def script(request: bytes) -> bytes:
        if b"AUTH" in request:
            state["is_logged_in"] = state["has_password"]
            return b"+OK\r\n" if state["has_password"] else b"-ERR Client sent AUTH, but no password is set\r\n"
        return b"-NOAUTH Authentication required.\r\n" if state["has_password"] > state["is_logged_in"] else b"+OK\r\n"

    async def load(servers: Any) -> None:
        client = Redis(password=PASSWORD, tls=False).client("register", servers, "db")
        await client.invoke(WRITE)
        state["has_password"] = True
        with pytest.raises((Failed, Indeterminate), match="NOAUTH"):
            await client.invoke(WRITE)
        await client.invoke(WRITE)
        await client.close()

    against(script, load)
    assert state["is_logged_in"]


@pytest.mark.parametrize(("is_leader", "expected"), [(1, ["db"]), (0, [])])
def test_the_leader_of_etcd_is_found_if_only_root_may_ask(is_leader: int, expected: list[str]) -> None:
    def script(request: bytes) -> bytes:
        if b"/v3/maintenance/status" in request:
            return http(403, {"code": 7, "message": "etcdserver: permission denied"})
        if request.startswith(b"GET /metrics"):
            metrics = b"# TYPE etcd_server_is_leader gauge\netcd_server_is_leader %d\n" % is_leader
            return b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%b" % (len(metrics), metrics)
        return http(200, {"header": {"member_id": "7", "raft_term": "2"}})

    assert against(script, Etcd().primaries) == expected


def test_the_option_journal_asks_for_the_journal() -> None:
    commands, script = [], mongodb()
    plugin = Mongodb(write_concern=1, journal=True)
    accepted = against(lambda request: commands.append(decode_bson(request[21:])) or script(request), plugin.probe)
    concerns = [command["writeConcern"] for command in commands if "writeConcern" in command]
    assert concerns and all(concern == {"w": 1, "j": True} for concern in concerns)
    for journal in (False, True):
        claims = Mongodb(write_concern=1, journal=journal, accepted=accepted).claims
        [kept] = [claim for claim in claims if claim["expect"] == "set-final"]
        assert ("kill" in kept["nemeses"]) is journal


STREAM = {"config": {"subjects": ["log.>", "set.>"], "storage": "file"}}
INFO = b'INFO {"server_name": "one", "jetstream": true, "tls_required": true}\r\n'

ENCRYPTED: dict[Any, tuple[Callable[[], Script], dict[str, Any], bytes]] = {
    **{protocol: (script, {}, b"") for protocol, script in OPEN.items()},
    Amqp: (broker, {"user": "app"}, b""),
    Nats: (lambda: nats(STREAM), {}, INFO),
}


@pytest.fixture(scope="module")
def certificates(tmp_path_factory: pytest.TempPathFactory) -> dict[str, tuple[Path, Path]]:
    return {name: self_signed(tmp_path_factory.mktemp(name), name) for name in ("server", "client")}


@needs("openssl")
@pytest.mark.parametrize("protocol", ENCRYPTED)
def test_tls_means_the_same_in_every_protocol(monkeypatch, protocol: Any, certificates) -> None:
    monkeypatch.setattr(preparing, "ANSWER_S_MAX", 0.2)  # an answer that comes later is only asked for again
    script, options, banner = ENCRYPTED[protocol]
    (own, own_key), (client, client_key) = certificates["server"], certificates["client"]
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(own, own_key)

    def prepared_with(tls: Any) -> None:
        prepare(protocol(tls=tls, **options), script(), tls=context, banner=banner)

    prepared_with(None)
    prepared_with({"ca": own.read_text()})
    with pytest.raises(UsageError, match="requires TLS; remove `tls: false`"):
        prepared_with(False)
    with pytest.raises(UsageError, match="does not verify the server's certificate"):
        prepared_with({"ca": client.read_text()})
    context.verify_mode = ssl.CERT_REQUIRED
    context.load_verify_locations(client)
    prepared_with({"certificate": client.read_text(), "key": client_key.read_text()})


@needs("openssl")
def test_kafka_commits_a_transaction_with_a_login_and_tls(monkeypatch, certificates) -> None:
    monkeypatch.setattr(preparing, "ANSWER_S_MAX", 0.2)
    guard, server = GuardedKafka(), kafka_server.Server(View(Store(), "db"), print)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*certificates["server"])

    def script(request: bytes) -> bytes | None:
        is_login = int.from_bytes(request[4:6]) in (17, 36)
        return server.answer(request) if guard.is_open and not is_login else guard(request)

    async def transact(servers: Any) -> Any:
        plugin = Kafka(user="app", password=PASSWORD)
        await plugin.prepare("stream", servers)
        client = plugin.client("stream", servers, "db")
        await client.invoke(Operation("txn", None, [["send", 0, 7]]))
        polled = await client.invoke(Operation("poll", None, [["poll"]]))
        await client.close()
        guard.password = "another"
        with pytest.raises(Failed, match="Authentication failed"):
            await client.invoke(Operation("txn", None, [["send", 0, 8]]))
        await client.close()
        return polled.value

    assert against(script, transact, tls=context) == [["poll", {"0": [[2, 7]]}]]


@pytest.mark.parametrize("padding", [0, 3000])
def test_nats_sends_no_password_in_the_clear_to_a_server_that_requires_tls(padding: int) -> None:
    requests: list[bytes] = []
    info = json.dumps({"server_name": "n" * padding, "tls_required": True})
    with pytest.raises(UsageError, match="db requires TLS"):
        prepare(Nats(user="app", password=PASSWORD, tls=False), requests.append, banner=f"INFO {info}\r\n".encode())
    assert requests == []
