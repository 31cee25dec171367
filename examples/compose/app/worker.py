"""The worker. It ships the queued orders, and has the bug that docs/compose.md finds."""

import logging
import time

from stores import db, queue


def ship(order):
    queue("LREM", "to-ship", "1", order)
    db("HSET", "orders", order, "shipped")
    logging.info("shipped %s", order)


if __name__ == "__main__":
    logging.basicConfig(level=logging.INFO, format="%(levelname)s %(message)s")
    while True:
        order = None
        try:
            if order := queue("LINDEX", "to-ship", "0"):
                ship(order)
            else:
                time.sleep(0.5)
        except OSError as error:
            logging.error("cannot %s: %s", f"ship {order}" if order else "read the queue", error)
            time.sleep(0.5)
