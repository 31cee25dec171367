"""The head office. It keeps the orders in SQLite, and ignores an order that it receives again."""

import json
import logging
import os
import sqlite3
import threading

import web

# A killed predecessor may have left a commit that is visible, but not yet on the disk.
os.sync()
lock = threading.Lock()
database = sqlite3.connect("office.db", check_same_thread=False)
database.execute("PRAGMA synchronous = EXTRA")
database.execute("CREATE TABLE IF NOT EXISTS orders (city, number, PRIMARY KEY (city, number)) WITHOUT ROWID")


def application(method: str, path: list[str], body: bytes) -> tuple[int, object]:
    with lock:
        if method == "GET":
            city = int(path[1].partition("?")[0])
            return 200, [number for (number,) in database.execute("SELECT number FROM orders WHERE city = ?", [city])]
        events = json.loads(body)
        try:
            with database:
                database.executemany("INSERT OR IGNORE INTO orders VALUES (:city, :number)", events)
        except sqlite3.Error as error:
            # After a failed write, only a restart knows what is on the disk.
            logging.critical("storing orders failed: %s", error)
            os._exit(1)
        return 200, len(events)


web.serve(application)
