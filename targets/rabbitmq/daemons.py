"""Startup of a RabbitMQ node, which runs the Erlang port mapper and the broker.

The first node creates the cluster, and the other nodes join it. Debian's wrapper `/usr/sbin/rabbitmq-server` is
bypassed, because the wrapper switches to the system's RabbitMQ user and directories.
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


def servers(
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
