"""Waits for the backlog to drain, then checks the books."""

import sys
import time
from collections import Counter
from pathlib import Path

import psycopg
import requests
from shop.common import DSN, GROUP, PSP_URL, STREAM, queue

ACKED = Path("/tmp/acked.txt")
MUST_BE_EMPTY = {
    "one order per checkout": "SELECT reference, array_agg(id) FROM orders GROUP BY 1 HAVING count(*) > 1",
    "stock adds up": "SELECT sku, stock, sum(quantity) FROM products JOIN orders USING (sku)"
    " GROUP BY sku HAVING stock + sum(quantity) <> 100000",
    "points add up": "SELECT c.id, points, sum(amount) FROM customers c"
    " JOIN orders o ON o.customer = c.id AND status = 'paid'"
    " GROUP BY c.id HAVING points <> sum(amount)",
    "payouts add up": "SELECT p.id, gross, sum(amount) FROM payouts p LEFT JOIN orders o ON o.payout = p.id"
    " GROUP BY p.id HAVING gross IS DISTINCT FROM sum(amount)",
}


def query(sql):
    with psycopg.connect(DSN, autocommit=True) as db:
        return db.execute(sql).fetchall()


def backlog():
    return query("SELECT id FROM orders WHERE payout IS NULL UNION ALL SELECT id FROM invalidations")


def unpaid():
    """Says for each unpaid order where its message is."""
    message = {int(fields["order"]): m for m, fields in queue.xrange(STREAM)}
    last = queue.xinfo_groups(STREAM)[0]["last-delivered-id"]
    queued = {m for m, _ in queue.xrange(STREAM, f"({last}")}
    queued |= {p["message_id"] for p in queue.xpending_range(STREAM, GROUP, "-", "+", 10000)}
    in_outbox = {
        i
        for (i,) in query(
            "SELECT order_id FROM outbox WHERE NOT published"
            " AND id > (SELECT value FROM jobs WHERE name = 'outbox_cursor')"
        )
    }
    found = {"every order is published": [], "acknowledged messages are paid": [], "the backlog drains": []}
    for (i,) in query("SELECT id FROM orders WHERE status <> 'paid' ORDER BY id"):
        name = (
            "the backlog drains"
            if i in in_outbox or message.get(i) in queued
            else "acknowledged messages are paid"
            if i in message
            else "every order is published"
        )
        found[name].append(i)
    found["the backlog drains"] += [
        i for (i,) in query("SELECT id FROM orders WHERE status = 'paid' AND payout IS NULL")
    ]
    return found


def problems():
    acked = set(ACKED.read_text().split()) if ACKED.exists() else set()
    found = unpaid() | {name: query(sql) for name, sql in MUST_BE_EMPTY.items()}
    found["acknowledged orders exist"] = sorted(acked - {r for (r,) in query("SELECT reference FROM orders")})
    paid = {(f"order-{i}", a) for i, a in query("SELECT id, amount FROM orders WHERE status = 'paid'")}
    charged = {(c["key"], c["amount"]) for c in requests.get(f"{PSP_URL}/charges", timeout=5).json()}
    found["paid orders were charged"] = sorted(paid - charged)
    refunds = Counter(r["order"] for r in requests.get(f"{PSP_URL}/refunds", timeout=5).json())
    found["one refund per return"] = [order for order, count in refunds.items() if count > 1]
    refunded = {order for (order,) in query("SELECT order_id FROM returns WHERE refunded")}
    found["refunded returns were paid back"] = sorted(refunded - refunds.keys())
    prices = query("SELECT sku, price FROM products")
    shown = {sku: requests.get(f"http://nginx/products/{sku}", timeout=10).json()["price"] for sku, _ in prices}
    found["the shop shows current prices"] = [(sku, price, shown[sku]) for sku, price in prices if shown[sku] != price]
    return {name: rows for name, rows in found.items() if rows}


deadline = time.monotonic() + 30
while True:
    is_late = time.monotonic() > deadline
    try:
        if is_late or not backlog():
            bad = problems()
            break
    except Exception as e:
        if is_late:
            bad = {"the shop answers": [repr(e)]}
            break
    time.sleep(3)
for name, rows in bad.items():
    print(f"FAILED {name}: {len(rows)}, e.g. {rows[:2]}")
sys.exit(1 if bad else 0)
