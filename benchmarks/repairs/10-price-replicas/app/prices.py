"""A price list on three equal replicas. Reads and writes need two of them."""

import os
import time
from queue import Queue
from threading import Lock, Thread
from uuid import uuid4

from journal import Journal
from web import Status, call, serve

NAME = os.environ["NAME"]
PEERS = [name for name in ("n1", "n2", "n3") if name != NAME]
NOTHING = {"version": [0, ""], "value": None}
mutex = Lock()
journal = Journal("prices.log")
prices = dict(journal.recovered)


def fetch(item):
    with mutex:
        return prices.get(item, NOTHING)


def merge(item, record):
    with mutex:
        if record["version"] > prices.get(item, NOTHING)["version"]:
            journal.append([item, record])
            prices[item] = record
    return {"ok": True}


def any_peer(method, item, body=None):
    """Sends a request to both peers, and returns the first answer."""
    answers = Queue()

    def ask(peer):
        try:
            answers.put(call(method, f"http://{peer}:8080/records/{item}", body, timeout=0.7))
        except OSError:
            answers.put(None)

    for peer in PEERS:
        Thread(target=ask, args=[peer], daemon=True).start()
    for _ in PEERS:
        if (answer := answers.get()) is not None:
            return answer
    print(f"no quorum for {item}", flush=True)
    raise Status(503, "no quorum")


def replicate(item, record):
    merge(item, record)
    any_peer("PUT", item, record)


def read(item):
    ours, theirs = fetch(item), any_peer("GET", item)
    newest = max(ours, theirs, key=lambda record: record["version"])
    if ours["version"] != theirs["version"]:
        replicate(item, newest)
    return {"value": newest["value"]}


def write(item, request):
    stamp = time.time_ns() // 1000
    replicate(item, {"version": [stamp, uuid4().hex[:8]], "value": request["value"]})


serve({"GET /prices": read, "PUT /prices": write, "GET /records": fetch, "PUT /records": merge})
