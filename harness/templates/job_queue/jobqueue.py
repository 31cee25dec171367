"""A small job library and its worker. It stands in for yours, such as Celery, Dramatiq or RQ.

python3 jobqueue.py TASKS-FILE
"""

import json
import runpy
import socket
import sys
import time
from collections.abc import Callable
from typing import Any

Task = Callable[..., None]

TIMEOUT_S = 2
RETRY_S = 0.2


class Broker:
    def __init__(self, host: str, port: int) -> None:
        self.address = (host, port)
        self.tasks: dict[str, Task] = {}
        self.connection: socket.socket | None = None

    def task(self, function: Task) -> Task:
        self.tasks[function.__name__] = function
        return function

    def submit(self, function: Task, *arguments: Any) -> None:
        self.ask("SUBMIT", function.__name__, *map(json.dumps, arguments))

    def add_to_set(self, name: str, member: str) -> None:
        self.ask("ADD", name, member)

    def members(self, name: str) -> list[str]:
        return self.ask("MEMBERS", name)

    def ask(self, *request: str) -> list[str]:
        """Sends one request, and returns the words of its result. Raises `OSError` if there is none."""
        try:
            self.connection = self.connection or socket.create_connection(self.address, TIMEOUT_S)
            self.connection.sendall(f"{' '.join(request)}\n".encode())
            with self.connection.makefile() as replies:
                reply = replies.readline()
            if not reply.startswith("OK") or not reply.endswith("\n"):
                raise OSError(f"the broker answered {reply!r} to {request[0]}")
        except OSError:
            self.close()  # a late reply must not be taken for that of the next request
            raise
        return reply.split()[1:]

    def close(self) -> None:
        if self.connection:
            self.connection.close()
        self.connection = None


def run_next_job(broker: Broker) -> None:
    job = broker.ask("RECEIVE")
    if not job:
        return
    name, *arguments = job
    # To plant a bug, swap the next two lines: a job is then lost if its worker dies, or cannot reach the broker.
    broker.tasks[name](*map(json.loads, arguments))
    broker.ask("ACK", *job)


def work(broker: Broker) -> None:
    while True:
        try:
            run_next_job(broker)
        except OSError as problem:  # the broker delivers a job again until it is acknowledged
            print(problem, flush=True)
            time.sleep(RETRY_S)


if __name__ == "__main__":
    work(runpy.run_path(sys.argv[1])["broker"])
