"""The test command: makes some transfers. Errors are expected while faults are active."""

import random
import time
from urllib.request import urlopen

for _ in range(100):
    try:
        urlopen(f"http://bank:8080/transfer/{random.randint(1, 9)}", data=b"", timeout=2).close()
    except OSError:
        time.sleep(0.05)
