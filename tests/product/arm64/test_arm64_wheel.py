"""The arm64 wheel does on an emulated machine what the README promises."""

from pathlib import Path

import pytest

from tests.product.arm64.emulation import EMULATED
from tests.product.docs import pages
from tools.arm64 import builds, machine

pytestmark = EMULATED

README = pages.read(machine.CHECKOUT / "README.md")
FAILED_RUN = pages.read(machine.CHECKOUT / "docs" / "explain.md").commands[0]
"""The README's server with its planted bug, in a single run. A search of one minute needs a fast machine."""

COMPOSE_FILE = """
services:
  db:
    image: redis
    command: redis-server --appendonly yes --appendfsync always --protected-mode no --dir /data
    volumes: [/data]
    healthcheck: {test: [CMD, redis-cli, ping], interval: 1s}
  tests: {image: redis, command: sleep infinity}
x-splitbrain:
  images: {redis: "oci-archive:redis.tar"}
  spare: [tests]
  test:
    - {name: count, node: tests, command: sh -c "sleep 0.2; redis-cli -h db incr n", indeterminate: [1]}
    - {name: counted, node: tests, command: sh -c "redis-cli -h db exists n | grep -x 1", when: final}
"""
IMAGE_BUILDER = """
from pathlib import Path
from tests.support import images
images.oci_archive(Path("redis.tar"), images.programs("redis-server", "redis-cli", "sh", "sleep", "grep"))
"""
START_DOCKER = """
dockerd --iptables=false --bridge=none --group=root >/tmp/dockerd.log 2>&1 &
trap 'tail /tmp/dockerd.log' EXIT
timeout 60 sh -c 'until grep -q "API listen" /tmp/dockerd.log; do sleep 1; done'
"""


@pytest.fixture(scope="session")
def wheel(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return builds.installed_wheel(tmp_path_factory.mktemp("wheel"))


def test_the_readme_finds_the_bug_in_your_own_system(wheel: Path) -> None:
    # Under emulation, the replays that reduce the failure would take more than half an hour.
    script = f"set +e\nexport SPLITBRAIN_CAUSE_BUDGET=0\n{FAILED_RUN.script}\ntest $? = {FAILED_RUN.exits}"
    output = machine.run(script, software=wheel)
    assert "✗ fail  The value" in output and "never synced" in pages.spaced(output), output


def test_the_scenario_of_the_readme_passes_without_the_bug(wheel: Path) -> None:
    output = machine.run("splitbrain new target kv\npytest test_kv.py", files=README.files, software=wheel)
    assert "1 passed" in output


def test_a_compose_file_passes_and_replays(wheel: Path) -> None:
    script = """
        PYTHONPATH=$CHECKOUT python3 build_image.py
        splitbrain run compose.yaml --nemesis kill --interval 1s --time 3s --concurrency 1 --seed 1
        run=$(dirname "$(find runs -name inputs.json)")
        grep '"architecture": "arm64"' "$run/inputs.json"
        splitbrain replay "$run"
    """
    output = machine.run(script, files={"compose.yaml": COMPOSE_FILE, "build_image.py": IMAGE_BUILDER}, software=wheel)
    assert "the history is identical" in output


def clock_test(case: str) -> str:
    """Returns a script that runs a test of clock faults. The project's conftest.py needs packages that are absent."""
    options = "--noconftest -o addopts= -W ignore::pytest.PytestConfigWarning"
    return f"""cd "$CHECKOUT" && pytest {options} 'tests/nemeses/on_clusters/test_clock_probe.py::{case}'"""


def test_clock_faults_on_real_nodes_are_faithful(wheel: Path) -> None:
    script = clock_test("test_the_probe_sees_a_machine_with_that_clock[process]")
    assert "1 passed" in machine.run(script, software=wheel)


def test_a_container_restarts_on_its_clock(wheel: Path) -> None:
    script = START_DOCKER + clock_test("test_a_users_image_restarts_on_its_clock")
    assert "1 passed" in machine.run(script, software=wheel)
