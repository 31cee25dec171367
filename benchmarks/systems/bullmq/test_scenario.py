import time

import pytest
import requests


@pytest.mark.splitbrain(target="compose.yaml")
def test_the_worker_continues_after_redis_was_down(system):
    def run_job(job):
        system.wait_until(lambda: requests.post(f"http://web:8080/{job}", timeout=5).ok)
        system.wait_until(lambda: f"completed {job}" in system["worker"].logs(), timeout=120)

    run_job("before")
    system["redis"].kill()
    time.sleep(30)
    system["redis"].start()
    run_job("after")
