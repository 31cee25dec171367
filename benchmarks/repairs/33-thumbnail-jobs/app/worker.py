"""Renders the thumbnails of uploaded photos."""

import hashlib
import logging
import signal
import sys
import time

from web import call

IDLE_SECONDS = 0.1


def render(album, photo):
    time.sleep(0.008)  # Stands in for the image library.
    return hashlib.sha256(f"{album}/{photo}".encode()).hexdigest()[:16]


def process(jobs):
    retry = False
    try:
        thumbnails = [(album, photo, render(album, photo)) for _, album, photo in jobs]
        call("PUT", "gallery", "/thumbnails", thumbnails)
    except OSError as error:
        logging.warning("cannot process %d jobs: %r", len(jobs), error)
        retry = True
    finally:
        call("POST", "gallery", "/reports", {"jobs": [job for job, _, _ in jobs], "retry": retry})


def main():
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    while True:
        try:
            if jobs := call("POST", "gallery", "/claims"):
                process(jobs)
                continue
        except OSError as error:
            logging.warning("the gallery is unavailable: %r", error)
        time.sleep(IDLE_SECONDS)


main()
