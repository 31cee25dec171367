"""Translates the engine settings of a container into the supervisor's configuration."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from splitbrain.harness.contracts.errors import UsageError
from splitbrain.harness.contracts.suggestions import no_such
from splitbrain.harness.contracts.system import Container

_CAPABILITIES = (
    *("CHOWN", "DAC_OVERRIDE", "DAC_READ_SEARCH", "FOWNER", "FSETID", "KILL", "SETGID", "SETUID", "SETPCAP"),
    *("LINUX_IMMUTABLE", "NET_BIND_SERVICE", "NET_BROADCAST", "NET_ADMIN", "NET_RAW", "IPC_LOCK", "IPC_OWNER"),
    *("SYS_MODULE", "SYS_RAWIO", "SYS_CHROOT", "SYS_PTRACE", "SYS_PACCT", "SYS_ADMIN", "SYS_BOOT", "SYS_NICE"),
    *("SYS_RESOURCE", "SYS_TIME", "SYS_TTY_CONFIG", "MKNOD", "LEASE", "AUDIT_WRITE", "AUDIT_CONTROL", "SETFCAP"),
    *("MAC_OVERRIDE", "MAC_ADMIN", "SYSLOG", "WAKE_ALARM", "BLOCK_SUSPEND", "AUDIT_READ", "PERFMON", "BPF"),
    "CHECKPOINT_RESTORE",
)
"""The capabilities of Linux, in the order of their numbers."""

_ALL = (1 << len(_CAPABILITIES)) - 1
_DEFAULT = 0xA80425FB
"""The capabilities that Docker grants by default, as a bit mask."""

_RESOURCES = (
    *("cpu", "fsize", "data", "stack", "core", "rss", "nproc", "nofile", "memlock", "as", "locks", "sigpending"),
    *("msgqueue", "nice", "rtprio", "rttime"),
)
"""Docker's names for the resources that Linux limits, in the order of their numbers."""


def options_of(container: Container) -> dict[str, Any]:
    """Returns the settings that belong in a node's `image` field. Raises `UsageError` for an unknown name."""
    return {
        "init": container.init,
        "read_only": container.read_only,
        "capabilities": _capabilities(container),
        "no_new_privileges": container.no_new_privileges,
        "groups": list(container.groups),
        "limits": [[_number("ulimit", name, _RESOURCES), *limit] for name, limit in container.ulimits.items()],
        "shm_size": container.shm_size or None,
        "memory_limit": container.memory_limit or None,
    }


def _capabilities(container: Container) -> int:
    """Returns the bounding set as a bit mask. As in Docker, a capability that is both added and dropped is kept, unless
    all are added."""
    added, dropped = _mask(container.capabilities), _mask(container.dropped_capabilities)
    if container.privileged:
        return _ALL
    if added == _ALL:
        return _ALL if dropped == _ALL else _ALL & ~dropped
    return _DEFAULT & ~dropped | added


def _mask(names: Iterable[str]) -> int:
    plain = {name.upper().removeprefix("CAP_") for name in names}
    return _ALL if "ALL" in plain else sum(1 << _number("capability", name, _CAPABILITIES) for name in sorted(plain))


def _number(kind: str, name: str, names: tuple[str, ...]) -> int:
    if name not in names:
        raise UsageError(no_such(kind, name, names))
    return names.index(name)
