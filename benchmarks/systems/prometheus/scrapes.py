"""`scrapes.py load` sends queries. `scrapes.py check` counts the samples of twenty seconds, on the server's clock."""

import json
import os
import sys
import time
from contextlib import suppress
from urllib.request import urlopen


def samples():
    answer = json.load(urlopen("http://server:9090/api/v1/query?query=count_over_time(up[20s])", timeout=3))
    return sum(int(series["value"][1]) for series in answer["data"]["result"])


if sys.argv[1] == "load":
    end = time.monotonic() + float(os.environ["SPLITBRAIN_LOAD_S"])
    while time.monotonic() < end:
        with suppress(OSError):
            samples()
        time.sleep(0.5)
else:
    time.sleep(30)
    sys.exit(f"FAILED scrapes have their own times: {found} samples in 20 s" if (found := samples()) < 10 else 0)
