"""Starts Nomad from what a real ext4 had on its disk soon after the first start, and as a control after a sync.

The disk is a loop device, so this needs root. A copy of its image lacks what the kernel has not yet written back, as a
disk does after a power loss.
"""

import subprocess
from contextlib import AbstractContextManager
from pathlib import Path
from tempfile import TemporaryDirectory

from benchmarks.systems.findings.loopback import HOST, free_port, mounted, request, running, wait_until

PROGRAM = Path(__file__).parent / "env/bin/nomad"

SETTINGS = """
data_dir = "{folder}/disk/nomad"
bind_addr = "{host}"
disable_update_check = true
advertise {{ http = "{host}" rpc = "{host}" serf = "{host}" }}
ports {{ http = {http} rpc = {rpc} serf = {serf} }}
consul {{ address = "unix://{folder}/no-consul" server_auto_join = false auto_advertise = false }}
server {{ enabled = true bootstrap_expect = 1 }}
"""


def agent(folder: Path, port: int) -> AbstractContextManager[subprocess.Popen[bytes]]:
    command = [PROGRAM, "agent", "-config", folder / "nomad.hcl", "-log-level", "error"]
    return running(command, port, stdout=subprocess.PIPE, env={"DOCKER_HOST": f"unix://{folder}/no-docker"})


def restart_after_a_power_loss(folder: Path, is_synced: bool) -> str:
    port, image, copy = free_port(), folder / "image", folder / "copy"
    settings = SETTINGS.format(folder=folder, host=HOST, http=port, rpc=free_port(), serf=free_port())
    (folder / "nomad.hcl").write_text(settings)
    subprocess.run(["mkfs.ext4", "-q", image, "512M"], check=True, stdout=subprocess.DEVNULL)
    with mounted(image) as disk:
        with agent(folder, port):
            wait_until(lambda: request(port, "PUT", "/v1/var/key", '{"Items": {"v": "1"}}')[0] == 200)
        if is_synced:
            subprocess.run(["sync", "--file-system", disk], check=True)
        subprocess.run(["cp", image, copy], check=True)
    with mounted(copy) as disk, agent(folder, port) as server:
        state = f"node-id has {(disk / 'nomad/server/node-id').stat().st_size} bytes"
        if server.poll() is not None:
            error = next(line for line in server.stdout.read().decode().splitlines() if "==> Error" in line)
            return f"{state}, and the server exits\n{error}"
        wait_until(lambda: request(port, "GET", "/v1/var/key")[0] == 200)
        return f"{state}, and the server has the variable"


for moment, is_synced in (("after the first write", False), ("after a sync of the file system", True)):
    with TemporaryDirectory() as folder:
        print(f"power lost {moment}: {restart_after_a_power_loss(Path(folder), is_synced)}")
