"""`export`, `replay FILE`, the explanation of a differing replay, and core files."""

import json
import shlex
import shutil
import subprocess
import zipfile
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import pytest

from splitbrain.harness.documents.run_files import CoreLine, SimulationDocument
from splitbrain.harness.explaining.runs import execute
from splitbrain.harness.plans import stored
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.replay import differences, importing, snapshots
from tests.harness.cli.conftest import Splitbrain
from tests.harness.documents.declared import assert_declared
from tests.support import images
from tests.support.supervised import needs_namespaces, needs_supervisor
from tests.support.tiers import needs

STORED = Path(__file__).parents[2] / "stored"
SHORT = "nodes: 1\nconcurrency: 1\ntime: 300ms\nsettle: 0s\nseed: 7\n"


@dataclass(frozen=True)
class Recorded:
    """A run of a program in `home/project` that loads a library from `home/installed`."""

    home: Path

    @property
    def run(self) -> Path:
        return min((self.home / "project" / "runs").glob("*/*"))

    @property
    def library(self) -> Path:
        return self.home / "installed" / "libids.so"

    def compile_library(self, first_id: int) -> None:
        self.library.parent.mkdir(parents=True, exist_ok=True)
        source = f"long first_id(void) {{ return {first_id}; }}"
        subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-o", self.library, "-"], input=source, text=True, check=True)


@pytest.fixture(scope="module")
def original(tmp_path_factory: pytest.TempPathFactory) -> Recorded:
    """Records the run, exports it with and without its programs, and keeps a copy of its files."""
    recorded = Recorded(tmp_path_factory.mktemp("sender") / "home")
    recorded.compile_library(100)
    project, source = recorded.home / "project", Path(__file__).with_name("programs") / "ids.c"
    project.mkdir()
    subprocess.run(["cc", "-g", "-pthread", "-o", project / "ids", source, recorded.library], check=True)
    target = json.dumps({"name": "maelstrom", "bin": str(project / "ids")})
    (project / "test.yaml").write_text(f"target: {target}\nworkload: unique-ids\n{SHORT}")
    sender = Splitbrain(project)
    assert sender.json("run", "--plan", "test.yaml")["verdict"] == "pass"
    assert sender.json("export", str(recorded.run), "-o", "../../small.zip")["programs_left_out"] >= 3
    assert sender.json("export", str(recorded.run), "-o", "../../full.zip", "--programs")["programs_left_out"] == 0
    shutil.copytree(recorded.home, recorded.home.with_name("pristine"))
    return recorded


@pytest.fixture
def recorded(original: Recorded) -> Recorded:
    """The run, with its files as they were recorded."""
    shutil.rmtree(original.home, ignore_errors=True)
    shutil.copytree(original.home.with_name("pristine"), original.home)
    return original


@pytest.mark.system
def test_the_report_of_the_simulator_has_only_declared_fields(recorded: Recorded) -> None:
    assert_declared(SimulationDocument, json.loads((recorded.run / "simulation.json").read_bytes()))


@pytest.mark.system
@needs_namespaces
def test_an_export_with_programs_needs_none_of_the_senders_files(recorded: Recorded, splitbrain: Splitbrain) -> None:
    shutil.rmtree(recorded.home)
    replayed = splitbrain.json("replay", str(recorded.home.with_name("full.zip")))
    assert (replayed["identical"], replayed["exit_code"]) == (True, 0), replayed
    assert not recorded.home.exists()


@pytest.mark.system
@needs_namespaces
def test_included_files_replace_different_ones(
    recorded: Recorded, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    recorded.compile_library(500)
    monkeypatch.setattr(importing, "_has_contents", lambda *_: False)  # as on a machine with another C library
    run = importing.unpack(recorded.home.with_name("full.zip"), tmp_path).run
    with importing.with_imported_files(run):
        replay = execute(resolve(stored.read_plan(run)), tmp_path, with_replay=False).folder
    assert differences.explain_difference(run, replay) is None
    loaded = [path for path, file in json.loads(replay.inputs.read_text())["files"].items() if file["kind"] == "binary"]
    assert len(loaded) >= 4 and all(path.startswith(str(run.files)) for path in loaded)


@pytest.mark.system
@needs_supervisor
def test_a_differing_replay_names_the_event_and_the_library(recorded: Recorded, splitbrain: Splitbrain) -> None:
    recorded.compile_library(500)
    shutil.move(recorded.home / "project" / "ids", splitbrain.folder)  # the recipient's own build
    done = splitbrain("replay", str(recorded.home.with_name("small.zip")))
    assert done.returncode == 4, done.stdout + done.stderr
    *_, event, then, now, heading, cause = (line.strip() for line in done.stdout.splitlines())
    assert heading == "what is not as recorded:"
    assert event == f"the first difference is event {json.loads(now.partition(': ')[2])['index']}:"
    assert '"n1-100"' in then and '"n1-500"' in now
    assert cause.startswith(f"{recorded.library} is not the recorded file: SHA-256 ")


@pytest.mark.system
@needs_supervisor
def test_a_run_moves_with_its_project(recorded: Recorded, splitbrain: Splitbrain) -> None:
    run = recorded.run.relative_to(recorded.home)
    shutil.move(recorded.home / "project", splitbrain.folder)
    assert splitbrain.json("replay", str(run))["identical"]


@pytest.mark.system
@needs_supervisor
def test_a_run_without_its_project_says_where_it_belongs(recorded: Recorded) -> None:
    place = recorded.run.relative_to(recorded.home / "project")
    run = shutil.copytree(recorded.run, recorded.home / "downloads" / "artifact" / "ids" / "run")
    checkout = (recorded.home / "project").rename(recorded.home / "checkout")
    for command in (["replay", str(run)], ["run", "--plan", str(run / "plan.yaml")]):
        assert (
            f"move the run to {place}, relative to the directory that has ids" in Splitbrain(checkout)(*command).stderr
        )


@pytest.mark.system
@needs_supervisor
def test_a_run_of_another_architecture_opens_but_is_not_replayed(
    recorded: Recorded, splitbrain: Splitbrain, refused: Callable[..., str]
) -> None:
    file = recorded.run / "inputs.json"
    inputs = json.loads(file.read_text())
    [other] = {"x86-64", "arm64"} - {inputs["architecture"]}
    file.write_text(json.dumps(inputs | {"architecture": other}))
    assert f"was recorded on {other}" in refused(splitbrain("replay", str(recorded.run)), 2)
    assert splitbrain("report", str(recorded.run)).returncode == 0


@pytest.mark.system
@needs_supervisor
def test_a_changed_program_is_not_exported(
    recorded: Recorded, splitbrain: Splitbrain, refused: Callable[..., str]
) -> None:
    recorded.compile_library(500)
    assert f"{recorded.library} has changed" in refused(splitbrain("export", str(recorded.run), "--programs"), 2)
    assert not list(splitbrain.folder.iterdir())


@pytest.mark.long
@needs_supervisor
def test_two_executions_make_the_same_calls_until_a_library_changes(recorded: Recorded, splitbrain: Splitbrain) -> None:
    assert splitbrain.json("replay", str(recorded.run), "--trace")["identical"]
    recorded.compile_library(5)
    compared = splitbrain.json("replay", str(recorded.run), "--trace")
    assert compared.pop("exit_code") == 4 and " write(" in compared["differing"][0]["text"]
    assert_declared(differences.TraceComparison, compared)


@needs_supervisor
@needs("gdb")
def test_gdb_shows_the_stacks_of_all_threads(recorded: Recorded, splitbrain: Splitbrain) -> None:
    target = json.dumps({"name": "maelstrom", "bin": str(recorded.home / "project" / "ids"), "args": ["watch"]})
    cluster = "{name: sim, stall_reads: 300}"
    (splitbrain.folder / "test.yaml").write_text(f"target: {target}\ncluster: {cluster}\nworkload: unique-ids\n{SHORT}")
    run = splitbrain.json("run", "--plan", "test.yaml")["run"]
    moment = splitbrain.json("replay", run, "--until", "200ms", "--core", "n1")
    assert moment.pop("exit_code") == 0
    assert_declared(snapshots.Moment, moment)
    [core] = moment["cores"]
    assert_declared(CoreLine, json.loads((splitbrain.folder / moment["folder"] / "cores/cores.jsonl").read_bytes()))
    commands = ["-batch", "-nx", "-ex", "thread apply all backtrace", "-ex", "print generated", "-ex", "info shared"]
    done = subprocess.run(
        [*shlex.split(core["command"]), *commands], capture_output=True, text=True, check=True, cwd=splitbrain.folder
    )
    for part in (
        "in wait_for_nothing (marker=4242)",
        "in waiter (",
        "in tick ()",
        "in ticker (",
        "in main (",
        "in look_at_clock ()",
        "in watcher (",
        "libids",
    ):
        assert part in done.stdout, done.stdout + done.stderr
    events = [
        json.loads(line) for line in (splitbrain.folder / moment["folder"] / "history.jsonl").read_text().splitlines()
    ]
    invoked, generated = (
        sum(event["type"] == "invoke" for event in events),
        done.stdout.partition("$1 = ")[2].split()[0],
    )
    assert int(generated) in (invoked - 1, invoked) and invoked > 1
    assert "??" not in done.stdout
    links = [path for path in (splitbrain.folder / core["sysroot"]).rglob("*") if path.is_symlink()]
    assert all(link.is_file() for link in links), "a tool that follows links must not copy whole directories"


@pytest.mark.system
def test_core_files_need_a_time_and_programs(splitbrain: Splitbrain, refused: Callable[..., str]) -> None:
    [run] = (STORED / "format1").glob("runs/*/*")
    assert "--core needs --until" in refused(splitbrain("replay", str(run), "--core", "n1"), 2)
    assert "Python objects" in refused(splitbrain("replay", str(run), "--core", "n1", "--until", "1s"), 2)
    assert "n9" in refused(splitbrain("replay", str(STORED / "earlier-simulator"), "--core=n9", "--until=1s"), 2)


STORE = """\
from splitbrain.targets.stores.raft import raft

from mine_too import STEP


def make():
    assert STEP
    return raft()
"""


def test_a_python_store_travels_with_its_modules(splitbrain: Splitbrain, tmp_path: Path) -> None:
    sender = Splitbrain(tmp_path / "sender")
    sender.folder.mkdir()
    (sender.folder / "mine.py").write_text(STORE)
    (sender.folder / "mine_too.py").write_text("STEP = 1\n")
    (sender.folder / "test.yaml").write_text(f"target: mine:make\n{SHORT}")
    run = sender.json("run", "--plan", "test.yaml")["run"]
    assert sender.json("export", run, "-o", "../run.zip")["included"] == 2
    shutil.rmtree(sender.folder)
    assert splitbrain.json("replay", "run.zip")["identical"]

    [imported] = tmp_path.glob("runs/imported/*")
    (imported / "plan.yaml").write_text((imported / "plan.yaml").read_text().replace("seed: 7", "seed: 8"))
    next(imported.rglob("mine_too.py")).write_text("STEP = 22\n")
    edited, module = splitbrain.json("replay", str(imported))["difference"]["causes"]
    assert edited == "the setting `seed` in plan.yaml was edited"
    assert "mine_too.py is not the recorded file" in module


@pytest.mark.system
@needs_supervisor
def test_secrets_stay_out_of_an_export(recorded: Recorded, splitbrain: Splitbrain, tmp_path: Path) -> None:
    secrets = {"kv.conf": "password = of-the-conf\n", "tls.key": "of-the-key", "plain": "of-the-variable"}
    for name, text in {**secrets, "public": "anyone may read this"}.items():
        (tmp_path / name).write_text(text)
    reads = "; ".join(f"read -r line < {tmp_path / name}" for name in (*secrets, "public"))
    (tmp_path / "start").write_text(f'#!/bin/sh\n{reads}; echo "$1" >&2; exec {recorded.home}/project/ids\n')
    (tmp_path / "start").chmod(0o755)
    target = json.dumps({"name": "maelstrom", "bin": str(tmp_path / "start"), "args": ["${WORD}"]})
    (tmp_path / "test.yaml").write_text(f"target: {target}\nworkload: unique-ids\n{SHORT}")
    run = json.loads(splitbrain("run", "--plan", "test.yaml", "--json", WORD="of-the-variable").stdout)["run"]
    done = splitbrain("export", run, "-o", "run.zip", "--json", WORD="of-the-variable")
    assert {Path(path).name for path in json.loads(done.stdout)["withheld"]} == set(secrets), done.stderr
    with zipfile.ZipFile(tmp_path / "run.zip") as archive:
        everything = b"".join(map(archive.read, archive.namelist()))
        files = json.loads(archive.read("run/inputs.json"))["files"]
    assert b"of-the-" not in everything and b"anyone may read this" in everything
    assert [files[str(tmp_path / name)]["sha256"] for name in secrets] == [None] * 3


COMPOSE = """\
services:
  app: {image: "oci-archive:app.tar", command: [sleep, "1000"], volumes: ["./checks:/checks"]}
x-splitbrain:
  test:
    - {node: app, command: sh /checks/check.sh}
"""


@pytest.mark.long
@needs_namespaces
def test_a_compose_run_travels_with_its_files_and_image_ids(splitbrain: Splitbrain, tmp_path: Path) -> None:
    sender = Splitbrain(tmp_path / "sender")
    (sender.folder / "checks").mkdir(parents=True)
    (sender.folder / "checks" / "check.sh").write_text("sleep 0.1\n")
    (sender.folder / "compose.yaml").write_text(COMPOSE)
    images.oci_archive(sender.folder / "app.tar", images.programs("sh", "sleep"))
    cache = {"XDG_CACHE_HOME": str(sender.folder / "cache")}
    done = sender("run", "compose.yaml", "--time", "300ms", "--settle", "0s", "--seed", "7", "--json", **cache)
    assert done.returncode == 0, done.stdout + done.stderr
    exported = json.loads(
        sender("export", json.loads(done.stdout)["run"], "-o", "../run.zip", "--json", **cache).stdout
    )
    assert (exported["included"], len(exported["images"])) == (3, 1), exported
    shutil.rmtree(sender.folder)
    done = splitbrain("replay", "run.zip", XDG_CACHE_HOME=str(tmp_path / "cache"))
    assert "the history is identical" in done.stdout, done.stdout + done.stderr


@pytest.mark.system
@needs_supervisor
def test_a_run_of_the_earlier_simulator_opens_and_its_replay_says_why_it_differs(splitbrain: Splitbrain) -> None:
    shutil.copytree(STORED / "earlier-simulator", splitbrain.folder / "old")
    assert splitbrain.json("check", "old")["verdict"] == "pass"
    replayed = splitbrain.json("replay", "old")
    assert (replayed["identical"], replayed["exit_code"]) == (False, 0)
    assert replayed["difference"]["causes"][0].startswith("the simulator has changed")


@pytest.mark.system
def test_a_python_store_of_the_first_release_replays_or_says_why_not(splitbrain: Splitbrain) -> None:
    [run] = (STORED / "format1").glob("runs/*/*")
    replayed = splitbrain.json("replay", str(run))
    assert replayed["identical"] or replayed["difference"]["causes"][0].startswith("the simulator has changed")
