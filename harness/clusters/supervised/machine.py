"""Detects whether this machine can simulate real programs, and how well it can isolate them."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from splitbrain.harness import _core

DOCKER_FLAGS = " ".join(f"--security-opt {name}=unconfined" for name in ("seccomp", "apparmor", "systempaths"))

_APPARMOR = Path("/proc/sys/kernel/apparmor_restrict_unprivileged_userns")


@dataclass(frozen=True, slots=True)
class Support:
    """This machine's support for simulating real programs, as found by a test simulation.

    `refusal` is the reason why simulations cannot run, or is None. `isolated` is whether each node can have its own
    namespaces. `leaks` lists the ways in which this machine can influence a history.
    """

    refusal: str | None = None
    isolated: bool = False
    leaks: tuple[str, ...] = ()


@cache
def support() -> Support:
    """Returns this machine's support for simulating real programs. Runs a test simulation on the first call."""
    try:
        isolated, leaks = _core.supervisor_support()
    except RuntimeError as problem:
        return Support(str(problem))
    return Support(None, isolated, tuple(leaks))


def namespaces_remedy() -> str:
    """Returns instructions for enabling the Linux namespaces that a simulation needs."""
    if _APPARMOR.exists() and _APPARMOR.read_text(encoding="ascii").strip() == "1" and not Path("/.dockerenv").exists():
        return f"to allow namespaces, run `sudo sysctl kernel.{_APPARMOR.name}=0`"
    return f"allow user namespaces; in a Docker container, add `{DOCKER_FLAGS}`"


def describe(leaks: Iterable[str]) -> str:
    """Joins the descriptions in `leaks` (see `Support`) into one sentence, and appends a remedy if one is known."""
    leaks = list(leaks)
    is_confined = any(leak.startswith(("namespaces", "address space")) for leak in leaks)
    return "; ".join([*leaks, namespaces_remedy()] if is_confined else leaks)
