"""Builds the arguments, environment and working directory of a program on a simulated node."""

from __future__ import annotations

import shutil
import sys
from pathlib import Path
from typing import Any

from splitbrain.harness.clusters.supervised.configuration import environment, own_modules
from splitbrain.harness.clusters.supervised.nodes import Node
from splitbrain.harness.clusters.supervised.view import View, is_native
from splitbrain.harness.contracts.target import Daemon


def launch(node: Node, daemon: Daemon, path: str, view: View) -> dict[str, Any]:
    """Returns `argv`, `env` and `directory` for the supervisor's start command, with paths as the node sees them."""
    if node.described.container is not None:
        return {"argv": daemon.argv, "env": dict(daemon.env), "directory": daemon.directory or "/"}
    fields = host_launch(node, daemon, path)
    return {
        "argv": [view.inside(word) for word in fields["argv"]],
        "env": {name: view.inside(value) for name, value in fields["env"].items()},
        "directory": view.inside(fields["directory"]),
    }


def host_launch(node: Node, daemon: Daemon, path: str) -> dict[str, Any]:
    """Returns `argv`, `env` and `directory` for a program installed on the host, with untranslated host paths."""
    directory, program = daemon.directory or str(node.data), daemon.argv[0]
    if "/" in program:
        program = str(Path(directory, program))
    else:
        program = shutil.which(program, path=daemon.env.get("PATH", path)) or program
    env = {**_variables(program, path), "HOME": str(node.data), **daemon.env}
    return {"argv": [program, *daemon.argv[1:]], "env": env, "directory": directory}


def _variables(program: str, path: str) -> dict[str, str]:
    """Returns a program's environment. PYTHONPATH includes splitbrain only if `program` is `sys.executable`."""
    env = environment(path)
    if program != sys.executable:
        del env["PYTHONPATH"]
        if (modules := own_modules()) and not is_native(program):
            env["PYTHONPATH"] = modules
    return env
