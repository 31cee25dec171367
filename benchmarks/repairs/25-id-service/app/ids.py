"""Issues identifiers that sort roughly by age: milliseconds, then the worker, then a sequence number."""

import os
import time
from threading import Lock

from web import serve

EPOCH_MS = 1_577_836_800_000
WORKER_BITS = 4
SEQUENCE_BITS = 8


def current_tick():
    return time.time_ns() // 1_000_000 - EPOCH_MS


class Generator:
    def __init__(self, worker):
        if not 0 <= worker < 1 << WORKER_BITS:
            raise ValueError(f"worker {worker} is out of range")
        self.worker = worker
        self.lock = Lock()
        self.tick = 0
        self.sequence = 0

    def advance(self):
        now = current_tick()
        if now != self.tick:
            self.tick = now
            self.sequence = 0
        elif self.sequence + 1 < 1 << SEQUENCE_BITS:
            self.sequence += 1
        else:
            time.sleep(0.001)
            self.advance()

    def generate(self):
        with self.lock:
            self.advance()
            prefix = self.tick << WORKER_BITS | self.worker
            return {"id": prefix << SEQUENCE_BITS | self.sequence}


def describe(identifier):
    prefix, sequence = divmod(identifier, 1 << SEQUENCE_BITS)
    tick, worker = divmod(prefix, 1 << WORKER_BITS)
    return {"created_ms": tick + EPOCH_MS, "worker": worker, "sequence": sequence}


generator = Generator(int(os.environ["WORKER"]))
serve({"POST /ids": generator.generate, "GET /ids": describe})
