"""`workflows.py load` starts workflows with a timeout of one second. `workflows.py check` waits for their end."""

import json
import os
import sys
import time
from contextlib import suppress
from itertools import count
from pathlib import Path
from urllib.request import urlopen

URL = "http://server:8080/api/v1/namespaces/default/workflows"
STARTED = Path("started.txt")
WORKFLOW = {"workflowType": {"name": "idle"}, "taskQueue": {"name": "none"}, "workflowExecutionTimeout": "1s"}


def start(name):
    with suppress(OSError):
        urlopen(f"{URL}/{name}", json.dumps(WORKFLOW).encode(), timeout=3).read()
        with STARTED.open("a") as file:
            print(name, file=file)


def has_ended(name):
    with suppress(OSError):
        return json.load(urlopen(f"{URL}/{name}", timeout=3))["workflowExecutionInfo"]["status"].endswith("TIMED_OUT")


if sys.argv[1] == "load":
    end = time.monotonic() + float(os.environ["SPLITBRAIN_LOAD_S"])
    for number in count():
        if time.monotonic() > end:
            break
        start(f"w{number}")
        time.sleep(0.5)
else:
    start("last")
    waiting, end = STARTED.read_text().split(), time.monotonic() + 90
    while (waiting := [name for name in waiting if not has_ended(name)]) and time.monotonic() < end:
        time.sleep(10)
    sys.exit(f"FAILED timers fire: {len(waiting)} workflows, such as {waiting[-1]}" if waiting else 0)
