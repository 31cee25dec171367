"""Orders wait in a SQLiteAckQueue until a worker thread has recorded them."""

import os
import sqlite3
import threading
import traceback
from contextlib import closing

import persistqueue
import web

queue = persistqueue.SQLiteAckQueue("queue", multithreading=True)


def execute(statement: str, *parameters: int) -> list[tuple[int]]:
    with closing(sqlite3.connect("records.sqlite")) as connection, connection:
        connection.execute("PRAGMA synchronous = EXTRA")
        return connection.execute(statement, parameters).fetchall()


def work() -> None:
    """An order may be delivered more than once, so recording it is idempotent. An error ends the service."""
    try:
        while True:
            item = queue.get()
            execute("INSERT OR IGNORE INTO orders VALUES (?, ?)", item["order"], item["city"])
            queue.ack(item)
    except Exception:
        traceback.print_exc()
        os._exit(1)


def application(method: str, path: list[str], body: bytes) -> tuple[int, object]:
    city = int(path[1])
    if method == "GET":
        return 200, {"orders": [order for (order,) in execute("SELECT id FROM orders WHERE city = ?", city)]}
    queue.put({"city": city, "order": int(body)})
    return 200, {}


execute("CREATE TABLE IF NOT EXISTS orders (id INTEGER PRIMARY KEY, city INTEGER)")
threading.Thread(target=work, daemon=True).start()
web.serve(application)
