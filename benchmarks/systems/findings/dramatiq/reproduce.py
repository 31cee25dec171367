"""Loses one reply from Redis to a Dramatiq worker, and then replaces the worker."""

import json
import socket
import subprocess
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from tempfile import TemporaryDirectory

from benchmarks.systems.findings.loopback import HOST, free_port, running, wait_until

HERE = Path(__file__).parent

VICTIM = b'"args":[0,2]'
"""The part of a reply that shows the job for the element 2."""

WAIT_S = 20
"""Four times the heartbeat timeout, after which the jobs of a dead worker would have returned to the queue."""


class Proxy:
    """Forwards connections to Redis. It ends one of them instead of forwarding the first reply that has the victim."""

    def __init__(self, redis_port: int) -> None:
        self.redis_port = redis_port
        self.listener = socket.create_server((HOST, 0))
        self.port = self.listener.getsockname()[1]
        self.has_dropped = False
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        while True:
            near, far = self.listener.accept()[0], socket.create_connection((HOST, self.redis_port))
            threading.Thread(target=self.forward, args=(near, far), daemon=True).start()
            threading.Thread(target=self.forward, args=(far, near), daemon=True).start()

    def forward(self, source: socket.socket, sink: socket.socket) -> None:
        with suppress(OSError):
            while data := source.recv(65536):
                if VICTIM in data and not self.has_dropped:
                    self.has_dropped = True
                    break
                sink.sendall(data)
            sink.shutdown(socket.SHUT_RDWR)


def environment(port: int) -> dict[str, str]:
    return {"REDIS_HOST": HOST, "REDIS_PORT": str(port)}


@contextmanager
def worker(port: int) -> Iterator[None]:
    command = [HERE / "env/bin/dramatiq", "tasks", "--processes", "1", "--threads", "1", "--path", HERE]
    with subprocess.Popen(command, env=environment(port), stderr=subprocess.DEVNULL) as process:
        try:
            yield
        finally:
            process.terminate()


def perform(port: int, function: str, element: int | None = None) -> list[int] | None:
    operation = json.dumps({"f": function, "key": 0, "value": element})
    client = [HERE / "env/bin/python", HERE / "tasks.py"]
    return json.loads(subprocess.check_output(client, input=operation, text=True, env=environment(port))).get("value")


port = free_port()
with TemporaryDirectory() as folder, running(["redis-server", "--bind", HOST, "--port", port], port, cwd=folder):
    proxy = Proxy(port)
    with worker(proxy.port):
        perform(port, "add", 1)
        wait_until(lambda: 1 in perform(port, "read"))
        perform(port, "add", 2)
        wait_until(lambda: proxy.has_dropped)
        perform(port, "add", 3)
        wait_until(lambda: 3 in perform(port, "read"))
        time.sleep(WAIT_S)
        print(f"{WAIT_S} s after the reply with job 2 was lost, these jobs have run: {perform(port, 'read')}")
    with worker(port):
        time.sleep(WAIT_S)
        print(f"{WAIT_S} s after the worker was replaced, these jobs have run: {perform(port, 'read')}")
