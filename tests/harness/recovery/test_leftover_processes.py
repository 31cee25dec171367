"""A process that outlives its node's failed program, as Erlang's `epmd` does, does not prevent a restart.

It gets the time to write the program's last words, and the node's test commands do not end with it.
"""

from pathlib import Path

import pytest

from splitbrain import run
from tests.support.supervised import needs_supervisor

SERVER = """
import http.server, os, threading

if not os.path.exists("started"):
    open("started", "w").close()
    threading.Timer(3, lambda: (os.write(2, b"FATAL: out of luck\\n"), os._exit(1))).start()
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

LOAD = {"workload": {"name": "read-write", "rate": 10}, "concurrency": 1, "settle": 0, "patience": 0}

on_both_clusters = pytest.mark.parametrize(
    "cluster",
    [
        pytest.param("sim", marks=[needs_supervisor, pytest.mark.system]),
        pytest.param("process", marks=pytest.mark.process),
    ],
)


@on_both_clusters
def test_the_watchdog_restarts_a_node_that_has_left_a_process_behind(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, cluster: str
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("server.py").write_text(SERVER)
    Path("kv.yaml").write_text("command: sh -c 'setsid sleep 9999 & exec python3 {folder}/server.py'")
    outcome = run("kv.yaml", cluster=cluster, nodes=1, watchdog=True, expect=["no-crash"], seed=1, time="8s", **LOAD)
    [restart] = (op for op in outcome.history if op.f == "restart" and op.type.label != "invoke")
    assert restart.value["nodes"]["n1"]["status"] == "applied"


@on_both_clusters
def test_a_logger_writes_the_last_words_and_a_test_command_goes_on(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, cluster: str
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("server.py").write_text(SERVER)
    Path("start.sh").write_text("""
        setsid sleep 9999 &
        exec python3 $1/server.py 2> >(while read -r line; do sleep 0.02; echo "$line"; done)
    """)
    Path("kv.yaml").write_text("""
        command: bash {folder}/start.sh {folder}
        test: [{command: "sh -c 'sleep 5; exit 7'", when: once}]
    """)
    outcome = run("kv.yaml", cluster=cluster, nodes=1, expect=["exit-codes"], seed=1, time="6s", settle=0, patience=0)
    log = (outcome.folder.logs / "n1" / "kv.log").read_text()
    assert ("FATAL: out of luck" in log, outcome.claims[0].verdict.value) == (True, "fail"), outcome.claims[0].why
