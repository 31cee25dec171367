"""Reproduces two bugs of a new Garage cluster without the simulator.

The nodes forget each other in a restart. Three nodes run on loopback, and store an object. Then all get SIGTERM, and
restart. The control waits for Garage's second round of discovery before that.

A node cannot start after a power loss. It is killed, and its unsynced key is emptied. The control keeps the key.
"""

import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from benchmarks.systems.findings.garage.client import S3_PORT, Client, set_up
from benchmarks.systems.findings.loopback import PATIENCE_S, wait_until

FOLDER = Path(__file__).parent

HOSTS = ["127.39.0.1", "127.39.0.2", "127.39.0.3"]
"""Each node has its own loopback address, so that it can use the ports of the target file."""

DISCOVERY_S = 70
"""Garage looks for its peers, and saves them, at its start and then every 60 s."""


def accepts_clients(host: str) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((host, S3_PORT)) == 0


@contextmanager
def node_in(data: Path, host: str) -> Iterator[subprocess.Popen[bytes]]:
    """Starts a node, and waits until it listens or exits. The end of the block sends it SIGKILL."""
    data.mkdir(exist_ok=True)
    (data / "garage.toml").write_text((FOLDER / "garage.toml").read_text().format(data=data, address=host))
    command = [FOLDER / "env/bin/garage", "--config", data / "garage.toml", "server"]
    with (data / "log").open("w") as log, subprocess.Popen(command, cwd=data, stderr=log) as node:
        try:
            wait_until(lambda: node.poll() is not None or accepts_clients(host))
            yield node
        finally:
            node.kill()


@contextmanager
def running(folder: Path) -> Iterator[None]:
    """Starts all nodes. The end of the block shuts them down cleanly."""
    with ExitStack() as stack:
        nodes = [stack.enter_context(node_in(folder / host, host)) for host in HOSTS]
        yield
        for node in nodes:
            node.terminate()
        if any(node.wait(PATIENCE_S) for node in nodes):
            raise RuntimeError("a node did not shut down cleanly")


def answer_of(host: str) -> str:
    try:
        return "the object" if Client(host, S3_PORT).read(1) == 1 else "another value"
    except OSError as error:
        return str(error)


def answers() -> set[str]:
    return set(map(answer_of, HOSTS))


def answers_after_restart(folder: Path, age_s: float) -> set[str]:
    """Returns what the nodes answer once they all serve the object, or else after a further round of discovery."""
    with running(folder):
        set_up(HOSTS)
        Client(HOSTS[0], S3_PORT).write(1, 1)
        wait_until(lambda: answers() == {"the object"})
        time.sleep(age_s)
    with running(folder):
        deadline = time.monotonic() + DISCOVERY_S
        while (found := answers()) != {"the object"} and time.monotonic() < deadline:
            time.sleep(1)
        return found


def start_after_crash(data: Path, loses_key: bool) -> str:
    with node_in(data, HOSTS[0]):
        pass
    if loses_key:
        (data / "meta/node_key").write_bytes(b"")
    with node_in(data, HOSTS[0]) as node:
        if node.poll() is None:
            return "starts"
    reason = next(line for line in (data / "log").read_text().splitlines() if "node ID" in line)
    return f"exits: {reason}"


def main() -> None:
    for case, loses_key in (("with an empty key", True), ("with its key", False)):
        with tempfile.TemporaryDirectory() as folder:
            print(f"{case}: the node {start_after_crash(Path(folder), loses_key)}")
    for age_s in (5, DISCOVERY_S):
        with tempfile.TemporaryDirectory() as folder:
            found = answers_after_restart(Path(folder), age_s)
        print(f"restarted {age_s} s after the setup: the nodes answer with {', '.join(sorted(found))}")


if __name__ == "__main__":
    main()
