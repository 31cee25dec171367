"""A task tracker with an HTTP API, on SQLite. The variable BUG plants one of five bugs (see README.md)."""

import json
import os
import re
import sqlite3
import threading
import time
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qs

BUG = os.environ.get("BUG", "")
PAGE_SIZE = 5
FIELDS = {"projects": ("name", "description", "owner"), "tasks": ("name", "status", "assignee")}
ROUTE = re.compile(r"(?:/projects/(?P<project>\d+)(?=/tasks))?/(?P<table>projects|tasks)(?:/(?P<id>\d+))?")

lock = threading.Lock()
database = sqlite3.connect("tracker.db", check_same_thread=False)
database.row_factory = sqlite3.Row
database.executescript("""
    PRAGMA locking_mode = EXCLUSIVE;
    PRAGMA journal_mode = WAL;
    PRAGMA synchronous = FULL;
    CREATE TABLE IF NOT EXISTS projects (id INTEGER PRIMARY KEY AUTOINCREMENT, project, name, description, owner);
    CREATE TABLE IF NOT EXISTS tasks (id INTEGER PRIMARY KEY AUTOINCREMENT, project, name, status, assignee);
    CREATE TABLE IF NOT EXISTS names (name PRIMARY KEY);
""")


class Refused(Exception):
    """The status and the message of an error response."""


@contextmanager
def transaction():
    with lock:
        try:
            yield
        finally:
            if BUG != "late-commit":
                database.commit()


def commit_every_second():
    while True:
        time.sleep(1)
        with lock:
            database.commit()


def ask_another_service():
    """Stands for a check of permissions, or a webhook."""
    time.sleep(0.05)


def find(table, project, item_id):
    row = database.execute(f"SELECT * FROM {table} WHERE id = ? AND project IS ?", (item_id, project)).fetchone()
    if row is None:
        raise Refused(404, "no such item")
    return dict(row)


def save(table, item):
    marks = ", ".join("?" * len(item))
    return database.execute(f"REPLACE INTO {table} ({', '.join(item)}) VALUES ({marks})", [*item.values()]).lastrowid


def check_name(table, name):
    """Projects have unique names."""
    if table == "projects" and database.execute("SELECT 1 FROM names WHERE name = ?", (name,)).fetchone():
        raise Refused(409, "the name is taken")


def reserve_name(table, name):
    if table == "projects":
        database.execute("REPLACE INTO names VALUES (?)", (name,))


def create(table, project, fields):
    if "name" not in fields:
        raise Refused(422, "name is required")
    with transaction():
        check_name(table, fields["name"])
        if BUG == "two-commits":
            reserve_name(table, fields["name"])
    ask_another_service()
    with transaction():
        if project is not None:
            find("projects", None, project)
        if BUG not in ("early-check", "two-commits"):
            check_name(table, fields["name"])
        reserve_name(table, fields["name"])
        return find(table, project, save(table, fields | {"project": project}))


def update(table, project, item_id, fields):
    if "name" in fields:
        raise Refused(422, "name cannot be changed")
    with transaction():
        before = find(table, project, item_id)
    ask_another_service()
    with transaction():
        try:
            current = find(table, project, item_id)
        except Refused:
            if BUG != "upsert":
                raise
            current = before
        save(table, (before if BUG == "overwrite" else current) | fields)
        return find(table, project, item_id)


def delete(table, project, item_id):
    with transaction():
        item = find(table, project, item_id)
        database.execute(f"DELETE FROM {table} WHERE id = ?", (item_id,))
        if table == "projects":
            database.execute("DELETE FROM tasks WHERE project = ?", (item_id,))
            database.execute("DELETE FROM names WHERE name = ?", (item["name"],))


def page(table, project, number):
    query = f"SELECT * FROM {table} WHERE project IS ? ORDER BY id LIMIT ? OFFSET ?"
    with lock:
        return [dict(row) for row in database.execute(query, (project, PAGE_SIZE, (number - 1) * PAGE_SIZE))]


def respond(method, target, body):
    path, _, query = target.partition("?")
    if path == "/openapi.json":
        return 200, json.loads(Path(__file__).with_name("openapi.json").read_text())
    if not (route := ROUTE.fullmatch(path)):
        raise Refused(404, "no such path")
    table = route["table"]
    project, item_id = (route[name] and int(route[name]) for name in ("project", "id"))
    fields = {name: value for name, value in body.items() if name in FIELDS[table]}
    match method, item_id is not None:
        case "POST", False:
            return 201, create(table, project, fields)
        case "GET", False:
            return 200, page(table, project, int(parse_qs(query).get("page", ["1"])[0]))
        case "GET", True:
            with lock:
                return 200, find(table, project, item_id)
        case "PATCH", True:
            return 200, update(table, project, item_id, fields)
        case "DELETE", True:
            return 200, delete(table, project, item_id)
    raise Refused(405, "no such method")


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def handle_request(self):
        body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "{}")
        try:
            status, answer = respond(self.command, self.path, body)
        except Refused as refusal:
            status, answer = refusal.args[0], {"error": refusal.args[1]}
        content = json.dumps(answer).encode()
        self.send_response_only(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_POST = do_PATCH = do_DELETE = handle_request  # noqa: N815


def main():
    if BUG == "late-commit":
        threading.Thread(target=commit_every_second, daemon=True).start()
    ThreadingHTTPServer.request_queue_size = 64
    ThreadingHTTPServer((os.environ["ADDRESS"], int(os.environ["PORT"])), Handler).serve_forever()


if __name__ == "__main__":
    main()
