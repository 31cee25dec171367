"""Shopping baskets that every site can change. The sites copy each other's rows in the background.

Each line of a basket has its own ID, which is never used again.
"""

import logging
import os
import sqlite3
import time
from threading import Thread

from database import Database
from web import call, serve

SYNC_INTERVAL = 0.5
RETENTION = 10 * SYNC_INTERVAL
SCHEMA = """
CREATE TABLE IF NOT EXISTS lines (
    basket INTEGER NOT NULL,
    line INTEGER NOT NULL,
    removed_at REAL,
    PRIMARY KEY (basket, line)
) WITHOUT ROWID;
"""
MERGE = """
INSERT INTO lines VALUES (?, ?, ?)
ON CONFLICT (basket, line) DO UPDATE SET removed_at = excluded.removed_at
WHERE removed_at IS NULL AND excluded.removed_at IS NOT NULL
"""
REMOVE = "UPDATE lines SET removed_at = ? WHERE basket = ? AND line = ? AND removed_at IS NULL"

database = Database("baskets.db", SCHEMA)


def add(basket, line):
    with database.transaction() as connection:
        connection.execute(MERGE, (basket, line, None))


def remove(basket, line):
    with database.transaction() as connection:
        changed = connection.execute(REMOVE, (time.time(), basket, line)).rowcount
    return {"removed": line if changed else None}


def contents(basket):
    rows = database.query("SELECT line FROM lines WHERE basket = ? AND removed_at IS NULL", basket)
    return [line for (line,) in rows]


def export():
    return database.query("SELECT basket, line, removed_at FROM lines")


def pull(peer):
    rows = call("GET", peer, "/rows")
    with database.transaction() as connection:
        connection.executemany(MERGE, rows)


def tidy():
    with database.transaction() as connection:
        connection.execute("DELETE FROM lines WHERE removed_at < ?", (time.time() - RETENTION,))


def repeat(task, *arguments):
    while True:
        time.sleep(SYNC_INTERVAL)
        try:
            task(*arguments)
        except (OSError, sqlite3.Error) as error:
            logging.warning("%s%r failed: %r", task.__name__, arguments, error)


for site in os.environ["SITES"].split(","):
    Thread(target=repeat, args=(pull, site), daemon=True).start()
Thread(target=repeat, args=(tidy,), daemon=True).start()
serve({"PUT /baskets": add, "POST /removals": remove, "GET /baskets": contents, "GET /rows": export})
