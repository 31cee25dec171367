"""A worker that books numbered orders in a store, publishes the stock after each, and polls in another thread.

Usage: stock_service.py store|worker|browse|check DATA BUG. `BUG` names one mistake, or is `none`.
"""

import os
import socket
import sys
import threading
import time
from contextlib import suppress
from pathlib import Path

ROLE, DATA, BUG = sys.argv[1], Path(sys.argv[2]), sys.argv[3]
PORT, TIMEOUT_S, LEASE_S = 7000, 0.5, 1.5


def lines(name):
    return (DATA / name).read_text().splitlines() if (DATA / name).exists() else []


def append(name, line):
    with (DATA / name).open("a") as file:
        file.write(f"{line}\n")


def store():
    keys, lock = {line.split()[0] for line in lines("orders")}, threading.Lock()

    def execute(words):
        if words[:2] == ["INSERT", "orders"] and words[2] not in keys:
            keys.add(words[2])
            append("orders", f"{words[2]} {words[3]}")
        if words[:2] == ["UPDATE", "stock"]:
            newest = max(map(int, lines("stock")[-1:]), default=-1)
            if BUG == "no-version" or int(words[2]) > newest:
                append("stock", words[2])

    def serve(connection):
        with suppress(OSError), connection:
            for line in connection.makefile():
                with lock:
                    execute(line.split())
                connection.sendall(b"done\n")

    listener = socket.create_server(("", PORT))
    while True:
        threading.Thread(target=serve, args=[listener.accept()[0]]).start()


class Client:
    connection = None

    def ask(self, request):
        """Sends `request(attempt)` until it is answered. Returns the time that the last attempt took."""
        for attempt in range(100_000):
            began = time.monotonic()
            try:
                if self.connection is None:
                    self.connection = socket.create_connection(("store1", PORT), TIMEOUT_S)
                    self.exchange(f"LOGIN {os.environ.get('STORE_PASSWORD', 'guest')}")
                    began = time.monotonic()
                self.exchange(request(attempt))
                return time.monotonic() - began
            except OSError:
                if self.connection is not None:
                    self.connection.close()
                self.connection = None
                time.sleep(0.05)
        raise TimeoutError

    def exchange(self, line):
        self.connection.sendall(f"{line}\n".encode())
        if not self.connection.recv(100):
            raise ConnectionResetError


def poll():
    client = Client()
    while True:
        client.ask(lambda _: "SELECT jobs")
        time.sleep(0.1)


def worker():
    threading.Thread(target=poll, daemon=True).start()
    client = Client()
    life = os.urandom(4).hex() if BUG == "new-keys-after-restart" else ""
    for order in range(len(lines("done")), 100_000):

        def insert(attempt, order=order):
            return f"INSERT orders k{order}{life}_{attempt if BUG == 'new-key-per-attempt' else 0} {order}"

        took_s = client.ask(insert)
        assert BUG != "trusts-timeout" or took_s < LEASE_S, "used an expired lease"
        client.ask(lambda _, order=order: f"UPDATE stock {order}")
        append("done", order)
        time.sleep(0.2)


def browse():
    """The test's own load, which is spared from the faults."""
    client, until = Client(), time.monotonic() + float(os.environ["SPLITBRAIN_LOAD_S"])
    while time.monotonic() < until:
        client.ask(lambda _: "SELECT stock")
        time.sleep(0.2)


def check():
    orders = [int(line.split()[1]) for line in lines("orders")]
    stock = list(map(int, lines("stock")))
    assert len(set(orders)) == len(orders), "an order was booked twice"
    assert sorted(orders) == list(range(len(orders))), "an order was lost"
    assert stock == sorted(stock), "the stock went back"


{"store": store, "worker": worker, "browse": browse, "check": check}[ROLE]()
