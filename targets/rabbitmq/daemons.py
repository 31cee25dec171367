"""How a node is started: Erlang's port mapper, and the broker. The first node forms the cluster, the others join it.

Debian's `rabbitmq-server` in /usr/sbin changes to the system's user and folders, so the script behind it is used.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from string import Template

from splitbrain.harness.contracts.target import Daemon
from splitbrain.targets.rabbitmq import admin

EPMD_PORT = 4369
CLIENT_PORT = 5672
PEER_PORT = 25672

_SCRIPT = """
server=$(command -v rabbitmq-server)
[ "$server" != /usr/sbin/rabbitmq-server ] || server=/usr/lib/rabbitmq/bin/rabbitmq-server
exec "$server"
"""

ERLANG = "+S 1:1 +SDcpu 1:1 +SDio 2 +sbwt none +sbwtdcpu none +sbwtdio none +IOs false +P 32768 -setcookie splitbrain"
"""Few threads, which do not spin while they wait. The scheduler does not poll sockets itself, which would take five
more system calls whenever it sleeps."""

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
"""Hides the plugins, none of which is enabled, and loads the broker's own modules a folder at a time. The broker would
load the modules of all plugins, and look for each in a hundred folders in turn: most of what a simulated run costs.
It must find itself among the plugins, for the schema of its configuration."""

_AWAIT_FIRST = Template("""
Serves = fun(_) ->
    timer:sleep(200),
    case gen_tcp:connect({$address}, $port, [], 50) of {ok, Socket} -> gen_tcp:close(Socket), true; _ -> false end
end.
filelib:is_dir(os:getenv("RABBITMQ_MNESIA_BASE")) orelse lists:any(Serves, lists:seq(1, 90)).
""")
"""At its first start, a node waits up to 18 s for the first one to serve clients. RabbitMQ 3.10 fails to start if it
joins a node that is still enabling its feature flags."""

MIRRORED = {
    "vhosts": [{"name": "/"}],
    "users": [{"name": "guest", "password": "guest", "tags": ""}],
    "permissions": [{"user": "guest", "vhost": "/", "configure": ".*", "write": ".*", "read": ".*"}],
    "policies": [
        {"vhost": "/", "name": "all", "pattern": ".*", "definition": {"ha-mode": "all", "ha-sync-mode": "automatic"}}
    ],
}
"""Definitions that mirror classic queues to all nodes. A node that loads any does not make the default user."""


def servers(
    node: str, addresses: Mapping[str, str], data: str, settings: Mapping[str, object], *, mirrored: bool
) -> Sequence[Daemon]:
    """The programs of one node. The broker is up once peers can reach it: clients may have to wait for other nodes."""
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
    files = {"plugins": "[].\n", "inetrc": "{lookup, [file]}.\n", "admin.erl": admin.script(node, addresses)}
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
        Daemon("rabbitmq", ("sh", "-c", _SCRIPT), PEER_PORT, env, files),
    )
