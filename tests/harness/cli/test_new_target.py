"""`splitbrain new target`: what it writes builds as it says, runs, and gets a verdict."""

import json
import re
import shlex
import subprocess
from pathlib import Path

import click
import pytest
import yaml

from splitbrain.harness.cli import declarations
from splitbrain.harness.cli.new import CLIENTS, SERVERS, write_project
from tests.harness.cli.conftest import Splitbrain
from tests.support.supervised import needs_supervisor
from tests.support.tiers import needs

COMPILERS = {"go": "go", "rust": "rustc", "java": "javac", "node": "node", "python": "python3"}
BOTH = [(language, "http") for language in SERVERS] + [(language, "json-lines") for language in CLIENTS]


@pytest.mark.long(but=["python-json-lines"])
@needs_supervisor
@pytest.mark.parametrize(
    ("language", "client"),
    [pytest.param(*both, marks=needs(COMPILERS[both[0]]), id="-".join(both)) for both in [*BOTH, ("go", "python")]],
)
def test_a_template_builds_runs_and_gets_a_verdict(splitbrain: Splitbrain, language: str, client: str) -> None:
    made = splitbrain("new", "target", "kv", "--language", language, "--client", client)
    assert made.returncode == 0, made.stderr
    _, *builds, run = map(str.strip, made.stdout.partition("next steps:")[2].strip().splitlines())
    splitbrain.folder /= "kv"
    for build in builds:
        subprocess.run(shlex.split(build), cwd=splitbrain.folder, check=True)
    assert run == "splitbrain test kv.yaml"
    small = ("--nodes", "3", "--concurrency", "3", "--time", "4s", "--seed", "1")
    done = splitbrain("run", "kv.yaml", "--nemesis", "partition", "--interval", "1s", *small)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "pass  kv: workload read-write" in done.stdout
    assert splitbrain("lint", "claims.yaml").returncode == 0


@pytest.mark.long
@needs("go")
@pytest.mark.parametrize(
    "cluster", [pytest.param(name, marks=getattr(pytest.mark, name)) for name in ("process", "docker")]
)
def test_the_client_in_go_runs_on_real_nodes(splitbrain: Splitbrain, cluster: str) -> None:
    assert splitbrain("new", "target", "kv", "--language", "go", "--client", "json-lines").returncode == 0
    splitbrain.folder /= "kv"
    for program in (SERVERS["go"], CLIENTS["go"]):
        subprocess.run(shlex.split(program.build), cwd=splitbrain.folder, check=True)
    small = ("--nodes", "3", "--concurrency", "3", "--time", "4s", "--seed", "1")
    done = splitbrain("run", "kv.yaml", "--cluster", cluster, *small)
    assert done.returncode == 0 and f"--cluster {cluster}, seed" in done.stdout, done.stdout + done.stderr


def test_a_server_of_ones_own_gets_the_other_files(splitbrain: Splitbrain) -> None:
    (splitbrain.folder / "server").write_text("")
    done = splitbrain("new", "target", "kv", "--command", "./server --listen {address}:{port}")
    assert done.returncode == 0, done.stderr
    written = yaml.safe_load((splitbrain.folder / "kv" / "kv.yaml").read_text())
    assert written["command"] == "../server --listen {address}:{port}"
    names = sorted(path.name for path in (splitbrain.folder / "kv").iterdir())
    assert names == [".github", ".gitignore", "claims.yaml", "kv.yaml"]


@pytest.mark.parametrize(
    ("arguments", "count"),
    [
        ("{port} {data}/notes.db", 1),
        ("--id {number} --name {name} --listen {address}:{port}", 1),
        ("--log {data}/n1.log --region eu-n1", 1),
        ("--peers {peers}", None),
        ("--members={nodes}", None),
        ("--join {first}", None),
        ("--join n1:7000", None),
        ("--join=http://n1:7000", None),
        ("--peers ${PEERS}", None),
    ],
)
def test_only_a_command_that_names_peers_gets_a_cluster(tmp_path: Path, arguments: str, count: int | None) -> None:
    printed = write_project(tmp_path / "kv", "python", "http", f"server {arguments}")
    assert yaml.safe_load((tmp_path / "kv" / "kv.yaml").read_text()).get("count") == count
    assert ("partition" in (tmp_path / "kv" / "claims.yaml").read_text()) == (count is None)
    assert ("one node" in printed) == (count == 1)
    assert printed.endswith("splitbrain test kv.yaml")


@pytest.mark.parametrize("client", ["http", "redis"])
def test_the_claims_of_a_single_server_are_valid(splitbrain: Splitbrain, client: str) -> None:
    assert splitbrain("new", "target", "kv", "--command", "sleep {port}", "--client", client).returncode == 0
    done = splitbrain("lint", "kv/claims.yaml", "kv/kv.yaml")
    assert done.returncode == 0, done.stderr


def test_a_command_arrives_in_the_target_file_as_typed(tmp_path: Path) -> None:
    command = "server --header 'a: b' --channel '#1'"
    write_project(tmp_path / "kv", "python", "http", command)
    assert yaml.safe_load((tmp_path / "kv" / "kv.yaml").read_text())["command"] == command


@pytest.mark.system
def test_a_folder_that_is_there_is_left_alone(splitbrain: Splitbrain, tmp_path: Path) -> None:
    (splitbrain.folder / "kv").mkdir()
    done = splitbrain("new", "target", "kv")
    assert done.returncode == 2 and "kv already exists" in done.stderr
    assert not list((splitbrain.folder / "kv").iterdir())


def test_a_tcp_server_of_ones_own_gets_only_the_client(tmp_path: Path) -> None:
    write_project(tmp_path / "mq", "python", "http", "server --peers {peers}", kind="tcp")
    settings = yaml.safe_load((tmp_path / "mq" / "mq.yaml").read_text())
    assert settings["command"] == "server --peers {peers}" and "count" not in settings
    assert [file.name for file in (tmp_path / "mq").rglob("*.py")] == ["client.py"]


@pytest.mark.parametrize(
    ("options", "advice"),
    [
        ("--kind tcp --language go", "--client json-lines"),
        ("--kind tcp --client redis", "leave out --client"),
        ("--kind job-queue --from compose.yaml", "--client python"),
        ("--kind job-queue --command worker", "leave out --command"),
    ],
)
def test_a_kind_refuses_an_option_that_it_would_ignore(tmp_path: Path, options: str, advice: str) -> None:
    with pytest.raises(click.UsageError, match=advice):
        declarations.new_target.main([str(tmp_path / "new"), *options.split()], standalone_mode=False)
    assert not list(tmp_path.iterdir())


def with_planted_bug(source: str) -> str:
    """Does what a starter's comment suggests."""
    source = re.sub(r".*# To plant a bug, remove this line.*\n", "", source)
    return re.sub(r"(# To plant a bug, swap the next two lines.*\n)(.*\n)(.*\n)", r"\1\3\2", source)


@pytest.mark.long
@needs_supervisor
@pytest.mark.parametrize(
    ("kind", "file", "claim", "step"),
    [
        pytest.param("tcp", "server.py", "linearizable", "without a sync", id="tcp"),
        pytest.param("job-queue", "jobqueue.py", "set-final", "`ACK record", id="job-queue"),
    ],
)
def test_a_starter_passes_until_it_has_the_bug_that_its_comment_suggests(
    splitbrain: Splitbrain, kind: str, file: str, claim: str, step: str
) -> None:
    assert splitbrain("new", "target", "own", "--kind", kind).returncode == 0
    assert splitbrain("lint", "own/claims.yaml").returncode == 0
    search = ("test", "own/own.yaml", "--jobs", "1", "--seeds", "1")
    done = splitbrain(*search)
    assert done.returncode == 0, done.stdout + done.stderr
    source = splitbrain.folder / "own" / file
    source.write_text(with_planted_bug(source.read_text()))
    done = splitbrain(*search)
    assert done.returncode == 1, done.stdout + done.stderr
    assert step in done.stdout and re.search(rf"claim: +{claim}", done.stdout), done.stdout


def shorten_claims(project: Path) -> None:
    claims = yaml.safe_load((project / "claims.yaml").read_text())
    claims["defaults"] |= {"nodes": 3, "seeds": 3, "workload": {"name": "read-write", "rate": 20}}
    (project / "claims.yaml").write_text(yaml.safe_dump(claims))


@pytest.mark.long
@needs_supervisor
def test_the_generated_claims_find_a_missing_sync_and_name_a_crash(splitbrain: Splitbrain) -> None:
    assert splitbrain("new", "target", "kv").returncode == 0
    server = splitbrain.folder / "kv" / "server.py"
    source = server.read_text().replace("os.fsync(", "str(")
    source = source.replace("HTTPConnection(first, int(port))", "HTTPConnection(first, int(port), timeout=0.5)")
    reply = "self.reply(502, str(problem).encode())"
    server.write_text(source.replace(reply, f"os._exit(1) if isinstance(problem, TimeoutError) else {reply}"))
    shorten_claims(server.parent)
    partitioned, crashed = splitbrain.json("gate", "kv/claims.yaml", "--only", "linearizable")["cases"]
    assert (partitioned["verdict"], partitioned["shown"]["anomaly"]) == ("fail", "crash")
    assert crashed["verdict"] == "fail"


@pytest.mark.long
@needs_supervisor
@needs("redis-server")
def test_the_generated_gate_of_a_database_asks_the_running_server(splitbrain: Splitbrain) -> None:
    command = "redis-server --bind {address} --protected-mode no --appendonly yes --appendfsync always"
    assert splitbrain("new", "target", "kv", "--command", command, "--client", "redis").returncode == 0
    file = splitbrain.folder / "kv" / "claims.yaml"
    claims = yaml.safe_load(file.read_text())
    narrowed = {"workload": {"name": "set", "rate": 20}, "nemeses": ["partition", "kill"], "seeds": 1}
    file.write_text(yaml.safe_dump({**claims, "defaults": claims["defaults"] | narrowed}))
    done = splitbrain("gate", "kv/claims.yaml", "--json")
    cases = {case["name"]: (case["verdict"], case["nemeses"]) for case in json.loads(done.stdout)["cases"]}
    assert cases["default-claims/set/set-full"] == cases["default-claims/set/no-crash"] == ("pass", ["kill"])
    assert "the default claims leave out the fault partition" in done.stderr
    assert done.returncode == 0
