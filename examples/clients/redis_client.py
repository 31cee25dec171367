"""A register client for Redis that uses redis-py."""

from redis import Redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from splitbrain import WrongAnswer


class Client:
    def __init__(self, host: str, port: int) -> None:
        # Retries are disabled, because a retried write may take effect twice.
        self.redis = Redis(host, port, retry=Retry(NoBackoff(), 0))

    def read(self, key: int) -> int | str | None:
        found = self.redis.get(str(key))
        if found is None:
            return None
        if found.startswith(b"v"):  # a large value, which splitbrain verifies
            return found.decode("latin-1")
        if not found.isdigit():
            raise WrongAnswer(f"expected a number, got {found!r}")
        return int(found)

    def write(self, key: int, value: int) -> None:
        self.redis.set(str(key), value)
