"""Starts a server from what a real ext4 had on its disk after a change of a setting, and as a control after a sync.

The disk is a loop device, so this needs root. A copy of its image lacks what the kernel has not yet written back, as a
disk does after a power loss. The file is then empty. One case gives it its first pages, as if the writeback had begun.
"""

import os
import re
import subprocess
from contextlib import AbstractContextManager
from pathlib import Path
from tempfile import TemporaryDirectory

from benchmarks.systems.findings.loopback import HOST, PATIENCE_S, free_port, mounted, running

HERE = Path(__file__).parent
PROGRAMS = HERE / "env/usr"
PORT = free_port()

SETTING = "nsslapd-allow-anonymous-access"

DATABASE = r"""
dn: cn=data,cn=ldbm database,cn=plugins,cn=config
objectClass: extensibleObject
objectClass: nsBackendInstance
nsslapd-suffix: o=test

dn: cn=o\3Dtest,cn=mapping tree,cn=config
objectClass: extensibleObject
objectClass: nsMappingTree
nsslapd-state: backend
nsslapd-backend: data
"""

CHANGES = f"""
dn: cn=config
changetype: modify
replace: {SETTING}
{SETTING}: off

dn: o=test
objectClass: organization
"""


def server(disk: Path, memory: Path) -> AbstractContextManager[subprocess.Popen[bytes]]:
    variables = {"DATA": str(disk), "MEMORY": str(memory), "ADDRESS": HOST, "PORT": str(PORT), "PATH": os.defpath}
    return running([HERE / "start.sh"], PORT, env=variables)


def call(tool: str, *arguments: str, text: str = "") -> str:
    login = ["-x", "-H", f"ldap://{HOST}:{PORT}", "-D", "cn=admin,o=test", "-w", "test"]
    variables = {"LD_LIBRARY_PATH": str(PROGRAMS / "lib/x86_64-linux-gnu")}
    command = [PROGRAMS / "bin" / tool, *login, *arguments]
    return subprocess.check_output(command, input=text, env=variables, text=True, timeout=PATIENCE_S)


def restart_after_a_power_loss(folder: Path, is_synced: bool, written_bytes: int) -> str:
    image, copy = folder / "image", folder / "copy"
    subprocess.run(["mkfs.ext4", "-q", image, "128M"], check=True, stdout=subprocess.DEVNULL)
    with mounted(image) as disk:
        with server(disk, folder / "memory"):
            call("ldapadd", text=DATABASE)
            subprocess.run(["sync", "--file-system", disk], check=True)
            call("ldapadd", text=CHANGES)
        if is_synced:
            subprocess.run(["sync", "--file-system", disk], check=True)
        subprocess.run(["cp", image, copy], check=True)
        settings = (disk / "config/dse.ldif").read_bytes()
    with mounted(copy) as disk:
        file = disk / "config/dse.ldif"
        if written_bytes:
            file.write_bytes(settings[:written_bytes])
        state = "is complete" if file.read_bytes() == settings else f"has {file.stat().st_size} bytes"
        with server(disk, folder / "new-memory") as process:
            if process.poll() is not None:
                return f"dse.ldif {state}, and the server exits with {process.returncode}"
            entry = "survives" if "dn: o=test" in call("ldapsearch", "-b", "o=test") else "is lost"
            [value] = re.findall(rf"{SETTING}: (.*)", call("ldapsearch", "-b", "cn=config", "-s", "base", SETTING))
            return f"dse.ldif {state}, the later entry {entry}, and anonymous access is {value}"


for moment, is_synced, written_bytes in (
    ("after anonymous access was turned off", False, 0),
    ("during the writeback", False, 4 * 4096),
    ("after a sync of the file system", True, 0),
):
    with TemporaryDirectory() as folder:
        print(f"power lost {moment}: {restart_after_a_power_loss(Path(folder), is_synced, written_bytes)}")
