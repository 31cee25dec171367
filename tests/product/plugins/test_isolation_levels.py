"""Every command on a transactional protocol: selecting a level, and the table of all levels."""

import json
import os
import re
import sys
from pathlib import Path

import pytest
import yaml

from tests.support import forking
from tests.support.supervised import needs_supervisor

pytestmark = needs_supervisor

LISTENER = 'import socket, time; s = socket.create_server(("", 7000)); time.sleep(1e6)'
SERVER = f"count: 1\ncommand: {sys.executable} -S -c '{LISTENER}'\n"
SHORT = ("--time", "1s")


@pytest.fixture
def splitbrain(tmp_path: Path):
    """Runs a command in a folder whose `db.yaml` has the given options."""
    package = tmp_path / "site" / "transactional-1.dist-info"
    package.mkdir(parents=True)
    (package / "METADATA").write_text("Metadata-Version: 2.1\nName: transactional\nVersion: 1\n")
    (package / "entry_points.txt").write_text("[splitbrain.protocols]\ntx = transactional_protocol:Transactional\n")
    source = Path(__file__).with_name("transactional_protocol.py")
    (package.parent / source.name).write_text(source.read_text())
    environment = {**os.environ, "PYTHONPATH": str(package.parent), "XDG_CACHE_HOME": str(tmp_path / "cache")}

    def command(*words: str, more: str = "", **options):
        client = json.dumps({"tx": options})
        (tmp_path / "db.yaml").write_text(f"{SERVER}client: {client}\n{more}")
        return forking.run("splitbrain", *words, env=environment, cwd=tmp_path)

    return command


def answer(done) -> dict:
    assert done.stdout, done.stderr
    return json.loads(done.stdout)


@pytest.mark.system
def test_a_run_is_judged_at_the_level_that_it_requests_and_replays_at_it(splitbrain, tmp_path: Path) -> None:
    done = splitbrain("run", "db.yaml:isolation=repeatable-read", *SHORT, "--keys", "4", "--rate", "300", "--seed", "1")
    assert done.returncode == 0, done.stderr
    assert "pass  snapshot-isolation:" in done.stdout
    assert "isolation: requested repeatable read; not refuted: snapshot isolation (G2-item)" in done.stdout
    [run] = (tmp_path / "runs" / "db").glob("2*")
    assert yaml.safe_load((run / "plan.yaml").read_text())["target"]["isolation"] == "repeatable-read"
    assert 'id="anomaly-1"' in (run / "report.html").read_text()
    assert answer(splitbrain("replay", str(run), "--json"))["isolation"]["model"] == "snapshot-isolation"


@pytest.mark.system
def test_the_claims_follow_the_strongest_level_that_the_server_accepts(splitbrain) -> None:
    found = answer(splitbrain("run", "db.yaml", *SHORT, "--json", refuses=["serializable"]))
    assert [claim["id"] for claim in found["claims"]] == ["snapshot-isolation"]
    refused = splitbrain("run", "db.yaml:isolation=serializable", refuses=["serializable"])
    assert refused.returncode == 2
    assert "does not accept the level serializable" in refused.stderr


@pytest.mark.system
def test_an_inconclusive_run_names_no_model(splitbrain) -> None:
    found = answer(splitbrain("run", "db.yaml", *SHORT, "--nemesis", "pause", "--interval", "1h", "--json"))
    assert (found["verdict"], found["isolation"]["model"]) == ("inconclusive", None)


def test_a_level_needs_a_protocol(splitbrain, tmp_path: Path) -> None:
    (tmp_path / "kv.yaml").write_text("command: sleep 100")
    done = splitbrain("run", "kv.yaml:isolation=serializable")
    assert done.returncode == 2
    assert "needs a `client` that names a protocol" in done.stderr


def campaign(splitbrain, *words: str, **options) -> dict:
    return answer(splitbrain("campaign", "db.yaml", *SHORT, "--blind", "--jobs", "1", "--json", *words, **options))


@pytest.mark.system
def test_a_campaign_covers_each_level_and_resumes(splitbrain, tmp_path: Path) -> None:
    """The file's own claim is about its own level."""
    given = {"refuses": ["read-committed"], "more": "claims: [{expect: serializable, nemeses: [pause]}]"}
    first = campaign(splitbrain, "--seeds", "1", "--nemesis", "none", **given)
    assert first["verdict"] == "inconclusive"
    assert [row["without_faults"]["is_tested"] for row in first["isolation"]] == [True, False]
    second = campaign(splitbrain, "--seeds", "1", "--nemesis", "none", **given)
    assert second["verdict"] == "pass"
    strong, weak = second["isolation"]
    assert [row["without_faults"]["model"] for row in (strong, weak)] == ["strict-serializable", "snapshot-isolation"]
    assert (weak["with_faults"]["is_tested"], weak["lost_writes"]["count"]) == (False, 0)
    [skew] = weak["anomalies"]
    assert "G2-item" in (tmp_path / "runs" / skew["run"] / "report.html").read_text()
    assert f'href="../../{skew["run"]}/report.html#isolation"' in (tmp_path / second["page"]).read_text()
    written = (tmp_path / answer(splitbrain("findings", "--json"))["isolation"]).read_text()
    [row, *_] = (line for line in written.splitlines() if line.startswith("| repeatable read |"))
    figures = [cell.partition(" · ")[0].strip() for cell in row.split("|")[2:-1]]  # the proofs follow each figure
    assert figures == ["snapshot isolation", "not tested", "0 without faults", "G2-item"]
    assert f"(../../{skew['run']}/report.html#isolation)" in row


@pytest.mark.system
def test_a_violation_stops_a_campaign_in_its_table_only_on_request(splitbrain) -> None:
    given = {"refuses": ["read-committed"], "pretends": "repeatable-read", "drops": 5}
    stopped = campaign(splitbrain, "--stop-on-violation", **given)
    assert (stopped["verdict"], stopped["runs"]) == ("fail", 1)
    found = campaign(splitbrain, "--seeds", "5", "--nemesis", "pause", **given)
    assert {failure["target"] for failure in found["failures"]} >= {"db"}
    for row in found["isolation"]:
        assert row["with_faults"]["is_tested"] and row["with_faults"]["faults"] == ["pause"]
        assert row["lost_writes"]["count"] and row["lost_writes"]["run"]


def test_each_level_is_printed_when_it_is_known(splitbrain) -> None:
    words = ("--blind", "--jobs", "1", "--json", "--seeds", "2", "--nemesis", "none")
    done = splitbrain("campaign", "db.yaml", *SHORT, *words, refuses=["read-committed"])
    assert len(answer(done)["isolation"]) == 2
    assert [line.split(" · ")[:2] for line in done.stderr.splitlines() if line.startswith("db at ")] == [
        ["db at serializable", "without faults: strict serializable"],
        ["db at repeatable read", "without faults: snapshot isolation"],
    ]


@pytest.mark.system
def test_the_levels_keep_a_share_of_the_search(splitbrain) -> None:
    found = campaign(splitbrain, "--seeds", "6", "--nemesis", "none", refuses=["read-committed"])
    assert [row["without_faults"]["seeds"] for row in found["isolation"]] == [[1, 3, 5, 6], [2, 4]]
    assert (found["verdict"], found["experiments"]["db"]["unaccounted_runs"]) == ("pass", 0)


@pytest.mark.system
def test_compare_tells_the_levels_of_one_file_apart(splitbrain) -> None:
    contenders = [f"db.yaml:isolation={level}" for level in ("serializable", "read-committed")]
    done = splitbrain("compare", *contenders, *SHORT, "--seeds", "1", "--jobs", "1", "--no-extra-runs")
    rows = [re.split(r"\s{2,}", line.strip()) for line in done.stdout.splitlines()]
    heading = rows.index(["store", "isolation requested", "isolation not refuted", "anomalies"])
    strong, weak = rows[heading + 1 : heading + 3]
    assert (strong[2], weak[2]) == ("strict serializable", "monotonic atomic view")
    assert "G-single-item" in weak[3]


@pytest.mark.system
def test_a_gate_names_its_cases_by_their_levels(splitbrain, tmp_path: Path) -> None:
    targets = [f"db.yaml:isolation={level}" for level in ("serializable", "repeatable-read")]
    claim = {"id": "order", "target": targets, "expect": "serializable", "time": "1s", "seeds": 1}
    claim["workload"] = {"name": "append", "keys": 4, "rate": 300}
    (tmp_path / "claims.yaml").write_text(json.dumps({"claims": [claim]}))
    found = answer(splitbrain("gate", "claims.yaml", "--jobs", "1", "--json"))
    assert {case["name"]: case["verdict"] for case in found["cases"]} == {
        "order/db(isolation=serializable)": "pass",
        "order/db(isolation=repeatable-read)": "fail",
    }
