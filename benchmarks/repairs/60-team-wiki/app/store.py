"""Stores immutable blobs, and a catalog with the current blob of each page."""

import json
import logging

from database import Database
from web import HttpError, serve

SCHEMA = """
CREATE TABLE IF NOT EXISTS blobs (name TEXT PRIMARY KEY, content TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS catalog (page INTEGER PRIMARY KEY, blob TEXT NOT NULL);
"""

database = Database("store.db", SCHEMA)


def put_blob(blob, body):
    with database.transaction() as connection:
        connection.execute("INSERT INTO blobs VALUES (?, ?)", (str(blob), json.dumps(body["content"])))


def get_blob(blob):
    if not (rows := database.query("SELECT content FROM blobs WHERE name = ?", str(blob))):
        raise HttpError(404, "no such blob")
    return json.loads(rows[0][0])


def delete_blob(blob):
    with database.transaction() as connection:
        connection.execute("DELETE FROM blobs WHERE name = ?", (str(blob),))


def look_up(page):
    if not (rows := database.query("SELECT blob FROM catalog WHERE page = ?", page)):
        raise HttpError(404, "no such page")
    return int(rows[0][0])


def link(page, blob):
    """Returns the page's previous blob."""
    with database.transaction() as connection:
        previous = connection.execute("SELECT blob FROM catalog WHERE page = ?", (page,)).fetchone()
        connection.execute("REPLACE INTO catalog VALUES (?, ?)", (page, str(blob)))
    return int(previous[0]) if previous else None


logging.basicConfig(level=logging.INFO)
logging.info("store starting")
serve(
    {
        "PUT /blobs": put_blob,
        "GET /blobs": get_blob,
        "POST /deletions": delete_blob,
        "GET /catalog": look_up,
        "PUT /catalog": link,
    }
)
