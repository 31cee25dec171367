"""A job adds an element to a set. As a program, this is the client that sends such jobs, and reads the sets."""

import json
import os
import sys

import dramatiq
import redis
from dramatiq.brokers.redis import MAINTENANCE_SCALE, RedisBroker

SERVER = {"host": os.environ.get("REDIS_HOST", "redis"), "port": int(os.environ.get("REDIS_PORT", "6379"))}

# The defaults take many minutes to return the jobs of a dead worker. With these settings, that takes five seconds.
dramatiq.set_broker(RedisBroker(**SERVER, maintenance_chance=MAINTENANCE_SCALE, heartbeat_timeout=5000))
results = redis.Redis(**SERVER)


@dramatiq.actor
def add(key, element):
    results.sadd(f"done:{key}", element)


def perform(operation):
    if operation["f"] == "add":
        add.send(operation["key"], operation["value"])
        return {"type": "ok"}
    elements = results.smembers(f"done:{operation['key']}")
    return {"type": "ok", "value": sorted(map(int, elements))}


if __name__ == "__main__":
    for line in sys.stdin:
        print(json.dumps(perform(json.loads(line))), flush=True)
