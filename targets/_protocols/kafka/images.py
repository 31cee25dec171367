"""The login and the listeners in the settings of Kafka's usual images."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from splitbrain.harness.contracts._service_settings import ServiceSettings
from splitbrain.targets._protocols.kafka.brokers import PORT
from splitbrain.targets._protocols.logins import first_listed

_JAAS_LOGINS = (
    re.compile(r'\busername\s*=\s*"([^"]+)"\s+password\s*=\s*"([^"]+)"'),
    re.compile(r'\buser_([^\s=]+)\s*=\s*"([^"]+)"'),
)
"""The broker's own login, which has every permission, and the users whom PLAIN accepts."""

_LISTENER = re.compile(r"(?:([\w-]+)://)?(.*):(\d{1,5})")
_LOOPBACK = re.compile(r"localhost|127\.")
_PREFIX = "(?:KAFKA_(?:CFG_)?)?"


class _Listener(NamedTuple):
    name: str
    host: str
    port: int


def login_of(environment: Mapping[str, str]) -> dict[str, str]:
    """Reads the variables of Bitnami's and Redpanda's images, and the JAAS settings of Apache's and Confluent's."""
    if login := first_listed(environment.get("KAFKA_CLIENT_USERS", ""), environment.get("KAFKA_CLIENT_PASSWORDS", "")):
        return login
    if bootstrap := re.match("([^:]+):([^:]+)", environment.get("RP_BOOTSTRAP_USER", "")):
        return {"user": bootstrap[1], "password": bootstrap[2]}
    for name, value in environment.items():
        if re.fullmatch(f"{_PREFIX}LISTENER_NAME_(?!CONTROLLER_).+_SASL_JAAS_CONFIG", name):
            for jaas in filter(None, (pattern.search(value) for pattern in _JAAS_LOGINS)):
                return {"user": jaas[1], "password": jaas[2]}
    return {}


def client_ports(node: ServiceSettings) -> Sequence[int] | None:
    """Returns the ports of the listeners that are not a controller's, the usual port first.

    A listener that advertises the service's own name is preferred, because the brokers then name each other's nodes.
    """
    roles = ",".join(node.values(f"{_PREFIX}process_roles"))
    if (roles and "broker" not in roles) or _is_redpanda_tool(node):
        return ()
    controllers = ",".join(node.values(f"{_PREFIX}controller_listener_names")).upper().replace(" ", "").split(",")
    advertised = _listeners(node, f"{_PREFIX}advertised_listeners|advertise_kafka_addr", controllers)
    listeners = _listeners(node, f"{_PREFIX}listeners|kafka_addr", controllers)
    listeners = [listener for listener in listeners if not _LOOPBACK.match(listener.host)]
    if not listeners and "KAFKA_ADVERTISED_LISTENERS" in node.environment and "bitnami" not in node.image:
        listeners = advertised  # Confluent's and Apache's images then listen on the advertised ports
    own = [listener for listener in advertised if listener.host in node.host_names]
    if reachable := [listener for listener in listeners or own if listener.name in {each.name for each in own}]:
        between_brokers = [name.upper() for name in node.values(f"{_PREFIX}inter_broker_listener_name")]
        return [min(reachable, key=lambda listener: (listener.name in between_brokers, listener.port != PORT)).port]
    ports = [listener.port for listener in listeners] or node.ports(r"KAFKA_PORT|redpanda_kafka_api(?:_\d+)?_port")
    return sorted(ports, key=lambda port: port != PORT) or None


def _listeners(node: ServiceSettings, setting: str, controllers: Sequence[str]) -> list[_Listener]:
    listeners = []
    for item in filter(None, map(str.strip, ",".join(node.values(setting)).split(","))):
        if not (match := _LISTENER.fullmatch(item)):
            node.unread[f"the listener {item}"] = "its port is not a number"
        elif (name := (match[1] or "").upper()) not in ("CONTROLLER", *filter(None, controllers)):
            listeners.append(_Listener(name, match[2], int(match[3])))
    return listeners


def _is_redpanda_tool(node: ServiceSettings) -> bool:
    """The entrypoint of Redpanda's image passes any other command than `redpanda start` to its client, `rpk`."""
    return node.runs("rpk", "topic", "cluster") and node.main is not None and "start" not in node.main.words
