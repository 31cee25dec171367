"""Tells the code of the user's project from that of libraries, which may be installed in its directory."""

from __future__ import annotations

import sysconfig

import splitbrain

_LIBRARIES = (f"{sysconfig.get_path('stdlib')}/", f"{splitbrain.__path__[0]}/")


def is_of_project(file: str, folder: str) -> bool:
    is_library = file.startswith(_LIBRARIES) or "/site-packages/" in file or "/dist-packages/" in file
    return file.startswith(f"{folder.rstrip('/')}/") and not is_library
