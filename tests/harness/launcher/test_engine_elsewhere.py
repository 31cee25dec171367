"""The launcher, against an engine in other namespaces that a Docker context selects.

To test an installed wheel instead of the checkout, set SPLITBRAIN_TEST_PYTHON to the Python of its environment.
"""

import json
import os
import pty
import shutil
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path

import private_engine
import pytest
from docker_support import python_image

from splitbrain.harness.clusters.docker import engine
from splitbrain.harness.clusters.docker import image as docker_image
from splitbrain.harness.launcher import image
from splitbrain.harness.launcher.container import Project
from tests.harness.cli.conftest import TIMEOUT_S, wait_until
from tests.product.docs import pages
from tests.support.tiers import needs

pytestmark = [pytest.mark.docker, pytest.mark.network, needs("dockerd", "busybox")]

ROOT = Path(__file__).parents[3]
README = pages.read(ROOT / "README.md")
FAILED_RUN = pages.read(ROOT / "docs" / "explain.md").commands[0]
"""The README's server with its planted bug, in a single run. A search of one minute needs a fast machine."""
SPLITBRAIN = Path(os.environ.get("SPLITBRAIN_TEST_PYTHON", sys.executable)).with_name("splitbrain")
USER = 1234
CLONE_NEWUSER = 0x10000000

COMPOSE = """\
services:
  web:
    build: {context: ., dockerfile_inline: "FROM scratch\\nCOPY busybox /bin/\\n"}
    image: app:1
    command: busybox httpd -f -p 80 -h /site
    volumes: ["../outside:/site"]
    expose: [80]
  tests: {image: "app:1", command: busybox sleep 1000}
x-splitbrain:
  spare: [tests]
  test:
    - {name: page, node: tests, command: "busybox wget -q -O - http://web/${PAGE}", when: final}
    - {name: load, node: tests, command: "busybox sh -c 'busybox sleep 0.2; busybox wget -q -O - http://web/page'"}
"""


@pytest.fixture(scope="module")
def address(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """The engine gets the stages that need the network. The launcher builds the last one itself."""
    folder = tmp_path_factory.mktemp("empty")
    with engine.connected() as client, pytest.MonkeyPatch.context() as patch:
        every = image.stages_for
        patch.setattr(image, "stages_for", lambda *given: every(*given)[:-1])
        base = docker_image.ensure_base(client, None, folder, threading.Event())
        if (python := python_image()) != docker_image.USUAL_BASE:
            patch.setattr(image, "_base", lambda *_: python)
        core = image.ensure_image(client, client.info()["Architecture"], Project(folder, folder), (), print)
    with private_engine.running([core, base]) as address:
        yield address


class Laptop:
    """A private project of an ordinary user, in a directory with an awkward name."""

    def __init__(self, top: Path, address: str) -> None:
        self.project = top / "my, project"
        for directory in (self.project, top / "state" / "splitbrain"):
            directory.mkdir(mode=0o700, parents=True)
            os.chown(directory, USER, USER)
        self.variables = {
            **os.environ,
            "PATH": f"{SPLITBRAIN.parent}:{os.environ['PATH']}",
            "XDG_STATE_HOME": str(top / "state"),
            "DOCKER_CONFIG": str(top / "docker"),
            "DOCKER_HOST": "",
            "SPLITBRAIN_LINUX": "",
            "COLUMNS": "200",
        }
        self.sh(f"docker context create elsewhere --docker host={address} && docker context use elsewhere")

    def become_a_mac(self) -> None:
        self.variables["PYTHONPATH"] = str(ROOT / "tests" / "support" / "like_macos")

    def forbid_user_namespaces(self) -> None:
        """Gives containers a seccomp profile that refuses them, because the engine shares the machine's kernel."""
        flag = {"index": 0, "op": "SCMP_CMP_MASKED_EQ", "value": CLONE_NEWUSER, "valueTwo": CLONE_NEWUSER}
        rule = {"names": ["clone", "unshare"], "args": [flag], "action": "SCMP_ACT_ERRNO"}
        (folder := self.project.parent / "bin").mkdir()
        (folder / "profile").write_text(json.dumps({"defaultAction": "SCMP_ACT_ALLOW", "syscalls": [rule]}))
        arguments = f'"${{@/seccomp=unconfined/seccomp={folder}/profile}}"'
        (folder / "docker").write_text(f"#!/bin/bash\nexec {shutil.which('docker')} {arguments}\n")
        (folder / "docker").chmod(0o755)
        self.variables["PATH"] = f"{folder}:{self.variables['PATH']}"

    def add_compose_project(self, cluster: str) -> None:
        (self.project / "compose.yaml").write_text(COMPOSE)
        (self.project / "plan.yaml").write_text(f"{{target: compose.yaml, cluster: {cluster}, time: 2s, settle: 1s}}")
        self.sh('cp "$(command -v busybox)" . && mkdir ../outside && echo hello >../outside/page')

    def start(self, script: str, **streams: int) -> subprocess.Popen[str]:
        streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, **streams}
        return subprocess.Popen(["sh", "-ec", script], cwd=self.project, env=self.variables, text=True, **streams)

    def sh(self, script: str, exits: int = 0) -> str:
        with self.start(script) as shell:
            printed, _ = shell.communicate(timeout=TIMEOUT_S)
        assert shell.returncode == exits, printed
        return printed

    def leftovers(self) -> set[str]:
        found = self.sh("docker ps -aq; docker network ls -q --filter type=custom; docker volume ls -q")
        return set(found.split()) - {"splitbrain-linux-cache", "splitbrain-linux-runs"}

    def owners_of_runs(self) -> set[int]:
        return {path.lstat().st_uid for path in self.project.glob("runs/**/*")}


@pytest.fixture
def laptop(tmp_path: Path, address: str) -> Iterator[Laptop]:
    yield (laptop := Laptop(tmp_path, address))
    assert not laptop.leftovers()


def test_the_readmes_container_example(laptop: Laptop) -> None:
    [example] = [command for command in README.commands if command.needs == "docker"]
    printed = laptop.sh(example.script)
    assert "running it in a Linux container" in printed
    assert "pass  raft: workload register" in printed and "--cluster docker" in printed
    assert laptop.owners_of_runs() == {USER}


def test_the_readmes_own_system_and_scenario_on_a_mac(laptop: Laptop) -> None:
    laptop.become_a_mac()
    printed = laptop.sh(FAILED_RUN.script, exits=1)
    assert "this command needs Linux" in printed
    assert "n1 never synced it" in " ".join(printed.split())
    [report] = laptop.project.glob("runs/kv/*/report.html")
    assert str(report.relative_to(laptop.project)) in printed
    assert "Linux container" not in laptop.sh("splitbrain check runs/kv/*", exits=1)
    laptop.sh("mkdir -m 777 runs/imported")  # unlike a real host, this one is not the project's user
    assert "is identical" in laptop.sh("splitbrain export runs/kv/* -o run.zip; splitbrain replay run.zip", exits=1)
    (laptop.project / "test_kv.py").write_text(README.files["test_kv.py"])
    assert "assert '' == '7'" in laptop.sh("splitbrain linux pytest -x", exits=1)


@pytest.mark.parametrize("cluster", ["sim", "docker"])
def test_a_compose_file_with_a_build_a_variable_and_a_mount_outside(laptop: Laptop, cluster: str) -> None:
    laptop.become_a_mac()
    laptop.add_compose_project(cluster)
    printed = laptop.sh("PAGE=page splitbrain run --plan plan.yaml --seed 1")
    assert ("simulated" if cluster == "sim" else "--cluster docker") in printed


def test_the_simulator_runs_as_root_where_user_namespaces_are_forbidden(laptop: Laptop) -> None:
    laptop.become_a_mac()
    laptop.forbid_user_namespaces()
    laptop.add_compose_project("sim")
    assert "runs as root with SYS_ADMIN" in laptop.sh("PAGE=page splitbrain run --plan plan.yaml --seed 1")


def test_a_command_has_its_streams_and_status_and_no_privileges(laptop: Laptop) -> None:
    script = "cat; pwd; id -u; grep CapEff /proc/self/status; ls /var/run/docker.sock; exit 7"
    printed = laptop.sh(f"echo given | splitbrain linux sh -c '{script}' 2>errors", exits=7)
    assert printed.splitlines() == ["given", str(laptop.project), str(USER), f"CapEff:\t{0:016}"]
    assert "No such file" in (laptop.project / "errors").read_text()
    assert "cannot run absent" in laptop.sh("splitbrain linux absent", exits=127)
    refused = laptop.sh("splitbrain linux sh -c 'splitbrain run raft --cluster process'", exits=2)
    assert "splitbrain linux --cluster process" in refused


def test_the_process_cluster_has_its_faults_and_hands_back_only_its_own_files(laptop: Laptop) -> None:
    (laptop.project / "of-root").mkdir()
    faults = "--nemesis partition,power --interval 2s --time 10s --seed 1"
    laptop.sh(f"splitbrain linux run raft --cluster process --nodes 3 {faults} --runs ../results")
    assert {path.stat().st_uid for path in laptop.project.parent.glob("results/**/*")} == {USER}
    assert (laptop.project / "of-root").stat().st_uid == laptop.project.parent.stat().st_uid == 0


def test_ctrl_c_on_a_terminal(laptop: Laptop) -> None:
    ours, theirs = pty.openpty()
    script = "exec setsid --ctty splitbrain linux sh -c 'test -t 1 && touch began && exec sleep 600'"
    with laptop.start(script, stdin=theirs, stdout=theirs) as launcher:
        wait_until(lambda: (laptop.project / "began").exists() or launcher.poll() is not None)
        os.write(ours, b"\x03")
        assert launcher.wait(TIMEOUT_S) == 130
    os.close(ours)
    os.close(theirs)


@pytest.mark.parametrize("name, status", [("SIGTERM", 130), ("SIGKILL", -9)])
def test_a_signal_leaves_nothing_behind(laptop: Laptop, name: str, status: int) -> None:
    with laptop.start("exec splitbrain run raft --cluster docker --nodes 1 --time 10m") as launcher:
        wait_until(lambda: any(laptop.project.glob("runs/raft/*/history*")) or launcher.poll() is not None)
        launcher.send_signal(signal.Signals[name])
        printed, _ = launcher.communicate(timeout=TIMEOUT_S)
    assert launcher.returncode == status, printed
    assert "the cluster was removed" in printed
    wait_until(lambda: not laptop.leftovers())
    assert laptop.owners_of_runs() == {USER}
