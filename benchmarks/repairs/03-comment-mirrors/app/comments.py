"""Comment threads. n1 stores them, and the other nodes are mirrors that serve reads."""

import os
import time
from collections import defaultdict
from queue import Queue
from threading import Lock, Thread

from journal import Journal
from web import Status, call, serve

ORIGIN, MIRRORS, PAGE = "n1", ["n2", "n3"], 10
IS_ORIGIN = os.environ["NAME"] == ORIGIN
mutex = Lock()
threads = defaultdict(dict)
entries = []
outboxes = {mirror: Queue() for mirror in MIRRORS}
position = 0
ready = IS_ORIGIN


def apply(entry):
    global position
    with mutex:
        threads[entry["thread"]][entry["seq"]] = entry["value"]
        position = max(position, entry["seq"])


def post(thread, comment):
    if not IS_ORIGIN:
        return call("POST", f"http://{ORIGIN}:8080/comments/{thread}", comment)
    with writing:
        entry = {"seq": len(entries) + 1, "thread": thread, "value": comment["value"]}
        journal.append(entry)
        entries.append(entry)
        apply(entry)
        for outbox in outboxes.values():
            outbox.put(entry)


def read(thread):
    if not ready:
        raise Status(503, "still loading")
    with mutex:
        return [value for _, value in sorted(threads[thread].items())]


def push(mirror):
    outbox = outboxes[mirror]
    while entry := outbox.get():
        try:
            call("POST", f"http://{mirror}:8080/entries", entry, timeout=0.5)
        except OSError as error:
            print(f"cannot reach {mirror}: {error}", flush=True)
            while not outbox.empty():  # The mirror polls for what it has missed.
                outbox.get()


def fetch():
    page = call("GET", f"http://{ORIGIN}:8080/entries/{position}")
    for entry in page:
        apply(entry)
    return len(page) == PAGE


def poll():
    global ready
    while True:
        try:
            while fetch():
                pass
            ready = True
        except OSError as error:
            print(f"cannot reach {ORIGIN}: {error}", flush=True)
        time.sleep(2)


def receive(entry):
    apply(entry)


def entries_after(seq):
    return entries[int(seq) : int(seq) + PAGE]


if IS_ORIGIN:
    writing, journal = Lock(), Journal("comments.log")
    for recovered in journal.recovered:
        entries.append(recovered)
        apply(recovered)
    for name in MIRRORS:
        Thread(target=push, args=[name], daemon=True).start()
else:
    Thread(target=poll, daemon=True).start()
serve({"POST /comments": post, "GET /comments": read, "POST /entries": receive, "GET /entries": entries_after})
