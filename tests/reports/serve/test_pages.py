"""The pages, as a plain client gets them from a real server."""

import io
import json
import signal
import socket
import sys
import time
import zipfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from process_tree import children

from splitbrain.harness.history.history import History
from splitbrain.reports.serve.store import RunName, Store
from splitbrain.reports.serve.stored_runs import current_report
from tests.reports import answers
from tests.reports.serve.folders import Answer, Server, judged, whole
from tests.support import forking

pytestmark = pytest.mark.system

RAFT, LEADERS = "20260102T030405-7", "20260103T030405-7"
RUN = f"/runs/raft/{RAFT}"


@pytest.fixture(scope="module")
def root(tmp_path_factory: pytest.TempPathFactory) -> Path:
    root = tmp_path_factory.mktemp("runs")
    whole(root, RAFT)
    whole(root, LEADERS, fails=True)
    for number in range(60):
        judged(root, "etcd", f"20260101T0000{number:02}-{number}")
    (root / "gates").mkdir()
    shown = {
        "seed": 3,
        "anomaly": "lost-update",
        "message": "two were told ok",
        "witness": ["read 1"],
        "command": "splitbrain run raft",
        "run": f"elsewhere/runs/raft/{RAFT}",
        "fingerprint": "f",
    }
    case = answers.case("fail", name="held", why="it broke", runs=3, shown=shown)
    answer = answers.answer(case)
    (root / "gates" / "claims.json").write_text(json.dumps(answer), encoding="utf-8")
    (root / "gates" / "torn.json").write_text('{"verdict":', encoding="utf-8")
    (root / "compare-raft-etcd-7.html").write_text("<!doctype html><title>compared</title>", encoding="utf-8")
    return root


@pytest.fixture(scope="module")
def server(root: Path) -> Iterator[Server]:
    with Server(root) as server:
        until(lambda: "Still reading" not in server.get("/").text)
        yield server


def until(done: object, seconds: float = 60.0) -> None:
    """Waits until `done()`."""
    assert callable(done)
    deadline = time.monotonic() + seconds
    while not done():
        assert time.monotonic() < deadline, "it never came"
        time.sleep(0.05)


def rows(answer: Answer) -> list[str]:
    """The targets that a list shows, in order."""
    assert answer.status == 200
    return [row.all("th")[0].text.strip() for row in answer.page.one("table").one("tbody").all("tr")]


def test_the_index_has_a_line_for_each_command(server: Server) -> None:
    groups = server.get("/").page.all("li", class_="invocation")
    names = [group.one("span", class_="invocation-name").text for group in groups]
    assert names == ["Other runs of multi-leader", "splitbrain gate claims", "Other runs of etcd"]
    run, gate, others = (str(group.one("a", class_="invocation-result").attributes["href"]) for group in groups)
    assert (run, gate) == (f"/runs/multi-leader/{LEADERS}", "/gates/claims")
    assert rows(server.get(others + "&page=2")) == ["etcd"] * 10
    assert "No matching runs" in server.get("/?group=gone").text


def test_the_list_of_runs(server: Server) -> None:
    answer = server.get("/?group=all")
    assert answer.page.one("h1").text == "62 runs, 1 failed"
    shown = rows(answer)
    assert (len(shown), shown[:2]) == (50, ["multi-leader", "raft"])
    assert "1 to 50 of 62 runs" in answer.text


def test_filters_and_pages_are_links_and_forms(server: Server) -> None:
    assert rows(server.get("/?q=&target=&verdict=fail")) == ["multi-leader"]
    assert rows(server.get("/?target=etcd&page=2")) == ["etcd"] * 10
    assert rows(server.get("/?q=raft+linearizable&workload=register"))[-1] == "etcd"
    first = server.get("/?group=all").page
    [following] = first.all("a", rel="next")
    assert rows(server.get(str(following.attributes["href"]))) == ["etcd"] * 12
    assert server.get("/?target=nobody").page.all("div", class_="empty")


def test_a_run(server: Server) -> None:
    page = server.get(RUN).page
    assert page.one("h1").text == "raft"
    links = [str(link.attributes["href"]) for link in page.all("a", class_="button")]
    assert f"/files/raft/{RAFT}/report.html" in links
    for link in links:
        assert server.get(link).status == 200, link


def test_the_report_has_no_origin_and_no_script_but_ours(server: Server, root: Path) -> None:
    answer = server.get(f"/files/raft/{RAFT}/report.html")
    assert answer.body == (root / "raft" / RAFT / "report.html").read_bytes()
    policy = answer.headers["content-security-policy"]
    assert policy.startswith("sandbox allow-scripts") and "allow-same-origin" not in policy
    assert "'unsafe-inline'" not in policy.partition("script-src")[2].partition(";")[0]
    assert "default-src 'none'" in policy


def test_the_report_of_an_earlier_release_gets_the_current_layout(tmp_path: Path) -> None:
    earlier = "<title>earlier</title><script>another()</script>"
    for run in (whole(tmp_path, RAFT), judged(tmp_path, "raft", "incomplete")):
        (run / "report.html").write_text(earlier)
    with Server(tmp_path) as server:
        assert server.get(f"/files/raft/{RAFT}/report.html").page.all("section", id="verdict")
        assert server.get("/files/raft/incomplete/report.html").text == earlier
    assert (tmp_path / "raft" / RAFT / "report.html").read_text() == earlier


def test_showing_a_run_imports_no_module_that_its_plan_names(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "named_in_a_plan.py").touch()
    monkeypatch.syspath_prepend(tmp_path)
    plan = whole(tmp_path, RAFT) / "plan.yaml"
    plan.write_text(plan.read_text().replace("raft", "named_in_a_plan:Store"))
    assert current_report(Store(tmp_path), RunName("raft", RAFT), b"earlier") != b"earlier"
    assert "named_in_a_plan" not in sys.modules


def test_comparisons_that_lie_in_the_folder(server: Server) -> None:
    assert "raft-etcd-7" in server.get("/compare").text
    assert server.get("/files/compare-raft-etcd-7.html").headers["content-security-policy"].startswith("sandbox")
    for name in ("verdict.json", "compare-..html", "compare-none.html"):
        assert server.get(f"/files/{name}").status == 404


def test_runs_side_by_side(server: Server) -> None:
    page = server.get(f"/compare?run=raft/{RAFT}&run=multi-leader/{LEADERS}").page
    heads = [head.text.split()[0] for head in page.one("table", class_="matrix").one("thead").all("th")]
    assert heads == ["Run", "raft", "multi-leader"]
    assert len(page.all("svg", class_="chart")) == 6
    assert server.get(f"/compare?run=raft/{RAFT}").status == 422
    assert server.get("/compare?run=../../etc&run=a/b").status == 404


def test_trends(server: Server) -> None:
    assert rows(server.get("/trends?target=etcd")) == ["raft-available", "raft-linearizable"]
    page = server.get("/trends?target=etcd&claim=raft-available").page
    assert len(page.all("svg", class_="chart")) == 2
    table = page.one("table").one("tbody").all("tr")
    assert len(table) == 60
    assert "99.50 %" in table[0].text
    assert len(page.all("a", href="/runs/etcd/20260101T000059-59")) == 2  # a mark in the chart, a row in the table
    assert server.get("/trends?target=nothing").page.all("div", class_="empty")


def test_gates(server: Server) -> None:
    text = server.get("/gates").page.one("table").text
    assert "claims" in text and "torn" in text and "unreadable" in text
    page = server.get("/gates/claims").page
    assert "two were told ok" in page.text
    proofs = page.one("td", **{"data-label": "Proof"})
    assert proofs.one("a").attributes["href"] == f"/files/raft/{RAFT}/report.html"
    assert "torn.json:1: invalid JSON" in server.get("/gates/torn").page.text
    assert server.get("/gates/none").status == 404


@pytest.mark.parametrize("form", ["arrow", "jsonl", "edn"])
def test_a_history_can_be_taken_away_in_any_format(server: Server, root: Path, tmp_path: Path, form: str) -> None:
    answer = server.get(f"{RUN}/history.{form}")
    assert answer.headers["content-disposition"] == f'attachment; filename="raft-{RAFT}.{form}"'
    (tmp_path / f"taken.{form}").write_bytes(answer.body)
    taken, kept = History.read(tmp_path / f"taken.{form}"), History.read(root / "raft" / RAFT / "history.arrow")
    assert len(taken) == len(kept)
    assert taken[100] == kept[100]


def test_a_folder_can_be_taken_away(server: Server, root: Path) -> None:
    with zipfile.ZipFile(io.BytesIO(server.get(f"{RUN}/folder.zip").body)) as archive:
        assert archive.testzip() is None
        for name in ("history.arrow", "plan.yaml", "report.html", "verdict.json"):
            assert archive.read(f"{RAFT}/{name}") == (root / "raft" / RAFT / name).read_bytes()


def test_a_run_is_judged_again(server: Server, root: Path) -> None:
    before = (root / "raft" / RAFT / "verdict.json").read_text()
    answer = server.post(f"{RUN}/check")
    assert (answer.status, answer.headers["location"]) == (303, RUN)
    until(lambda: "Judged again" in server.get(RUN).text)
    after = json.loads((root / "raft" / RAFT / "verdict.json").read_text())
    assert after != json.loads(before)
    assert [claim["id"] for claim in after["claims"]] == ["linearizable"]


def test_only_what_was_recorded_can_be_judged(server: Server) -> None:
    answer = server.post("/runs/etcd/20260101T000000-0/check")
    assert (answer.status, "no plan.yaml" in answer.text) == (409, True)
    assert server.post("/runs/etcd/nothing/check").status == 404
    assert server.get(f"{RUN}/check").status == 405


@pytest.mark.parametrize(
    "path",
    [
        "/runs/..%2f..%2fetc/passwd",
        "/runs/%2e%2e/%2e%2e",
        "/runs/raft/%00",
        "/runs/raft/" + "x" * 300,
        "/files/../../../etc/passwd",
        "/files/..%2f..%2fsecret/x/report.html",
        "/files/%2e%2e%2fcompare-x.html",
        "/gates/..%2f..%2fraft",
        f"{RUN}/history.exe",
        "/static/../../etc/passwd",
        "/runs/raft/\\..\\..",
        "/runs/%ff%fe/x",
    ],
)
def test_no_path_leads_out_and_none_is_a_defect(server: Server, path: str) -> None:
    answer = server.get(path)
    assert answer.status == 404
    assert "root:" not in answer.text
    assert "Traceback" not in answer.text


def test_garbage_for_a_request_harms_nobody(server: Server) -> None:
    host, _, port = server.host.partition(":")
    for garbage in (b"\0" * 64, b"GET / HTTP/9.9\r\n\r\n", b"GET / HTTP/1.1\r\nHost: " + b"a" * 100_000):
        with socket.create_connection((host, int(port)), timeout=60) as raw:
            raw.sendall(garbage)
            raw.shutdown(socket.SHUT_WR)
            while raw.recv(1 << 16):
                pass
    assert server.get("/").status == 200


@pytest.mark.long
def test_two_servers_over_one_folder_and_an_end_by_ctrl_c(root: Path) -> None:
    with Server(root) as one, Server(root) as two:
        assert one.host != two.host
        assert one.get("/gates").status == two.get("/gates").status == 200
        code, errors = one.end(signal.SIGINT)
        assert (code, errors) == (0, "")
        assert two.get(RUN).status == 200


@pytest.mark.long
@pytest.mark.parametrize(
    ("words", "told"),
    [
        (["--runs", "nowhere"], "nowhere is not a directory; expected a runs directory"),
        (["--host", "no such name"], "cannot listen on no such name, port 8000: "),
        (["--port", "taken"], "Address already in use; use --port 0 for any free port"),
    ],
)
def test_what_cannot_be_served_is_one_message(server: Server, tmp_path: Path, words: list[str], told: str) -> None:
    (tmp_path / "runs").mkdir()
    words = [word.replace("taken", server.host.partition(":")[2]) for word in words]
    done = forking.run("splitbrain", "serve", *words, cwd=tmp_path)
    assert (done.returncode, done.stdout, told in done.stderr) == (2, "", True), done.stderr
    assert len(done.stderr.splitlines()) == 1


@pytest.mark.long
def test_an_end_does_not_wait_for_who_does_not_read(tmp_path: Path) -> None:
    with (judged(tmp_path, "raft", RAFT) / "history.arrow").open("wb") as file:
        file.truncate(200 << 20)
    with Server(tmp_path) as server:
        host, _, port = server.host.partition(":")
        with socket.create_connection((host, int(port)), timeout=60) as raw:
            raw.sendall(f"GET {RUN}/history.arrow HTTP/1.1\r\nHost: {server.host}\r\n\r\n".encode())
            assert raw.recv(12) == b"HTTP/1.1 200"
            code, errors = server.end(signal.SIGTERM)
            assert (code, "Traceback" in errors) == (0, False), errors


@pytest.mark.long
@pytest.mark.spawned_workers
@pytest.mark.linux
def test_a_worker_ends_with_the_server(root: Path) -> None:
    with Server(root) as server:
        server.post(f"{RUN}/check")
        until(lambda: "Judged again" in server.get(RUN).text)
        workers = children(server.process.pid)
        assert workers
        assert server.end(signal.SIGTERM)[0] == 0
        until(lambda: not any(Path(f"/proc/{worker}").exists() for worker in workers))
