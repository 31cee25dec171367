"""Helpers for a simulated harness that runs `disk_script.c` on the node n1 and cuts its power."""

import itertools
import json
import os
import shutil
import socket
import sys
import time
from pathlib import Path

PROGRAM, DISK = sys.argv[1:3]
LOG = DISK + ".log"
_control = None


def do(command, **fields):
    global _control
    _control = _control or socket.create_connection(("10.0.0.254", 1)).makefile("rw")
    print(json.dumps({"do": command, **fields}), file=_control, flush=True)
    answer = json.loads(_control.readline())
    return answer.get("ok", answer)


def state(directory=DISK):
    """Describes every file below a directory. `f=a3,.2` holds three times the letter a and two zero bytes."""
    found = []
    for path in Path(directory).rglob("*"):
        name = path.relative_to(directory)
        if path.is_symlink():
            found.append(f"{name}->{path.readlink()}")
        elif path.is_dir():
            found.append(f"{name}/")
        else:
            runs = itertools.groupby(path.read_text().replace("\0", "."))
            found.append(f"{name}=" + ",".join(f"{letter}{len(list(run))}" for letter, run in runs))
    return " ".join(sorted(found))


def start(script):
    """Starts the operations in `script`, which are separated by semicolons, in an empty directory."""
    for entry in os.scandir(DISK):
        (shutil.rmtree if entry.is_dir(follow_symlinks=False) else os.unlink)(entry.path)
    Path(LOG).write_text("")
    do("start", name="script", node="n1", directory=DISK, log=LOG, argv=[PROGRAM, *script.split("; ")])


def output():
    return Path(LOG).read_text().splitlines()


def finish():
    while "done" not in output():
        time.sleep(0.5)


def outcome(script, loses="some"):
    """Returns the state that a power loss leaves after `script`."""
    start(script)
    finish()
    do("power", node="n1", loses=loses)
    return state()
