"""Makes bookings, and notes what each guest was told."""

import os
import sys
import time
from itertools import count

from web import call

end = time.monotonic() + float(os.environ["SPLITBRAIN_LOAD_S"])
confirmed = 0
with open("answers.txt", "a", buffering=1) as answers:
    for number in count(1):
        if time.monotonic() >= end:
            break
        booking = f"booking-{number}"
        try:
            state = call("POST", f"http://booking:8080/bookings/{booking}", {"nights": 1 + number % 5}, timeout=10)[
                "state"
            ]
            print(booking, state, file=answers)
            confirmed += state == "confirmed"
        except OSError:
            pass
        time.sleep(0.2)
sys.exit(0 if confirmed else 3)
