//! The supervisor's view of a program's descriptors for regular files and directories.
use super::paths::descriptor_link;
use crate::engine::Engine;
use crate::engine::disk::handles::{id_of, path_of, pin, reopen};
use crate::engine::disk::{FileId, OpenFile};
use crate::engine::kernel::procfs;
use crate::engine::syscalls::Caller;
use libc::{O_ACCMODE, O_PATH, O_RDONLY};
use std::fs::{File, Metadata};
use std::os::unix::fs::FileExt;
use std::rc::Rc;

/// The maximum number of open files for which the supervisor caches a pair of descriptors (`OpenFile::handles`).
const WITH_HANDLES_MAX: usize = 64;

/// The current state of a program's descriptor for a regular file.
pub(super) struct Snapshot {
    handles: Rc<(File, File)>,
    pub data: Metadata,
    pub offset: u64,
    pub flags: i32,
}

impl Snapshot {
    /// Returns the supervisor's readable descriptor for the file.
    pub fn file(&self) -> &File {
        &self.handles.0
    }
    fn take(handles: Rc<(File, File)>) -> Option<Snapshot> {
        let mut text = [0; 64];
        let length = handles.1.read_at(&mut text, 0).ok()?;
        // The text begins with "pos:", the offset, "flags:" and the flags in octal.
        let mut words = std::str::from_utf8(&text[..length]).ok()?.split_ascii_whitespace();
        let (offset, flags) = (words.nth(1)?.parse().ok()?, i32::from_str_radix(words.nth(1)?, 8).ok()?);
        Some(Snapshot { data: handles.0.metadata().ok()?, handles, offset, flags })
    }
}

pub(super) fn is_writable(file: &OpenFile) -> bool {
    file.flags & O_ACCMODE != O_RDONLY && file.flags & O_PATH == 0
}

impl Engine {
    /// Returns the regular file or directory behind the caller's descriptor `number`.
    pub(super) fn open_file(&mut self, c: Caller, number: i32) -> Option<Rc<OpenFile>> {
        if let Some(known) = self.processes[c.process].files.get(&number) {
            return known.clone();
        }
        let pinned = pin(descriptor_link(c, number), 0).ok().filter(|_| number >= 0)?;
        let data = pinned.metadata().ok()?;
        let file = (data.is_file() || data.is_dir()).then(|| {
            let path = path_of(&pinned);
            Rc::new(OpenFile {
                id: id_of(&data),
                is_directory: data.is_dir(),
                is_on_disk: self.is_on_disk(c.node, &path, &pinned),
                is_foreign: self.is_foreign_file(c.node, &path, &data),
                flags: procfs::descriptor(c.tid, number).1,
                path,
                handles: Default::default(),
                error: Default::default(),
                listing: Default::default(),
            })
        });
        if let Some(file) = file.as_ref().filter(|file| is_writable(file)) {
            self.files.inodes.of(&data);
            self.take_from_other_nodes(c.node, file.id);
        }
        self.processes[c.process].files.insert(number, file.clone());
        file
    }

    /// Returns the state of the caller's descriptor `number`, which refers to the regular file `file`.
    pub(super) fn inspect(&mut self, c: Caller, number: i32, file: &Rc<OpenFile>) -> Option<Snapshot> {
        // The handles stop working when the thread through which they were opened exits.
        if let Some(snapshot) = file.handles.borrow().clone().and_then(Snapshot::take) {
            return Some(snapshot);
        }
        let information = File::open(format!("/proc/{}/fdinfo/{number}", c.tid)).ok()?;
        let handles = Rc::new((reopen(&descriptor_link(c, number), false).ok()?, information));
        let with_handles = &mut self.files.with_handles;
        with_handles.retain(|other| other.strong_count() > 0);
        if with_handles.len() >= WITH_HANDLES_MAX {
            with_handles.pop_front().and_then(|oldest| oldest.upgrade()?.handles.take());
        }
        with_handles.push_back(Rc::downgrade(file));
        file.handles.replace(Some(handles.clone()));
        Snapshot::take(handles)
    }

    /// Called before `node` changes the file `id`. If the file is on another node's disk, makes the file durable there.
    /// For example, when the harness edits a node's file, a power loss on that node cannot undo the edit.
    pub(super) fn take_from_other_nodes(&mut self, node: usize, id: FileId) {
        for (_, disk) in self.disks.iter_mut().filter(|(other, _)| **other != node) {
            disk.hand_over(id);
        }
    }
}
