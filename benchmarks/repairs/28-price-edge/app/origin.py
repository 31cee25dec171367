"""Stores the prices. A read comes with a lease, and a write waits until the product's leases have expired."""

import time
from collections import Counter, defaultdict
from threading import Lock

from database import Database
from web import serve

LEASE = 0.3
GRACE = 0.05
SCHEMA = "CREATE TABLE IF NOT EXISTS prices (product INTEGER PRIMARY KEY, price NOT NULL);"

database = Database("prices.db", SCHEMA)
lock = Lock()
leased_until = defaultdict(float)
writers = Counter()


def grant(product):
    with lock:
        if writers[product]:
            return 0
        leased_until[product] = time.monotonic() + LEASE + GRACE
        return LEASE


def read(product):
    lease = grant(product)
    rows = database.query("SELECT price FROM prices WHERE product = ?", product)
    return {"price": rows[0][0] if rows else None, "lease": lease}


def write(product, price):
    with lock:
        writers[product] += 1
        deadline = leased_until[product]
    try:
        time.sleep(max(0, deadline - time.monotonic()))
        with database.transaction() as connection:
            connection.execute("REPLACE INTO prices VALUES (?, ?)", (product, price))
    finally:
        with lock:
            writers[product] -= 1


# The previous process may have granted leases.
time.sleep(LEASE + GRACE)
serve({"GET /prices": read, "PUT /prices": write})
