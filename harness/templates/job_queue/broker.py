"""A broker that keeps jobs, and sets for their results. It stands in for yours, such as Redis.

python3 broker.py ADDRESS PORT LOG-FILE
"""

import os
import sys
import time
from collections import defaultdict
from pathlib import Path
from socketserver import StreamRequestHandler, ThreadingTCPServer
from threading import Condition

REDELIVERY_S = 2
"""The time after which a job is delivered again, unless a worker has acknowledged it."""

WAIT_S = 1
"""The time for which `RECEIVE` waits for a job."""

address, port, file = sys.argv[1:]
due_at: dict[str, float] = {}
sets: dict[str, set[str]] = defaultdict(set)
changed = Condition()


def apply(change: str) -> None:
    match change.split():
        case ["SUBMIT", *job]:
            due_at[" ".join(job)] = 0
        case ["ACK", *job]:
            due_at.pop(" ".join(job), None)
        case ["ADD", name, member]:
            sets[name].add(member)


def save(change: str) -> None:
    record = f"\n{change} .".encode()
    if os.write(log, record) < len(record):
        raise OSError("the disk is full")
    os.fsync(log)


def next_job() -> str:
    now = time.monotonic()
    for job, moment in due_at.items():
        if moment <= now:
            due_at[job] = now + REDELIVERY_S
            return job
    return ""


def answer(request: str) -> str:
    match request.split():
        case ["SUBMIT" | "ACK" | "ADD", *_]:
            save(request)
            apply(request)
            changed.notify_all()
            return "OK"
        case ["RECEIVE"]:
            return f"OK {changed.wait_for(next_job, WAIT_S)}"
        case ["MEMBERS", name]:
            return " ".join(["OK", *sorted(sets[name])])
    return "UNKNOWN-COMMAND"


class Connection(StreamRequestHandler):
    def handle(self) -> None:
        while (request := self.rfile.readline().decode()).endswith("\n"):
            with changed:
                reply = answer(request.strip())
            self.wfile.write(f"{reply}\n".encode())


log = os.open(file, os.O_RDWR | os.O_APPEND | os.O_CREAT)
for line in Path(file).read_text().splitlines():
    if line.endswith(" ."):  # a record that a crash has cut off lacks its dot
        apply(line.removesuffix(" ."))

ThreadingTCPServer.allow_reuse_address = True
ThreadingTCPServer.request_queue_size = 128
ThreadingTCPServer((address, int(port)), Connection).serve_forever()
