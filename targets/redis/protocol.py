"""The protocol `redis`: its options and login, the trial of commands, and the search for copies and evictions."""

import asyncio
import re
import shlex
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, replace
from functools import partial
from itertools import takewhile
from pathlib import PurePosixPath
from typing import Any, ClassVar

from pydantic import ValidationError

from splitbrain.harness.basics.errors import NodeError, UsageError
from splitbrain.harness.basics.text import printable
from splitbrain.harness.contracts.client import Failed, Indeterminate, WrongAnswer
from splitbrain.harness.contracts.protocol import Servers, WireProtocol
from splitbrain.harness.contracts.service_settings import ServiceSettings, directives_in, without_comments
from splitbrain.harness.contracts.target import AskPosition, Copies, Position
from splitbrain.harness.contracts.workload import Workload
from splitbrain.harness.history.operation import Operation
from splitbrain.targets.protocols.access import Address, LoginRefused, checked_login
from splitbrain.targets.protocols.connections import Tls, TlsOption
from splitbrain.targets.protocols.facts import FactsByNode, addition, facts_of, writing
from splitbrain.targets.protocols.replicas import SENTINEL, Holders, candidates
from splitbrain.targets.protocols.request_errors import NotSent, Refusal, Unanswered
from splitbrain.targets.redis import survey
from splitbrain.targets.redis.clients import RedisClient
from splitbrain.targets.redis.routes import Route, primary_behind
from splitbrain.targets.redis.survey import (
    ANSWER_S_MAX,
    IDEALS,
    POLL_S,
    PORT,
    READABLE,
    WORKLOADS,
    Deployment,
    client_class,
    optional,
    patiently,
    self_report,
)
from splitbrain.targets.redis.wire import (
    PREFIX,
    Access,
    Dialect,
    Endpoint,
    Reply,
    RoleCommand,
    Word,
    info_fields,
    role_of,
    text,
)
from splitbrain.workloads.append import Append

# Tries the workloads' operations on keys of their own, and looks for keys that an earlier run has left.

_TRIAL_PREFIX = f"{PREFIX}probe:"

_ATTEMPTS = 6
"""How often an operation is tried before it counts as unsupported. A proxy may lose some replies."""

_LASTING = ("noperm", "unknown command", "unsupported", "not supported", "syntax error", "disabled", "moved ")
"""The words, in lower case, of errors that make another attempt pointless."""

_KEYS_CHECKED = 32
"""The number of a workload's first keys that must not exist. Loads use their keys evenly, so any run leaves one."""

_SHARING_S_MAX = 30.0
"""The time in which a write must reach all of several writers."""

_OPERATIONS: dict[str, Callable[[int], list[Operation]]] = {
    "set": lambda key: [Operation("add", key, 1), Operation("read", key)],
    "read-write": lambda key: [Operation("write", key, 1), Operation("read", key)],
    "register": lambda key: [Operation("write", key, 1), Operation("cas", key, [1, 2]), Operation("read", key)],
    "append": lambda key: [Operation("txn", None, [["append", key, 1], ["r", key, None]])],
    "lock": lambda key: [Operation("acquire", key, 1), Operation("release", key, 1)],
}

_FORMS: dict[str, list[dict[str, Any]]] = {
    "register": [{"compares_by": "script"}, {"compares_by": "watch"}],
    "lock": [{"reports_holder": True}, {"reports_holder": False}],
}
"""The alternatives for each workload, the best one first. `lock` uses the comparison that `register` has chosen."""


async def try_workloads(access: Access, deployment: Deployment) -> Deployment:
    """Returns the deployment with the workloads and forms that work. Raises `UsageError` or `NodeError`."""
    await await_writes(access, deployment)
    if deployment.layout == "writers":
        await _require_shared_keys(access, deployment)
    refusals: dict[str, str] = {}
    for workload in WORKLOADS:
        for form in _FORMS.get(workload, [{}]):
            candidate = deployment.model_copy(update=form)
            refusals[workload] = await _refusal(access, candidate, workload)
            if not refusals[workload]:
                deployment = candidate
                break
    workloads = tuple(name for name in WORKLOADS if not refusals[name])
    if not workloads:
        raise UsageError(
            f'redis: no workload works, because the server replies "{refusals["read-write"]}"; '
            f"set `user` to one that may read and write the keys {PREFIX}*, or `clients` to other nodes"
        )
    return deployment.model_copy(update={"workloads": workloads})


async def await_writes(access: Access, deployment: Deployment) -> None:
    """Waits until each node leads to servers that take a write, or refuse it for good. Raises as `patiently` does."""
    dialect = _trial_dialect(deployment, "read-write")

    async def attempt(node: str) -> None:
        for shard in range(len(dialect.tags) or 1):
            try:
                await _call(deployment.route(access, node), "DEL", dialect.name("ready", shard))
            except Refusal as refusal:
                if not _is_lasting(refusal.text):
                    raise

    for node in access.servers.nodes:
        await patiently(access, node, partial(attempt, node))


async def refuse_leftovers(access: Access, deployment: Deployment, workload: str) -> None:
    """Raises `UsageError` if keys of the workload exist, because their values would come from nowhere."""
    dialect, node = deployment.dialect(workload), access.servers.nodes[0]
    names = [dialect.name(client_class(workload).kind, key) for key in range(_KEYS_CHECKED)]
    route = deployment.route(access, node)

    async def exists(name: str) -> bool:
        channel = await route.channel(name)
        try:
            return await channel.call("EXISTS", name) == 1
        except Refusal as refusal:
            route.redirects(refusal)
            if refusal.code == "MOVED" or not _is_lasting(refusal.text):
                raise
        try:  # the user may be limited to the workload's own commands
            return bool(await channel.call(*_read_command(workload, name)))
        except Refusal as refusal:
            return refusal.code == "WRONGTYPE"

    try:
        for name in names:
            if await patiently(access, node, partial(exists, name)):
                raise UsageError(
                    f"redis: the key {name} exists before the load, and would spoil the verdict; "
                    f"delete the keys {PREFIX}*, or start the servers without data"
                )
    finally:
        route.close()


def _read_command(workload: str, name: str) -> Sequence[Word]:
    reads: dict[str, Sequence[Word]] = {"set": ("SMEMBERS", name), "append": ("LRANGE", name, 0, 0)}
    return reads.get(workload, ("GET", name))


def _trial_dialect(deployment: Deployment, workload: str) -> Dialect:
    return replace(deployment.dialect(workload), prefix=_TRIAL_PREFIX)


def _is_lasting(error: str) -> bool:
    return any(words in error.lower() for words in _LASTING)


async def _call(route: Route, command: str, name: str, *arguments: Word) -> Reply:
    """Sends one command, and closes the route. Raises `Unanswered`."""
    try:
        return await (await route.channel(name)).call(command, name, *arguments)
    finally:
        route.close()


async def _delete(route: Route, name: str) -> None:
    with suppress(Unanswered, TimeoutError):
        async with asyncio.timeout(ANSWER_S_MAX):
            await _call(route, "DEL", name)


async def _refusal(access: Access, deployment: Deployment, workload: str) -> str:
    """Returns why the workload's operations do not work, or nothing if they do."""
    route = deployment.route(access, access.servers.nodes[0])
    dialect = _trial_dialect(deployment, workload)
    client = client_class(workload)(route, dialect)
    error = ""
    for key in range(_ATTEMPTS):
        error = await _error(client, _OPERATIONS[workload](key))
        await _delete(route, dialect.name(client.kind, key))
        if not error or _is_lasting(error):
            break
        await asyncio.sleep(POLL_S)
    return error


async def _error(client: RedisClient, operations: Sequence[Operation]) -> str:
    """Returns the first error. Whether the results are correct is for the checkers to say."""
    for op in operations:
        try:
            async with asyncio.timeout(ANSWER_S_MAX):
                await client.invoke(op)
        except TimeoutError:
            return f"nothing within {ANSWER_S_MAX:g} s"
        except (Failed, Indeterminate) as problem:
            is_wrong_read = isinstance(problem, WrongAnswer) and op.f in ("read", "txn")
            if "current" not in problem.error and not is_wrong_read:
                return str(problem.error["text"])
    return ""


async def _require_shared_keys(access: Access, deployment: Deployment) -> None:
    """Raises `UsageError` if the primaries are unrelated servers, which no claim is about."""
    first, *others = access.servers.nodes
    name = f"{_TRIAL_PREFIX}shared"

    async def has_key(node: str) -> None:
        await _call(deployment.route(access, first), "SET", name, first)
        if text(await _call(deployment.route(access, node), "GET", name)) != first:
            raise NotSent("the key is missing")

    try:
        for node in others:
            try:
                async with asyncio.timeout(_SHARING_S_MAX):
                    await patiently(access, node, partial(has_key, node))
            except TimeoutError, NodeError:
                raise UsageError(
                    f"redis: {first} and {node} are both primaries, and a key written to one does not reach the other; "
                    "set `clients` to the nodes of one database"
                ) from None
    finally:
        await _delete(deployment.route(access, first), name)


class Redis(WireProtocol):
    """Redis, Valkey and compatible servers: alone, with replicas and Sentinel, as a cluster, or behind a proxy.

    Args:
        user: the ACL user; by default, Redis's `default`.
        password: the user's password.
        tls: `true`, `false`, or a mapping with `ca`, `certificate` and `key`, each as `{from: FILE}`; by default TLS is
            used if the server demands it.
        accepted: the layout of the servers and the commands that they accept; splitbrain finds them and sets this.
    """

    port = survey.PORT
    server_names = (
        "redis",
        "redis-server",
        "redis-cluster",
        "redis-sentinel",
        "redis-stack*",
        "valkey",
        "valkey-server",
        "valkey-cluster",
        "valkey-sentinel",
        "keydb",
        "dragonfly",
        "kvrocks",
    )
    proxy_ports: ClassVar[Mapping[str, int]] = {"twemproxy": 22121, "nutcracker": 22121}
    starts_empty = True
    large_values = ("set", "register", "read-write")

    def __init__(
        self,
        *,
        user: str | None = None,
        password: str | None = None,
        tls: TlsOption = None,
        accepted: Mapping[str, Any] | None = None,
    ) -> None:
        self._user = user or None
        self._password = password or None
        self._tls = Tls.of("redis", tls)
        try:
            self._deployment = Deployment.model_validate(accepted or {})
        except ValidationError:
            raise UsageError("redis: accepted is not the result of a probe; remove it") from None
        self.workloads = self._deployment.workloads
        self.claims = self._deployment.claims
        self.claim_reasons = self._deployment.claim_reasons
        self.claim_basis = self._deployment.claim_basis
        self.ideals = IDEALS
        self.excuses = self._deployment.excuses
        self.may_evict = bool(self._deployment.evicting)

    @staticmethod
    def login_of(environment: Mapping[str, str], command: Sequence[str]) -> Mapping[str, Any]:
        return login_of(environment, command)

    @staticmethod
    def client_ports(node: ServiceSettings) -> Sequence[int] | None:
        """Sentinels serve no data. The probe finds them without their being listed."""
        if node.runs("--sentinel", "redis-sentinel", "valkey-sentinel"):
            return ()
        return node.ports("port|(?:REDIS|VALKEY)_PORT_NUMBER") or node.ports("tls_port") or None

    @staticmethod
    def login_in_files(node: ServiceSettings) -> Mapping[str, Any]:
        return login_in_files(node)

    def meet(self, workload: Workload) -> None:
        """Keeps each transaction within one shard, as Redis Cluster requires."""
        if isinstance(workload, Append):
            workload.shards = len(self._deployment.tags) or 1

    async def probe(self, servers: Servers) -> Mapping[str, Any]:
        uses_tls = self._tls.wanted
        if uses_tls is None:
            uses_tls = await survey.speaks_tls(self._access(servers), self._tls)
        access = Access(servers, self._tls if uses_tls else None, self._user, self._password)
        deployment = await survey.surveyed(access)
        await survey.await_servers(access, deployment)
        deployment = await try_workloads(access, deployment)
        holders = await find_holders(access, deployment)
        facts = await _facts(access, deployment) if deployment.layout == "single" else {}
        evicting = await evicting_servers(access, holders.readable if holders else candidates(servers, self.port))
        found = {"holders": holders, "facts": facts, "evicting": evicting}
        return deployment.model_copy(update=found).model_dump(mode="json")

    async def prepare(self, workload: str, servers: Servers) -> None:
        access = self._access(servers)
        await survey.await_servers(access, self._deployment)
        await await_writes(access, self._deployment)
        await refuse_leftovers(access, self._deployment, workload)

    def client(self, workload: str, servers: Servers, node: str) -> RedisClient:
        return self._deployment.client(workload, self._access(servers), node)

    def own_copies(self, workload: str, servers: Servers) -> Copies | None:
        holders = self._deployment.holders if workload in READABLE else None
        return holders.copies(partial(self._deployment.reader, workload, self._access(servers))) if holders else None

    def positions(self, servers: Servers) -> Mapping[str, AskPosition]:
        holders = self._deployment.holders
        return holders.positions(servers, partial(position, self._access(servers))) if holders else {}

    async def primaries(self, servers: Servers) -> Sequence[str]:
        return await survey.primaries(self._access(servers), self._deployment)

    async def eviction(self, servers: Servers) -> str | None:
        return await find_eviction(self._access(servers), self._deployment.evicting)

    def _access(self, servers: Servers) -> Access:
        uses_tls = self._deployment.tls if self._tls.wanted is None else self._tls.wanted
        return Access(servers, self._tls if uses_tls else None, self._user, self._password)


async def _facts(access: Access, deployment: Deployment) -> FactsByNode:
    node = access.servers.nodes[0]
    writer = writing(partial(deployment.client, "set", access, node), addition)
    return await facts_of(access.servers, {node: await self_report(access, access.endpoint(node))}, writer)


# Finds the servers that hold a copy of the clients' keys, including those to which no client is bound.


@dataclass(frozen=True, slots=True)
class _Server:
    """`identity` is the same for a server and its proxies. `primary` is the identity of the primary that it follows."""

    kind: str
    identity: str
    primary: str


async def find_holders(access: Access, deployment: Deployment) -> Holders | None:
    """Returns None if the servers cannot be told from their proxies, or from the servers of other shards."""
    bound = [access.endpoint(node) for node in access.servers.nodes]
    if deployment.layout == "cluster":
        return await _of_cluster(access, bound)
    if deployment.layout == "single":
        return Holders(readable=[bound[0]])
    command = deployment.role_command or "ROLE"  # a proxy may lack the command that its servers have
    listed = [Endpoint(*address) for address in candidates(access.servers, PORT)]
    announced = [replica for endpoint in listed for replica in await _replicas_of(access, endpoint)]
    endpoints = list(dict.fromkeys((*announced, *listed)))
    answers = await asyncio.gather(*(_examined(access, command, endpoint) for endpoint in endpoints))
    found = {endpoint: one for endpoint, one in zip(endpoints, answers, strict=True) if isinstance(one, _Server)}
    primaries = {found[endpoint].primary for endpoint in bound if endpoint in found}
    if not primaries:  # behind a proxy, several primaries are shards
        primaries = {server.primary for server in found.values()}
        if len(primaries) != 1:
            return None
    first: dict[str, Endpoint] = {}
    for endpoint, server in found.items():
        if server.kind != "sentinel" and server.primary in primaries:
            first.setdefault(server.identity, endpoint)
    unread = {endpoint.node: why for endpoint, why in zip(endpoints, answers, strict=True) if isinstance(why, str)}
    unread |= {endpoint.node: SENTINEL for endpoint, server in found.items() if server.kind == "sentinel"}
    read = {endpoint.node for endpoint in first.values()}
    return Holders(readable=sorted(first.values()), unread={at: why for at, why in unread.items() if at not in read})


async def position(access: Access, node: str, port: int) -> Position | None:
    """A replica applies each command as it arrives. Unlike `ROLE`, `INFO` has the offset while the link is down."""
    fields = info_fields(await optional(access, Endpoint(node, port), "INFO", "replication"))
    offset = fields.get("slave_repl_offset", "")
    return Position(int(offset), fields.get("master_replid", "")) if offset.isdecimal() else None


async def _examined(access: Access, command: RoleCommand, endpoint: Endpoint) -> _Server | str | None:
    """Returns the server, or why it cannot be read. Returns None if no server reports a role there."""
    try:
        async with asyncio.timeout(ANSWER_S_MAX):
            with closing(await access.open(endpoint)) as line:
                role = await role_of(line, command)
            primary = await _primary_of(access, command, endpoint)
    except LoginRefused as refusal:
        return f'it refuses the login: "{refusal}"'
    except Unanswered, TimeoutError:
        return None
    return _Server(role.kind, await _identity(access, endpoint), await _identity(access, primary))


async def _primary_of(access: Access, command: RoleCommand, endpoint: Endpoint) -> Endpoint:
    """A replica that names no primary, as in the reply to `HELLO`, is assumed to follow that of the clients."""
    problems = []
    for asked in (endpoint, *map(access.endpoint, access.servers.nodes)):
        try:
            return await primary_behind(access, command, asked)
        except Unanswered as problem:
            problems.append(problem)
    raise problems[0]


async def _identity(access: Access, endpoint: Endpoint) -> str:
    return info_fields(await optional(access, endpoint, "INFO", "server")).get("run_id", str(endpoint))


async def _replicas_of(access: Access, endpoint: Endpoint) -> list[Endpoint]:
    match await optional(access, endpoint, "ROLE"):
        case [b"master", _, list(replicas)]:
            return list(_announced(access, endpoint.node, replicas))
    return []


async def _of_cluster(access: Access, bound: Sequence[Endpoint]) -> Holders | None:
    """Asks every node, because one lists a replica only once it has heard that the replica has data."""
    members: set[Endpoint] = set()
    primaries: set[Endpoint] = set()
    for endpoint in bound:
        slots = await optional(access, endpoint, "CLUSTER", "SLOTS")
        for entry in slots if isinstance(slots, list) else ():
            if isinstance(entry, list):
                primaries.update(_announced(access, endpoint.node, entry[2:3]))
                members.update(_announced(access, endpoint.node, entry[2:]))
    for primary in sorted(primaries):
        members.update(await _replicas_of(access, primary))
    return Holders(readable=sorted(members)) if members - primaries else None


def _announced(access: Access, by: str, entries: Sequence[Reply]) -> Iterator[Endpoint]:
    for entry in entries:
        match entry:
            case [host, port, *_]:
                with suppress(Unanswered):
                    yield access.announced(by, host, port)


# Finds the login that a compose service gives its Redis server.

_SHELLS = ("sh", "bash", "ash", "dash")

_ARGUMENT_VARIABLES = ("REDIS_ARGS", "VALKEY_ARGS", "REDIS_EXTRA_FLAGS", "VALKEY_EXTRA_FLAGS")

_PASSWORD_VARIABLES = (
    "REDIS_PASSWORD",
    "VALKEY_PASSWORD",
    "KEYDB_PASSWORD",
    "DFLY_requirepass",
    "DFLY_PASSWORD",
    "REDISCLI_AUTH",
    "VALKEYCLI_AUTH",
)

_VARIABLE = re.compile(r"'[^']*'|\\.|\$(\w+)|\$\{(\w+)(?::?([-?])([^}]*))?\}")
"""A shell variable, or quoted text in which none is expanded."""

_MARK = re.compile("\0([0-9]+)\0")


def login_of(environment: Mapping[str, str], command: Sequence[str]) -> dict[str, str]:
    """Returns the options `password` and perhaps `user`. Arguments outrank variables, which some images ignore."""
    arguments = [_arguments(command, environment)]
    arguments += [_split(environment[name]) for name in _ARGUMENT_VARIABLES if name in environment]
    logins = [login for words in arguments for login in _logins(words)]
    logins += [{"password": environment[name]} for name in _PASSWORD_VARIABLES if environment.get(name)]
    return next(iter(logins), {})


def login_in_files(node: ServiceSettings) -> dict[str, str]:
    """Returns the password of `requirepass`, or else the login of the last ACL user."""
    passwords = [{"password": password} for password in node.values("requirepass", directives_in) if password]
    users = [login for rules in node.values("user", directives_in) for login in _logins(["--user", rules])]
    if not passwords and not users and node.values("aclfile"):
        node.unread["the login"] = "it is in an ACL file"
    return checked_login(node, next(iter(passwords + users), {}))


def _arguments(command: Sequence[str], environment: Mapping[str, str]) -> list[str]:
    """Returns the words of a command, or of the script that it passes to a shell."""
    for place, word in enumerate(command):
        if PurePosixPath(word).name not in _SHELLS:
            continue
        for flag, script in zip(command[place + 1 :], command[place + 2 :], strict=False):
            if re.fullmatch(r"-[a-z]*c[a-z]*", flag):
                return _script_words(script, environment)
    # Redis also accepts an option and its value in one argument.
    return [part for word in command for part in (_split(word) if re.match(r"--[\w-]+ ", word) else [word])]


def _script_words(script: str, environment: Mapping[str, str]) -> list[str]:
    """Splits a script into words. Variables are filled in afterwards, so that quotes in their values stay text."""
    values: list[str] = []

    def mark(match: re.Match[str]) -> str:
        name = match[1] or match[2]
        if name is None:
            return match[0]
        values.append(environment.get(name) or (match[4] if match[3] == "-" else ""))
        return f"\0{len(values) - 1}\0"

    marked = _VARIABLE.sub(mark, without_comments(script.replace("\0", "").replace("\\\n", "")))
    words = _split(marked, operators=";&|")
    computed = ("$(", "`")  # only the shell knows such a value
    return [
        "" if any(sign in word for sign in computed) else _MARK.sub(lambda match: values[int(match[1])], word)
        for word in words
    ]


def _split(line: str, operators: str = "") -> list[str]:
    words = shlex.shlex(line, posix=True, punctuation_chars=operators)
    words.whitespace_split = True
    words.commenters = ""
    try:
        return list(words)
    except ValueError:  # an unclosed quote
        return line.split()


def _logins(words: Sequence[str]) -> Iterator[dict[str, str]]:
    """Yields the default user's passwords, the last and effective one first, and then those of ACL users."""
    for place, word in reversed(list(enumerate(words))):
        option, is_joined, value = word.partition("=")
        password = value if is_joined else "".join(words[place + 1 : place + 2])
        if option == "--requirepass" and password:
            yield {"password": password}
    for place, word in enumerate(words):
        if word != "--user":
            continue
        rules = " ".join(takewhile(lambda rule: not rule.startswith("--"), words[place + 1 :])).split()
        passwords = [rule[1:] for rule in rules if rule.startswith(">")]
        if passwords and "on" in rules:
            yield {"user": rules[0], "password": passwords[0]}


# Asks the servers whether they may evict the clients' keys, and whether they have.

_CHARACTERS_MAX = 30


async def evicting_servers(access: Access, addresses: Sequence[Address]) -> list[Address]:
    """Returns the servers with a limit and an `allkeys-*` policy. The other policies spare keys without an expiry."""
    memories = [await _info(access, address, "memory") for address in addresses]
    return [
        address
        for address, memory in zip(addresses, memories, strict=True)
        if memory.get("maxmemory", "0") != "0" and memory.get("maxmemory_policy", "").startswith("allkeys-")
    ]


async def find_eviction(access: Access, addresses: Sequence[Address]) -> str | None:
    statistics = await asyncio.gather(*(_info(access, address, "stats") for address in addresses))
    for address, counted in zip(addresses, statistics, strict=True):
        if counted.get("evicted_keys", "0") != "0":
            return await _described(access, address)
    return "" if all(statistics) else None


async def _described(access: Access, address: Address) -> str:
    memory = await _info(access, address, "memory")
    limit, policy = (printable(memory.get(name, "?")[:_CHARACTERS_MAX]) for name in ("maxmemory", "maxmemory_policy"))
    return f"{address[0]} has evicted keys, as `maxmemory {limit}` and `maxmemory-policy {policy}` allow"


async def _info(access: Access, address: Address, section: str) -> Mapping[str, str]:
    return info_fields(await optional(access, Endpoint(*address), "INFO", section))
