"""An S3 client without retries. As a program, it makes a cluster with a bucket of the nodes at the given addresses."""

import hashlib
import hmac
import json
import sys
import time
from collections.abc import Mapping, Sequence
from contextlib import closing
from http import HTTPStatus
from http.client import HTTPConnection
from typing import Any

S3_PORT, RPC_PORT, ADMIN_PORT = 3900, 3901, 3903

KEY, SECRET = "GK" + "0" * 24, "0" * 64


def send(server: str, method: str, path: str, body: str, headers: Mapping[str, str]) -> str:
    """Returns the body of the response. Raises `KeyError` for a missing object, and `OSError` for other errors."""
    with closing(HTTPConnection(server, timeout=60)) as connection:
        connection.request(method, path, body, headers)
        response = connection.getresponse()
        text = response.read().decode()
    if "<Code>NoSuchKey</Code>" in text:
        raise KeyError(path)
    if response.status != HTTPStatus.OK:
        raise OSError(f"{response.status} {response.reason}")
    return text


def signed_headers(server: str, method: str, path: str) -> dict[str, str]:
    """Returns the headers for version 4 of the AWS signature."""
    now, payload = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime()), "UNSIGNED-PAYLOAD"
    headers = {"host": server, "x-amz-content-sha256": payload, "x-amz-date": now}
    scope, names = f"{now[:8]}/garage/s3/aws4_request", ";".join(headers)
    request = "\n".join([method, path, "", *map(":".join, headers.items()), "", names, payload])
    text = f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{hashlib.sha256(request.encode()).hexdigest()}"
    signature = f"AWS4{SECRET}".encode()
    for part in (*scope.split("/"), text):
        signature = hmac.digest(signature, part.encode(), "sha256")
    fields = f"Credential={KEY}/{scope},SignedHeaders={names},Signature={signature.hex()}"
    return {**headers, "authorization": f"AWS4-HMAC-SHA256 {fields}"}


class Client:
    def __init__(self, host: str, port: int) -> None:
        self._server = f"{host}:{port}"

    def read(self, key: int) -> int | None:
        try:
            return int(self._send("GET", key))
        except KeyError:
            return None

    def write(self, key: int, value: int) -> None:
        self._send("PUT", key, str(value))

    def _send(self, method: str, key: int, body: str = "") -> str:
        path = f"/test/{key}"
        return send(self._server, method, path, body, signed_headers(self._server, method, path))


def administer(host: str, endpoint: str, body: object = None) -> Any:
    method, text = ("GET", "") if body is None else ("POST", json.dumps(body))
    answer = send(f"{host}:{ADMIN_PORT}", method, f"/v2/{endpoint}", text, {"authorization": "Bearer example"})
    return json.loads(answer)


def set_up(hosts: Sequence[str]) -> None:
    ids = {host: next(iter(administer(host, "GetNodeInfo?node=self")["success"])) for host in hosts}
    for host in hosts:
        administer(host, "ConnectClusterNodes", [f"{ids[peer]}@{peer}:{RPC_PORT}" for peer in hosts if peer != host])
    first, roles = hosts[0], [{"id": ids[host], "zone": host, "capacity": 10**9, "tags": []} for host in hosts]
    administer(first, "UpdateClusterLayout", {"roles": roles})
    administer(first, "ApplyClusterLayout", {"version": 1})
    administer(first, "ImportKey", {"accessKeyId": KEY, "secretAccessKey": SECRET, "name": "test"})
    bucket = administer(first, "CreateBucket", {"globalAlias": "test"})["id"]
    permissions = {"read": True, "write": True}
    administer(first, "AllowBucketKey", {"bucketId": bucket, "accessKeyId": KEY, "permissions": permissions})


if __name__ == "__main__":
    set_up(sys.argv[1:])
