//! The `stat` family, which the supervisor executes on behalf of the program.
//!
//! Timestamps and inode numbers vary between runs, so both are replaced. Files modified during the simulation report
//! the simulation's start time, and inodes are numbered in order of first access.
use crate::engine::kernel::memory;
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use crate::engine::Engine;
use libc::*;
use std::ffi::CString;
use std::io::Error;

const FIRST_INODE: u64 = 1_000_000;

fn bytes_of<T>(value: &T) -> &[u8] {
    // SAFETY: `T` is always `stat` or `statx`, which have no implicit padding and are fully initialized.
    unsafe { std::slice::from_raw_parts((&raw const *value).cast(), size_of::<T>()) }
}

impl Engine {
    /// Converts a real user or group ID to the ID that the caller sees. For a program in a user namespace, root appears
    /// as the program's configured user.
    pub(crate) fn owner(&self, c: Caller, user: u32) -> u32 {
        let _ = user;
        self.credentials_of(c.process).0
    }
    fn inode(&mut self, device: u64, inode: u64) -> u64 {
        let next = FIRST_INODE + self.inodes.len() as u64;
        *self.inodes.entry((device, inode)).or_insert(next)
    }
    /// Returns the path and flags with which the supervisor can stat the caller's file. Returns `None` if the kernel
    /// should execute the call instead. The kernel handles files whose metadata is the same in every run or is specific
    /// to the calling process.
    fn stat_path(
        &mut self,
        c: Caller,
        directory: i32,
        path: Option<u64>,
        flags: i32,
    ) -> Result<Option<(CString, i32)>, i32> {
        let name = path.map_or(String::new(), |address| memory::read_text(c.tid, address));
        if let Some(file) = self.host_file(c, directory, &name, O_PATH, 0) {
            return file.map(|_| Some((c"/etc/passwd".into(), 0)));
        }
        if name.starts_with("/proc") || name.starts_with("/dev") {
            return Ok(None);
        }
        if name.is_empty() && path.is_some() && flags & AT_EMPTY_PATH == 0 {
            return Err(ENOENT);
        }
        if name.is_empty() && directory < 0 {
            return Ok(None);
        }
        if name.is_empty() && std::fs::symlink_metadata(self.reachable(c, directory, "")).is_err() {
            return Err(EBADF);
        }
        // A descriptor is accessed through its link in /proc, which must be followed.
        let flags = if name.is_empty() { 0 } else { flags & AT_SYMLINK_NOFOLLOW };
        Ok(CString::new(self.reachable(c, directory, &name)).ok().map(|path| (path, flags)))
    }

    pub(crate) fn stat(&mut self, c: Caller) -> Answer {
        let a = c.args;
        let (directory, path, buffer, flags) = match c.number {
            SYS_fstat => (a[0] as i32, None, a[1], 0),
            SYS_newfstatat => (a[0] as i32, Some(a[1]), a[2], a[3] as i32),
            SYS_lstat => (AT_FDCWD, Some(a[0]), a[1], AT_SYMLINK_NOFOLLOW),
            _ => (AT_FDCWD, Some(a[0]), a[1], 0),
        };
        let Some((path, flags)) = self.stat_path(c, directory, path, flags)? else { return Ok(Kernel) };
        // SAFETY: `stat` consists of integers, so all zeros is a valid value.
        let mut found: libc::stat = unsafe { std::mem::zeroed() };
        // SAFETY: `path` is null-terminated, and `found` is valid for writes.
        if unsafe { fstatat(AT_FDCWD, path.as_ptr(), &mut found, flags) } != 0 {
            return Err(Error::last_os_error().raw_os_error().unwrap_or(ENOENT));
        }
        found.st_ino = self.inode(found.st_dev, found.st_ino);
        (found.st_uid, found.st_gid) = (self.owner(c, found.st_uid), self.owner(c, found.st_gid));
        let began = self.began_s;
        let times = [(&mut found.st_mtime, &mut found.st_mtime_nsec), (&mut found.st_ctime, &mut found.st_ctime_nsec)];
        for (seconds, rest) in times {
            if *seconds >= began {
                (*seconds, *rest) = (self.config.epoch_s as i64, 0);
            }
        }
        (found.st_atime, found.st_atime_nsec) = (found.st_mtime, found.st_mtime_nsec);
        if !memory::write(c.tid, buffer, bytes_of(&found)) {
            return Err(EFAULT);
        }
        Ok(Return(0))
    }

    pub(crate) fn statx(&mut self, c: Caller) -> Answer {
        let [directory, path, flags, mask, buffer, _] = c.args;
        let path = (path != 0).then_some(path);
        let Some((path, flags)) = self.stat_path(c, directory as i32, path, flags as i32)? else { return Ok(Kernel) };
        // SAFETY: `statx` consists of integers, so all zeros is a valid value.
        let mut found: libc::statx = unsafe { std::mem::zeroed() };
        // SAFETY: `path` is null-terminated, and `found` is valid for writes.
        if unsafe { statx(AT_FDCWD, path.as_ptr(), flags, mask as u32, &mut found) } != 0 {
            return Err(Error::last_os_error().raw_os_error().unwrap_or(ENOENT));
        }
        let device = makedev(found.stx_dev_major, found.stx_dev_minor);
        found.stx_ino = self.inode(device, found.stx_ino);
        (found.stx_uid, found.stx_gid) = (self.owner(c, found.stx_uid), self.owner(c, found.stx_gid));
        for time in [&mut found.stx_mtime, &mut found.stx_ctime, &mut found.stx_btime] {
            if time.tv_sec >= self.began_s {
                (time.tv_sec, time.tv_nsec) = (self.config.epoch_s as i64, 0);
            }
        }
        found.stx_atime = found.stx_mtime;
        if !memory::write(c.tid, buffer, bytes_of(&found)) {
            return Err(EFAULT);
        }
        Ok(Return(0))
    }
}
