//! The `fsync` family. A sync takes virtual time, takes effect when it returns, and never reaches the real disk.
use super::paths::descriptor_link;
use super::waits::{Work, retry_at};
use crate::engine::Engine;
use crate::engine::collections::VecMap;
use crate::engine::disk::{Access, FileId, Moment, OpenFile, PAGE, Scope, WHOLE};
use crate::engine::syscalls::{Answer, Caller, Outcome::*, sleep_until};
use libc::*;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::rc::Rc;

impl Engine {
    pub(super) fn file_to_sync(&mut self, c: Caller, number: i32) -> Result<Rc<OpenFile>, i32> {
        match self.open_file(c, number) {
            Some(file) if file.flags & O_PATH == 0 => Ok(file),
            None if number >= 0 && descriptor_link(c, number).is_symlink() => Err(EINVAL),
            _ => Err(EBADF),
        }
    }
    /// Returns the scope of a sync on the caller's descriptor `number`.
    pub(super) fn scope_of(c: Caller, number: i32, file: &OpenFile, is_data_only: bool) -> Scope {
        let path = fs::read_link(descriptor_link(c, number)).unwrap_or_default();
        match file.is_directory {
            true => Scope::Directory(path),
            false => Scope::File { id: file.id, path, bytes: WHOLE, size: 0, is_data_only },
        }
    }
    /// Returns the parts of the simulated disk that the caller's sync makes durable.
    fn scopes(&mut self, c: Caller) -> Result<Vec<Scope>, i32> {
        let [number, ..] = c.args;
        let number = number as i32;
        let scope = match c.number {
            SYS_msync => return self.mapped_scopes(c),
            SYS_syncfs if number < 0 || !descriptor_link(c, number).is_symlink() => return Err(EBADF),
            // All files outside memory appear to be on one device.
            SYS_sync | SYS_syncfs => self.disks.contains_key(&c.node).then_some(Scope::Everything),
            _ => {
                let file = self.file_to_sync(c, number)?;
                file.is_on_disk.then(|| Self::scope_of(c, number, &file, c.number == SYS_fdatasync))
            }
        };
        Ok(scope.into_iter().collect())
    }

    pub(crate) fn sync(&mut self, c: Caller) -> Answer {
        let [number, _, flags, ..] = c.args;
        if c.number == SYS_msync && flags as i32 != MS_SYNC && flags as i32 != MS_SYNC | MS_INVALIDATE {
            // `MS_ASYNC` does nothing on Linux, and the kernel rejects other flags.
            return Ok(Kernel);
        }
        if self.is_in_disk_wait(c.tid) {
            return self.end_sync(c);
        }
        let scopes = self.scopes(c)?;
        let Some(site) = scopes.first().map(Scope::path).map(PathBuf::from) else {
            let time = if self.is_outside(c.node) { 0 } else { self.disk_random.within(self.config.sync_ns) };
            return sleep_until(self.clock.now() + time, 0);
        };
        if self.reach(c.node, Moment::BeforeSync, &site) {
            return retry_at(Some(self.clock.now()));
        }
        let delay = match self.sync_effect(c, &site) {
            Ok(delay) => delay,
            Err(Err(error)) => {
                scopes.into_iter().for_each(|scope| self.fail_sync(c, number as i32, scope, error));
                return if c.number == SYS_sync { Ok(Return(0)) } else { Err(error) };
            }
            Err(waiting) => return waiting,
        };
        let disk = self.disks.get_mut(&c.node).ok_or(EIO)?;
        let syncs = scopes.into_iter().map(|scope| disk.begin_sync(scope)).collect();
        self.wait_for_disk(c, delay, Work::Syncs(syncs))
    }

    fn end_sync(&mut self, c: Caller) -> Answer {
        let [number, ..] = c.args;
        if let Some(answer) = self.go_on_waiting(c) {
            return answer;
        }
        let site = match self.files.waits.get(&c.tid).map(|wait| &wait.work) {
            Some(Work::Syncs(syncs)) => syncs.first().map(|sync| sync.path().to_owned()).unwrap_or_default(),
            _ => PathBuf::new(),
        };
        if let Some(answer) = self.failure_of_call(c, self.event_of_sync(c.node, &site, None), &site) {
            return answer;
        }
        if self.reach_end_of_sync(c.node, &site, None) {
            return retry_at(Some(self.clock.now()));
        }
        if let Some(Work::Syncs(syncs)) = self.take_work(c.tid) {
            syncs.into_iter().for_each(|sync| self.finish_sync(c.node, sync));
        }
        self.reach(c.node, Moment::AfterSync, &site);
        let file = if matches!(c.number, SYS_fsync | SYS_fdatasync) { self.open_file(c, number as i32) } else { None };
        file.and_then(|file| file.error.take()).map_or(Ok(Return(0)), Err)
    }

    /// Makes the caller's sync of descriptor `number` fail. As on Linux, the error is also reported once through every
    /// other open descriptor of the affected files, at that descriptor's next sync.
    pub(super) fn fail_sync(&mut self, c: Caller, number: i32, scope: Scope, error: i32) {
        let Some(disk) = self.disks.get_mut(&c.node) else { return };
        let sync = disk.begin_sync(scope);
        let affected: Vec<FileId> = disk.fail_sync(sync);
        let is_reported = !matches!(c.number, SYS_sync | SYS_syncfs | SYS_msync);
        for other in self.threads_by_process(c).into_iter().filter(|_| !affected.is_empty()) {
            for entry in fs::read_dir(format!("/proc/{}/fd", other.tid)).into_iter().flatten().flatten() {
                let is_affected = fs::metadata(entry.path()).is_ok_and(|d| affected.contains(&(d.dev(), d.ino())));
                let descriptor = entry.file_name().to_str().and_then(|name| name.parse().ok()).filter(|_| is_affected);
                if let Some(file) = descriptor.and_then(|descriptor| self.open_file(other, descriptor)) {
                    let has_seen = is_reported && other.process == c.process && descriptor == Some(number);
                    file.error.set((!has_seen).then_some(error));
                }
            }
        }
    }
    /// Returns one thread of each process on the caller's node.
    fn threads_by_process(&self, c: Caller) -> Vec<Caller> {
        let threads = self.threads.values().filter(|thread| self.processes[thread.process].node == c.node);
        let tids: VecMap<usize, i32> = threads.map(|thread| (thread.process, thread.tid)).collect();
        tids.into_iter().map(|(process, tid)| Caller { process, tid, ..c }).collect()
    }

    /// Handles `sync_file_range`, which sends data to the device. It commits no metadata and does not flush the
    /// device's cache.
    pub(crate) fn sync_file_range(&mut self, c: Caller) -> Answer {
        let [number, offset, length, flags, ..] = c.args;
        let file = self.file_to_sync(c, number as i32).map_err(|error| if error == EINVAL { ESPIPE } else { error })?;
        let known = SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;
        if flags as u32 & !known != 0 || [offset, length, offset.wrapping_add(length)].iter().any(|at| (*at as i64) < 0)
        {
            return Err(EINVAL);
        }
        if let Some(Err(answer)) = file.is_on_disk.then(|| self.disk_effect(c, Access::Read)) {
            return answer;
        }
        let Some(disk) = self.disks.get_mut(&c.node) else { return Ok(Return(0)) };
        let has = |flag: u32| flags as u32 & flag != 0;
        if has(SYNC_FILE_RANGE_WAIT_BEFORE) {
            disk.await_write_backs(file.id);
        }
        if has(SYNC_FILE_RANGE_WRITE) {
            let size = fs::metadata(descriptor_link(c, number as i32)).map_or(0, |data| data.len());
            // Whole pages are written, and a length of zero means the rest of the file.
            let end = if length == 0 { WHOLE.end } else { (offset + length).next_multiple_of(PAGE) };
            disk.start_write_back(file.id, offset..end, size);
        }
        if has(SYNC_FILE_RANGE_WAIT_AFTER) {
            disk.await_write_backs(file.id);
        }
        Ok(Return(0))
    }
}
