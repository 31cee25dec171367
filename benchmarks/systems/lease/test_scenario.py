"""The tests that `benchmarks.scenarios` times."""

import os
import time

import pytest


@pytest.mark.splitbrain(target="redis.yaml", seeds=int(os.environ.get("TESTS", "1")))
def test_nothing(system):
    pass


@pytest.mark.splitbrain(target="redis.yaml", env=["LEASE_S"])
def test_a_lease_outlives_a_crash_and_expires(system):
    redis, lease_s = system["redis"], int(os.environ.get("LEASE_S", "3600"))

    def acquire(holder):
        return redis.run("redis-cli", "set", "lease", holder, "nx", "ex", str(lease_s)).output.strip() == "OK"

    assert acquire("first")
    redis.kill()
    redis.start()
    time.sleep(lease_s - 10)
    assert not acquire("second")
    time.sleep(10)
    assert acquire("second")
