"""A dedicated file system (volume) for a node's data directory. Faults can fill it, freeze it, make it read-only, or
simulate a power loss.

If splitbrain runs as root, the volume is ext4 in an image file and supports every fault. In a user namespace, the
volume is a size-limited tmpfs, which can only be filled. ext4 keeps its default ordering and commit interval, so a
power loss loses no more than in production. FUSE file systems that drop data on demand (lazyfs) were rejected: users
must install them, they halve throughput, and they differ from the file system used in production.

A volume does not outlive its node. The loop device frees itself, the mount ends with the node's mount namespace, and
the image is in the run's scratch directory. A frozen file system thaws when the process that froze it exits normally.
If that process is killed, `thaw_below` thaws the file system.
"""

from __future__ import annotations

import errno
import fcntl
import os
import shutil
import subprocess
import time
from contextlib import AbstractContextManager, suppress
from pathlib import Path

from splitbrain.harness.clusters.linux.disks import files, kernel
from splitbrain.harness.contracts.errors import ClusterError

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

    @property
    def durable(self) -> bool:
        """Returns whether the file system is on a block device. Power losses and read-only faults need such a
        device."""
        return self._image is not None

    def make(self) -> None:
        """Creates the file system and mounts it on the data directory, preserving the data directory's owner and
        mode."""
        with self._explained("creating its file system"):
            with files.opened(self.data, made=True) as there:
                before = os.fstat(there)
            if self._image is not None:
                self._image.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
                with self._image.open("wb") as file:
                    file.truncate(self._size)
                made = ["mkfs.ext4", "-q", "-F", "-m", "0", "-E", "lazy_itable_init=1,lazy_journal_init=1,nodiscard"]
                made += ["-I", "256"]  # older versions give small disks inodes whose times are whole seconds
                self._run([*made, str(self._image)], (0,))
            self.mount()
            with files.opened(self.data) as there:
                os.fchown(there, before.st_uid, before.st_gid)
                os.fchmod(there, before.st_mode & 0o7777)
                with suppress(FileNotFoundError):
                    os.rmdir("lost+found", dir_fd=there)

    def mount(self) -> None:
        """Mounts the file system. ext4 replays its journal at this point."""
        with self._explained("mounting its file system"):
            if self._image is None:
                self._place(kernel.detached_mount("tmpfs", {"size": str(self._size), "mode": "0755"}))
                return
            if others := kernel.attached(self._image):
                raise ClusterError(f"{self.name}: its file system is still in use, on loop device {others[0]}")
            device, self._loop = kernel.attach(self._image)
            try:
                options = {"source": f"/dev/loop{self._loop}", "errors": "remount-ro"}
                self._place(kernel.detached_mount("ext4", options))
            finally:
                os.close(device)

    def unmount(self) -> None:
        """Unmounts the file system, waiting until no process has files open on it."""
        with self._explained("unmounting its file system"):
            deadline = time.monotonic() + BUSY_S
            while True:
                try:
                    kernel.unmount(self._target, self._process)
                    break
                except OSError as refused:
                    if refused.errno != errno.EBUSY or time.monotonic() >= deadline:
                        raise
                time.sleep(0.01)
            while self._image is not None and kernel.attached(self._image):
                if time.monotonic() >= deadline:
                    raise ClusterError(f"{self.name}: timed out waiting for the release of loop device {self._loop}")
                time.sleep(0.01)

    def shut_down(self) -> None:
        """Simulates a power loss. No further writes reach the device, not even journal writes."""
        with self._explained("shutting down its file system"), files.opened(self.data) as there:
            argument = kernel.SHUTDOWN_NO_LOG_FLUSH.to_bytes(4, "little")
            fcntl.ioctl(there, kernel.FS_IOC_SHUTDOWN, argument)

    def fill(self) -> int:
        """Allocates all free space and returns the number of bytes allocated."""
        with self._explained("filling its file system"), files.opened(self.data) as there:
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
            files.opened(self.data) as there,
            suppress(FileNotFoundError),
        ):
            os.unlink(FILL, dir_fd=there)

    def freeze(self) -> None:
        """Blocks all writes until `thaw` is called or this process dies."""
        if self._freezer is None:
            with self._explained("freezing its file system"), files.opened(self.data) as there:
                self._freezer = kernel.freeze(there)

    def thaw(self) -> None:
        """Unblocks writes. Does nothing if the file system is not frozen."""
        freezer, self._freezer = self._freezer, None
        if freezer is not None:
            kernel.thaw(freezer)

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
            kernel.place(mount, self._target, self._process)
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
        return files.explained(f"{self.name}: {doing}")


def thaw_below(directory: Path) -> list[str]:
    """Thaws every frozen file system whose image file is under `directory`, and returns a description of each.

    Cleanup needs this step, because a process cannot be killed while it is writing to a frozen file system.
    """
    thawed: list[str] = []
    if os.geteuid() != 0 or not _whole_machine():
        return thawed  # only the machine's root can have frozen anything
    for number, backing in kernel.loops().items():
        if not Path(backing).is_relative_to(directory):
            continue
        try:
            mount = kernel.detached_mount("ext4", {"source": f"/dev/loop{number}"})
        except OSError:
            continue  # the device has been detached in the meantime
        try:
            there = os.open(".", os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC, dir_fd=mount)
            try:
                with suppress(OSError):  # the file system was not frozen
                    fcntl.ioctl(there, kernel.FITHAW, 0)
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
    while held := [backing for backing in kernel.loops().values() if Path(backing).is_relative_to(directory)]:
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
    if not kernel.knows_mounts("ext4"):
        return "the kernel has no ext4, or is older than Linux 5.2"
    return None


def memory_problem() -> str | None:
    """Returns the reason why nodes cannot get a tmpfs on this machine, or None."""
    return None if kernel.knows_mounts("tmpfs") else "mounting a file system requires root, or root in a user namespace"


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
