"""Takes sales even while the office is unreachable, and forwards them from an outbox."""

import itertools
import logging
import os
import sqlite3
import time
from threading import Thread

from database import Database
from web import call, serve

NAME = os.environ["NAME"]
BATCH_SIZE = 200
SCHEMA = """
CREATE TABLE IF NOT EXISTS outbox (
    number INTEGER PRIMARY KEY,
    shop INTEGER NOT NULL,
    sale INTEGER NOT NULL
);
"""

database = Database("till.db", SCHEMA)
[(last_number,)] = database.query("SELECT coalesce(max(number), 0) FROM outbox")
numbers = itertools.count(last_number + 1)


def record(shop, sale):
    with database.transaction() as connection:
        connection.execute("INSERT INTO outbox VALUES (?, ?, ?)", (next(numbers), shop, sale))


def report(shop):
    return call("GET", "office", f"/sales/{shop}")


def forward():
    rows = database.query("SELECT number, shop, sale FROM outbox ORDER BY number LIMIT ?", BATCH_SIZE)
    if not rows:
        return
    call("POST", "office", "/batches", {"till": NAME, "rows": rows})
    with database.transaction() as connection:
        connection.executemany("DELETE FROM outbox WHERE number = ?", [row[:1] for row in rows])


def keep_forwarding():
    while True:
        try:
            forward()
        except (OSError, sqlite3.Error) as error:
            logging.warning("cannot forward: %r", error)
            time.sleep(0.2)
        time.sleep(0.02)


Thread(target=keep_forwarding, daemon=True).start()
serve({"POST /sales": record, "GET /sales": report})
