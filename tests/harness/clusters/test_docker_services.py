"""Nodes with a user's image on the docker cluster. `test_docker_unprivileged` repeats these tests without root."""

import os
import signal
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path

import pytest
from docker_support import cluster
from waiting import eventually

import splitbrain
from splitbrain.harness.basics.errors import ClusterError, NodeError, Unsupported
from splitbrain.harness.clusters.docker import engine, launch
from splitbrain.harness.clusters.linux import ledger
from splitbrain.harness.contracts.system import (
    Command,
    CommandService,
    Container,
    Daemon,
    Finished,
    Mount,
    System,
    SystemNode,
)
from splitbrain.harness.images import sources
from tests.support import images

pytestmark = pytest.mark.docker


@dataclass
class Services(splitbrain.Target):
    system: System
    programs: dict[str, Daemon]
    name: str = "services"

    @property
    def service(self) -> CommandService:
        return CommandService(lambda node, *_: [self.programs[node]], (), (), system=lambda _: self.system)


@pytest.fixture
def container(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Container]:
    """Yields an image whose only shell is called `dash`, so that nothing can rely on /bin/sh."""
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    data = images.layer([images.directory("data", uid=70), images.entry("data/seed", "from the image\n")])
    source = images.oci_archive(
        tmp_path / "a.tar", images.programs("dash", "cat", "sleep", "id", "grep", "date"), data, Env=["PATH=/bin"]
    )
    image = sources.fetch(source)
    yield Container(image, source=source)
    subprocess.run(["docker", "rmi", image], capture_output=True, check=False)


def test_an_image_without_a_shell_runs_with_its_user_names_and_volumes(tmp_path: Path, container: Container) -> None:
    (host := tmp_path / "host" / "sub").mkdir(parents=True)
    (host / "conf").write_text("old\n")
    shared = Mount("/data", "data")
    first = replace(container, mounts=(shared, Mount("/conf", "", str(host / "conf"), read_only=True)), groups=(9,))
    second = replace(container, mounts=(shared, Mount("/all", "", str(host.parent))))
    nodes = (
        SystemNode("my_db", hostname="store", aliases=("primary",), address="198.19.254.1", container=first),
        SystemNode("app", container=second),
        SystemNode("typo", container=container),
    )
    programs = {
        "my_db": Daemon("db", ("sleep", "1000"), None, env={"A": "1"}, user="70:71", directory="/made/here"),
        "app": Daemon(
            "app", ("dash", "-c", "until [ -e /stop ]; do sleep 0.05; done; echo bye; exit 3"), None, directory="/"
        ),
        "typo": Daemon("typo", ("nowhere",), None, directory="/"),
    }
    made = cluster(list(programs))

    async def output(node: str, script: str) -> str:
        finished = await made.execute(node, Command(("dash", "-c", script)))
        assert finished.status == 0, finished
        return finished.output

    async def exited(count: int) -> bool:
        return len(await made.exits()) == count

    async def main() -> None:
        await made.create(Services(System(nodes, subnet="198.19.254.0/28"), programs))
        assert not any((await made.processes.alive()).values())
        await made.processes.start(made.nodes)
        await eventually(lambda: exited(1))
        script = "id -u; id -G; echo $A; pwd; cat /etc/hostname /data/seed; echo new >/data/new"
        assert await output("my_db", script) == "70\n71 9\n1\n/made/here\nstore\nfrom the image\n"
        assert "198.19.254.3\tapp" in await output("app", "cat /etc/hosts /data/new; echo new >/all/sub/conf")
        assert await output("my_db", "cat /conf; ! (: >/conf) 2>/dev/null") == "new\n"
        assert await made.execute("app", Command(("sleep", "1000"), timeout_s=0.5)) == Finished(137, timed_out=True)
        assert (await made.execute("app", Command(("nowhere",)))).status == 127

        await output("app", """echo '{"antithesis_setup": {"status": "complete"}}' >$ANTITHESIS_SDK_LOCAL_OUTPUT""")
        assert [one["type"] for one in (await made.reports(True))["app"]] == ["setup"]

        await made.processes.kill(["my_db"])
        with pytest.raises(NodeError, match="my_db is not running"):
            await output("my_db", ":")
        await made.processes.start(["my_db"])
        assert await output("my_db", "cat /data/new") == "new\n"
        assert (await made.execute("app", Command(("dash", "-c", ": >/stop; sleep 1000")))).killed
        await eventually(lambda: exited(2))
        typo, app = await made.exits()
        assert (typo.node, typo.status, "nowhere" in typo.log) == ("typo", 127, True)
        assert (app.node, app.status, app.log) == ("app", 3, "bye")
        await made.collect_logs(tmp_path / "logs")

    made.run(main)
    assert (tmp_path / "logs" / "app" / "app.log").read_text() == "bye\n"
    assert (host / "conf").read_text() == "old\n"
    with engine.connected() as client:
        assert not client.volumes(filters={"label": f"{engine.RUN_LABEL}={made.run_name}"})["Volumes"]
    assert not (ledger.SCRATCH / made.run_name).exists()


_RESTRICTIONS = """
grep -E '^(Uid|Gid|Cap...|NoNewPrivs|Seccomp):' /proc/self/status
cat /proc/self/limits /proc/self/oom_score_adj /proc/sys/kernel/hostname /proc/keys /proc/self/attr/current
echo /proc/self/fd/*
[ -w /proc/sys/kernel/domainname ] || echo protected
"""


def test_a_program_is_pid_1_at_every_start_and_is_confined_as_by_the_engine(container: Container) -> None:
    # `docker exec` sometimes raises the soft limit on open files to the hard one.
    limits = {"nofile": (999, 999), "memlock": (4096, 8192)}
    hardened = replace(container, dropped_capabilities=("NET_RAW",), no_new_privileges=True, ulimits=limits)
    nodes = (SystemNode("first", container=hardened), SystemNode("child", container=replace(container, init=True)))
    script = f"trap 'exit 7' TERM; ({_RESTRICTIONS}) >/seen 2>&1; echo $$ $(date +%s) >>/starts; sleep 1000 & wait"
    program = Daemon("app", ("dash", "-c", script), None, directory="/")
    made = cluster(["first", "child"])

    async def output(node: str, script: str) -> str:
        return (await made.execute(node, Command(("dash", "-c", script)))).output

    async def starts(node: str, count: int) -> list[int]:
        waiting = f'until [ "$(grep -sc . /starts)" = {count} ]; do sleep 0.02; done; cat /starts'
        return [int(word) for word in (await output(node, waiting)).split()]

    def by_engine(script: str) -> str:
        argv = ["docker", "exec", made.members["first"].container, "dash", "-c", f"exec 2>&1; {script}"]
        return subprocess.run(argv, capture_output=True, text=True, check=True).stdout

    async def main() -> None:
        await made.create(Services(System(nodes), dict.fromkeys(made.nodes, program)))
        await made.processes.start(made.nodes)
        assert (await starts("child", 1))[0] != 1
        assert (await starts("first", 1))[0] == 1
        assert await output("first", "cat /proc/1/comm >/dev/stdout") == "dash\n"
        assert await output("first", "cat /seen") == await output("first", _RESTRICTIONS) == by_engine(_RESTRICTIONS)
        assert await output("first", "grep SigIgn /proc/1/status") == "SigIgn:\t0000000000000000\n"
        if os.geteuid() == 0:  # otherwise, the sidecar's control groups have the limits
            assert await output("first", "cat /proc/1/cgroup") == by_engine("cat /proc/self/cgroup")

        assert set((await made.processes.pause(["first"]))["first"].measured["state"]) == {"T"}
        await made.processes.kill(["first"])
        await made.clocks.skew("first", 86_400_000)
        await made.processes.start(["first"])
        _, before_s, pid, after_s = await starts("first", 2)
        assert pid == 1 and after_s - before_s >= 86_400

        stopped = await made.processes.signal("first", signal.SIGTERM, 60, main_only=True)
        assert stopped.measured["exit_status"] == 7
        assert await made.processes.alive() == {"first": False, "child": True}

    made.run(main)


@pytest.mark.skipif(os.geteuid() != 0, reason="a sidecar runs its own copy of the code")
def test_a_program_that_cannot_be_confined_is_started_by_the_engine(
    container: Container, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(launch, "_seccomp_filters", lambda _: ["ff" * 8])  # the kernel refuses this one
    program = Daemon("app", ("grep", "^Seccomp:", "/proc/self/status"), None, directory="/")
    made = cluster(["a"])

    async def main() -> None:
        await made.create(Services(System((SystemNode("a", container=container),)), {"a": program}))
        await made.processes.start(made.nodes)
        await eventually(made.exits)
        [exited] = await made.exits()
        assert "the program is not PID 1" in exited.log and exited.log.endswith("Seccomp:\t2")

    made.run(main)


def test_disk_faults_and_a_subnet_in_use_are_refused(container: Container) -> None:
    system = System((SystemNode("a", container=container),), subnet="198.19.254.0/28")
    target = Services(system, {"a": Daemon("a", ("sleep", "1000"), None, directory="/")})
    first, second = cluster(["a"]), cluster(["a"])

    async def main() -> None:
        with pytest.raises(Unsupported, match="cannot inject disk faults"):
            await first.create(target, frozenset({"power-loss"}))
        await first.create(target)
        try:
            with pytest.raises(ClusterError, match=r"this machine already uses 198\.19\.254\.0/28"):
                await second.create(target)
        finally:
            await second.destroy()

    first.run(main)
