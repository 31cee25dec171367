//! File system calls. The supervisor first applies disk faults and logs each change so that a power loss can undo it.
//! The kernel then executes the call.
use crate::engine::disk::{Access, Effect, OpenFile};
use crate::engine::kernel::{memory, procfs, sys};
use crate::engine::syscalls::{sleep_until, Answer, Caller, Outcome::*};
use crate::engine::threads::WaitFor;
use crate::engine::Engine;
use libc::*;
use std::fs;
use std::io::Seek;
use std::rc::Rc;

/// The path prefix of the JVM's performance counter files. The supervisor hides these files, because a JVM would
/// otherwise read the files that a killed JVM left behind. The JVM works without the files.
const JAVA_COUNTERS: &str = "/tmp/hsperfdata_";

impl Engine {
    /// Applies the disk's active fault to an access. Returns the extra delay, or `Err` with the call's result if the
    /// access fails or blocks.
    fn disk_effect(&mut self, c: Caller, access: Access) -> Result<u64, Answer> {
        match self.disks.get_mut(&c.node).map_or(Effect::None, |disk| disk.effect(access, c.tid)) {
            Effect::None => Ok(0),
            Effect::Delay(time) => Ok(time),
            Effect::Fail(error) => Err(Err(error)),
            Effect::Wait => Err(Ok(Wait(WaitFor::Objects(vec![]), None))),
        }
    }
    fn is_on_disk(&self, c: Caller, path: &str) -> bool {
        self.disks.get(&c.node).is_some_and(|disk| disk.holds(path))
    }

    pub(crate) fn open(&mut self, c: Caller) -> Answer {
        let (directory, address, flags, mode) = match c.number {
            SYS_creat => (AT_FDCWD as u64, c.args[0], O_CREAT | O_WRONLY | O_TRUNC, c.args[1]),
            SYS_open => (AT_FDCWD as u64, c.args[0], c.args[1] as i32, c.args[2]),
            _ => (c.args[0], c.args[1], c.args[2] as i32, c.args[3]),
        };
        let name = memory::read_text(c.tid, address);
        self.record.trace_line(&format!("  opens {name}"));
        if let Some(file) = self.host_file(c, directory as i32, &name, flags, mode as u32) {
            return self.answer_with_open_file(c, &file?, flags & O_CLOEXEC != 0);
        }
        if !self.disks.contains_key(&c.node) {
            return Ok(Kernel);
        }
        let path = self.absolute(c, directory, address);
        if !self.is_on_disk(c, &path) {
            return Ok(Kernel);
        }
        let exists = fs::metadata(&path).is_ok();
        let access = match flags & (O_CREAT | O_TRUNC | O_ACCMODE) {
            O_RDONLY => Access::Read,
            _ if flags & O_CREAT != 0 && !exists => Access::Grow,
            _ => Access::Change,
        };
        if let Err(answer) = self.disk_effect(c, access) {
            return answer;
        }
        let Some(disk) = self.disks.get_mut(&c.node) else { return Ok(Kernel) };
        if flags & O_TRUNC != 0 && exists {
            if let Ok((file, _)) = disk.file(&path) {
                disk.before_cut(file, 0);
            }
        } else if flags & O_CREAT != 0 {
            disk.before_create(path);
        }
        Ok(Kernel)
    }

    /// Returns the file behind descriptor `number`. Returns `None` unless the descriptor refers to a regular file on
    /// the node's disk.
    fn open_file(&mut self, c: Caller, number: i32) -> Option<Rc<OpenFile>> {
        if let Some(known) = self.processes[c.process].files.get(&number) {
            return known.clone();
        }
        let file = self.find_file(c, number).map(Rc::new);
        self.processes[c.process].files.insert(number, file.clone());
        file
    }
    fn find_file(&mut self, c: Caller, number: i32) -> Option<OpenFile> {
        let link = format!("/proc/{}/fd/{number}", c.tid);
        let path = fs::read_link(&link).ok()?;
        let disk = self.disks.get_mut(&c.node).filter(|disk| disk.holds(&path.to_string_lossy()))?;
        if !fs::metadata(&link).ok()?.is_file() {
            return None;
        }
        let (id, _) = disk.file(&link).ok()?;
        let flags = procfs::descriptor(c.tid, number).1;
        let description = sys::copy_descriptor(self.processes[c.process].pid, number).ok()?;
        Some(OpenFile { id, description, is_synchronous: flags & O_DSYNC != 0, appends: flags & O_APPEND != 0 })
    }

    /// Handles the `write` family, `ftruncate` and `fallocate` on a regular file.
    pub(crate) fn write_file(&mut self, c: Caller) -> Answer {
        if !self.disks.contains_key(&c.node) {
            return Ok(Kernel);
        }
        let Some(file) = self.open_file(c, c.args[0] as i32) else { return Ok(Kernel) };
        let size = self.disks[&c.node].size(file.id);
        let place = |file: &OpenFile| match file.appends {
            true => size,
            false => (&file.description).stream_position().unwrap_or(size),
        };
        let total = || self.buffers(c, c.args[1], c.args[2]).iter().map(|(_, length)| *length as u64).sum();
        let (at, length) = match c.number {
            SYS_write => (place(&file), c.args[2]),
            SYS_writev => (place(&file), total()),
            SYS_pwrite64 => (c.args[3], c.args[2]),
            SYS_pwritev => (c.args[3], total()),
            SYS_ftruncate => (c.args[1], 0),
            _ => (size, (c.args[2] + c.args[3]).saturating_sub(size)),
        };
        let grows = at.saturating_add(length) > size;
        if let Err(answer) = self.disk_effect(c, if grows { Access::Grow } else { Access::Change }) {
            return answer;
        }
        if file.is_synchronous && matches!(c.number, SYS_write | SYS_writev | SYS_pwrite64 | SYS_pwritev) {
            if !self.threads[&c.tid].is_timed_out {
                return self.wait_for_sync(c);
            }
            if let Some(disk) = self.disks.get_mut(&c.node) {
                disk.data_synced(file.id);
            }
            return Ok(Kernel);
        }
        if let Some(disk) = self.disks.get_mut(&c.node) {
            match c.number {
                SYS_ftruncate => disk.before_cut(file.id, at),
                _ => disk.before_write(file.id, at, length),
            }
        }
        Ok(Kernel)
    }

    /// Handles `truncate` and the calls that create, remove or rename a directory entry.
    pub(crate) fn change_name(&mut self, c: Caller) -> Answer {
        if c.number == SYS_mkdir && memory::read_text(c.tid, c.args[0]).starts_with(JAVA_COUNTERS) {
            return Err(EACCES);
        }
        let (here, a) = (AT_FDCWD as u64, c.args);
        let (first, second) = match c.number {
            SYS_rename | SYS_link => (self.absolute(c, here, a[0]), Some(self.absolute(c, here, a[1]))),
            SYS_renameat | SYS_renameat2 | SYS_linkat => {
                (self.absolute(c, a[0], a[1]), Some(self.absolute(c, a[2], a[3])))
            }
            SYS_unlinkat | SYS_mkdirat => (self.absolute(c, a[0], a[1]), None),
            _ => (self.absolute(c, here, a[0]), None),
        };
        if let Some(answer) = self.change_shared_name(c, &first, second.as_deref()) {
            return answer;
        }
        if !self.is_on_disk(c, second.as_ref().unwrap_or(&first)) {
            return Ok(Kernel);
        }
        let grows = matches!(c.number, SYS_mkdir | SYS_mkdirat | SYS_link | SYS_linkat);
        if let Err(answer) = self.disk_effect(c, if grows { Access::Grow } else { Access::Change }) {
            return answer;
        }
        let Some(disk) = self.disks.get_mut(&c.node) else { return Ok(Kernel) };
        match (c.number, second) {
            (SYS_link | SYS_linkat, Some(to)) => disk.before_create(to),
            (_, Some(to)) => disk.before_move(first, to),
            (SYS_mkdir | SYS_mkdirat, _) => disk.before_create(first),
            (SYS_rmdir, _) => disk.before_remove_folder(first),
            (SYS_unlinkat, _) if a[2] as i32 & AT_REMOVEDIR != 0 => disk.before_remove_folder(first),
            (SYS_truncate, _) => {
                if let Ok((file, _)) = disk.file(&first) {
                    disk.before_cut(file, a[1]);
                }
            }
            _ => disk.before_remove(first),
        }
        Ok(Kernel)
    }

    /// Handles a shared, writable mapping of a file. The seccomp filter lets all other mappings through.
    pub(crate) fn mmap(&mut self, c: Caller) -> Answer {
        // InnoDB probes for persistent memory with these flags. Its log must not be treated as mapped, because every
        // sync would then copy the whole file.
        const PERSISTENT: i32 = MAP_SHARED_VALIDATE | MAP_SYNC;
        if c.args[3] as i32 & PERSISTENT == PERSISTENT {
            return Err(EOPNOTSUPP);
        }
        let file = if self.disks.contains_key(&c.node) { self.open_file(c, c.args[4] as i32) } else { None };
        let disk = self.disks.get_mut(&c.node);
        if disk.zip(file).is_some_and(|(disk, file)| !disk.before_map(file.id)) {
            self.unsupported("writable mapping of a file larger than 256 MiB");
        }
        Ok(Kernel)
    }

    /// Handles the `fsync` family. A sync consumes virtual time and never reaches the real disk.
    pub(crate) fn sync(&mut self, c: Caller) -> Answer {
        let number = c.args[0] as i32;
        let has_file = !matches!(c.number, SYS_sync | SYS_msync);
        if has_file && self.object(c, c.args[0]).is_some() {
            return Err(EINVAL);
        }
        if has_file && fs::symlink_metadata(format!("/proc/{}/fd/{number}", c.tid)).is_err() {
            return Err(EBADF);
        }
        let file = if has_file && c.number != SYS_syncfs { self.open_file(c, number) } else { None };
        let is_of_disk = file.is_some() || !has_file || c.number == SYS_syncfs || self.is_folder_on_disk(c, number);
        let delay = match if is_of_disk { self.disk_effect(c, Access::Sync) } else { Ok(0) } {
            Ok(delay) => delay,
            Err(answer) => return answer,
        };
        if let Some(disk) = self.disks.get_mut(&c.node).filter(|_| is_of_disk) {
            match c.number {
                SYS_sync | SYS_syncfs => disk.all_synced(),
                SYS_msync => {
                    let place = procfs::shared_place(c.tid, c.args[0]);
                    disk.synced(place.and_then(|(inode, _)| disk.mapped_with_inode(inode)));
                }
                _ => disk.synced(file.map(|file| file.id)),
            }
        }
        let time = self.disk_random.within(self.config.sync_ns);
        sleep_until(self.clock.now() + time + delay, 0)
    }
    fn is_folder_on_disk(&self, c: Caller, number: i32) -> bool {
        let path = fs::read_link(format!("/proc/{}/fd/{number}", c.tid)).unwrap_or_default();
        self.is_on_disk(c, &format!("{}/", path.display()))
    }
    /// Blocks a synchronous write for the duration of a sync. The call is retried afterwards.
    fn wait_for_sync(&mut self, c: Caller) -> Answer {
        let delay = match self.disk_effect(c, Access::Sync) {
            Ok(delay) => delay,
            Err(answer) => return answer,
        };
        let time = self.disk_random.within(self.config.sync_ns);
        Ok(Wait(WaitFor::Objects(vec![]), Some(self.clock.now() + time + delay)))
    }
}
