"""A web service that reads from a cache, and fills it from the database: caching.py CACHE DATABASE

It never retries. With `CALLS_MAX`, it rejects a request rather than have more calls to the database in progress.
"""

import asyncio
import os
import sys
from contextlib import suppress

from serving import LOST, Busy, redis, serve

CACHE, DATABASE = sys.argv[1:]
TIMEOUT_S = 0.4
LIFETIME_S = 6
HOT_KEYS = range(20)
ABSENT = "absent"

calls = asyncio.Semaphore(int(os.environ.get("CALLS_MAX", sys.maxsize)))


async def cache(key: str, value: str | None = None) -> str | None:
    with suppress(*LOST):
        async with asyncio.timeout(TIMEOUT_S):
            return await redis(CACHE, key, value and f"{value} EX {LIFETIME_S}")
    return None


async def handle(key: str, value: str | None) -> str | None:
    if value is None and (cached := await cache(key)):
        return None if cached == ABSENT else cached
    if calls.locked():
        raise Busy
    async with calls, asyncio.timeout(TIMEOUT_S):
        result = await redis(DATABASE, key, value)
    await cache(key, value or result or ABSENT)
    return result


async def main() -> None:
    for key in HOT_KEYS:
        with suppress(*LOST):
            await handle(str(key), None)
    await serve(handle)


asyncio.run(main())
