"""Serves prices from a cache for as long as the origin's lease lasts."""

import time
from typing import NamedTuple

from web import call, serve


class Entry(NamedTuple):
    price: int | None
    expires: float


cache = {}


def fetch(product):
    reply = call("GET", "origin", f"/prices/{product}", timeout=1.5)
    return Entry(reply["price"], time.monotonic() + reply["lease"])


def read(product):
    entry = cache.get(product)
    if entry is None or entry.expires <= time.monotonic():
        entry = fetch(product)
        cache[product] = entry
    return {"price": entry.price}


def write(product, price):
    call("PUT", "origin", f"/prices/{product}", price, timeout=1.5)


serve({"GET /prices": read, "PUT /prices": write})
