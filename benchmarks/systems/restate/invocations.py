"""`invocations.py` registers the service, submits invocations (`load`), or waits for their results (`check`)."""

import json
import os
import sys
import time
from contextlib import suppress
from pathlib import Path
from urllib.request import Request, urlopen

ACCEPTED = Path("accepted.txt")


def post(url, body):
    return json.load(urlopen(Request(url, json.dumps(body).encode(), {"Content-Type": "application/json"}), timeout=3))


def submit():
    with suppress(OSError):
        invocation = post("http://server:8080/work/run/send", {})["invocationId"]
        with ACCEPTED.open("a") as file:
            print(invocation, file=file)


def has_finished(invocation):
    with suppress(OSError):
        return json.load(urlopen(f"http://server:8080/restate/invocation/{invocation}/output", timeout=3)) == 1


if sys.argv[1] == "register":
    post("http://server:9070/deployments", {"uri": "http://service:9080"})
elif sys.argv[1] == "load":
    end = time.monotonic() + float(os.environ["SPLITBRAIN_LOAD_S"])
    while time.monotonic() < end:
        submit()
        time.sleep(0.25)
else:
    submit()
    waiting, end = ACCEPTED.read_text().split(), time.monotonic() + 90
    while (waiting := [one for one in waiting if not has_finished(one)]) and time.monotonic() < end:
        time.sleep(10)
    sys.exit(f"FAILED invocations finish: {len(waiting)}, such as {waiting[-1]}" if waiting else 0)
