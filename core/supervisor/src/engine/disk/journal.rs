//! The journal: an ordered list of a disk's metadata changes that are not yet durable. Each entry is atomic.
//!
//! An entry stores the paths that its files had at the time of the change. These paths must still be correct when the
//! entry is reverted, and two rules ensure that. First, entries are reverted from newest to oldest. Second, entries on
//! related paths become durable in order.
use super::handles::{copy_sparse, id_of, link_target, link_to, pin, reopen};
use super::{FileId, Stamp};
use crate::engine::kernel::root::Root;
use std::collections::BTreeMap;
use std::ffi::CString;
use std::fs::{self, File};
use std::io::{Error, ErrorKind, Result};
use std::ops::Range;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{MetadataExt, symlink};
use std::path::{Path, PathBuf};

/// The capacity of the journal. When the journal is full, the older half of its entries is committed.
const ENTRIES_MAX: usize = 1024;
/// The maximum number of deleted files that the journal can restore. Each file holds one descriptor open.
const REMOVED_MAX: usize = 32;

/// A file that was unlinked, or replaced by a rename.
pub struct Removed {
    pub id: FileId,
    /// An `O_PATH` descriptor for the removed file. The open descriptor keeps the file's contents from being freed.
    pub file: File,
    pub was_last_name: bool,
}

pub enum Action {
    /// The creation of a name, either for a new file or for an existing file.
    Create(PathBuf),
    Remove(PathBuf, Removed),
    /// A rename from the first path to the second. The third field is the file that the rename replaced, if any.
    Rename(PathBuf, PathBuf, Option<Removed>),
    /// A swap of two paths (`RENAME_EXCHANGE`). The ID identifies the file that was at the second path.
    Exchange(PathBuf, PathBuf, FileId),
    /// A change of size, such as a truncation or an `fallocate`, and the bytes that it discarded.
    Resize(Range<u64>),
    /// Growth within an allocated block. ext4 journals it at once, without the data.
    Append,
    /// The size that a file has when its write-back starts.
    Extend,
    /// The allocation of blocks for the range `bytes`, whose changes up to the stamp `written` have reached the device.
    /// `size` is the file's size at that stamp, as in `Scope::File`.
    Allocate {
        written: Stamp,
        bytes: Range<u64>,
        size: u64,
    },
}

pub struct Entry {
    pub stamp: Stamp,
    pub file: FileId,
    pub action: Action,
}

/// Returns whether `path` equals `above` or is inside that directory. Both paths must be canonical.
fn is_within(path: &Path, above: &Path) -> bool {
    let rest = path.as_os_str().as_bytes().strip_prefix(above.as_os_str().as_bytes());
    rest.is_some_and(|rest| matches!(rest.first(), None | Some(b'/')))
}

impl Entry {
    pub fn paths(&self) -> impl Iterator<Item = &PathBuf> {
        let paths = match &self.action {
            Action::Create(path) | Action::Remove(path, _) => [Some(path), None],
            Action::Rename(from, to, _) | Action::Exchange(from, to, _) => [Some(from), Some(to)],
            Action::Resize(_) | Action::Append | Action::Extend | Action::Allocate { .. } => [None, None],
        };
        paths.into_iter().flatten()
    }
    pub fn removed(&self) -> Option<&Removed> {
        match &self.action {
            Action::Remove(_, removed) | Action::Rename(_, _, Some(removed)) => Some(removed),
            _ => None,
        }
    }
    fn other_file(&self) -> Option<FileId> {
        match self.action {
            Action::Exchange(_, _, other) => Some(other),
            _ => self.removed().map(|removed| removed.id),
        }
    }
    pub fn concerns(&self, file: FileId) -> bool {
        self.file == file || self.other_file() == Some(file)
    }
    /// Returns whether the entry changes a name in `directory`.
    pub fn is_in(&self, directory: &Path) -> bool {
        self.paths().any(|path| path.parent() == Some(directory))
    }
    /// Returns whether this journal entry changes `path` or one of its ancestor directories.
    pub fn leads_to(&self, path: &Path) -> bool {
        self.paths().any(|above| is_within(path, above))
    }
    fn depends_on(&self, earlier: &Entry) -> bool {
        earlier.concerns(self.file)
            || self.other_file().is_some_and(|other| earlier.concerns(other))
            || self.paths().any(|path| earlier.leads_to(path))
            || earlier.paths().any(|path| self.leads_to(path))
    }
}

#[derive(Default)]
pub struct Journal {
    pub entries: Vec<Entry>,
    /// The stamp of the latest entry that `take` has made durable, possibly ahead of earlier entries.
    pub latest_durable: Stamp,
}

impl Journal {
    /// Adds an entry. If the journal is now too large, returns a stamp. The caller must commit all entries up to that
    /// stamp.
    pub fn add(&mut self, entry: Entry) -> Option<Stamp> {
        self.entries.push(entry);
        if self.entries.len() > ENTRIES_MAX {
            return Some(self.entries[ENTRIES_MAX / 2].stamp);
        }
        self.entries.last()?.removed()?;
        self.entries.iter().rev().filter(|entry| entry.removed().is_some()).nth(REMOVED_MAX).map(|entry| entry.stamp)
    }
    pub fn removed(&self, file: FileId) -> Option<&Removed> {
        self.entries.iter().filter_map(Entry::removed).find(|removed| removed.id == file)
    }
    pub fn forget(&mut self, file: FileId) {
        self.entries.retain(|entry| entry.file != file);
    }
    /// Removes and returns all entries up to `stamp`.
    pub fn take_all(&mut self, stamp: Stamp) -> Vec<Entry> {
        let count = self.entries.partition_point(|entry| entry.stamp <= stamp);
        self.entries.drain(..count).collect()
    }
    /// Removes and returns the entries up to `stamp` that match `is_selected`. Also removes and returns the entries on
    /// which they depend.
    pub fn take(&mut self, stamp: Stamp, is_selected: impl Fn(&Entry) -> bool) -> Vec<Entry> {
        let mut taken: Vec<Entry> = vec![];
        for place in (0..self.entries.partition_point(|entry| entry.stamp <= stamp)).rev() {
            let entry = &self.entries[place];
            if is_selected(entry) || taken.iter().any(|later| later.depends_on(entry)) {
                self.latest_durable = self.latest_durable.max(entry.stamp);
                taken.push(self.entries.remove(place));
            }
        }
        taken.reverse();
        taken
    }
}

/// Reverts journal entries on the real file system.
pub struct Reverter<'a> {
    root: &'a Root,
    /// The removed files that were restored. Maps the ID of each original file to its copy.
    copies: BTreeMap<FileId, File>,
    /// The files that were deleted or recreated, in order. A recreated file is paired with the ID of its copy.
    pub replaced: Vec<(FileId, Option<FileId>)>,
}

fn with_paths(
    first: &Path,
    second: &Path,
    call: impl FnOnce(*const libc::c_char, *const libc::c_char) -> i32,
) -> Result<()> {
    let (first, second) = (CString::new(first.as_os_str().as_bytes())?, CString::new(second.as_os_str().as_bytes())?);
    match call(first.as_ptr(), second.as_ptr()) {
        0 => Ok(()),
        _ => Err(Error::last_os_error()),
    }
}

impl<'a> Reverter<'a> {
    pub fn new(root: &'a Root) -> Self {
        Reverter { root, copies: BTreeMap::new(), replaced: vec![] }
    }
    /// Reverts `entry`. Fails, and changes nothing, if a process outside the node has since changed the paths involved.
    pub fn revert(&mut self, entry: &Entry) -> Result<()> {
        match &entry.action {
            Action::Create(path) => self.remove(path),
            Action::Remove(path, removed) => self.restore(path, removed),
            Action::Rename(from, to, replaced) => {
                self.rename(to, from, libc::RENAME_NOREPLACE)?;
                replaced.as_ref().map_or(Ok(()), |replaced| self.restore(to, replaced))
            }
            Action::Exchange(first, second, _) => self.rename(first, second, libc::RENAME_EXCHANGE),
            Action::Resize(_) | Action::Append | Action::Extend | Action::Allocate { .. } => Ok(()),
        }
    }
    /// Returns whether `entry` concerns a directory. `entry` must be the next one to be reverted.
    pub fn is_directory(&self, entry: &Entry) -> bool {
        let data = match (&entry.action, entry.paths().last()) {
            (Action::Remove(_, removed), _) => removed.file.metadata(),
            (_, Some(path)) => self.reach(path).and_then(|(_directory, path)| fs::symlink_metadata(path)),
            (_, None) => return false,
        };
        data.is_ok_and(|data| data.is_dir())
    }
    /// Translates the node's `path` to a host path. Also returns the open parent directory of the file. The host path
    /// is valid only while that directory stays open.
    fn reach(&self, path: &Path) -> Result<(File, PathBuf)> {
        let (parent, name) = path.parent().zip(path.file_name()).ok_or(ErrorKind::InvalidInput)?;
        let directory = self.root.open(parent.as_os_str().as_bytes(), libc::O_PATH)?;
        let path = link_to(&directory).join(name);
        Ok((directory, path))
    }
    fn remove(&mut self, path: &Path) -> Result<()> {
        let (_directory, path) = self.reach(path)?;
        let data = fs::symlink_metadata(&path)?;
        if data.is_dir() {
            fs::remove_dir(&path)?;
        } else {
            fs::remove_file(&path)?;
        }
        if data.is_dir() || data.nlink() == 1 {
            self.replaced.push((id_of(&data), None));
        }
        Ok(())
    }
    fn rename(&self, from: &Path, to: &Path, flags: u32) -> Result<()> {
        let ((_first, from), (_second, to)) = (self.reach(from)?, self.reach(to)?);
        // SAFETY: both paths are null-terminated.
        with_paths(&from, &to, |from, to| unsafe { libc::renameat2(libc::AT_FDCWD, from, libc::AT_FDCWD, to, flags) })
    }
    fn restore(&mut self, path: &Path, removed: &Removed) -> Result<()> {
        let (_directory, path) = self.reach(path)?;
        let source = link_to(self.copies.get(&removed.id).unwrap_or(&removed.file));
        // SAFETY: both paths are null-terminated.
        let link =
            |from, to| unsafe { libc::linkat(libc::AT_FDCWD, from, libc::AT_FDCWD, to, libc::AT_SYMLINK_FOLLOW) };
        if !removed.was_last_name && with_paths(&source, &path, link).is_ok() {
            return Ok(());
        }
        // Linux cannot give a name to a file that has none, so a copy takes the file's place.
        let data = removed.file.metadata()?;
        match data.mode() & libc::S_IFMT {
            libc::S_IFREG => copy_sparse(&reopen(&source, false)?, &File::create_new(&path)?)?,
            libc::S_IFDIR => fs::create_dir(&path)?,
            libc::S_IFLNK => symlink(link_target(&removed.file)?, &path)?,
            // SAFETY: the path is null-terminated.
            _ => with_paths(&path, &path, |path, _| unsafe { libc::mknod(path, data.mode(), data.rdev()) })?,
        }
        if !data.is_symlink() {
            fs::set_permissions(&path, data.permissions())?;
        }
        let copy = pin(&path, libc::O_NOFOLLOW)?;
        self.replaced.push((removed.id, Some(id_of(&copy.metadata()?))));
        self.copies.insert(removed.id, copy);
        Ok(())
    }
}
