"""Moves the pending views from Redis to SQLite, and serves the totals."""

import logging
import sqlite3
import time
from threading import Thread

from database import Database
from resp import command
from web import serve

FLUSH_INTERVAL = 0.25
SCHEMA = """
CREATE TABLE IF NOT EXISTS totals (video INTEGER PRIMARY KEY, views INTEGER NOT NULL);
"""
ADD = "INSERT INTO totals VALUES (?, ?) ON CONFLICT (video) DO UPDATE SET views = views + excluded.views"
TAKE = """
local fields = redis.call('HGETALL', 'views:pending')
redis.call('DEL', 'views:pending')
return fields
"""

database = Database("totals.db", SCHEMA)


def pairs(fields):
    numbers = [int(field) for field in fields]
    return zip(numbers[::2], numbers[1::2], strict=True)


def flush():
    fields = command("EVAL", TAKE, 0)
    with database.transaction() as connection:
        connection.executemany(ADD, pairs(fields))


def keep_flushing():
    while True:
        try:
            flush()
        except (OSError, sqlite3.Error) as error:
            logging.warning("cannot flush: %r", error)
        time.sleep(FLUSH_INTERVAL)


def total(video):
    rows = database.query("SELECT views FROM totals WHERE video = ?", video)
    return rows[0][0] if rows else 0


Thread(target=keep_flushing, daemon=True).start()
serve({"GET /totals": total})
