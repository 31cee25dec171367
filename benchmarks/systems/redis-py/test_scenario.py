from contextlib import suppress

import pytest
import requests


@pytest.mark.splitbrain(target="compose.yaml")
def test_a_lost_reply_does_not_count_a_view_twice(system):
    url = "http://web:8080/views/home"
    with system.intercept("web", "redis", containing="INCRBY", action="lose-reply"), suppress(requests.ConnectionError):
        requests.post(url, data="1", timeout=10)
    assert requests.get(url, timeout=10).text == "1"
