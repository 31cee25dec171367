"""A service that works on one request at a time, in the order of arrival: queueing.py DATABASE

With `QUEUE_MAX`, it rejects a request while so many are waiting. It takes `START_S` seconds to start.
"""

import asyncio
import os
import sys
import time

from serving import Busy, redis, serve

DATABASE = sys.argv[1]
TIMEOUT_S = 1

places = asyncio.Semaphore(int(os.environ.get("QUEUE_MAX", sys.maxsize)))
worker = asyncio.Lock()


async def handle(key: str, value: str | None) -> str | None:
    if places.locked():
        raise Busy
    async with places, worker, asyncio.timeout(TIMEOUT_S):
        return await redis(DATABASE, key, value)


time.sleep(float(os.environ.get("START_S", "0")))
asyncio.run(serve(handle))
