"""Holds the flags, and leases the right to serve them to one front at a time."""

import time
from threading import Lock

from web import Status, serve

LEASE = 1.5
mutex = Lock()
flags = {}
holder = holder_name = None
epoch = revision = expires = 0


def lease(request):
    global holder, holder_name, epoch, expires
    with mutex:
        now = time.monotonic()
        if now >= expires:
            holder, holder_name, epoch = request["id"], request["name"], epoch + 1
            print(f"{holder_name} holds epoch {epoch}", flush=True)
        if holder != request["id"]:
            return {"granted": False, "leader": holder_name}
        expires = now + LEASE
        return {"granted": True, "epoch": epoch, "flags": None if request["epoch"] == epoch else dict(flags)}


def store(flag, request):
    global revision
    with mutex:
        if request["epoch"] != epoch:
            raise Status(409, "old epoch")
        revision += 1
        flags[flag] = [revision, request["value"]]
        return revision


serve({"POST /lease": lease, "PUT /flags": store})
