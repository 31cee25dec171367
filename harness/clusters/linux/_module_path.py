"""The module search path that programs on this machine inherit from the controller."""

from __future__ import annotations

import os
import sys
import sysconfig
from pathlib import Path


def inherited_module_path() -> list[str]:
    """Returns `sys.path` without the standard library, which would break a program that runs another Python."""
    library = Path(sysconfig.get_path("stdlib"))
    archive = library.with_name("python{}{}.zip".format(*sys.version_info))
    standard = {library, library / "lib-dynload", archive}
    entries = map(os.path.abspath, sys.path)
    return [entry for entry in entries if Path(entry) not in standard]
