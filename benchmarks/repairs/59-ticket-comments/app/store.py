"""Stores JSON documents with a revision, and grants locks on them."""

import json
import logging
import time
from threading import Lock

from database import Database
from web import HttpError, serve

SCHEMA = "CREATE TABLE IF NOT EXISTS documents (id INTEGER PRIMARY KEY, revision INTEGER NOT NULL, text TEXT NOT NULL);"
LOCK_SECONDS = 0.5

database = Database("store.db", SCHEMA)
guard = Lock()
locks = {}


def holder(document):
    owner, expiry = locks.get(document, (None, 0))
    return owner if time.monotonic() < expiry else None


def lock(document, owner):
    with guard:
        if holder(document) is not None:
            raise HttpError(409, "locked")
        locks[document] = (owner, time.monotonic() + LOCK_SECONDS)


def unlock(document, owner):
    with guard:
        if holder(document) == owner:
            del locks[document]


def get(document):
    rows = database.query("SELECT revision, text FROM documents WHERE id = ?", document)
    revision, text = rows[0] if rows else (0, "null")
    return {"revision": revision, "content": json.loads(text)}


def put(document, body):
    with database.transaction() as connection:
        [revision] = connection.execute("SELECT revision FROM documents WHERE id = ?", (document,)).fetchone() or [0]
        text = json.dumps(body["content"])
        connection.execute("REPLACE INTO documents VALUES (?, ?, ?)", (document, revision + 1, text))


logging.basicConfig(level=logging.INFO)
logging.info("store starting")
serve({"POST /lock": lock, "POST /unlock": unlock, "GET /documents": get, "PUT /documents": put})
