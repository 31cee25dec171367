"""Updates two fields of a user at the same time, and as a control in turn."""

import json
import os
import shutil
import subprocess
from base64 import b64encode
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from benchmarks.systems.findings.loopback import HOST, free_port, request, running

PROGRAM = Path(__file__).parent / "env/bin/miniflux"
POSTGRESQL = Path("/usr/lib/postgresql/15/bin")
TRIES = 200


@contextmanager
def database(folder: str) -> Iterator[str]:
    """Runs PostgreSQL, which refuses to run as root, and yields its URL."""
    port, user = free_port(), "nobody" if os.geteuid() == 0 else None
    if user:
        shutil.chown(folder, user)

    def run(program: str, *arguments: str) -> None:
        command = [POSTGRESQL / program, "-D", "data", *arguments]
        subprocess.run(command, cwd=folder, user=user, check=True, stdout=subprocess.DEVNULL)

    run("initdb", "--no-sync", "-U", "postgres", "-A", "trust", "-E", "UTF8")
    run("pg_ctl", "start", "-l", "log", "-o", f"-h {HOST} -p {port} -k ''")
    try:
        yield f"postgres://postgres@{HOST}:{port}/postgres?sslmode=disable"
    finally:
        run("pg_ctl", "stop", "-m", "immediate")


class Api:
    """The API, as the administrator. It uses a token, because checking a password for each request is slow."""

    def __init__(self, port: int) -> None:
        self.port = port
        self.headers = {"Authorization": f"Basic {b64encode(b'tester:tester-pass').decode()}"}
        self.headers = {"X-Auth-Token": self.call("POST", "/v1/api-keys", {"description": "test"})["token"]}

    def call(self, method: str, path: str, fields: dict | None = None) -> dict:
        status, body = request(self.port, method, path, fields and json.dumps(fields), self.headers)
        assert status in (200, 201), body
        return json.loads(body)


def stays_administrator(api: Api, user: str, threads: int) -> bool:
    """Revokes a user's rights and changes the stylesheet. Returns whether the user still has the rights."""
    api.call("PUT", user, {"is_admin": True})
    with ThreadPoolExecutor(threads) as pool:
        list(pool.map(lambda fields: api.call("PUT", user, fields), [{"is_admin": False}, {"stylesheet": "p {}"}]))
    return api.call("GET", user)["is_admin"]


with TemporaryDirectory() as folder, database(folder) as url:
    port = free_port()
    settings = {
        "DATABASE_URL": url,
        "LISTEN_ADDR": f"{HOST}:{port}",
        "DISABLE_SCHEDULER_SERVICE": "1",
        "RUN_MIGRATIONS": "1",
        "CREATE_ADMIN": "1",
        "ADMIN_USERNAME": "tester",
        "ADMIN_PASSWORD": "tester-pass",
    }
    with running([PROGRAM], port, env=settings):
        api = Api(port)
        created = api.call("POST", "/v1/users", {"username": "other", "password": "other-pass"})
        for manner, threads in (("at the same time", 2), ("in turn", 1)):
            is_lost = any(stays_administrator(api, f"/v1/users/{created['id']}", threads) for _ in range(TRIES))
            print(f"updates {manner}: `is_admin: false` was {'lost' if is_lost else f'kept in all {TRIES} tries'}")
