"""Unique numbers. Each server reserves a block of them in etcd with a compare-and-set, and serves it from memory."""

import base64
import http.client
import json
import logging
import threading
import uuid
from collections.abc import Iterator
from contextlib import closing
from typing import Any

import web

BLOCK_SIZE = 1000
TIMEOUT_SECONDS = 1
ATTEMPTS = 5
KEY = base64.b64encode(b"ids/reservation").decode()

lock = threading.Lock()
block: Iterator[int] = iter(())


def etcd(path: str, request: dict[str, object]) -> Any:
    with closing(http.client.HTTPConnection("etcd", 2379, timeout=TIMEOUT_SECONDS)) as connection:
        connection.request("POST", path, json.dumps(request).encode())
        response = connection.getresponse()
        if response.status != 200:
            raise OSError(f"etcd answered with {response.status}")
        return json.loads(response.read())


def latest_reservation() -> tuple[dict[str, Any], str]:
    """Returns the reservation and its revision."""
    for stored in etcd("/v3/kv/range", {"key": KEY}).get("kvs", []):
        return json.loads(base64.b64decode(stored["value"])), stored["mod_revision"]
    return {"end": 1, "attempt": None}, "0"


def replace_reservation(reservation: dict[str, Any], revision: str) -> bool:
    value = base64.b64encode(json.dumps(reservation).encode()).decode()
    transaction: dict[str, object] = {
        "compare": [{"key": KEY, "target": "MOD", "mod_revision": revision}],
        "success": [{"requestPut": {"key": KEY, "value": value}}],
    }
    try:
        return bool(etcd("/v3/kv/txn", transaction).get("succeeded"))
    except (OSError, http.client.HTTPException) as error:
        logging.warning("checking whether the reservation went through after %r", error)
    stored, _ = latest_reservation()
    field = "end" if web.BAD else "attempt"
    return bool(stored[field] == reservation[field])


def reserve() -> Iterator[int]:
    for _ in range(ATTEMPTS):
        previous, revision = latest_reservation()
        end = previous["end"] + BLOCK_SIZE
        if replace_reservation({"end": end, "attempt": uuid.uuid4().hex}, revision):
            logging.info("reserved the numbers from %d to %d", previous["end"], end - 1)
            return iter(range(previous["end"], end))
    raise OSError("other servers were faster")


def application(method: str, path: list[str], body: bytes) -> tuple[int, object]:
    global block
    if not lock.acquire(timeout=TIMEOUT_SECONDS):
        return 503, {"error": "waiting for a block"}
    try:
        number = next(block, None)
        if number is None:
            block = reserve()
            number = next(block)
        return 200, {"id": number}
    finally:
        lock.release()


web.serve(application)
