"""Kernel interfaces that the standard library lacks: loop devices, mount descriptors, and freezing or shutting down a
file system.

A mount created with `fsopen` (Linux 5.2) stays detached until it is moved to a mount point. A node's volume can
therefore be created with the host's devices. A child process then moves the volume into the node's mount namespace. As
a result, a container needs neither loop devices nor a `mount` program.
"""

from __future__ import annotations

import ctypes
import errno
import fcntl
import os
import struct
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path

FS_IOC_SHUTDOWN = 0x8004587D
SHUTDOWN_NO_LOG_FLUSH = 2
FIFREEZE, FITHAW = 0xC0045877, 0xC0045878

_LOOP_CTL_GET_FREE, _LOOP_CONFIGURE = 0x4C82, 0x4C0A
_LOOP_SET_FD, _LOOP_CLR_FD, _LOOP_SET_STATUS64 = 0x4C00, 0x4C01, 0x4C04
_AUTOCLEAR = 4
_LOOP_INFO = struct.Struct("=5Q4I64s64s32s2Q")
"""The layout of struct loop_info64, of which only the flags and the name are used."""

_MOVE_MOUNT, _FSOPEN, _FSCONFIG, _FSMOUNT = 429, 430, 431, 432
_FSOPEN_CLOEXEC, _FSMOUNT_CLOEXEC = 1, 1
_SET_STRING, _CREATE = 1, 6
_NOSUID_NODEV_NOATIME = 2 | 4 | 0x10

_ATTEMPTS = 20
"""The number of attempts to get a loop device.

An attempt fails if another process claims the free device first. It also fails if another process is still closing a
file on that device.
"""

_libc = ctypes.CDLL(None, use_errno=True)

# Runs in a new interpreter, because only a single-threaded process may change its mount namespace. Arguments: the
# namespace file, the mount point in that namespace, and the descriptor of the mount to move (-1 to unmount).
_IN_NAMESPACE = f"""
import ctypes, os, sys
libc = ctypes.CDLL(None, use_errno=True)
namespace, target, mount = sys.argv[1], os.fsencode(sys.argv[2]), int(sys.argv[3])
def check(result):
    if result < 0:
        sys.exit(ctypes.get_errno())
if namespace:
    check(libc.setns(os.open(namespace, os.O_RDONLY), 0x20000))
if mount < 0:
    check(libc.umount2(target, 8))
else:
    check(libc.syscall({_MOVE_MOUNT}, mount, b"", -100, target, 4))
"""


def attach(image: Path) -> tuple[int, int]:
    """Attaches a file to a loop device, and returns the device's descriptor and number. Raises OSError.

    The kernel frees the device once it is unused, so keep the descriptor open until the device is mounted.
    """
    with image.open("r+b") as backing, Path("/dev/loop-control").open("rb") as control:
        name = os.fsencode(image.name)[:63]
        info = _LOOP_INFO.pack(*[0] * 5, 0, 0, 0, _AUTOCLEAR, name, b"", b"", 0, 0)
        for _ in range(_ATTEMPTS):
            number = fcntl.ioctl(control, _LOOP_CTL_GET_FREE)
            device = os.open(f"/dev/loop{number}", os.O_RDWR | os.O_CLOEXEC)
            try:
                _configure(device, backing.fileno(), info)
            except OSError as refused:
                os.close(device)
                if refused.errno != errno.EBUSY:
                    raise
            else:
                return device, number
    raise OSError(errno.EBUSY, "all free loop devices were taken by other processes", str(image))


def _configure(device: int, backing: int, info: bytes) -> None:
    """Sets the backing file of a loop device.

    This takes one ioctl on Linux 5.8 and later, and two on older kernels. Raises OSError on failure. The errno is EBUSY
    if another process has claimed the device.
    """
    try:
        # struct loop_config: the file, the block size, a struct loop_info64, reserved words.
        fcntl.ioctl(device, _LOOP_CONFIGURE, struct.pack("=II", backing, 0) + info + bytes(64))
    except OSError as refused:
        if refused.errno not in (errno.EINVAL, errno.ENOTTY):
            raise
        fcntl.ioctl(device, _LOOP_SET_FD, backing)
        try:
            fcntl.ioctl(device, _LOOP_SET_STATUS64, info)
        except OSError:
            fcntl.ioctl(device, _LOOP_CLR_FD, 0)
            raise


def attached(image: Path) -> list[int]:
    """Returns the numbers of the loop devices whose backing file is `image`."""
    wanted = str(image.resolve())
    return [number for number, backing in loops().items() if backing == wanted]


def loops() -> Mapping[int, str]:
    """Returns the backing file of every loop device in use, keyed by device number."""
    found = {}
    for entry in Path("/sys/block").glob("loop*/loop/backing_file"):
        try:
            found[int(entry.parts[-3].removeprefix("loop"))] = entry.read_text(encoding="utf-8").rstrip("\n")
        except (OSError, ValueError):  # the device has been detached in the meantime
            continue
    return found


def detached_mount(filesystem: str, options: Mapping[str, str]) -> int:
    """Returns the descriptor of a new detached mount. Closing the descriptor destroys the mount. Raises OSError."""
    context = _checked(_libc.syscall(_FSOPEN, filesystem.encode(), _FSOPEN_CLOEXEC), filesystem)
    try:
        for key, value in options.items():
            text = (key.encode(), value.encode())
            _checked(_libc.syscall(_FSCONFIG, context, _SET_STRING, *text, 0), f"{filesystem} {key}={value}")
        _checked(_libc.syscall(_FSCONFIG, context, _CREATE, None, None, 0), filesystem)
        return _checked(_libc.syscall(_FSMOUNT, context, _FSMOUNT_CLOEXEC, _NOSUID_NODEV_NOATIME), filesystem)
    finally:
        os.close(context)


def knows_mounts(filesystem: str) -> bool:
    """Returns whether the kernel supports both mount descriptors and this type of file system."""
    context = _libc.syscall(_FSOPEN, filesystem.encode(), _FSOPEN_CLOEXEC)
    if context >= 0:
        os.close(context)
    return bool(context >= 0)


def place(mount: int, target: str, process: int | None) -> None:
    """Moves a mount to `target` in the mount namespace of `process` (None for this process). Raises OSError."""
    _enter(process, target, mount)


def unmount(target: str, process: int | None) -> None:
    """Unmounts the topmost mount on `target` in the mount namespace of `process` (None for this process). Does not
    follow symbolic links. Raises OSError, whose errno is EBUSY if the mount has open files."""
    _enter(process, target, -1)


def freeze(descriptor: int) -> subprocess.Popen[bytes]:
    """Freezes the file system that contains the open directory `descriptor`. Returns the helper process that keeps the
    file system frozen.

    The helper thaws the file system when the helper's standard input closes. That input also closes if the caller dies.
    Raises OSError.
    """
    script = (
        "import fcntl, os, sys\n"
        "try:\n"
        f"    fcntl.ioctl({descriptor}, {FIFREEZE}, 0)\n"
        "except OSError as refused:\n"
        "    sys.exit(refused.errno)\n"
        "os.write(1, b'.')\n"
        "sys.stdin.buffer.read()\n"
        "try:\n"
        f"    fcntl.ioctl({descriptor}, {FITHAW}, 0)\n"
        "except OSError:\n"
        "    pass  # another process cleaned up first\n"
    )
    freezer = subprocess.Popen(
        [sys.executable, "-I", "-S", "-c", script],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        pass_fds=[descriptor],
        start_new_session=True,  # Ctrl-C in the terminal must not kill the helper before it thaws
    )
    assert freezer.stdout is not None
    with freezer.stdout as output:
        if output.read(1):
            return freezer
    code = freezer.wait()
    raise OSError(code, os.strerror(code))


def thaw(freezer: subprocess.Popen[bytes]) -> None:
    """Thaws a file system that `freeze` froze."""
    assert freezer.stdin is not None
    freezer.stdin.close()
    freezer.wait()


def _enter(process: int | None, target: str, mount: int) -> None:
    namespace = "" if process is None else f"/proc/{process}/ns/mnt"
    code = subprocess.run(
        [sys.executable, "-I", "-S", "-c", _IN_NAMESPACE, namespace, target, str(mount)],
        pass_fds=[mount] if mount >= 0 else [],
        stdin=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    ).returncode
    if code:
        raise OSError(code, os.strerror(code), target)


def _checked(result: int, what: str) -> int:
    if result < 0:
        code = ctypes.get_errno()
        raise OSError(code, os.strerror(code), what)
    return result
