"""A collector stores usage events in a local spool, and uploads them to the ledger until it confirms them."""

import json
import logging
import os
import sqlite3
import threading
import time
from http.client import HTTPException
from urllib.request import urlopen

from database import Database
from web import serve

LEDGER = "http://ledger:8080"
UPLOAD_INTERVAL_SECONDS = 1
BATCH_SIZE = 500

spool = Database(
    "spool.db", "CREATE TABLE IF NOT EXISTS events (id INTEGER PRIMARY KEY AUTOINCREMENT, customer TEXT, units INTEGER)"
)


def record(customer, body):
    with spool.transaction() as sql:
        sql.execute("INSERT INTO events (customer, units) VALUES (?, ?)", (customer, int(body)))
    return 200, ""


def total(customer, _body):
    with urlopen(f"{LEDGER}/totals/{customer}", timeout=1) as response:
        return 200, str(json.load(response)["units"])


def upload_batch():
    with spool.transaction() as sql:
        events = sql.execute("SELECT id, customer, units FROM events ORDER BY id LIMIT ?", (BATCH_SIZE,)).fetchall()
    if events:
        with urlopen(f"{LEDGER}/batches/{os.environ['NAME']}", json.dumps(events).encode(), timeout=5) as response:
            confirmed = json.load(response)["last_id"]
        with spool.transaction() as sql:
            sql.execute("DELETE FROM events WHERE id <= ?", (confirmed,))
    return len(events)


def upload():
    while True:
        try:
            if upload_batch() == BATCH_SIZE:
                continue
        except (OSError, HTTPException, ValueError, sqlite3.Error) as error:
            logging.warning("the upload failed: %r", error)
        time.sleep(UPLOAD_INTERVAL_SECONDS)


threading.Thread(target=upload, daemon=True).start()
serve({"POST /usage": record, "GET /usage": total})
