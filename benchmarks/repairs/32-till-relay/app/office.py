"""Collects the sales of all tills. A till may send a batch more than once."""

from database import Database
from web import serve

SCHEMA = """
CREATE TABLE IF NOT EXISTS sales (
    till TEXT NOT NULL,
    number INTEGER NOT NULL,
    shop INTEGER NOT NULL,
    sale INTEGER NOT NULL,
    PRIMARY KEY (till, number)
);
"""

database = Database("office.db", SCHEMA)


def receive(batch):
    rows = [(batch["till"], *row) for row in batch["rows"]]
    with database.transaction() as connection:
        connection.executemany("INSERT OR IGNORE INTO sales VALUES (?, ?, ?, ?)", rows)


def sales_of(shop):
    return [sale for (sale,) in database.query("SELECT sale FROM sales WHERE shop = ?", shop)]


serve({"POST /batches": receive, "GET /sales": sales_of})
