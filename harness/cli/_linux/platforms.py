"""What `doctor` says about platforms. The README and docs/platforms.md make the same claims."""

from __future__ import annotations

import platform
import sys

from splitbrain.harness.contracts import _arch, _placement

_TESTED = (
    "Linux on x86-64 is tested on hardware, and Linux on arm64 is tested under emulation",
    "macOS and WSL 2 are not tested; their Linux container is tested on x86-64 Linux (docs/platforms.md)",
)


def notes() -> list[str]:
    """Returns the lines that name this platform, and say how each platform was tested."""
    system = "macOS" if sys.platform == "darwin" else platform.system()
    here = f"this is {system} on {_arch.HOST_NAME}"
    if _placement.is_launched():
        here += ", in the container of `splitbrain linux`"
    elif sys.platform != "linux":
        here += (
            ": commands that need Linux run in a container; check it with `splitbrain linux --cluster docker doctor`"
        )
    return [here, *_TESTED]
