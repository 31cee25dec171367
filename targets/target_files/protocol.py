"""Connects a protocol that the `client` field names to a target file or a compose file.

`read_options` validates the options that follow the protocol's name, and `ProtocolService` provides the protocol's
clients, claims and preparation for one target.
"""

import asyncio
import json
import re
import shlex
from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from pydantic import BaseModel, ConfigDict, ValidationError, ValidationInfo, model_validator

from splitbrain.harness.basics import options as plugin_options
from splitbrain.harness.basics import plugins, yaml_files
from splitbrain.harness.basics.errors import SplitbrainError, UsageError
from splitbrain.harness.basics.options import options_of, spelled_options
from splitbrain.harness.contracts.client import Client, Failed, SyncClient, WrongAnswer
from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.harness.contracts.protocol import (
    ACCEPTED,
    PROBE,
    Servers,
    WireProtocol,
)
from splitbrain.harness.contracts.service_settings import ServiceSettings
from splitbrain.harness.contracts.system import System
from splitbrain.harness.contracts.target import AskPosition, Copies
from splitbrain.harness.history import operation
from splitbrain.harness.history.operation import Operation, state_of
from splitbrain.harness.interpreter.workers import asynchronous
from splitbrain.harness.secrets import confidential
from splitbrain.harness.secrets.confidential import Logins
from splitbrain.harness.secrets.references import TEXT, map_texts, source_in_file
from splitbrain.targets.target_files import templates
from splitbrain.targets.target_files.field_types import Text, beside, folder_of, invalid
from splitbrain.targets.target_files.templates import substituted

# The options of a protocol in the `client` field, and the creation of the protocol from them.

PROTOCOL_KIND = "protocols"


class _Options(BaseModel):
    """The protocol validates its own options. A login is declared here so that `password: 0123` stays text."""

    model_config = ConfigDict(frozen=True, extra="allow")

    user: Text | None = None
    password: Text | None = None
    database: Text | None = None

    @model_validator(mode="before")
    @classmethod
    def _as_written(cls, raw: Any, info: ValidationInfo) -> Any:
        if raw is None:
            return {}
        if not isinstance(raw, Mapping):
            raise ValueError("expected a mapping of options, such as {user: app}")  # a URL may hold a password
        folder = folder_of(info)
        if folder is None:
            return raw
        match raw.get("password"):
            case {"from": name, **others} if not others:  # a secret, whatever the file is called
                file = beside(folder, str(name))
                yaml_files.read_text(file)  # refuses an unknown encoding, while the file can still be named
                raw = {**raw, "password": f"${{{source_in_file(file, TEXT)}}}"}
        return _embedded(raw, folder)


def read_options(name: str, raw: Any, info: ValidationInfo) -> dict[str, Any]:
    """Returns the options of a protocol as a plan stores them. Raises `ValidationError`."""
    try:
        options = _Options.model_validate(raw, context=info.context).model_dump(exclude_unset=True)
    except ValidationError as problem:
        error = problem.errors()[0]
        got = "" if "password" in error["loc"] else f", got {error['input']!r:.80}"
        message = error.get("ctx", {}).get("error") or f"expected text{got}: write it in quotes"
        raise invalid((name, *error["loc"]), str(message)) from None
    if (folder := folder_of(info)) and raw:
        _check_tls_files(name, options, raw.get("tls"), folder)
    return options


def _check_tls_files(name: str, options: Mapping[str, Any], tls: Any, folder: Path) -> None:
    """Lets the protocol examine certificates and keys while their files can be named. A plan has only their text."""
    fields = tls if isinstance(tls, Mapping) else {}
    files = {
        field: beside(folder, str(value["from"]))
        for field, value in fields.items()
        if isinstance(value, Mapping) and list(value) == ["from"]
    }
    if not files:
        return
    texts = {field: yaml_files.read_text(file) for field, file in files.items()}
    try:
        described_protocol(name, {**filled_options(options), "tls": {**options["tls"], **texts}})
    except UsageError as problem:
        message = str(problem)
        for field, file in files.items():
            message = message.replace(f"tls.{field} ", f"tls.{field} ({file}) ")
        raise invalid((name,), message) from None


def filled_options(stored: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the options as the protocol gets them. The newline at the end of a file is not part of a password."""
    options = dict(map_texts(stored, lambda text: templates.fill(text, {})))
    if options.get("password"):
        options["password"] = options["password"].rstrip("\r\n")
    return options


def _embedded(value: Any, folder: Path) -> Any:
    """Replaces `{from: FILE}` with the file's text, and applies the default in `${NAME:-default}`."""
    if isinstance(value, str):
        return substituted(value)
    if not isinstance(value, Mapping):
        return value
    if list(value) == ["from"]:
        file = beside(folder, str(value["from"]))
        refuse_binary_certificate(file)
        return confidential.embedded_text(file, folder, yaml_files.read_text(file))
    return {name: _embedded(inner, folder) for name, inner in value.items()}


def create_protocol(name: str, options: Mapping[str, Any]) -> WireProtocol:
    """Creates a protocol. Raises `UsageError`."""
    factory = plugins.load(PROTOCOL_KIND, name)
    options = spelled_options(factory, options)
    written = {option: value for option, value in options.items() if option != ACCEPTED}
    if why := plugin_options.why_options_misfit(name, factory, {ACCEPTED: None}, written):
        raise UsageError(why)
    return plugins.adapted(factory(**options), WireProtocol)


def protocol_attributes(name: str) -> WireProtocol:
    """Returns the class attributes and static methods of a protocol, which need no options."""
    return plugins.adapted(plugins.load(PROTOCOL_KIND, name), WireProtocol)


def described_protocol(name: str, options: Mapping[str, Any]) -> WireProtocol:
    """Creates a protocol before a run has looked up its variables: an option that has one keeps its default."""
    factory = plugins.load(PROTOCOL_KIND, name)
    declared = {option.name for option in options_of(factory)}
    options = spelled_options(factory, options)
    pending = {option for option, value in options.items() if option in declared and _has_variable(value)}
    return create_protocol(name, {option: value for option, value in options.items() if option not in pending})


def _has_variable(value: Any) -> bool:
    return any("${" in text for _, text in templates.strings_in(value))


# Certificates and keys in binary forms, and the command that converts each to PEM.

_ASN1_SEQUENCE = rb"\x30(?:[\x01-\x80]|\x81.|\x82..|\x83...)"
"""The tag and the length with which every file in DER begins. The first element of the sequence tells them apart."""

_START_BYTES = 16


class _BinaryForm(NamedTuple):
    start: bytes
    name: str
    conversion: str


_BINARY_FORMS = (
    _BinaryForm(_ASN1_SEQUENCE + rb"\x02\x01\x03", "a PKCS #12 archive", "openssl pkcs12 -nodes -in {file} -out {pem}"),
    _BinaryForm(
        _ASN1_SEQUENCE + rb"\x02\x01[\x00\x01]", "a key in DER", "openssl pkey -inform der -in {file} -out {pem}"
    ),
    _BinaryForm(
        _ASN1_SEQUENCE + rb"\x06", "a PKCS #7 bundle", "openssl pkcs7 -inform der -print_certs -in {file} -out {pem}"
    ),
    _BinaryForm(
        _ASN1_SEQUENCE + rb"\x30[\x81-\x83]", "a certificate in DER", "openssl x509 -inform der -in {file} -out {pem}"
    ),
    _BinaryForm(
        _ASN1_SEQUENCE + rb"\x30.\x06", "an encrypted key in DER", "openssl pkey -inform der -in {file} -out {pem}"
    ),
    _BinaryForm(
        rb"\xfe\xed\xfe\xed",
        "a Java key store",
        "keytool -importkeystore -srckeystore {file} -destkeystore store.p12 && "
        "openssl pkcs12 -nodes -in store.p12 -out {pem}",
    ),
)


def refuse_binary_certificate(file: Path) -> None:
    """Raises ValueError if a file is in one of the binary forms."""
    with file.open("rb") as opened:
        start = opened.read(_START_BYTES)
    for form in _BINARY_FORMS:
        if re.match(form.start, start, re.DOTALL):
            command = form.conversion.format(file=shlex.quote(str(file)), pem=shlex.quote(f"{file}.pem"))
            raise ValueError(f"{file} is {form.name}, but PEM text is needed; convert it with `{command}`")


# The protocol of one target: its login, its clients, and its preparation of the servers.


class ProtocolService:
    """The protocol `name` with the user's options. Raises `UsageError`.

    The first of `services` that configures a login supplies the options that the user has left out.
    """

    def __init__(
        self,
        name: str,
        options: Mapping[str, Any],
        services: Iterable[ServiceSettings],
        system: Callable[[Sequence[str]], System],
        port_of: Callable[[str], int | None],
        *,
        promotes: bool,
    ) -> None:
        self.name = name
        self.protocol = create_protocol(name, {**_login(name, options, services), **options})
        self.needs_probe = self.protocol.probe is not None and ACCEPTED not in options
        self._system = system
        self._port_of = port_of
        self._promotes = promotes
        self._written = Written()

    def client(self, workload: str, cluster: Cluster, node: str) -> Client | SyncClient:
        servers = self._servers(cluster)
        if workload == PROBE and self.protocol.probe:
            return _Prober(partial(self.protocol.probe, servers))
        client = self.protocol.client(workload, servers, node)
        if self.protocol.starts_empty and workload in WATCHED_WORKLOADS:
            return WatchfulClient(client, node, self._written)
        return client

    async def prepare(self, workload: str, cluster: Cluster) -> None:
        """Prepares the servers, unless this is the run that probes them."""
        self._written = Written()
        if not self.needs_probe:
            await self.protocol.prepare(workload, self._servers(cluster))

    async def primaries(self, cluster: Cluster) -> Sequence[str]:
        return await self.protocol.primaries(self._servers(cluster))

    def own_copies(self, workload: str, cluster: Cluster) -> Copies | None:
        if self.protocol.own_copies is None or workload not in self.protocol.workloads:
            return None
        return self.protocol.own_copies(workload, self._servers(cluster))

    def positions(self, cluster: Cluster) -> Mapping[str, AskPosition]:
        return self.protocol.positions(self._servers(cluster))

    async def eviction(self, cluster: Cluster) -> str | None:
        return await self.protocol.eviction(self._servers(cluster))

    def _servers(self, cluster: Cluster) -> Servers:
        port_of = partial(_port, self._port_of, self.protocol.port)
        return Servers(cluster, self._system(cluster.nodes), port_of, promotes=self._promotes)


def _port(port_of: Callable[[str], int | None], usual: int, node: str) -> int:
    return port_of(node) or usual


def _login(name: str, options: Mapping[str, Any], services: Iterable[ServiceSettings]) -> Mapping[str, Any]:
    """Returns the first login that a service configures. Another user's login does not complete the given one."""
    logins = filter(None, _configured_logins(protocol_attributes(name), services))
    user = options.get("user")
    return next((login for login in logins if user is None or login.get("user", user) == user), {})


def _configured_logins(factory: WireProtocol, services: Iterable[ServiceSettings]) -> Iterator[Mapping[str, Any]]:
    """Yields the logins in the variables and commands, and then those in the files of the protocol's own servers."""
    services = list(services)
    yield from (factory.login_of(service.environment, service.command) for service in services)
    nodes = (replace(service, server_names=factory.server_names) for service in services if service.mounted.mounts)
    yield from (factory.login_in_files(node) for node in nodes if node.runs(*factory.server_names))


def logins_of(client: object, services: Iterable[ServiceSettings] = ()) -> Logins:
    """Returns the login in the stored field `client`, and all that its protocol finds in the services."""
    if not isinstance(client, Mapping):
        return Logins()
    name = next((name for name in plugins.names(PROTOCOL_KIND) if name in client), None)
    if name is None:
        return Logins()
    factory = protocol_attributes(name)
    logins: list[Mapping[str, Any]] = [filled_options(client[name] or {})]
    logins += _configured_logins(factory, services)
    passwords = dict.fromkeys(str(login["password"]) for login in logins if login.get("password"))
    names = [str(login[option]) for login in logins for option in ("user", "database") if option in login]
    return Logins(tuple(passwords), frozenset([*names, *factory.server_names]))


class _Prober:
    """The client of the run that probes. Its one operation returns what the servers accept, or why they cannot be used.

    The history is the only result that a simulation hands to its caller.
    """

    def __init__(self, probe: Callable[[], Awaitable[Mapping[str, Any]]]) -> None:
        self._probe = probe

    async def open(self) -> None:
        """Does nothing, because the protocol opens its own connections."""

    async def invoke(self, op: Operation) -> Operation:
        try:
            accepted = await self._probe()
        except SplitbrainError as problem:
            return op.ok({"problem": str(problem), "exit_code": problem.exit_code})
        return op.ok({ACCEPTED: json.dumps(accepted)})

    async def close(self) -> None:
        """Does nothing; see `open`."""


# The check for reads of values that no client has sent, in a database that was empty before the load.
#
# Many default claims, such as `lost-writes` and `converges`, look only at the final reads. The operation keeps its
# outcome and its value, so that the other checkers see it too, and gains the error of a wrong answer.

WATCHED_WORKLOADS = ("register", "read-write", "lock", "fenced-lock", "set", "append", "txn", "long-fork")
"""The workloads whose reads return values as they were written. The checkers of queues and logs see every message."""


class Written:
    """The values that the clients of one run have sent to each key, whatever the outcome."""

    def __init__(self) -> None:
        self._values: defaultdict[Any, set[int]] = defaultdict(set)

    def note(self, op: Operation) -> None:
        if op.f == "txn":
            writes = [(key, value) for f, key, value in op.value if f != "r"]
        else:
            writes = [(op.key, op.value[1] if op.f == "cas" else op.value)]
        for key, value in writes:
            self._values[key].update(_elements(value))

    def objection(self, key: Any, result: Any) -> dict[str, str]:
        """Returns the error for a result with a value that was not sent to the key. Otherwise the error is empty."""
        sent = self._values[key]
        for value in _elements(result):
            if type(value) is not int or value not in sent:
                return dict(WrongAnswer(f"no client wrote {value!r:.200} to key {key}").error)
        return {}


class WatchfulClient:
    """A client that compares the results of another with what was `written`."""

    def __init__(self, client: Client | SyncClient, node: str, written: Written) -> None:
        self._client = asynchronous(client, name=f"client of {node}", loop=asyncio.get_running_loop())
        self._written = written

    @property
    def server(self) -> str | None:
        return state_of(self._client).server

    async def open(self) -> None:
        await self._client.open()

    async def close(self) -> None:
        await self._client.close()

    async def invoke(self, op: Operation) -> Operation:
        self._written.note(op)
        try:
            done = await self._client.invoke(op)
        except Failed as refusal:
            if isinstance(refusal.error, Mapping):
                refusal.error = {**refusal.error, **self._written.objection(op.key, refusal.error.get("current"))}
            raise
        for key, result in _reads(done):
            if error := self._written.objection(key, result):
                return done._replace(error=error)
        return done


def _reads(done: Operation) -> Iterator[tuple[Any, Any]]:
    if done.f == "read":
        yield done.key, done.value
    elif done.f == "txn":
        yield from ((key, result) for f, key, result in done.value if f == "r")


def _elements(value: Any) -> list[Any]:
    if value is None:
        return []
    elements = value if isinstance(value, list) else [value]
    return list(map(operation.identify_payload, elements)) if operation.uses_payloads() else elements
