"""Images from Podman and from Docker's containerd image store, whose command lines are played by scripts."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.images import sources
from tests import images

LAYER = images.layer([images.entry("a", "1")])
CONFIG = images.configuration([LAYER])
ID = images.digest(CONFIG)
PINNED = f"localhost/app@sha256:{'1' * 64}"

ENGINE = """
case "$*" in
    *RepoDigests*) echo {pinned} ;;
    "image inspect"*) echo {known} ;;
    save*) {cat} {saved} ;;
    build*) echo "$BUILDAH_FORMAT $BUILDX_NO_DEFAULT_ATTESTATIONS" >"$0.built" ;;
esac
"""


class Machine:
    """A machine that has only the programs that a test installs."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.cat = folder, shutil.which("cat")
        files = images.oci_files({"app": (CONFIG, [LAYER])})
        self.whole = images.write_tar(folder / "whole.tar", files)
        del files[f"blobs/{images.digest(LAYER).replace(':', '/')}"]
        self.incomplete = images.write_tar(folder / "incomplete.tar", files)

    def install(self, name: str, script: str) -> None:
        (self.folder / name).write_text(f"#!/bin/sh\n{script}")
        (self.folder / name).chmod(0o755)

    def install_engine(self, name: str, saved: Path) -> None:
        self.install(name, ENGINE.format(pinned=PINNED, known="2" * 64, cat=self.cat, saved=saved))


@pytest.fixture
def machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Machine:
    made = Machine(tmp_path)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setenv("PATH", str(tmp_path))
    for name in ("BUILDAH_FORMAT", "BUILDX_NO_DEFAULT_ATTESTATIONS"):
        monkeypatch.delenv(name, raising=False)
    return made


@pytest.mark.parametrize(
    ("engine", "stopped"), [("docker", None), ("podman", None), ("podman", "docker"), ("docker", "podman")]
)
def test_the_running_engine_builds_with_health_checks_and_stable_ids(
    machine: Machine, engine: str, stopped: str | None
) -> None:
    machine.install_engine(engine, machine.whole)
    if stopped:
        machine.install(stopped, "exit 1")
    assert sources.fetch(sources.build("context", []), pull="never") == ID
    assert (machine.folder / f"{engine}.built").read_text() == "docker 1\n"


def test_layers_that_docker_does_not_save_are_downloaded_by_digest(machine: Machine) -> None:
    machine.install_engine("docker", machine.incomplete)
    machine.install("skopeo", f'case "$*" in *docker://{PINNED}*) {machine.cat} {machine.whole} ;; *) exit 1 ;; esac')
    with pytest.raises(UsageError, match="containerd image store"):
        sources.fetch("app:1", pull="never")
    assert sources.fetch("app:1") == ID


def test_missing_layers_are_explained_if_they_cannot_be_downloaded(machine: Machine) -> None:
    machine.install_engine("docker", machine.incomplete)
    with pytest.raises(UsageError, match=r"(?s)left out some layers of app:1.*containerd.*skopeo is not installed"):
        sources.fetch("app:1")
