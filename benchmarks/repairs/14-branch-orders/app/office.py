"""The head office imports the new orders of every branch."""

import logging
import sys
import threading
import time

from support import NETWORK_ERRORS, Journal, fetch, serve

POLL_SECONDS = 0.2
lock = threading.Lock()
journal = Journal("imported.jsonl")


def import_from(branch):
    with lock:
        cursor = max((order["created"] for order in journal.records if order["branch"] == branch), default=0)
    while True:
        try:
            orders = fetch(branch, f"/export/{cursor}")
        except NETWORK_ERRORS as error:
            logging.warning("cannot import from %s: %s", branch, error)
            orders = []
        if orders:
            with lock:
                journal.append(*(order | {"branch": branch} for order in orders))
            cursor = orders[-1]["created"]
        time.sleep(POLL_SECONDS)


def route(*request):
    match request:
        case "GET", "cities", city, "orders":
            with lock:
                return 200, [order["id"] for order in journal.records if order["city"] == city]
    return 404, {"error": "not found"}


if __name__ == "__main__":
    for address in sys.argv[1].split(","):
        threading.Thread(target=import_from, args=(address,), daemon=True).start()
    serve(route)
