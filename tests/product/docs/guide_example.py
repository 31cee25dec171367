"""Copies the example of docs/compose.md, with images that are assembled from this machine's Redis and Python.

python -m tests.product.docs.guide_example FOLDER
"""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
from pathlib import Path

from tests.support import images

EXAMPLE = Path(__file__).parents[3] / "examples" / "compose"
PYTHON = "/usr/bin/python3"
PROGRAMS = ("redis-server", "redis-cli", PYTHON)

_LIST_MODULES = """
import encodings.idna, encodings.latin_1, json, sys
sys.path.insert(0, '.')
import {modules}
files = (getattr(module, name, None) for module in sys.modules.values() for name in ('__file__', '__cached__'))
print(json.dumps(list(filter(None, files))))
"""


def standard_library(folder: Path, *modules: str) -> bytes:
    """Returns a layer with the part of the standard library that some modules in `folder` import."""
    program = _LIST_MODULES.format(modules=", ".join(modules))
    listed = subprocess.check_output([PYTHON, "-I", "-S", "-B", "-c", program], cwd=folder)
    files = (file for file in map(Path, json.loads(listed)) if file.is_relative_to("/usr/lib") and file.exists())
    return images.layer(images.entry(str(file), file.read_bytes(), mtime=int(file.stat().st_mtime)) for file in files)


def copy_to(folder: Path) -> None:
    shutil.copytree(EXAMPLE, folder, dirs_exist_ok=True)
    library = standard_library(EXAMPLE / "app", "tests", "web", "worker")
    archives = {
        "redis:7": images.oci_archive(folder / "redis.tar", images.programs("sh", "redis-server", "redis-cli")),
        "python:3.15-slim": images.oci_archive(
            folder / "python.tar", images.programs("sleep", PYTHON), library, Env=["PYTHONHOME=/usr"]
        ),
    }
    with (folder / "fault-test.yaml").open("a") as settings:
        settings.write(f"images: {json.dumps(archives)}\n")


if __name__ == "__main__":
    copy_to(Path(sys.argv[1]).resolve())
