"""An append-only audit trail for each tenant. Concurrent requests share one sync."""

import json
import os
import time
import zlib
from collections import defaultdict
from threading import Condition, Event, Thread

from web import serve

changed = Condition()
trails = defaultdict(list)
pending = []


def write(data, offset):
    while data:
        count = os.pwrite(fd, data, offset)
        data, offset = data[count:], offset + count


def recover():
    global fd, end
    fd, end = os.open("trail.log", os.O_RDWR | os.O_CREAT, 0o644), 0
    trails.clear()
    with open("trail.log", "rb") as file:
        data = file.read()
    for line in data.splitlines(keepends=True):
        if not line.endswith(b"\n") or line[:9] != b"%08x " % zlib.crc32(line[9:]):
            break
        tenant, value = json.loads(line[9:])
        trails[tenant].append(value)
        end += len(line)
    write(data[:end], 0)
    os.ftruncate(fd, end)
    os.fsync(fd)
    os.fsync(os.open(".", os.O_RDONLY))


def sync():
    damaged = False
    while True:
        try:
            if damaged:
                with changed:
                    for entry in pending:
                        write(entry["line"], entry["offset"])
            return os.fsync(fd)
        except OSError as error:
            print(f"cannot sync: {error}", flush=True)
            damaged = True
            time.sleep(0.2)


def publish(count):
    for entry in pending[:count]:
        trails[entry["tenant"]].append(entry["value"])
        entry["done"].set()
    del pending[:count]


def committer():
    while True:
        with changed:
            changed.wait_for(lambda: pending)
        sync()
        with changed:
            publish(len(pending))


def append(tenant, request):
    global end
    body = json.dumps([tenant, request["value"]]).encode() + b"\n"
    line, done = b"%08x " % zlib.crc32(body) + body, Event()
    with changed:
        write(line, end)
        pending.append({"tenant": tenant, "value": request["value"], "line": line, "offset": end, "done": done})
        end += len(line)
        changed.notify()
    done.wait()


def events(tenant):
    with changed:
        return list(trails[tenant])


while True:
    try:
        recover()
        break
    except OSError as problem:
        print(f"cannot recover: {problem}", flush=True)
        time.sleep(0.5)
Thread(target=committer, daemon=True).start()
serve({"POST /events": append, "GET /events": events})
