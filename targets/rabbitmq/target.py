"""The bundled target `rabbitmq`: brokers with quorum queues, or with the mirrored queues of versions before 4."""

import json
from collections.abc import Mapping, Sequence
from contextlib import closing
from functools import partial
from string import Template

from splitbrain.harness.basics.errors import Unsupported
from splitbrain.harness.basics.options import choices, integer
from splitbrain.harness.contracts.protocol import Servers
from splitbrain.harness.contracts.system import CommandService, Daemon
from splitbrain.targets.database import Database, at_least, claim_of, downloads
from splitbrain.targets.protocols import line_protocol
from splitbrain.targets.protocols.line_protocol import PORT, LineMembership
from splitbrain.targets.protocols.preparing import until_ready
from splitbrain.targets.rabbitmq.protocol import AT_LEAST_ONCE, FAULTS, Amqp, queue_name
from splitbrain.targets.rabbitmq.wire import Channel

NAME = "rabbitmq"

LATE_PEERS = "timeout_waiting_for_"
"""The log of a node that exits during its start, because it cannot reach its peers in time."""


class _Protocol(Amqp):
    name = NAME
    prefix = ""  # the brokers have no other queues

    def __init__(self, *, mirrored: bool, partitions: str) -> None:
        super().__init__(queues="classic" if mirrored else "quorum")
        self._mirrored = mirrored
        self._partitions = partitions

    async def prepare(self, workload: str, servers: Servers) -> None:
        await until_ready(NAME, servers, *(partial(self._check_broker, servers, node) for node in servers.nodes))
        await super().prepare(workload, servers)

    async def primaries(self, servers: Servers) -> Sequence[str]:
        """Returns the leader of the first quorum queue. Other queues may have other leaders."""
        return await line_protocol.primaries(servers.cluster)

    async def _check_broker(self, servers: Servers, node: str) -> None:
        with closing(await Channel.open(partial(servers.dial, node))) as channel:
            _check_release(channel.version, mirrored=self._mirrored, partitions=self._partitions)


def rabbitmq(
    *, queues: str = "quorum", partitions: str = "ignore", tick_s: int = 4, version: str | None = None
) -> Database:
    """RabbitMQ: a message broker whose queues are replicated to all nodes, version 3.10 or later.

    Args:
        queues: `quorum` for Raft-based queues, or `mirrored` for classic mirrored queues (before version 4).
        partitions: the partition handling strategy: `ignore`, or (before version 4.3) `autoheal` or
            `pause_minority`.
        tick_s: seconds after which an unresponsive node counts as down (`net_ticktime`).
        version: a release to download from conda-forge; by default the installed one.
    """
    mirrored = choices(NAME, "queues", str(queues), ("quorum", "mirrored")) == ("mirrored",)
    [handling] = choices(NAME, "partitions", str(partitions), ("ignore", "autoheal", "pause_minority"))
    _check_release(version, mirrored=mirrored, partitions=handling)
    settings = {"cluster_partition_handling": handling, "net_ticktime": integer(NAME, "tick_s", tick_s, min=1, max=600)}

    def daemons(node: str, addresses: Mapping[str, str], data: str) -> Sequence[Daemon]:
        return node_daemons(node, addresses, data, settings, mirrored=mirrored)

    programs = ("rabbitmq-server", "epmd")
    return Database(
        name=NAME,
        protocol=_Protocol(mirrored=mirrored, partitions=handling),
        service=CommandService(daemons, ("rabbitmq-server",), programs, downloads=downloads(NAME, version)),
        claims=[claim_of(NAME, "queue", AT_LEAST_ONCE, () if mirrored else FAULTS)],
        login={"user": "guest", "password": "guest"},
        recovery_s=10,
        membership=None if mirrored else LineMembership(NAME, ()),
        expected_exits=(LATE_PEERS,),
    )


def _check_release(version: str | None, *, mirrored: bool, partitions: str) -> None:
    """Raises `Unsupported` if the RabbitMQ release `version` would ignore a requested option.

    The run would otherwise appear to test an option that has no effect.
    """
    if mirrored and at_least(NAME, version, (4,)):
        raise Unsupported(f"rabbitmq {version} has no mirrored queues; use `queues: quorum` or a version before 4")
    if partitions != "ignore" and at_least(NAME, version, (4, 3)):
        raise Unsupported(f"rabbitmq {version} ignores `partitions: {partitions}`; omit it or use a version before 4.3")


# Startup of a RabbitMQ node, which runs the Erlang port mapper and the broker.
#
# The first node creates the cluster, and the other nodes join it. Debian's wrapper `/usr/sbin/rabbitmq-server` is
# bypassed, because the wrapper switches to the system's RabbitMQ user and directories.

EPMD_PORT = 4369
CLIENT_PORT = 5672
PEER_PORT = 25672

_START_SCRIPT = """
server=$(command -v rabbitmq-server)
[ "$server" != /usr/sbin/rabbitmq-server ] || server=/usr/lib/rabbitmq/bin/rabbitmq-server
exec "$server"
"""

ERLANG = "+S 1:1 +SDcpu 1:1 +SDio 2 +sbwt none +sbwtdcpu none +sbwtdio none +IOs false +P 32768 -setcookie splitbrain"
"""Erlang VM flags that reduce the number of threads and disable busy waiting.

`+IOs false` stops the scheduler thread from polling sockets, which saves five system calls each time the thread sleeps.
"""

_CODE_PATH = """
Is = fun(Dir, Name) -> re:run(Dir, "/(" ++ Name ++ ")[^/]*/ebin$") =/= nomatch end.
Used = [Dir || Dir <- code:get_path(), not Is(Dir, "rabbitmq_(?!prelaunch)|oauth2_client|amqp10_client|amqp_client")].
{Often, Seldom} = lists:partition(fun(Dir) -> Is(Dir, "rabbit|ra-|khepri|kernel|stdlib|compiler|mnesia") end, Used).
Modules = fun(Dir) -> [list_to_atom(filename:rootname(File)) || File <- filelib:wildcard("*.beam", Dir)] end.
Load = fun(Dir) -> code:add_patha(Dir), code:ensure_modules_loaded(Modules(Dir)) end.
[Load(Dir) || Dir <- Used, Is(Dir, "rabbit-|rabbit_common|ra-|khepri-|aten-")].
try code:set_path(Often ++ Seldom, cache) catch error:undef -> code:set_path(Often ++ Seldom) end.
Links = os:getenv("RABBITMQ_PLUGINS_DIR").
file:make_dir(Links).
Broker = code:lib_dir(rabbit).
file:make_symlink(Broker, filename:join(Links, filename:basename(Broker))).
"""
"""Erlang code that speeds up the broker's start by hiding unused plugins and preloading the broker's modules.

By default, the broker loads the modules of all plugins, and searches a hundred directories for each module. That search
would take most of the time of a simulated run. The broker's own directory is linked into the plugin directory, because
RabbitMQ looks there for the configuration schema.
"""

_AWAIT_FIRST = Template("""
Serves = fun(_) ->
    timer:sleep(200),
    case gen_tcp:connect({$address}, $port, [], 50) of {ok, Socket} -> gen_tcp:close(Socket), true; _ -> false end
end.
filelib:is_dir(os:getenv("RABBITMQ_MNESIA_BASE")) orelse lists:any(Serves, lists:seq(1, 90)).
""")
"""Erlang code that makes a new node wait up to 18 s for the cluster's first node to accept clients.

RabbitMQ 3.10 fails to start if it joins a node that is still enabling feature flags.
"""

MIRRORED = {
    "vhosts": [{"name": "/"}],
    "users": [{"name": "guest", "password": "guest", "tags": ""}],
    "permissions": [{"user": "guest", "vhost": "/", "configure": ".*", "write": ".*", "read": ".*"}],
    "policies": [
        {"vhost": "/", "name": "all", "pattern": ".*", "definition": {"ha-mode": "all", "ha-sync-mode": "automatic"}}
    ],
}
"""RabbitMQ definitions that mirror classic queues to all nodes.

The definitions include the `guest` user, because a node that loads definitions does not create the default user.
"""


def node_daemons(
    node: str, addresses: Mapping[str, str], data: str, settings: Mapping[str, object], *, mirrored: bool
) -> Sequence[Daemon]:
    """Returns the port mapper and broker daemons of `node`.

    The broker is considered started as soon as other nodes can connect, which may be before it serves clients.
    """
    address, first = addresses[node], next(iter(addresses.values()))
    config = {
        "listeners.tcp.1": f"{address}:{CLIENT_PORT}",
        "distribution.listener.interface": address,
        "loopback_users": "none",
        "log.console": "true",
        "log.file": "false",
        "vm_memory_calculation_strategy": "allocated",
        **settings,
    }
    if address != first:
        config |= {
            "cluster_formation.peer_discovery_backend": "classic_config",
            "cluster_formation.classic_config.nodes.1": f"rabbit@{first}",
            "cluster_formation.classic_config.nodes.2": f"rabbit@{address}",
            "cluster_formation.discovery_retry_limit": 1000,
        }
    files = {"plugins": "[].\n", "inetrc": "{lookup, [file]}.\n", "admin.erl": admin_script(node, addresses)}
    waiting = "" if address == first else _AWAIT_FIRST.substitute(address=first.replace(".", ","), port=CLIENT_PORT)
    files["boot.erl"] = _CODE_PATH + waiting
    if mirrored and address == first:
        config["load_definitions"] = f"{data}/definitions.json"
        files["definitions.json"] = json.dumps(MIRRORED)
    files["rabbitmq.conf"] = "".join(f"{name} = {value}\n" for name, value in config.items())
    env = {
        "HOME": data,
        "ERL_AFLAGS": f"-run file eval {data}/boot.erl",
        "ERL_INETRC": f"{data}/inetrc",
        "ERL_MAX_PORTS": "1024",
        "RABBITMQ_NODENAME": f"rabbit@{address}",
        "RABBITMQ_USE_LONGNAME": "true",
        "RABBITMQ_CONF_ENV_FILE": f"{data}/none",
        "RABBITMQ_ADVANCED_CONFIG_FILE": f"{data}/none.config",
        "RABBITMQ_CONFIG_FILE": f"{data}/rabbitmq.conf",
        "RABBITMQ_ENABLED_PLUGINS_FILE": f"{data}/plugins",
        "RABBITMQ_PLUGINS_DIR": f"{data}/libraries",
        "RABBITMQ_MNESIA_BASE": f"{data}/store",
        "RABBITMQ_LOG_BASE": f"{data}/log",
        "RABBITMQ_SERVER_ERL_ARGS": f"{ERLANG} -run file eval {data}/admin.erl",
    }
    return (
        Daemon("epmd", ("epmd", "-address", address), EPMD_PORT),
        Daemon("rabbitmq", ("sh", "-c", _START_SCRIPT), PEER_PORT, env, files),
    )


# An Erlang script that reports a queue's leader and changes the queue's members. AMQP supports neither request.
#
# Each broker evaluates the script at startup. The script speaks the line protocol of
# `splitbrain.targets.protocols.line_protocol`, and calls the same functions as the `rabbitmq-queues` command. That
# command is not used, because it would start a new Erlang VM for each request.

_ADMIN_SCRIPT = Template(r"""
Nodes = #{$nodes}.
Own = {'%2F_$queue', node()}.
Done = fun(Results) ->
    case [Result || {_, Result} <- Results, element(1, Result) =/= ok] of
        [] -> "ok";
        Errors -> io_lib:format("error unknown ~0p", [Errors])
    end
end.
Answer = fun
    (["term"]) ->
        case ets:lookup(ra_state, element(1, Own)) of
            [Row] when element(2, Row) =:= leader ->
                {ok, {{_, Term}, _}, _} = ra:local_query(Own, fun erlang:is_tuple/1),
                ["ok ", integer_to_list(Term)];
            _ -> "ok"
        end;
    (["members"]) ->
        {ok, Members, _} = ra:members(Own),
        ["ok" | [[" ", Name] || {Name, Node} <- maps:to_list(Nodes), lists:keymember(Node, 2, Members)]];
    (["remove", Name]) -> Done(rabbit_quorum_queue:shrink_all(maps:get(Name, Nodes)));
    (["admit", Name]) -> Done(rabbit_quorum_queue:grow(maps:get(Name, Nodes), <<".*">>, <<".*">>, all))
end.
Serve = fun Next(Listener) ->
    {ok, Client} = gen_tcp:accept(Listener),
    spawn(fun() -> Next(Listener) end),
    gen_tcp:send(Client, [
        try {ok, Line} = gen_tcp:recv(Client, 0), Answer(string:lexemes(Line, " \n"))
        catch _:Why -> io_lib:format("error unknown ~0p", [Why])
        end, "\n"])
end.
spawn(fun() ->
    {ok, Listener} = gen_tcp:listen($port, [{ip, {$address}}, {packet, line}, {active, false}, {reuseaddr, true}]),
    spawn(fun() -> Serve(Listener) end),
    timer:sleep(infinity)
end).
""")


def admin_script(node: str, addresses: Mapping[str, str]) -> str:
    """Returns the Erlang script for `node`.

    The script reports the leader and members of the first queue only, but applies membership changes to all queues.
    """
    nodes = ", ".join(f"\"{name}\" => 'rabbit@{address}'" for name, address in addresses.items())
    return _ADMIN_SCRIPT.substitute(
        nodes=nodes, queue=queue_name(0), port=PORT, address=addresses[node].replace(".", ",")
    )
