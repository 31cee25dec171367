"""Serves feature flags. The leader answers reads from memory; the other front forwards to it."""

import os
import time
from threading import Lock, Thread
from uuid import uuid4

from web import Status, call, serve

NAME, ID, REGISTRY = os.environ["NAME"], uuid4().hex[:8], "http://registry:8080"
TICK, LEASE_TICKS = 0.25, 4
mutex = Lock()
flags = {}
leader = None
epoch = ticks_left = 0


def leading():
    return ticks_left > 0


def renew():
    global flags, leader, epoch, ticks_left
    answer = call("POST", f"{REGISTRY}/lease", {"id": ID, "name": NAME, "epoch": epoch}, timeout=TICK)
    with mutex:
        if not answer["granted"]:
            leader, ticks_left = answer["leader"], 0
            return
        if answer["epoch"] != epoch:
            flags, epoch = answer["flags"], answer["epoch"]
            print(f"leading epoch {epoch} with {len(flags)} flags", flush=True)
        leader, ticks_left = NAME, LEASE_TICKS


def keep_lease():
    global ticks_left
    while True:
        started = time.monotonic()
        ticks_left -= 1
        try:
            renew()
        except OSError as error:
            print(f"cannot renew: {error}", flush=True)
        time.sleep(max(0, started + TICK - time.monotonic()))


def read_here(flag):
    with mutex:
        if not leading():
            raise Status(503, "not the leader")
        return {"value": flags.get(flag, [0, None])[1]}


def write_here(flag, request):
    with mutex:
        if not leading():
            raise Status(503, "not the leader")
        mine = epoch
    revision = call("PUT", f"{REGISTRY}/flags/{flag}", {"epoch": mine, "value": request["value"]})
    with mutex:
        if revision > flags.get(flag, [0])[0]:
            flags[flag] = [revision, request["value"]]


def routed(method, here):
    def route(flag, *body):
        target = leader
        if target in (NAME, None):
            return here(flag, *body)
        return call(method, f"http://{target}:8080/local/{flag}", *body, timeout=0.5)

    return route


Thread(target=keep_lease, daemon=True).start()
serve(
    {
        "GET /flags": routed("GET", read_here),
        "PUT /flags": routed("PUT", write_here),
        "GET /local": read_here,
        "PUT /local": write_here,
        "GET /leader": leading,
    }
)
