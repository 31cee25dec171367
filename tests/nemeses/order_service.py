"""A worker that books numbered orders in a ledger over TLS. Each order must be booked exactly once.

Usage: order_service.py ledger|worker|watch|check DATA BUG. `BUG` names one mistake, or is `none`.
"""

import os
import socket
import ssl
import sys
import threading
import time
from contextlib import suppress
from pathlib import Path

ROLE, DATA, BUG = sys.argv[1], Path(sys.argv[2]), sys.argv[3]
BOOK = DATA / "book"
PORT, TIMEOUT_S, LEASE_S, WORK_S = 7000, 1.0, 0.3, 0.1
STATUS_PORT, PAUSE_S = 7001, 0.01
if BUG == "serves-one-at-a-time":  # the ledger must be waiting for a request: a reply would reveal a vanished caller
    WORK_S, PAUSE_S = 0, 0.4


def booked():
    return [line.split() for line in BOOK.read_text().splitlines()] if BOOK.exists() else []


def serve_status():
    listener = socket.create_server(("", STATUS_PORT))
    while True:
        with suppress(OSError), listener.accept()[0] as connection:
            connection.recv(100)
            connection.sendall(b"up\n")


def watch():
    """The load. A run passes only if its test commands were served during the faults, and afterwards."""
    for _ in range(20):
        with suppress(OSError), socket.create_connection(("ledger1", STATUS_PORT), TIMEOUT_S) as connection:
            connection.sendall(b"status\n")
            connection.recv(100)
        time.sleep(0.25)


def ledger():
    threading.Thread(target=serve_status).start()
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(Path(__file__).with_name("ledger.pem"))
    keys, lock = [key for key, _ in booked()], threading.Lock()

    def book(key, order):
        with lock:
            if key not in (keys[-1:] if BUG == "remembers-one-key" else keys):
                with BOOK.open("a") as file:
                    file.write(f"{key} {order}\n")
                keys.append(key)

    def serve(plain):
        try:
            with context.wrap_socket(plain, server_side=True) as connection:
                for line in connection.makefile():
                    key, order = line.split()
                    if BUG != "books-after-replying":
                        book(key, order)
                    time.sleep(WORK_S)
                    connection.sendall(f"{order} {time.time() + LEASE_S}\n".encode())
                    time.sleep(0.001)
                    book(key, order)
        except OSError:
            plain.close()

    listener = socket.create_server(("", PORT))
    while True:
        thread = threading.Thread(target=serve, args=[listener.accept()[0]])
        thread.start()
        if BUG == "serves-one-at-a-time":
            thread.join()


class Worker:
    def __init__(self):
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.context.check_hostname, self.context.verify_mode = False, ssl.CERT_NONE
        self.connection = None
        self.start = os.urandom(4).hex() if BUG == "new-keys-after-restart" else ""

    def run(self):
        done = DATA / "done"
        with done.open("ab", buffering=0) as file:
            for order in range(done.stat().st_size, 100_000):
                self.book(order)
                time.sleep(PAUSE_S)
                file.write(b".")
                if order % 10 == 9:
                    self.disconnect()

    def book(self, order):
        for attempt in range(2 if BUG == "gives-up" else 100_000):
            try:
                return self.ask(f"k{order}{self.start}-{attempt if BUG == 'new-key-per-attempt' else 0}", order)
            except OSError as problem:
                if BUG == "expects-names" and isinstance(problem, socket.gaierror):
                    raise
                if BUG == "expects-only-timeouts" and not isinstance(problem, TimeoutError):
                    raise
                if BUG == "assumes-success" and self.connection:
                    return self.disconnect()
                if not (BUG == "keeps-connection" and isinstance(problem, TimeoutError)):
                    self.disconnect()
                time.sleep(0.05)
        return None

    def ask(self, key, order):
        if self.connection is None:
            plain = socket.create_connection(("ledger1", PORT), TIMEOUT_S)
            self.connection = self.context.wrap_socket(plain)
            self.connection.settimeout(None if BUG == "waits-forever" else TIMEOUT_S)
        asked = time.time()
        self.connection.sendall(f"{key} {order}\n".encode())
        if not (reply := self.connection.recv(100).split()):
            raise ConnectionResetError
        assert int(reply[0]) == order, "took the reply to another request"
        if BUG == "times-lease-from-reply" or time.time() < asked + LEASE_S - 0.1:
            assert time.time() < float(reply[1]), "used an expired lease"

    def disconnect(self):
        if self.connection is not None:
            self.connection.close()
        self.connection = None


def check():
    before = len(booked())
    time.sleep(2)
    orders = sorted(int(order) for _, order in booked())
    assert len(orders) > before, "no more orders are booked"
    assert len(set(orders)) == len(orders), "an order was booked twice"
    assert orders == list(range(len(orders))), "an order was lost"


{"ledger": ledger, "worker": lambda: Worker().run(), "watch": watch, "check": check}[ROLE]()
