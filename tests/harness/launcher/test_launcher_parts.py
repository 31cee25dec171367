"""What the launcher decides without an engine."""

import io
import os
import subprocess
import sys
from pathlib import Path
from unittest.mock import MagicMock

import pytest
from hypothesis import given
from hypothesis import strategies as st

from splitbrain.harness.basics.errors import PlanError, UsageError
from splitbrain.harness.basics.invocation import LINUX_CLUSTERS, Needs
from splitbrain.harness.cli.main import cli
from splitbrain.harness.launcher import container, image, launch
from splitbrain.harness.launcher.container import Project
from splitbrain.harness.launcher.messages import Channel

ROOT = Path(__file__).parents[3]


@pytest.fixture
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    (tmp_path / "project" / ".git").mkdir(parents=True)
    monkeypatch.chdir(tmp_path / "project")
    for name in ("SPLITBRAIN_LINUX", "GITHUB_OUTPUT", "GITHUB_STEP_SUMMARY"):
        monkeypatch.delenv(name, raising=False)
    return Path.cwd()


@pytest.mark.parametrize(
    "line, needs",
    [
        ("run raft --cluster docker", Needs("docker")),
        ("campaign raft --cluster process", Needs("process")),
        ("gate claims.yaml", Needs("sim", frozenset({"etcd-server"}))),
        ("compare etcd raft", Needs("sim", frozenset({"etcd-server"}))),
        ("selftest --programs", Needs()),
        ("lint compose.yaml", Needs()),
        ("linux pytest -h --splitbrain-cluster=docker", Needs("docker")),
        ("lint claims.yaml", None),
        ("run raft --time 1s --nodes 1", None),
    ],
)
def test_on_a_mac_only_the_commands_that_need_linux_move(
    project: Path, monkeypatch: pytest.MonkeyPatch, line: str, needs: Needs | None
) -> None:
    (project / "claims.yaml").write_text("claims: [{target: etcd, expect: linearizable}]")
    (project / "compose.yaml").write_text("services: {web: {image: 'oci-archive:absent.tar'}}")
    monkeypatch.setattr("splitbrain.harness.launcher.moving.sys", MagicMock(platform="darwin"))
    monkeypatch.setattr(launch, "run", run := MagicMock(return_value=42))
    status = cli.main(line.split(), standalone_mode=False)
    if needs is None:
        assert not run.called
        return
    argv, found, _ = run.call_args.args
    assert (status, found.cluster, found.packages) == (42, needs.cluster, needs.packages)
    assert " ".join(argv) == f"splitbrain {line}".removeprefix("splitbrain linux ")
    assert not (project / "runs").exists()


@pytest.mark.system
def test_a_mac_without_docker_is_told_what_to_install(project: Path) -> None:
    variables = {**os.environ, "PYTHONPATH": str(ROOT / "tests" / "support" / "like_macos"), "PATH": str(project)}
    command = [sys.executable, "-m", "splitbrain", "run", "raft", "--cluster", "docker"]
    done = subprocess.run(command, env=variables, capture_output=True, text=True, timeout=120)
    assert done.returncode == 2, done.stderr
    assert "Docker Desktop, OrbStack or Colima" in done.stderr


def test_the_repository_and_the_named_directories_are_mounted(project: Path) -> None:
    results, plans, data = (project.parent / name for name in ("results", "plans", "data"))
    for directory in (project / "tests", results, plans, data):
        directory.mkdir()
    words = ["--runs=../results/new", f"{plans}/test.py::test", "/etc/hosts", "/", "~nobody-has-this/x", "x" * 5000]
    found = container.mounts(Project.around(project / "tests"), words, [str(data), f"{data}-absent", "/dev/null"])
    assert set(found) == {project, results, plans, data, container.state_directory()}
    with pytest.raises(UsageError, match="hide the container's own files"):
        container.mounts(Project.around(Path("/usr")), [], [])


def test_the_hosts_own_variables_and_modules_stay_behind(project: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TAG", "1\n2")
    monkeypatch.setenv("TMPDIR", "/var/folders/x")
    monkeypatch.setattr(
        sys, "path", ["", f"{project}/src", f"{project}/.venv/lib/site-packages", *filter(os.path.isabs, sys.path)]
    )
    found = container.variables([project])
    assert (found["TAG"], found["PYTHONPATH"]) == ("1\n2", f"{project}/src")
    assert not {"TMPDIR", "PATH"} & found.keys()


@pytest.mark.parametrize(
    "text, message",
    [
        ("pakages = []", r"toml:2: .*packages"),
        ("\r\nrequirements = 'redis'", r"toml:3: .*a list of strings"),
        ("image = 3", r"toml:2: .*name of an image"),
        ("image = ", "line 2"),
    ],
)
def test_a_wrong_setting_is_reported_with_its_line(project: Path, text: str, message: str) -> None:
    (project / "pyproject.toml").write_text(f"\ufeff[tool.splitbrain.linux]\n{text}\n")
    with pytest.raises(PlanError, match=message):
        Project.around(project)


def test_included_requirements_are_part_of_the_image(project: Path) -> None:
    (project / "a.txt").write_text("--requirement=b.txt\n")
    (project / "b.txt").write_text("redis\r\n-c a.txt\r\n", encoding="utf-16")  # as PowerShell saves `pip freeze`
    files = image._requirements(Project(project, project, requirements=("-r a.txt",)))
    assert files[f"host{project}/b.txt"].startswith(b"redis")


def test_another_architecture_gets_the_source_of_the_whole_core() -> None:
    assert image.core_for("riscv64") is None
    crates = {f"{manifest.parent.name}/src/lib.rs" for manifest in ROOT.glob("core/*/Cargo.toml")}
    assert crates < image.core_source().keys()
    [rust] = image._core("riscv64").other_images
    assert f"`{rust}`" in (ROOT / "docs/install.md").read_text()


@pytest.mark.parametrize("cluster", LINUX_CLUSTERS)
def test_the_manual_lists_each_privilege(cluster: str) -> None:
    rows = (ROOT / "docs" / "install.md").read_text().splitlines()
    included = tuple(f"| `{one}`" for one in LINUX_CLUSTERS[: LINUX_CLUSTERS.index(cluster) + 1])
    listed = " ".join(row for row in rows if row.startswith(included))
    for option in container.cluster_options(cluster, MagicMock(), {}):
        if not option.startswith(("--volume", "--mount", "--env", "--device")):
            assert option.removeprefix("--cap-add=").removeprefix("--security-opt=") in listed


@pytest.mark.system
@given(st.lists(st.tuples(st.text(), st.binary()), min_size=1, max_size=4), st.integers(0, 10))
def test_a_channel_delivers_only_whole_messages(sent: list[tuple[str, bytes]], lost_bytes: int) -> None:
    channel = Channel(wire := io.BytesIO(), wire)
    for text, content in sent:
        channel.send({"text": text}, io.BytesIO(content))
    wire.truncate(wire.tell() - lost_bytes)
    wire.seek(0)
    received = []
    while message := channel.receive(file := io.BytesIO()):
        received.append((message["text"], file.getvalue()))
    assert received == (sent[:-1] if lost_bytes else sent)
