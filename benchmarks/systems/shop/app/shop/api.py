import logging
import uuid

import psycopg
import redis
import requests
from flask import Flask, request
from psycopg_pool import ConnectionPool

from .common import BUG, DSN, PSP_URL, STREAM, cache, queue

log = logging.getLogger("api")
app = Flask(__name__)
pool = ConnectionPool(DSN, min_size=2, max_size=6, timeout=2, reconnect_timeout=10, open=True)

FILL_IF_LEASED = cache.register_script(
    "if redis.call('get', KEYS[1]) == ARGV[1] then redis.call('set', KEYS[1], ARGV[2], 'EX', 3600) end"
)


@app.errorhandler(psycopg.Error)
def database_error(e):
    log.warning("%s %s: %s", request.method, request.path, e)
    return {"error": "database unavailable"}, 503


@app.get("/healthz")
def healthz():
    return "ok"


@app.post("/orders")
def create_order():
    o = request.json
    # BUG post_retry: the key is ignored, although nginx retries POSTs.
    key = None if "post_retry" in BUG else request.headers["Idempotency-Key"]
    with pool.connection() as db:
        price, stock = db.execute("SELECT price, stock FROM products WHERE sku = %s", [o["sku"]]).fetchone()
        row = db.execute(
            "INSERT INTO orders (idempotency_key, reference, customer, sku, quantity, amount)"
            " VALUES (%s, %s, %s, %s, %s, %s)"
            " ON CONFLICT (idempotency_key) DO NOTHING RETURNING id",
            [key, o["reference"], o["customer"], o["sku"], o["quantity"], price * o["quantity"]],
        ).fetchone()
        if row is None:
            return {"id": db.execute("SELECT id FROM orders WHERE idempotency_key = %s", [key]).fetchone()[0]}, 200
        if "lost_update" in BUG:  # read-modify-write under read committed
            db.execute("UPDATE products SET stock = %s WHERE sku = %s", [stock - o["quantity"], o["sku"]])
        else:
            db.execute("UPDATE products SET stock = stock - %s WHERE sku = %s", [o["quantity"], o["sku"]])
        if "dual_write" not in BUG:
            db.execute("INSERT INTO outbox (order_id) VALUES (%s)", row)
    if "dual_write" in BUG:  # commit, then publish
        queue.xadd(STREAM, {"order": row[0]})
    log.info("order %s created, reference %s", row[0], o["reference"])
    return {"id": row[0]}, 201


@app.get("/products/<int:sku>")
def get_product(sku):
    key, lease = f"price:{sku}", f"lease:{uuid.uuid4()}"
    try:
        cached = cache.get(key)
        if cached and not cached.startswith("lease:"):
            return {"sku": sku, "price": int(cached)}
        if "cache_race" not in BUG:
            cache.set(key, lease, nx=True, ex=5)
    except redis.RedisError as e:
        log.warning("cache read: %s", e)
    with pool.connection() as db:
        (price,) = db.execute("SELECT price FROM products WHERE sku = %s", [sku]).fetchone()
    try:
        if "cache_race" in BUG:  # plain cache-aside: the fill can land after an invalidation
            cache.set(key, price, ex=3600)
        else:
            FILL_IF_LEASED([key], [lease, price])
    except redis.RedisError as e:
        log.warning("cache fill: %s", e)
    return {"sku": sku, "price": price}


@app.put("/products/<int:sku>")
def set_price(sku):
    with pool.connection() as db:
        db.execute("UPDATE products SET price = %s WHERE sku = %s", [request.json["price"], sku])
        todo = db.execute("INSERT INTO invalidations (sku) VALUES (%s) RETURNING id", [sku]).fetchone()
    try:
        cache.delete(f"price:{sku}")
    except redis.RedisError as e:
        log.warning("invalidation left to the worker: %s", e)
    else:
        with pool.connection() as db:
            db.execute("DELETE FROM invalidations WHERE id = %s", todo)
    return {}, 200


@app.post("/returns/<int:order>/request")
def request_return(order):
    with pool.connection() as db:
        db.execute("INSERT INTO returns (order_id) VALUES (%s) ON CONFLICT DO NOTHING", [order])
    return {}, 200


@app.post("/returns/<int:order>/label")
def print_label(order):
    with pool.connection() as db:
        found = db.execute("UPDATE returns SET labelled = true WHERE order_id = %s", [order]).rowcount
    return {}, 200 if found else 409


@app.post("/returns/<int:order>/parcel")
def receive_parcel(order):
    with pool.connection() as db:
        found = db.execute("UPDATE returns SET received = true WHERE order_id = %s AND labelled", [order]).rowcount
    return {}, 200 if found else 409


@app.post("/returns/<int:order>/refund")
def refund(order):
    with pool.connection() as db:
        is_due = db.execute(
            "UPDATE returns SET refunded = true WHERE order_id = %s AND received AND NOT refunded", [order]
        ).rowcount
        if not is_due:
            return {}, 409
        if "lost_refund" in BUG:  # releases the row's lock before the slow call
            db.commit()
        pay_back(order)
    log.info("order %s refunded", order)
    return {}, 200


def pay_back(order):
    def attempt():
        # BUG double_refund: each attempt has its own key.
        key = uuid.uuid4().hex if "double_refund" in BUG else f"refund-{order}"
        r = requests.post(f"{PSP_URL}/refunds", json={"order": order}, headers={"Idempotency-Key": key}, timeout=2)
        r.raise_for_status()

    try:
        attempt()
    except requests.ConnectionError as e:
        log.warning("refund of order %s: %s", order, e)
        attempt()
