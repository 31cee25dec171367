"""Finds the secrets files among the host files that the services mount."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator
from pathlib import Path

from splitbrain.harness.running.planning._secrets import secret_paths
from splitbrain.harness.running.planning._secrets.literal_secrets import is_secret_name
from splitbrain.harness.running.planning.file_records import is_below
from splitbrain.targets.compose import provenance
from splitbrain.targets.compose.planned import PlannedService

_SECRETS = ("/run/secrets", "/var/run/secrets")


def of(services: Iterable[PlannedService], project: Path) -> Iterator[Path]:
    """Yields the mounted files that hold secrets. `project` is the directory of the compose file.

    Such a file is a Compose secret, is mounted below /run/secrets, is named by a variable such as `DB_PASSWORD_FILE`,
    or has the path of a secrets file.
    """
    for service in services:
        named = {provenance.revealed(path) for name, path in service.env.items() if _names_secrets_file(name)}
        for mount in service.mounts:
            for file in secret_paths.files_at(Path(mount.source)) if mount.source else ():
                inside = os.path.normpath(Path(mount.at) / file.relative_to(mount.source or ""))
                # A directory outside the project, such as /etc, is not searched by path.
                is_by_path = (file.is_relative_to(project) or inside == mount.at) and secret_paths.is_secret(
                    file, project
                )
                if mount.secret or is_below(inside, _SECRETS) or inside in named or is_by_path:
                    yield file


def _names_secrets_file(name: str) -> bool:
    return name.upper().endswith("_FILE") and is_secret_name(name[:-5].rstrip("_"))
