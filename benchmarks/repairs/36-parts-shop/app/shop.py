"""Takes the orders of customers.

The statuses 409 and 503 tell a customer that the order was not placed. 504 means that it may have been.
"""

import logging
import time

from web import HttpError, call, serve

ATTEMPTS = 3
BACKOFF = 0.03


def place(part, order):
    for attempt in range(ATTEMPTS):
        time.sleep(attempt * BACKOFF)
        try:
            return call("POST", "warehouse", f"/reservations/{part}", order, timeout=0.5)
        except OSError as error:
            if isinstance(error, HttpError) and error.status == 409:
                raise
            logging.warning("cannot reserve order %s: %r", order["id"], error)
            failure = error
    if isinstance(failure, ConnectionRefusedError):
        raise HttpError(503, "the warehouse is closed, and the order was not placed")
    raise HttpError(504, "the warehouse has not confirmed the order")


def stock(part):
    return call("GET", "warehouse", f"/stock/{part}")


serve({"POST /orders": place, "GET /parts": stock})
