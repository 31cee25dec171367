"""Keeps the stock of parts. An order that is sent again is recorded only once."""

from database import Database
from web import HttpError, serve

INITIAL_STOCK = 40
SCHEMA = """
CREATE TABLE IF NOT EXISTS orders (
    part INTEGER NOT NULL,
    id INTEGER NOT NULL,
    units INTEGER NOT NULL,
    PRIMARY KEY (part, id)
) WITHOUT ROWID;
"""
ORDERS_OF_PART = "SELECT id, units FROM orders WHERE part = ?"

database = Database("warehouse.db", SCHEMA)


def units_left(orders):
    return INITIAL_STOCK - sum(units for _, units in orders)


def reserve(part, order):
    with database.transaction() as connection:
        orders = connection.execute(ORDERS_OF_PART, (part,)).fetchall()
        if order["id"] in dict(orders):
            return
        if units_left(orders) < order["units"]:
            raise HttpError(409, "out of stock")
        connection.execute("INSERT INTO orders VALUES (?, ?, ?)", (part, order["id"], order["units"]))


def stock(part):
    orders = database.query(ORDERS_OF_PART, part)
    return {"left": units_left(orders), "orders": orders}


serve({"POST /reservations": reserve, "GET /stock": stock})
