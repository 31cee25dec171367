"""The test commands. `order` places orders during the faults; `check` expects every accepted order to be shipped."""

import os
import sys
import time
from http.client import HTTPConnection, HTTPException
from itertools import count, takewhile
from pathlib import Path

ACCEPTED = Path("/tmp/accepted")


def request(method, order):
    """Returns the body of a successful response, or None. Errors are expected while faults are active."""
    web = HTTPConnection("web", 8080, timeout=3)
    try:
        web.request(method, f"/{order}")
        response = web.getresponse()
        return response.read().decode() if response.status == 200 else None
    except (OSError, HTTPException):
        return None
    finally:
        web.close()


def order():
    end = time.monotonic() + float(os.environ["SPLITBRAIN_LOAD_S"])
    with ACCEPTED.open("a", buffering=1) as accepted:
        for number in takewhile(lambda _: time.monotonic() < end, count(1)):
            if request("PUT", f"order-{number}"):
                print(f"order-{number}", file=accepted)
            time.sleep(0.2)
    if not ACCEPTED.read_text():
        sys.exit(3)  # nothing was tested


def check():
    waiting = ACCEPTED.read_text().split()
    for _ in range(3):
        waiting = [order for order in waiting if request("GET", order) != "shipped"]
        if not waiting:
            return
        time.sleep(2)
    sys.exit(f"accepted but never shipped: {' '.join(waiting)}")


if __name__ == "__main__":
    {"order": order, "check": check}[sys.argv[1]]()
