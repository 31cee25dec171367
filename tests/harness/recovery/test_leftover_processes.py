"""A process that outlives its node's failed program, as Erlang's `epmd` does, does not prevent a restart."""

from pathlib import Path

import pytest

from splitbrain import run
from tests.support.supervised import needs_supervisor

SERVER = """
import http.server, os, threading

if not os.path.exists("started"):
    open("started", "w").close()
    threading.Timer(3, os._exit, [1]).start()
values = {}

class Handler(http.server.BaseHTTPRequestHandler):
    def reply(self, status, body=b""):
        self.send_response(status)
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        self.reply(200, values[self.path]) if self.path in values else self.reply(404)

    def do_PUT(self):
        values[self.path] = self.rfile.read(int(self.headers["Content-Length"]))
        self.reply(200)

http.server.HTTPServer((os.environ["ADDRESS"], 8080), Handler).serve_forever()
"""


@pytest.mark.parametrize(
    "cluster",
    [
        pytest.param("sim", marks=[needs_supervisor, pytest.mark.system]),
        pytest.param("process", marks=pytest.mark.process),
    ],
)
def test_the_watchdog_restarts_a_node_that_has_left_a_process_behind(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, cluster: str
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("server.py").write_text(SERVER)
    Path("kv.yaml").write_text("command: sh -c 'setsid sleep 9999 & exec python3 {folder}/server.py'")
    load = {"workload": {"name": "read-write", "rate": 10}, "concurrency": 1, "time": "8s", "settle": 0, "patience": 0}
    outcome = run("kv.yaml", cluster=cluster, nodes=1, watchdog=True, expect=["no-crash"], seed=1, **load)
    [restart] = (op for op in outcome.history if op.f == "restart" and op.type.label != "invoke")
    assert restart.value["nodes"]["n1"]["status"] == "applied"
