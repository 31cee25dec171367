"""Accepts photos, and hands them to workers. An album shows the photos that have a thumbnail."""

import time
from threading import Lock

from database import Database
from web import serve

BATCH_SIZE = 25
CLAIM_SECONDS = 3
SCHEMA = """
CREATE TABLE IF NOT EXISTS jobs (id INTEGER PRIMARY KEY AUTOINCREMENT, album INTEGER NOT NULL, photo NOT NULL);
CREATE TABLE IF NOT EXISTS thumbnails (album INTEGER, photo, digest TEXT NOT NULL, PRIMARY KEY (album, photo));
"""

database = Database("gallery.db", SCHEMA)
claims_lock = Lock()
claimed_until = {}


def upload(album, photo):
    with database.transaction() as connection:
        connection.execute("INSERT INTO jobs (album, photo) VALUES (?, ?)", (album, photo))


def claim():
    with claims_lock:
        rows = database.query("SELECT id, album, photo FROM jobs ORDER BY id")
        now = time.monotonic()
        jobs = [row for row in rows if claimed_until.get(row[0], 0) <= now][:BATCH_SIZE]
        for job, _, _ in jobs:
            claimed_until[job] = now + CLAIM_SECONDS
    return jobs


def settle(report):
    if not report["retry"]:
        with database.transaction() as connection:
            connection.executemany("DELETE FROM jobs WHERE id = ?", [(job,) for job in report["jobs"]])
    with claims_lock:
        for job in report["jobs"]:
            claimed_until.pop(job, None)


def store_thumbnails(rows):
    with database.transaction() as connection:
        connection.executemany("REPLACE INTO thumbnails VALUES (?, ?, ?)", rows)


def photos_of(album):
    return [photo for (photo,) in database.query("SELECT photo FROM thumbnails WHERE album = ?", album)]


serve(
    {
        "POST /albums": upload,
        "GET /albums": photos_of,
        "POST /claims": claim,
        "POST /reports": settle,
        "PUT /thumbnails": store_thumbnails,
    }
)
