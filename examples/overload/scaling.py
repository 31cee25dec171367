"""A web service in front of several databases: scaling.py HOST,HOST,...

`LAYOUT=single` uses only the first. `replicas` writes to all and reads from any. `shards` gives each key to one.
"""

import asyncio
import os
import random
import sys

from serving import redis, serve

LAYOUT = os.environ["LAYOUT"]
HOSTS = sys.argv[1].split(",")


async def handle(key: str, value: str | None) -> str | None:
    owners = {"single": HOSTS[:1], "replicas": HOSTS, "shards": [HOSTS[int(key) % len(HOSTS)]]}[LAYOUT]
    if value is None:
        return await redis(random.choice(owners), key)
    await asyncio.gather(*(redis(owner, key, value) for owner in owners))
    return ""


asyncio.run(serve(handle))
