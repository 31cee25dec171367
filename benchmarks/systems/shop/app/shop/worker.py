"""Four loops: outbox relay, payment consumer, settlement, cache sweeper."""

import logging
import signal
import socket
import threading

import psycopg
import redis
import requests

from .common import BUG, DSN, GROUP, PSP_URL, STREAM, cache, queue

log = logging.getLogger("worker")
stopping = threading.Event()
psp = requests.Session()


def relay(db):
    with db.transaction():
        if "outbox_gap" in BUG:  # a cursor over ids, which do not commit in order
            (last,) = db.execute("SELECT value FROM jobs WHERE name = 'outbox_cursor' FOR UPDATE").fetchone()
            rows = db.execute("SELECT id, order_id FROM outbox WHERE id > %s ORDER BY id LIMIT 100", [last]).fetchall()
            if rows:
                db.execute("UPDATE jobs SET value = %s WHERE name = 'outbox_cursor'", [rows[-1][0]])
        else:
            rows = db.execute(
                "UPDATE outbox SET published = true WHERE id IN (SELECT id FROM outbox WHERE NOT published"
                " ORDER BY id LIMIT 100 FOR UPDATE SKIP LOCKED) RETURNING id, order_id"
            ).fetchall()
        for _, order in rows:
            queue.xadd(STREAM, {"order": order})


def pay(db, order):
    customer, amount = db.execute("SELECT customer, amount FROM orders WHERE id = %s", [order]).fetchone()
    r = psp.post(
        f"{PSP_URL}/charges",
        json={"amount": amount},
        headers={"Idempotency-Key": f"order-{order}"},
        timeout=None if "no_timeout" in BUG else 3,
    )  # BUG no_timeout: the default of requests
    r.raise_for_status()
    with db.transaction():
        guard = "" if "no_dedup" in BUG else " AND status = 'pending'"  # BUG no_dedup: a redelivery pays points again
        if db.execute(
            "UPDATE orders SET status = 'paid', charge = %s WHERE id = %s" + guard, [r.json()["id"], order]
        ).rowcount:
            db.execute("UPDATE customers SET points = points + %s WHERE id = %s", [amount, customer])
    log.info("order %s paid", order)


def consume(db):
    me = socket.gethostname()
    try:
        messages = queue.xautoclaim(STREAM, GROUP, me, min_idle_time=5000, count=10)[1]
        if not messages:
            messages = [m for _, ms in queue.xreadgroup(GROUP, me, {STREAM: ">"}, count=10, block=1000) for m in ms]
    except redis.ResponseError as e:
        if "NOGROUP" not in str(e):
            raise
        queue.xgroup_create(STREAM, GROUP, id="0", mkstream=True)
        return
    for message, fields in messages:
        if "ack_early" in BUG:  # acknowledged before the work is committed
            queue.xack(STREAM, GROUP, message)
        pay(db, int(fields["order"]))
        queue.xack(STREAM, GROUP, message)


def settle(db):
    lock = cache.lock("lock:settlement", timeout=5, blocking=False)
    if not lock.acquire():
        return
    try:
        (token,) = db.execute(
            "UPDATE jobs SET value = value + 1 WHERE name = 'settlement_fence' RETURNING value"
        ).fetchone()
        rows = db.execute("SELECT id, amount FROM orders WHERE status = 'paid' AND payout IS NULL").fetchall()
        if not rows:
            return
        gross = sum(amount for _, amount in rows)
        fee = gross * requests.get(f"{PSP_URL}/fees", timeout=3).json()["basis_points"] // 10000
        with db.transaction():
            if "no_fence" not in BUG:  # BUG no_fence: trusts a lock that may have expired
                (latest,) = db.execute("SELECT value FROM jobs WHERE name = 'settlement_fence' FOR UPDATE").fetchone()
                if latest != token:
                    log.warning("settlement fenced off")
                    return
            (payout,) = db.execute(
                "INSERT INTO payouts (gross, fee) VALUES (%s, %s) RETURNING id", [gross, fee]
            ).fetchone()
            db.execute("UPDATE orders SET payout = %s WHERE id = ANY(%s)", [payout, [i for i, _ in rows]])
        log.info("payout %s: %s orders, gross %s", payout, len(rows), gross)
    finally:
        lock.release()


def sweep(db):
    for todo, sku in db.execute(
        "SELECT id, sku FROM invalidations WHERE created < now() - interval '2 seconds'"
    ).fetchall():
        cache.delete(f"price:{sku}")
        db.execute("DELETE FROM invalidations WHERE id = %s", [todo])


def forever(step, interval):
    db = None
    while not stopping.is_set():
        try:
            if db is None or (db.closed and "no_reconnect" not in BUG):  # BUG no_reconnect: connects once
                db = psycopg.connect(DSN, autocommit=True)
            step(db)
            stopping.wait(interval)
        except Exception as e:
            log.warning("%s: %s: %s", step.__name__, type(e).__name__, e)
            stopping.wait(1)


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    loops = [threading.Thread(target=forever, args=a) for a in [(relay, 0.2), (consume, 0), (settle, 2), (sweep, 2)]]
    for t in loops:
        t.start()
    log.info("worker started")
    for t in loops:
        t.join()
