"""A dedicated file system for a node's data, which faults can fill, freeze, or cut off from power."""

from __future__ import annotations

import ctypes
import errno
import fcntl
import os
import shutil
import struct
import subprocess
import sys
import time
from collections.abc import Mapping
from contextlib import AbstractContextManager, suppress
from pathlib import Path

from splitbrain.harness.basics.errors import ClusterError
from splitbrain.harness.clusters.linux import data_files

# A dedicated file system (volume) for a node's data directory. Faults can fill it, freeze it, make it read-only, or
# simulate a power loss.
#
# If splitbrain runs as root, the volume is ext4 in an image file and supports every fault. In a user namespace, the
# volume is a size-limited tmpfs, which can only be filled. ext4 keeps its default ordering and commit interval, so a
# power loss loses no more than in production. FUSE file systems that drop data on demand (lazyfs) were rejected: users
# must install them, they halve throughput, and they differ from the file system used in production.
#
# A volume does not outlive its node. The loop device frees itself, the mount ends with the node's mount namespace, and
# the image is in the run's scratch directory. A frozen file system thaws when the process that froze it exits normally.
# If that process is killed, `thaw_below` thaws the file system.

BYTES = 512 * 1024 * 1024
"""The size of the sparse image file. The write-ahead log of etcd alone reserves 128 MB."""

FILL = ".splitbrain.fill"

BUSY_S = 5.0
"""The time to wait for the files of killed processes to be closed."""

_FSCK_MENDED = (0, 1, 2)


class Volume:
    """The file system of one node. Methods raise `ClusterError`.

    `data` is the path of the data directory as the current process sees it. `target` is the path of the same directory
    in the mount namespace of the process with pid `process`. If `process` is None, the current mount namespace is used.
    `image` is the image file, or None for a tmpfs.
    """

    def __init__(
        self, name: str, data: Path, target: str, process: int | None, image: Path | None, size: int = BYTES
    ) -> None:
        self.name = name
        self.data = data
        self._target = target
        self._process = process
        self._image = image
        self._size = size
        self._loop = -1
        self._freezer: subprocess.Popen[bytes] | None = None

    def make(self) -> None:
        """Creates the file system and mounts it on the data directory, preserving the data directory's owner and
        mode."""
        with self._explained("creating its file system"):
            with data_files.open_directory(self.data, made=True) as there:
                before = os.fstat(there)
            if self._image is not None:
                self._image.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
                with self._image.open("wb") as file:
                    file.truncate(self._size)
                made = ["mkfs.ext4", "-q", "-F", "-m", "0", "-E", "lazy_itable_init=1,lazy_journal_init=1,nodiscard"]
                made += ["-I", "256"]  # older versions give small disks inodes whose times are whole seconds
                self._run([*made, str(self._image)], (0,))
            self.mount()
            with data_files.open_directory(self.data) as there:
                os.fchown(there, before.st_uid, before.st_gid)
                os.fchmod(there, before.st_mode & 0o7777)
                with suppress(FileNotFoundError):
                    os.rmdir("lost+found", dir_fd=there)

    def mount(self) -> None:
        """Mounts the file system. ext4 replays its journal at this point."""
        with self._explained("mounting its file system"):
            if self._image is None:
                self._place(detached_mount("tmpfs", {"size": str(self._size), "mode": "0755"}))
                return
            if others := attached_loops(self._image):
                raise ClusterError(f"{self.name}: its file system is still in use, on loop device {others[0]}")
            device, self._loop = attach_loop(self._image)
            try:
                options = {"source": f"/dev/loop{self._loop}", "errors": "remount-ro"}
                self._place(detached_mount("ext4", options))
            finally:
                os.close(device)

    def unmount(self) -> None:
        """Unmounts the file system, waiting until no process has files open on it."""
        with self._explained("unmounting its file system"):
            deadline = time.monotonic() + BUSY_S
            while True:
                try:
                    unmount(self._target, self._process)
                    break
                except OSError as refused:
                    if refused.errno != errno.EBUSY or time.monotonic() >= deadline:
                        raise
                time.sleep(0.01)
            while self._image is not None and attached_loops(self._image):
                if time.monotonic() >= deadline:
                    raise ClusterError(f"{self.name}: timed out waiting for the release of loop device {self._loop}")
                time.sleep(0.01)

    def shut_down(self) -> None:
        """Simulates a power loss. No further writes reach the device, not even journal writes."""
        with self._explained("shutting down its file system"), data_files.open_directory(self.data) as there:
            argument = SHUTDOWN_NO_LOG_FLUSH.to_bytes(4, "little")
            fcntl.ioctl(there, FS_IOC_SHUTDOWN, argument)

    def fill(self) -> int:
        """Allocates all free space and returns the number of bytes allocated."""
        with self._explained("filling its file system"), data_files.open_directory(self.data) as there:
            flags = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC | os.O_NOFOLLOW
            with suppress(FileNotFoundError):
                os.unlink(FILL, dir_fd=there)
            file = os.open(FILL, flags, 0o600, dir_fd=there)
            try:
                return _fill(file)
            finally:
                os.close(file)

    def empty(self) -> None:
        """Frees the space that `fill` allocated."""
        with (
            self._explained("emptying its file system"),
            data_files.open_directory(self.data) as there,
            suppress(FileNotFoundError),
        ):
            os.unlink(FILL, dir_fd=there)

    def freeze(self) -> None:
        """Blocks all writes until `thaw` is called or this process dies."""
        if self._freezer is None:
            with self._explained("freezing its file system"), data_files.open_directory(self.data) as there:
                self._freezer = freeze_file_system(there)

    def thaw(self) -> None:
        """Unblocks writes. Does nothing if the file system is not frozen."""
        freezer, self._freezer = self._freezer, None
        if freezer is not None:
            thaw_file_system(freezer)

    def break_off(self) -> None:
        """Triggers an internal ext4 error, after which the file system rejects all writes."""
        with self._explained("breaking its file system"):
            Path(f"/sys/fs/ext4/loop{self._loop}/trigger_fs_error").write_text("splitbrain", encoding="ascii")

    def mend(self) -> None:
        """Checks and remounts the file system after `break_off`. All files on the file system must be closed first."""
        self.unmount()
        self._run(["e2fsck", "-p", str(self._image)], _FSCK_MENDED)
        self.mount()

    def _place(self, mount: int) -> None:
        try:
            place_mount(mount, self._target, self._process)
        finally:
            os.close(mount)

    def _run(self, argv: list[str], good: tuple[int, ...]) -> None:
        program = _program(argv[0])
        if program is None:
            raise ClusterError(f"{self.name}: {argv[0]} is not installed")
        done = subprocess.run([program, *argv[1:]], capture_output=True, stdin=subprocess.DEVNULL, check=False)
        if done.returncode not in good:
            output = (done.stderr or done.stdout).decode("utf-8", "replace").strip()[-200:]
            raise ClusterError(f"{self.name}: {argv[0]} exited with status {done.returncode}: {output}")

    def _explained(self, doing: str) -> AbstractContextManager[None]:
        return data_files.as_cluster_error(f"{self.name}: {doing}")


def thaw_below(directory: Path) -> list[str]:
    """Thaws every frozen file system whose image file is under `directory`, and returns a description of each.

    Cleanup needs this step, because a process cannot be killed while it is writing to a frozen file system.
    """
    thawed: list[str] = []
    if os.geteuid() != 0 or not _whole_machine():
        return thawed  # only the machine's root can have frozen anything
    for number, backing in loop_devices().items():
        if not Path(backing).is_relative_to(directory):
            continue
        try:
            mount = detached_mount("ext4", {"source": f"/dev/loop{number}"})
        except OSError:
            continue  # the device has been detached in the meantime
        try:
            there = os.open(".", os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC, dir_fd=mount)
            try:
                with suppress(OSError):  # the file system was not frozen
                    fcntl.ioctl(there, FITHAW, 0)
                    thawed.append(f"frozen file system {backing}")
            finally:
                os.close(there)
        finally:
            os.close(mount)
    return thawed


def wait_released(directory: Path) -> None:
    """Waits until the kernel has released every loop device whose image file is under `directory`.

    The kernel releases a node's device some time after the node's mount namespace has lost its last process. Raises
    `ClusterError` after `BUSY_S` seconds.
    """
    deadline = time.monotonic() + BUSY_S
    while held := [backing for backing in loop_devices().values() if Path(backing).is_relative_to(directory)]:
        if time.monotonic() >= deadline:
            raise ClusterError(f"the disk image {held[0]} is still mounted")
        time.sleep(0.01)


def problem() -> str | None:
    """Returns the reason why nodes cannot get an ext4 file system on this machine, or None."""
    if os.geteuid() != 0 or not _whole_machine():
        return "only root can give a node an ext4 file system of its own"
    for program in ("mkfs.ext4", "e2fsck"):
        if _program(program) is None:
            return f"{program} is not installed (package e2fsprogs)"
    if not os.access("/dev/loop-control", os.R_OK | os.W_OK):
        return "this machine has no loop devices, or does not allow their use"
    if not knows_mounts("ext4"):
        return "the kernel has no ext4, or is older than Linux 5.2"
    return None


def memory_problem() -> str | None:
    """Returns the reason why nodes cannot get a tmpfs on this machine, or None."""
    return None if knows_mounts("tmpfs") else "mounting a file system requires root, or root in a user namespace"


def _whole_machine() -> bool:
    """Returns whether this process is in the initial user namespace, where root has full privileges."""
    mapped = Path("/proc/self/uid_map").read_text(encoding="ascii").split()
    return mapped == ["0", "0", str(2**32 - 1)]


def _program(name: str) -> str | None:
    """Returns the path of a program, or None. Also searches the sbin directories, which may be missing from PATH."""
    return shutil.which(name) or shutil.which(name, path="/usr/sbin:/sbin")


def _fill(file: int) -> int:
    step = 64 * 1024 * 1024
    size = 0
    while step >= 512:
        try:
            if step > 4096:
                os.posix_fallocate(file, size, step)
                size += step
            else:
                size += os.pwrite(file, bytes(step), size)
        except OSError as refused:
            if refused.errno != errno.ENOSPC:
                raise
            step //= 2
    return size


# Kernel interfaces that the standard library lacks: loop devices, mount descriptors, and freezing or shutting down a
# file system.
#
# A mount created with `fsopen` (Linux 5.2) stays detached until it is moved to a mount point. A node's volume can
# therefore be created with the host's devices. A child process then moves the volume into the node's mount namespace.
# As a result, a container needs neither loop devices nor a `mount` program.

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


def attach_loop(image: Path) -> tuple[int, int]:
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


def attached_loops(image: Path) -> list[int]:
    """Returns the numbers of the loop devices whose backing file is `image`."""
    wanted = str(image.resolve())
    return [number for number, backing in loop_devices().items() if backing == wanted]


def loop_devices() -> Mapping[int, str]:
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


def place_mount(mount: int, target: str, process: int | None) -> None:
    """Moves a mount to `target` in the mount namespace of `process` (None for this process). Raises OSError."""
    _enter(process, target, mount)


def unmount(target: str, process: int | None) -> None:
    """Unmounts the topmost mount on `target` in the mount namespace of `process` (None for this process). Does not
    follow symbolic links. Raises OSError, whose errno is EBUSY if the mount has open files."""
    _enter(process, target, -1)


def freeze_file_system(descriptor: int) -> subprocess.Popen[bytes]:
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


def thaw_file_system(freezer: subprocess.Popen[bytes]) -> None:
    """Thaws a file system that `freeze_file_system` froze."""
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
