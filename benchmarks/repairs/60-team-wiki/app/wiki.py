"""A wiki. Each edit uploads a new blob, and links the page to it."""

import logging
import uuid

from web import HttpError, call, serve


def delete(blob):
    try:
        call("POST", "store", f"/deletions/{blob}")
    except OSError as error:
        logging.warning("cannot delete blob %d: %r", blob, error)


def edit(page, body):
    blob = uuid.uuid4().int
    call("PUT", "store", f"/blobs/{blob}", {"content": body["value"]})
    try:
        previous = call("PUT", "store", f"/catalog/{page}/{blob}")
    except OSError:
        delete(blob)
        raise
    if previous is not None:
        delete(previous)


def view(page):
    """Starts again if an edit replaces the blob in the meantime."""
    missing = None
    while (blob := call("GET", "store", f"/catalog/{page}")) != missing:
        try:
            return call("GET", "store", f"/blobs/{blob}")
        except HttpError as error:
            if error.status != 404:
                raise
        missing = blob
    raise HttpError(404, "no such page")


logging.basicConfig(level=logging.INFO)
logging.info("wiki starting")
serve({"GET /pages": view, "PUT /pages": edit})
