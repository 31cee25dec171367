"""Starts Consul from what a real ext4 had on its disk soon after the first start, and as a control after a sync.

The disk is a loop device, so this needs root. A copy of its image lacks what the kernel has not yet written back, as a
disk does after a power loss.
"""

import json
import re
import subprocess
from contextlib import AbstractContextManager
from pathlib import Path
from tempfile import TemporaryDirectory

from benchmarks.systems.findings.loopback import HOST, free_port, mounted, request, running, wait_until

PROGRAM = Path(__file__).parent / "env/bin/consul"

SETTINGS = {
    "server": True,
    "bootstrap_expect": 1,
    "bind_addr": HOST,
    "disable_update_check": True,
    "log_level": "err",
    "performance": {"raft_multiplier": 1},
}

CASES = {
    "node-id": {},
    "serf/local.keyring": {"node_id": "00000000-0000-0000-0000-000000000001", "encrypt": "A" * 43 + "="},
}
"""The unsynced files, with the settings under which each is the first that Consul cannot read."""


def agent(folder: Path, port: int) -> AbstractContextManager[subprocess.Popen[bytes]]:
    return running([PROGRAM, "agent", "-config-file", folder / "consul.json"], port, stdout=subprocess.PIPE)


def restart_after_a_power_loss(folder: Path, file: str, is_synced: bool) -> str:
    port, image, copy = free_port(), folder / "image", folder / "copy"
    ports = {"http": port, "server": free_port(), "serf_lan": free_port(), "serf_wan": -1, "dns": -1}
    settings = SETTINGS | CASES[file] | {"data_dir": str(folder / "disk/consul"), "ports": ports}
    (folder / "consul.json").write_text(json.dumps(settings))
    subprocess.run(["mkfs.ext4", "-q", image, "64M"], check=True, stdout=subprocess.DEVNULL)
    with mounted(image) as disk:
        with agent(folder, port):
            wait_until(lambda: request(port, "PUT", "/v1/kv/key", "1")[0] == 200)
        if is_synced:
            subprocess.run(["sync", "--file-system", disk], check=True)
        subprocess.run(["cp", image, copy], check=True)
    with mounted(copy) as disk, agent(folder, port) as server:
        state = f"{file} has {(disk / 'consul' / file).stat().st_size} bytes"
        if server.poll() is not None:
            error = re.search(r"\[ERROR\] .*", server.stdout.read().decode())[0]
            return f"{state}, and the server exits\n{error}"
        wait_until(lambda: request(port, "GET", "/v1/kv/key?raw") == (200, "1"))
        return f"{state}, and the server has the key"


for file in CASES:
    for moment, is_synced in (("after the first write", False), ("after a sync of the file system", True)):
        with TemporaryDirectory() as folder:
            print(f"power lost {moment}: {restart_after_a_power_loss(Path(folder), file, is_synced)}")
