//! The calls that create, remove and rename directory entries. A call that fails changes nothing.
use super::inodes::Time;
use super::paths::{Name, read_path};
use super::waits::retry_at;
use crate::engine::Engine;
use crate::engine::arch::abi::*;
use crate::engine::disk::handles::{id_of, link_to, reopen};
use crate::engine::disk::{Access, Action, Activity, FileId, Moment, Removed};
use crate::engine::syscalls::{Answer, Caller, Outcome::*};
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

/// A directory descriptor, paired with the memory address of a path.
type Place = (i32, u64);

/// Returns the source and the destination of a call in the `link` or `rename` family.
pub(super) fn both_places(c: Caller) -> [Place; 2] {
    match (c.number, c.args) {
        (SYS_link | SYS_rename, [old, new, ..]) => [(AT_FDCWD, old), (AT_FDCWD, new)],
        (_, [old_directory, old, new_directory, new, ..]) => [(old_directory as i32, old), (new_directory as i32, new)],
    }
}

impl Engine {
    fn name_at(&self, c: Caller, (directory, address): Place) -> Option<Name> {
        self.name(c, directory, &read_path(c, address).ok()?)
    }
    /// Passes a system call to the emulation of `/dev/shm` if its path is in that directory.
    fn change_in_shared_memory(&mut self, c: Caller, first: Place, second: Option<Place>) -> Option<Answer> {
        let text =
            |(_, address): Place| String::from_utf8_lossy(&read_path(c, address).unwrap_or_default()).into_owned();
        self.change_shared_name(c, &text(first), second.map(text).as_deref())
    }
    /// Returns the path of `name` if that path is on the caller's disk.
    fn path_on_disk(&self, c: Caller, name: &Name) -> Option<PathBuf> {
        let path = self.disks.contains_key(&c.node).then(|| name.path());
        path.filter(|path| self.is_on_disk(c.node, path, &name.directory))
    }
    /// Checks whether a disk fault prevents a change to `name`. If the change is allowed, returns the path of `name`,
    /// or `None` if that path is not on the caller's disk.
    fn admit(&mut self, c: Caller, name: &Name, access: Access) -> Result<Option<PathBuf>, Answer> {
        self.path_on_disk(c, name).map(|path| self.disk_effect(c, access).map(|_| path)).transpose()
    }
    fn journal(&mut self, node: usize, file: FileId, action: Option<Action>) {
        if let Some((disk, action)) = self.disks.get_mut(&node).zip(action) {
            disk.renamed(file, action);
        }
    }
    /// Opens the file at `name` before it is unlinked or replaced, so that a power loss can restore it. `data` is the
    /// file's metadata.
    fn preserve(&mut self, c: Caller, name: &Name, data: &Metadata) -> Option<Removed> {
        self.take_from_other_nodes(c.node, id_of(data));
        let was_last_name = data.is_dir() || data.nlink() <= 1;
        self.files.inodes.of(data);
        let file = name.pin()?;
        // A restored copy lacks the attribute that holds the owner, so the owner must be known by then.
        self.ownership(c.node, &file, data);
        Some(Removed { id: id_of(data), file, was_last_name })
    }
    fn lost_name(&mut self, node: usize, removed: &Removed) {
        if let Ok(data) = removed.file.metadata() {
            self.files.inodes.of(&data).times.changed = Some(self.file_time(node));
        }
        if removed.was_last_name {
            self.files.inodes.deleted(removed.id);
        }
    }

    /// Handles the `mkdir`, `link`, `symlink` and `mknod` families.
    pub(crate) fn create_name(&mut self, c: Caller) -> Answer {
        let [_, _, _, _, flags, _] = c.args;
        let (source, place) = match (c.number, c.args) {
            (SYS_mkdir | SYS_mknod, [path, ..]) => (None, (AT_FDCWD, path)),
            (SYS_mkdirat | SYS_mknodat, [directory, path, ..]) => (None, (directory as i32, path)),
            (SYS_symlink, [_, path, ..]) => (None, (AT_FDCWD, path)),
            (SYS_symlinkat, [_, directory, path, ..]) => (None, (directory as i32, path)),
            _ => (Some(both_places(c)[0]), both_places(c)[1]),
        };
        if let Some(answer) = source.and_then(|source| self.change_in_shared_memory(c, source, Some(place))) {
            return answer;
        }
        // The JVM works without its directory of performance counters, whose files `host_file` hides.
        if matches!(c.number, SYS_mkdir | SYS_mkdirat) && read_path(c, place.1)?.starts_with(b"/tmp/hsperfdata_") {
            return Err(EACCES);
        }
        let follows = c.number == SYS_linkat && flags as i32 & AT_SYMLINK_FOLLOW != 0;
        let source = source.and_then(|(directory, address)| {
            let file = self.locate(c, directory, &read_path(c, address).ok()?, if follows { 0 } else { O_NOFOLLOW });
            file.ok()?.metadata().ok()
        });
        match self.name_at(c, place).filter(|name| name.metadata().is_none()) {
            Some(name) => self.create(c, name, source),
            None => Ok(Kernel),
        }
    }
    /// Lets the kernel create the new directory entry `name`. For a hard link, `source` is the existing file.
    pub(super) fn create(&mut self, c: Caller, name: Name, source: Option<Metadata>) -> Answer {
        if self.is_held_in_recovery(c, "create", &name.leaf) {
            return retry_at(None);
        }
        let access = if matches!(c.number, SYS_mkdir | SYS_mkdirat) { Access::Grow } else { Access::Create };
        let path = match self.admit(c, &name, access) {
            Ok(path) => path,
            Err(answer) => return answer,
        };
        if let Some(source) = &source {
            self.files.inodes.of(source);
        }
        let now = self.file_time(c.node);
        self.execute_then(move |engine| engine.record_creation(c, &name, path, source.is_some(), now))
    }
    /// Records that the supervisor has just created a file. `path` is the file's path as the caller sees it.
    pub(crate) fn note_created(&mut self, c: Caller, path: &[u8]) {
        if let Some(name) = self.name(c, AT_FDCWD, path) {
            self.record_creation(c, &name, self.path_on_disk(c, &name), false, self.file_time(c.node));
        }
    }
    fn record_creation(&mut self, c: Caller, name: &Name, path: Option<PathBuf>, is_link: bool, now: Time) {
        let Some(data) = name.metadata() else { return };
        self.note_name_change(c.node, name, "created");
        self.log_on_name(c.node, if is_link { "link" } else { "create" }, name, None);
        match is_link {
            true => self.files.inodes.linked(&data, now),
            false => self.files.inodes.created(&data, now),
        }
        if let Some(file) = (!is_link && self.container(c.node).is_some()).then(|| name.pin()).flatten() {
            self.own_new_file(c, Some(&name.directory), &file);
        }
        self.touch(&name.directory, now);
        let Some((disk, path)) = self.disks.get_mut(&c.node).zip(path) else { return };
        disk.renamed(id_of(&data), Action::Create(path.clone()));
        if data.is_file() && !is_link {
            disk.created(id_of(&data));
        } else if data.is_file()
            && data.nlink() == 1
            && let Some(file) = name.pin().and_then(|file| reopen(&link_to(&file), false).ok())
        {
            disk.named(&file, &data, &path);
        }
        self.pass_point(c.node, "after-create", &path, Activity::None);
    }

    /// Handles `unlink`, `unlinkat` and `rmdir`.
    pub(crate) fn remove_name(&mut self, c: Caller) -> Answer {
        let place = match (c.number, c.args) {
            (SYS_unlinkat, [directory, path, ..]) => (directory as i32, path),
            (_, [path, ..]) => (AT_FDCWD, path),
        };
        if let Some(answer) = self.change_in_shared_memory(c, place, None) {
            return answer;
        }
        let Some(name) = self.name_at(c, place) else { return Ok(Kernel) };
        if self.is_held_in_recovery(c, "remove", &name.leaf) {
            return retry_at(None);
        }
        let path = match self.admit(c, &name, Access::Change) {
            Ok(path) => path,
            Err(answer) => return answer,
        };
        let Some(removed) = name.metadata().and_then(|data| self.preserve(c, &name, &data)) else { return Ok(Kernel) };
        let now = self.file_time(c.node);
        self.execute_then(move |engine| {
            if name.metadata().is_none() {
                engine.note_name_change(c.node, &name, "removed");
                engine.log_on_name(c.node, "remove", &name, None);
                engine.touch(&name.directory, now);
                engine.lost_name(c.node, &removed);
                engine.journal(c.node, removed.id, path.clone().map(|path| Action::Remove(path, removed)));
                if let Some(path) = &path {
                    engine.pass_point(c.node, "after-remove", path, Activity::None);
                }
            }
        })
    }

    pub(crate) fn rename(&mut self, c: Caller) -> Answer {
        let [_, _, _, _, flags, _] = c.args;
        let [first, second] = both_places(c);
        if let Some(answer) = self.change_in_shared_memory(c, first, Some(second)) {
            return answer;
        }
        let Some((from, to)) = self.name_at(c, first).zip(self.name_at(c, second)) else { return Ok(Kernel) };
        if self.is_held_in_recovery(c, "rename", &from.leaf) {
            return retry_at(None);
        }
        let paths = match self.admit(c, &to, Access::Change) {
            Ok(path) => path.map(|path| (from.path(), path)),
            Err(answer) => return answer,
        };
        let Some(moved) = from.metadata().as_ref().map(id_of) else { return Ok(Kernel) };
        if paths.as_ref().is_some_and(|(_, to)| self.reach(c.node, Moment::BeforeRename, to)) {
            return retry_at(Some(self.clock.now()));
        }
        self.take_from_other_nodes(c.node, moved);
        let is_exchange = c.number == SYS_renameat2 && flags as u32 & RENAME_EXCHANGE != 0;
        let replaced = to.metadata().and_then(|data| self.preserve(c, &to, &data));
        let now = self.file_time(c.node);
        self.execute_then(move |engine| {
            let (left, Some(data)) = (from.metadata().as_ref().map(id_of), to.metadata()) else { return };
            if left == Some(moved) || left.is_some() != is_exchange {
                return;
            }
            engine.files.inodes.of(&data).times.changed = Some(now);
            engine.note_name_change(c.node, &from, "renamed");
            engine.note_name_change(c.node, &to, "renamed");
            engine.log_on_name(c.node, if is_exchange { "exchange" } else { "rename" }, &from, Some(&to));
            engine.touch(&from.directory, now);
            engine.touch(&to.directory, now);
            engine.announce_write(c.node, &to.path());
            if let Some(replaced) = replaced.as_ref().filter(|_| left.is_none()) {
                engine.lost_name(c.node, replaced);
            }
            let Some((from, to)) = paths else { return };
            let action = match left {
                Some(other) => Action::Exchange(from, to.clone(), other),
                None => Action::Rename(from, to.clone(), replaced),
            };
            engine.journal(c.node, id_of(&data), Some(action));
            engine.reach(c.node, Moment::AfterRename, &to);
        })
    }
}
