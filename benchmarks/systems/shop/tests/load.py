"""load.py SECONDS: four shoppers browse, order, return and change prices through nginx."""

import os
import random
import sys
import threading
import time
import uuid
from pathlib import Path

import requests

BASE = "http://nginx"
ACKED = Path("/tmp/acked.txt")


def send_back(http, order):
    """Takes the four steps of a return, and gives up if one fails."""
    for step in ("request", "label", "parcel", "refund"):
        time.sleep(random.uniform(0, 0.2))
        http.post(f"{BASE}/returns/{order}/{step}", timeout=10).raise_for_status()


def shopper(until):
    http = requests.Session()
    while time.monotonic() < until:
        sku = random.choices(range(1, 21), [1 / n for n in range(1, 21)])[0]  # a few best sellers
        action = random.random()
        try:
            if action < 0.5:
                http.get(f"{BASE}/products/{sku}", timeout=10)
            elif action < 0.6:
                http.put(f"{BASE}/products/{sku}", json={"price": random.randint(100, 999)}, timeout=10)
            else:
                ref = uuid.uuid4().hex[:12]
                r = http.post(
                    f"{BASE}/orders",
                    headers={"Idempotency-Key": ref},
                    timeout=10,
                    json={
                        "reference": ref,
                        "customer": random.randint(1, 50),
                        "sku": sku,
                        "quantity": random.randint(1, 3),
                    },
                )
                if r.ok:
                    with ACKED.open("a") as f:
                        f.write(ref + "\n")
                    if random.random() < 1 / 50:
                        send_back(http, r.json()["id"])
        except requests.RequestException as e:
            print("request failed:", type(e).__name__)
        time.sleep(random.uniform(0, 0.4))


until = time.monotonic() + float(os.environ.get("SPLITBRAIN_LOAD_S") or sys.argv[1])
for _ in range(4):
    threading.Thread(target=shopper, args=[until]).start()
