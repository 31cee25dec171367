"""Test commands for job queues: every accepted job must run. A job reports to `serve`, which no fault affects."""

import os
import sys
import time
from http.client import HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.request import urlopen

ACCEPTED, RAN = Path("/tmp/accepted"), Path("/tmp/ran")
INDETERMINATE = 3


def note(file, job):
    with file.open("a") as lines:
        lines.write(f"{job}\n")


def noted(file):
    return set(file.read_text().split()) if file.exists() else set()


class Sink(BaseHTTPRequestHandler):
    def do_GET(self):
        note(RAN, self.path[1:])
        self.send_response(204)
        self.end_headers()


def submit(job):
    try:
        urlopen(f"http://web:8080/{job}", data=b"", timeout=3).close()
    except (OSError, HTTPException):
        return
    note(ACCEPTED, job)


def serve():
    ThreadingHTTPServer(("", 9000), Sink).serve_forever()


def load():
    end = time.monotonic() + float(os.environ["SPLITBRAIN_LOAD_S"])
    number = 0
    while time.monotonic() < end:
        number += 1
        submit(f"job-{number}")
        time.sleep(0.5)
    sys.exit(0 if noted(ACCEPTED) else INDETERMINATE)


def check():
    """Submits a last job, and waits for all accepted ones. If the last one does not run, the queue is stuck."""
    end = time.monotonic() + float(os.environ["PATIENCE_S"])
    while time.monotonic() < end:
        if "last" not in noted(ACCEPTED):
            submit("last")
        elif noted(ACCEPTED) <= noted(RAN):
            return
        time.sleep(1)
    if "last" not in noted(ACCEPTED):
        sys.exit("REFUSED: no job is accepted after the faults")
    missing = sorted(noted(ACCEPTED) - noted(RAN))
    symptom = "STUCK" if "last" in missing else "LOST"
    sys.exit(f"{symptom}: {len(missing)} accepted jobs never ran: {missing[:5]}")


COMMANDS = {"serve": serve, "load": load, "check": check}
COMMANDS[sys.argv[1]]()
