"""Lists the Antithesis test templates of a container, whether they come from its image or from its mounts."""

from __future__ import annotations

import os
from collections.abc import Collection, Sequence
from pathlib import Path, PurePosixPath

from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.system import Mount
from splitbrain.harness.images.image import Image
from splitbrain.targets.program.suite import TEMPLATES, is_command

_LINKS_MAX = 40
_VENDOR = PurePosixPath("/opt/antithesis")


def listing(image: Image, mounts: Sequence[Mount], shared: Collection[str] = ()) -> dict[str, bool]:
    """Maps each file below `TEMPLATES`, named as `TEMPLATE/NAME`, to whether it is executable.

    `shared` holds the volumes that other services mount too. Raises `UsageError` if a mount is meant to provide
    templates, but none can be seen before the run.
    """
    files, top = _Files(image, mounts), PurePosixPath(TEMPLATES)
    paths = [top / template for template in files.names(top)]
    paths += [template / name for template in paths for name in files.names(template)]
    found = {str(path.relative_to(top)): runs for path in paths if (runs := files.is_executable(path)) is not None}
    found = {path: runs for path, runs in found.items() if "/" in path or is_command(path)}
    for mount in mounts:
        at = PurePosixPath(mount.at)
        if not at.is_relative_to(_VENDOR) or not (top.is_relative_to(at) or at.parent == top):
            continue
        if mount.volume in shared and not mount.source:
            raise _invalid(
                f"the test templates in {at} cannot be listed, because another service may write to the volume "
                f"{mount.volume}: put them into the image, or mount their directory"
            )
        if mount.source and at.is_relative_to(top.parent) and not any((top / one).is_relative_to(at) for one in found):
            raise _invalid(f"{mount.source} is mounted at {at}, but has no command such as main/parallel_driver_load")
    return found


def _invalid(message: str) -> UsageError:
    problem = UsageError(message)
    problem.fields = ("volumes",)
    return problem


class _Files:
    """The files of a container before it starts. A new volume holds the image's files."""

    def __init__(self, image: Image, mounts: Sequence[Mount]) -> None:
        self._image = image.files
        hiding = (one for one in mounts if one.source or one.temporary or one.no_copy or one.contents is not None)
        self._mounts = {PurePosixPath(mount.at): mount for mount in hiding}

    def names(self, path: PurePosixPath) -> list[str]:
        """Returns the entries of a directory, including mount points."""
        path = self._resolved(path)
        host = self._on_host(path)
        try:
            if self._mounts.keys().isdisjoint((path, *path.parents)):
                own = self._image.names(str(path))
            else:
                own = os.listdir(host) if host and host.is_dir() else []  # noqa: PTH208 - only names
        except OSError as problem:
            raise _invalid(f"cannot list the test templates in {host}: {problem.strerror}") from None
        return sorted({*own, *(at.relative_to(path).parts[0] for at in self._mounts if path in at.parents)})

    def is_executable(self, path: PurePosixPath) -> bool | None:
        """Returns whether a file is executable, or None for a directory. A broken link is not executable."""
        path = self._resolved(path)
        if (mount := self._mounts.get(path)) and mount.contents is not None:
            return bool((mount.mode or 0) & 0o111)
        host = self._on_host(path)
        if host and os.path.isfile(host):  # noqa: PTH113 - does not raise for an inaccessible path
            return bool(host.stat().st_mode & 0o111)
        return None if mount or self.names(path) or (host and host.is_dir()) else False

    def _on_host(self, path: PurePosixPath) -> Path | None:
        """Returns the entry for a path whose parents are not symbolic links."""
        for at in (path, *path.parents):
            if mount := self._mounts.get(at):
                return Path(os.path.realpath(mount.source), path.relative_to(at)) if mount.source else None
        return self._image.find(str(path), follow=False)

    def _resolved(self, path: PurePosixPath) -> PurePosixPath:
        """Follows symbolic links as the container would. Raises `UsageError` for a loop."""
        done, left, links = PurePosixPath("/"), list(path.parts[1:]), 0
        while left:
            step = done.parent if (name := left.pop(0)) == ".." else done / name
            if (host := self._on_host(step)) and os.path.islink(host):  # noqa: PTH114 - as above
                if (links := links + 1) > _LINKS_MAX:
                    raise _invalid(f"{path} has too many levels of symbolic links")
                left[:0] = host.readlink().parts
            else:
                done = step
        return done
