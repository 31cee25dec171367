//! The entries of the disk log that do not depend on a simulated disk: written bytes, names, sizes and failed calls.
use super::descriptors::Snapshot;
use super::names::both_places;
use super::paths::{Name, descriptor_link, read_path};
use super::writes::Write;
use crate::engine::Engine;
use crate::engine::arch::abi::*;
use crate::engine::disk::handles::{path_of, pin};
use crate::engine::disk::{Disk, OpenFile};
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use serde_json::{Value, json};
use std::fs::File;
use std::ops::Range;
use std::rc::Rc;

/// A write that is logged once the kernel has executed it.
pub(super) struct UnloggedWrite {
    node: usize,
    file: File,
    bytes: Range<u64>,
    /// Whether the write is synchronous, and no simulated disk logs its sync.
    needs_sync_entry: bool,
}

impl Engine {
    /// Returns the disk that logs `file`, if there is one.
    fn disk_logging(&self, node: usize, file: &File) -> Option<&Disk> {
        self.logged_disk(node).filter(|disk| disk.holds(&self.root(node), &path_of(file), file))
    }
    pub(super) fn log_on_file(&self, node: usize, event: &str, file: &File, fields: impl FnOnce() -> Value) {
        if let Some(disk) = self.disk_logging(node, file) {
            disk.log_event(event, &path_of(file), fields);
        }
    }
    pub(super) fn log_on_name(&self, node: usize, event: &str, name: &Name, to: Option<&Name>) {
        if let Some(disk) = self.disk_logging(node, &to.unwrap_or(name).directory) {
            let fields = || to.map_or(json!({}), |to| json!({"to": disk.short_name(&to.path())}));
            disk.log_event(event, &name.path(), fields);
        }
    }

    pub(super) fn log_coming_write(&mut self, node: usize, now: &Snapshot, bytes: Range<u64>, needs_sync_entry: bool) {
        if self.disk_logging(node, now.file()).is_some() {
            let file = now.file().try_clone().ok();
            self.files.unlogged_write = file.map(|file| UnloggedWrite { node, file, bytes, needs_sync_entry });
        }
    }
    /// Like `log_coming_write`, for a node without a simulated disk.
    pub(super) fn log_watched_write(&mut self, c: Caller, file: &Rc<OpenFile>, write: &Write) {
        if !self.watched_disks.contains_key(&c.node) {
            return;
        }
        if let Some(now) = self.inspect(c, write.descriptor, file) {
            self.log_coming_write(c.node, &now, write.bytes(&now), write.is_synchronous(file));
        }
    }
    pub(super) fn log_finished_write(&mut self) {
        let Some(UnloggedWrite { node, file, bytes, needs_sync_entry }) = self.files.unlogged_write.take() else {
            return;
        };
        let Some(disk) = self.logged_disk(node) else { return };
        let path = path_of(&file);
        disk.log_bytes("write", &path, &file, bytes.clone(), false);
        if needs_sync_entry {
            disk.log_event("sync", &path, || json!({"id": 0, "offset": bytes.start, "size": bytes.end - bytes.start}));
        }
    }
    /// Logs the part of a write for which the disk had no room.
    pub(super) fn log_unwritten(&self, node: usize, now: &Snapshot, bytes: Range<u64>) {
        let fields = || json!({"offset": bytes.start, "size": bytes.end - bytes.start, "error": ENOSPC});
        self.log_on_file(node, "write", now.file(), fields);
    }

    /// Logs a call if it opens a file, if a disk fault has made it fail, or if only a simulated disk would log it.
    pub(crate) fn log_file_call(&self, c: Caller, answer: &Answer) {
        let [first, second, third, fourth, fifth, _] = c.args;
        let is_watched = self.watched_disks.contains_key(&c.node);
        match (c.number, answer) {
            _ if self.logged_disk(c.node).is_none() => {}
            (_, Err(error @ (EIO | ENOSPC | EROFS | EDQUOT))) => self.log_failure(c, *error),
            (SYS_open, Ok(Kernel)) => self.log_open(c, (AT_FDCWD, first), second as i32),
            (SYS_openat, Ok(Kernel)) => self.log_open(c, (first as i32, second), third as i32),
            (SYS_fsync | SYS_fdatasync, Ok(_)) if is_watched => self.log_on_descriptor(
                c,
                "sync",
                first,
                |file| json!({"id": 0, "directory": file.metadata().is_ok_and(|data| data.is_dir())}),
            ),
            (SYS_mmap, Ok(_)) if is_watched && third as i32 & PROT_WRITE != 0 && fourth as i32 & MAP_SHARED != 0 => {
                self.log_on_descriptor(c, "write", fifth, |_| json!({"offset": 0, "size": 0, "mapped": true}))
            }
            _ => {}
        }
    }
    fn log_on_descriptor(&self, c: Caller, event: &str, number: u64, fields: impl FnOnce(&File) -> Value) {
        if let Ok(file) = pin(descriptor_link(c, number as i32), 0) {
            self.log_on_file(c.node, event, &file, || fields(&file));
        }
    }
    fn log_open(&self, c: Caller, place: (i32, u64), flags: i32) {
        let Some((disk, name)) = self.logged_name(c, place) else { return };
        match name.metadata() {
            Some(data) if !data.is_dir() => disk.log_event("open", &name.path(), || json!({})),
            None if flags & O_CREAT == 0 => disk.log_event("open", &name.path(), || json!({"error": ENOENT})),
            _ => {}
        }
    }
    fn log_failure(&self, c: Caller, error: i32) {
        let [first, second, ..] = c.args;
        let (event, place) = match c.number {
            SYS_open | SYS_creat => ("open", Some((AT_FDCWD, first))),
            SYS_openat => ("open", Some((first as i32, second))),
            SYS_rename | SYS_renameat | SYS_renameat2 => ("rename", Some(both_places(c)[0])),
            SYS_unlink => ("remove", Some((AT_FDCWD, first))),
            SYS_unlinkat => ("remove", Some((first as i32, second))),
            SYS_truncate => ("resize", Some((AT_FDCWD, first))),
            SYS_ftruncate | SYS_fallocate => ("resize", None),
            SYS_write | SYS_writev | SYS_pwrite64 | SYS_pwritev | SYS_pwritev2 => ("write", None),
            SYS_fsync | SYS_fdatasync => ("sync", None),
            _ => return,
        };
        match place {
            None => self.log_on_descriptor(
                c,
                event,
                first,
                |file| json!({"error": error, "directory": file.metadata().is_ok_and(|data| data.is_dir())}),
            ),
            Some(place) => {
                if let Some((disk, name)) = self.logged_name(c, place) {
                    disk.log_event(event, &name.path(), || json!({"error": error}));
                }
            }
        }
    }
    fn logged_name(&self, c: Caller, (directory, address): (i32, u64)) -> Option<(&Disk, Name)> {
        let name = self.name(c, directory, &read_path(c, address).ok()?)?;
        Some((self.disk_logging(c.node, &name.directory)?, name))
    }
}
