"""A web service that retries its reads: retrying.py DATABASE

With `POLICY=eager`, it tries each read three times. `backoff` also pauses between the attempts, exponentially and with
jitter. `budget` retries at most a tenth of the requests. Writes are sent once.
"""

import asyncio
import os
import random
import sys

from serving import LOST, redis, serve

POLICY = os.environ["POLICY"]
DATABASE = sys.argv[1]
TIMEOUT_S = 0.3
ATTEMPTS = 3


class Service:
    def __init__(self) -> None:
        self._retries_left = 0.0

    async def handle(self, key: str, value: str | None) -> str | None:
        self._retries_left = min(self._retries_left + 0.1, ATTEMPTS)
        for attempt in range(1, ATTEMPTS + 1):
            try:
                async with asyncio.timeout(TIMEOUT_S):
                    return await redis(DATABASE, key, value)
            except LOST:
                if value is not None or attempt == ATTEMPTS or not self._may_retry():
                    break
            if POLICY == "backoff":
                await asyncio.sleep(random.uniform(0, 0.05 * 2**attempt))
        raise TimeoutError

    def _may_retry(self) -> bool:
        if self._retries_left < 1:
            return POLICY != "budget"
        self._retries_left -= 1
        return True


asyncio.run(serve(Service().handle))
