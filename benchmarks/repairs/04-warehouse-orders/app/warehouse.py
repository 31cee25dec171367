"""Takes orders against the stock. Each product has one JSON file."""

import json
import os
from contextlib import contextmanager, suppress
from threading import Lock
from uuid import uuid4

from web import Status, serve

INITIAL_STOCK = 40
table_lock = Lock()
locks = {}
directory = os.open(".", os.O_RDONLY)


@contextmanager
def locked(product):
    with table_lock:
        lock = locks.setdefault(product, Lock())
    try:
        with lock:
            yield
    finally:
        with table_lock:
            locks.pop(product, None)


def load(product):
    try:
        with open(f"product-{product}.json") as file:
            return json.load(file)
    except FileNotFoundError:
        return {"left": INITIAL_STOCK, "orders": []}


def save(product, record):
    temporary = f"{uuid4().hex[:8]}.tmp"
    try:
        with open(temporary, "w") as file:
            json.dump(record, file)
            file.flush()
            os.fsync(file.fileno())
        os.replace(temporary, f"product-{product}.json")
    except OSError as error:
        print(f"cannot save product {product}: {error}", flush=True)
        with suppress(OSError):
            os.unlink(temporary)
        raise
    os.fsync(directory)


def order(product, request):
    number, units = int(request["id"]), int(request["units"])
    with locked(product):
        record = load(product)
        if record["left"] < units:
            os.fsync(directory)
            raise Status(409, "out of stock")
        record["left"] -= units
        record["orders"].append([number, units])
        save(product, record)
    return {"left": record["left"]}


def show(product):
    with locked(product):
        os.fsync(directory)
        return load(product)


serve({"POST /orders": order, "GET /products": show})
