"""Moves usage events from the feed to billing."""

import time

from web import call


def insist(method, url, body=None, timeout=1):
    while True:
        try:
            return call(method, url, body, timeout)
        except OSError as error:
            print(f"{method} {url}: {error}", flush=True)
            time.sleep(0.3)


print("worker started", flush=True)
while True:
    events = insist("GET", "http://feed:8080/events", timeout=6)
    if not events:
        continue
    first, last = events[0]["offset"], events[-1]["offset"]
    insist("POST", f"http://billing:8080/batches/{first}-{last}", events)
    insist("PUT", f"http://feed:8080/committed/{last + 1}")
    time.sleep(0.1)
