"""A client that polls a store, and now and then takes four steps. It gives up if one of the first three fails.

Usage: returns_service.py store|client|check DATA. The last step is repeated after a failure, but is not idempotent.
"""

import socket
import sys
import time
from contextlib import suppress
from pathlib import Path

ROLE, REFUNDS = sys.argv[1], Path(sys.argv[2]) / "refunds"


def store():
    listener = socket.create_server(("", 7000))
    while True:
        with suppress(OSError), listener.accept()[0] as connection, REFUNDS.open("ab", 0) as refunds:
            if (request := connection.recv(100)).startswith(b"INSERT refunds"):
                refunds.write(request)
            connection.sendall(b"done\n")


def ask(request):
    with suppress(OSError), socket.create_connection(("store1", 7000), 0.5) as connection:
        connection.sendall(f"{request}\n".encode())
        return connection.recv(100)
    return None


def client():
    for order in range(100_000):
        for _ in range(20):
            ask("SELECT jobs")
            time.sleep(0.1)
        is_due = all(ask(f"INSERT {table} {order}") for table in ("returns", "labels", "parcels"))
        if is_due and not ask(f"INSERT refunds {order}"):
            ask(f"INSERT refunds {order}")


def check():
    refunds = REFUNDS.read_text().splitlines()
    assert len(set(refunds)) == len(refunds), "an order was refunded twice"


{"store": store, "client": client, "check": check}[ROLE]()
