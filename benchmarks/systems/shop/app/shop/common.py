import logging
import os
from pathlib import Path

import redis

BUGS = {
    "dual_write",
    "ack_early",
    "no_dedup",
    "post_retry",
    "no_fence",
    "lost_update",
    "cache_race",
    "outbox_gap",
    "no_reconnect",
    "no_timeout",
    "double_refund",
    "lost_refund",
}
BUG = set(filter(None, os.environ.get("BUG", "").split(",")))
if BUG - BUGS:
    raise SystemExit(f"unknown BUG {BUG - BUGS}")

logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s %(name)s %(message)s")

with Path(os.environ["DB_PASSWORD_FILE"]).open() as f:
    DSN = (
        f"host={os.environ['DB_HOST']} dbname=shop user=shop password={f.read().strip()} "
        "connect_timeout=3 keepalives_idle=5 keepalives_interval=2 keepalives_count=3 tcp_user_timeout=10000 "
        "options='-c statement_timeout=5000 -c idle_in_transaction_session_timeout=10000'"
    )
PSP_URL = os.environ["PSP_URL"]
STREAM, GROUP = "orders", "payments"

cache = redis.Redis.from_url(
    os.environ["CACHE_URL"], socket_timeout=0.5, socket_connect_timeout=0.5, decode_responses=True
)
queue = redis.Redis.from_url(os.environ["QUEUE_URL"], socket_timeout=3, socket_connect_timeout=1, decode_responses=True)
