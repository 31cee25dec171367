"""The versions of the Python libraries that a scenario may import. They explain a replay that diverges."""

from __future__ import annotations

import site
from pathlib import Path


def installed_versions() -> dict[str, str]:
    """Returns the version of each distribution. The names of their directories suffice, and are cheap to read."""
    records = (record for folder in site.getsitepackages() for record in Path(folder).glob("*-*.dist-info"))
    return dict(sorted((name, version) for name, _, version in (record.stem.partition("-") for record in records)))
