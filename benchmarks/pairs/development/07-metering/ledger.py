"""The ledger adds up the usage of each customer. It remembers each collector's last event, to skip repeated ones."""

import json

from database import Database
from web import BAD, serve

ledger = Database(
    "ledger.db",
    """
    CREATE TABLE IF NOT EXISTS totals (customer TEXT PRIMARY KEY, units INTEGER);
    CREATE TABLE IF NOT EXISTS collectors (name TEXT PRIMARY KEY, last_id INTEGER);
    """,
)


def add_to_totals(sql, usage):
    sql.executemany("INSERT INTO totals VALUES (?, ?) ON CONFLICT DO UPDATE SET units = units + excluded.units", usage)
    if BAD:  # The bug: the totals are committed without the collector's position.
        sql.commit()


def receive_batch(collector, body):
    events = json.loads(body)
    with ledger.transaction() as sql:
        (last_id,) = sql.execute("SELECT last_id FROM collectors WHERE name = ?", (collector,)).fetchone() or (0,)
        add_to_totals(sql, [(customer, units) for event_id, customer, units in events if event_id > last_id])
        last_id = max(last_id, events[-1][0])
        sql.execute("REPLACE INTO collectors VALUES (?, ?)", (collector, last_id))
    return 200, json.dumps({"last_id": last_id})


def total(customer, _body):
    with ledger.transaction() as sql:
        (units,) = sql.execute("SELECT units FROM totals WHERE customer = ?", (customer,)).fetchone() or (0,)
    return 200, json.dumps({"units": units})


serve({"POST /batches": receive_batch, "GET /totals": total})
