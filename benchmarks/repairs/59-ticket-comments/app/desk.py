"""A help desk. The comments on a ticket are one document in the store."""

import logging
import os
import time
import uuid
from contextlib import contextmanager

from web import HttpError, call, serve

LOCK_ATTEMPTS = 15


def acquire(ticket, owner):
    for attempt in range(1, LOCK_ATTEMPTS + 1):
        try:
            return call("POST", "store", f"/lock/{ticket}", owner)
        except HttpError as error:
            if error.status != 409:
                raise
        time.sleep(0.01 * attempt)
    raise HttpError(503, "the ticket is busy")


@contextmanager
def locked(ticket):
    owner = f"{os.environ['NAME']}-{uuid.uuid4()}"
    acquire(ticket, owner)
    try:
        yield owner
    finally:
        try:
            call("POST", "store", f"/unlock/{ticket}", owner)
        except OSError as error:
            logging.warning("cannot unlock ticket %d: %r", ticket, error)


def comments(ticket):
    return call("GET", "store", f"/documents/{ticket}")["content"] or []


def add_comment(ticket, comment):
    with locked(ticket):
        document = call("GET", "store", f"/documents/{ticket}")
        content = [*(document["content"] or []), comment]
        call("PUT", "store", f"/documents/{ticket}", {"content": content})


logging.basicConfig(level=logging.INFO)
logging.info("desk starting")
serve({"POST /comments": add_comment, "GET /comments": comments})
