"""Access to the Docker engine, and checks that this process can inject faults into its containers.

A controller that runs as root manipulates the containers' processes and bridges from the host. The engine must
therefore run in the same pid and network namespaces as the controller. Any other controller injects faults through
sidecar containers, but still reaches the nodes over the host's network.

The containers of a remote engine, of Docker Desktop's virtual machine or of a rootless engine are unreachable. For
the last two, `harness._launcher` moves the controller to the engine.
"""

from __future__ import annotations

import json
import os
import socket
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

from splitbrain.harness.clusters.docker._access import contexts, location
from splitbrain.harness.clusters.docker._access.location import UNIX
from splitbrain.harness.contracts import _placement
from splitbrain.harness.contracts.errors import ClusterError

if TYPE_CHECKING:
    from docker import APIClient

TIMEOUT_S = 60
"""The timeout of a request to the Docker engine. Even under load, removing a container takes only seconds, so an engine
that exceeds this timeout is hung."""

ANSWER_TIMEOUT_S = 10
"""The timeout of the first request, which checks whether an engine is running."""

_REFUSED = "permission denied: run as root, join the group that owns its socket, or use --cluster sim"

DEFAULT_ENDPOINT = "unix:///var/run/docker.sock"


def endpoint() -> str:
    """Returns the engine's address: DOCKER_HOST, the selected context, or the default. Raises `ClusterError`."""
    return os.environ.get("DOCKER_HOST") or contexts.endpoint() or DEFAULT_ENDPOINT


@contextmanager
def connected() -> Iterator[APIClient]:
    """Yields an engine client that threads can share. Raises `ClusterError` if the engine does not respond."""
    from docker import errors

    from splitbrain.harness.clusters.docker._access.client import Client

    where = endpoint()
    try:
        if where.startswith(UNIX):
            _knock(where.removeprefix(UNIX))  # the client library leaks a socket if nothing is listening
        client = Client(base_url=where, version="auto", timeout=ANSWER_TIMEOUT_S, num_pools=32)
    except PermissionError as refused:
        raise ClusterError(f"Docker engine at {where}: {_REFUSED}") from refused
    except (errors.DockerException, OSError) as problem:
        raise ClusterError(f"Docker engine does not respond at {where}: start it, or use --cluster sim") from problem
    client.timeout = TIMEOUT_S
    try:
        yield client
    finally:
        client.close()


@contextmanager
def explained(doing: str) -> Iterator[None]:
    """Converts an error of the client library into a `ClusterError` that names the action and the engine's response."""
    import requests
    import urllib3
    from docker import errors

    try:
        yield
    except errors.APIError as refused:
        raise ClusterError(f"{doing}: the Docker engine reported: {refused.explanation or refused}") from refused
    except (errors.DockerException, requests.RequestException, urllib3.exceptions.HTTPError) as lost:
        raise ClusterError(f"{doing}: the Docker engine at {endpoint()} stopped responding") from lost


def upgraded(client: APIClient, path: str, body: Mapping[str, Any] | None = None) -> socket.socket:
    """Sends a POST request that streams a container's output. Returns the socket after reading the response header.

    The connection is made directly, because the client library's pool closes it late or never. Raises OSError.
    """
    content = b"" if body is None else json.dumps(body).encode()
    header = (
        f"POST /v{client.api_version}{path} HTTP/1.1\r\nHost: docker\r\nContent-Type: application/json\r\n"
        f"Content-Length: {len(content)}\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n"
    )
    connection = socket.socket(socket.AF_UNIX)
    try:
        connection.settimeout(TIMEOUT_S)
        connection.connect(endpoint().removeprefix(UNIX))
        connection.sendall(header.encode() + content)
        answer = b""
        while not answer.endswith(b"\r\n\r\n"):
            if not (byte := connection.recv(1)):  # byte by byte, so that none of the output is consumed
                raise ConnectionResetError("the Docker engine closed the connection")
            answer += byte
        if not answer.startswith((b"HTTP/1.1 101", b"HTTP/1.1 200")):
            raise ConnectionRefusedError(answer.partition(b"\r\n")[0].decode("utf-8", "replace"))
    except OSError:
        connection.close()
        raise
    return connection


def refusal(message: Mapping[str, Any]) -> str | None:
    """Returns the error in a message from a pull or build stream, or None.

    The engine responds with HTTP status 200 even if the pull or build fails. The field `errorDetail` is preferred. The
    field `error` is deprecated since API 1.48, and every API version that has `error` also has `errorDetail`.
    """
    detail = message.get("errorDetail")
    if isinstance(detail, Mapping):
        return str(detail.get("message") or message.get("error") or detail)
    return str(message["error"]) if message.get("error") else None


def image_id(client: APIClient, name: str) -> str | None:
    """Returns the id of a local image, given its name, digest or id, or None if the image does not exist."""
    from docker import errors

    try:
        return str(client.inspect_image(name)["Id"])  # type: ignore[no-untyped-call]  # untyped in the stubs
    except errors.ImageNotFound:
        return None


def problem() -> str | None:
    """Returns the reason why faults cannot be injected into containers on this machine, or None."""
    if reason := _placement.obstacle("docker"):
        return reason
    try:
        if not endpoint().startswith(UNIX):
            return f"the Docker engine at {endpoint()} is on another machine: fault injection needs a local engine"
        with connected() as client, explained("examining the engine"):
            info = client.info()
    except ImportError as absent:
        return f"the Docker SDK for Python cannot be imported: {absent}"
    except ClusterError as unreachable:
        return str(unreachable)
    if location.is_elsewhere(endpoint(), info):
        return (
            f"the Docker engine at {endpoint()} is in other namespaces (rootless, in a container or virtual machine); "
            + _placement.remedy("docker")
        )
    return None


def _knock(path: str) -> None:
    """Raises OSError unless a process listens on a Unix socket."""
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(ANSWER_TIMEOUT_S)
        connection.connect(path)
